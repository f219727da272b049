"""Messages from running tasks: the trickle-ups of their computers, for the programs that wait."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable

from pymw.boinc.protocol.statuses import State
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw_worker.task_api import reports

_FIND = """
SELECT id, workunit FROM result WHERE name = ? AND host = ? AND state = ?"""
_PAUSE = "INSERT INTO pause (result, since, reason) VALUES (?, ?, ?)"
_KNOWN = "SELECT count(*), total(length(records)), total(records = ?) FROM message WHERE result = ?"
# A message replaces the earlier ones, except for their reports.
_REPLACE = (
    "DELETE FROM message WHERE result = ? AND length(records) = 0",
    "UPDATE message SET stdout = x'', stderr = x'' WHERE result = ? AND length(stdout) + length(stderr) > 0",
)
_ADD = "INSERT INTO message (workunit, result, progress, records, stdout, stderr) VALUES (?, ?, ?, ?, ?, ?)"
_SINCE = """
SELECT message.*, workunit.name FROM message JOIN workunit ON workunit.id = message.workunit
WHERE message.id > ? AND message.id <= ? AND substr(workunit.name, 1, length(?)) = ?
ORDER BY message.id LIMIT ?"""
_MAX_MESSAGES = 10_000  # messages with reports that are kept of a result
_AT_ONCE = 500


def take(db: sqlite3.Connection, host: int, messages: Iterable[tuple[str, TaskMessages]], now: float) -> None:
    """Store a computer's messages, each with its result's name, if it has these results in progress."""
    for name, message in messages:
        row = db.execute(_FIND, (name, host, State.IN_PROGRESS)).fetchone()
        if row is None:
            continue
        db.execute("DELETE FROM pause WHERE result = ?", (row["id"],))
        if message.postponed:
            db.execute(_PAUSE, (row["id"], now, message.postponed))
            continue
        if message.suspended:
            db.execute(_PAUSE, (row["id"], now - message.suspended, ""))
        count, size, again = db.execute(_KNOWN, (message.records, row["id"])).fetchone()
        # A client repeats messages until a reply arrives, and a hostile one could fill the disk with them.
        is_too_much = count >= _MAX_MESSAGES or size + len(message.records) > reports.MOST
        records = b"" if again or is_too_much else message.records
        for statement in _REPLACE:
            db.execute(statement, (row["id"],))
        db.execute(
            _ADD, (row["workunit"], row["id"], message.progress, records, message.stdout, message.stderr)
        )


def forget(db: sqlite3.Connection, result: int) -> None:
    """Remove the messages of a returned result: its log contains all reports."""
    db.execute("DELETE FROM message WHERE result = ?", (result,))


def since(db: sqlite3.Connection, last: int, prefix: str) -> tuple[int, list[tuple[str, TaskMessages]]]:
    """Return the number for the next call, and the messages after number `last` with their jobs' names.

    Only jobs whose names begin with `prefix` count.
    """
    newest = db.execute("SELECT coalesce(max(id), 0) FROM message").fetchone()[0]
    if newest <= last:
        return last, []
    rows = db.execute(_SINCE, (last, newest, prefix, prefix, _AT_ONCE)).fetchall()
    messages = [
        (row["name"], TaskMessages(row["progress"], row["records"], row["stdout"], row["stderr"]))
        for row in rows
    ]
    return rows[-1]["id"] if len(rows) == _AT_ONCE else newest, messages
