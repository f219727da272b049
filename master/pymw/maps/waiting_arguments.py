"""Warns if the program changes the arguments of a map's calls before these are sent."""

from __future__ import annotations

import pickle
import sys
from collections.abc import Iterable
from functools import cached_property
from typing import Any

import cloudpickle

from pymw.programs.changes.digests import Hash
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
        self._due: dict[int, tuple[tuple[Any, int, Store | None, State], ...]] = {}
        last: dict[int, tuple[Any, int, int]] = {}
        for position, column in enumerate(columns, 1):
            values = [] if are_atoms(column) else column[:calls]
            for number, value in enumerate(values):
                due = calls - 1 if number == len(values) - 1 else number
                is_plain = are_atoms(value if type(value) is tuple else (value,))
                if not is_plain and last.get(id(value), (0, 0, 0))[2] <= due:
                    last[id(value)] = value, position, due
        ahead: list[Stored] = []
        for value, position, due in last.values():
            if (state := _state(value, store))[0] is None:  # the map ends there
                break
            self._due[due] = (*self._due.get(due, ()), (value, position, store, state))
            ahead += state[1]
            if state[1] and (len(ahead) >= _AHEAD or sum(array.size for array in ahead) >= _BYTES_AHEAD):
                store = None

    def check(self, number: int) -> None:
        """Warn if an argument has changed that no call after this one has."""
        for value, position, store, (digest, stored) in self._due.pop(number, ()):
            digest_now, stored_now = _state(value, store)
            if digest_now != digest or not all(map(_are_equal, stored, stored_now)):
                self._due.clear()
                doubts.warn(
                    f"the program has changed argument {position} of a map, a {type(value).__name__}, before "
                    "all calls were sent, and later calls have the new value: give `map` a copy"
                )


def _state(value: Any, store: Store | None) -> State:
    file, stored = Hash(), list[Stored]()
    if "torch" in sys.modules:
        pickler: pickle.Pickler = _WithTensors(file, store, stored)
    else:
        pickler = pickle.Pickler(file, 5) if store is None else _WithoutArrays(file, store, stored)
    if (digest := file.of(value, pickler)) is None:  # the slower cloudpickle takes lambdas, too
        return Hash().of(value), ()
    return digest, tuple(stored)


def _are_equal(one: Stored, other: Stored) -> bool:
    """Compare two copies. An unchanged object has a second one if each pickle of it makes a new array."""
    if one is other:
        return True
    with one.file.view(one.start, one.size) as data:
        return other.holds(data)


class _WithoutArrays(pickle.Pickler):
    """Puts large arrays into a store and a list, and writes only their sizes."""

    def __init__(self, file: Hash, store: Store, stored: list[Stored]) -> None:
        super().__init__(file, 5)
        self._store = store
        self._stored = stored

    @cached_property
    def _reducer(self) -> _Sizes:
        return _Sizes(mapped_data.storing(self._store), self._stored)

    def reducer_override(self, obj: Any) -> Any:
        is_array = issubclass(type(obj), getattr(sys.modules.get("numpy"), "ndarray", ()))
        return self._reducer.reduced(obj, 5, None) if is_array else NotImplemented


class _WithTensors(cloudpickle.Pickler):  # type: ignore[misc]
    """Does what _WithoutArrays does if there is a store, and writes only the elements that tensors cover."""

    def __init__(self, file: Hash, store: Store | None, stored: list[Stored]) -> None:
        super().__init__(file, 5)
        self._arrays = None if store is None else _WithoutArrays(file, store, stored)

    def reducer_override(self, obj: Any) -> Any:
        if tensor_views.is_tensor(type(obj)):
            return tensor_views.Cutter().reduce(obj, 5)  # here it does not matter what tensors share
        if reduce_storage := tensors.reducer(type(obj), None):
            return reduce_storage(obj)
        reduction = NotImplemented if self._arrays is None else self._arrays.reducer_override(obj)
        return super().reducer_override(obj) if reduction is NotImplemented else reduction


class _Sizes(mapped_data.Reducer):
    def reference(self, stored: Stored, is_read_only: bool) -> PickledCall:
        self.kept_alive.append(stored)
        return PickledCall(int, stored.size)
