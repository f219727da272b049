"""Finds the files for the patterns in the option `files`.

    master.submit(task, files=["tables/*.csv"])

They are matched anew for each task, as a listed folder is read anew. A match counts like a file in a listed
folder, and not as named: so the gate holds secrets back, and advice shows the pattern.
"""

from __future__ import annotations

import glob
import os
import re
from collections.abc import Iterator
from functools import lru_cache
from pathlib import Path

from pymw.files.file_names import OUR_FOLDERS, fixed_folder, has_mark_of_tool, name_inside, relative_name

_WILDCARD = re.compile(r"[*?[]")


def as_listed(typed: str) -> str:
    """Return a path that ends in a name; for the current folder, which has none in a task, a pattern."""
    if typed.replace("\\", "/").rstrip("/").rpartition("/")[2] not in (".", ".."):
        return typed
    normal = os.path.normpath(typed)
    return "*" if normal == "." else os.path.abspath(normal)  # noqa: PTH100  a link keeps its own place


def is_pattern(path: str) -> bool:
    """Return whether a listed path is a pattern. The name of an existing file may have brackets."""
    return bool(_WILDCARD.search(path)) and not os.path.lexists(path)


def matched(listed: tuple[tuple[str, str], ...]) -> tuple[tuple[str, str], ...]:
    """Return pairs of a name in the task and a path, with the matches in the place of each pattern.

    A pattern without any stays, so that reading the files reports it.
    """
    pairs: list[tuple[str, str]] = []
    for name, path in listed:
        has_own_name = not (_WILDCARD.search(name) or name == os.path.basename(path))  # noqa: PTH119  quick
        if has_own_name or not is_pattern(path):
            pairs.append((name, path))
            continue
        is_wanted = os.path.isdir if path.endswith(("/", os.sep)) else bool
        paths = tuple(sorted(filter(is_wanted, _matches(Path(path)))))
        pairs += _named(path, paths, Path.cwd()) or [(name, path)]
    return tuple(dict.fromkeys(pairs))


def _matches(pattern: Path) -> Iterator[str]:
    """Yield the paths that match as in a shell, which skips dot files, and whose `**` follows no link."""
    if "**" not in pattern.parts:
        yield from glob.iglob(str(pattern))  # noqa: PTH207  Path.glob matches dot files
        return
    position = pattern.parts.index("**")
    before, after = pattern.parts[:position], pattern.parts[position + 1 :] or ("*",)
    for start in _matches(Path(*before)):
        for folder, names, _ in os.walk(start):
            # glob would search these too, for each task. An environment has thousands of folders.
            visible = [name for name in names if not name.startswith(".")]
            names[:] = [name for name in visible if not _is_of_tool(Path(folder, name))]
            yield from _matches(Path(glob.escape(folder), *after))


@lru_cache(maxsize=16)
def _named(pattern: str, paths: tuple[str, ...], home: Path) -> list[tuple[str, str]]:
    """Return the matches that are the user's data, with their names. These depend on the current folder."""
    top = fixed_folder(Path(pattern))
    matches = {Path(path) for path in paths} - {top}
    pairs = []
    for path in sorted(matches):
        steps = [step for step in (path, *path.parents) if top in step.parents]
        if matches.isdisjoint(path.parents) and not any(_is_left_out(step, top) for step in steps):
            pairs.append((relative_name(str(path)) or name_inside(path), str(path)))
    return pairs


def _is_left_out(path: Path, top: Path) -> bool:
    """Return whether a path is a tool's folder, or a link to a folder that the user has not listed."""
    if not path.is_dir():
        return not path.is_file()
    return _is_of_tool(path) or not path.resolve().is_relative_to(top.resolve())


def _is_of_tool(folder: Path) -> bool:
    return folder.name in OUR_FOLDERS or has_mark_of_tool(folder)
