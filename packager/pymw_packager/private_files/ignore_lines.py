"""Reads a line of `.pymwignore` as its writer has meant it, besides what git would make of it.

    ./data/patients.csv  # private        git takes "./" and the comment for parts of the name
    "C:\\Users\\me\\study\\raw\\a.csv"         as Windows copies a path
    a.csv, b.csv

Git shows a file before it is pushed, whereas here a line that matches nothing publishes the file. A line that
matches too much only keeps a file at home, and a warning names that file. So every plain meaning counts.
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from pathlib import Path, PurePosixPath
from typing import NamedTuple
from urllib.parse import unquote

_WINDOWS_SEPARATOR = re.compile(r"\\(?=[\w.]|\*\.|\*\*|\*?$)")
_COMMENT = re.compile(r"(?<!\\)#.*|\s//.*")
_BULLET = re.compile("\\A[-*\u2022]\\s+")
_QUOTED = re.compile('["\'`\u2018\u201c]([^"`\u201d]+?)["\'`\u2019\u201d]')
_WHOLE_NAME = re.compile(r".*(\.\w+|/|\*)")  # unlike the first word of "my data.csv"
_SUFFIX = re.compile(r"\.\w+")
_ALTERNATIVES = re.compile(r"\{([^{}]*,[^{}]*)\}")
_VARIABLE = re.compile(r"\A(\$\w+|\$\{\w+\}|%\w+%)(?=/)")
_ABSOLUTE = re.compile(r"/|[A-Za-z]:/")
_MAX_NAMES = 1000  # of one line


class UnclearLineError(ValueError):
    """A line may mean any file. The message is a clause that says why."""


class Meaning(NamedTuple):
    """The patterns of one line, in the syntax of `.gitignore`.

    Attributes:
        below: Those for paths from the folder of the ignore file.
        absolute: Those for absolute paths, as `from_root` writes them.
    """

    below: list[str]
    absolute: list[str]


def meaning_of(line: str, folder: str) -> Meaning:
    """Return what a line of the ignore file in a folder keeps at home. Raises UnclearLineError."""
    meaning = Meaning([_WINDOWS_SEPARATOR.sub("/", line)], [])
    # An exception lets files leave, so it means only what it does in git.
    if line.lstrip().startswith(("!", "#")):
        return meaning
    for name in _names_in(line, folder):
        for path in _spelled_out(name):
            _add_path(meaning, path, folder)
    return meaning


def from_root(path: str) -> str:
    """Return an absolute path with slashes, and without one at its start."""
    return path.replace(os.sep, "/").lstrip("/")


def _names_in(line: str, folder: str) -> list[str]:
    """Return the names in a line, without what people write around and between them."""
    text = _BULLET.sub("", _COMMENT.sub("", line).strip())
    names = [line.strip(), text, *_QUOTED.findall(line)]
    if not _ALTERNATIVES.search(text) and not _exists(folder, text):
        names += re.split(r"[,;\t]", text)
        words = [word.strip(",;:") for word in text.split()]
        is_name = [bool(_WHOLE_NAME.fullmatch(word)) or _exists(folder, word) for word in words]
        if words and is_name[0]:  # the others are further names, or a remark
            names += [word for word, counts in zip(words, is_name, strict=True) if counts]
    return list(dict.fromkeys(filter(None, map(str.strip, names))))


def _spelled_out(name: str) -> Iterator[str]:
    """Yield the paths that a name stands for in a shell, with slashes. Raises UnclearLineError."""
    path = _WINDOWS_SEPARATOR.sub("/", name)
    if path.startswith("file://"):
        path = re.sub(r"\Afile://(/(?=\w:))?", "", unquote(path))
    if variable := _VARIABLE.match(path):
        value = os.environ.get(variable[0].strip("${}%"))
        if not value:
            raise UnclearLineError(f"{variable[0]} is not set")
        path = value + path[variable.end() :]
    if path.startswith("~/"):
        path = os.path.expanduser(path)  # noqa: PTH111  it keeps a slash at the end
    pending = [path.replace(os.sep, "/")]
    for _ in range(_MAX_NAMES):
        if not pending:
            return
        path = pending.pop()
        if group := _ALTERNATIVES.search(path):
            pending += [path[: group.start()] + each + path[group.end() :] for each in group[1].split(",")]
        else:
            yield path
    raise UnclearLineError("it has too many alternatives")


def _add_path(meaning: Meaning, path: str, folder: str) -> None:
    parts = PurePosixPath(path).parts  # without "." and doubled slashes
    if not parts:
        meaning.below.append("*")
    elif _ABSOLUTE.match(path) or ".." in parts:
        _add_whole_path(meaning, parts, folder)
    else:
        meaning.below.extend(_patterns("/".join(parts), is_anchored=path.startswith("./")))
        meaning.below.extend(_from_above(parts, folder))
        meaning.below.extend(_completed(path, folder))


def _add_whole_path(meaning: Meaning, parts: tuple[str, ...], folder: str) -> None:
    """Add a path that does not begin in the folder. In git, a slash at its start means that folder."""
    whole = os.path.normpath(Path(folder, *parts))
    if parts[0] == "/":
        meaning.below.extend(_patterns("/".join(parts[1:]), is_anchored=True))
        if len(parts) <= 2 or _exists(folder, "/".join(parts[1:])):  # "/data" is not all of /data/study
            return
    for spelling in (whole, os.path.realpath(whole)):
        meaning.absolute.extend(_patterns(from_root(spelling), is_anchored=True))
    if ".." not in parts and not os.path.lexists(whole) and not Path(*parts).is_relative_to(folder):
        meaning.below.extend(_moved_here(parts, folder))


def _moved_here(parts: tuple[str, ...], folder: str) -> list[str]:
    """Return the patterns for a path that was written on another computer, or before its folder moved."""
    for start in range(2, len(parts)):
        if _exists(folder, parts[start]):
            return _patterns("/".join(parts[start:]), is_anchored=True)
    return []


def _from_above(parts: tuple[str, ...], folder: str) -> list[str]:
    """Return the patterns for a path that begins with the folder's own name, as "data/a.csv" in `data`."""
    above = Path(folder).parts
    starts = [count for count in range(1, len(parts)) if parts[:count] == above[-count:]]
    return [pattern for start in starts for pattern in _patterns("/".join(parts[start:]), is_anchored=True)]


def _completed(path: str, folder: str) -> list[str]:
    """Return the patterns for a suffix without a name, and for a path without the suffix that Windows hides.

    A single word stays as it is, because "data" and "test" are also the names of modules.
    """
    if _exists(folder, path):
        return []
    if _SUFFIX.fullmatch(path):
        return [f"*{path}"]
    if "/" in path and not _WHOLE_NAME.fullmatch(path):
        return _patterns(f"{PurePosixPath(path)}.*", is_anchored=True)
    return []


def _patterns(path: str, is_anchored: bool) -> list[str]:
    """Return a pattern for a path, and one in which its brackets are a part of its name."""
    if not path:
        return []
    start = "/" if is_anchored or "/" in path else "**/"
    return [start + path, start + re.sub(r"(?<!\\)[][]", r"\\\g<0>", path)]


def _exists(folder: str, name: str) -> bool:
    return bool(name) and os.path.lexists(os.path.join(folder, name))  # noqa: PTH118  it may be any string
