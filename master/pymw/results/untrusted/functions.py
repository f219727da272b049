"""Finds the functions and methods that a stranger's value names, without running anything.

Such a function is only put into the value, and only if `allow=` covers it (classes.py). The reader never
calls it.
"""

from __future__ import annotations

import sys
from types import BuiltinFunctionType, FunctionType, MethodType, ModuleType
from typing import Any, NamedTuple

from pymw.results.untrusted import program_classes
from pymw.results.untrusted.placeholders import Key
from pymw.results.untrusted.program_classes import members_of

_bases_of = vars(type)["__mro__"].__get__


class Function(NamedTuple):
    """A function or method.

    Attributes:
        module: The name of the module that defines it.
        definer: The class that defines it; None for a module's function.
    """

    value: Any
    module: str
    definer: type | None


def named(key: Key) -> Function | None:
    """Return the function of this name in a module that the program has imported, or None."""
    module, name = key
    class_name, _, last = name.rpartition(".")
    if class_name:
        cls = program_classes.loaded(module, class_name)
        return None if cls is None else _member(cls, last, None)
    home = sys.modules.get(module)
    value: Any = program_classes.names_of(home).get(name) if issubclass(type(home), ModuleType) else None
    # Not what the module has only imported, such as `system` after `from os import system`.
    if type(value) in (FunctionType, BuiltinFunctionType) and value.__module__ == module:
        return Function(value, module, None)
    return None


def method(instance: Any, name: str) -> Function | None:
    """Return an instance's bound method of this name, or None."""
    return _member(type(instance), name, instance)


def _member(cls: type, name: str, instance: Any) -> Function | None:
    if name.startswith("__"):  # such as `__init__`, which changes an instance that the program already has
        return None
    definer = next((base for base in _bases_of(cls) if name in members_of(base)), None)
    if definer is None:
        return None
    member = members_of(definer)[name]
    kind = type(member)
    function = member.__func__ if kind is classmethod or kind is staticmethod else member
    if type(function) is not FunctionType:
        return None
    if kind is classmethod:
        function = MethodType(function, cls)
    elif kind is FunctionType and instance is not None:
        function = MethodType(function, instance)
    return Function(function, str(members_of(definer).get("__module__")), definer)
