"""Decides when a client asks again, so that its other projects get their turns.

A client makes one scheduler request every five to seven seconds, for all its projects together. It serves
`next_rpc_delay` first, then trickle-up messages, then reports, and only then fetches work (BOINC's
client/cs_scheduler.cpp, scheduler_rpc_poll). So a project that is always due stops all the others.
"""

from __future__ import annotations

import sqlite3
from typing import NamedTuple

from pymw_platforms import BROWSER

from pymw_server.embedded.scheduling.request import SchedulerRequest

SHARED = 75.0  # seconds: less than a tenth of a client's turns
LONGEST = 300.0
# Our tasks are reported at once, so short ones would take every turn. This leaves four of five to others.
_SHARED_MINIMUM = 30.0
# A backup project has a resource share of 0, so requests do not show it. This leaves it every other turn.
_BESIDE_BACKUP = 15.0
_REQUESTS_A_MINUTE = 8  # and a client looks for a project with work only once a minute
_REQUESTS_A_SECOND = 40  # of all clients together; each costs the server some milliseconds
_IN_CROWD = 30.0  # seconds at most, which attendance.patience allows whatever the setting is
_SMALL_PROJECT = 200  # results in progress, up to which its computers are not worth counting
_ACTIVE = "SELECT count(*) FROM host WHERE last_rpc >= ?"


class Pause(NamedTuple):
    """Seconds until a client must ask again (next_rpc_delay), and until it may (request_delay)."""

    maximum: float
    minimum: float = 0.0


def pause(
    next_rpc_delay: float, has_other_projects: bool, idle_seconds: float, is_backup_due: bool = False
) -> Pause:
    """Return a client's pause after a reply.

    Args:
        next_rpc_delay: the project's setting.
        has_other_projects: whether the client's request shows any.
        idle_seconds: since the project last had work.
        is_backup_due: what the function of that name returns for the client's request.
    """
    if has_other_projects:
        return Pause(max(next_rpc_delay, min(LONGEST, SHARED + idle_seconds / 2)), _SHARED_MINIMUM)
    # Between two maps or programs, the user will soon be waiting for this client.
    leaves_turn = idle_seconds > LONGEST or (is_backup_due and not idle_seconds)
    return Pause(max(next_rpc_delay, _BESIDE_BACKUP) if leaves_turn else next_rpc_delay)


def usual_delay(db: sqlite3.Connection, next_rpc_delay: float, in_progress: int, now: float) -> float:
    """Return the project's setting, or more if its computers' requests would keep the server busy.

    A client that has finished a task does not wait for that.

    Args:
        in_progress: the number of results that computers have.
    """
    if in_progress <= _SMALL_PROJECT:
        return next_rpc_delay
    computers: int = db.execute(_ACTIVE, (now - silence(next_rpc_delay),)).fetchone()[0]
    return max(next_rpc_delay, min(_IN_CROWD, computers / _REQUESTS_A_SECOND))


def is_backup_due(request: SchedulerRequest) -> bool:
    """Return whether a client needs its next turn for a backup project, because a processor may be idle."""
    if BROWSER in request.platforms or (request.rpc_seqno + 1) % _REQUESTS_A_MINUTE:
        return False
    # A client that asks for no work, or has a limit on our jobs, does not mention its idle processors.
    has_job_for_each = len(request.others or ()) >= request.computer.processors
    return bool(request.instances) or not request.seconds or not has_job_for_each


def silence(next_rpc_delay: float) -> float:
    """Return the seconds without a request after which a computer no longer counts as active."""
    return max(LONGEST + 60, 10 * next_rpc_delay)
