"""Decides when a client asks again, so that its other projects get their turns.

A client makes one scheduler request every five to seven seconds, for all its projects together. It serves
`next_rpc_delay` first, then trickle-up messages, then reports, and only then fetches work (BOINC's
client/cs_scheduler.cpp, scheduler_rpc_poll). So a project that is always due stops all the others.

This is the shortest pause. It is longer if the client could learn nothing (quiet.py), or in a crowd
(crowd.py).
"""

from __future__ import annotations

from typing import NamedTuple

from pymw_platforms import BROWSER

from pymw_server.embedded.scheduling.request import SchedulerRequest
from pymw_server.embedded.settings import Settings

SHARED = 75.0  # seconds: less than a tenth of a client's turns
LONGEST = Settings.max_idle_delay
# Our tasks are reported at once, so short ones would take every turn. This leaves four of five to others.
_SHARED_MINIMUM = 30.0
# A backup project has a resource share of 0, so requests do not show it. This leaves it every other turn.
_BESIDE_BACKUP = 15.0
_REQUESTS_A_MINUTE = 8  # and a client looks for a project with work only once a minute
BROWSER_IN_CROWD = 30.0  # seconds at most, because its visitor is watching


class Pause(NamedTuple):
    """Seconds until a client must ask again (next_rpc_delay), and until it may (request_delay)."""

    maximum: float
    minimum: float = 0.0


def pause(
    next_rpc_delay: float,
    has_other_projects: bool,
    idle_seconds: float,
    is_backup_due: bool = False,
    max_idle_delay: float = LONGEST,
) -> Pause:
    """Return a client's pause after a reply.

    Args:
        next_rpc_delay, max_idle_delay: the project's settings.
        has_other_projects: whether the client's request shows any.
        idle_seconds: since the project last had work.
        is_backup_due: what the function of that name returns for the client's request.
    """
    if has_other_projects:
        grown = min(max_idle_delay, SHARED + idle_seconds / 2)
        return Pause(max(next_rpc_delay, SHARED, grown), _SHARED_MINIMUM)
    # Between two maps or programs, the user will soon be waiting for this client.
    leaves_turn = idle_seconds > LONGEST or (is_backup_due and not idle_seconds)
    return Pause(max(next_rpc_delay, _BESIDE_BACKUP) if leaves_turn else next_rpc_delay)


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
