"""Tells whether anything that a snapshot has of the program has changed since.

    master.submit(simulate)
    STEPS = 500              # a name now means another object
    master.submit(simulate)
    GRID[0, 0] = 1.0         # the same object has other contents
    master.submit(simulate)

The first kind of change is found by identity: each watched name must still mean the same object. For the
second kind, all values that are not provably immutable are pickled again, and the hash is compared.

An array is such a value, so each check reads all of it. Only on multicore is a large array stored beside the
pickle: large_data/stored_data.py then compares it with the stored copy, and the pickle names that copy.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from itertools import starmap
from operator import attrgetter, is_
from types import CellType, FunctionType
from typing import Any

from pymw.programs.changes import digests, immutable
from pymw.programs.graph.definitions import is_pickled_by_name, module_of_globals
from pymw.programs.graph.names import names_of
from pymw.programs.graph.pickler import GraphPickler
from pymw.programs.pickles.cells import cell_contents

_PARTS_OF_FUNCTION = attrgetter("__code__", "__defaults__", "__kwdefaults__", "__dict__")
_UNDEFINED = object()


class _Bindings:
    """Places that refer to objects: names, whole namespaces, functions and cells."""

    def __init__(self) -> None:
        self.names: list[tuple[dict[str, Any], str, object]] = []  # the arguments of dict.get
        self.namespaces: list[Mapping[str, Any]] = []
        self.functions: list[FunctionType] = []
        self.cells: list[CellType] = []

    def objects(self) -> list[Any]:
        """Return the objects that all places have now. Raises RuntimeError if another thread adds a name."""
        objects = list(starmap(dict.get, self.names))
        for namespace in filter(None, self.namespaces):
            objects += namespace.keys()
            objects += namespace.values()
        for function in self.functions:
            objects += _PARTS_OF_FUNCTION(function)
        for cell in self.cells:
            objects += cell_contents(cell)
        return objects


class Watch:
    """Tell it what to watch, call `start`, and later ask `is_unchanged`."""

    def __init__(self) -> None:
        self._bindings = _Bindings()
        self._objects_at_start: list[Any] = []  # keeping them ensures that no others get their ids
        self._mutable_values: list[Any] = []
        self._digest_at_start: bytes | None = None
        self._results: list[tuple[Callable[[], Any], Any]] = []

    def name(self, namespace: dict[str, Any], name: str) -> None:
        """Watch which object one name means. It may be undefined so far."""
        self._bindings.names.append((namespace, name, _UNDEFINED))

    def namespace(self, namespace: Mapping[str, Any]) -> None:
        """Watch which names a module or class has, and which objects they mean."""
        self._bindings.namespaces.append(namespace)

    def function(self, function: FunctionType) -> None:
        """Watch which code, defaults, attributes and closure a function has."""
        self._bindings.functions.append(function)
        self._bindings.cells += function.__closure__ or ()
        self.namespace(vars(function))
        self.namespace(function.__kwdefaults__ or {})

    def result(self, function: Callable[[], Any]) -> None:
        """Watch that a function keeps returning what it returns now."""
        self._results.append((function, function()))

    def contents(self, value: Any) -> bool:
        """Watch what is inside an object. Return whether that can change in place."""
        if all(is_immutable for _, is_immutable in immutable.walk(value, self._parts_of)):
            return False
        self._mutable_values.append(value)
        return True

    def start(self) -> None:
        """Note how everything is now."""
        self._objects_at_start = self._bindings.objects()
        if self._mutable_values:
            self._digest_at_start = self._digest_now()

    def is_unchanged(self) -> bool:
        """Return whether it is certain that nothing has changed since `start`."""
        return self._has_same_objects() and self._has_same_results() and self._has_same_contents()

    def _has_same_objects(self) -> bool:
        try:
            objects = self._bindings.objects()
        except RuntimeError:
            return False
        return len(objects) == len(self._objects_at_start) and all(map(is_, objects, self._objects_at_start))

    def _has_same_results(self) -> bool:
        return not self._results or all(function() == result for function, result in self._results)

    def _has_same_contents(self) -> bool:
        if not self._mutable_values:
            return True
        return self._digest_at_start is not None and self._digest_now() == self._digest_at_start

    def _digest_now(self) -> bytes | None:
        """Return what changes with the contents of the mutable values; None if they cannot be pickled."""
        file = digests.Hash()
        pickler = GraphPickler(file)
        digest = file.of(self._mutable_values, pickler)
        if digest is None:
            return None
        # Another function of the same name has the same pickle, so the ids of the definitions count too.
        return digest + repr(list(pickler.definitions)).encode()

    def _parts_of(self, obj: Any) -> Iterable[Any] | None:
        """Extend immutable.parts to the program's functions, and to what is sent by name."""
        if type(obj) in immutable.ATOMS or is_pickled_by_name(obj):
            return ()
        if type(obj) is FunctionType:
            return self._parts_of_function(obj)
        return immutable.parts(obj)

    def _parts_of_function(self, function: FunctionType) -> list[Any] | None:
        """Watch a lambda or closure by identity, and return its values; None if calls can change it."""
        names = names_of(function.__code__)
        has_attributes = bool(vars(function).keys() - {"__wrapped__"})
        if names.assigned_nonlocals or has_attributes:
            return None
        self.function(function)
        parts = [function.__defaults__, *(function.__kwdefaults__ or {}).values(), *vars(function).values()]
        if module_of_globals(function) is None:  # its globals are copied with it
            for name in names.globals:
                self.name(function.__globals__, name)
                parts.append(function.__globals__.get(name))
        for cell in function.__closure__ or ():
            parts += cell_contents(cell)
        return parts
