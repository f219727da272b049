"""Each platform's program computes the same bits."""

from pathlib import Path

import pytest
from pymw_packager import wasi
from pymw_packager.wasi import facts

from tests.reach import roots
from tests.support import soak
from tests.wasi.guest.bits import BITS
from tests.wasi.guest.conftest import PROGRAMS, Start
from tests.wasi.host.task import Task


def test_the_bits_are_those_of_all_platforms(start: Start) -> None:
    assert start("/programs/bits.py").end() == (0, [BITS], "")


@pytest.mark.parametrize(
    ("platform", "architecture"),
    [
        pytest.param(*one, marks=soak.only_soaking("another program is built"))
        for one in (
            ("i686-pc-linux-gnu", None),
            ("aarch64-unknown-linux-gnu", "arm64"),
            ("arm-unknown-linux-gnueabihf", "armhf"),
        )
    ],
)
def test_other_platforms_compute_the_same_bits(platform: str, architecture: str | None) -> None:
    program = Path(wasi.program(platform))
    emulator = [str(roots.emulator(architecture))] if architecture else []
    options = ["--library", str(program.with_name(facts.LIBRARY)), "--folder", f"/programs={PROGRAMS}"]
    command = [*emulator, str(program), *options, "--env", "PYTHONHASHSEED=0", "--seed", "job"]
    assert Task(command, ["/programs/bits.py"], []).end() == (0, [BITS], "")
