"""The one budget of requests that all clients, workers and join scripts share.

Each of them gets the same least pause, which is so long that together they stay within the budget. The budget
shrinks while the server is behind. Requests with news, such as a result, never wait for a pause.
"""

from __future__ import annotations

import math
import sqlite3

from pymw_worker.stay import messages

from pymw_server.embedded.records import attendance
from pymw_server.embedded.scheduling import pauses

SCRIPT_PAUSE = 5.0  # seconds between a join script's requests, unless it is told otherwise
_REQUESTS_A_SECOND = 80  # each costs the server some milliseconds
_COUNT_SECONDS = 5.0  # between two counts of the crowd
_HALVING_DELAY = 2.0  # seconds by which the server is behind when it has half of the budget
_LONGEST_DELAY = 60.0  # seconds; beyond that the server was away, and not busy
_RECOVERY = 0.5  # seconds of a delay that are forgotten each second
_REMEMBERED = 3 * messages.SLOWEST_BEAT  # seconds for which a worker or script may follow an earlier pause

_ASKERS = f"""
SELECT total(1 + (script_heard IS NOT NULL) + (
    SELECT count(*) FROM stay WHERE stay.host = host.id AND started IS NOT NULL AND ended IS NULL))
FROM host WHERE last_rpc >= :since AND {attendance.IS_HEARD}"""


class Crowd:
    """Counts those who ask regularly. Only the scheduler's thread may call its methods.

    Attributes:
        has_room_for_polls: Whether the budget allows idle workers to wait long. They ask every few seconds,
            and no answer can change that.
    """

    def __init__(self, next_rpc_delay: float) -> None:
        self.has_room_for_polls = True
        self._silence = pauses.silence(next_rpc_delay)
        self._counted_at = -math.inf
        self._pauses: dict[float, float] = {}  # the recent least pauses, by the time of their count
        self._delay = self._delayed_at = 0.0

    def note_delay(self, seconds: float, now: float) -> None:
        """Note for how long a piece of work has just had to wait for the server."""
        self._delay = max(self.delay(now), min(seconds, _LONGEST_DELAY))
        self._delayed_at = now

    def delay(self, now: float) -> float:
        """Return the seconds by which the server has lately been behind."""
        return max(0.0, self._delay - _RECOVERY * abs(now - self._delayed_at))

    def least_pause(self, db: sqlite3.Connection, now: float) -> float:
        """Return the whole seconds that the budget requires between two requests without news."""
        self._count(db, now)
        return self._pauses[self._counted_at]

    def least_beat(self, db: sqlite3.Connection, now: float) -> float:
        """Return the least pause of workers and scripts, whose silence must be noticed soon."""
        return min(self.least_pause(db, now), messages.SLOWEST_BEAT)

    def allowed_beat(self, db: sqlite3.Connection, now: float) -> float:
        """Return the longest `least_beat` that a worker or script may still be following."""
        self._count(db, now)
        longest = max(self._pauses.values())
        return min(longest, messages.SLOWEST_BEAT)

    def slack(self, db: sqlite3.Connection, now: float) -> float:
        """Return the seconds of a computer's silence that the crowd and the server's delay explain."""
        stretch = max(0.0, self.allowed_beat(db, now) - SCRIPT_PAUSE)
        return 2 * stretch + self.delay(now)  # a script may miss one request

    def _count(self, db: sqlite3.Connection, now: float) -> None:
        # Requests bring the times of their arrival, so in a busy server `now` goes back and forth.
        if abs(now - self._counted_at) < _COUNT_SECONDS + self.delay(now):
            return
        (askers,) = db.execute(_ASKERS, {"since": now - self._silence, "now": now}).fetchone()
        budget = _REQUESTS_A_SECOND / (1 + self.delay(now) / _HALVING_DELAY)
        self._pauses = {time: pause for time, pause in self._pauses.items() if abs(now - time) < _REMEMBERED}
        self._pauses[now] = min(askers // budget, pauses.LONGEST)
        self._counted_at = now
        self.has_room_for_polls = self._pauses[now] <= 2 * messages.HOLD
