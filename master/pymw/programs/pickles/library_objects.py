"""Recognizes objects of which a library has exactly one, so that pickles refer to them by name.

    from dataclasses import MISSING
    def has_default(field):
        return field.default is not MISSING

    master.submit(has_default, field)  # always True if MISSING arrived as a copy

Often no copy can be made at all, as of loguru's logger.
"""

from __future__ import annotations

import sys
from collections.abc import MutableMapping
from enum import Enum
from functools import lru_cache
from types import FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple

from pymw.programs.own_modules.module_origin import is_of_pymw, is_own, top_of
from pymw.system import shared_tables

_RANDOM_GENERATORS = {
    ("random", "Random"),
    ("numpy.random.mtrand", "RandomState"),
    ("numpy.random._generator", "Generator"),
}
# Their values, such as datetime.UTC, have names that other versions lack, and copies of them are as good.
_COPIED_FROM = {*sys.stdlib_module_names, "numpy"}


class GlobalName(NamedTuple):
    """Where a module has an object."""

    module: ModuleType
    name: str

    def reduction(self) -> Any:
        """Return how to pickle the object by this name."""
        return getattr, (self.module, self.name)


def is_random_generator(kind: type) -> bool:
    """Return whether instances of a class are random number generators."""
    return (kind.__module__, kind.__name__) in _RANDOM_GENERATORS


def global_name_of(obj: Any) -> GlobalName | None:
    """Return the global of a library whose value is this same object; None if there is none."""
    if type(obj) is object:
        return _global_name_of_sentinel(obj)
    for module_name in _modules_to_search(obj):
        module = sys.modules.get(module_name)
        if module is None:
            continue
        module_globals = vars(module)
        name = _names_by_id(module, len(module_globals)).get(id(obj))
        if not name:
            continue
        own_name = getattr(obj, "__name__", None)
        if type(own_name) is str and module_globals.get(own_name) is obj:
            return GlobalName(module, own_name)  # not an alias, which another version may lack
        if module_globals.get(name) is obj:
            return GlobalName(module, name)
    return None


def _modules_to_search(obj: Any) -> list[str]:
    """Return the modules of a library that may have an object as a global."""
    kind = type(obj)
    module_name = _defining_module(obj)
    if type(module_name) is not str or module_name == "builtins" or issubclass(kind, Enum | ModuleType):
        return []
    if is_own(module_name) or is_of_pymw(module_name):  # volunteers do not have PyMW's master
        return []
    package = top_of(module_name)
    is_compared_by_id = getattr(kind, "__eq__", None) is object.__eq__
    if is_compared_by_id or issubclass(kind, MutableMapping | MethodType):
        return [package, module_name]
    return [] if package in _COPIED_FROM else [package]


def _defining_module(obj: Any) -> Any:
    """Return the `__module__` of a function, class or method, or else of the object's class."""
    kind = type(obj)
    if kind is MethodType:
        definition = obj.__func__
    elif kind is FunctionType or issubclass(kind, type):
        definition = obj
    else:
        definition = kind
    return getattr(definition, "__module__", None)


def _global_name_of_sentinel(sentinel: object) -> GlobalName | None:
    """Search all libraries: a plain `object()` does not say where it comes from."""
    place = _sentinels(shared_tables.import_mark()).get(id(sentinel))
    if place is not None and vars(place.module).get(place.name) is sentinel:
        return place
    return None


@lru_cache(maxsize=1024)
def _names_by_id(module: ModuleType, number_of_globals: int) -> dict[int, str]:
    """Return the first name of each value in a module, by its id. The number only renews the cache."""
    return {id(value): name for name, value in reversed(vars(module).copy().items())}


@lru_cache(maxsize=1)
def _sentinels(imports: shared_tables.ImportMark) -> dict[int, GlobalName]:
    """Return libraries' globals that are an `object()`, by id. The argument only renews the cache."""
    sentinels = {}
    for module in sys.modules.copy().values():
        if not isinstance(module, ModuleType):
            continue
        for name, value in vars(module).copy().items():
            if type(value) is object and not (is_own(module.__name__) or is_of_pymw(module.__name__)):
                sentinels[id(value)] = GlobalName(module, name)
    return sentinels
