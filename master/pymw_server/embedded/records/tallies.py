"""Running counts, which the database keeps by triggers: a page must not count a million rows.

The triggers run in the transaction that changes the counted rows. So the counts are always exact, after a
kill too.
"""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass

from pymw_server.embedded.records.schema import HOUR, KEPT_MINUTES

_NOTE_FURTHER = """
INSERT INTO further_calls VALUES (?, ?, ?)
ON CONFLICT (unit, period) DO UPDATE SET calls = calls + excluded.calls"""
_REMOVED = """
SELECT total(removed_done), total(removed_failed) FROM batch_tally WHERE removed_done + removed_failed > 0"""
_FURTHER = "SELECT period / ?, sum(calls) FROM further_calls WHERE unit = ? AND period >= ? GROUP BY 1"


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
    """The calls of successes, and the errors, in a period that begins at the unix time `start`."""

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


def values(db: sqlite3.Connection) -> int:
    """Return how many calls all successes have made."""
    further_calls = db.execute("SELECT total(calls) FROM further_calls WHERE unit = ?", (HOUR,)).fetchone()[0]
    return totals(db)[0] + int(further_calls)


def note_success(db: sqlite3.Connection, calls: int, now: float) -> None:
    """Record how many calls a success has made. Call it in a transaction."""
    if calls > 1:  # the triggers count its first
        db.executemany(_NOTE_FURTHER, [(unit, int(now // unit), calls - 1) for unit in (60, HOUR)])
        db.execute("DELETE FROM further_calls WHERE unit = 60 AND period < ?", (now // 60 - KEPT_MINUTES,))


def periods(db: sqlite3.Connection, seconds: int, count: int, now: float) -> list[Period]:
    """Return the last `count` periods of some minutes or of an hour, oldest first; the last is not over."""
    table, column, unit = ("hourly", "hour", HOUR) if seconds == HOUR else ("minutely", "minute", 60)
    first, units = int(now // seconds) - count + 1, seconds // unit
    query = f"SELECT {column} / ?, sum(good), sum(bad) FROM {table} WHERE {column} >= ? GROUP BY 1"
    counts = {number: (good, bad) for number, good, bad in db.execute(query, (units, first * units))}
    further_calls = dict(db.execute(_FURTHER, (units, unit, first * units)).fetchall())
    periods = []
    for number in range(first, first + count):
        good, bad = counts.get(number, (0, 0))
        periods.append(Period(number * seconds, good + further_calls.get(number, 0), bad))
    return periods


def note_calls(db: sqlite3.Connection, batch: str, ended: int, calls: int) -> bool:
    """Record the calls of a batch's program, and how many have ended; return whether the batch exists."""
    statement = "INSERT OR REPLACE INTO batch_calls SELECT batch, ?, ? FROM batch_tally WHERE batch = ?"
    return db.execute(statement, (calls, ended, batch)).rowcount > 0
