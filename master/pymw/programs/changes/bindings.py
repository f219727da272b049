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
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from itertools import chain, starmap
from operator import attrgetter, is_
from types import FunctionType, MappingProxyType
from typing import Any

from pymw.programs.changes import definition_fields, immutable

_UNDEFINED = object()
_fields_of_class = attrgetter(*definition_fields.OF_CLASSES)
_BATCH = 400  # functions or collections that are read at once. Longer lists would each need fresh memory.
_MANY = 1000  # objects, from which on it pays to compare their addresses as one block of memory


class Bindings:
    """Places that refer to objects. Add them, call `start`, and later ask `are_unchanged`."""

    def __init__(self) -> None:
        self._names: list[tuple[dict[str, Any], str, object]] = []  # the arguments of dict.get
        self._collections: list[Collection[Any]] = []  # lists, sets, and the keys or values of dictionaries
        self._empty_collections: list[Collection[Any]] = []  # such as the attributes of most functions
        self._functions_and_cells: list[Any] = []
        self._composites: list[tuple[Callable[[Any], Iterable[Any] | None], Any]] = []
        self._function_batches: list[list[Any]] = []
        self._collection_batches: list[list[Any]] = []
        self._sizes_at_start: list[int] = []  # or else an object could move to the next collection unnoticed
        self._objects_at_start: list[_Objects] = []

    def __bool__(self) -> bool:
        has_collections = bool(self._collections or self._empty_collections)
        return has_collections or bool(self._names or self._functions_and_cells or self._composites)

    def add_name(self, namespace: dict[str, Any], name: str) -> None:
        """Add one name, which may be undefined so far."""
        self._names.append((namespace, name, _UNDEFINED))

    def add_namespace(self, namespace: Mapping[Any, Any]) -> None:
        """Add all keys and values of a dictionary, also those that it gets later."""
        self._add_collection(namespace)
        if namespace:
            self._add_collection(namespace.values())  # this view follows the dictionary

    def _add_collection(self, collection: Collection[Any]) -> None:
        if collection:
            self._collections.append(collection)
        else:
            self._empty_collections.append(collection)

    def add_function(self, function: FunctionType) -> None:
        """Add all fields of a function, such as its code and name, and its attributes and closure."""
        self._functions_and_cells.append(function)
        for cell in function.__closure__ or ():
            # The tuple marks the end of the cell, or else an object could move to an empty one unnoticed.
            self._functions_and_cells += cell, (cell,)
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
            self._add_collection(obj)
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
        self._function_batches = list(_batches(self._functions_and_cells))
        self._collection_batches = list(_batches(self._collections))
        self._sizes_at_start = list(map(len, self._collections))
        self._objects_at_start = list(map(_Objects, self._objects()))

    def are_unchanged(self) -> bool:
        """Return whether all places still have the same objects."""
        if any(self._empty_collections) or list(map(len, self._collections)) != self._sizes_at_start:
            return False
        try:
            return all(map(_Objects.are_identical_to, self._objects_at_start, self._objects()))
        except RuntimeError:  # another thread is adding a name
            return False

    def _objects(self) -> Iterator[list[Any]]:
        """Yield the objects in all places, always in the same number of lists."""
        for functions_and_cells in self._function_batches:
            # The garbage collector knows every field of a function or cell, in every version of Python.
            yield gc.get_referents(*functions_and_cells)
        for collections in self._collection_batches:
            yield list(chain.from_iterable(collections))
        objects = list(starmap(dict.get, self._names))
        for parts_of, obj in self._composites:
            objects += parts_of(obj) or ()
            objects.append(obj)  # it marks the end of its parts
        yield objects


def _batches(places: list[Any]) -> Iterator[list[Any]]:
    for start in range(0, len(places), _BATCH):
        yield places[start : start + _BATCH]


class _Objects:
    """A list of objects to compare by identity. `==` would accept equal ones, and run their code."""

    def __init__(self, objects: list[Any]) -> None:
        self._objects = objects  # keeping them ensures that no others get their ids
        self._addresses: bytes | None = None
        if len(objects) >= _MANY and _ctypes():
            self._addresses = bytes(_addresses_of(objects))

    def are_identical_to(self, others: list[Any]) -> bool:
        if len(others) != len(self._objects):
            return False
        if self._addresses is None:
            return all(map(is_, self._objects, others))
        return self._addresses.startswith(_addresses_of(others))  # unlike `==`, this needs no copy


def _addresses_of(objects: list[Any]) -> Any:
    """Return the memory in which a list has the addresses of its elements. The list must outlive it."""
    ctypes = _ctypes()
    pointer_size = ctypes.sizeof(ctypes.c_void_p)
    # In CPython an id is an address. A list has the header of all objects, its length, and then this pointer.
    start = ctypes.c_void_p.from_address(id(objects) + object.__basicsize__ + pointer_size).value
    return (ctypes.c_char * (pointer_size * len(objects))).from_address(start)


@functools.cache
def _ctypes() -> Any:
    """Return the module ctypes; None if this Python was built without it, or is not CPython."""
    try:
        import ctypes  # noqa: PLC0415  small programs never need it
    except ImportError:
        return None
    return ctypes if sys.implementation.name == "cpython" else None
