"""Checks that a line of `.pymwignore` is a pattern of `.gitignore`, and not something that resembles one.

    ./data/patients.csv  # private        git takes "./" and the comment for parts of the name
    a.csv, b.csv                          git looks for one file of that name

Git shows a file before it is pushed, whereas here a line that matches nothing publishes the file. So such a
line stops the program, and its writer corrects it.
"""

from __future__ import annotations

import glob
import os
import re
from pathlib import Path

_RELATIVE = "write the path from this file's directory, without / or . at its start, as in data/a.csv"
_ONE_PER_LINE = "write one pattern on each line, and ? for a comma or a space in a name"
# What git would take for a part of a name, and the cure.
_MISTAKES = {
    r"\A\s|[^\S ] *\Z|\\ +\Z|[\t\ufeff\u200b\u202a]": "remove its invisible characters and its indentation",
    r"(?<!\\)#.*\w|\s#|\s//": r"put a comment on its own line, and write \# for a # in a name",
    r"\\(?=[\w.]|\*\.|\*\*|\*? *\Z)": "separate directories with /, not with a backslash",
    r"\A([-*\u2022]\s|:)": "remove the bullet",
    "[\"'`\u2018\u201c].+[\"'`\u2019\u201d]": "remove the quotes, and write ? for one in a name",
    r"\{.*,.*\}": _ONE_PER_LINE,
    r"(\A|/)\.\.?(/| *\Z)|//|\A(~|[A-Za-z]:|\$\w+|\$\{\w+\}|%\w+%)/": _RELATIVE,
}
_ENDS_WITH_COMMA_SUFFIX = re.compile(r"\*[.\w]*,(cover|v)")  # the files of coverage.py and of RCS
_WHOLE_NAME = re.compile(r".*(\.\w+|/|\*)")  # unlike the first word of "my data.csv"


def patterns_of(line: str, folder: Path) -> list[str]:
    """Return a line's patterns, for the ignore file in a folder. Raises a ValueError with the cure."""
    if not line.strip() or line.lstrip().startswith("#"):
        return []
    if line.startswith("!"):  # an exception that matches nothing publishes nothing
        return [line]
    for mistake, cure in _MISTAKES.items():
        if re.search(mistake, line):
            raise ValueError(cure)
    path = line.rstrip()
    if not _exists(folder, path.lstrip("/")):
        if _is_list(path, folder):
            raise ValueError(_ONE_PER_LINE)
        if _is_absolute(path, folder):
            raise ValueError(_RELATIVE)
    return [line, *_wider(path, folder)]


def _is_list(line: str, folder: Path) -> bool:
    if "," in line or ";" in line:
        return not _ENDS_WITH_COMMA_SUFFIX.fullmatch(line)
    name = line.split(maxsplit=1)[0].strip(":")
    return name != line and bool(_WHOLE_NAME.fullmatch(name) or _exists(folder, name))


def _is_absolute(line: str, folder: Path) -> bool:
    """Return whether a path begins at the root of this computer or another. In git, "/" is the folder."""
    parts = line.strip("/").split("/")
    if not line.startswith("/") or len(parts) < 2:
        return False
    start = f"/{parts[0]}/{parts[1]}"
    is_here = _exists(folder, start) or any(glob.iglob(start.replace("**", "*")))  # noqa: PTH207
    is_above = f"{folder.as_posix()}/".lower().startswith(f"{start}/".lower())
    return is_here or is_above or any(_exists(folder, part) for part in parts[1:])


def _wider(line: str, folder: Path) -> list[str]:
    """Return further patterns for a line that is usual in git, but may mean more. It must not be an error."""
    path = line.rstrip("/")
    paths = [path]
    parts, above = tuple(path.split("/")), folder.parts
    for count in range(1, len(parts)):
        if parts[:count] == above[-count:]:  # "data/a.csv" in the folder `data`
            paths.append("/" + "/".join(parts[count:]))
    if not _exists(folder, line):
        if re.fullmatch(r"\.\w+", line):  # a suffix, or a hidden file
            paths.append(f"*{line}")
        elif "/" in line and not _WHOLE_NAME.fullmatch(line):  # Windows hides suffixes
            paths.append(f"{line}.*")
    with_plain_brackets = [re.sub(r"(?<!\\)[][]", r"\\\g<0>", each) for each in paths]
    return [each for each in dict.fromkeys(paths + with_plain_brackets) if each and each != line]


def _exists(folder: Path, name: str) -> bool:
    return bool(name) and os.path.lexists(os.path.join(folder, name))  # noqa: PTH118  it may be any string
