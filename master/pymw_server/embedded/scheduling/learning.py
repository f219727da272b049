"""Gives a job the run time, deadline and memory that were learned (paces.py), unless it declares them."""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass, replace
from typing import Any

from pymw.boinc.protocol.job_defaults import DEFAULT_DEADLINE, DEFAULT_MEMORY
from pymw.boinc.protocol.jobs import SNAPSHOTS, UNKNOWN_FPOPS, Workunit

from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.scheduling import paces
from pymw_server.embedded.scheduling.paces import Pace

_SHORTEST = 1.0  # seconds that any job costs a client
_MARGIN = 1.25  # of memory
_DELAYS = 10  # a computer has this many times the run time, and at least a day


@dataclass(frozen=True, slots=True)
class _Figures:
    """The needs of a job on one computer.

    Attributes:
        operations: floating-point, estimated.
        memory: bytes, or 0.
    """

    operations: float
    memory: int


def is_unknown(workunit: Workunit) -> bool:
    """Return whether a workunit's run time is unknown until the first task of its function has ended."""
    return workunit.rsc_fpops_est == UNKNOWN_FPOPS and paces.bundle_of(workunit) != ""


class Estimates:
    """The learned figures of functions, for the tasks of one computer."""

    def __init__(self, db: sqlite3.Connection, host: Host) -> None:
        self._db, self._host = db, host
        self._paces = dict[tuple[str, str, str], Pace]()

    def apply(self, workunit: Workunit, is_retry: bool = False) -> Workunit:
        """Return a submitted workunit with learned estimates in place of those that its program did not set.

        Args:
            is_retry: whether it has failed or timed out on other computers.
        """
        figures = self._figures(workunit)
        return workunit if figures is None else _with(workunit, figures, self._host.fpops, is_retry)

    def _figures(self, workunit: Workunit) -> _Figures | None:
        host, bundle = self._host, paces.bundle_of(workunit)
        if not bundle:
            return None
        program, function, calls = self._db.execute(paces.CALLS, (workunit.name,)).fetchone()
        key = (program, function, bundle)
        if key not in self._paces:
            self._paces[key] = paces.read_for(self._db, host.id, *key)
        pace = self._paces[key]
        if not pace.operations:
            return None
        speed = paces.benchmark(host.fpops, bool(workunit.gpu)) / pace.slowness(host.id)
        seconds = max(_SHORTEST, calls * pace.operations / speed)
        return _Figures(seconds * host.fpops, pace.memory(host.id))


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
        learned = max(paces.DAY, _DELAYS * operations / fpops)
        changes["delay_bound"] = max(delay, learned) if is_retry else learned
    if workunit.memory_bound == DEFAULT_MEMORY:
        memory = max(workunit.memory_bound, _MARGIN * figures.memory)
        changes["memory_bound"] = memory
        if workunit.runtime:
            changes["disk_bound"] = workunit.disk_bound + SNAPSHOTS * (memory - workunit.memory_bound)
    return replace(workunit, **changes)
