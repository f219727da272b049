"""Tells whether variables and functions have changed since they were read."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from itertools import chain, starmap
from operator import attrgetter, is_
from types import FunctionType
from typing import Any

from pymw.programs.changes import digests, immutable
from pymw.programs.graph import references
from pymw.programs.graph.names import names_of
from pymw.programs.pickles.synchronizers import contents

_SHAPE = attrgetter("__code__", "__defaults__", "__kwdefaults__", "__dict__")
_UNDEFINED = object()


class Watch:
    """Remembers which objects names have meant, and the digest of those that can change in place."""

    def __init__(self) -> None:
        self._names: list[tuple[dict[str, Any], str, Any]] = []
        self._mappings: list[Mapping[str, Any]] = []
        self._functions: list[FunctionType] = []
        self._cells: list[Any] = []
        self._mutable: list[Any] = []
        self._checks: list[Callable[[], bool]] = []
        self._seen: list[Any] = []
        self._digest: bytes | None = None

    def name(self, names: dict[str, Any], name: str) -> None:
        """Watch what one name means. It may be undefined so far."""
        self._names.append((names, name, _UNDEFINED))

    def mapping(self, names: Mapping[str, Any]) -> None:
        """Watch what all names of a module or class mean."""
        self._mappings.append(names)

    def function(self, function: FunctionType) -> None:
        """Watch which objects a function has."""
        self._functions.append(function)
        self._mappings += vars(function), function.__kwdefaults__ or {}
        self._cells += function.__closure__ or ()

    def result(self, look: Callable[[], Any]) -> None:
        """Watch what a function returns."""
        before = look()
        self._checks.append(lambda: bool(look() == before))

    def value(self, value: Any) -> bool:
        """Watch the contents of an object; return whether they can change in place."""
        can_change = not all(is_fixed for _, is_fixed in immutable.walk(value, self._parts_of))
        self._mutable += [value] * can_change
        return can_change

    def _parts_of(self, obj: Any) -> Iterable[Any] | None:
        """Return the parts of an object; None if calls can change it."""
        if type(obj) in immutable.ATOMS or references.is_reference(obj):
            return ()
        return self._of_function(obj) if type(obj) is FunctionType else immutable.parts(obj)

    def _of_function(self, function: FunctionType) -> list[Any] | None:
        names = names_of(function.__code__)
        if names.outer or vars(function).keys() - {"__wrapped__"}:
            return None
        self.function(function)
        parts = [function.__defaults__, *(function.__kwdefaults__ or {}).values(), *vars(function).values()]
        if references.home_of(function) is None:  # its globals are copied with it
            self._names += [(function.__globals__, name, _UNDEFINED) for name in names.globals]
            parts += map(function.__globals__.get, names.globals)
        return [*parts, *chain.from_iterable(map(contents, function.__closure__ or ()))]

    def start(self) -> None:
        """Note how everything is now."""
        self._seen = self._objects()
        self._digest = self._digest_now() if self._mutable else None

    def is_unchanged(self) -> bool:
        """Return whether it is certain that nothing has changed since `start`."""
        try:
            now = self._objects()
        except RuntimeError:  # another thread is adding a name
            return False
        if len(now) != len(self._seen) or not all(map(is_, now, self._seen)):
            return False
        if self._checks and not all(check() for check in self._checks):
            return False
        return not self._mutable or (self._digest is not None and self._digest_now() == self._digest)

    def _objects(self) -> list[Any]:
        found = [*starmap(dict.get, self._names)]
        for names in filter(None, self._mappings):
            found += names
            found += names.values()
        for function in self._functions:
            found += _SHAPE(function)
        for cell in self._cells:
            found += contents(cell)
        return found

    def _digest_now(self) -> bytes | None:
        """Return what changes with the contents of the mutable values; None if they cannot be pickled."""
        file = digests.Hash()
        digest = file.of(self._mutable, pickler := references.Pickler(file))
        # Another function of the same name has the same pickle.
        return digest and digest + repr([*pickler.named]).encode()
