"""The programs that the owner has cancelled.

Most calls of a map wait in its program, so cancelling the jobs does not stop it. The program learns of the
cancel when it next reports its counts, and the jobs that it submits until then are cancelled as they arrive.
"""

from __future__ import annotations

import sqlite3

from pymw_server.embedded.records import functions
from pymw_server.embedded.records.schema import program_of

_KEPT = 1000  # a program may sleep on a laptop for any time
# Jobs that don't name their function are not a master's, and their batch may be used again.
_OF_BATCH = f"""
SELECT {program_of("workunit")} FROM workunit
WHERE id = (SELECT max(id) FROM workunit WHERE batch = ?) AND function != ''"""
_STARTS = """
WITH newest (name) AS (SELECT coalesce(max(successor), ?1) FROM function_time WHERE program = ?1)
SELECT ?1 UNION SELECT name FROM newest UNION SELECT program FROM function_time WHERE successor IN newest"""
_FORGET = f"DELETE FROM cancelled_program WHERE id <= (SELECT max(id) FROM cancelled_program) - {_KEPT}"


def batches_of(db: sqlite3.Connection, batch: str) -> set[str]:
    """Return all batches of a batch's program. Each submission by URL is one, and each start of a run."""
    starts = _starts(db, batch)
    stored = [row["batch"] for row in db.execute("SELECT batch FROM batch_tally")]
    return {batch, *(each for each in stored if functions.program_of_batch(each, starts) in starts)}


def is_one_of_several_submissions(db: sqlite3.Connection, batch: str) -> bool:
    """Return whether a batch came by URL, and its program has others. By directory, it is the program."""
    return batch not in _starts(db, batch) and len(batches_of(db, batch)) > 1


def add(db: sqlite3.Connection, batch: str) -> set[str]:
    """Note that a batch's program is cancelled; return its batches, which the caller must cancel."""
    db.executemany("INSERT OR IGNORE INTO cancelled_program (name) VALUES (?)", zip(_starts(db, batch)))
    db.execute(_FORGET)
    return batches_of(db, batch)


def has(db: sqlite3.Connection, program: str) -> bool:
    """Return whether the owner has cancelled a program."""
    return db.execute("SELECT 1 FROM cancelled_program WHERE name = ?", (program,)).fetchone() is not None


def _starts(db: sqlite3.Connection, batch: str) -> set[str]:
    """Return a batch's program, with the other starts of its run that share their jobs."""
    row = db.execute(_OF_BATCH, (batch,)).fetchone()
    return set() if row is None else {name for (name,) in db.execute(_STARTS, (row[0],))}
