"""Notices when a place refers to another object than before. It runs none of the objects' own code.

    SCALE = 1
    master.submit(grow, 10)
    SCALE = 1.0              # equal, but another object, and the task's value has another type
    master.submit(grow, 10)

A project of 300 modules has about 50,000 such places, and each `submit` checks them all. So they are read
and compared in bulk, by functions that are written in C.
"""

from __future__ import annotations

import functools
import gc
import sys
from collections.abc import Callable, Iterable, Mapping
from itertools import starmap
from operator import attrgetter, is_
from types import FunctionType, MappingProxyType
from typing import Any

from pymw.programs.changes import definition_fields, immutable

_UNDEFINED = object()
_fields_of_class = attrgetter(*definition_fields.OF_CLASSES)
_MANY = 1000  # objects, from which on it pays to compare their addresses as one block of memory


class Bindings:
    """Places that refer to objects. Add them, call `start`, and later ask `are_unchanged`."""

    def __init__(self) -> None:
        self._names: list[tuple[dict[str, Any], str, object]] = []  # the arguments of dict.get
        self._namespaces: list[Mapping[Any, Any]] = []
        self._holders: list[Any] = []
        self._composites: list[tuple[Callable[[Any], Iterable[Any] | None], Any]] = []
        self._objects_at_start: tuple[Any, ...] = ()  # keeping them ensures that no others get their ids

    def __bool__(self) -> bool:
        return bool(self._names or self._namespaces or self._holders or self._composites)

    def add_name(self, namespace: dict[str, Any], name: str) -> None:
        """Add one name, which may be undefined so far."""
        self._names.append((namespace, name, _UNDEFINED))

    def add_namespace(self, namespace: Mapping[Any, Any]) -> None:
        """Add all keys and values of a dictionary, also those that it gets later."""
        self._namespaces.append(namespace)

    def add_function(self, function: FunctionType) -> None:
        """Add all fields of a function, such as its code and name, and its attributes and closure."""
        self._holders.append(function)
        self._holders += function.__closure__ or ()
        self.add_namespace(vars(function))
        if function.__kwdefaults__ is not None:
            self.add_namespace(function.__kwdefaults__)

    def add_class(self, cls: type) -> None:
        """Add the name, the bases and the attributes of a class."""
        self.add_parts(cls, _fields_of_class)
        self.add_namespace(vars(cls))

    def add_parts(self, obj: Any, parts_of: Callable[[Any], Iterable[Any] | None]) -> None:
        """Add the objects that a function finds in an object."""
        self._composites.append((parts_of, obj))

    def add_containers(self, value: Any) -> None:
        """Add the built-in containers in a value at any depth, also those in the wrappers of functools."""
        seen = set()
        waiting = [value]
        while waiting:
            obj = waiting.pop()
            if id(obj) not in seen:
                seen.add(id(obj))
                waiting += self._add_container(obj)

    def _add_container(self, obj: Any) -> Iterable[Any]:
        """Add an object if it is a container that can change. Return what is in it."""
        kind = type(obj)
        if kind is dict or kind is MappingProxyType:
            self.add_namespace(obj)
            return list(obj.values())
        if kind is list or kind is set:
            self.add_parts(obj, list)
            return list(obj)
        if kind is tuple:
            return obj  # type: ignore[no-any-return]
        if kind is functools.partial:
            return obj.args, obj.keywords, immutable.attributes_of_partial(obj)
        if kind is functools.partialmethod or kind is functools.cached_property:
            return (vars(obj),)
        if kind is functools.singledispatchmethod:
            return (obj.dispatcher.registry,)
        return ()

    def start(self) -> None:
        """Note which objects the places have now."""
        self._objects_at_start = self._objects()

    def are_unchanged(self) -> bool:
        """Return whether all places still have the same objects."""
        try:
            return _are_identical(self._objects(), self._objects_at_start)
        except RuntimeError:  # another thread is adding a name
            return False

    def _objects(self) -> tuple[Any, ...]:
        # The garbage collector knows every field of a function or cell, in every version of Python.
        objects = gc.get_referents(*self._holders)
        objects += starmap(dict.get, self._names)
        for namespace in filter(None, self._namespaces):
            objects += namespace
            objects += namespace.values()
            objects.append(namespace)  # so that an entry cannot move to the next one unnoticed
        for parts_of, obj in self._composites:
            objects += parts_of(obj) or ()
            objects.append(obj)  # so that an object cannot move to the next list unnoticed
        return tuple(objects)


def _are_identical(first: tuple[Any, ...], second: tuple[Any, ...]) -> bool:
    """Return whether two tuples have the same objects. `==` would accept equal ones, and run their code."""
    if len(first) != len(second):
        return False
    if len(first) >= _MANY and (ctypes := _ctypes()):
        # In CPython an id is an address, and a tuple's header is followed by the addresses of its elements.
        header, size = tuple.__basicsize__, tuple.__itemsize__ * len(first)
        return bool(ctypes.string_at(id(first) + header, size) == ctypes.string_at(id(second) + header, size))
    return all(map(is_, first, second))


@functools.cache
def _ctypes() -> Any:
    """Return the module ctypes; None if this Python was built without it, or is not CPython."""
    try:
        import ctypes  # noqa: PLC0415  small programs never need it
    except ImportError:
        return None
    return ctypes if sys.implementation.name == "cpython" else None
