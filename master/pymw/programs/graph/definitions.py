"""Decides which objects a pickle refers to by name, and which it copies.

    class Cell: ...
    def is_cell(value):
        return isinstance(value, Cell)

    master.submit(is_cell, Cell())  # False if the function and the argument each brought a copy of Cell

So a worker has one of each *definition*: a function or class of the program that its qualified name leads to.
"""

from __future__ import annotations

import inspect
import logging
import pickle
import sys
from enum import Enum
from types import FunctionType, MethodType, ModuleType
from typing import Any, cast

from pymw.programs.changes import immutable
from pymw.programs.own_modules import imported
from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.pickles import library_objects
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.pickles.qualified_names import is_found_as
from pymw.programs.pickles.rebuilding import CACHED_FUNCTION
from pymw.programs.settings import handles

_CONTAINERS = (list, dict, set, tuple)


def module_of_globals(function: FunctionType) -> str | None:
    """Return the program's module whose globals a function has; None for a library's, or those of `exec`."""
    name = function.__globals__.get("__name__")
    if type(name) is not str:
        return None
    if getattr(sys.modules.get(name), "__dict__", None) is not function.__globals__:
        return None
    if is_own(name) and (is_by_value(name) or imported.of(name)):
        return name
    return None


def is_definition(obj: Any) -> bool:
    """Return whether it is a function or class of the program that pickles refer to by its qualified name."""
    if not _is_function_or_class(obj):
        return False
    module_name = getattr(obj, "__module__", None)
    if type(module_name) is not str or not is_own(module_name):
        return False
    if not is_found_as(module_name, getattr(obj, "__qualname__", ""), obj):
        return False
    if handles.reduced(obj):  # such as a model of SQLAlchemy, whose statement runs again in the worker
        return False
    return issubclass(type(obj), type) or _can_worker_make(obj, module_name)


def _can_worker_make(function: Any, module_name: str) -> bool:
    """Return whether a worker gets this function under its name, from the bundle or by an import."""
    plain = function.__wrapped__ if type(function) is CACHED_FUNCTION else function
    written_in = module_of_globals(plain) if type(plain) is FunctionType else None
    if is_by_value(module_name):
        return written_in is not None
    if written_in is not None and is_by_value(written_in):
        return False  # the main program has wrapped a module's function before `import pymw`
    record = imported.of(module_name)
    return record is not None and record.makes(function)


def imported_static_method(definition: Any) -> Any:
    """Return the staticmethod around a definition of an imported module; None for other definitions."""
    if "." not in definition.__qualname__ or is_by_value(definition.__module__):
        return None
    member: Any = sys.modules[definition.__module__]
    for name in definition.__qualname__.split("."):
        member = inspect.getattr_static(member, name, None)
    return member if type(member) is staticmethod else None


def is_class_method(method: MethodType) -> bool:
    """Return whether a worker finds a method such as `Cell.from_text` by its name in its class."""
    cls, function = method.__self__, method.__func__
    if type(function) is not FunctionType or not issubclass(type(cls), type) or not is_definition(cls):
        return False
    name = function.__name__
    owner = next((base for base in cast(type, cls).__mro__ if name in vars(base)), object)
    member = vars(owner).get(name)
    if type(member) is not classmethod or member.__func__ is not function or not is_definition(owner):
        return False
    if is_by_value(owner.__module__):
        return True
    record = imported.of(owner.__module__)
    return record is not None and record.had(owner, name, member)


def is_pickled_by_name(obj: Any) -> bool:
    """Return whether pickles have only an object's name: a module, a definition, or a library's object."""
    kind = type(obj)
    if kind in _CONTAINERS:
        return False
    if issubclass(kind, ModuleType):
        return sys.modules.get(obj.__name__) is obj
    if is_definition(obj) or kind is logging.Logger or library_objects.global_name_of(obj):
        return True
    if not _is_function_or_class(obj):
        return False
    module_name = getattr(obj, "__module__", None)
    if module_name == "builtins" and issubclass(kind, type):  # also the type of None, which has no name there
        return True
    return not is_own(module_name) and is_found_as(str(module_name), obj.__qualname__, obj)


def has_identity(obj: Any, is_variable: bool) -> bool:
    """Return whether code could tell an object from its copy.

    That holds for the value of a variable even if it is immutable, because code may compare it by `is`.
    """
    kind = type(obj)
    if kind in (pickle.PickleBuffer, PickledCall) or is_pickled_by_name(obj):
        return False
    if is_variable and not issubclass(kind, Enum):
        is_empty_tuple = kind is tuple and not obj  # Python has only one
        return not is_empty_tuple
    is_sentinel = kind is object
    return is_sentinel or immutable.parts(obj) is None


def _is_function_or_class(obj: Any) -> bool:
    kind = type(obj)  # not isinstance, which would make a lazy proxy load its object
    return kind is FunctionType or kind is CACHED_FUNCTION or issubclass(kind, type)
