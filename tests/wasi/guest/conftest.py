"""Runs Python programs in the runtime, without the worker."""

import itertools
import shutil
from pathlib import Path

import pytest
from pymw_packager.wasi import facts

from tests.wasi.guest.constructs import Constructs
from tests.wasi.guest.starting import HERE, Start, emulated
from tests.wasi.host.task import Task

PROGRAMS = Path(__file__).with_name("programs")


@pytest.fixture
def start(wasi_runtime: Path, tmp_path: Path) -> Start:
    """Starts Python with arguments, in the folder `work` of the test, which it knows as /task."""
    (tmp_path / "work").mkdir()
    # A copy, because a task that continues removes new files from its folders.
    shutil.copytree(PROGRAMS, tmp_path / "programs")
    numbers = itertools.count()

    def start_one(
        *arguments: str, options: tuple[str, ...] = (), fresh: bool = True, platform: str = HERE
    ) -> Task:
        """Start a task on HERE or one of EMULATED; unless `fresh`, from the last task's snapshot."""
        snapshot = tmp_path / f"snapshot {next(numbers) if fresh else 'of all'}"
        library, folder = wasi_runtime.with_name(facts.LIBRARY), tmp_path / "work"
        common = ["--library", str(library), "--folder", f"/task={folder}"]
        common += ["--folder", f"/programs={tmp_path / 'programs'}", "--seed", "job"]
        common += ["--env", "PYTHONHASHSEED=0", "--env", "PYTHONDONTWRITEBYTECODE=1", "--env", "TMPDIR=/task"]
        command = [str(wasi_runtime)] if platform == HERE else emulated(platform)
        return Task([*command, *common], list(arguments), ["--snapshot", str(snapshot), *options])

    return start_one


@pytest.fixture
def constructs(start: Start, tmp_path: Path) -> Constructs:
    """The program that uses every construct."""
    return Constructs(start, tmp_path / "work")
