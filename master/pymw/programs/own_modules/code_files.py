"""Adds the lines of the program to the tracebacks that come back.

A worker has no file for a notebook's cell or for the main program. So its traceback names files and line
numbers, but lacks the source lines below them.
"""

from __future__ import annotations

import linecache
import re
import sys
from types import ModuleType

_FRAME = re.compile(r'  File "(?P<file>[^"]+)", line (?P<line>[0-9]+)(, in .*)?')
_SOURCE_INDENT = "    "


def with_lines(traceback: str) -> str:
    """Return a worker's traceback with the source lines that only this program has, such as a notebook's.

    Only lines from files of this program are quoted, whatever files an untrusted traceback names.
    """
    lines = traceback.split("\n")
    completed = []
    for line, next_line in zip(lines, [*lines[1:], ""], strict=True):
        completed.append(line)
        frame = _FRAME.fullmatch(line)
        if frame is None or next_line.startswith(_SOURCE_INDENT):
            continue
        source = _source_line(frame["file"], int(frame["line"])).strip()
        if source:
            completed.append(_SOURCE_INDENT + source)
    return "\n".join(completed)


def _source_line(file: str, number: int) -> str:
    """Return a line of one of the program's files; "" for other files."""
    for module in sys.modules.copy().values():
        if isinstance(module, ModuleType) and vars(module).get("__file__") == file:
            return linecache.getline(file, number, vars(module))  # its globals tell how to read a zip file
    if file in linecache.cache:  # a notebook puts its cells there
        return linecache.getline(file, number)
    return ""
