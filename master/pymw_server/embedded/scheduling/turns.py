"""Decides whose turn it is, so that the programs that have work share the processors equally.

This is fair queueing. Each program has a *balance*: the processor seconds for which its tasks have run, also
the unfinished ones (records/triggers.py). It also has an *advance* for each task in progress.
The program with the lowest sum goes next. So the shares are equal however long the tasks are, and no estimate
has to be right. Programs whose values cannot be collected come after all others.

Turns cannot be saved up: a program that gets work after a pause starts level with the others, and so does
every program after a restart of the server. One whose tasks a computer cannot take keeps only a small claim.
A series of new programs, as from a shell's loop, cannot keep the others waiting: each starts a little further
behind than the one before it, as if that had had its share of the time in between.
"""

from __future__ import annotations

import heapq
import math
from collections.abc import Sequence
from typing import NamedTuple

from pymw_server.embedded.records.programs import Program

# Seconds for each processor. Without an advance, one program would get all idle processors before any of its
# time is counted. With the whole estimate, a program with long tasks would get its half only over hours.
LONGEST_ADVANCE = 60.0
_MOST_SAVED = 60.0  # processor seconds by which a program that was skipped stays behind
_HEAD_START = 0.001  # of a program that has just come, which settles the tie
_REMEMBERED = 10_000  # programs


class _Arrival(NamedTuple):
    """The id of the latest new program, the unix time at which it has come, and its balance then."""

    program: int
    time: float
    balance: float


class Turns:
    """The balances of the programs in one queue: that of processors, or that of cards."""

    def __init__(self) -> None:
        self._offsets: dict[int, float] = {}  # by program: its balance minus the seconds that it has used
        self._waiting: set[int] = set()  # at the previous request
        self._arrival = _Arrival(0, 0.0, 0.0)

    def order(self, programs: Sequence[Program], now: float) -> TurnOrder:
        """Return the order for one request, given all programs that have work."""
        old = [each for each in programs if each.id in self._waiting and not each.is_abandoned]
        start = min(map(self.balance, old), default=0.0) - _HEAD_START
        if not old or len(self._offsets) > _REMEMBERED:  # time for which no program has waited is not owed
            self._offsets = {each.id: self._offsets[each.id] for each in old}
        if new := [each.id for each in programs if each.id not in self._offsets]:
            self._arrival = _Arrival(max(new), now, max(start, self._next_in_series(old, now)))
        for program in programs:
            if program.id not in self._offsets:
                self._offsets[program.id] = self._arrival.balance - program.used
            elif program.id not in self._waiting and not program.is_abandoned:
                self.add(program, max(0.0, start - self.balance(program)))
        self._waiting = {each.id for each in programs if not each.is_abandoned}
        return TurnOrder(self, programs)

    def _next_in_series(self, old: Sequence[Program], now: float) -> float:
        """Return the lowest balance for a new program, given those that wait."""
        if not old or min(old, key=self.balance).id == self._arrival.program:  # it is still first
            return -math.inf
        # The limit is for times in which nothing has run, or only long tasks of other programs.
        seconds = min(max(0.0, now - self._arrival.time), LONGEST_ADVANCE)
        return self._arrival.balance + seconds / (len(old) + 1)

    def balance(self, program: Program) -> float:
        """Return a program's balance."""
        return program.used + self._offsets[program.id]

    def add(self, program: Program, seconds: float) -> None:
        """Charge a program for processor seconds that are not those of a result."""
        self._offsets[program.id] += seconds

    def note_served(self, program: Program, passed: Sequence[Program]) -> None:
        """Record that a program gets a processor which those before it could not use."""
        if program.is_abandoned:
            return
        lowest = self.balance(program) - _MOST_SAVED
        for other in passed:
            self.add(other, max(0.0, lowest - self.balance(other)))


class TurnOrder:
    """The programs that one request has yet to serve, in the order of their turns."""

    def __init__(self, turns: Turns, programs: Sequence[Program]) -> None:
        self._turns = turns
        self._heap = [self._entry(program) for program in programs]
        heapq.heapify(self._heap)
        self._passed: list[Program] = []
        self._deferred: dict[int, Program] = {}

    def __bool__(self) -> bool:
        return bool(self._heap)

    @property
    def first(self) -> Program:
        """The program whose turn it is."""
        return self._heap[0][-1]

    def serve(self, advance: float, surcharge: float = 0.0) -> None:
        """Record that the first program has got a result.

        Args:
            advance: The result's, which the database has recorded.
            surcharge: Processor seconds that were lost in making room for it.
        """
        program = self.first
        self._deferred.pop(program.id, None)
        self._turns.note_served(program, [*self._passed, *self._deferred.values()])
        self._turns.add(program, surcharge)
        heapq.heapreplace(self._heap, self._entry(program._replace(advance=program.advance + advance)))

    def defer(self, seconds: float) -> bool:
        """Let those go first who are at most this far behind the first; return False if they have already."""
        program = self.first
        if program.id in self._deferred:
            return False
        self._deferred[program.id] = program
        heapq.heapreplace(self._heap, self._entry(program, seconds))
        return True

    def drop(self) -> None:
        """Record that the first program has nothing more for this request."""
        self._passed.append(heapq.heappop(self._heap)[-1])

    def _entry(self, program: Program, handicap: float = 0.0) -> tuple[bool, float, Program]:
        return program.is_abandoned, self._turns.balance(program) + program.advance + handicap, program
