"""Reads `.pymwignore`, which has the syntax of `.gitignore`.

As in git, such a file applies to all that is below its folder, and the nearest one decides. That of the
current folder also applies to files elsewhere, by their names in the task, as in the user's packages.
"""

from __future__ import annotations

import os
import re
from functools import lru_cache
from pathlib import Path
from typing import TYPE_CHECKING

from pymw_packager.files import decoded

if TYPE_CHECKING:
    from pathspec import GitIgnoreSpec

NAME = ".pymwignore"

_WINDOWS_SEPARATOR = re.compile(r"\\(?=[\w.]|\*\.|\*\*|\*?$)")


def is_ignored(name: str, path: Path | None) -> bool:
    """Return whether the user keeps a file at home, given its name in the task and its path, if any."""
    try:
        current = os.getcwd()  # noqa: PTH109  this runs for each file, so it avoids pathlib
    except OSError:
        current = ""
    # A link is ignored if its own place is, or that of its target.
    places = {os.path.abspath(path), os.path.realpath(path)} if path else set()  # noqa: PTH100
    if any(map(_is_ignored_at, places)):
        return True
    is_elsewhere = not any(place.startswith(current + os.sep) for place in places)
    return bool(current and is_elsewhere and _verdict(current, name))


def _is_ignored_at(path: str) -> bool:
    folder, name = os.path.split(path)
    while True:
        verdict = _verdict(folder, name)
        if verdict is not None:
            return verdict
        folder, last = os.path.split(folder)
        if not last:
            return False
        name = f"{last}/{name}"


def _verdict(folder: str, name: str) -> bool | None:
    """Return what a folder's ignore file says about a path below it; None if it says nothing."""
    file = os.path.join(folder, NAME)  # noqa: PTH118
    if not os.path.isfile(file):  # noqa: PTH113
        return None
    try:
        content = Path(file).read_bytes()
    except OSError:  # it may name anything
        return True
    # Upper and lower case match each other, as they do where many such files are written.
    return _patterns(content).check_file(name.lower()).include


@lru_cache(maxsize=64)
def _patterns(content: bytes) -> GitIgnoreSpec:
    from pathspec import GitIgnoreSpec  # noqa: PLC0415  few programs need it

    try:
        text = decoded(content)
    except ValueError:
        text = content.replace(b"\0", b"").decode("cp1252", "replace")
    lines = []
    for line in text.lower().splitlines():
        with_slashes = _WINDOWS_SEPARATOR.sub("/", line)
        try:
            GitIgnoreSpec.from_lines([with_slashes])
        except (ValueError, re.error):  # git skips such a line, too
            continue
        lines.append(with_slashes)
    return GitIgnoreSpec.from_lines(lines)
