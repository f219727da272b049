"""The times in the answer to a heartbeat: when the next is due, and how long the job takes."""

from __future__ import annotations

import sqlite3

from pymw.boinc.protocol.jobs import UNKNOWN_FPOPS, Workunit
from pymw_worker.stay import messages

from pymw_server.embedded.records import hosts, stays
from pymw_server.embedded.records.stays import Carrier
from pymw_server.embedded.scheduling.learning import Estimates

_ALLOCATION_END = "SELECT allocation_end FROM host WHERE id = ?"


def pause(db: sqlite3.Connection, carrier: Carrier, age: float, least: float, now: float) -> float | None:
    """Return for how many seconds a worker without news may wait; None if it must keep the usual pace.

    It is never longer than stays.due_after expects.

    Args:
        age: The seconds for which the worker has had its job.
        least: The pause that the crowd requires.
    """
    limits = [max(messages.PAUSE_PER_AGE * age, least), messages.SLOWEST_BEAT]
    if carrier.is_staying and carrier.remaining and not carrier.is_ending:
        # Its client gets a successor only after a heartbeat in the stay's last seconds.
        limits.append(carrier.remaining - stays.HANDOVER + messages.BEAT)
    (allocation_end,) = db.execute(_ALLOCATION_END, (carrier.host,)).fetchone()
    if allocation_end is not None:
        # How long a call has run until it was cut off decides which batch job gets it next.
        left = abs(allocation_end - now)
        limits.append(max(messages.PAUSE_PER_AGE * left, min(least, left / 2)))
    seconds: float = min(limits)
    return seconds if seconds > messages.BEAT else None


def length(db: sqlite3.Connection, carrier: Carrier, workunit: Workunit) -> float | None:
    """Return a job's declared or learned seconds on a carrier's computer; None if they are unknown."""
    host = hosts.read(db, carrier.host)
    if workunit.rsc_fpops_est == UNKNOWN_FPOPS:
        workunit = Estimates(db, host).apply(workunit)
    return None if workunit.rsc_fpops_est == UNKNOWN_FPOPS else workunit.seconds_on(host.fpops)
