"""Finds the objects that a program shares with its forks, such as locks and arrays of multiprocessing."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from types import ModuleType
from typing import Any, NamedTuple

from pymw.programs.graph import parts
from pymw.programs.large_data.shared_memory import is_shared, is_shared_array
from pymw.programs.own_modules import imported

_PLAIN = {list, tuple, dict}  # a program may have millions


class SharingVariable(NamedTuple):
    """A variable of the program, and the shared objects in its value.

    Attributes:
        owner: Its module, and its class or "".
    """

    owner: tuple[str, str]
    name: str
    value: Any
    shared: list[Any]


def variables() -> Iterator[SharingVariable]:
    """Yield the program's variables with objects that its forks share with it."""
    for owner, names in _own_variables():
        for name, value in names.items():
            inside = [] if name.endswith("__") else parts.of(value)  # __builtins__ has all of Python
            candidates = (part for part in inside if type(part) not in _PLAIN)
            if shared := [part for part in candidates if is_shared(part) or is_shared_array(part)]:
                yield SharingVariable(owner, name, value, shared)


def _own_variables() -> Iterator[tuple[tuple[str, str], dict[str, Any]]]:
    """Yield those of the program's modules and classes."""
    for name, module in {**dict(imported.own_modules()), "__main__": sys.modules["__main__"]}.items():
        names = vars(module).copy() if type(module) is ModuleType else {}
        yield (name, ""), names
        for value in names.values():
            if issubclass(type(value), type) and value.__module__ == name:
                yield (name, value.__qualname__), dict(vars(value))
