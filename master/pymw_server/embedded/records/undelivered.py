"""Records the results that a computer has finished, and whose files have not arrived.

A client says nothing about a job until all its files are uploaded. So the upload handler notes the trouble
that it sees (http/upload_watch.py), the scheduler finds the jobs of which it sees nothing
(scheduling/job_log.py), and a worker that stays reports the error of its own attempt.
"""

from __future__ import annotations

import sqlite3

from pymw.boinc.protocol.statuses import State
from pymw.terminal import in_a_line

from pymw_server.embedded.records import removal, stays
from pymw_server.protocol.waiting_causes import Undelivered

# The error of an upload that a client has announced, and of which the project has seen nothing.
NOT_ARRIVED = "its upload has not reached the project"
_WHOLE = ""  # in place of a file's name, if the error is not known for a single file
_LONGEST_ERROR = 200  # characters

_IN_PROGRESS = f"state = {State.IN_PROGRESS:d}"
# A client that tries again behind the same proxy tells us nothing new, and must not erase a known error.
_NOTE = f"""
INSERT INTO undelivered (result, file, since, error)
SELECT id, :file, :since, :error FROM result WHERE id = :result AND {_IN_PROGRESS}
ON CONFLICT (result, file) DO UPDATE SET error = :error WHERE error = '' OR :error != '{NOT_ARRIVED}'"""
_OF_RESULT = f"""
SELECT since, error FROM undelivered WHERE result = ?
ORDER BY error = '', error = '{NOT_ARRIVED}', file = '{_WHOLE}'"""
_FAILING = f"""
SELECT DISTINCT result.id, result.host FROM undelivered CROSS JOIN result ON result.id = undelivered.result
WHERE error != '' AND {_IN_PROGRESS} ORDER BY result.id LIMIT 1000"""


def note_upload(db: sqlite3.Connection, file: str, error: str, since: float) -> None:
    """Record that an output file is late; `error` is "" if it is arriving. Call it in a transaction."""
    result = _result_of(db, file)
    _note(db, result, file, error, since)
    if not error:  # uploads reach the project after all
        db.execute("DELETE FROM undelivered WHERE result = ? AND file = ?", (result, _WHOLE))


def note_worker(db: sqlite3.Connection, carrier: stays.Carrier, error: str, now: float) -> None:
    """Record why a worker cannot deliver the job that it holds. Call it in a transaction."""
    if job := stays.held(db, carrier):
        _note(db, job.id, _WHOLE, error, now)


def note_unseen(db: sqlite3.Connection, result: int, now: float) -> None:
    """Record that a client has finished a result of which no upload was seen. Call it in a transaction."""
    _note(db, result, _WHOLE, NOT_ARRIVED, now)


def is_noted(db: sqlite3.Connection, file: str) -> bool:
    """Return whether an output file was recorded as late."""
    return db.execute("SELECT 1 FROM undelivered WHERE file = ?", (file,)).fetchone() is not None


def of_result(db: sqlite3.Connection, result: int, now: float) -> Undelivered | None:
    """Return the state of a result's delivery, with its most telling error; None if it is not finished."""
    rows = db.execute(_OF_RESULT, (result,)).fetchall()
    return Undelivered(min(now, *(row["since"] for row in rows)), rows[0]["error"]) if rows else None


def warnings(db: sqlite3.Connection, now: float) -> list[str]:
    """Return a sentence for the owner if finished jobs cannot be delivered."""
    failing = [(row["host"], of_result(db, row["id"], now)) for row in db.execute(_FAILING).fetchall()]
    stuck = [(host, delivery) for host, delivery in failing if delivery and delivery.is_stuck(now)]
    if not stuck:
        return []
    host, delivery = stuck[0]
    jobs = "A finished job is" if len(stuck) == 1 else f"{len(stuck)} finished jobs are"
    return [f"{jobs} not delivered. On computer {host}: {delivery.explanation}."]


def _note(db: sqlite3.Connection, result: int | None, file: str, error: str, since: float) -> None:
    error = in_a_line(error[:_LONGEST_ERROR])
    db.execute(_NOTE, {"result": result, "file": file, "since": since, "error": error})


def _result_of(db: sqlite3.Connection, file: str) -> int | None:
    """Return the result that an output file delivers: a carrier's spare delivers its guest."""
    if not removal.is_output(db, file):
        return None
    name = file.rpartition("_r")[0]
    for carrier in stays.where(db, "name = ?", name):
        if file in carrier.spares.values():
            return carrier.guest
    row = db.execute("SELECT id FROM result WHERE name = ?", (name,)).fetchone()
    return None if row is None else int(row["id"])
