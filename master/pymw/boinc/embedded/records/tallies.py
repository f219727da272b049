"""Running counts, which the database keeps by triggers: a page must not count a million rows.

The triggers run in the transaction that changes the counted rows. So the counts are always exact, after a
kill too. A project that was made without them gets them when it is opened.
"""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass

from pymw.boinc.embedded.records.schema import HOUR


@dataclass(frozen=True, slots=True)
class Tally:
    """The current numbers of workunits and of unfinished results."""

    workunits: int
    succeeded: int
    failed: int
    unsent: int
    in_progress: int


@dataclass(frozen=True, slots=True)
class Hour:
    """Results received in an hour: successes and errors. start: unix time."""

    start: int
    good: int
    bad: int


def tally(db: sqlite3.Connection) -> Tally:
    """Return the current counts."""
    return Tally(*db.execute("SELECT * FROM tally").fetchone())


def totals(db: sqlite3.Connection) -> tuple[int, int]:
    """Return how many successes and errors were ever received."""
    good, bad = db.execute("SELECT total(good), total(bad) FROM hourly").fetchone()
    return int(good), int(bad)


def hours(db: sqlite3.Connection, count: int, now: float) -> list[Hour]:
    """Return the last `count` hours, oldest first; the last one is not over."""
    last = int(now // HOUR)
    counts = {row["hour"]: row for row in db.execute("SELECT * FROM hourly WHERE hour > ?", (last - count,))}
    return [
        Hour(hour * HOUR, counts[hour]["good"], counts[hour]["bad"])
        if hour in counts
        else Hour(hour * HOUR, 0, 0)
        for hour in range(last - count + 1, last + 1)
    ]
