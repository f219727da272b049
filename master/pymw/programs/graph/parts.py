"""Finds the objects that the program itself has put into a value, and the arrays that overlap among them."""

from __future__ import annotations

import gc
import sys
from collections import deque
from collections.abc import Iterable
from functools import partial
from types import CellType, FunctionType, MethodType, SimpleNamespace
from typing import Any

from pymw.programs.changes.immutable import ATOMS
from pymw.programs.large_data.array_memory import bounds_of, owner_of
from pymw.programs.own_modules.module_origin import is_own

_OPEN = (list, tuple, dict, set, frozenset, deque, SimpleNamespace, partial, MethodType, CellType)
_MAX_PAIRS = 10_000  # of arrays with interleaved elements; with more, they count as overlapping
_MAX_WORK = 1000  # steps for one pair, after which numpy answers "maybe"

Named = tuple[str, Any]  # what the program calls a variable or argument, and an object in it


def of(value: Any, with_closures: bool = False) -> list[Any]:
    """Return a value and all objects in its containers and in instances of the program's classes.

    Numbers and texts are left out, and so is the inside of libraries' objects: two tables of pandas share
    arrays and locks in ways that the program never sees.
    """
    found: dict[int, Any] = {}
    level = [value]
    while level:
        new = {id(one): one for one in level if type(one) not in ATOMS and id(one) not in found}
        found |= new
        kinds = {id(kind): kind for kind in map(type, new.values())}  # a metaclass may forbid hashing
        opened = {key for key, kind in kinds.items() if _is_open(kind)}
        # The garbage collector lists the parts without running any of the object's own code.
        level = gc.get_referents(*(one for one in new.values() if id(type(one)) in opened))
        if with_closures and id(FunctionType) in kinds:
            functions = [one for one in new.values() if type(one) is FunctionType and is_own(one.__module__)]
            level += [part for one in functions for part in (one.__closure__, one.__defaults__)]
    return list(found.values())


def _is_open(kind: type) -> bool:
    return issubclass(kind, _OPEN) or (is_own(str(kind.__module__)) and not issubclass(kind, type))


def arrays_in(values: Iterable[Named]) -> dict[int, list[Named]]:
    """Return the arrays in some values, by the id of the array that owns their memory."""
    array = getattr(sys.modules.get("numpy"), "ndarray", ())
    found: dict[int, list[Named]] = {}
    for name, value in values:
        for part in of(value, with_closures=True):
            if issubclass(type(part), array) and part.size:
                found.setdefault(id(owner_of(part)), []).append((name, part))
    return found


def overlapping(arrays: list[Named]) -> tuple[str, str] | None:
    """Return the names of two different arrays of which a write to one may change the other; or None."""
    numpy, pairs = sys.modules["numpy"], 0
    reaching: list[tuple[int, str, Any]] = []  # earlier arrays that end after the start of this one
    placed = {id(array): (*bounds_of(array), name, array) for name, array in arrays}
    for start, end, name, array in sorted(placed.values(), key=lambda one: one[0]):
        reaching = [one for one in reaching if one[0] > start]
        for _, other_name, other in reaching:
            pairs += 1
            may_change = array.flags.writeable or other.flags.writeable
            if pairs > _MAX_PAIRS or (may_change and numpy.may_share_memory(array, other, _MAX_WORK)):
                return other_name, name
        reaching.append((end, name, array))
    return None
