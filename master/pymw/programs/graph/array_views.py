"""Finds arrays that share memory in the program, but arrive as separate copies.

    GRID = numpy.zeros((3, 3))
    ROW = GRID[0]
    def fill():
        ROW[:] = 1; return GRID.sum()
    master.submit(fill)  # 3.0 in the program and 0.0 in a task, so PyMW warns

Sending views as views would mean sending the whole array behind each of them.
"""

from __future__ import annotations

import sys
from collections.abc import Iterable
from typing import Any, NamedTuple

from pymw.programs.graph import parts
from pymw.programs.large_data.array_memory import bounds_of, owner_of
from pymw.programs.pickles.references import References

_MAX_PAIRS = 10_000  # of arrays with interleaved elements; with more, they count as overlapping
_MAX_WORK = 1000  # steps for one pair, after which numpy answers "maybe"


class NamedArray(NamedTuple):
    """An array, and what a message calls the variable or argument that has it."""

    name: str
    array: Any


class _Extent(NamedTuple):
    """The addresses between which an array's elements are."""

    start: int
    end: int
    name: str
    array: Any


def has_arrays(references: References) -> bool:
    """Return whether a pickle has an array of numpy."""
    array_type = _array_type()
    return any(issubclass(kind, array_type) for kind in references.types)


def arrays_in(values: Iterable[tuple[str, Any]]) -> dict[int, list[NamedArray]]:
    """Return the arrays in some named values, by the id of the array that owns their memory."""
    array_type = _array_type()
    by_owner: dict[int, list[NamedArray]] = {}
    for name, value in values:
        for part in parts.of(value, with_closures=True):
            if issubclass(type(part), array_type) and part.size:
                by_owner.setdefault(id(owner_of(part)), []).append(NamedArray(name, part))
    return by_owner


def overlapping(arrays: list[NamedArray]) -> tuple[str, str] | None:
    """Return the names of two different arrays of which a write to one may change the other; or None."""
    numpy = sys.modules["numpy"]
    extents = {id(array): _Extent(*bounds_of(array), name, array) for name, array in arrays}
    pairs = 0
    unfinished: list[_Extent] = []  # earlier arrays that end after the start of the current one
    for current in sorted(extents.values(), key=lambda extent: extent.start):
        unfinished = [earlier for earlier in unfinished if earlier.end > current.start]
        for earlier in unfinished:
            pairs += 1
            if pairs > _MAX_PAIRS:
                return earlier.name, current.name
            is_writable = current.array.flags.writeable or earlier.array.flags.writeable
            if is_writable and numpy.may_share_memory(current.array, earlier.array, _MAX_WORK):
                return earlier.name, current.name
        unfinished.append(current)
    return None


def _array_type() -> Any:
    """Return numpy.ndarray; without numpy an empty tuple, of which nothing is a subclass."""
    return getattr(sys.modules.get("numpy"), "ndarray", ())
