"""What the bundles of PyMW 1.x had in addition: the worker's sources. Runs have saved such bundles."""

from __future__ import annotations

import re

from pymw_worker.formats import bundle

CALLS_MEMBER = f"{bundle.MODULES}pymw_calls.py"  # a copy of wrappers/calls.py
# The key of that member in 1.11.0. A function that makes several calls keeps it, so that its key stays.
CALLS_KEY = "bc48ec80a7300839fedfe9c3f23cfdbf061746a2a89a2c2105f877470243aec3"
# That of runs which were saved under Python 3.10, whose ast.unparse gave the module another text.
CALLS_KEY_OF_3_10 = "e4173773149fc6bb8ce80cab4b5d5b31563efe0f8c9c1af6339fb8d014a7d713"

_FOREIGN_PATHS = re.compile(rb"""^exec\(['"]\\nimport os, sys\\nif os\.name != .*$""", re.MULTILINE)
_BEFORE_COPYING = b', "VERSION", None) != version:'


def has_copies(data: bytes) -> bool:
    """Return whether a bundle replaces the worker's modules by its own, for the rest of its process."""
    return _BEFORE_COPYING in bundle.read(data).function()


def without_foreign_paths(source: bytes) -> bytes:
    """Return a function's source without the line that did what task_process/foreign_paths.py does."""
    return _FOREIGN_PATHS.sub(b"", source)
