"""Bounds what a project keeps of the workunits that their program has collected.

Their results and own inputs go at once. The rows and logs of the latest ones stay for the owner's pages, and
older ones remain only in the totals. Workunits with a failure take turns apart from the others, so that a
rare failure stays visible among many successes.
"""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Sequence

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.statuses import ErrorMask, Outcome, State
from pymw_worker import names

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import input_files, submission
from pymw_server.embedded.records.input_files import is_blob_file
from pymw_server.embedded.records.removal import PORTION, Leftovers
from pymw_server.embedded.records.schema import program_of
from pymw_server.embedded.records.triggers import HAS_VALUE
from pymw_server.embedded.validation.transitions import Role

RECENT_JOBS = 1000
RECENT_FAILURES = 200

_ITS_RESULTS = "SELECT 1 FROM result WHERE result.workunit = workunit.id"
# A result that is reported late is still compared with the earlier ones (validation/comparisons.py).
_MAY_BE_REPORTED = f"""(
    outcome IN ({Outcome.NO_REPLY:d}, {Outcome.CLIENT_DETACHED:d})
    OR (sent IS NOT NULL AND received IS NULL AND role != '{Role.MOVED.value}' AND min_quorum > 1))"""
# A client uploads a carrier's own result again when the stay ends, unless the project still has it.
_IS_OPEN = f"""(
    state = {State.IN_PROGRESS:d} OR ({_MAY_BE_REPORTED} AND deadline > :now)
    OR result.id IN (SELECT result FROM comparison) OR result.name IN (SELECT name FROM stay))"""
_WORKUNITS = f"""
SELECT id, name, job,
    (canonical IS NULL AND error_mask = 0) OR EXISTS ({_ITS_RESULTS} AND {_IS_OPEN}) AS is_needed,
    EXISTS ({_ITS_RESULTS} AND {_MAY_BE_REPORTED}) AS has_overdue,
    error_mask & ~{ErrorMask.CANCELLED:d} != 0 OR EXISTS ({_ITS_RESULTS} AND problem != '') AS has_failure
FROM workunit WHERE name IN (SELECT value FROM json_each(:names)) ORDER BY id"""
# The files of others stay: their computers would be blamed if they reported a file that is missing.
_REPORTED = "SELECT name, nonce FROM result WHERE workunit = ? AND received IS NOT NULL"
_NOTE = "INSERT OR IGNORE INTO collected (workunit, has_failure) VALUES (?, ?)"
_OLDER = f"""
SELECT workunit FROM collected WHERE has_failure = ? ORDER BY sequence DESC LIMIT {PORTION} OFFSET ?"""
# The totals of a function go with its last job, and those of a batch go with its last job, too.
_TOTALS = f"""
SELECT function_tally.batch, {HAS_VALUE.format("workunit")} AS has_value,
    function_tally.jobs = 1 OR (batch_tally.tasks = 1 AND EXISTS (
        SELECT 1 FROM function_tally AS other
        WHERE other.program = function_tally.program AND other.batch = workunit.batch)) AS holds_totals
FROM workunit JOIN batch_tally ON batch_tally.batch = workunit.batch
    JOIN function_tally ON program = {program_of("workunit")} AND function_tally.function = workunit.function
WHERE workunit.id = ?"""
_COUNT = """
UPDATE batch_tally SET removed_done = removed_done + :has_value,
    removed_failed = removed_failed + NOT :has_value WHERE batch = :batch"""
# By URL, each submission is a batch.
_REMOVE_BATCH = """
DELETE FROM batch WHERE name = (
    SELECT batch FROM workunit JOIN batch_tally USING (batch) WHERE workunit.id = ? AND tasks = 1)"""


def release(
    db: sqlite3.Connection, layout: Layout, workunits: Sequence[str], now: float
) -> tuple[list[str], Leftovers]:
    """Note that no program will ask for these workunits again, and remove their own inputs. Raises OSError.

    Call it in a transaction, with at most PORTION names. Returns the names except those that the project
    still needs, and the outputs to remove.
    """
    if layout.is_copied():  # the backup's database may be from before their end
        return [], Leftovers()
    needed, inputs, outputs = set[str](), list[str](), list[str]()
    for row in db.execute(_WORKUNITS, {"names": json.dumps(list(workunits)), "now": now}).fetchall():
        if row["is_needed"]:
            needed.add(row["name"])
            continue
        db.execute(_NOTE, (row["id"], row["has_failure"]))
        db.execute("DELETE FROM piece WHERE workunit = ?", (row["id"],))
        workunit = jobs.read(row["job"])
        # The program releases its large data itself, because it may use them again.
        inputs += [file.file for file in workunit.inputs if not file.sticky and not is_blob_file(file.file)]
        if not row["has_overdue"]:  # its computer may still come, so the results go with the row
            outputs += _outputs(db, row["id"], workunit)
    input_files.drop_finished(db, layout, inputs)
    older = _older(db, RECENT_JOBS, RECENT_FAILURES)
    outputs += _remove(db, older)
    return [name for name in workunits if name not in needed], Leftovers(outputs=outputs)


def give_way(db: sqlite3.Connection, layout: Layout) -> Leftovers:
    """Remove some of the latest collected workunits too, because the disk lacks room.

    Call it in transactions until it returns no workunits.
    """
    workunits = [] if layout.is_copied() else _older(db, 0, 0)
    return Leftovers(len(workunits), _remove(db, workunits))


def _outputs(db: sqlite3.Connection, identity: int, workunit: jobs.Workunit) -> list[str]:
    positions = [number for number, file in enumerate(workunit.outputs) if file.logical_name != names.LOG]
    results = db.execute(_REPORTED, (identity,)).fetchall()
    return [jobs.output_name(row["name"], row["nonce"], number) for row in results for number in positions]


def _older(db: sqlite3.Connection, recent_jobs: int, recent_failures: int) -> list[int]:
    """Return the ids of some collected workunits that are not among the latest."""
    rows = [*db.execute(_OLDER, (False, recent_jobs)), *db.execute(_OLDER, (True, recent_failures))]
    return sorted(row["workunit"] for row in rows)


def _remove(db: sqlite3.Connection, workunits: Sequence[int]) -> list[str]:
    """Remove collected workunits, but keep them in the totals. Return the names of their outputs."""
    outputs = []
    for workunit in workunits:
        totals = db.execute(_TOTALS, (workunit,)).fetchone()
        if totals["holds_totals"]:  # one for each function, which stays until its program ends
            db.execute("DELETE FROM collected WHERE workunit = ?", (workunit,))
            continue
        db.execute(_COUNT, dict(totals))
        db.execute(_REMOVE_BATCH, (workunit,))
        outputs += submission.output_files(db, [workunit])
        submission.forget(db, [workunit])
    return outputs
