"""Keeps the program's own arguments for a fork, from the packing of a call until its chunk is submitted.

They must not travel in the PackedCall: a run's keys and the search for named files look at all of that.
"""

from __future__ import annotations

from typing import Any, NamedTuple

from pymw.errors import ArgumentError
from pymw.interfaces.base import Task
from pymw.programs.bundles.several_calls import SeveralCalls
from pymw.programs.changes.immutable import ATOMS
from pymw.programs.user_function import PackedCall
from pymw.spot_checks import reasons
from pymw.spot_checks.reasons import UncheckedError

Arguments = tuple[Any, ...]


class _Kept(NamedTuple):
    pickled: bytes  # while it is here, no other pickle gets its id
    objects: Arguments


class KeptObjects:
    """The objects in the pickles of packed calls. Any thread may use it."""

    def __init__(self) -> None:
        self._kept: dict[int, _Kept] = {}  # by the ids of their pickles

    def add(self, call: PackedCall, args: Arguments) -> None:
        """Keep the objects among the arguments that have just been packed."""
        _, pickled = call.item
        objects = tuple(each for each in args if type(each) not in ATOMS)
        self._kept[id(pickled)] = _Kept(pickled, objects)

    def take(self, task: Task, args: Arguments) -> Arguments | None:
        """Let go of the objects of a chunk's calls; return those of its first call, if they were kept."""
        if not self._kept or not isinstance(task.work.function, SeveralCalls):
            return None
        first, *_ = [self._take_one(call) for call in args[0]]
        return first

    def _take_one(self, call: Arguments | PackedCall) -> Arguments | None:
        if not isinstance(call, PackedCall):
            return None
        _, pickled = call.item
        kept = self._kept.pop(id(pickled), None)
        return None if kept is None else kept.objects


def restored(task: Task, call: Arguments | PackedCall, objects: Arguments | None) -> Arguments:
    """Return the arguments of a call in a chunk, with the program's own objects. Raises UncheckedError."""
    if not isinstance(call, PackedCall):
        return call
    places, pickled = call.item
    try:  # a generator may have changed them for the later calls
        is_unchanged = objects is not None and task.work.pack_one(objects).item[1] == pickled
    except ArgumentError:
        is_unchanged = False
    if not is_unchanged:
        raise UncheckedError(reasons.MOVED_ON)
    remaining = iter(objects or ())
    return tuple(next(remaining) if place is ... else place for place in places)
