"""Keeps a call from a batch job that would end before it.

A call prefers a computer that has time for it, even a busy one. If none has, it goes to the longest
allocation with a free processor: its length is only an estimate, and it may save checkpoints. It doesn't wait
for a longer one that is busy, because all other batch jobs would leave as idle meanwhile.
"""

from __future__ import annotations

import sqlite3

from pymw.boinc.protocol import jobs

from pymw_server.embedded.records import attendance
from pymw_server.embedded.records.schema import IN_PROGRESS
from pymw_server.embedded.scheduling import workload
from pymw_server.embedded.scheduling.forecast import ComputerState, Forecast, Function
from pymw_server.embedded.validation import deadlines

_CLEARLY_LONGER = 1.1  # the jobs of one array start moments apart, and must not wait for each other
_OCCUPIED = f"SELECT total(width) FROM result WHERE host = ? AND {IN_PROGRESS}"


class Allocations:
    """Compares the remaining times of computers.

    A computer may decline a call for a reason that only its own requests show. So one that stays idle
    while a call is left for it no longer counts, and no call waits for ever.
    """

    def __init__(self, one_result_per_account: bool) -> None:
        self._per_account = one_result_per_account
        self._awaited_since: dict[int, float] = {}  # by computer, until it takes a task

    def note_taken(self, host: int) -> None:
        """Note that a computer has taken a task."""
        self._awaited_since.pop(host, None)

    def has_better(
        self, db: sqlite3.Connection, forecast: Forecast, asker: int, function: Function, row: sqlite3.Row
    ) -> bool:
        """Return whether a result is left to others by the computer `asker`, which lacks the time."""
        left = forecast.computer(asker).time_left
        workunit = jobs.read(row["job"])
        recent = forecast.time - forecast.recent
        for host in deadlines.possible_takers(db, self._per_account, row["workunit"], forecast.time, recent):
            other = forecast.computer(host)
            if other.stalled is not None or other.time_left <= left:
                continue
            if not workload.is_large_enough(db, host, workunit):
                continue
            (occupied,) = db.execute(_OCCUPIED, (host,)).fetchone()
            is_free = occupied + workunit.cores <= other.processors
            has_time = forecast.call_seconds(other, function, row) <= other.time_left
            if not is_free and has_time:
                return True
            is_better = has_time or other.time_left > _CLEARLY_LONGER * left
            if is_free and is_better and not self._has_declined(other, row["created"], forecast.time):
                return True
        return False

    def _has_declined(self, computer: ComputerState, created: float, now: float) -> bool:
        """Return whether an idle computer could long have taken a result that was created then."""
        awaited_since = self._awaited_since.setdefault(computer.id, now)
        return now - max(awaited_since, created) > attendance.patience(computer.period)
