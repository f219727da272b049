"""Frees processors for a task whose turn has come, on computers whose workers stay.

Such a computer asks for one processor at a time. A task that needs several, or that cannot be a guest, would
therefore be overtaken for ever. So it reserves a computer: enough of the stays there end, and the client gets
no later task until it has room. If that takes long, further computers join, one at a time.
"""

from __future__ import annotations

from dataclasses import dataclass, field

# Processor seconds that are lost when a stay ends and the client starts another job. Programs that cannot
# share a stay tolerate this much unfairness, or they would end each other's stays after every task.
SWITCH_COST = 10.0
_PATIENCE = 20.0  # seconds in which a client fetches a job after a stay has ended
_FORGOTTEN = 600.0  # seconds without a request that has met the result, which was probably cancelled


@dataclass(slots=True)
class _Reservation:
    """The computers that make room for one result.

    Attributes:
        joined, met: The unix times at which the last computer joined, and a request last met the result.
        stay_ends: For each computer, when its stays have ended for the result.
    """

    program: int
    joined: float
    met: float
    stay_ends: dict[int, list[float]] = field(default_factory=dict)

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
        return result in self._by_result and host in self._by_result[result].stay_ends

    def count(self, program: int, now: float) -> int:
        """Return how many of a program's results are waiting for reserved computers."""
        return sum(
            each.program == program and now - each.met < _PATIENCE for each in self._by_result.values()
        )

    def reserve(self, result: int, program: int, host: int, now: float) -> bool:
        """Reserve a computer for a result; return False if others are making room for it."""
        if result not in self._by_result:
            self._by_result = {key: old for key, old in self._by_result.items() if now - old.met < _FORGOTTEN}
            self._by_result[result] = _Reservation(program, now, now, {host: []})
        reservation = self._by_result[result]
        reservation.met = now
        if host not in reservation.stay_ends and abs(now - reservation.joined) >= _PATIENCE:
            reservation.joined = now
            reservation.stay_ends[host] = []
        return host in reservation.stay_ends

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
