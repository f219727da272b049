"""Notices a client that pauses again and again because of "Suspend when non-BOINC CPU usage is above".

Every ten seconds, a client subtracts the CPU time of its tasks' living processes from that of the whole
computer, and takes the rest for other programs'. Since 7.22, that rest includes the whole life of each
process that has ended (BOINC's client/app.cpp, get_memory_usage). If it is too large, the client pauses for
20 seconds. No request says why a client pauses, but a series of short pauses is the mark of this setting.
"""

from __future__ import annotations

import sqlite3

from pymw_server.embedded.scheduling.request import SchedulerRequest

_FIRST_CLIENT = (7, 22)
_SHORTEST = 5.0  # seconds: less is rounding
_LONGEST = 45.0  # seconds of one such pause, as the client's clocks and requests show it
_SERIES = 38.0  # seconds of two pauses. A client's benchmarks take less.
_RECENT = 180.0  # seconds between the pauses of a series, and after its last one
# For rows of `host`, given :now: whether it is in such a series.
IS_PAUSING = f"(short_pauses >= {_SERIES} AND last_short_pause > :now - {_RECENT})"

_EARLIER = "SELECT uptime, active_time, paused_since, short_pauses, last_short_pause FROM host WHERE id = ?"
_NOTE = "UPDATE host SET short_pauses = ?, last_short_pause = ? WHERE id = ?"


def note(db: sqlite3.Connection, host: int, request: SchedulerRequest, now: float) -> None:
    """Record the pauses since a computer's last request. Call it in a transaction, before attendance.note."""
    version = tuple(int(part) for part in request.client.split("."))
    earlier = db.execute(_EARLIER, (host,)).fetchone()
    clocks = request.clocks
    paused = (clocks.uptime - earlier["uptime"]) - (clocks.active_time - earlier["active_time"])
    if version < _FIRST_CLIENT or not earlier["uptime"] or paused < _SHORTEST:
        return
    is_long = earlier["paused_since"] is not None and now - earlier["paused_since"] > _LONGEST
    if is_long or not request.computer.yields_to_programs:  # the volunteer, a battery, or the time of day
        db.execute(_NOTE, (0.0, now, host))
        return
    before = earlier["short_pauses"] if now - earlier["last_short_pause"] < _RECENT else 0.0
    # One request may tell of one long pause, which must not look like a series.
    db.execute(_NOTE, (before + min(paused, _SERIES - _SHORTEST), now, host))
