"""Makes a batch of joblib's calls as a chunk of a map.

In joblib's own batch, the calls share their arguments and the program's variables, so that a value would
depend on the batch's size. In a chunk each call gets its own copies, but common arguments travel once.
"""

from __future__ import annotations

import pickle
from collections.abc import Callable
from concurrent.futures import Future as AnyFuture
from typing import Any

from joblib.parallel import BatchedCalls

from pymw.maps.map_piece import MapPiece, Tasks
from pymw.programs.changes.immutable import ATOMS
from pymw.programs.graph.call_arguments import are_atoms
from pymw.programs.user_function import PackedCall
from pymw.system import unread


def one_call(name: str) -> Callable[..., Any]:
    """Return a function with this name that makes one call. It travels by value, as volunteers lack PyMW."""

    def call(shape: Any, function: Any, *values: Any) -> Any:
        _, nested_backend, count, keywords = shape
        item = function, values[:count], dict(zip(keywords, values[count:]))  # noqa: B905  for any Python
        return BatchedCalls([item], pickle.loads(nested_backend))()[0]

    call.__name__ = name
    return call


class _Piece(MapPiece):
    """A piece whose exceptions get no note about their index, because the program has made no map."""

    def _failed_calls(self) -> list[int]:
        return []


class Chunk(AnyFuture[Any]):
    """The future of a batch's values, or of its first exception.

    Attributes:
        piece: Has its tasks.
    """

    def __init__(self, tasks: Tasks, batch: Any) -> None:
        """Submit a batch, given the Tasks of `one_call`. Raises as MapPiece does."""
        super().__init__()
        self._tasks = tasks
        self._batch = batch  # keeps the arguments, as Executor.submit does
        self.piece = _Piece(tasks, _packed_calls(tasks, batch), 0, self._end)
        self.piece.listen()

    def stop(self) -> None:
        """Stop its tasks, also running ones."""
        self._tasks.is_stopped = True
        for task in self.piece.tasks():
            task.stop()

    def _end(self, piece: MapPiece) -> None:
        self._batch = None
        self._tasks.end()
        try:
            values, failures = piece.outcomes()
        except Exception as error:  # it was cancelled
            self.set_exception(error)
            return
        for failure in failures.values():
            unread.note_read(failure)
        if failures:
            self.set_exception(failures[min(failures)])
        else:
            self.set_result(values)


def _packed_calls(tasks: Tasks, batch: Any) -> list[Any]:
    """Return the calls as Tasks.pack does. Those that differ only in numbers and strings are pickled once."""
    _, (_, nested_backend, *_) = batch.__reduce__()
    # As an object, it would take longer to pack for each call than most arguments do.
    pickled_backend = pickle.dumps(nested_backend, 4)
    by_objects: dict[object, Any] = {}
    calls = []
    for function, args, kwargs in batch.items:
        values = function, *args, *kwargs.values()
        keywords = tuple(kwargs)
        places = [value if _is_plain(value) else ... for value in values]
        objects = [value for value, place in zip(values, places, strict=True) if place is ...]
        key = tuple(map(id, objects))
        shape = "BatchedCalls", pickled_backend, len(args), keywords  # spot checks recognize that name
        if key not in by_objects:
            by_objects[key] = tasks.pack(tuple(objects))
        call = by_objects[key]
        if isinstance(call, PackedCall):
            _, pickled = call.item
            call = PackedCall([(shape, *places), pickled], call.modules, call.dependencies)  # see calls.load
        elif isinstance(call, tuple):  # threads get the arguments themselves
            call = shape, *values
        calls.append(call)
    return calls


def _is_plain(value: Any) -> bool:
    return type(value) in ATOMS or (type(value) is tuple and are_atoms(value))
