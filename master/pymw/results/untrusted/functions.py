"""Finds the functions and methods that a stranger's value names, without running anything.

Such a function is only put into the value, and only if `allow=` lists it, or its class or library
(classes.py). In the second case it must be plain data there (rehearsal.py).
"""

from __future__ import annotations

import sys
from types import (
    BuiltinFunctionType,
    ClassMethodDescriptorType,
    FunctionType,
    MethodDescriptorType,
    MethodType,
    ModuleType,
    WrapperDescriptorType,
)
from typing import Any, NamedTuple

from pymw.results.untrusted import libraries, program_classes
from pymw.results.untrusted.placeholders import Key
from pymw.results.untrusted.program_classes import members_of, qualname_of, static


class Function(NamedTuple):
    """A function or method.

    Attributes:
        key: The module and the name by which a program finds it.
        library: The library whose name in `allow=` covers it; "" if only its own entry does.
        definer: The class whose entry in `allow=` covers it, or None.
    """

    value: Any
    key: Key
    library: str = ""
    definer: type | None = None

    @property
    def name(self) -> str:
        """The full name."""
        return ".".join(self.key)


def is_function(value: Any) -> bool:
    """Return whether it is a function or method of any kind, such as a ufunc or a cached function."""
    kind = type(value)
    return not issubclass(kind, type) and type(static(kind, "__call__")) is WrapperDescriptorType


def unbound(function: Any) -> Any:
    """Return what is the same for a method of all instances and subclasses."""
    return function.__func__ if type(function) is MethodType else function


def named(key: Key) -> Function | None:
    """Return the function of this name in a module that the program has imported, or None."""
    module, name = key
    class_name, _, last = name.rpartition(".")
    if class_name:
        cls = program_classes.loaded(module, class_name)
        return None if cls is None else _member(cls, last, None, key)
    home = sys.modules.get(module)
    value: Any = program_classes.names_of(home).get(name) if issubclass(type(home), ModuleType) else None
    if type(value) not in (FunctionType, BuiltinFunctionType):
        return Function(value, key) if is_function(value) else None
    # Not what the module has only imported, such as `system` after `from os import system`.
    return Function(value, key, module.partition(".")[0]) if value.__module__ == module else None


def method(instance: Any, name: str) -> Function | None:
    """Return an instance's bound method of this name, or None."""
    cls = type(instance)
    key = str(members_of(cls).get("__module__")), f"{qualname_of(cls)}.{name}"
    return _member(cls, name, instance, key)


def _member(cls: type, name: str, instance: Any, key: Key) -> Function | None:
    if name.startswith("__"):  # such as `__init__`, which changes an instance that the program already has
        return None
    definer = next((base for base in libraries.bases_of(cls) if name in members_of(base)), None)
    if definer is None:
        return None
    member = members_of(definer)[name]
    kind = type(member)
    if kind in (MethodDescriptorType, ClassMethodDescriptorType) and instance is None:  # such as str.lower
        return Function(member.__get__(None, cls), key)
    function = member.__func__ if kind is classmethod or kind is staticmethod else member
    if type(function) is not FunctionType:
        return None
    if kind is classmethod:
        function = MethodType(function, cls)
    elif kind is FunctionType and instance is not None:
        function = MethodType(function, instance)
    library = str(members_of(definer).get("__module__")).partition(".")[0]
    return Function(function, key, library, definer)
