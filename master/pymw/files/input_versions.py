"""Notices that a file has changed which earlier calls have brought to a process that workers may keep.

    @functools.cache
    def connect(path): return sqlite3.connect(path)
    master.map(count_rows, ["lab.db"] * 8)      # then the program inserts a row, and maps again

That process still has the old file open. So later calls get a code bundle with the next version number, and
a process serves only one bundle. The function's own files are in the bundle anyway. A file that appears
where calls have looked is a change, too: the process may have cached a listing, or that the file is missing.
"""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from pymw_packager import hashing

from pymw.files import data_files
from pymw.files.parcels import Parcel

_MAX_FILES = 5000  # each map examines them all; with more, it is quicker to start new processes
_MISSING = "missing"  # in the place of a digest


class _Sent(NamedTuple):
    """The contents that calls have got of a path. The digest is "" if they have got several."""

    stamp: object
    sha256: str


class InputVersions:
    """The files that one function's calls have named, and the places in which they look for files.

    Attributes:
        number: Counts the times that they were found changed.
    """

    def __init__(self) -> None:
        self.number = 0
        self._sent: dict[Path, _Sent] = {}

    def check(self) -> None:
        """Begin the next version if a file has been changed, removed or added since a call has looked."""
        if len(self._sent) > _MAX_FILES or not all(map(self._is_unchanged, list(self._sent))):
            self.number += 1
            self._sent = {}

    def add_places(self, places: Iterable[Path]) -> None:
        """Take note of the folders that a call may list, and of the paths that it may miss."""
        for path in places:
            is_due = path not in self._sent and len(self._sent) <= _MAX_FILES
            if is_due and not os.path.isfile(path):  # noqa: PTH113  it may be any string
                self._sent[path] = _Sent(data_files.stamp(path), _digest(path))

    def add(self, parcel: Parcel) -> None:
        """Take note that a call gets these files, after `add_places`."""
        for name, path in parcel.files.items():
            earlier = self._sent.get(path)
            if earlier is None and len(self._sent) <= _MAX_FILES:
                self._sent[path] = _Sent(data_files.stamp(path), parcel.digests[name])
                self.add_places(self._subfolders_to(path))
            elif earlier is not None and earlier.sha256 != parcel.digests[name]:
                self._sent[path] = _Sent(None, "")

    def _subfolders_to(self, file: Path) -> list[Path]:
        """Return the folders between a file and a watched one above it: a listing may be recursive."""
        subfolders: list[Path] = []
        for folder in file.parents:
            if folder in self._sent:
                return subfolders
            subfolders.append(folder)
        return []

    def _is_unchanged(self, path: Path) -> bool:
        sent, stamp = self._sent[path], data_files.stamp(path)
        if stamp == sent.stamp:
            return True
        self._sent[path] = sent._replace(stamp=stamp)
        return _digest(path) == sent.sha256  # many programs write the same contents again


def _digest(path: Path) -> str:
    """Return the digest of a file's contents, or of the names in a folder."""
    try:
        if not path.is_dir():
            return data_files.sha256(path) if path.is_file() else _MISSING
        names = sorted(os.fsencode(entry.name) for entry in path.iterdir())
    except (OSError, ValueError):  # tasks would not get it either
        return _MISSING
    return hashing.sha256(b"/".join(names))
