"""Runs one task with an app version in a given system, under a simulated client."""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from tests.client.slot import Slot
from tests.support.chroot import Chroot
from tests.support.packages import log_facts, value_in
from tests.support.wine import Wine
from tests.windows.volunteer import Windows


@dataclass(frozen=True)
class Ran:
    """A task's value, and the version of the Python that ran it."""

    value: Any
    python: str


def on_linux(root: Chroot, folder: Path, version: Path, function: Callable[..., Any], *args: Any) -> Ran:
    """Run the task below a folder of a root that has no Python."""
    slot = Slot(root, version, function, *args, folder=folder)
    with slot.started() as process:
        assert slot.finish(process, 500) == 0, slot.client.read("stderr.txt")
    slot.client.close()
    return _ran(slot.project)


def on_windows(system: Chroot, python: Path, version: Path, function: Callable[..., Any], *args: Any) -> Ran:
    """Run the task on a fresh Windows in a system with Wine. `python` runs the fake client there."""
    with system.folder() as folder:
        windows = Windows(Wine.create(system, folder / "windows"), python, version)
        assert windows.play("run", function, *args) == {"exit": 0}, windows.stderr()
        return _ran(windows.project)


def _ran(project: Path) -> Ran:
    assert [path for path in project.glob("pymw_runtime_*") if path.is_dir()], "it was another Python"
    python = log_facts(project / "pymw_log")["python"]
    return Ran(value_in(project / "pymw_result"), python)
