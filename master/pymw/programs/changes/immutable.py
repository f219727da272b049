"""Recognizes immutable objects, which need not be pickled again to know that they are unchanged.

    SHAPE = (3, 3)
    BOUNDS = ([0, 0], [1, 1])
    master.submit(sample)
    BOUNDS[1][0] = 5         # a tuple is only as immutable as its parts
    master.submit(sample)

An object of any type that this module does not know counts as mutable.
"""

from __future__ import annotations

import functools
import re
import sys
from collections.abc import Callable, Iterable, Iterator
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from pathlib import PosixPath, PurePosixPath, PureWindowsPath, WindowsPath
from types import (
    BuiltinFunctionType,
    ClassMethodDescriptorType,
    CodeType,
    GetSetDescriptorType,
    MemberDescriptorType,
    MethodDescriptorType,
    MethodType,
    ModuleType,
    WrapperDescriptorType,
)
from typing import Any

ATOMS = frozenset([type(None), bool, int, float, str, bytes])
_WITHOUT_PARTS = ATOMS | {
    *(complex, range, type(...), type(NotImplemented), object, CodeType, Decimal, Fraction, re.Pattern),
    *(date, datetime, time, timedelta, timezone),
    *(PosixPath, PurePosixPath, PureWindowsPath, WindowsPath),
    *(ClassMethodDescriptorType, GetSetDescriptorType, MemberDescriptorType),
    *(MethodDescriptorType, WrapperDescriptorType),
}
_CACHED_FUNCTION = type(functools.lru_cache(len))


def parts(value: Any) -> Iterable[Any] | None:
    """Return the parts of an immutable object; None if it is mutable, or if that is unknown.

    It does not change if its parts don't.
    """
    kind = type(value)
    if kind in _WITHOUT_PARTS:
        return ()
    if kind is tuple or kind is frozenset:
        return value  # type: ignore[no-any-return]
    if kind is slice:
        return value.start, value.stop, value.step
    if issubclass(kind, Enum):
        return tuple(attribute for name, attribute in vars(value).items() if name != "__objclass__")
    if kind is MethodType:
        return () if as_global_of_its_module(value) else (value.__func__, value.__self__)
    if kind is BuiltinFunctionType:
        is_function_of_module = isinstance(value.__self__, ModuleType | None)
        return () if is_function_of_module or as_global_of_its_module(value) else (value.__self__,)
    if kind is staticmethod or kind is classmethod or kind is _CACHED_FUNCTION:
        return (value.__wrapped__,)
    if kind is property:
        return value.fget, value.fset, value.fdel
    if kind is functools.cached_property:
        return (value.func,)
    if kind is functools.partial or kind is functools.partialmethod:
        return value.func, value.args, *value.keywords.values()
    return () if _is_of_numpy(kind) else None


def walk(value: Any, parts: Callable[[Any], Iterable[Any] | None] = parts) -> Iterator[tuple[Any, bool]]:
    """Yield a value and its `parts` at any depth, each with whether it is immutable itself.

    Each comes once: tuples that share their parts would otherwise take exponential time.
    """
    seen: dict[int, Any] = {}
    waiting = [value]
    while waiting:
        obj = waiting.pop()
        if id(obj) not in seen:
            seen[id(obj)] = obj
            inside = parts(obj)
            waiting += inside or ()
            yield obj, inside is not None


def as_global_of_its_module(obj: Any) -> tuple[ModuleType, str] | None:
    """Return the module that holds an object and defines its class, and the object's name there; or None.

    The object may be a method of one. For example, `random` and `numpy.random` have one generator for each
    process, and random.gauss is a method of it.
    """
    instance = getattr(obj, "__self__", obj)
    module = sys.modules.get(type(instance).__module__)
    if not isinstance(module, ModuleType) or module.__name__ in ("builtins", "__main__"):
        return None
    for name, value in vars(module).copy().items():
        if value is obj:
            return module, name
    return None


def _is_of_numpy(kind: type) -> bool:
    """Return whether it is the class of numpy's numbers, types or functions."""
    numpy = sys.modules.get("numpy")
    names = ("number", "bool_", "ufunc", "dtype")
    return numpy is not None and issubclass(kind, tuple(getattr(numpy, name, ()) for name in names))
