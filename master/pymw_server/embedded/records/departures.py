"""Computers that have joined with the script of `pymw project join-script`, and their leaving.

Each start of the script is a new computer, with a secret whose hash is its identity (private_client.py). Its
row stays when it leaves, for its credit and its ban. The sign of host.last_rpc says that it has left, so that
every query for the computers that have asked lately omits it.
"""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass

from pymw.boinc.protocol.statuses import State

from pymw_server.embedded.records import hosts, memory_kills
from pymw_server.embedded.records.memory_kills import End
from pymw_server.embedded.records.schema import HAS_LEFT, OVER
from pymw_server.embedded.validation.transitions import Role

# Scripts have the volunteers' key, which may have been replaced since. Such accounts have no password.
_FIND = f"""
SELECT id, {HAS_LEFT} AS has_left, sandbox, day, sent_that_day,
    EXISTS (SELECT 1 FROM result WHERE host = host.id AND state = {State.IN_PROGRESS:d}) AS has_task
FROM host INDEXED BY host_identity
WHERE account IN (SELECT id FROM account WHERE password = '') AND cpid IN (?, ?) ORDER BY id DESC"""
_HELD = f"SELECT id FROM result WHERE host = ? AND state = {State.IN_PROGRESS:d}"
# A batch system signals all processes at once, so workers give their guests back before the script calls.
_SIGNAL_SECONDS = 30.0
_GIVEN_BACK = f"""
SELECT id FROM result WHERE host = ? AND {OVER} AND received IS NULL AND held > 0 AND held_until > ?
    AND role = '{Role.MOVED.value}'"""
_HAS_HAD_ITS_TIME = "SELECT 1 FROM host WHERE id = ? AND allocation_end < script_heard + ?"
_LEAVE = (
    f"UPDATE host SET last_rpc = -max(last_rpc, 1), paused_since = NULL WHERE id = ? AND NOT {HAS_LEFT}",
    "DELETE FROM stay WHERE host = ?",
    "DELETE FROM last_request WHERE host = ?",
    "DELETE FROM host_file WHERE host = ?",
)


@dataclass(frozen=True, slots=True)
class JoinedComputer:
    """A computer that a script has started.

    Attributes:
        sandbox: The actions that its sandbox stops (sandboxes.py); "" before its first task.
        day, sent_that_day: As in hosts.Host.
    """

    id: int
    has_left: bool
    has_task: bool
    sandbox: str
    day: int
    sent_that_day: int


def find(db: sqlite3.Connection, identity: str) -> list[JoinedComputer]:
    """Return the computers with this identity, the newest first. A client that got a new id has several."""
    return [JoinedComputer(**row) for row in db.execute(_FIND, hosts.stored_forms(identity))]


def note_script(db: sqlite3.Connection, host: int, heard: float, allocation_end: float | None) -> None:
    """Record when a computer's script has asked, and when its batch job ends. Call it in a transaction."""
    update = "UPDATE host SET script_heard = ?, allocation_end = ? WHERE id = ?"
    db.execute(update, (heard, allocation_end, host))


def leave(db: sqlite3.Connection, host: int, now: float, end: End = End.UNKNOWN) -> int:
    """Give a computer's tasks and guests to others, for good; return how many. Call it in a transaction.

    They count as no attempts, and as no errors.
    """
    if end is End.UNKNOWN and db.execute(_HAS_HAD_ITS_TIME, (host, _SIGNAL_SECONDS)).fetchone():
        end = End.OTHER
    results = [row["id"] for row in db.execute(_HELD, (host,))]
    given_back = [row["id"] for row in db.execute(_GIVEN_BACK, (host, now - _SIGNAL_SECONDS))]
    for result in [*results, *given_back]:
        memory_kills.take_back(db, result, end, now)
    for statement in _LEAVE:
        db.execute(statement, (host,))
    return len(results)
