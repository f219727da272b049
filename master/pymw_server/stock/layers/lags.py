"""Lets a program catch up if BOINC's scheduler keeps skipping its jobs in the feeder.

Equal places in the feeder are not equal turns. The scheduler scans the slots from a random one onwards, and
jobs fill only the first slots, so it mostly begins with the very first (sched/sched_score.cpp). The feeder
puts each new job into the first empty slot (sched/feeder.cpp). So new jobs overtake those in later slots
again and again. BOINC's priorities would help, but they also rank our jobs against other applications'.

So when a program has fallen behind on a platform, the others get no new places there until it has caught up.
If computers then ask in vain, they don't want its jobs, and it is not tried again for a while.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass

_LEAST_LAG = 2  # jobs; a program may also lag by as many as it has places
_FIRST_REST, _LONGEST_REST = 600.0, 86_400.0  # seconds after a failure, which double


@dataclass(frozen=True)
class Pass:
    """The events on one platform since the previous pass.

    Attributes:
        taken, places: by program, the jobs that computers have taken, and those that are still offered.
        able: the programs with an offered job that fits every computer. Others must not hold up any.
        last_unmet_request: the latest unix time at which a computer has asked, and was left with a free
            processor. Busy ones contact the project too, but take nothing.
    """

    taken: Counter[str]
    places: Counter[str]
    able: Collection[str]
    last_unmet_request: float


class Lags:
    """By how many jobs each program is behind the others on one platform.

    Attributes:
        overdue: the programs that must catch up. If there are any, only they get new places.
    """

    def __init__(self) -> None:
        self.overdue: set[str] = set()
        self._lags: dict[str, float] = {}
        self._alone_since: float | None = None  # from when only overdue jobs are offered, and none is taken
        self._rest = _FIRST_REST
        self._rest_until = 0.0

    def update(self, latest: Pass, now: float) -> None:
        """Take note of a pass."""
        if self._is_in_vain(latest, now):
            self._rest_until = now + self._rest
            self._rest = min(2 * self._rest, _LONGEST_REST)
        able = latest.able if now >= self._rest_until else ()
        others = max(1, len(latest.taken.keys() | latest.places.keys()) - 1)
        lags = {}
        for program in able:
            own = latest.taken[program]
            lags[program] = max(
                0.0, self._lags.get(program, 0.0) + (latest.taken.total() - own) / others - own
            )
        self._lags = lags
        self.overdue = {
            program for program, lag in lags.items() if lag > max(_LEAST_LAG, latest.places[program])
        }

    def _is_in_vain(self, latest: Pass, now: float) -> bool:
        """Return whether a computer has asked while only overdue jobs were offered, and has taken none."""
        if not self.overdue or not latest.places.keys() <= self.overdue:
            self._alone_since = None
            return False
        if self._alone_since is not None and latest.taken:
            self._rest = _FIRST_REST
        if self._alone_since is None or latest.taken:
            self._alone_since = now
        return latest.last_unmet_request > self._alone_since
