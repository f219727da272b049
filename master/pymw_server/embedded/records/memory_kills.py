"""Keeps a call whose memory has ended a batch job from ending all further jobs of that size.

Some batch systems end a whole job that exceeds its memory, so no failure of the call is ever reported. Its
worker's heartbeats have its memory, though, and the join script often knows why its job has ended:

    the call has used          End.MEMORY   End.UNKNOWN, or silence   End.OTHER
    most of what is lent       counts       -                         -
    more than is lent          counts       counts                    -

Others kill only the task. Its worker then says so if it has used most of what is lent, which also counts.

Call the functions in a transaction.
"""

from __future__ import annotations

import sqlite3
from enum import Enum

from pymw.boinc.protocol.statuses import ErrorMask
from pymw_worker.supervisor.kills import MOST_OF_BATCH_JOB

from pymw_server.embedded.records.schema import IN_PROGRESS, SUCCESS
from pymw_server.embedded.validation import transitions
from pymw_server.embedded.validation.causes import Cause, raise_memory_need

_LENT = "SELECT lent_memory FROM host WHERE id = ? AND script_heard IS NOT NULL AND lent_memory > 0"
_RUNNING = f"SELECT id, workunit FROM result WHERE name = ? AND host = ? AND {IN_PROGRESS} AND cause != ?"
_RESULT = """
SELECT cause, workunit, calls - delivered AS calls
FROM result JOIN workunit ON workunit.id = result.workunit WHERE result.id = ?"""
_SET_CAUSE = "UPDATE result SET cause = ? WHERE id = ?"
_FORGET_NEED = "UPDATE workunit SET too_little_memory = 0 WHERE id = ?"
_SILENT = f"""
SELECT result.id FROM host CROSS JOIN result INDEXED BY result_host ON host.id = result.host
WHERE last_rpc BETWEEN 0 AND ?1 AND script_heard < ?1 AND {IN_PROGRESS} AND cause = '{Cause.MEMORY.value}'"""
_EXCEEDED = f"""
SELECT max(lent_memory) FROM result JOIN host ON host.id = result.host
WHERE workunit = ? AND cause = '{Cause.MEMORY.value}' AND NOT {SUCCESS}"""


class End(Enum):
    """Why a batch job has ended, in its script's word."""

    MEMORY = "memory"
    OTHER = "other"
    UNKNOWN = ""


def note_use(db: sqlite3.Connection, host: int, result: str, memory: float) -> None:
    """Take the most bytes that a running result has had. Its batch job may end without a word."""
    computer = db.execute(_LENT, (host,)).fetchone()
    if computer is None or memory < MOST_OF_BATCH_JOB * computer["lent_memory"]:
        return
    row = db.execute(_RUNNING, (result, host, Cause.MEMORY.value)).fetchone()
    if row is None:
        return
    if memory > computer["lent_memory"]:
        _change_cause(db, row["id"], row["workunit"], Cause.MEMORY)
    else:
        db.execute(_SET_CAUSE, (Cause.LARGE.value, row["id"]))


def take_back(db: sqlite3.Connection, result: int, end: End, now: float) -> None:
    """Give a result whose batch job has ended to others. It counts as no attempt."""
    row = db.execute(_RESULT, (result,)).fetchone()
    has_exceeded = row["cause"] == Cause.MEMORY.value
    was_large = row["cause"] == Cause.LARGE.value
    if (has_exceeded and end is not End.OTHER) or (was_large and end is End.MEMORY):
        _await_larger(db, result, row)
    elif has_exceeded:
        db.execute(_FORGET_NEED, (row["workunit"],))  # only its other results count now
        _change_cause(db, result, row["workunit"], Cause.LEFT)
    else:
        db.execute(_SET_CAUSE, (Cause.LEFT.value, result))
    transitions.take_back(db, result, now)


def note_kill(db: sqlite3.Connection, result: int, host: int) -> bool:
    """Let a result that was killed for its batch job's memory wait for more; return False if it had none."""
    if db.execute(_LENT, (host,)).fetchone() is None:
        return False
    _await_larger(db, result, db.execute(_RESULT, (result,)).fetchone())
    return True


def _await_larger(db: sqlite3.Connection, result: int, row: sqlite3.Row) -> None:
    """Keep a result's workunit from batch jobs of this size, given its row of _RESULT."""
    _change_cause(db, result, row["workunit"], Cause.MEMORY)
    if row["calls"] > 1:  # the others must not wait with it: its program sends them in smaller jobs
        transitions.fail(db, [row["workunit"]], ErrorMask.TOO_MANY_ERRORS)


def take_back_silent(db: sqlite3.Connection, since: float, now: float) -> None:
    """Do that for the results that have exceeded a batch job which has been silent since a unix time."""
    for row in db.execute(_SILENT, (since,)).fetchall():
        take_back(db, row["id"], End.UNKNOWN, now)


def exceeded(db: sqlite3.Connection, workunit: int) -> float:
    """Return the most bytes that a batch job has lent which was too small for a workunit; 0 if none was."""
    return float(db.execute(_EXCEEDED, (workunit,)).fetchone()[0] or 0.0)


def _change_cause(db: sqlite3.Connection, result: int, workunit: int, cause: Cause) -> None:
    db.execute(_SET_CAUSE, (cause.value, result))
    raise_memory_need(db, workunit)
