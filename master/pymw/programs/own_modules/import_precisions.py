"""Notes the precision under which the program imports each package, whose constants may depend on it.

    getcontext().prec = 50
    import tables                  # computes with 50 digits, as it must in a task
    getcontext().prec = 6

The import hook calls this module, so it imports little. settings/import_order.py uses the notes.
"""

from __future__ import annotations

import contextvars
import sys
from contextlib import suppress
from typing import Any

# The values of settings, by their places in library_settings/table.py. A library that is not loaded has none.
Precisions = tuple[tuple[tuple[str, ...], Any], ...]

LIBRARIES = ("decimal", "mpmath")
_OF_CONTEXT = ("prec", "rounding", "Emin", "Emax", "capitals", "clamp")

at_start: list[Precisions] = []  # at `import pymw`
by_package: dict[str, Precisions] = {}  # of those that the program has imported since


def begin() -> None:
    """Note the precision that the earlier imports have led to."""
    at_start[:] = [_read()]


def note(package: str) -> None:
    """Note that a top-level module is being searched. The last search is that of its import."""
    if package not in sys.stdlib_module_names:
        by_package[package] = _read()


def _read() -> Precisions:
    precisions: list[tuple[tuple[str, ...], Any]] = []
    with suppress(KeyError, AttributeError):  # the library's import has not begun, or not ended
        # In a copy: a thread's first `getcontext` ends the effect of changes to decimal.DefaultContext.
        context = contextvars.copy_context().run(sys.modules["decimal"].getcontext)
        numbers = tuple(getattr(context, name) for name in _OF_CONTEXT)
        precisions.append((("decimal", "getcontext", "context"), numbers))
    with suppress(KeyError, AttributeError):
        variables = object.__getattribute__(sys.modules["mpmath"], "__dict__")  # it may be a lazy module
        for name in ("mp", "iv"):
            precisions.append((("mpmath", name, "prec", "attribute"), variables[name].prec))
    return tuple(precisions)
