"""Finds the settings that an assignment or a call of the program makes in a library.

    json.JSONEncoder.item_separator = ";"          # an attribute
    torch.set_default_dtype(torch.float64)         # a setter: torch.get_default_dtype() reads it
    painter.use_mode("fast")                       # whatever globals that function assigns
    master.submit(task)

Libraries have thousands of variables, including caches, so they cannot all be sent. The program's text shows
which ones to read. It does not matter whether a statement has run: tasks get the value that is there now.
"""

from __future__ import annotations

import inspect
import sys
from collections.abc import Iterator, MutableMapping
from functools import lru_cache
from types import FunctionType, ModuleType
from typing import Any

from pymw_worker.task_process.library_settings import table
from pymw_worker.task_process.library_settings.kinds import getter_for
from pymw_worker.task_process.library_settings.place import Place, find

from pymw.programs import notices
from pymw.programs.graph.names import names_of
from pymw.programs.own_modules.module_origin import Owner, is_of_pymw, is_own, is_owned_by, top_of
from pymw.programs.settings.effects import LibraryCall
from pymw.programs.settings.program_text import SUBSCRIPT, Dotted

# Their settings mean nothing on another computer, or are read in another way.
_IGNORED_PACKAGES = {"os", "sys", "tempfile", "pymw_worker", "decimal", "copyreg"}
PACKAGES_IN_TABLE = {top_of(place.module) for place in table.PLACES}
_CONTAINERS = (list, set, MutableMapping)
CHANGING_METHODS = {
    *("add", "append", "clear", "discard", "extend", "insert", "pop", "remove", "setdefault", "update"),
}
# A function that is called to make a setting has a word that begins so. Others, such as pyplot.figure, only
# fill caches.
_SETTING_WORDS = (
    *("conf", "default", "disable", "enable", "option", "rc", "register", "set", "style", "theme", "use"),
)
_MAX_FUNCTIONS = 20  # that are read to judge one getter
_RANDOM_WORDS = {"seed", "state", "rng"}  # with these settings all tasks would draw equal numbers


@lru_cache(maxsize=4096)
def is_library(module: str) -> bool:
    """Return whether a module belongs neither to the program nor to PyMW, and may have settings."""
    return not (is_own(module) or is_of_pymw(module) or top_of(module) in _IGNORED_PACKAGES)


@lru_cache(maxsize=4096)
def _is_installed(module: str) -> bool:
    return is_owned_by(module, Owner.INSTALLED)


def set_by_assignment(target: Dotted) -> Iterator[Place]:
    """Yield the setting that an assignment makes, if its target is in a library."""
    module, *steps = _from_innermost_module(target)
    if not steps or not _is_safe_to_follow(target):
        return
    if steps[-1] == SUBSCRIPT:
        yield from _contents((module, *steps[:-1]))
    elif is_library(module):
        yield Place((module, *steps, "attribute"))


def set_by_call(call: LibraryCall) -> Iterator[Place]:
    """Yield the settings that a call makes, if its function is in an installed package."""
    if len(call.function) < 2 or not _is_installed(call.function[0]):  # `tqdm = tqdm.tqdm` has no attribute
        return
    if not _is_safe_to_follow(call.function):
        return
    # The last step is not a module here, although dask.delayed is both a function and a module.
    owner_path, name = _from_innermost_module(call.function[:-1]), call.function[-1]
    owner = find(owner_path)
    words = notices.words(name)
    getter = getattr(owner, getter_for(name), None) if name.startswith("set") else None
    if isinstance(owner, _CONTAINERS) and name in CHANGING_METHODS:
        yield from _contents(owner_path)
    elif top_of(owner_path[0]) in PACKAGES_IN_TABLE or _RANDOM_WORDS.intersection(words):
        return
    elif _can_call(getter):
        yield Place((*owner_path, name, "setter"))
    elif call.key is not None and _can_call(getter, call.key):
        yield Place((*owner_path, name, call.key, "option"))
    elif call.key is not None and name == "update" and hasattr(owner, call.key):
        yield Place((*owner_path, name, call.key, "update"))
    elif names_setter(name):
        yield from _changed_by(getattr(owner, name, None))


def _is_safe_to_follow(path: Dotted) -> bool:
    """Return whether the calls in a path have no effect: `get_current_fig_manager()` opens a figure."""
    for position, step in enumerate(path):
        name = step.removesuffix("()")
        # A library may create the object with its settings when it is first asked for it.
        if name == step or names_setter(name) or "context" in name.lower():
            continue
        if not _only_reads(find((*path[:position], name))):
            return False
    return True


def _only_reads(getter: Any) -> bool:
    """Return whether the code of a function, and of those that it names, changes nothing."""
    functions = _functions_of(getter)
    for function in functions:  # the list grows meanwhile
        names = names_of(function.__code__)
        if names.may_write or names.assigned_attributes or len(functions) > _MAX_FUNCTIONS:
            return False
        named = [function.__globals__.get(name) for name in names.read]
        for module in [value for value in named if isinstance(value, ModuleType)]:
            named += [vars(module).get(name) for name in names.all]
        callees = [
            callee for value in named if type(value) is FunctionType for callee in _functions_of(value)
        ]
        functions += [callee for callee in callees if callee not in functions]
    return bool(functions)


def names_setter(name: str) -> bool:
    """Return whether a function's name suggests that it makes a setting."""
    return any(word.startswith(_SETTING_WORDS) for word in notices.words(name))


def _can_call(getter: Any, *arguments: str) -> bool:
    try:
        getter(*arguments)
    except Exception:
        return False
    return True


def _from_innermost_module(path: Dotted) -> Dotted:
    """Return ("a.b", "c") for ("a", "b", "c") if a.b is a module: a task may import that later than a."""
    module, *steps = path
    while steps and isinstance(sys.modules.get(f"{module}.{steps[0]}"), ModuleType):
        module = f"{module}.{steps.pop(0)}"
    return module, *steps


def _contents(path: Dotted) -> Iterator[Place]:
    """Yield the place of a library's list, dictionary or set, if the path leads to one."""
    module, name = path[0], path[-1]
    if len(path) < 2 or not is_library(module):
        return
    if notices.words(name)[-1:] == ["cache"]:  # it grows by itself, and each process fills its own
        return
    container = find(path)
    if not isinstance(container, _CONTAINERS):
        return
    if container is find(("matplotlib", "rcParams")):  # it is in the table
        return
    # A task may import only the package, so the package's own name for the container is preferred.
    path_in_package = top_of(module), name
    if find(path_in_package) is container:
        path = path_in_package
    yield Place((*path, "contents"))


def _changed_by(called: Any) -> Iterator[Place]:
    """Yield the globals that a library's function may change, also through other functions of its module."""
    functions = _functions_of(called)
    for function in functions:  # the list grows meanwhile
        names = names_of(function.__code__)
        namespace = function.__globals__
        module = str(namespace.get("__name__"))
        for name in sorted(names.assigned_globals):
            yield from set_by_assignment((module, name))
        for name in sorted(names.read & namespace.keys()):
            value = namespace[name]
            yield from _contents((module, name))
            for attribute in sorted(names.assigned_attributes.intersection(getattr(value, "__dict__", ()))):
                yield from set_by_assignment((module, name, attribute))
            if type(value) is FunctionType:
                callees = [callee for callee in _functions_of(value) if callee.__globals__ is namespace]
                functions += [callee for callee in callees if callee not in functions]


def _functions_of(called: Any) -> list[FunctionType]:
    """Return the functions whose code runs when an object is called; a class may be a context manager."""
    if callable(called):
        called = inspect.unwrap(getattr(called, "__func__", called))
    if isinstance(called, type):
        return _functions_of(vars(called).get("__init__")) + _functions_of(vars(called).get("__enter__"))
    if isinstance(called, FunctionType):
        return [called]
    return []
