"""Tasks get all digits of mpmath's numbers, although its own pickles round them to the current precision."""

import subprocess

import pytest

from tests.libraries import models
from tests.support.require import require

pytestmark = pytest.mark.slow

PROGRAM = """
import functools, sys, pymw
from mpmath import inf, matrix, mp, mpc, mpf, nan

mp.dps = 100
THIRD = mpf(1) / 3
NUMBERS = [-THIRD, mpc(THIRD, -2), mpc(inf, THIRD), mpc(0, THIRD), mpf(0), -inf, nan]
MATRIX, NAMES = matrix([THIRD]), {THIRD: "third"}

def digits(bound, argument):
    numbers = [THIRD, bound, argument, MATRIX[0], *NUMBERS, THIRD * THIRD]
    parts = [tuple(map(int, part._mpf_)) for number in numbers for part in (number.real, number.imag)]
    return parts, NAMES[THIRD], mp.dps

function, argument = functools.partial(digits, THIRD / 7), THIRD / 11
with pymw.Master(sys.argv[1], max_workers=1) as master:
    for mp.dps in (100, 30, 15, 5):
        assert master.submit(function, argument).result() == function(argument), mp.dps
        *numbers, column = master.submit(lambda: (THIRD, NUMBERS[1], MATRIX)).result()
        assert (*numbers, column[0]) == (THIRD, NUMBERS[1], THIRD), mp.dps
"""


@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_numbers_keep_their_digits_after_the_precision_is_lowered(tmp_path, interface):
    home = models.HOME.with_name("locked")
    require((home / ".pymw-stamp").exists(), "some libraries (scripts/libraries locked)")
    (tmp_path / "program.py").write_text(PROGRAM)
    command = [home / "bin" / "python", "program.py", interface]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=500, check=False)
    assert (done.returncode, done.stderr) == (0, "")
