"""Frees processors for a task whose turn has come.

A computer's processors become free one at a time. A task that needs several, or that cannot be a guest, would
therefore be overtaken for ever. So it reserves a computer whose other tasks will end soon: enough stays end
there, and the client gets no later task until it has room. If that drags on, others join, one at a time.

Of the computers whose tasks will not end soon (forecast.py), only one waits for them. Meanwhile it gets the
later tasks that are expected to end before them, which is called backfilling. Expectations can be wrong, so
the wait may begin again, or move to another computer, only a few times. After that nothing is backfilled.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import dataclass, field

from pymw.boinc.protocol import jobs

from pymw_server.embedded.scheduling.forecast import Projection

# Processor seconds that are lost when a stay ends and the client starts another job. Programs that cannot
# share a stay tolerate this much unfairness, or they would end each other's stays after every task.
SWITCH_COST = 10.0
_PATIENCE = 20.0  # seconds in which a client fetches a job after a stay has ended
_FORGOTTEN = 600.0  # seconds without a request that has met the result, which was probably cancelled
SOON = 20.0  # seconds for which processors may idle while other tasks end
_MOST_WAITS = 4  # of one result, with backfilling


class Room:
    """The room that one computer will have for a task that needs several of its processors.

    Attributes:
        seconds: Until it has that room, if no other task starts. Its pauses don't count, because they would
            delay a backfilled task just as much.
    """

    def __init__(self, tasks: Iterable[Projection], processors: int, cores: int) -> None:
        """Take the projections of the computer's tasks, and the cores that the waiting task needs."""
        self._tasks = sorted(tasks, key=_computing_left, reverse=True)
        self._spare = processors - cores
        self.seconds = 0.0
        busy = 0
        for task in self._tasks:
            busy += _cores(task)
            if busy > self._spare:
                self.seconds = _computing_left(task)
                break

    def is_blocked_since(self, time: float) -> bool:
        """Return whether the tasks that were sent by this unix time still leave too few processors."""
        return sum(_cores(task) for task in self._tasks if task.row["sent"] <= time) > self._spare


def _computing_left(task: Projection) -> float:
    return task.wait - task.pauses


def _cores(task: Projection) -> int:
    return jobs.read(task.row["job"]).cores


@dataclass(slots=True)
class _Wait:
    """One computer's wait for the long tasks that it had at the unix time `began`.

    Attributes:
        end: The unix time at which it is expected to have room.
        number: Counts the waits for its result, from 1.
    """

    host: int
    began: float
    end: float
    number: int

    def yields_to(self, seconds: float, now: float) -> bool:
        """Return whether another computer, which has room in this many seconds, should wait instead."""
        is_gone = now > self.end + _FORGOTTEN
        return is_gone or (self.number < _MOST_WAITS and 2 * seconds < self.end - now)


@dataclass(slots=True)
class _Reservation:
    """The computers that make room for one result.

    Attributes:
        joined, met: The unix times at which the last computer joined, and a request last met the result.
        stay_ends: For each computer, when its stays have ended for the result.
        wait: That of the one computer that waits for long tasks, if any does.
    """

    program: int
    joined: float
    met: float
    stay_ends: dict[int, list[float]] = field(default_factory=dict)
    wait: _Wait | None = None

    def is_waiting(self, host: int) -> bool:
        """Return whether this is the computer that waits for long tasks."""
        return self.wait is not None and self.wait.host == host

    def freed(self, host: int, now: float) -> int:
        """Return how many of a computer's stays have ended so recently that its client has yet to ask."""
        self.stay_ends[host] = [end for end in self.stay_ends[host] if abs(now - end) < _PATIENCE]
        return len(self.stay_ends[host])


class Reservations:
    """The reservations of all unsent results, by their ids."""

    def __init__(self) -> None:
        self._by_result: dict[int, _Reservation] = {}

    def has(self, result: int, host: int) -> bool:
        """Return whether a result has reserved a computer."""
        reservation = self._by_result.get(result)
        return reservation is not None and (host in reservation.stay_ends or reservation.is_waiting(host))

    def count(self, program: int, now: float) -> int:
        """Return how many of a program's results are waiting for reserved computers."""
        return sum(
            each.program == program and now - each.met < _PATIENCE for each in self._by_result.values()
        )

    def reserve(self, result: int, program: int, host: int, now: float) -> bool:
        """Reserve a computer that will soon have room; return False if others are making room."""
        reservation = self._meet(result, program, now)
        may_join = reservation.is_waiting(host) or abs(now - reservation.joined) >= _PATIENCE
        if host not in reservation.stay_ends and may_join:
            reservation.joined = now
            reservation.stay_ends[host] = []
        return host in reservation.stay_ends

    def gap(self, result: int, program: int, host: int, room: Room, now: float) -> float:
        """Return the seconds within which later tasks must end, on a computer that will not soon have room.

        They are infinite if another computer waits for the result.
        """
        reservation, seconds = self._meet(result, program, now), room.seconds
        wait = reservation.wait
        if wait is not None and wait.host != host and not wait.yields_to(seconds, now):
            return math.inf
        if wait is None or wait.host != host or not room.is_blocked_since(wait.began):
            number = 1 if wait is None else wait.number + 1
            wait = reservation.wait = _Wait(host, now, now, number)
        wait.end = now + seconds
        return seconds if wait.number <= _MOST_WAITS else 0.0

    def _meet(self, result: int, program: int, now: float) -> _Reservation:
        """Return a result's reservation, which may be new, and note that a request has met it."""
        if result not in self._by_result:
            self._by_result = {key: old for key, old in self._by_result.items() if now - old.met < _FORGOTTEN}
            self._by_result[result] = _Reservation(program, joined=-math.inf, met=now)
        self._by_result[result].met = now
        return self._by_result[result]

    def end_stay(self, result: int, host: int, cores: int, now: float) -> bool:
        """Return whether another stay of a reserved computer must end, and count it."""
        reservation = self._by_result[result]
        if reservation.freed(host, now) >= cores:
            return False
        reservation.stay_ends[host].append(now)
        return True

    def has_ended_stay(self, result: int, host: int, now: float) -> bool:
        """Return whether a stay of a reserved computer has just ended."""
        return self._by_result[result].freed(host, now) > 0

    def release(self, result: int) -> bool:
        """Forget a result that was sent; return whether it had a reservation."""
        return self._by_result.pop(result, None) is not None
