"""Keeps the output files of a master's tasks in FOLDER/FUNCTION-NUMBER/, one folder for each task.

Each attempt at a task writes to a separate folder on the same disk. When it has succeeded, one rename gives
this folder its final name: so no folder mixes files of two attempts, or has only half of a task's files.
With the option in_place, the files go to their paths in the program's folder instead (in_place.py).
"""

from __future__ import annotations

import contextlib
import itertools
import re
import shutil
import threading
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any
from weakref import WeakKeyDictionary

from pymw_packager.temporary_folder import TemporaryFolder
from pymw_worker.system import durable
from pymw_worker.system.syncing import Syncer

from pymw.errors import InterfaceError
from pymw.files.file_names import OUTPUTS_FOLDER, RUN_DATABASE, path_of
from pymw.files.returning.file_report import FileReport
from pymw.files.returning.implied_outputs import implied_of
from pymw.files.returning.in_place import ProgramFolder, sync
from pymw.future import Future
from pymw.system import files
from pymw.tasks import ending
from pymw.tasks.ending import Ending

FOLDER = OUTPUTS_FOLDER
_PLACES = "attempts"
_KEPT = "kept"  # versions of files that could not take their place, or have lost it
_OF_TASK = re.compile(r".+-[1-9]\d*")  # as in pymw_files/simulate-1

Task = Future[Any]


class OutputFiles:
    """The output files of one master's tasks. Any thread may use it."""

    def __init__(self, folder: Path, number: Callable[[Task], int] | None = None) -> None:
        """Create nothing before a task needs it.

        Args:
            number: Returns a task's number in its run; an existing folder of that number is replaced. None:
                tasks are numbered after the existing folders.
        """
        self.folder = folder
        with contextlib.suppress(FileNotFoundError):  # the program's current folder may have been removed
            self.folder = folder.absolute()
        self._number = number
        self._syncer = Syncer()
        self._lock = threading.Lock()
        self._counted: WeakKeyDictionary[Task, int] = WeakKeyDictionary()
        self._counter: Iterator[int] | None = None
        self._kept_counter: Iterator[int] | None = None
        self._places: dict[Task, Path] = {}
        self._place_names = itertools.count(1)
        self._temporary: TemporaryFolder | None = None
        self._has_made_folder = False
        self._homes: WeakKeyDictionary[Task, Path] = WeakKeyDictionary()  # of tasks with in_place
        self.in_place = ProgramFolder()

    def holds(self, name: str) -> bool:
        """Return whether the program's file of some name is an output, also of an earlier program or run."""
        path = path_of(name, Path.cwd())
        if self.in_place.has_written(path):
            return True
        for folder in path.parents[: name.count("/")]:
            if _OF_TASK.fullmatch(folder.name):
                is_in_run = (folder.parent.parent / RUN_DATABASE).exists()
                if (
                    is_in_run
                    or folder.is_relative_to(self.folder)
                    or folder.is_relative_to(Path.cwd() / FOLDER)
                ):
                    return True
        return False

    def count(self, task: Task) -> None:
        """Number a task in order of submission; with in_place, record the current folder instead."""
        if task.options.in_place:
            self._homes[task] = Path.cwd()
        elif self._number is None:
            with self._lock:
                self._counter = self._counter or itertools.count(1 + _last_number(self.folder))
                self._counted[task] = next(self._counter)

    def place(self, task: Task) -> Path:
        """Return a folder for this attempt at a task, which puts its files into `files` there.

        The interface that runs the task creates `files`. Raises InterfaceError if the folder can't be
        created.
        """
        with self._lock:
            if task not in self._places:
                if self._temporary is None:
                    with files.error_context(self.folder, "written", kind=InterfaceError):
                        self._has_made_folder = not self.folder.exists()
                        self.folder.mkdir(parents=True, exist_ok=True)
                        self._temporary = TemporaryFolder(self.folder)
                        # An empty one would be left behind after this program was killed.
                        (self._temporary.path / _PLACES).mkdir()
                self._places[task] = self._temporary.path / _PLACES / str(next(self._place_names))
            return self._places[task]

    def keep(self, task: Task, end: Ending, report: FileReport) -> Ending:
        """Give the files of a task their final names; return how the task has ended then.

        A task whose files are missing has failed.
        """
        with self._lock:
            place = self._places.pop(task, None)
        try:
            if end.status not in (ending.VALUE, ending.EXCEPTION):
                return end
            if place is None or not (place / "files").is_dir():
                if implied_of(task) is not None:  # a warning names them
                    return end
                return Ending(ending.LOST, message="the task's output files are missing")
            names = sorted(
                path.relative_to(place / "files").as_posix()
                for path in (place / "files").rglob("*")
                if not path.is_dir()
            )
            has_run = self._number is not None  # it survives a power failure, so its files must too
            if task.options.in_place:
                arrived = {name: place / "files" / name for name in names}
                if has_run:  # so that the program's folder never has an empty one
                    for path in arrived.values():
                        sync(path)
                new_folder = partial(self._folder_to_keep, task)
                end = self.in_place.put(task, end, report, arrived, self._homes[task], new_folder)
            else:
                folder = self._rename(place / "files", task) if names else self.folder
                end.files = {name: folder / name for name in names}
            if has_run and end.files:
                self._syncer.sync_files([str(path) for path in end.files.values()])
        except OSError as error:
            message = f"the task's output files cannot be kept: {error.strerror or error}"
            return Ending(ending.LOST, message=message, is_local=True)
        finally:
            if place is not None:
                shutil.rmtree(place, ignore_errors=True)
        return end

    def _folder_to_keep(self, task: Task) -> Path:
        """Create a folder for files that must not be lost. Nothing ever removes it. Raises OSError."""
        kept = self.folder / _KEPT
        with self._lock:
            self._kept_counter = self._kept_counter or itertools.count(1 + _last_number(kept))
            for number in self._kept_counter:
                with contextlib.suppress(FileExistsError):
                    (kept / f"{_name(task.work.name)}-{number}").mkdir(parents=True)
                    return kept / f"{_name(task.work.name)}-{number}"
        raise AssertionError

    def drop(self, task: Task, end: Ending | None = None) -> None:
        """Remove the files of a discarded attempt. If `keep` was called, pass its result as `end`."""
        with self._lock:
            place = self._places.pop(task, None)
        if place is not None:
            shutil.rmtree(place, ignore_errors=True)
        if end is not None and end.files and not task.options.in_place:
            name, path = next(iter(end.files.items()))
            shutil.rmtree(path.parents[name.count("/")], ignore_errors=True)

    def close(self) -> None:
        """Remove the remaining files of attempts. May be called twice."""
        with self._lock:
            if self._temporary is not None:
                self._temporary.remove()
                self._temporary = None
                if self._has_made_folder:
                    with contextlib.suppress(OSError):  # there are files in it
                        self.folder.rmdir()

    def remove(self, function: str, number: int) -> None:
        """Remove the folder of a task that a killed program left in its run. Raises OSError."""
        with contextlib.suppress(FileNotFoundError):
            shutil.rmtree(self.folder / f"{_name(function)}-{number}")

    def _rename(self, left: Path, task: Task) -> Path:
        name = _name(task.work.name)
        if self._number is not None:
            folder = self.folder / f"{name}-{self._number(task)}"
            shutil.rmtree(folder, ignore_errors=True)
            durable.rename(left, folder)
            return folder
        number = self._counted[task]
        for more in itertools.count(1):
            folder = self.folder / (f"{name}-{number}" if more == 1 else f"{name}-{number}-{more}")
            try:
                durable.rename(left, folder)
                return folder
            except OSError:
                if not folder.exists():
                    raise
        raise AssertionError


def _name(function: str) -> str:
    return re.sub(r"\W+", "_", function).strip("_")[:50] or "task"


def _last_number(folder: Path) -> int:
    """Return the highest number of a task's folder here."""
    if not folder.is_dir():
        return 0
    numbers = [re.fullmatch(r"\w+-(\d{1,15})(-\d+)?", path.name) for path in folder.iterdir()]
    return max((int(match[1]) for match in numbers if match), default=0)
