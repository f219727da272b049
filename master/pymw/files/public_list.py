"""The file that lists all that volunteers can read of a program, with the reason for each entry."""

from __future__ import annotations

import os
import tempfile
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from pymw_packager import cache
from pymw_packager.progress import PlainProgress

from pymw import terminal

KIND = "published"  # the folder in the user's cache
_KEPT_SECONDS = 30 * 86_400


class ListFile:
    """A new text file in the user's cache, which is created with its first lines.

    Attributes:
        whereabouts: A clause that tells the user where it is, or why it is not whole.
    """

    def __init__(self) -> None:
        self.whereabouts = ""
        self._path: Path | None = None
        self._unwritten: list[str] = []

    def add(self, lines: Iterable[str]) -> None:
        """Append lines. If that fails, the next call tries them again."""
        self._unwritten += lines
        if not self._unwritten:
            return
        try:
            self._path = self._path or _new_file()
            with self._path.open("a", encoding="utf-8", errors="backslashreplace") as stream:
                stream.writelines(f"{terminal.visible(line)}\n" for line in self._unwritten)
        except OSError as error:
            self.whereabouts = f"the whole list cannot be written: {error}"
        else:
            self._unwritten = []
            self.whereabouts = f"the whole list is in {self._path}"


def _new_file() -> Path:
    _remove_old_lists()
    descriptor, path = tempfile.mkstemp(".txt", time.strftime("%Y-%m-%d_%H%M_"), cache.folder(KIND))
    os.close(descriptor)
    return Path(path)


def _remove_old_lists() -> None:
    """Each start of a program leaves one, and a scheduler may start it every minute."""
    oldest = time.time() - _KEPT_SECONDS
    for path in [*cache.folder(KIND).glob("*.txt"), *cache.folder(KIND).glob("*.withheld")]:
        with suppress(OSError):  # another program has been quicker
            if path.stat().st_mtime < oldest:
                path.unlink()


def say(*lines: str) -> None:
    """Show lines that may have the names of any files."""
    PlainProgress().say("\n".join(map(terminal.visible, lines)))
