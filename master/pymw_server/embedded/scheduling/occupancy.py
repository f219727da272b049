"""Predicts when a computer will have room for a task that needs several processors.

A task is expected to take its learned or stated time (learning.py). Once it is overdue, it is expected to be
overdue for as long again. One of unknown length is taken to be half done.
"""

from __future__ import annotations

import sqlite3
from typing import NamedTuple

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.jobs import UNKNOWN_FPOPS, Workunit
from pymw.boinc.protocol.statuses import State

from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.scheduling.forecast import UNKNOWN_SECONDS
from pymw_server.embedded.scheduling.learning import Estimates

_HELD = f"""
SELECT result.program, result.sent, result.started, workunit.function, workunit.job
FROM result JOIN workunit ON workunit.id = result.workunit
WHERE result.host = ? AND result.state = {State.IN_PROGRESS:d} AND result.card = '' AND error_mask = 0"""


class _Held(NamedTuple):
    """A task that a computer has: the seconds until its end, its cores, and when it was sent."""

    left: float
    cores: int
    sent: float


class Occupancy:
    """The tasks on a computer's processors, at one moment."""

    def __init__(
        self, db: sqlite3.Connection, host: Host, processors: int, estimates: Estimates, now: float
    ) -> None:
        self._processors, self._fpops = processors, host.fpops
        self._tasks: list[_Held] = []
        self._longest_run: dict[tuple[str, str], float] = {}  # seconds so far, by program and function
        for row in db.execute(_HELD, (host.id,)).fetchall():
            workunit = estimates.apply(jobs.read(row["job"]))
            elapsed = max(0.0, now - (row["started"] or row["sent"]))
            usual = 0.0 if workunit.rsc_fpops_est == UNKNOWN_FPOPS else workunit.seconds_on(host.fpops)
            self._tasks.append(_Held(abs(usual - elapsed), workunit.cores, row["sent"]))
            function = row["program"], row["function"]
            self._longest_run[function] = max(elapsed, self._longest_run.get(function, 0.0))
        self._tasks.sort(reverse=True)

    def until_free(self, cores: int) -> float:
        """Return the seconds until this many processors are free, if no other task starts."""
        busy = 0
        for task in self._tasks:
            busy += task.cores
            if busy + cores > self._processors:
                return task.left
        return 0.0

    def is_blocked_since(self, time: float, cores: int) -> bool:
        """Return whether the tasks that were sent by this unix time still leave too few processors."""
        return sum(task.cores for task in self._tasks if task.sent <= time) + cores > self._processors

    def seconds(self, program: str, function: str, workunit: Workunit) -> float:
        """Return how long a new task would take. If that is unknown, as long as those like it that run."""
        if workunit.rsc_fpops_est != UNKNOWN_FPOPS:
            return workunit.seconds_on(self._fpops)
        return max(UNKNOWN_SECONDS, 2 * self._longest_run.get((program, function), 0.0))
