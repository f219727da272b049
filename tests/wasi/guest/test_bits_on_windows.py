"""The programs for Windows compute the same bits as that for this machine, and can continue its tasks."""

from __future__ import annotations

import itertools
import os
import random
import shutil
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from pymw_packager import wasi

from tests.reach import roots
from tests.support import soak
from tests.wasi.guest import on_windows
from tests.wasi.guest.bits import BITS
from tests.wasi.guest.conftest import PROGRAMS
from tests.wasi.guest.on_windows import start
from tests.wasi.host.task import Program

pytestmark = soak.only_soaking("other programs are built")

STOPPED = 75


@pytest.fixture(scope="module", params=roots.WINDOWS)
def windows(request: pytest.FixtureRequest) -> Iterator[Program]:
    """The program for a Windows."""
    with on_windows.windows(request.param) as program:
        yield program


@pytest.fixture
def home(windows: Program) -> Iterator[Path]:
    """A folder that both systems see, with the programs."""
    with on_windows.home(windows, PROGRAMS) as folder:
        yield folder


def test_windows_computes_the_same_bits(windows: Program, home: Path) -> None:
    assert start(windows, home, "/programs/bits.py").end() == (0, [BITS], "")


def files(folder: Path) -> dict[str, bytes]:
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.mark.parametrize(("name", "rounds"), [("constructs.py", "100"), ("names.py", "1000")])
def test_a_task_moves_between_windows_and_linux(windows: Program, home: Path, name: str, rounds: str) -> None:
    """The task is stopped at random moments, and continues on the other system."""
    linux = Program([str(wasi.program())])
    arguments = (f"/programs/{name}", rounds)
    before = os.times().children_user  # unlike the clock, it does not grow with a passing load
    status, expected, complaints = start(linux, home, *arguments).end()
    took = os.times().children_user - before
    assert (status, complaints) == (0, "")
    expected_files = files(home / "work")
    shutil.rmtree(home / "work")
    (home / "work").mkdir()

    moments, moves = random.Random(21), 0
    for program in itertools.cycle([windows, linux]):
        task = start(program, home, *arguments)
        if moves < 20:
            time.sleep(moments.uniform(0, took / 5))
            task.send("stop")
        status, lines, complaints = task.end()
        if status != STOPPED:
            break
        assert complaints == ""
        moves += 1
    assert (status, complaints) == (0, "")
    assert lines == expected
    assert files(home / "work") == expected_files
    assert moves > 5
