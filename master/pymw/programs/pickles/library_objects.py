"""Recognizes objects of which a library has exactly one, so that pickles refer to them by name.

    from dataclasses import MISSING
    def has_default(field):
        return field.default is not MISSING

    master.submit(has_default, field)  # always True if MISSING arrived as a copy

Often no copy can be made at all, as of loguru's logger, or of a routine that f2py has compiled.
"""

from __future__ import annotations

import sys
from collections.abc import MutableMapping
from enum import Enum
from functools import lru_cache
from importlib.machinery import ExtensionFileLoader
from types import BuiltinFunctionType, FunctionType, MethodType, ModuleType, WrapperDescriptorType
from typing import Any, NamedTuple

import cloudpickle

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


def is_compiled_routine(obj: Any) -> bool:
    """Return whether an object is a function in machine code, and pickle refuses it."""
    if not callable(obj):
        return False
    kind: Any = type(obj)
    if kind is BuiltinFunctionType:  # pybind11 and cffi bind theirs to an object that is not their module
        is_function = type(obj.__module__) is str  # and not the method of an object with state
        return is_function and not isinstance(obj.__self__, ModuleType | None) and _is_refused(obj.__self__)
    if issubclass(kind, FunctionType | type) or kind in cloudpickle.Pickler.dispatch_table:
        return False
    is_compiled = type(kind.__call__) is WrapperDescriptorType and kind.__reduce__ is object.__reduce__
    # f2py has the same type for a Fortran module with its variables, but gives that no name.
    return is_compiled and _is_refused(obj) and type(getattr(obj, "__name__", None)) is str


def _is_refused(obj: Any) -> bool:
    kind: Any = type(obj)  # a compiled object may answer any attribute itself
    try:
        kind.__reduce_ex__(obj, 2)
    except Exception:
        return True
    return False


def global_name_of(obj: Any) -> GlobalName | None:
    """Return the global of a library whose value is this same object; None if there is none."""
    if type(obj) is object:
        return next(reversed(_all_names_of(obj)), None)
    if is_compiled_routine(obj) and (names := _all_names_of(obj)):
        return min(names, key=_distance_from_definition)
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


def _all_names_of(obj: Any) -> list[GlobalName]:
    """Search all libraries, for an object that does not say where it comes from, such as an `object()`."""
    kind: Any = type(obj)
    names = _globals_of_type(kind, shared_tables.import_mark()).get(id(obj), ())
    return [each for each in names if vars(each.module).get(each.name) is obj]


def _distance_from_definition(name: GlobalName) -> tuple[bool, str, str]:
    """Prefer the compiled module. Which others have the routine too depends on what has been imported."""
    return not _is_compiled(name.module), name.module.__name__, name.name


def _is_compiled(module: ModuleType) -> bool:
    return isinstance(vars(module).get("__loader__"), ExtensionFileLoader)


@lru_cache(maxsize=1024)
def _names_by_id(module: ModuleType, number_of_globals: int) -> dict[int, str]:
    """Return the first name of each value in a module, by its id. The number only renews the cache."""
    return {id(value): name for name, value in reversed(vars(module).copy().items())}


@lru_cache(maxsize=8)
def _globals_of_type(kind: type, imports: shared_tables.ImportMark) -> dict[int, list[GlobalName]]:
    """Return the globals of libraries and compiled modules, by id. `imports` only renews the cache."""
    names: dict[int, list[GlobalName]] = {}
    for module in sys.modules.copy().values():
        if not isinstance(module, ModuleType):
            continue
        for name, value in vars(module).copy().items():
            if type(value) is kind and _has_same_globals_in_workers(module):
                names.setdefault(id(value), []).append(GlobalName(module, name))
    return names


def _has_same_globals_in_workers(module: ModuleType) -> bool:
    return _is_compiled(module) or not (is_own(module.__name__) or is_of_pymw(module.__name__))
