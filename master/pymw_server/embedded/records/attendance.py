"""Records whether a computer really computes.

A suspended client keeps asking, even for work, and no element of its request says that it is suspended. But
it has two clocks: one runs while the client does, and the other only while it may compute. Both advance in
steps of ten seconds (BOINC's client/time_stats.cpp). A client that is switched off, or suspended together
with its network, stops asking instead.
"""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass, replace

from pymw_server.embedded.scheduling.request import Clocks, SchedulerRequest

_STEP = 12.0  # seconds by which a client's clocks may lag
_ROUNDING = 1.0  # seconds; a smaller difference between the two clocks is not a pause
# A computer is silent once it has missed two requests, and then this many seconds.
_GRACE = 30.0
# For rows of `host`, given :now: whether it is not silent, and whether it computes, as far as is known.
IS_HEARD = f"last_rpc + 2 * period + {_GRACE} >= :now"
IS_COMPUTING = f"(paused_since IS NULL AND {IS_HEARD})"
# Likewise: whether it is in the pause that it was given, to which a client's timers add some seconds.
IS_ON_TIME = "last_rpc + period + 15 >= :now"
BRIEF_PAUSE = 30.0  # seconds; clients pause for 20 whenever other programs use the processors

_ANY_COMPUTING = f"SELECT 1 FROM host WHERE last_rpc >= :since AND {IS_COMPUTING} LIMIT 1"
_LAST_PAUSE = "SELECT max(paused_since) FROM host WHERE last_rpc >= ?"
_EARLIER = "SELECT clocks_read, period, paused_since, session, uptime, active_time FROM host WHERE id = ?"
_NOTE = """
UPDATE host SET clocks_read = ?, paused_since = ?, session = ?, uptime = ?, active_time = ?,
    usage = ? WHERE id = ?"""


@dataclass(frozen=True, slots=True)
class Attendance:
    """A computer's activity since its previous request.

    Attributes:
        seconds: The time since that request.
        computed: The part of it in which it computed.
        is_paused: Whether it is suspended now.
        has_restarted: Whether its client was started again, which ends the processes of tasks.
        period: The pause that it was given then.
    """

    seconds: float = 0.0
    computed: float = 0.0
    is_paused: bool = False
    has_restarted: bool = False
    period: float = 0.0

    @property
    def has_paused(self) -> bool:
        """Whether it is suspended, or was for a part of that time."""
        return self.is_paused or self.computed < self.seconds - _STEP


def patience(period: float) -> float:
    """Return the seconds without a request after which a computer is silent, given its usual period."""
    return 2 * period + _GRACE


def note(db: sqlite3.Connection, host: int, request: SchedulerRequest, now: float) -> Attendance:
    """Record a request of a computer. Call it in a transaction."""
    earlier = db.execute(_EARLIER, (host,)).fetchone()
    previous = min(earlier["clocks_read"] or now, now)
    attendance = _since(earlier, request.clocks, now - previous)
    paused_since = None
    if attendance.is_paused:
        paused_since = min(earlier["paused_since"] or previous, now)
    clocks = request.clocks
    values = (now, paused_since, clocks.session, clocks.uptime, clocks.active_time)
    db.execute(_NOTE, (*values, request.computer.usage, host))
    return replace(attendance, period=earlier["period"])


def note_period(db: sqlite3.Connection, host: int, period: float) -> None:
    """Record that a computer must ask again in this many seconds. Call it in a transaction."""
    db.execute("UPDATE host SET period = ? WHERE id = ?", (period, host))


def next_request(db: sqlite3.Connection, host: int) -> float:
    """Return the unix time at which a computer must ask again."""
    return float(db.execute("SELECT last_rpc + period FROM host WHERE id = ?", (host,)).fetchone()[0])


def note_computing(db: sqlite3.Connection, host: int) -> None:
    """Record that a computer computes, which its clocks show only later. Call it in a transaction."""
    db.execute("UPDATE host SET paused_since = NULL WHERE id = ? AND paused_since IS NOT NULL", (host,))


def all_paused_since(db: sqlite3.Connection, since: float, now: float) -> float | None:
    """Return when the last of the computers that have asked since then was suspended.

    None if one of them computes, or has paused only just now.
    """
    if db.execute(_ANY_COMPUTING, {"since": since, "now": now}).fetchone():
        return None
    paused: float | None = db.execute(_LAST_PAUSE, (since,)).fetchone()[0]
    return paused if paused is not None and now - paused > BRIEF_PAUSE else None


def _since(earlier: sqlite3.Row, clocks: Clocks, seconds: float) -> Attendance:
    """Compare a computer's clocks with those of its request `seconds` earlier."""
    uptime = clocks.uptime - earlier["uptime"]
    active_time = clocks.active_time - earlier["active_time"]
    has_restarted = earlier["session"] not in (0, clocks.session)
    if not clocks.uptime or uptime < 0:  # a browser has no clocks, and a killed client has older ones
        return Attendance(seconds, min(seconds, patience(earlier["period"])), has_restarted=has_restarted)
    was_paused = earlier["paused_since"] is not None and not has_restarted
    is_paused = active_time <= 0 if uptime else was_paused  # between two steps, the clocks show no news
    # An allowance for each of many short pauses would add up to more than the computing between them.
    lag = 0.0 if uptime - active_time > _ROUNDING else _STEP
    computed = 0.0 if is_paused else min(seconds, max(0.0, active_time) + lag)
    return Attendance(seconds, computed, is_paused, has_restarted)
