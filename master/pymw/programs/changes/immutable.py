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
from collections.abc import Callable, Container, Iterable, Iterator
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum
from fractions import Fraction
from operator import attrgetter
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
from typing import Any, cast

ATOMS = frozenset([type(None), bool, int, float, str, bytes])
WITHOUT_PARTS = ATOMS | {
    *(complex, range, type(...), type(NotImplemented), object, CodeType, Decimal, Fraction, re.Pattern),
    *(date, timedelta, timezone),
    *(PosixPath, PurePosixPath, PureWindowsPath, WindowsPath),
    *(ClassMethodDescriptorType, GetSetDescriptorType, MemberDescriptorType),
    *(MethodDescriptorType, WrapperDescriptorType),
}
_COPIED_BY_WRAPS = (*functools.WRAPPER_ASSIGNMENTS, "__wrapped__")
_SET_BY_DECORATOR = {
    *_COPIED_BY_WRAPS,
    *("cache_clear", "cache_parameters"),  # functools.cache
    *("register", "dispatch", "registry", "_clear_cache"),  # functools.singledispatch
}


def parts(value: Any) -> Iterable[Any] | None:
    """Return all that an object is made of, if using it does not change it; otherwise, or if unknown, None.

    The object means the same for as long as it has these same parts, and they do not change. Only tuples and
    frozensets are sure to keep theirs.
    """
    kind = type(value)
    if kind in WITHOUT_PARTS:
        return ()
    if parts_of := _PARTS_BY_TYPE.get(kind):
        return parts_of(value)
    if issubclass(kind, Enum):
        return _names_and_values(vars(value), left_out=("__objclass__",))
    return _parts_of_numpy_object(value)


def _names_and_values(attributes: dict[str, Any], left_out: Container[str]) -> list[Any]:
    """Return the names and values of attributes, in one list."""
    names_and_values: list[Any] = []
    for name, value in attributes.copy().items():
        if name not in left_out:
            names_and_values += name, value
    return names_and_values


def added_attributes(wrapper: Any) -> dict[str, Any]:
    """Return the attributes that the program has given a function of functools.cache or singledispatch."""
    return {name: value for name, value in vars(wrapper).copy().items() if name not in _SET_BY_DECORATOR}


def _parts_of_method(method: MethodType) -> Iterable[Any]:
    return () if as_global_of_its_module(method) else (method.__func__, method.__self__)


def _parts_of_built_in(function: BuiltinFunctionType) -> Iterable[Any]:
    is_function_of_module = isinstance(function.__self__, ModuleType | None)
    return () if is_function_of_module or as_global_of_its_module(function) else (function.__self__,)


def _parts_of_partial(partial: Any) -> Iterable[Any]:
    keywords = partial.keywords.copy()
    attributes = _names_and_values(attributes_of_partial(partial), left_out=("keywords", *_COPIED_BY_WRAPS))
    return partial.func, partial.args, *keywords.keys(), *keywords.values(), *attributes


def attributes_of_partial(partial: Any) -> dict[str, Any]:
    """Return the attributes of a partial or a partialmethod."""
    if type(partial) is not functools.partial:
        return cast("dict[str, Any]", vars(partial))
    # `vars` would give it an empty dictionary. That changes its pickle, and so the keys of runs.
    reduction: Any = partial.__reduce__()
    _, _, (_function, _args, _keywords, attributes) = reduction
    return attributes or {}


def _parts_of_cached_function(function: Any) -> Iterable[Any]:
    return function.__wrapped__, *_names_and_values(vars(function), left_out=_SET_BY_DECORATOR)


def _parts_of_time(moment: datetime | time) -> Iterable[Any]:
    zone = moment.tzinfo
    is_standard = zone is None or type(zone).__module__ in ("datetime", "zoneinfo")
    return () if is_standard else (zone,)


_PARTS_BY_TYPE: dict[type, Callable[[Any], Iterable[Any]]] = {
    tuple: lambda elements: elements,
    frozenset: lambda elements: elements,
    slice: attrgetter("start", "stop", "step"),
    datetime: _parts_of_time,
    time: _parts_of_time,
    MethodType: _parts_of_method,
    BuiltinFunctionType: _parts_of_built_in,
    staticmethod: lambda method: (method.__wrapped__,),
    classmethod: lambda method: (method.__wrapped__,),
    property: attrgetter("fget", "fset", "fdel"),
    functools.cached_property: lambda descriptor: (descriptor.func,),
    functools.partial: _parts_of_partial,
    functools.partialmethod: _parts_of_partial,
    type(functools.lru_cache(len)): _parts_of_cached_function,
}


def _parts_of_numpy_object(value: Any) -> Iterable[Any] | None:
    """Return the parts of one of numpy's numbers, types or functions; None for other objects."""
    numpy = sys.modules.get("numpy")
    kind = type(value)
    if numpy is None or not str(kind.__module__).startswith("numpy"):  # a subclass may have attributes
        return None
    if issubclass(kind, getattr(numpy, "dtype", ())):
        names = value.base.names  # of a record's fields, which can be renamed
        return () if names is None else (names, *(value.base[name] for name in names))
    without_parts = tuple(getattr(numpy, name, ()) for name in ("number", "bool_", "ufunc"))
    return () if issubclass(kind, without_parts) else None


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
