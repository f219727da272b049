"""Finds the variables that a library expects in its own pool, whose processes would be forks.

    def scale_all(numbers, factor):    # in an installed library
        global _SCALE; _SCALE = factor
        with multiprocessing.Pool() as pool:
            return pool.map(_scale, numbers)       # _scale reads _SCALE

Under `pymw.replace_pools`, a volunteer imports the library anew. So the globals that the task reads of it are
sent as settings, if the library's code can have changed them. On multicore the processes are real forks.
"""

from __future__ import annotations

import copy
import sys
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from types import CodeType, FunctionType, ModuleType
from typing import Any

from pymw.programs.graph.definitions import is_pickled_by_name
from pymw.programs.graph.names import Names, names_of
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.graph.variables import CALLED
from pymw.programs.own_modules.module_origin import Owner, is_owned_by, top_of
from pymw.programs.pickles import library_objects
from pymw.programs.settings.in_libraries import PACKAGES_IN_TABLE


def variables_of_libraries(
    snapshot: Snapshot, callers: Mapping[CodeType, str]
) -> Iterator[tuple[tuple[str, ...], Any]]:
    """Yield the places and values of the variables to send.

    Args:
        snapshot: What the task reaches in the program.
        callers: The code that was running when the pool was created, with the names of its modules.
    """
    if not callers:
        return
    called = snapshot.variables.pickled[CALLED].objects.values()
    modules = {*callers.values(), *(obj.__module__ for obj in called if type(obj) is FunctionType)}
    packages = {top_of(name) for name in modules if name and is_owned_by(name, Owner.INSTALLED)}
    read = _globals_read(snapshot, packages - PACKAGES_IN_TABLE)
    for module_name in sorted(read):
        namespace = vars(sys.modules[module_name])
        codes = [
            function.__code__ for value in namespace.copy().values() for function in _functions_in(value)
        ]
        writers = [names_of(code) for code in (*codes, *callers)]
        for name in sorted(read[module_name] & namespace.keys()):
            if _may_have_changed(name, namespace[name], writers):
                yield (module_name, name, "attribute"), _as_value(namespace[name])


def _globals_read(snapshot: Snapshot, packages: set[str]) -> dict[str, set[str]]:
    """Return the names that the task may read in the modules of some packages, by module."""
    read: dict[str, set[str]] = {}
    visited: set[FunctionType] = set()
    waiting: list[tuple[Any, Iterable[str]]] = [
        (obj, snapshot.code.names) for obj in snapshot.readable_objects()
    ]
    while waiting:
        obj, names = waiting.pop()
        if type(obj) is ModuleType and top_of(obj.__name__) in packages:
            unread = (vars(obj).keys() & names) - read.setdefault(obj.__name__, set())
            read[obj.__name__] |= unread
            waiting += [(vars(obj)[name], names) for name in unread]
            continue
        for function in _functions_in(obj):
            module = sys.modules.get(function.__globals__.get("__name__", ""))
            if function not in visited and module is not None and top_of(module.__name__) in packages:
                visited.add(function)
                waiting.append((module, names_of(function.__code__).all))
    return read


def _functions_in(obj: Any) -> list[FunctionType]:
    """Return a function, or the methods of a class."""
    members = [obj]
    if issubclass(type(obj), type):
        members = [member for base in obj.__mro__ for member in vars(base).copy().values()]
    unwrapped = (
        member.__func__ if type(member) in (staticmethod, classmethod) else member for member in members
    )
    return [member for member in unwrapped if type(member) is FunctionType]


def _may_have_changed(name: str, value: Any, writers: list[Names]) -> bool:
    """Return whether code assigns a variable, or may write into its value. A worker has its own constants."""
    if name.startswith("__") or isinstance(value, ModuleType):
        return False
    if any(name in names.assigned_globals | names.assigned_attributes for names in writers):
        return True
    if callable(value) or (is_pickled_by_name(value) and not library_objects.global_name_of(value)):
        return False
    is_mutable = isinstance(value, dict | list | set) or hasattr(value, "__dict__") or hasattr(value, "flags")
    return is_mutable and any(
        name in names.all and (names.may_write or names.assigned_attributes) for names in writers
    )


def _as_value(value: Any) -> Any:
    """Return what is pickled with its contents: a library's own object would be only its name."""
    if library_objects.global_name_of(value) is not None and type(value) is not object:
        with suppress(Exception):
            return copy.copy(value)
    return value
