"""Warns if a call has read a file that another call changes meanwhile.

    def trial():
        number = len(Path("journal.log").read_text().splitlines())
        with open("journal.log", "a") as journal:
            journal.write(f"{number}\\n")       # four calls write the same number

Each call has its own copy from when it was submitted, and its changes arrive when it ends. So calls cannot
talk through a file, as the processes of a pool can. Either the reader or the writer may end first.
"""

from __future__ import annotations

import threading
import time
from collections import OrderedDict
from contextlib import suppress
from functools import cache, partial
from pathlib import Path
from typing import Any, NamedTuple, TypeVar
from weakref import ref

from pymw_worker.files import file_watch

from pymw.files import data_files
from pymw.files.file_names import path_of
from pymw.files.returning.file_report import FileReport, inputs_of
from pymw.files.returning.naming import Naming
from pymw.future import Future
from pymw.tasks.ending import Ending

Task = Future[Any]
T = TypeVar("T")

_MAX_REMEMBERED = 20_000  # files of each kind: every call of a map may have its own


class _Reader(NamedTuple):
    """The last task that has read a file, the name of its function, and the Unix time of its end."""

    task: ref[Task]
    function: str
    ended: float


class _Version(NamedTuple):
    """A file's size and time, which show whether the program has written it since a task put it in place."""

    nbytes: int
    modified: int


# For the whole program, whose calls may belong to several masters.
_lock = threading.Lock()
_readers: OrderedDict[Path, _Reader] = OrderedDict()
_from_tasks: OrderedDict[Path, _Version] = OrderedDict()


class SharedFiles:
    """Compares the files that one master's tasks have read with those that tasks have put in place."""

    def __init__(self) -> None:
        self._naming = Naming()

    def before_outputs(self, task: Task, report: FileReport) -> None:
        """Warn if an attempt has read an outdated copy. Call it before its own files arrive."""
        inputs = cache(partial(inputs_of, task))  # most tasks never need them
        with suppress(OSError, ValueError):  # a stranger's name may be no path at all
            for name, path in _read_by(task, report).items():
                # The report of a job with several calls also names the inputs of the others.
                had = inputs().get(name) if _is_from_task(path) else None
                if had is not None and had != data_files.sha256(path):
                    self._warn(task.work.name, name)

    def after_outputs(self, task: Task, end: Ending, report: FileReport) -> None:
        """Warn if an attempt has changed what another task has read meanwhile, and remember its files."""
        written = end.files if end.files and task.options.in_place else {}
        inputs = cache(partial(inputs_of, task))
        with suppress(OSError, ValueError):
            for name, path in written.items():
                _remember(_from_tasks, path, _version_of(path))
                reader = _readers.get(path)
                if reader is None or reader.task() is task or reader.ended <= task.submitted:
                    continue
                if inputs().get(name) != data_files.sha256(path):
                    self._warn(reader.function, name)
            reader = _Reader(ref(task), task.work.name, time.time())
            for path in _read_by(task, report).values():
                _remember(_readers, path, reader)

    def _warn(self, function: str, name: str) -> None:
        self._naming.warn(
            function,
            f"{function} has read ",
            [name],
            ", which other calls have changed meanwhile. Each call has its own copy, so they did not see "
            "each other's changes, and values may be wrong: let calls return their values, and let the "
            "program update the file",
        )


def _read_by(task: Task, report: FileReport) -> dict[str, Path]:
    """Return the program's paths of the inputs that a task may have read, by their names in the task."""
    names = list(report.of_kind(file_watch.READ))
    if file_watch.OTHER_INPUTS in names:
        names.remove(file_watch.OTHER_INPUTS)
        names += inputs_of(task).keys() - report.written
    home = Path.cwd()
    return {name: path_of(name, home) for name in names}


def _is_from_task(path: Path) -> bool:
    """Return whether a file is as a task has left it. The program may change it for its next calls."""
    return path in _from_tasks and path.exists() and _from_tasks.get(path) == _version_of(path)


def _version_of(path: Path) -> _Version:
    status = path.stat()
    return _Version(status.st_size, status.st_mtime_ns)


def _remember(by_path: OrderedDict[Path, T], path: Path, value: T) -> None:
    with _lock:
        by_path[path] = value
        by_path.move_to_end(path)
        if len(by_path) > _MAX_REMEMBERED:
            by_path.popitem(last=False)
