"""The names that the program's files have in the folder of a task."""

from __future__ import annotations

import hashlib
import os
from pathlib import Path


def name_inside(path: Path) -> str:
    """Return a file's name in the folder of a task: the relative path, if it is below the current folder."""
    parts = Path(os.path.normpath(path)).parts
    if not path.is_absolute() and parts[:1] != ("..",):
        return "/".join(parts)
    folder = hashlib.sha256(os.fsencode(path.absolute().parent)).hexdigest()[:8]
    return f"{folder}/{path.name}"


def relative_name(path: str) -> str | None:
    """Return the path from the current folder to a file below it, with slashes; None for other files."""
    home = Path.cwd()
    for absolute in (os.path.abspath, os.path.realpath):
        if home in (resolved := Path(absolute(path))).parents:
            return resolved.relative_to(home).as_posix()
    return None


def is_short(name: str, path: str) -> bool:
    """Return whether a file is sent under its base name, as files in a list are."""
    return name == Path(path).name


def without_collisions(files: list[tuple[str, str]]) -> tuple[tuple[str, str], ...]:
    """Return pairs of name and path. Files that would share a base name are named by their whole paths."""
    if len(files) < 2:
        return tuple(files)
    last = dict(files)
    below: dict[str, list[str]] = {}  # the relative paths of all files, by their first part
    for name, path in files:
        if is_short(name, path) and (relative := relative_name(path)):
            first, _, rest = relative.partition("/")
            below.setdefault(first, []).append(rest)
    pairs = []
    for name, path in files:
        is_taken = last[name] != path or any(Path(path, rest).exists() for rest in below.get(name, ()))
        needs_more = is_taken and is_short(name, path)
        pairs.append((relative_name(path) or name_inside(Path(path)) if needs_more else name, path))
    return tuple(pairs)
