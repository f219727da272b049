"""The calls that jobs deliver while they run, so that a computer that leaves costs only its running calls.

A job makes its calls in their order, so one number says which of them the project has: `workunit.delivered`.
Each later attempt begins there. The project believes what a worker says about its calls. The program checks
that, and sends the calls that it misses again.

A result repeats the calls of its own parts. So only the parts of attempts that were cut off stay in the
database after their job has ended (triggers.py).
"""

from __future__ import annotations

import sqlite3
from collections.abc import Mapping
from dataclasses import replace

from pymw.boinc.protocol.abilities import StoredPiece
from pymw.boinc.protocol.jobs import LOG_NBYTES, Input, Workunit
from pymw_worker.formats import parts
from pymw_worker.stay import messages

from pymw_server.embedded.records.hosts import is_scripts
from pymw_server.embedded.records.schema import HAS_OPEN_PARTS, IN_PROGRESS
from pymw_server.embedded.validation import transitions

_OVERHEAD = 4096  # bytes that each call may need besides its value: it may have its own part, with a log
_ROW = 256  # bytes that a piece takes besides its data
_AT_ONCE = 4 << 20  # bytes that a program reads

_BEGIN = """
UPDATE result SET first_call = (SELECT delivered FROM workunit WHERE id = result.workunit) WHERE id = ?"""
_WORKUNIT = "(SELECT workunit FROM result WHERE id = :result)"
# No worker completes these parts, and they would take the room of later attempts.
_DROP_UNFINISHED = f"""
DELETE FROM piece WHERE workunit = {_WORKUNIT}
    AND (result = :result OR NOT (SELECT {IN_PROGRESS} FROM result WHERE id = piece.result))
    AND NOT EXISTS (SELECT 1 FROM piece AS last WHERE result = piece.result AND part = piece.part AND is_last)
"""
_RECOUNT = f"""
UPDATE result SET part_bytes = (SELECT total(length(data) + {_ROW}) FROM piece WHERE piece.result = result.id)
WHERE workunit = {_WORKUNIT}"""
_ATTEMPT = f"""
SELECT workunit, calls, delivered,
    (SELECT total(part_bytes) FROM result WHERE workunit = workunit.id) AS stored_bytes
FROM result JOIN workunit ON workunit.id = result.workunit
WHERE result.id = ? AND {IN_PROGRESS} AND canonical IS NULL AND error_mask = 0"""
_RECEIVED = "SELECT total(length(data)) FROM piece WHERE result = ? AND part = ?"
_ADD = "INSERT INTO piece (workunit, result, part, first_call, is_last, data) VALUES (?, ?, ?, ?, ?, ?)"
# As without packing, the deadline is for each call.
# Unless a result is a guest, its `worked` is from the client's last request, which may be minutes ago.
_PROGRESS = """
UPDATE result SET deadline = max(deadline, :deadline), delivered_work = worked + (stay = '') * max(0, :now - (
    SELECT max(abs(last_rpc), coalesce(result.started, :now)) FROM host WHERE id = result.host))
WHERE id = :result"""
_OPEN = f"""
SELECT name, delivered FROM workunit INDEXED BY workunit_in_parts
WHERE {HAS_OPEN_PARTS} AND substr(name, 1, length(?1)) = ?1"""
_PIECES = f"""
SELECT piece.id, result, part, is_last, data, coalesce(result.host, 0) AS host,
    coalesce(app_version.platform, host.platform, '') AS platform, {is_scripts("host")} AS is_scripts
FROM workunit JOIN piece ON piece.workunit = workunit.id JOIN result ON result.id = piece.result
    LEFT JOIN host ON host.id = result.host LEFT JOIN app_version ON app_version.id = result.app_version
WHERE workunit.name = ? AND piece.id > ? ORDER BY piece.id"""


def begin_attempt(db: sqlite3.Connection, result: int, workunit: Workunit) -> Workunit:
    """Return the workunit of a result that is being sent, without the calls that the project has."""
    if not workunit.in_parts:
        return workunit
    db.execute(_BEGIN, (result,))
    if db.execute(_DROP_UNFINISHED, {"result": result}).rowcount:
        db.execute(_RECOUNT, {"result": result})
    (first_call,) = db.execute("SELECT first_call FROM result WHERE id = ?", (result,)).fetchone()
    return from_call(workunit, first_call)


def from_call(workunit: Workunit, first_call: int) -> Workunit:
    """Return a workunit that begins at this position, if it can."""
    if not workunit.in_parts:
        return workunit
    # It names a file that the job has anyway, so that nothing is downloaded.
    mark = Input(workunit.inputs[0].file, parts.mark(first_call))
    return replace(workunit, inputs=(*workunit.inputs, mark))


def take(
    db: sqlite3.Connection, result: int, workunit: Workunit, piece: messages.Piece, now: float
) -> int | None:
    """Store a piece, which may come twice; return how many bytes of its part are here, or None to refuse it.

    Call it in a transaction.
    """
    row = db.execute(_ATTEMPT, (result,)).fetchone()
    if row is None or not workunit.in_parts:
        return None
    # There must be no gap, and the last call is left for the result, which ends the job.
    if piece.first > row["delivered"] or piece.end >= row["calls"]:
        return None
    if piece.end <= row["delivered"]:  # as from a copy, which must not use up the job's room
        return int(piece.size)
    received = int(db.execute(_RECEIVED, (result, piece.part)).fetchone()[0])
    if piece.offset != received:
        return received
    nbytes = len(piece.data) + _ROW
    if row["stored_bytes"] + nbytes > workunit.max_nbytes + LOG_NBYTES + _OVERHEAD * row["calls"]:
        return None
    received += len(piece.data)
    is_last = received == piece.size
    db.execute(_ADD, (row["workunit"], result, piece.part, piece.first, is_last, piece.data))
    db.execute("UPDATE result SET part_bytes = part_bytes + ? WHERE id = ?", (nbytes, result))
    if is_last:
        db.execute("UPDATE workunit SET delivered = ? WHERE id = ?", (piece.end, row["workunit"]))
        db.execute(_PROGRESS, {"deadline": now + workunit.delay_bound, "now": now, "result": result})
        transitions.grant_for_parts(db, result, now)
    return received


def delivered_calls(db: sqlite3.Connection, prefix: str) -> dict[str, int]:
    """Return how many calls the unfinished jobs have delivered whose names begin like this, if any."""
    return {row["name"]: row["delivered"] for row in db.execute(_OPEN, (prefix,))}


def pieces(db: sqlite3.Connection, after: Mapping[str, int]) -> list[StoredPiece]:
    """Return the next pieces of some jobs, given the number of the last one that was read of each."""
    unread, nbytes = list[StoredPiece](), 0
    for job, number in after.items():
        for row in db.execute(_PIECES, (job, number)):
            unread.append(_piece(job, row))
            nbytes += len(row["data"]) + _ROW
            if nbytes >= _AT_ONCE:
                return unread
    return unread


def _piece(job: str, row: sqlite3.Row) -> StoredPiece:
    return StoredPiece(
        job=job,
        number=row["id"],
        part=f"{row['result']}_{row['part']}",
        is_last=bool(row["is_last"]),
        host=row["host"],
        data=row["data"],
        platform=row["platform"],
        is_scripts=bool(row["is_scripts"]),
    )


def exist(db: sqlite3.Connection, workunit: int) -> bool:
    """Return whether the project has any piece of a workunit."""
    return db.execute("SELECT 1 FROM piece WHERE workunit = ? LIMIT 1", (workunit,)).fetchone() is not None
