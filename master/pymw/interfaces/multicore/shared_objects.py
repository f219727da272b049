"""Finds the objects that a program shares with its forks, such as locks and arrays of multiprocessing."""

from __future__ import annotations

import mmap
import sys
from collections.abc import Iterator
from types import ModuleType
from typing import Any

from pymw.programs.graph import parts
from pymw.programs.own_modules import imported

_SHARED = {f"multiprocessing.{name}" for name in ("connection", "queues", "sharedctypes", "synchronize")}
_PLAIN = {list, tuple, dict}  # a program may have millions


def variables() -> dict[tuple[str, str], dict[str, Any]]:
    """Return the program's variables that forks of it share with it, as in pool.variables."""
    found: dict[tuple[str, str], dict[str, Any]] = {}
    for owner, names in _own_variables():
        for name, value in names.items():
            inside = [] if name.endswith("__") else parts.of(value)  # __builtins__ has all of Python
            if any(is_shared(one) or is_shared_array(one) for one in inside if type(one) not in _PLAIN):
                found.setdefault(owner, {})[name] = value
    return found


def _own_variables() -> Iterator[tuple[tuple[str, str], dict[str, Any]]]:
    """Yield those of the program's modules and classes."""
    for name, module in {**dict(imported.own_modules()), "__main__": sys.modules["__main__"]}.items():
        names = vars(module).copy() if type(module) is ModuleType else {}
        yield (name, ""), names
        for value in names.values():
            if issubclass(type(value), type) and value.__module__ == name:
                yield (name, value.__qualname__), dict(vars(value))


def is_shared(value: Any) -> bool:
    """Return whether multiprocessing passes an object only to processes that it starts."""
    homes = {str(kind.__module__) for kind in type(value).__mro__}
    return not _SHARED.isdisjoint(homes) or (
        "_ctypes" in homes and "_wrapper" in getattr(value, "__dict__", ())
    )


def is_shared_array(value: Any) -> bool:
    """Return whether it is a writable array in memory that other processes may have as well."""
    array: Any = getattr(sys.modules.get("numpy"), "ndarray", ())
    if not issubclass(type(value), array) or not value.flags.writeable:
        return False
    while isinstance(value, array | memoryview):
        value = value.obj if isinstance(value, memoryview) else value.base
    return type(value) is mmap.mmap or is_shared(value)
