"""Tells a run of `pymw map` whether the files that its arguments name have changed.

Tasks in the user's own folder, or with --in-place, may change or remove their input, as `sed -i` and `gzip`
do. That must not count as new input. So the key of a task has a version of each file, which changes only if
the file differs from what the tasks have left.
"""

from __future__ import annotations

import hashlib
import json
import os
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress

from pymw_packager.user_path import user_path

from pymw.files import data_files
from pymw.master import Master
from pymw.programs.command import is_file, is_folder

_MISSING = "missing"
_OUTPUT = "output"  # in the place of a state: it did not exist at first, so tasks create it
_UNKNOWN = "unknown"  # the same for a folder that tasks were still using


class Inputs:
    """The files of one command in a run.

    Attributes:
        of_line: The words of the command that were files when the run first had them.
        changed: The names that were changed while their tasks ran, in an earlier program.
    """

    def __init__(self, master: Master, words: list[str], named: Iterable[str]) -> None:
        self._master = master
        self._suffix = f" of {words!r}"
        # Earlier releases saved the arguments here too, and put the hashes of these files into keys.
        self._was_file: dict[str, bool] = json.loads(master.kept("files" + self._suffix) or "{}")
        if new := set(named) - self._was_file.keys():
            self._was_file.update((name, is_file(name)) for name in new)
            master.keep("files" + self._suffix, json.dumps(self._was_file))
        self.of_line = frozenset(name for name, was_file in self._was_file.items() if was_file)
        self.changed: dict[str, None] = {}
        self._tasks = Counter[str]()  # how many unfinished tasks have each name
        self._records: dict[str, list[str]] = {}  # of these: version, state before the tasks, and after them

    def begin(self, names: Iterable[str]) -> dict[str, str]:
        """Note that a task has these arguments; return the versions for its key. Raises RunError."""
        versions = {}
        for name in names:
            if not self._tasks[name]:
                self._save(name, self._record(name))
            self._tasks[name] += 1
            if version := self._records[name][0]:
                versions[str(user_path(name))] = version
        return versions

    def end(self, names: Iterable[str], has_failed: bool) -> None:
        """Save how a task has left the files that its arguments name. Raises RunError."""
        for name in names:
            self._tasks[name] -= 1
            version, before, after = self._records[name]
            if after == _OUTPUT:
                if has_failed and _state(name) == _MISSING:  # it may be input that the user has yet to supply
                    self._save(name, [version, before, _MISSING])
            elif after != _UNKNOWN or not self._tasks[name]:  # a folder takes too long to read for each task
                self._save(name, [version, before, _state(name)])
            if not self._tasks[name]:
                del self._tasks[name], self._records[name]

    def _record(self, name: str) -> list[str]:
        now, was_file = _state(name), self._was_file.get(name)
        first = [now if was_file else "", now, _OUTPUT if now == _MISSING or was_file is False else now]
        version, before, after = json.loads(self._master.kept(ascii(name) + self._suffix) or "0") or first
        if after == _OUTPUT:
            return [version, before, after]
        if after not in (now, _UNKNOWN):
            version = before = now
        elif now != before:
            self.changed[name] = None
        return [version, before, _UNKNOWN if is_folder(name) else now]

    def _save(self, name: str, record: list[str]) -> None:
        if self._records.get(name) != record:
            self._records[name] = record
            self._master.keep(ascii(name) + self._suffix, json.dumps(record))


def _state(name: str) -> str:
    """Return a hash of a file's contents, or of the sizes and times of the files in a folder."""
    with suppress(OSError):
        if is_file(name):
            return data_files.sha256(user_path(name))
    if not is_folder(name):
        return _MISSING
    digest = hashlib.sha256()
    for inside, path in data_files.all_files({"": user_path(name)}):
        with suppress(OSError):
            status = path.stat()
            digest.update(os.fsencode(f"{status.st_size} {status.st_mtime_ns} {inside}\0"))
    return digest.hexdigest()
