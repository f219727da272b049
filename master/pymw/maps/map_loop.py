"""Notices a loop of short maps of one function, whose calls are not worth a task each.

    for step in range(1000):
        scores = list(master.map(likelihood, walkers))  # 16 calls of 20 microseconds

A map begins with single calls to measure them, and ends with single calls so that all workers finish
together. For so few and short calls, these tasks cost far more than the work. So in a loop, each map goes by
the one before it.
"""

from __future__ import annotations

import weakref
from collections.abc import Callable
from types import MethodType
from typing import Any

from pymw.programs.graph.program import without_partials
from pymw.tasks.pace import Pace

_LOOP = 3  # maps in a row, after which the next one is expected to be like them
_TINY_SECONDS = 0.01  # of work, which is not worth dividing among tasks
_TINY_BYTES = 1 << 20  # of its values
_MAX_TINY_CALLS = 16  # in a task: this limits the harm if the calls become long


class MapLoop:
    """The maps of one function that have followed each other."""

    def __init__(self) -> None:
        self._count = 0
        self._last_pace = Pace(memory=1)

    def tiny_calls(self) -> int:
        """Return how many calls the next map may put into a task without measuring them; at least one."""
        pace = self._last_pace
        if self._count < _LOOP or not pace.largest:  # no task of the last map has ended
            return 1
        light_calls = int(_TINY_BYTES / max(pace.size, 1))
        return max(1, min(pace.calls_in(_TINY_SECONDS), light_calls, _MAX_TINY_CALLS))

    def begin_map(self) -> Pace:
        """Count a map, and return where it notes its tasks."""
        self._count += 1
        self._last_pace = Pace(memory=1)
        return self._last_pace


class LatestLoop:
    """The loop to which a master's latest map belongs."""

    def __init__(self) -> None:
        self._function: weakref.ref[Any] | None = None  # it may hold much data
        self._loop = MapLoop()

    def of(self, function: Callable[..., Any]) -> MapLoop:
        """Return the loop that a map of this function continues, or else a new one."""
        function = without_partials(function)  # each round may bind other values
        if type(function) is MethodType:  # Python creates it anew on each access
            function = function.__func__
        if self._function is None or self._function() is not function:
            self._loop = MapLoop()
            try:
                self._function = weakref.ref(function)
            except TypeError:  # its class has __slots__
                self._function = None
        return self._loop
