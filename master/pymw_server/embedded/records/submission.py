"""Adds workunits of a master, cancels and removes them."""

from __future__ import annotations

import json
import sqlite3
import time
from collections.abc import Iterable, Sequence

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.backend import NotStaged
from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.jobs import LOWEST_PRIORITY, Workunit
from pymw.boinc.protocol.statuses import ErrorMask, State
from pymw.errors import ProjectConflict

from pymw_server.embedded.records import cancelled_programs, input_files, programs
from pymw_server.embedded.scheduling import homogeneous, splitting
from pymw_server.embedded.validation import transitions

_INSERT = """
INSERT INTO workunit (name, batch, content, job, created, target_nresults, min_quorum, max_error_results,
    max_total_results, delay_bound, memory_bound, function, calls, network, priority, release)
VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)
ON CONFLICT (name) DO NOTHING"""
_PORTION = "SELECT id FROM workunit WHERE batch = ? AND id > ? ORDER BY id LIMIT 200"
_IN = "IN (SELECT value FROM json_each(?))"
_SENT = f"""
SELECT result.name, result.nonce, workunit.job FROM result JOIN workunit ON workunit.id = result.workunit
WHERE result.workunit {_IN} AND result.state != ?"""
# A result that was moved out of a client's queue has never run there.
_TO_RECALL = f"""
SELECT id, name, job, EXISTS (
    SELECT 1 FROM result WHERE workunit = workunit.id AND sent IS NOT NULL
        AND (started IS NOT NULL OR role != '{transitions.Role.MOVED.value}')) AS may_have_begun
FROM workunit WHERE name {_IN} AND canonical IS NULL"""


def submit(db: sqlite3.Connection, workunits: Iterable[Workunit], now: float) -> int:
    """Add workunits; return how many are new. Those that exist with the same content are ignored.

    Raises ProjectError if an input was not staged, ProjectConflict if a name is another workunit's.
    """
    staged = set[str]()
    new = [workunit.name for workunit in workunits if _submit(db, workunit, staged, now)]
    cancelled = {program for program in set(map(batch_of, new)) if cancelled_programs.has(db, program)}
    if cancelled:
        cancel(db, [name for name in new if batch_of(name) in cancelled])
    return len(new)


def _submit(db: sqlite3.Connection, workunit: Workunit, staged: set[str], now: float) -> int:
    digest = workunit.digest()
    row = (
        *(workunit.name, workunit.batch, digest, workunit.text(), now),
        *(workunit.target_nresults, workunit.min_quorum, workunit.max_error_results),
        *(workunit.max_total_results, workunit.delay_bound, workunit.memory_bound),
        *(workunit.function, workunit.calls, workunit.network, workunit.priority, str(workunit.release)),
    )
    inserted = db.execute(_INSERT, row)
    if not inserted.rowcount:
        existing = db.execute("SELECT content FROM workunit WHERE name = ?", (workunit.name,)).fetchone()
        if existing["content"] != digest:
            raise ProjectConflict(f"there is another workunit of the name {workunit.name} already")
        return 0
    for name in {input_file.file for input_file in workunit.inputs} - staged:
        if db.execute("SELECT 1 FROM input_file WHERE name = ?", (name,)).fetchone() is None:
            raise NotStaged(f"the workunit {workunit.name} needs the file {name}: stage it first")
        staged.add(name)
    layers = [(file.disk, file.file, file.disk) for file in workunit.inputs if file.disk]
    db.executemany("UPDATE input_file SET disk = ? WHERE name = ? AND disk != ?", layers)
    identity = inserted.lastrowid
    assert identity is not None
    db.executemany(
        "INSERT OR IGNORE INTO input_use (file, workunit) VALUES (?, ?)",
        [(input_file.file, identity) for input_file in workunit.inputs],
    )
    if workunit.alike:
        homogeneous.add(db, identity, workunit.alike)
    transitions.make_results(
        db, identity, workunit.name, 0, workunit.target_nresults, workunit.target_nresults, now
    )
    if workunit.is_transient:
        programs.begin_lease(db, identity, now)
    return 1


def cancel(db: sqlite3.Connection, names: Iterable[str]) -> int:
    """Cancel workunits that are not over; returns how many. Clients stop at their next request."""
    rows = db.execute(f"SELECT id FROM workunit WHERE name {_IN}", (json.dumps(list(names)),))
    return transitions.fail(db, [row["id"] for row in rows], ErrorMask.CANCELLED)


def recall(db: sqlite3.Connection, names: Iterable[str]) -> list[str]:
    """Cancel the workunits that no computer can have begun, and return their names. It is idempotent.

    The others end after their running call, if they deliver in parts.
    """
    unbegun = []
    for row in db.execute(_TO_RECALL, (json.dumps(list(names)),)).fetchall():
        workunit = jobs.read(row["job"])
        if not row["may_have_begun"]:
            unbegun.append(row["name"])
        elif workunit.in_parts:
            marked = splitting.marked(workunit)
            db.execute("UPDATE workunit SET job = ? WHERE id = ?", (marked.text(), row["id"]))
    cancel(db, unbegun)
    return unbegun


def postpone(db: sqlite3.Connection, names: Iterable[str]) -> None:
    """Give workunits and their unsent results the lowest priority. It is idempotent."""
    values = LOWEST_PRIORITY, json.dumps(list(names))
    of_workunits = f"workunit IN (SELECT id FROM workunit WHERE name {_IN})"
    db.execute(f"UPDATE workunit SET priority = ? WHERE name {_IN}", values)
    db.execute(f"UPDATE result INDEXED BY result_workunit SET priority = ? WHERE {of_workunits}", values)
    # Computers must forget how far they have read these programs' queues.
    db.execute(
        f"""UPDATE program SET lowest_priority = ?, overtaking = overtaking + 1
        WHERE name IN (SELECT program FROM result INDEXED BY result_workunit WHERE {of_workunits})""",
        values,
    )


def cancel_some(db: sqlite3.Connection, batch: str, after: int) -> tuple[int, int]:
    """Cancel a batch's next workunits after an id; return the last id, and how many were unfinished.

    Call it until it returns (0, 0), each time in a new transaction, so that clients are answered in between.
    """
    rows = db.execute(_PORTION, (batch, after)).fetchall()
    if not rows:
        return 0, 0
    return rows[-1]["id"], transitions.fail(db, [row["id"] for row in rows], ErrorMask.CANCELLED)


def output_files(db: sqlite3.Connection, workunits: Sequence[int]) -> list[str]:
    """Return the names of all files that clients may have uploaded for these workunits."""
    return [
        jobs.output_name(row["name"], row["nonce"], position)
        for row in db.execute(_SENT, (json.dumps(workunits), State.UNSENT)).fetchall()
        for position in range(len(jobs.read(row["job"]).outputs))
    ]


def forget(db: sqlite3.Connection, workunits: Sequence[int]) -> None:
    """Remove everything about these workunits."""
    these = json.dumps(workunits)
    input_files.release(db, these, time.time())
    db.execute(
        f"DELETE FROM comparison WHERE result IN (SELECT id FROM result WHERE workunit {_IN})", (these,)
    )
    for table in ("finished", "collected", "input_use", "alike", "message", "piece", "result"):
        db.execute(f"DELETE FROM {table} WHERE workunit {_IN}", (these,))
    db.execute(f"DELETE FROM workunit WHERE id {_IN}", (these,))
