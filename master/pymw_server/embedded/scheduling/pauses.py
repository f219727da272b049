"""Decides when a client asks again, so that its other projects get their turns.

A client makes one scheduler request every five to seven seconds, for all its projects together. It serves
`next_rpc_delay` first, then trickle-up messages, then reports, and only then fetches work (BOINC's
client/cs_scheduler.cpp, scheduler_rpc_poll). So a project that is always due stops all the others.
"""

from __future__ import annotations

from typing import NamedTuple

SHARED = 75.0  # seconds: less than a tenth of a client's turns
LONGEST = 300.0
# Our tasks are reported at once, so short ones would take every turn. This leaves four of five to others.
_SHARED_MINIMUM = 30.0
# A backup project has a resource share of 0, so requests do not show it. This leaves it every other turn.
_BESIDE_BACKUP = 15.0


class Pause(NamedTuple):
    """Seconds until a client must ask again (next_rpc_delay), and until it may (request_delay)."""

    maximum: float
    minimum: float = 0.0


def pause(next_rpc_delay: float, has_other_projects: bool, idle_seconds: float) -> Pause:
    """Return a client's pause after a reply.

    Args:
        next_rpc_delay: the project's setting.
        has_other_projects: whether the client's request shows any.
        idle_seconds: since the project last had work.
    """
    if has_other_projects:
        return Pause(max(next_rpc_delay, min(LONGEST, SHARED + idle_seconds / 2)), _SHARED_MINIMUM)
    return Pause(max(next_rpc_delay, _BESIDE_BACKUP) if idle_seconds > LONGEST else next_rpc_delay)


def silence(next_rpc_delay: float) -> float:
    """Return the seconds without a request after which a computer no longer counts as active."""
    return max(LONGEST + 60, 10 * next_rpc_delay)
