"""Adds the lines of the program to the tracebacks that come back."""

from __future__ import annotations

import linecache
import re
import sys
from types import ModuleType

_FRAME = re.compile(r'  File "([^"]+)", line ([0-9]+)(, in .*)?')


def with_lines(traceback: str) -> str:
    """Return a worker's traceback with the source lines that only this program has, such as a notebook's.

    Only lines from files of this program are quoted, whatever files an untrusted traceback names.
    """
    lines = traceback.split("\n")
    written = []
    for number, line in enumerate(lines):
        written.append(line)
        found = _FRAME.fullmatch(line)
        if found and not "".join(lines[number + 1 : number + 2]).startswith("    "):
            source = _line(found[1], int(found[2])).strip()
            written += [f"    {source}"] if source else []
    return "\n".join(written)


def _line(file: str, number: int) -> str:
    """Return a line of one of the program's files; "" for other files."""
    for module in list(sys.modules.values()):
        if isinstance(module, ModuleType) and vars(module).get("__file__") == file:
            return linecache.getline(file, number, vars(module))  # they tell how to read it from a zip
    return linecache.getline(file, number) if file in linecache.cache else ""
