"""Reads `.pymwignore`, which has the syntax of `.gitignore`. ignore_lines.py refuses doubtful lines.

As in git, such a file applies to all that is below its folder, and the nearest one decides. Those of the
program also apply to files elsewhere, by their names in the task, as in the user's packages.
"""

from __future__ import annotations

import os
import re
import sys
import time
import unicodedata
from collections.abc import Iterator
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING

from pymw_packager.errors import FormatError
from pymw_packager.files import decoded
from pymw_packager.private_files import ignore_lines

if TYPE_CHECKING:
    from pathspec import GitIgnoreSpec

NAME = ".pymwignore"
IGNORED = f"{NAME} names it"

# People spell the name from memory, file managers refuse a dot at the start and number their copies, and
# editors add a suffix. Backups, swap files and scripts with such a name are not ignore files.
_SPELLINGS = re.compile(
    r"[._]?pymw[ ._-]?ignore[sd]?( ?\(\d+\)| \d+)?"
    r"(\.(te?xt|md|rst|rtf|docx?|odt|pages|csv|li?st|cfg|conf|ini))*[ .]*",
    re.IGNORECASE,
)
# A folder is not listed anew for each of its files. Its listing serves for a time that grows with its size.
_SECONDS_PER_ENTRY = 1e-4
_DOCUMENTS = (b"{\\rtf", b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
_HASH_OF_FOLDER = re.compile(r"\A[0-9a-f]{8}/")  # begins the name of a listed file from elsewhere


class IgnoreFileError(FormatError):
    """An ignore file cannot be understood, so it may name any file."""

    concerns_all = True


class _Listing:
    """The ignore files in one folder."""

    def __init__(self, folder: str) -> None:
        self._folder = folder
        self._names = [NAME]
        self._expiry = 0.0

    def names(self) -> list[str]:
        """Return the names to try. NAME is always among them, because PyMW writes that file itself."""
        if time.monotonic() >= self._expiry:
            try:
                entries = os.listdir(self._folder)  # noqa: PTH208
            except OSError:  # a folder may hide its names, and still let its files be read
                entries = [f"{NAME}.txt"]
            self._names = sorted({NAME, *filter(_SPELLINGS.fullmatch, entries)})
            self._expiry = time.monotonic() + len(entries) * _SECONDS_PER_ENTRY
        return self._names


_listing_of = lru_cache(maxsize=256)(_Listing)


def reason(name: str, path: Path | None) -> str:
    """Return why the user keeps a file at home, given its name in the task; "" if it may leave.

    Raises IgnoreFileError.
    """
    # A link is ignored if its own place is, or that of its target.
    places = {os.path.abspath(path), os.path.realpath(path)} if path else set()  # noqa: PTH100
    if any(map(_is_ignored_at, places)):
        return IGNORED
    for folder in _program_folders():
        if any(place.startswith(folder + os.sep) for place in places):
            continue
        if any(_matches(patterns, _HASH_OF_FOLDER.sub("", name)) for patterns in _patterns_in(folder)):
            return IGNORED
    return ""


def _is_ignored_at(path: str) -> bool:
    folder, name = os.path.split(path)
    while True:
        verdicts = [_matches(patterns, name) for patterns in _patterns_in(folder)]
        if True in verdicts or False in verdicts:
            return True in verdicts
        folder, last = os.path.split(folder)
        if not last:
            return False
        name = f"{last}/{name}"


def _program_folders() -> Iterator[str]:
    """Yield the current folder and the script's. This runs for each file, so it avoids pathlib."""
    try:
        current = os.getcwd()  # noqa: PTH109
    except OSError:  # it has been removed
        return
    yield current
    if script := getattr(sys.modules.get("__main__"), "__file__", None):
        folder = os.path.dirname(os.path.abspath(script))  # noqa: PTH100, PTH120
        if folder != current:
            yield folder


def _matches(patterns: GitIgnoreSpec, name: str) -> bool | None:
    """Return whether patterns keep a path at home; None if they say nothing about it."""
    return patterns.check_file(_folded(name)).include


def _folded(text: str) -> str:
    """Let upper and lower case match each other, and the two ways to write an accent, as a Mac does."""
    return unicodedata.normalize("NFC", text).lower()


def _patterns_in(folder: str) -> Iterator[GitIgnoreSpec]:
    for name in _listing_of(folder).names():
        file = f"{folder.rstrip(os.sep)}{os.sep}{name}"
        if os.access(file, os.F_OK) and os.path.isfile(file):  # noqa: PTH113  the first raises no exception
            try:
                content = Path(file).read_bytes()
            except OSError as error:
                raise IgnoreFileError(f"{file} cannot be read: {error.strerror}.") from error
            yield _parsed(file, content)


@lru_cache(maxsize=64)
def _parsed(file: str, content: bytes) -> GitIgnoreSpec:
    from pathspec import GitIgnoreSpec  # noqa: PLC0415  few programs need it

    if content.startswith(_DOCUMENTS):
        raise IgnoreFileError(f"{file} is a formatted document: save it as plain text.")
    try:
        lines = decoded(content).splitlines()
    except ValueError as error:
        raise IgnoreFileError(f"{file} is not UTF-8 text: {error}.") from error
    patterns: list[str] = []
    for number, line in enumerate(lines, 1):
        try:
            patterns += filter(_is_valid, ignore_lines.patterns_of(line, Path(file).parent))
            if not _is_valid(line) and not line.startswith("!"):
                raise ValueError("write it as in .gitignore")
        except ValueError as error:
            raise IgnoreFileError(
                f"line {number} of {file}, {line!r}, would not keep its files at home: {error}."
            ) from error
    return GitIgnoreSpec.from_lines(map(_folded, patterns))


def _is_valid(pattern: str) -> bool:
    from pathspec import GitIgnoreSpec  # noqa: PLC0415

    try:
        GitIgnoreSpec.from_lines([_folded(pattern)])
    except (ValueError, re.error):
        return False
    return True
