"""Notices that a file has changed which earlier calls have brought to a process that workers may keep.

    @functools.cache
    def connect(path): return sqlite3.connect(path)
    master.map(count_rows, ["lab.db"] * 8)      # then the program inserts a row, and maps again

That process still has the old file open. So later calls get a code bundle with the next version number, and
a process serves only one bundle. The function's own files are in the bundle anyway.
"""

from __future__ import annotations

from pathlib import Path
from typing import NamedTuple

from pymw.files import data_files
from pymw.files.parcels import Parcel

_MAX_FILES = 5000  # each map examines them all; with more, it is quicker to start new processes


class _Sent(NamedTuple):
    """The contents that calls have got of a file. The digest is "" if they have got several."""

    stamp: object
    sha256: str


class InputVersions:
    """The files that one function's calls have named.

    Attributes:
        number: Counts the times that they were found changed.
    """

    def __init__(self) -> None:
        self.number = 0
        self._sent: dict[Path, _Sent] = {}

    def check(self) -> None:
        """Begin the next version if a file has been changed or removed since a call has got it."""
        if len(self._sent) > _MAX_FILES or not all(map(self._is_unchanged, list(self._sent))):
            self.number += 1
            self._sent = {}

    def add(self, parcel: Parcel) -> None:
        """Take note that a call gets these files."""
        for name, path in parcel.files.items():
            earlier = self._sent.get(path)
            if earlier is None and len(self._sent) <= _MAX_FILES:
                self._sent[path] = _Sent(data_files.stamp(path), parcel.digests[name])
            elif earlier is not None and earlier.sha256 != parcel.digests[name]:
                self._sent[path] = _Sent(None, "")

    def _is_unchanged(self, path: Path) -> bool:
        sent, stamp = self._sent[path], data_files.stamp(path)
        if stamp == sent.stamp:
            return True
        self._sent[path] = sent._replace(stamp=stamp)
        try:
            return data_files.sha256(path) == sent.sha256  # many programs write the same contents again
        except OSError:
            return False
