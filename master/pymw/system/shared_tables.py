"""Reads the tables of this process that other threads may change at any moment.

The program's threads import modules and define globals, and so do PyMW's own, for example to read a value.
A loop over such a table would raise RuntimeError, so it gets the table's `copy()`, which no thread can
interrupt. `list(table.items())` is not safe: each new tuple may start the garbage collector, and with it
another thread. This module is for the cases in which `copy()` does not serve. For environment variables,
there is pymw_packager/process_environment.py.
"""

from __future__ import annotations

import sys
from typing import Any, NamedTuple


class ImportMark(NamedTuple):
    """Changes whenever the import of a module begins or ends.

    Python puts a module into sys.modules before its code runs, and moves it to the end afterwards.
    """

    module_count: int
    last_module: str
    is_last_unfinished: bool


def import_mark() -> ImportMark:
    """Return how far the imports have come. This runs for each `submit`, for which a copy takes too long."""
    try:
        name, module = next(reversed(sys.modules.items()))
    except RuntimeError:  # another thread has run between `reversed` and `next`
        name, module = sys.modules.copy().popitem()
    return ImportMark(len(sys.modules), name, _is_unfinished(module))


def imported_module(name: str) -> Any:
    """Return a module whose import has ended; otherwise None. Until then, it may lack any attribute."""
    module = sys.modules.get(name)
    return None if module is None or _is_unfinished(module) else module


def _is_unfinished(module: object) -> bool:
    try:
        spec = object.__getattribute__(module, "__spec__")  # getattr would make a lazy module load
    except AttributeError:
        return False
    return bool(getattr(spec, "_initializing", False))
