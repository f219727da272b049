"""Deals with workers that no longer ask.

One that keeps its guest may be suspended, or without a network. Its guest then counts as stalled, and the
rule for late tasks decides what becomes of it (scheduling/last_tasks.py). Any other silent stay is over.
"""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Collection

from pymw.boinc.protocol.statuses import State
from pymw_worker.stay import messages

from pymw_server.embedded.records import stays
from pymw_server.embedded.scheduling.crowd import Crowd
from pymw_server.embedded.stays import guests

_AWAY_SECONDS = 5.0  # between two looks, after which the server was silent, not the workers
_FORGET_SECONDS = 3600.0  # after which the invitations of a computer that no longer asks are void

# A time in the future is one from before the clock was set back.
_IS_SILENT = f"{stays.STAYING} AND heard NOT BETWEEN ? AND ?"
_KEEPS_GUEST = "is_lasting AND guest IS NOT NULL"
# After the server's own absence, a worker may take its whole pause to try again.
_STALL = f"""
UPDATE result SET stalled = min(max({stays.HEARD}, :listening_since), :now)
WHERE id IN (SELECT guest FROM stay WHERE {stays.STAYING} AND {_KEEPS_GUEST})
    AND state = {State.IN_PROGRESS:d} AND stalled IS NULL
    AND stay NOT IN (SELECT value FROM json_each(:asking))
    AND ({stays.due_after("max(heard, :listening_since)", ":least")} < :earliest
        OR {stays.HEARD} > :latest)"""
_IS_GONE = "(SELECT last_rpc FROM host AS computer WHERE computer.id = host) < :before"
_HAS_NO_GUEST = "NOT EXISTS (SELECT 1 FROM result WHERE id = guest)"
_FORGET = (
    f"DELETE FROM stay WHERE {_HAS_NO_GUEST} AND coalesce(heard, 0) < :before AND {_IS_GONE}",
    f"DELETE FROM last_request WHERE host NOT IN (SELECT host FROM stay) AND {_IS_GONE}",
)


class Silence:
    """Looks for silent workers, while the server could have heard them."""

    def __init__(self, crowd: Crowd) -> None:
        self._crowd = crowd
        self._last_look: float | None = None
        self._listening_since = self._forgot_at = 0.0

    def look(self, db: sqlite3.Connection, now: float, asking: Collection[str], delay: float) -> None:
        """See Exchange.look_after."""
        self._crowd.note_delay(delay, now)
        if self._last_look is None or abs(now - self._last_look) > _AWAY_SECONDS:
            self._listening_since = now
        self._last_look = now
        if now - self._listening_since <= messages.SILENCE:
            return
        # A server that is behind has not read all earlier asks, and has given later times to the others.
        delay = max(delay, self._crowd.delay(now))
        earliest = now - messages.SILENCE - delay
        latest = now + messages.HOLD + messages.SILENCE + delay
        times = {"listening_since": self._listening_since, "now": now, "earliest": earliest, "latest": latest}
        least = self._crowd.allowed_beat(db, now)
        db.execute(_STALL, {**times, "least": least, "asking": json.dumps(list(asking))})
        for carrier in stays.where(db, f"{_IS_SILENT} AND NOT ({_KEEPS_GUEST})", earliest, latest):
            if carrier.name not in asking:
                guests.give_back(db, carrier, now)
                stays.change(db, carrier, ended=now)
        if now - max(self._forgot_at, self._listening_since) > _FORGET_SECONDS:
            self._forgot_at = now
            for statement in _FORGET:
                db.execute(statement, {"before": now - _FORGET_SECONDS})
