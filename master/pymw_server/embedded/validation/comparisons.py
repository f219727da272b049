"""The queue of results that differ from others of their workunit, but may still agree with them.

A result that agrees with an earlier one gets its digest. So to everything else, equal digests are results
that agree. Until then, the transitioner treats a queued result as still in progress.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from dataclasses import dataclass

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.statuses import Outcome

from pymw_server.embedded.validation import transitions

_WAIT = f"""
INSERT OR IGNORE INTO comparison (result, by_program) SELECT :result, :by_program WHERE EXISTS (
    SELECT 1 FROM result WHERE workunit = :workunit AND id != :result AND outcome = {Outcome.SUCCESS:d}
    AND digest != :digest)"""
# A copy that has lost its race is not blamed if it differs, and the program may have released the other file.
_IS_DECIDED = """
SELECT 1 FROM workunit JOIN result ON result.workunit = workunit.id
WHERE workunit.id = ? AND canonical IS NOT NULL AND min_quorum = 1 AND role != ''"""
# A program forgets how to compare the results of a job that it has collected.
_WAITING = """
SELECT result.name, result.nonce, result.workunit, workunit.name AS job
FROM comparison JOIN result ON result.id = comparison.result JOIN workunit ON workunit.id = result.workunit
WHERE by_program = ? AND substr(workunit.name, 1, length(?)) = ?
    AND NOT (by_program AND workunit.id IN (SELECT workunit FROM collected))
ORDER BY comparison.sequence LIMIT ?"""
_EARLIER = f"""
SELECT name, nonce, digest FROM result WHERE workunit = ? AND outcome = {Outcome.SUCCESS:d}
AND digest IS NOT NULL AND id NOT IN (SELECT result FROM comparison) ORDER BY received, id"""
_AT_ONCE = 50


@dataclass(frozen=True, slots=True)
class Returned:
    """A result's name, and that of its first output, the only one that is validated."""

    name: str
    file: str


@dataclass(frozen=True, slots=True)
class PendingComparison:
    """A result of the workunit `job`, and the first earlier result of each group that agrees."""

    job: str
    result: Returned
    earlier: Sequence[Returned]


def wait(db: sqlite3.Connection, result: int, workunit: int, digest: bytes, by_program: bool) -> None:
    """Queue a returned result for comparison, by its program or the server, if it differs from another."""
    if db.execute(_IS_DECIDED, (workunit,)).fetchone() is not None:
        return
    values = {"result": result, "workunit": workunit, "digest": digest, "by_program": by_program}
    db.execute(_WAIT, values)


def waiting(db: sqlite3.Connection, by_program: bool = False, prefix: str = "") -> list[PendingComparison]:
    """Return the next comparisons of workunits whose names begin with a prefix.

    There is one of each workunit, as it may decide what the others are compared with.
    """
    by_workunit = dict[int, PendingComparison]()
    for row in db.execute(_WAITING, (by_program, prefix, prefix, _AT_ONCE)).fetchall():
        if row["workunit"] not in by_workunit:
            earlier = dict[bytes, Returned]()
            for other in db.execute(_EARLIER, (row["workunit"],)):
                earlier.setdefault(other["digest"], _returned(other))
            by_workunit[row["workunit"]] = PendingComparison(
                row["job"], _returned(row), list(earlier.values())
            )
    return list(by_workunit.values())


def end(db: sqlite3.Connection, result: str, agrees_with: str, now: float) -> None:
    """Record the name of the earlier result that one agrees with, or "", and settle its workunit.

    Idempotent.
    """
    row = db.execute(
        "SELECT id, workunit FROM result JOIN comparison ON result = id WHERE name = ?", (result,)
    ).fetchone()
    if row is None:
        return
    other = db.execute(
        "SELECT digest FROM result WHERE name = ? AND workunit = ? AND digest IS NOT NULL",
        (agrees_with, row["workunit"]),
    ).fetchone()
    if other is not None:
        db.execute("UPDATE result SET digest = ? WHERE id = ?", (other["digest"], row["id"]))
    db.execute("DELETE FROM comparison WHERE result = ?", (row["id"],))
    transitions.settle(db, row["workunit"], now)


def _returned(row: sqlite3.Row) -> Returned:
    return Returned(row["name"], jobs.output_name(row["name"], row["nonce"], 0))
