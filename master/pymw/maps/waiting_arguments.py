"""Warns if the program changes the arguments of a map's calls before these are sent."""

from __future__ import annotations

import pickle
import sys
from collections.abc import Iterable
from itertools import chain
from typing import Any

import cloudpickle

from pymw.programs.changes.digests import Hash
from pymw.programs.changes.immutable import ATOMS
from pymw.programs.graph.call_arguments import are_atoms
from pymw.programs.large_data import mapped_data
from pymw.programs.large_data.stored_data import Store, Stored
from pymw.programs.pickles import tensor_views, tensors
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.system import doubts

# Arrays are stored ahead of their tasks until there are this many, or they have this many bytes.
_AHEAD, _BYTES_AHEAD = 32, 1 << 29

# The hash of a value's pickle, and the arrays that it leaves out. The garbage collector would visit a list
# for each call, but it forgets tuples that have no other containers.
State = tuple[bytes | None, tuple[Stored, ...]]


class WaitingArguments:
    """The mutable arguments of a map's calls, which are sent later.

    Each object is read when the map begins, and before the last call that has it. Packing all calls at once
    would need no warning, but as much memory as all arguments again. Large arrays are compared with the copy
    that their tasks need anyway: hashing them twice takes as long as many tasks do.
    """

    def __init__(self, columns: Iterable[list[Any]], calls: int, store: Store | None) -> None:
        """Note the values of each argument; the last one of a column is that of all further calls."""
        # By the number of the last call with them.
        self._due: dict[int, tuple[tuple[Any, int, _Reader, State], ...]] = {}
        last: dict[int, tuple[Any, int, int]] = {}
        for position, column in enumerate(columns, 1):
            values = [] if are_atoms(column) else column[:calls]
            dues = chain(range(len(values) - 1), [calls - 1])
            for value, due in zip(values, dues, strict=False):
                is_plain = are_atoms(value) if type(value) is tuple else type(value) in ATOMS
                if not is_plain and last.get(id(value), (0, 0, 0))[2] <= due:
                    last[id(value)] = value, position, due
        ahead: list[Stored] = []
        reader = _Reader(store)
        for value, position, due in last.values():
            if (state := reader.state_of(value))[0] is None:  # the map ends there
                break
            self._due[due] = (*self._due.get(due, ()), (value, position, reader, state))
            ahead += state[1]
            if state[1] and (len(ahead) >= _AHEAD or sum(array.size for array in ahead) >= _BYTES_AHEAD):
                reader = _Reader(None)

    def check(self, number: int) -> None:
        """Warn if an argument has changed that no call after this one has."""
        for value, position, reader, (digest, stored) in self._due.pop(number, ()):
            digest_now, stored_now = reader.state_of(value)
            if digest_now != digest or (stored and not all(map(_are_equal, stored, stored_now))):
                self._due.clear()
                doubts.warn(
                    f"the program has changed argument {position} of a map, a {type(value).__name__}, before "
                    "all calls were sent, and later calls have the new value: give `map` a copy"
                )


class _Reader:
    """Reads one value after another with the same pickler: making one takes longer than a small value."""

    def __init__(self, store: Store | None) -> None:
        self._file = Hash()
        self._arrays = _Arrays(store)
        self._pickler = self._new_pickler()

    def _new_pickler(self) -> Any:
        if "torch" in sys.modules:
            return _WithTensors(self._file, self._arrays)
        if self._arrays.store is None:
            return pickle.Pickler(self._file, 5)
        return _WithoutArrays(self._file, self._arrays)

    def state_of(self, value: Any) -> State:
        """Return the present state of a value, and keep nothing of it."""
        try:
            digest = self._file.of(value, self._pickler)
        finally:  # also after Ctrl-C
            self._file.clear()
            self._pickler.memo = {}  # `clear_memo` would go through a table of the largest value's size
            stored = self._arrays.take()
        if digest is None:  # the slower cloudpickle takes lambdas, too
            self._pickler = self._new_pickler()
            return Hash().of(value), ()
        return digest, stored


def _are_equal(one: Stored, other: Stored) -> bool:
    """Compare two copies. An unchanged object has a second one if each pickle of it makes a new array."""
    if one is other:
        return True
    with one.file.view(one.start, one.size) as data:
        return other.holds(data)


class _Arrays:
    """Puts the large arrays of a value into a store, if there is one."""

    def __init__(self, store: Store | None) -> None:
        self.store = store
        self._reducer: _Sizes | None = None

    def reduced(self, obj: Any) -> Any:
        """Return how to pickle an object, so that a stored array leaves only its size."""
        if self.store is None or not issubclass(type(obj), getattr(sys.modules.get("numpy"), "ndarray", ())):
            return NotImplemented
        if self._reducer is None:
            self._reducer = _Sizes(mapped_data.storing(self.store), [])
        return self._reducer.reduced(obj, 5, None)

    def take(self) -> tuple[Stored, ...]:
        """Return the value's stored arrays, and begin with the next value."""
        reducer, self._reducer = self._reducer, None
        return () if reducer is None else tuple(reducer.kept_alive)


class _WithoutArrays(pickle.Pickler):
    """Leaves the large arrays to a store."""

    def __init__(self, file: Hash, arrays: _Arrays) -> None:
        super().__init__(file, 5)
        self._arrays = arrays

    def reducer_override(self, obj: Any) -> Any:
        return self._arrays.reduced(obj)


class _WithTensors(cloudpickle.Pickler):  # type: ignore[misc]
    """Does what _WithoutArrays does, and writes only the elements that tensors cover."""

    def __init__(self, file: Hash, arrays: _Arrays) -> None:
        super().__init__(file, 5)
        self._arrays = arrays

    def dump(self, obj: Any) -> None:
        self.globals_ref.clear()  # the globals of the last value's functions
        super().dump(obj)

    def reducer_override(self, obj: Any) -> Any:
        if tensor_views.is_tensor(type(obj)):
            return tensor_views.Cutter().reduce(obj, 5)  # here it does not matter what tensors share
        if reduce_storage := tensors.reducer(type(obj), None):
            return reduce_storage(obj)
        reduction = self._arrays.reduced(obj)
        return super().reducer_override(obj) if reduction is NotImplemented else reduction


class _Sizes(mapped_data.Reducer):
    def reference(self, stored: Stored, is_read_only: bool) -> PickledCall:
        self.kept_alive.append(stored)
        return PickledCall(int, stored.size)
