"""The plot of results over time, on a scale that fits the work: a lesson, an afternoon, or days."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from dataclasses import dataclass

from pymw_server.embedded.records import tallies
from pymw_server.embedded.records.schema import HOUR
from pymw_server.embedded.records.tallies import Period

BARS = 48
HEIGHT = 100.0
_EASY = (10, 12, 16, 20, 30, 40, 50, 60, 80, 100)
# By the seconds of a bar: its name, the time of all bars, and its unit. Twice that time must be within
# schema.KEPT_MINUTES, except for hours.
_SCALES = {60: ("minute", 48, "minutes"), 300: ("5 minutes", 4, "hours"), HOUR: ("hour", 48, "hours")}


@dataclass(frozen=True, slots=True)
class Plot:
    """A bar chart of results over time.

    Attributes:
        periods: One for each bar, the oldest first.
        period: The name of a bar's time span.
        span, unit: The time span of the whole chart.
    """

    periods: Sequence[Period]
    period: str
    span: int
    unit: str

    @property
    def most(self) -> int:
        """The number of results in the highest bar."""
        return max(period.good + period.bad for period in self.periods)

    @property
    def top(self) -> int:
        """The top of the y axis: the next round, even number."""
        most = self.most
        if most <= 10:
            return max(4, most + most % 2)
        power = int("1" + "0" * (len(str(most)) - 2))
        return next(step * power for step in _EASY if step * power >= most)

    def height(self, results: int) -> float:
        """Return the height of a bar with this many results."""
        return round(results * HEIGHT / self.top, 2)


def read(db: sqlite3.Connection, now: float) -> Plot:
    """Return the plot on the finest scale that shows the current work from its beginning."""
    for seconds in sorted(_SCALES.keys() - {HOUR}):
        periods = tallies.periods(db, seconds, 2 * BARS, now)
        has_results = [bool(period.good or period.bad) for period in periods]
        if any(has_results[BARS:]) and not any(has_results[:BARS]):
            return Plot(periods[BARS:], *_SCALES[seconds])
    return Plot(tallies.periods(db, HOUR, BARS, now), *_SCALES[HOUR])
