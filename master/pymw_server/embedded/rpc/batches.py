"""Batches that were submitted by RPC. Their jobs are the workunits whose batch has this name."""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass
from enum import IntEnum

from pymw.boinc.protocol.statuses import State

from pymw_server.embedded.records.removal import HAS_VALUE_OF_RUN

_BATCHES = """
SELECT batch.*, coalesce(tasks, 0) AS jobs, coalesce(failed, 0) AS failed, coalesce(done, 0) AS succeeded
FROM batch LEFT JOIN batch_tally ON batch_tally.batch = batch.name"""
_EXPIRED = f"""
SELECT name FROM batch
WHERE expires > 0 AND expires < ? AND NOT {HAS_VALUE_OF_RUN.format(batch="batch.name")}"""
# A result's times show whether a workunit has changed. Failures are always included: they may have no result.
_STATUSES = f"""
SELECT name, error_mask, canonical,
    (SELECT max(sent) FROM result WHERE workunit = workunit.id) IS NOT NULL AS was_sent
FROM workunit WHERE batch = :batch AND (created > :since OR error_mask != 0 OR EXISTS (
    SELECT 1 FROM result WHERE workunit = workunit.id AND state != {State.UNSENT:d}
    AND (sent > :since OR received > :since)))
ORDER BY id"""


class BatchState(IntEnum):
    """A batch's state, with BOINC's numbers. There is none for a retired batch (4), which is deleted."""

    INIT = 0
    IN_PROGRESS = 1
    COMPLETE = 2
    ABORTED = 3


@dataclass(frozen=True, slots=True)
class Batch:
    """A batch.

    Attributes:
        created, expires: unix times; `expires` is 0 for never.
        jobs, failed, succeeded: numbers of its jobs.
    """

    id: int
    name: str
    created: float
    expires: float
    state: BatchState
    jobs: int
    failed: int
    succeeded: int


def create(db: sqlite3.Connection, name: str, expires: float, now: float) -> int | None:
    """Create a batch and return its id; None if the name is taken."""
    inserted = db.execute(
        "INSERT INTO batch (name, created, expires, state) VALUES (?, ?, ?, ?) ON CONFLICT (name) DO NOTHING",
        (name, now, expires, BatchState.INIT),
    )
    return inserted.lastrowid if inserted.rowcount else None


def find(db: sqlite3.Connection, identity: int, name: str) -> Batch | None:
    """Return the batch of this id, or, if that is 0, of this name."""
    column, value = ("id", identity) if identity else ("name", name)
    row = db.execute(f"{_BATCHES} WHERE {column} = ?", (value,)).fetchone()
    return None if row is None else _batch(row)


def every(db: sqlite3.Connection) -> list[Batch]:
    """Return all batches."""
    return [_batch(row) for row in db.execute(f"{_BATCHES} ORDER BY id").fetchall()]


def expired(db: sqlite3.Connection, now: float) -> list[str]:
    """Return the names of the batches that have expired, and that no run needs."""
    return [row["name"] for row in db.execute(_EXPIRED, (now,))]


def set_state(db: sqlite3.Connection, identity: int, state: BatchState) -> None:
    """Set the state of a batch."""
    db.execute("UPDATE batch SET state = ? WHERE id = ?", (state, identity))


def remove(db: sqlite3.Connection, name: str) -> None:
    """Remove a batch, but not its jobs."""
    db.execute("DELETE FROM batch WHERE name = ?", (name,))


def statuses(db: sqlite3.Connection, name: str, since: float) -> dict[str, str]:
    """Return the states of a batch's jobs by name, including all that have changed since a time."""
    statuses = {}
    for row in db.execute(_STATUSES, {"batch": name, "since": since}):
        status = "IN_PROGRESS" if row["was_sent"] else "UNSENT"
        if row["canonical"] is not None:
            status = "DONE"
        elif row["error_mask"]:
            status = "ERROR"
        statuses[row["name"]] = status
    return statuses


def _batch(row: sqlite3.Row) -> Batch:
    jobs, failed, succeeded = row["jobs"], row["failed"], row["succeeded"]
    state = BatchState(row["state"])
    if state == BatchState.IN_PROGRESS and failed + succeeded == jobs:
        state = BatchState.COMPLETE
    return Batch(row["id"], row["name"], row["created"], row["expires"], state, jobs, failed, succeeded)
