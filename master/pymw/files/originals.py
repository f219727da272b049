"""Notices that a file has changed before a task that reads the original has ended.

    for rate in rates:
        Path("rate.txt").write_text(str(rate))
        master.submit(simulate)         # on multicore, it may read any of the later rates

A run must not take such a value for that of the contents which it saw at `submit`.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from pymw.files import data_files


class _Version(NamedTuple):
    """One version of a file. Its times notice contents that have changed and then changed back."""

    modified: int
    sha256: str


class Originals:
    """The files that tasks read where they are, in the versions that they had when this was created."""

    def __init__(self, files: Mapping[str, Path]) -> None:
        self._files = dict(files)
        self._stamps = {name: data_files.stamp(path) for name, path in files.items()}
        self._versions = {name: _version_of(path) for name, path in files.items()}

    @property
    def digests(self) -> dict[str, str]:
        """The SHA-256 of the files that could be read, by their names."""
        return {name: version.sha256 for name, version in self._versions.items() if version}

    def changed(self) -> str:
        """Return the name of a file that has been written since; "" if there is none."""
        for name, path in self._files.items():
            if data_files.stamp(path) != self._stamps[name] and _version_of(path) != self._versions[name]:
                return name
        return ""


def _version_of(path: Path) -> _Version | None:
    try:
        return _Version(path.stat().st_mtime_ns, data_files.sha256(path))
    except OSError:
        return None
