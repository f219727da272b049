"""Tells whether a missing module is due to the job, so that no switched-off computer is waited for.

The program adds a package only after the job has failed (pymw/dispatching/repairs).
"""

from __future__ import annotations

import re
import sys

from pymw.boinc.protocol import endings
from pymw_worker.errors import Unloadable

# A module that exists but does not load may only lack a library of this one computer.
_ABSENT = re.compile(r"No module named '?(\w*)")


def is_due_to_job(stderr: str, *, has_python: bool, has_layers: bool) -> bool:
    """Return whether an attempt that could not be loaded has lacked a module which the project supplies.

    Args:
        has_python: Whether its app version has a Python.
        has_layers: Whether its job brings packages. Without both, it uses the volunteer's, which differ.
    """
    names = _ABSENT.findall(stderr)
    if not names or endings.unloadable_kind(stderr) != Unloadable.MODULE:
        return False
    # A volunteer's own Python may have been built without a part of the standard library.
    return has_python or (has_layers and sys.stdlib_module_names.isdisjoint(names))
