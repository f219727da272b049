"""Problems for the project's owner: the causes of failed results, and notices from the server.

A successful result also has a problem if its task raised an exception, which is not what the owner wanted.
"""

from __future__ import annotations

import sqlite3
from collections import Counter
from dataclasses import dataclass

_LATEST = """
SELECT id, workunit, problem FROM result INDEXED BY result_problem
WHERE problem != '' ORDER BY id DESC LIMIT 2000"""
_OF_BATCH = """
SELECT result.id, result.workunit, problem FROM workunit JOIN result ON result.workunit = workunit.id
WHERE batch = ? AND problem != '' LIMIT 2000"""

# In a query of `host`: the errors in a row that lists show. `errors` has only those for which the scheduler
# blames the computer, and a kill or a crash may be the call's fault.
FAILURES_OF_HOST = "max(host.errors, host.failures)"
# The last of them. Only if its last results have failed: otherwise this would read all that it ever had.
LAST_OF_HOST = f"""
CASE WHEN {FAILURES_OF_HOST} > 0
THEN (SELECT problem FROM result WHERE host = host.id AND problem != '' ORDER BY id DESC LIMIT 1) END"""


_SHOWN_SECONDS = 7 * 86_400.0  # after which a notice expires
_AGAIN_SECONDS = 3600.0  # for which it is not written again: any client may cause some of them


@dataclass(frozen=True, slots=True)
class Cause:
    """A problem, the number of attempts that had it, and the latest of their workunits."""

    text: str
    count: int
    workunit: int


def causes(db: sqlite3.Connection, batch: str | None = None) -> list[Cause]:
    """Return the causes of the latest problems of a batch, or of all, the most frequent first."""
    rows = db.execute(_LATEST) if batch is None else db.execute(_OF_BATCH, (batch,))
    counts, latest = Counter[str](), dict[str, sqlite3.Row]()
    for row in rows:
        counts[row["problem"]] += 1
        if row["id"] > latest.setdefault(row["problem"], row)["id"]:
            latest[row["problem"]] = row
    return [Cause(text, count, latest[text]["workunit"]) for text, count in counts.most_common()]


def put_notice(
    db: sqlite3.Connection, kind: str, text: str, now: float, renewal: float = _AGAIN_SECONDS
) -> None:
    """Record a notice for the owner, in place of one of the same kind that is `renewal` seconds old."""
    row = db.execute("SELECT text, at FROM notice WHERE kind = ?", (kind,)).fetchone()
    if row is None or not 0 <= now - row["at"] < renewal:
        db.execute("INSERT OR REPLACE INTO notice VALUES (?, ?, ?)", (kind, text, now))


def clear_notice(db: sqlite3.Connection, kind: str) -> None:
    """Remove a notice, because its problem is fixed."""
    db.execute("DELETE FROM notice WHERE kind = ?", (kind,))


def notices(db: sqlite3.Connection, now: float) -> list[str]:
    """Return the notices of the last days, a sentence or two each."""
    rows = db.execute("SELECT text FROM notice WHERE at > ? ORDER BY kind", (now - _SHOWN_SECONDS,))
    return [row["text"] for row in rows]
