"""Learns from finished tasks what a function needs, and uses it for later tasks that do not declare it.

A function is known by its code bundle, which keeps its name from program to program. Figures are kept for
each computer: it may be slower with a function than its benchmark says. A computer without figures uses the
others' median, so that one volunteer who invents figures changes little.
"""

from __future__ import annotations

import sqlite3
import statistics
from dataclasses import dataclass, replace
from typing import Any

from pymw.boinc.protocol.job_defaults import DEFAULT_DEADLINE, DEFAULT_MEMORY
from pymw.boinc.protocol.jobs import SNAPSHOTS, UNKNOWN_FPOPS, Workunit

from pymw_server.embedded.records.hosts import Host

_OWN = "SELECT tasks, operations, memory FROM learned WHERE function = ? AND host = ?"
_OTHERS = "SELECT operations, memory FROM learned WHERE function = ? AND host != ? LIMIT 50"

_DAY = 86_400.0
_KEPT = 90  # days after a function's last task
_SHORTEST = 1.0  # seconds that any task costs a client
_ENOUGH = 20  # tasks of a computer's own, after which the others' median changes little
_DOUBT = 2  # the others' median counts as much as this many of the computer's own tasks
_MARGIN = 1.25  # of memory
_DELAYS = 10  # a computer has this many times the run time, and at least a day

# A computer cannot claim that a task used more memory than the computer has.
_NOTE = f"""
INSERT INTO learned
SELECT ?, id, 1, ? * fpops, min(?, CASE WHEN memory > 0 THEN CAST(memory AS INTEGER) ELSE 1e15 END), ?, ?
FROM host WHERE id = ?
ON CONFLICT (function, host) DO UPDATE SET
    tasks = tasks + 1,
    operations = operations + (excluded.operations - operations) / min(tasks + 1, {_ENOUGH}),
    memory = max(memory, excluded.memory), nbytes = max(nbytes, excluded.nbytes), day = excluded.day"""


@dataclass(frozen=True, slots=True)
class _Figures:
    """The needs of a function on one computer.

    Attributes:
        operations: floating-point, estimated.
        memory: bytes, or 0.
    """

    operations: float
    memory: int


def function_of(workunit: Workunit) -> str:
    """Return the name of a workunit's code bundle; "" if it has none."""
    return next((file.file for file in workunit.inputs if file.sticky), "")


def is_unknown(workunit: Workunit) -> bool:
    """Return whether a workunit's run time is unknown until the first task of its function has ended."""
    return workunit.rsc_fpops_est == UNKNOWN_FPOPS and function_of(workunit) != ""


def note(
    db: sqlite3.Connection,
    workunit: Workunit,
    host: int,
    seconds: float,
    memory: int,
    nbytes: int,
    now: float,
) -> None:
    """Note a task that has succeeded.

    Args:
        seconds: its run time.
        memory: the most bytes that it used; 0 if unknown.
        nbytes: of its result.
    """
    if not (function := function_of(workunit)):
        return
    figures = (max(seconds, _SHORTEST), memory, nbytes, int(now // _DAY))
    db.execute(_NOTE, (function, *figures, host))


def forget(db: sqlite3.Connection, now: float) -> None:
    """Forget the functions that have had no task for a long time."""
    db.execute("DELETE FROM learned WHERE day < ?", (int(now // _DAY) - _KEPT,))


class Estimates:
    """The learned figures of functions, for the tasks of one computer."""

    def __init__(self, db: sqlite3.Connection, host: Host) -> None:
        self._db, self._host = db, host
        self._functions = dict[str, _Figures | None]()

    def apply(self, workunit: Workunit, is_retry: bool = False) -> Workunit:
        """Return the workunit with learned estimates in place of those that its program did not set.

        Args:
            is_retry: whether it has failed or timed out on other computers.
        """
        function = function_of(workunit)
        if function not in self._functions:
            self._functions[function] = _figures(self._db, function, self._host.id)
        figures = self._functions[function]
        return workunit if figures is None else _with(workunit, figures, self._host.fpops, is_retry)


def _figures(db: sqlite3.Connection, function: str, host: int) -> _Figures | None:
    own = db.execute(_OWN, (function, host)).fetchone()
    if own is not None and own["tasks"] >= _ENOUGH:
        return _Figures(own["operations"], own["memory"])
    others = db.execute(_OTHERS, (function, host)).fetchall()
    if own is None:
        if not others:
            return None
        # A single computer must not keep the function's tasks from all others.
        memory = statistics.median_low(row["memory"] for row in others) if len(others) > 1 else 0
        return _Figures(statistics.median(row["operations"] for row in others), memory)
    operations = own["operations"]
    if others:
        median = statistics.median(row["operations"] for row in others)
        operations = (own["tasks"] * operations + _DOUBT * median) / (own["tasks"] + _DOUBT)
    return _Figures(operations, own["memory"])


def _with(workunit: Workunit, figures: _Figures, fpops: float, is_retry: bool) -> Workunit:
    changes: dict[str, Any] = {}
    operations, delay = workunit.rsc_fpops_est, workunit.delay_bound
    if operations == UNKNOWN_FPOPS:
        operations = figures.operations
        if delay != DEFAULT_DEADLINE:  # keep the program's deadline: some computer has to try
            operations = min(operations, delay * fpops / 2)
        # Twice the time that a computer has: later its result is of no use.
        bound = 2 * max(delay * fpops, _DELAYS * operations)
        changes |= {"rsc_fpops_est": operations, "rsc_fpops_bound": min(bound, workunit.rsc_fpops_bound)}
    if delay == DEFAULT_DEADLINE:
        learned = max(_DAY, _DELAYS * operations / fpops)
        changes["delay_bound"] = max(delay, learned) if is_retry else learned
    if workunit.memory_bound == DEFAULT_MEMORY:
        memory = max(workunit.memory_bound, _MARGIN * figures.memory)
        changes["memory_bound"] = memory
        if workunit.runtime:
            changes["disk_bound"] = workunit.disk_bound + SNAPSHOTS * (memory - workunit.memory_bound)
    return replace(workunit, **changes)
