"""Classifies the cause of a failed attempt, which decides about the next one.

    def task():
        import tabulat      # a typo

Every computer with the same app version would fail in the same way, so they are not asked. A computer whose
disk was full, or whose copy of a file was damaged, may well succeed later, so it is asked again. But a
fault that follows a task to a second computer is the task's, and is not carried on to all others.
"""

from __future__ import annotations

import sqlite3
from enum import Enum

from pymw.boinc.protocol import endings, jobs
from pymw.boinc.protocol.exit_statuses import DOWNLOAD_FAILED, EXCEEDED_MEMORY
from pymw.boinc.protocol.jobs import Workunit
from pymw_worker.boinc import exit_codes
from pymw_worker.errors import Unloadable
from pymw_worker.formats import details

from pymw_server.protocol import missing_modules


class Cause(Enum):
    """The values of the column result.cause."""

    OTHER = ""  # the attempt says something only about its computer
    PLATFORM = "platform"  # the app version lacks a module
    LAYERS = "layers"  # the job's layers lack one; another computer's own Python may have it
    BUSY = "busy"  # the computer has postponed the task several times, and has given it back
    DAMAGED = "damaged"  # the computer's copy of an input was damaged, or did not arrive
    EMPTIED = "emptied"  # a link to it was empty, as after a power failure
    POSTPONED = "postponed"  # another computer took the task over while this one had postponed it
    INSTALLATION = "installation"  # the same for its copy of the app version, so that the task never started
    UNSHARED = "unshared"  # the computer does not see the program's disk (records/shared_disks.py)
    LEFT = "left"  # the computer has left the project while it had the task
    BANNED = "banned"  # the owner has banned or removed it while it had the task
    LARGE = "large"  # the running task has used most of its batch job's memory (records/memory_kills.py)
    MEMORY = "memory"  # it has used too much of that
    KILLED = "killed"  # the task was killed, although its computer had room (kills.py)
    SHORTAGE = "shortage"  # it was killed while its computer had none
    OUTGROWN = "outgrown"  # the same, but the kill counts, because the computer has room for other calls


DAMAGES = (Cause.DAMAGED, Cause.EMPTIED)  # after these, the computer gets new copies of the inputs
# Whether a row of `result` was given back after a kill.
IS_KILL = f"cause IN ('{Cause.KILLED.value}', '{Cause.SHORTAGE.value}', '{Cause.OUTGROWN.value}')"

_HAS_PYTHON = "SELECT 1 FROM app_file WHERE app_version = ? AND name GLOB '*.tar.*'"
_JOB = "SELECT job FROM workunit WHERE id = ?"
_SAME_CAUSE = "SELECT count(*) FROM result WHERE workunit = ? AND host = ? AND cause = ?"
_MOST_POWER_FAILURES = 10  # a computer that empties its links more often has another fault
# A client may need a second failure to notice the damage, and fails all tasks until its download has ended.
_REPAIRS = 3
# A client before 8.0 finds one damaged file at each start, so a failure with a new reason is progress.
_MOST_FAILED_STARTS = 8
_FAILED_STARTS = f"""
SELECT problem FROM result WHERE workunit = ? AND host = ? AND cause = '{Cause.INSTALLATION.value}'"""
_LACKING = f"""
SELECT app_version FROM result WHERE workunit = :workunit AND cause = '{Cause.PLATFORM.value}'
GROUP BY app_version HAVING count(*) >= (SELECT min_quorum FROM workunit WHERE id = :workunit)"""

_IS_POSTPONED = "EXISTS (SELECT 1 FROM pause WHERE result = :result AND reason != '')"
_NOTE_POSTPONED = (
    f"UPDATE result SET cause = '{Cause.POSTPONED.value}' WHERE id = :result AND {_IS_POSTPONED}"
)
_POSTPONED_AGAIN = f"""
SELECT 1 FROM result WHERE workunit = :workunit AND cause = '{Cause.POSTPONED.value}' AND {_IS_POSTPONED}"""
_EQUAL = 1.01  # batch jobs of one size lend slightly different amounts on different nodes
_SHORT_OF_MEMORY = f"""
SELECT lent_memory * max(CASE cause WHEN '{Cause.MEMORY.value}' THEN {_EQUAL} ELSE 1 END) AS lent
FROM result JOIN host ON host.id = result.host
WHERE workunit = :workunit AND (cause = '{Cause.MEMORY.value}' OR exit_status IN ({EXCEEDED_MEMORY}, :status))
    AND NOT {IS_KILL}
GROUP BY host.id ORDER BY lent DESC
LIMIT 1 OFFSET (SELECT max(min_quorum, :witnesses) - 1 FROM workunit WHERE id = :workunit)"""
_TOO_LITTLE = f"""
UPDATE workunit SET too_little_memory = max(too_little_memory, coalesce(({_SHORT_OF_MEMORY}), 0))
WHERE id = :workunit"""
_WITNESSES = {EXCEEDED_MEMORY: 1, exit_codes.OUT_OF_MEMORY: 2}


def of(db: sqlite3.Connection, result: sqlite3.Row, exit_status: int, stderr: str) -> Cause:
    """Return why an attempt has failed, given its row with `workunit`, `host` and `app_version`."""
    if endings.has_damaged_installation(exit_status, stderr):
        earlier = [row[0] for row in db.execute(_FAILED_STARTS, (result["workunit"], result["host"]))]
        repeats = earlier.count(endings.cause(exit_status, stderr))
        may_heal = repeats < _REPAIRS and len(earlier) < _MOST_FAILED_STARTS
        return Cause.INSTALLATION if may_heal else Cause.OTHER
    is_unloadable = exit_status == exit_codes.INIT_FAILURE
    kind = endings.unloadable_kind(stderr) if is_unloadable else None
    if exit_status == DOWNLOAD_FAILED or kind == Unloadable.DAMAGED:
        return _of_damage(db, result, stderr)
    if kind == Unloadable.BUSY:
        return Cause.BUSY
    if kind == Unloadable.MODULE:
        return _of_missing_module(db, result, stderr)
    return Cause.OTHER


def _of_missing_module(db: sqlite3.Connection, result: sqlite3.Row, stderr: str) -> Cause:
    has_python = db.execute(_HAS_PYTHON, (result["app_version"],)).fetchone() is not None
    job = jobs.read(db.execute(_JOB, (result["workunit"],)).fetchone()["job"])
    has_layers = any(each.is_layer for each in job.inputs)
    if not missing_modules.is_due_to_job(stderr, has_python=has_python, has_layers=has_layers):
        return Cause.OTHER
    return Cause.PLATFORM if has_python else Cause.LAYERS


def _of_damage(db: sqlite3.Connection, result: sqlite3.Row, stderr: str) -> Cause:
    """Return the cause for a damaged file. If a new copy is damaged too, the computer is at fault."""
    is_emptied = details.EMPTY_LINK in details.in_stderr(stderr).split()
    cause, most = (Cause.EMPTIED, _MOST_POWER_FAILURES) if is_emptied else (Cause.DAMAGED, 1)
    (earlier,) = db.execute(_SAME_CAUSE, (result["workunit"], result["host"], cause.value)).fetchone()
    return cause if earlier < most else Cause.OTHER


def note_if_postponed(db: sqlite3.Connection, result: int) -> None:
    """Record it if a result that is taken over was postponed: the postponement itself ends with it."""
    db.execute(_NOTE_POSTPONED, {"result": result})


def is_postponed_again(db: sqlite3.Connection, result: int, workunit: int) -> bool:
    """Return whether a result is postponed, and its workunit was taken over for that reason before.

    A client with a postponed job asks for no work, so each further copy would stop another computer.
    """
    return db.execute(_POSTPONED_AGAIN, {"result": result, "workunit": workunit}).fetchone() is not None


def note_lack_of_memory(db: sqlite3.Connection, result: sqlite3.Row, exit_status: int) -> None:
    """Call `raise_memory_need` if a recorded failure, whose row has `workunit`, was for lack of memory."""
    if exit_status in _WITNESSES:
        raise_memory_need(db, result["workunit"])


def raise_memory_need(db: sqlite3.Connection, workunit: int) -> None:
    """Keep a workunit from computers that lend no more memory than those on which it has lacked it.

    A client or a worker has measured the task. A kill or a MemoryError may also be due to other programs, so
    it must happen twice. A quorum of computers must have reported it, because a single one may lie.
    """
    for status, witnesses in _WITNESSES.items():
        db.execute(_TOO_LITTLE, {"workunit": workunit, "status": status, "witnesses": witnesses})


def failing_versions(db: sqlite3.Connection, workunit: int) -> set[int]:
    """Return the ids of the app versions in which a workunit would fail again.

    As many computers must have said so as must agree on a result: a single one may lie.
    """
    return {row["app_version"] for row in db.execute(_LACKING, {"workunit": workunit})}


def damaged_inputs(workunit: Workunit, stderr: str) -> list[str]:
    """Return the inputs that an attempt with one of DAMAGES complains about.

    Messages name a layer or a download by its file. Otherwise it is the code bundle or a data file.
    """
    named = [each.file for each in workunit.inputs if each.file in stderr]
    return named or [each.file for each in workunit.inputs if each.sticky and not each.is_layer]
