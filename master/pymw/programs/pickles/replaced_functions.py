"""Pickles Python's functions by their own names, also while PyMW has replaced them to watch their calls.

    def count(path, opener=open): ...

    master = pymw.Master(ThreadPoolExecutor(), run="study")   # watches `open` in the program's own process

Pickle refuses a function whose name leads to another object. And a key must not depend on whether a value has
the original or its watcher: that changes with the calls that a start has to compute.
"""

from __future__ import annotations

import sys
from functools import reduce
from types import BuiltinFunctionType, FunctionType
from typing import Any

from pymw_worker.task_api.watched_functions import Watched
from pymw_worker.task_process.announcements import Builtin

_WATCHERS = (Watched, Builtin)


def original_of(obj: Any) -> Any:
    """Return Python's function, given its watcher or the function that a watcher has replaced; else None."""
    kind = type(obj)
    if kind is FunctionType or kind is BuiltinFunctionType:
        found = _found_by_name(obj)
        return obj if issubclass(type(found), _WATCHERS) and found.__wrapped__ is obj else None
    return obj.__wrapped__ if issubclass(kind, _WATCHERS) else None


def reduction(original: Any) -> tuple[Any, ...]:
    """Return the reduction to whatever has the name of a result of `original_of` where it is loaded."""
    *path, name = original.__qualname__.split(".")
    return getattr, (reduce(getattr, path, sys.modules[original.__module__]), name)


def present_name(obj: Any) -> str | None:
    """Return the name by which pickle now finds an object that has an original; None if it has none."""
    if not issubclass(type(obj), _WATCHERS):
        return f"{obj.__qualname__}.__wrapped__"
    return str(obj.__qualname__) if _found_by_name(obj) is obj else None


def _found_by_name(function: Any) -> Any:
    found: Any = sys.modules.get(function.__module__)
    if found is None or function.__module__.partition(".")[0] not in sys.stdlib_module_names:
        return None
    for name in function.__qualname__.split("."):
        found = getattr(found, name, None)
    return found
