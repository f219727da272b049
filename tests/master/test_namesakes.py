"""A program may have its own secrets.py or statistics.py, which hide Python's modules from PyMW, too."""

import subprocess
import sys

import pytest

PROGRAM = """
import pymw, secrets, statistics

def double(x):
    return statistics.FACTOR * x

with pymw.Master("generic", 1, run="run") as master:
    assert list(master.map(double, range(4), timeout=100)) == [0, 2, 4, 6]
"""


@pytest.mark.slow
def test_own_modules_may_have_the_usual_names_that_python_has_too(tmp_path):
    (tmp_path / "secrets.py").write_text("USER = 'ada'")
    (tmp_path / "statistics.py").write_text("FACTOR = 2")
    (tmp_path / "program.py").write_text(PROGRAM)
    subprocess.run([sys.executable, "program.py"], cwd=tmp_path, timeout=120, check=True)
