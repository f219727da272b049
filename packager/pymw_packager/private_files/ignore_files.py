"""Reads `.pymwignore`, which has the syntax of `.gitignore`; ignore_lines.py adds what people mean by a line.

As in git, such a file applies to all that is below its folder, and the nearest one decides. Those of the
program also apply to files elsewhere: by their paths, and by their names in the task, as in the user's
packages.
"""

from __future__ import annotations

import codecs
import os
import re
import sys
import time
import unicodedata
from collections.abc import Iterator
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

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
_INVISIBLE = re.compile("[\0\ufeff\u200b\u202a]")  # these come along when a path is copied
_HASH_OF_FOLDER = re.compile(r"\A[0-9a-f]{8}/")  # begins the name of a listed file from elsewhere


class _Rules(NamedTuple):
    """The patterns of one file, as in ignore_lines.Meaning; or why no file may leave because of it."""

    below: GitIgnoreSpec | None = None
    absolute: GitIgnoreSpec | None = None
    problem: str = ""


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
    """Return why the user keeps a file at home, given its name in the task; "" if it may leave."""
    # A link is ignored if its own place is, or that of its target.
    places = {os.path.abspath(path), os.path.realpath(path)} if path else set()  # noqa: PTH100
    for place in places:
        if verdict := _reason_at(place):
            return verdict
    for folder in _program_folders():
        elsewhere = [place for place in places if not place.startswith(folder + os.sep)]
        if places and not elsewhere:
            continue
        for rules in _rules_in(folder):
            is_named = len(elsewhere) == len(places) and _matches(rules.below, _HASH_OF_FOLDER.sub("", name))
            if rules.problem or is_named or any(_matches_absolute(rules, place) for place in elsewhere):
                return rules.problem or IGNORED
    return ""


def _reason_at(path: str) -> str:
    folder, name = os.path.split(path)
    while True:
        verdicts = []
        for rules in _rules_in(folder):
            if rules.problem:
                return rules.problem
            verdict = _matches(rules.below, name)
            verdicts.append(_matches_absolute(rules, path) if verdict is None else verdict)
        if True in verdicts or False in verdicts:
            return IGNORED if True in verdicts else ""
        folder, last = os.path.split(folder)
        if not last:
            return ""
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


def _matches(patterns: GitIgnoreSpec | None, name: str) -> bool | None:
    """Return whether patterns keep a path at home; None if they say nothing about it."""
    return None if patterns is None else patterns.check_file(_folded(name)).include


def _matches_absolute(rules: _Rules, path: str) -> bool | None:
    return _matches(rules.absolute, ignore_lines.from_root(path))


def _folded(text: str) -> str:
    """Let upper and lower case match each other, and the two ways to write an accent, as a Mac does."""
    return unicodedata.normalize("NFC", text).lower()


def _rules_in(folder: str) -> Iterator[_Rules]:
    for name in _listing_of(folder).names():
        file = f"{folder.rstrip(os.sep)}{os.sep}{name}"
        if os.access(file, os.F_OK) and os.path.isfile(file):  # noqa: PTH113  the first raises no exception
            try:
                content = Path(file).read_bytes()
            except OSError as error:  # it may name anything
                yield _Rules(problem=f"{file} cannot be read: {error.strerror}")
            else:
                yield _rules(file, content)


@lru_cache(maxsize=64)
def _rules(file: str, content: bytes) -> _Rules:
    from pathspec import GitIgnoreSpec  # noqa: PLC0415  few programs need it

    if content.startswith(_DOCUMENTS):
        return _Rules(problem=f"{file} is a formatted document: save it as plain text")
    below: list[str] = []
    absolute: list[str] = []
    for number, line in enumerate(_text_of(content).splitlines(), 1):
        try:
            meaning = ignore_lines.meaning_of(line, str(Path(file).parent))
            patterns = list(filter(_is_valid, meaning.below))
            if not (patterns or meaning.absolute or line.startswith("!")):
                raise ignore_lines.UnclearLineError("it is not a valid pattern")
        except ValueError as error:
            return _Rules(problem=f"line {number} of {file}, {line!r}, may mean it, because {error}")
        below += patterns
        absolute += filter(_is_valid, meaning.absolute)
    return _Rules(
        GitIgnoreSpec.from_lines(map(_folded, below)), GitIgnoreSpec.from_lines(map(_folded, absolute))
    )


def _text_of(content: bytes) -> str:
    if not content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        content = content.replace(b"\0", b"")  # PowerShell's >> appends UTF-16 to a file in any encoding
    try:
        text = decoded(content)
    except ValueError:
        text = content.decode("cp1252", "replace")
    return _INVISIBLE.sub("", text)


def _is_valid(pattern: str) -> bool:
    from pathspec import GitIgnoreSpec  # noqa: PLC0415

    try:
        GitIgnoreSpec.from_lines([_folded(pattern)])
    except (ValueError, re.error):
        return False
    return True
