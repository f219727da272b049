"""Provides the shared fixtures, the marks of faults and the limits of tests to every test."""

import gc
import os
import sys
from collections.abc import Generator
from contextlib import suppress
from pathlib import Path

import hypothesis
import pytest
from pymw_packager import locks

from tests.support import signals

pytest_plugins = [
    "tests.support.fixtures",
    "tests.support.leftovers",
    "tests.support.limits",
    "tests.support.one_program",
    "tests.support.parts",
    "tests.support.prepare",
    "tests.support.selection",
    "tests.support.gates",  # after selection, which this and the next two import
    "tests.support.order",
    "tests.support.census",
    "tests.support.beyond_ci",
    "tests.support.file_times",
    "tests.support.warm_python",
    "tests.faults.plugin",
    "tests.reach.plugin",
    "pytester",
]

# Containers often set it: each of the many processes would compile every module anew.
os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
sys.dont_write_bytecode = False

# An example takes as long as the machine lets it; limits.py ends a test that hangs.
hypothesis.settings.register_profile("pymw", deadline=None)
hypothesis.settings.load_profile("pymw")

# Cron, nohup and a script's `make test &` start pytest with signals ignored, and what tests start would
# ignore them, too.
signals.reset()


def _prepare_path() -> None:
    """Let launchers find this Python in PATH, and spare them pyenv's shims.

    A function's compiled code needs a volunteer with this version, which need not be the system's. A launcher
    cannot remember what a shim starts, so it may ask a dozen of them at each start, which takes two seconds.
    And a job that lacks a module would be tried under each name of the same Python.
    """
    own = str(Path(sys.executable).resolve().parent)
    folders = [*os.get_exec_path(), own]  # at the end, it hides no other program
    for index, folder in enumerate(map(Path, folders)):
        if folder.name == "shims" and (folder.parent / "versions").is_dir():
            os.environ["PYENV_ROOT"] = str(folder.parent)  # for the fixture `pythons`
            folders[index] = own
    os.environ["PATH"] = os.pathsep.join(folders)


_prepare_path()


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(collector: pytest.Collector) -> Generator[None, object, object]:
    """Let xdist's processes import a file in turn, so that only the first one rewrites and compiles it.

    In a new clone they would all do that at the same moment, before any of them has filled the cache.
    """
    is_shared = isinstance(collector, pytest.Module) and hasattr(collector.config, "workerinput")
    if not is_shared or sys.platform == "win32":
        return (yield)
    with collector.path.open("rb") as file:
        with suppress(OSError):  # a file system without locks
            locks.lock(file.fileno())
        return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Hide pytest's tests and their libraries from the garbage collector: each full pass took 0.2 s."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.enable()
        gc.collect()
        gc.freeze()


@pytest.fixture
def yes_to_guesses(monkeypatch: pytest.MonkeyPatch) -> None:
    """Stand for a user who has allowed each file that `files=True` guesses."""
    monkeypatch.setattr("pymw.files.guesses.Consent.refused", lambda self, guesses: set())
