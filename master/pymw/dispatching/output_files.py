"""Keeps the output files of a master's tasks in FOLDER/FUNCTION-NUMBER/, one folder for each task.

Each attempt at a task writes to a separate folder on the same disk. When it has succeeded, one rename gives
this folder its final name: so no folder mixes files of two attempts, or has only half of a task's files.
With the option in_place, each file is renamed to its path in the program's folder instead.
"""

from __future__ import annotations

import contextlib
import filecmp
import itertools
import os
import re
import shutil
import threading
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any
from weakref import WeakKeyDictionary, ref

from pymw_packager.temporary_folder import TemporaryFolder
from pymw_packager.warn_once import WarnOnce
from pymw_worker import outcome, outputs
from pymw_worker.moved_paths import MISMATCH

from pymw import terminal
from pymw.dispatching import file_hints
from pymw.dispatching.wanted_files import Named, NamedByTasks
from pymw.errors import InterfaceError, LoadError
from pymw.future import Future
from pymw.programs.bundles.task_folder import is_hidden
from pymw.programs.command import Command
from pymw.programs.user_function import UserFunction
from pymw.system import files
from pymw.tasks import ending
from pymw.tasks.ending import Ending

FOLDER = "pymw_files"
_PLACES = "attempts"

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
        self._lock = threading.Lock()
        self._counted: WeakKeyDictionary[Task, int] = WeakKeyDictionary()
        self._counter: Iterator[int] | None = None
        self._places: dict[Task, Path] = {}
        self._place_names = itertools.count(1)
        self._temporary: TemporaryFolder | None = None
        self._has_made_folder = False
        self._warnings = WarnOnce()  # by function, and the option that it lacks
        self._named = NamedByTasks()
        self._missed: WeakKeyDictionary[UserFunction, list[str]] = WeakKeyDictionary()
        self._homes: WeakKeyDictionary[Task, Path] = WeakKeyDictionary()  # of tasks with in_place
        self._writers: dict[Path, ref[Task]] = {}  # of the files that are in place
        self._writing = threading.Lock()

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
                    with files.error_context(self.folder, "written", InterfaceError):
                        self._has_made_folder = not self.folder.exists()
                        self.folder.mkdir(parents=True, exist_ok=True)
                        self._temporary = TemporaryFolder(self.folder)
                        # An empty one would be left behind after this program was killed.
                        (self._temporary.path / _PLACES).mkdir()
                self._places[task] = self._temporary.path / _PLACES / str(next(self._place_names))
            return self._places[task]

    def keep(self, task: Task, end: Ending) -> Ending:
        """Give the files of a task their final names; return how the task has ended then.

        A task whose files are missing has failed.
        """
        with self._lock:
            place = self._places.pop(task, None)
        try:
            if end.status not in (ending.VALUE, ending.EXCEPTION):
                return end
            if place is None or not (place / "files").is_dir():
                return Ending(ending.LOST, message="the task's output files are missing")
            names = sorted(
                path.relative_to(place / "files").as_posix()
                for path in (place / "files").rglob("*")
                if not path.is_dir()
            )
            if self._number is not None:  # survives a power failure, so the files that it names must too
                for name in names:
                    _sync(place / "files" / name)
            if task.options.in_place:
                return self._put_in_place(task, end, place / "files", names)
            folder = self._rename(place / "files", task) if names else self.folder
            end.files = {name: folder / name for name in names}
        except OSError as error:
            reason = error.strerror or str(error)
            return Ending(ending.LOST, message=f"the task's output files cannot be kept: {reason}")
        finally:
            if place is not None:
                shutil.rmtree(place, ignore_errors=True)
        return end

    def _put_in_place(self, task: Task, end: Ending, source: Path, names: list[str]) -> Ending:
        """Move files to the program's folder, unless one of them must not be written. Raises OSError."""
        if end.status == ending.EXCEPTION and task.attempts <= task.options.retries:
            return end  # another attempt follows
        home, patterns = self._homes[task], task.options.outputs
        # A stranger may send any name.
        names = [
            name
            for name in outputs.chosen(dict.fromkeys(names), patterns, {})
            if not is_hidden(name, patterns)
        ]
        with self._writing:
            for name in names:
                if problem := self._obstacle(task, source / name, home, name):
                    message = f"the output file {terminal.in_a_line(name)} cannot be put in place: {problem}"
                    return replace(
                        end, status=ending.UNRETURNABLE, data=None, type=outcome.BAD_FILES, message=message
                    )
            for name in names:
                (home / name).parent.mkdir(parents=True, exist_ok=True)
                outputs.move(str(source / name), str(home / name))
            end.files = {name: home / name for name in names}
            self.remember(task, end)
        return end

    def _obstacle(self, task: Task, source: Path, home: Path, name: str) -> str:
        """Return why a file must not be written; "" if it may. Raises OSError."""
        target = home / name
        for path in (target, *target.parents[: name.count("/")]):
            # resolve() also sees the junctions of Windows.
            if path.is_symlink() or path.resolve() != path.parent.resolve() / path.name:
                return f"{path} is a link; leave out in_place, and take the file from future.files"
            if path.exists() and not (path.is_file() if path == target else path.is_dir()):
                return f"{path} is in the way"
        writer = self._writers.get(target)
        if writer is not None and writer() is not task and target.exists() and not _is_same(source, target):
            return "another task has written it with other contents; give each task its own names"
        return ""

    def remember(self, task: Task, end: Ending) -> None:
        """Note the files that a task has put in place, perhaps in an earlier program of the run."""
        self._writers.update(dict.fromkeys((end.files or {}).values(), ref(task)))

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

    def warn(self, task: Task, end: Ending) -> None:
        """Warn once for each function whose tasks write files that the program has not asked for."""
        if end.status not in (ending.VALUE, ending.EXCEPTION):  # no option would bring them back
            return
        topic = task.work.name, "outputs"
        if self._warnings.has_warned(topic):
            return
        names = end.facts["left"].split("\n")[:100]
        remedy = file_hints.outputs_line(names, task.options, _is_from_shell(task))
        self._warnings.warn(
            f"{task.work.name} wrote {terminal.in_a_line(names[0])} to its current directory. Such files are "
            "lost with interfaces that give each task a separate directory (generic, boinc): to get them, "
            f"set {remedy}",
            topic,
        )

    def explain(
        self,
        task: Task,
        end: Ending,
        error: BaseException | None,
        may_be_here: bool,
        on_volunteers: bool = False,
    ) -> None:
        """Say which option a task lacks that has missed files: in its exception, or in one warning.

        Args:
            task: A task that has ended.
            end: How it has ended.
            error: Its exception.
            may_be_here: Whether tasks without files run in the program's folder.
            on_volunteers: Whether they run on other computers.
        """
        options = task.options
        if task.done() or (may_be_here and not (options.files or options.outputs)):
            return
        if MISMATCH in end.stderr:
            end.stderr = end.stderr.replace(MISMATCH, "")
            self._warnings.warn(
                f"a value of {task.work.name} has a worker's path in the place of yours: pass relative paths"
            )
        missed = file_hints.take_missed(end)
        if missed:
            self._missed[task.work] = missed
        elif on_volunteers and task.work.shares_jobs:  # only the first call of a job gets its stderr
            missed = self._missed.get(task.work, [])
        # If a volunteer's sandbox refuses a path, that is not a result: another computer may allow it.
        raised = error if end.status == ending.EXCEPTION or isinstance(error, LoadError) else None
        topic = task.work.name, "files"
        if raised is not None or (not self._warnings.has_warned(topic) and file_hints.are_here(missed)):
            named = Named()
            with contextlib.suppress(Exception):  # the program may be changing the variables that it reads
                named = self._named.of(task, on_volunteers)
            hint = file_hints.explain(raised, end.traceback, options, missed, _is_from_shell(task), named)
            if hint:
                self._warnings.warn(f"{task.work.name} has looked for files in vain. {hint}", topic)

    def remove(self, function: str, number: int) -> None:
        """Remove the folder of a task that a killed program left in its run. Raises OSError."""
        with contextlib.suppress(FileNotFoundError):
            shutil.rmtree(self.folder / f"{_name(function)}-{number}")

    def _rename(self, left: Path, task: Task) -> Path:
        name = _name(task.work.name)
        if self._number is not None:
            folder = self.folder / f"{name}-{self._number(task)}"
            shutil.rmtree(folder, ignore_errors=True)
            return left.rename(folder)
        number = self._counted[task]
        for more in itertools.count(1):
            folder = self.folder / (f"{name}-{number}" if more == 1 else f"{name}-{number}-{more}")
            try:
                return left.rename(folder)
            except OSError:
                if not folder.exists():
                    raise
        raise AssertionError


def _name(function: str) -> str:
    return re.sub(r"\W+", "_", function).strip("_")[:50] or "task"


def _is_same(first: Path, second: Path) -> bool:
    filecmp.clear_cache()  # it trusts sizes and times
    return filecmp.cmp(first, second, shallow=False)


def _is_from_shell(task: Task) -> bool:
    return isinstance(task.work.function, Command) and task.work.function.is_from_shell


def _sync(path: Path) -> None:
    """Wait until a file's contents are on the disk. Raises OSError."""
    with contextlib.suppress(PermissionError), path.open("r+b") as file:  # Windows syncs only writable files
        os.fsync(file.fileno())


def _last_number(folder: Path) -> int:
    """Return the highest number of a task's folder here."""
    if not folder.is_dir():
        return 0
    numbers = [re.fullmatch(r"\w+-(\d{1,15})(-\d+)?", path.name) for path in folder.iterdir()]
    return max((int(match[1]) for match in numbers if match), default=0)
