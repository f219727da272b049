"""Tells whether values that can change in place still would have the same pickle.

    STARS = [Star(n, pandas.Series([n])) for n in range(20000)]

The list, each Star and its attributes are compared by identity, in bulk: that is many times quicker than a
pickle. What they lead to and this module cannot look into, such as each Series, is pickled.
"""

from __future__ import annotations

import copyreg
import gc
import hashlib
import sys
from collections import Counter, OrderedDict, defaultdict, deque
from operator import attrgetter, methodcaller
from types import SimpleNamespace
from typing import Any

from pymw_worker.task_process.contents import loaded_atoms
from pymw_worker.task_process.elements import Elements, new_by_type
from pymw_worker.task_process.object_arrays import ObjectArrays

from pymw.programs.changes import digests, immutable
from pymw.programs.graph.definitions import is_definition
from pymw.programs.graph.pickler import GraphPickler, Replacement
from pymw.programs.pickles import plain_classes
from pymw.programs.settings import handles

_MUTABLE = (list, dict, set, defaultdict, Counter, OrderedDict, deque, SimpleNamespace)
_IMMUTABLE = (tuple, frozenset)
_SMALL_ARRAY = 1 << 12  # bytes; a table may have thousands, whose pickles would be slow
_LAYOUT = attrgetter("shape", "strides", "dtype", "flags.writeable")


class MutableValues:
    """The contents of some values at one moment, except for the parts that have stand-ins."""

    def __init__(self, values: list[Any], stand_ins: dict[int, Replacement]) -> None:
        self._stand_ins = stand_ins
        self._containers: list[Any] = []
        self._classes: set[type] = set()  # those of the containers that `copyreg.pickle` could change
        self._others: list[Any] = []
        self._small_arrays: list[Any] = []
        self._object_arrays = ObjectArrays(immutable.ATOMS, lambda data: hashlib.sha256(data).digest())
        self._atoms = loaded_atoms(())
        seen = set(stand_ins)
        while values:
            groups = new_by_type(values, immutable.WITHOUT_PARTS, seen)
            values = [part for kind, objects in groups.items() for part in self._add(kind, objects)]
        self._elements = Elements(self._containers, [])
        self._digest = self._digest_now(is_first=True)

    def _add(self, kind: type, objects: list[Any]) -> list[Any]:
        """Add objects of one type, and return their parts."""
        if kind in _IMMUTABLE:
            return gc.get_referents(*objects)
        if kind in self._atoms:  # but a program may have its own class of time zones
            return [getattr(obj, "tzinfo", None) for obj in objects]
        if _is_array(kind):
            for array in objects:
                (self._small_arrays if _is_small_and_plain(array) else self._others).append(array)
            return []
        if issubclass(kind, type):  # each instance leads to its class, which is watched as a definition
            objects = [cls for cls in objects if cls not in _MUTABLE and not is_definition(cls)]
        is_plain = kind in _MUTABLE or (
            plain_classes.is_plain(kind) and not any(map(handles.reduced, objects))
        )
        if not is_plain or kind in copyreg.dispatch_table:
            self._others += [obj for obj in objects if immutable.parts(obj) != ()]
            return []
        self._classes.add(kind)
        # This comes first, because it changes what the collector lists.
        dictionaries = list(map(vars, objects)) if kind.__dictoffset__ else []
        self._containers += objects
        return gc.get_referents(*objects) + dictionaries

    def are_unchanged(self) -> bool:
        """Return whether it is certain that nothing has changed since."""
        if self._digest is None or not self._classes.isdisjoint(copyreg.dispatch_table):
            return False
        try:
            return self._elements.are_same() and self._digest_now() == self._digest
        except RuntimeError:  # another thread is adding a key
            return False

    def _digest_now(self, is_first: bool = False) -> tuple[object, ...] | None:
        """Return what changes with the contents of the other objects; None if they cannot be pickled."""
        if not (self._others or self._small_arrays):
            return ()
        file = digests.PartlyCopied()
        file.write(b"".join(map(methodcaller("tobytes"), self._small_arrays)))
        layouts = list(map(_LAYOUT, self._small_arrays))
        pickler = _Pickler(file, self._object_arrays, is_first)
        pickler.skip(self._stand_ins)
        digest = file.of(self._others, pickler)
        if digest is None:
            return None
        # Another function of the same name has the same pickle, so the ids of the definitions count too.
        return digest, file.copies, layouts, list(pickler.definitions)


class _Pickler(GraphPickler):
    """Writes only a summary for an array of strings."""

    def __init__(self, file: digests.Hash, object_arrays: ObjectArrays, is_first: bool) -> None:
        super().__init__(file)
        self._object_arrays = object_arrays
        self._is_first = is_first

    def reducer_override(self, obj: Any) -> Any:
        summary = _is_array(type(obj)) and self._object_arrays.summary_of(obj, self._is_first)
        return (tuple, summary) if summary else super().reducer_override(obj)


def _is_array(kind: type) -> bool:
    return kind is getattr(sys.modules.get("numpy"), "ndarray", None)


def _is_small_and_plain(array: Any) -> bool:
    """Return whether an array has a few numbers, whose type cannot change in place."""
    return bool(array.nbytes <= _SMALL_ARRAY and array.dtype.kind in "biufc" and not array.dtype.metadata)
