"""Reads what a task has asked about files and done to them. A volunteer can write any of it."""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from pymw_worker.files import file_watch
from pymw_worker.files.file_watch import MISMATCH
from pymw_worker.formats import bundle

from pymw.files.file_names import relative_name, second_name
from pymw.future import Future

_MISSED = re.compile(rf"{re.escape(file_watch.MISSED)}(.*)\n")
_LINE = re.compile(rf"{re.escape(file_watch.LINE)}(?P<kind>[a-z-]+) (?P<number>[0-9]{{1,18}}) (?P<path>.*)\n")
_MAX_PATH = 4096  # characters
_OF_SCRIPT = ("pymw_in.dat", "pymw_out.dat")  # see pymw_worker/wrappers/script.py
_WRITTEN = (file_watch.ANEW, file_watch.APPENDED, file_watch.UPDATED, file_watch.CHANGED)


class Writing(NamedTuple):
    """How a task has written a file: one of the kinds in file_watch.py, and the size before appending."""

    kind: str
    size_before: int = 0


@dataclass(slots=True)
class FileReport:
    """The report of one attempt. It is false if there is nothing in it.

    Attributes:
        missed: The paths that the task has not found, the latest first.
        entries: The other lines: by their kind, the number of each path.
        left: Some files in its folder that nothing has asked for, as the worker has found them.
        has_moved_path: Whether its value has a worker's path in the place of the program's.
    """

    missed: list[str] = field(default_factory=list)
    entries: dict[str, dict[str, int]] = field(default_factory=dict)
    left: list[str] = field(default_factory=list)
    has_moved_path: bool = False

    def __bool__(self) -> bool:
        return bool(self.missed or self.entries or self.left or self.has_moved_path)

    def of_kind(self, kind: str) -> Mapping[str, int]:
        """Return the paths of one kind, with their numbers."""
        return self.entries.get(kind, {})

    @property
    def written(self) -> list[str]:
        """The names of the files and empty folders that the task has created or changed, as far as known."""
        return list(dict.fromkeys([*self.left, *(name for kind in _WRITTEN for name in self.of_kind(kind))]))

    def writing(self, name: str) -> Writing:
        """Return how a file that has come back was written."""
        for kind in _WRITTEN:
            if name in self.of_kind(kind):
                return Writing(kind, self.of_kind(kind)[name])
        return Writing(file_watch.ANEW if file_watch.MORE_ANEW in self.entries else file_watch.CHANGED)


_NOTHING = FileReport()


def read(lines: str, facts: Mapping[str, str]) -> FileReport:
    """Return the report in the findings and the facts of an attempt."""
    if not lines and "left" not in facts:  # the quick way for most tasks
        return _NOTHING
    report = FileReport(has_moved_path=MISMATCH in lines)
    left = [name for name in facts.get("left", "").split("\n") if not _is_workers(name, facts)]
    report.left = _usable(left)[: file_watch.MAX_LINES]
    report.missed = _usable(_MISSED.findall(lines))[: file_watch.MAX_LINES]
    for line in _LINE.finditer(lines):
        if _is_workers(line["path"], facts):
            continue
        paths = report.entries.setdefault(line["kind"], {})
        if len(paths) < file_watch.MAX_LINES and _usable([line["path"]]):
            paths[line["path"]] = int(line["number"])
    return report


def _is_workers(name: str, facts: Mapping[str, str]) -> bool:
    """Return whether a file belongs to the worker or its Python, so that no user misses it."""
    if name in _OF_SCRIPT:
        return True
    # Python 2.5 cannot be kept from writing a file beside each module that a task imports.
    return name.endswith((".pyc", ".pyo")) and facts.get("python", "").startswith("2.5")


def _usable(paths: list[str]) -> list[str]:
    return [path for path in paths if 0 < len(path) <= _MAX_PATH and "\0" not in path]


def inputs_of(task: Future[Any]) -> dict[str, str]:
    """Return the SHA-256 of each file that a task has got, by each of its names there."""
    members = bundle.read(task.bundle.data).inputs() if task.bundle is not None else {}
    digests = {name: str(member.digest) for name, member in members.items()}
    for short_name, path in task.options.matched_files():
        relative = relative_name(path) or second_name(short_name, path, task.options.listed_outputs)
        if relative and relative != short_name:
            for name, member in members.items():
                if name == short_name or name.startswith(f"{short_name}/"):
                    digests.setdefault(relative + name.removeprefix(short_name), member.digest)
    for of_parcel in task.carried:
        digests.update(of_parcel)
    return digests
