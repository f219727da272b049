"""Running counts, which the database keeps by triggers: a page must not count a million rows.

The triggers run in the transaction that changes the counted rows. So the counts are always exact, after a
kill too. They count jobs and their results; functions.py counts tasks.
"""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass

from pymw_server.embedded.records.schema import HOUR

_REMOVED = """
SELECT total(removed_done), total(removed_failed) FROM batch_tally WHERE removed_done + removed_failed > 0"""


@dataclass(frozen=True, slots=True)
class Tally:
    """The current numbers of workunits and of unfinished results."""

    workunits: int
    succeeded: int
    failed: int
    unsent: int
    in_progress: int


@dataclass(frozen=True, slots=True)
class Period:
    """The successes and the errors in a period that begins at the unix time `start`."""

    start: int
    good: int
    bad: int


def tally(db: sqlite3.Connection) -> Tally:
    """Return the current counts."""
    return Tally(*db.execute("SELECT * FROM tally").fetchone())


def removed(db: sqlite3.Connection) -> tuple[int, int]:
    """Return how many collected workunits of the present batches are gone: with a value, and without."""
    done, failed = db.execute(_REMOVED).fetchone()
    return int(done), int(failed)


def totals(db: sqlite3.Connection) -> tuple[int, int]:
    """Return how many successes and errors were ever received."""
    good, bad = db.execute("SELECT total(good), total(bad) FROM hourly").fetchone()
    return int(good), int(bad)


def periods(db: sqlite3.Connection, seconds: int, count: int, now: float) -> list[Period]:
    """Return the last `count` periods of some minutes or of an hour, oldest first; the last is not over."""
    table, column, unit = ("hourly", "hour", HOUR) if seconds == HOUR else ("minutely", "minute", 60)
    first, units = int(now // seconds) - count + 1, seconds // unit
    query = f"SELECT {column} / ?, sum(good), sum(bad) FROM {table} WHERE {column} >= ? GROUP BY 1"
    counts = {number: (good, bad) for number, good, bad in db.execute(query, (units, first * units))}
    periods = []
    for number in range(first, first + count):
        good, bad = counts.get(number, (0, 0))
        periods.append(Period(number * seconds, good, bad))
    return periods


def has_batch(db: sqlite3.Connection, batch: str) -> bool:
    """Return whether the project has any workunit of a batch."""
    return db.execute("SELECT 1 FROM batch_tally WHERE batch = ?", (batch,)).fetchone() is not None
