"""Tells whether anything that a snapshot has of the program has changed since.

    master.submit(simulate)
    STEPS = 500              # a name now means another object
    master.submit(simulate)
    GRID[0, 0] = 1.0         # the same object has other contents
    master.submit(simulate)

The first kind of change is found by identity: each watched name must still mean the same object
(bindings.py). For the second kind, all values that are not provably immutable are compared with what they
were (mutable_values.py).

An array is such a value, so each check reads all of it. Only on multicore is a large array stored beside the
pickle: large_data/stored_data.py then compares it with the stored copy, and the pickle names that copy.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Mapping
from functools import partial
from types import FunctionType
from typing import Any

from pymw.programs.changes import definition_fields, immutable
from pymw.programs.changes.bindings import Bindings
from pymw.programs.changes.mutable_values import MutableValues
from pymw.programs.graph.definitions import is_pickled_by_name, module_of_globals
from pymw.programs.graph.names import names_of
from pymw.programs.graph.pickler import Replacement
from pymw.programs.graph.variables import Variable
from pymw.programs.pickles import own_annotations
from pymw.programs.pickles.cells import cell_contents


class Watch:
    """Tell it what to watch, call `start`, and later ask `is_unchanged`."""

    def __init__(self) -> None:
        self._bindings = Bindings()
        self._definitions: list[Any] = []  # the functions and classes
        self._mutable_values: dict[Variable, Any] = {}
        self._stand_ins: dict[int, Replacement] = {}
        self._contents: MutableValues | None = None
        self._results: list[tuple[Callable[[], Any], Any]] = []

    def name(self, namespace: dict[str, Any], name: str) -> None:
        """Watch which object one name means. It may be undefined so far."""
        self._bindings.add_name(namespace, name)

    def namespace(self, namespace: Mapping[str, Any]) -> None:
        """Watch which names a module has, and which objects they mean."""
        self._bindings.add_namespace(namespace)

    def function(self, function: FunctionType) -> None:
        """Watch which code, name, defaults, annotations, attributes and closure a function has."""
        self._definitions.append(function)
        self._bindings.add_function(function)

    def cls(self, cls: type) -> None:
        """Watch which name, bases, annotations and attributes a class has, and an enumeration's values."""
        self._definitions.append(cls)
        self._bindings.add_class(cls)
        if definition_fields.mutable_member_values(cls):
            self.result(partial(definition_fields.digest_of_members, cls))

    def containers(self, value: Any) -> None:
        """Watch which objects the built-in containers in a value have, without pickling anything."""
        self._bindings.add_containers(value)

    def result(self, function: Callable[[], Any]) -> None:
        """Watch that a function keeps returning what it returns now."""
        self._results.append((function, function()))

    def contents(self, variable: Variable, value: Any, stand_ins: dict[int, Replacement]) -> bool:
        """Watch a variable's value, except the parts with stand-ins. Return whether calls can change it."""
        self._stand_ins |= stand_ins
        if all(is_immutable for _, is_immutable in immutable.walk(value, self._parts_of)):
            return False
        self._mutable_values[variable] = value
        return True

    def start(self) -> None:
        """Note how everything is now."""
        # Only now, because the search evaluates some. A later evaluation changes the definition itself.
        for kept in map(own_annotations.kept_by, self._definitions):
            if kept is not None:
                self.namespace(kept)
        self._bindings.start()
        if self._mutable_values:
            self._contents = MutableValues(list(self._mutable_values.values()), self._stand_ins)

    def is_unchanged(self) -> bool:
        """Return whether it is certain that nothing has changed since `start`."""
        return self._bindings.are_unchanged() and self._has_same_results() and self._has_same_contents()

    def seconds_by_variable(self) -> dict[Variable, float]:
        """Return the processor time that it takes to check each mutable value once."""
        seconds = {}
        for variable, value in self._mutable_values.items():
            contents = MutableValues([value], self._stand_ins)
            started = time.thread_time()
            contents.are_unchanged()
            seconds[variable] = time.thread_time() - started
        return seconds

    def _has_same_results(self) -> bool:
        return not self._results or all(function() == result for function, result in self._results)

    def _has_same_contents(self) -> bool:
        if self._contents is None:
            return not self._mutable_values
        return self._contents.are_unchanged()

    def _parts_of(self, obj: Any) -> Iterable[Any] | None:
        """Extend immutable.parts to the program's functions, and to what is sent by name."""
        if type(obj) in immutable.ATOMS or is_pickled_by_name(obj):
            return ()
        if type(obj) is FunctionType:
            return self._parts_of_function(obj)
        parts = immutable.parts(obj)
        if parts and type(obj) not in (tuple, frozenset):
            # The program can give it other parts, as by `partial.keywords["size"] = 2`.
            self._bindings.add_parts(obj, immutable.parts)
        return parts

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
