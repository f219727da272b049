"""Notices that the files of the modules in a bundle have changed.

for thickness in (1, 2, 3):
    Path("optics/glass.txt").write_text(str(thickness))     # a data file of the package optics
    master.map(optics.trace, rays)
"""

from __future__ import annotations

from pathlib import Path

from pymw.files import data_files
from pymw.programs.own_modules import imported


class Sources:
    """The files and folders from which a bundle's modules were read, as they were then."""

    def __init__(self) -> None:
        self._stamps: dict[str, object] = {}

    def add(self, path: Path | str) -> None:
        """Take note of a file before it is read, or of a folder that has just been listed."""
        self._stamps.setdefault(str(path), _stamp(str(path)))

    def are_unchanged(self) -> bool:
        """Return whether that is certain."""
        return not self._stamps or all(_stamp(path) == stamp for path, stamp in self._stamps.items())


def _stamp(path: str) -> object:
    """Return what changes with the bytes that are sent. An imported module is sent as it was imported."""
    text = imported.text_at(path)
    return data_files.stamp(path) if text is None else text
