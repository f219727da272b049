"""Counts the tasks of each program's functions: waiting, running, done and failed.

The project sees jobs, and triggers count them (triggers.py). But a job may hold many calls of a map, some of
which fail, and most calls wait in the program. So a running program replaces the counts with its own.
The calls that wait in a program end with it. If it is started again with its run, the new program counts the
jobs that it has adopted, and both are shown as one.

Every number of tasks on a page or in `status` comes from here. All other counts are of jobs (tallies.py).
"""

from __future__ import annotations

import json
import math
import sqlite3
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from pymw.boinc.protocol.statuses import State
from pymw.tasks.counts import FunctionCounts

from pymw_server.embedded.records import stays
from pymw_server.embedded.records.programs import LEASE_SECONDS
from pymw_server.embedded.records.schema import ACTIVE, program_of

# Whether a result is being computed, as waiting_causes decides it. It needs the parameter `since`.
IS_RUNNING = f"""
result.state = {State.IN_PROGRESS:d} AND result.{ACTIVE}
AND NOT EXISTS (SELECT 1 FROM pause WHERE pause.result = result.id)
AND NOT EXISTS (SELECT 1 FROM undelivered WHERE undelivered.result = result.id)
AND {stays.SUSPENDED_SINCE} IS NULL
AND (SELECT last_rpc FROM host WHERE host.id = result.host AND paused_since IS NULL) >= :since"""

_RUNNING = f"""
SELECT {program_of("workunit")} AS program, function, sum(calls) AS calls FROM workunit
WHERE id IN (SELECT workunit FROM result INDEXED BY result_active WHERE {IS_RUNNING})
    AND canonical IS NULL AND error_mask = 0
GROUP BY 1, 2"""
_RUNNING_JOBS = f"""
SELECT count(*) FROM workunit
WHERE id IN (SELECT workunit FROM result INDEXED BY result_active WHERE {IS_RUNNING})
    AND canonical IS NULL AND error_mask = 0"""
_FUNCTIONS = """
SELECT program, function, batch, coalesce(reported, tasks) AS tasks, done, failed, created, ended,
    coalesce(busy, 0) AS busy, coalesce(is_open, 0) AS is_open, coalesce(successor, program) AS shown_as,
    reported IS NOT NULL AND coalesce(noted, ended) < :expiry AS is_expired
FROM function_tally LEFT JOIN function_time USING (program, function)"""
_OPEN_CALLS = f"""
SELECT {program_of("workunit")} AS program, function, sum(calls) AS calls FROM workunit WHERE id IN (
    SELECT workunit FROM result INDEXED BY result_turn WHERE state = {State.UNSENT:d} AND card IN ('', '*')
        AND program IN (SELECT value FROM json_each(:programs))
    UNION SELECT workunit FROM result INDEXED BY result_deadline WHERE state = {State.IN_PROGRESS:d}
        AND program IN (SELECT value FROM json_each(:programs))
) AND canonical IS NULL AND error_mask = 0 GROUP BY 1, 2"""
_OF_PROGRAMS = """
SELECT program, function FROM function_tally WHERE program IN (SELECT value FROM json_each(?))
ORDER BY created DESC"""
_NOTE_TIME = """
INSERT INTO function_time (program, function, is_open, noted, successor) VALUES (?, ?, ?, ?, ?)
ON CONFLICT (program, function)
DO UPDATE SET is_open = excluded.is_open, noted = excluded.noted, successor = excluded.successor"""
# The time since the previous result counts, as far as this result's task was under way in it.
_NOTE_BUSY = f"""
INSERT INTO function_time (program, function, busy, busy_until)
SELECT {program_of("workunit")}, function, :seconds, :now FROM workunit WHERE id = :workunit
ON CONFLICT (program, function) DO UPDATE SET
    busy = busy + max(0, min(:seconds, :now - busy_until)), busy_until = :now"""
# All jobs of a batch are from one program. With 0, a report is older than any lease.
_EXPIRE = f"""
UPDATE function_time SET noted = 0 WHERE coalesce(successor, program) IN (
    SELECT coalesce(successor, program) FROM function_time WHERE program IN (
        SELECT {program_of("workunit")} FROM workunit
        WHERE name IN (SELECT value FROM json_each(:jobs))
            OR id IN (SELECT (SELECT max(id) FROM workunit WHERE batch = value) FROM json_each(:batches))))"""
_TRANSFERS = 30.0  # seconds that a task may take besides its run time; anything more is a pause
_NOTE = "UPDATE function_tally SET reported = ?, done = ?, failed = ? WHERE program = ? AND function = ?"


@dataclass(frozen=True, slots=True)
class FunctionSummary:
    """The tasks of one function of one program.

    Attributes:
        program: The program's name in the project, with which its jobs' names begin.
        function: "" for jobs that don't name theirs.
        batch: The batch of its first job.
        created, ended: The unix times of its first job's submission, and of the latest end of a job.
        busy: The seconds in which computers have worked on it.
        is_open: Whether its program has more calls than it has told.
    """

    program: str
    function: str
    batch: str
    waiting: int
    running: int
    done: int
    failed: int
    created: float
    ended: float
    busy: float = 0.0
    is_open: bool = False

    @property
    def tasks(self) -> int:
        """The number of its tasks, without cancelled ones."""
        return self.waiting + self.running + self.done + self.failed


@dataclass(frozen=True, slots=True)
class Progress:
    """How far a program is with all its functions. The attributes are as in FunctionSummary."""

    tasks: int = 0
    ended: int = 0
    busy: float = 0.0
    is_open: bool = False


def note(
    db: sqlite3.Connection,
    program: str,
    functions: Mapping[str, FunctionCounts],
    now: float,
    earlier: Collection[str] = (),
) -> None:
    """Record a program's own counts, by the names of its functions.

    Args:
        earlier: The programs whose jobs it has adopted. Its counts replace theirs.
    """
    untold = dict(functions)
    for row in db.execute(_OF_PROGRAMS, (json.dumps([program, *earlier]),)).fetchall():
        key = row["program"], row["function"]
        if row["function"] in functions:
            counts = untold.pop(row["function"], FunctionCounts())  # only the newest row has them
            db.execute(_NOTE, (counts.submitted - counts.cancelled, counts.finished, counts.failed, *key))
            db.execute(_NOTE_TIME, (*key, counts.is_open, now, program))
        elif row["program"] != program:
            db.execute(_NOTE_TIME, (*key, False, 0.0, None))


def expire(db: sqlite3.Connection, jobs: Collection[str] = (), batches: Collection[str] = ()) -> None:
    """Stop believing the programs of the jobs and batches that the owner has cancelled.

    Such a program has often been killed, so only its open jobs count. One that runs soon reports again.
    """
    db.execute(_EXPIRE, {"jobs": json.dumps(list(jobs)), "batches": json.dumps(list(batches))})


def note_work(db: sqlite3.Connection, workunit: int, elapsed: float, sent: float, now: float) -> None:
    """Record that a result of a workunit, sent at this unix time, has come back after running this long."""
    seconds = max(0.0, min(elapsed + _TRANSFERS, now - sent))
    db.execute(_NOTE_BUSY, {"workunit": workunit, "seconds": seconds, "now": now})


def summaries(db: sqlite3.Connection, since: float, now: float) -> list[FunctionSummary]:
    """Return all functions: those with unfinished tasks first, then the newest.

    Args:
        since: The unix time after which a computer must have asked for its tasks to count as running.
    """
    return [summary for summary, _ in with_programs(db, since, now)]


def progress(db: sqlite3.Connection, batches: Collection[str], now: float) -> dict[str, Progress]:
    """Return the progress of each batch's program, or of the later start that continues it."""
    by_program = defaultdict(list)
    for summary, programs in with_programs(db, math.inf, now):
        for program in programs:
            by_program[program].append(summary)
    return {batch: _progress(by_program.get(program_of_batch(batch, by_program), ())) for batch in batches}


def _progress(functions: Sequence[FunctionSummary]) -> Progress:
    if not functions:
        return Progress()
    # Computers may have worked on several functions at once.
    elapsed = max(each.ended for each in functions) - min(each.created for each in functions) + 1
    return Progress(
        tasks=sum(each.tasks for each in functions),
        ended=sum(each.done + each.failed for each in functions),
        busy=min(elapsed, sum(each.busy for each in functions)),
        is_open=any(each.is_open for each in functions),
    )


def program_of_batch(batch: str, programs: Collection[str]) -> str:
    """Return the one of these programs that a batch belongs to; the batch itself if there is none.

    A program's batch has its name. But by URL, each submission is a batch PROGRAM_NUMBER.
    """
    program, _, number = batch.rpartition("_")
    is_submission = batch not in programs and number.isdecimal() and program in programs
    return program if is_submission else batch


def with_programs(
    db: sqlite3.Connection, since: float, now: float
) -> list[tuple[FunctionSummary, list[str]]]:
    """Return the `summaries`, each with the programs whose jobs it counts."""
    rows = db.execute(_FUNCTIONS, {"expiry": now - LEASE_SECONDS}).fetchall()
    gone = sorted({row["program"] for row in rows if row["is_expired"]})
    running = _calls(db, _RUNNING, since=since) if since < math.inf else {}
    left_behind = _calls(db, _OPEN_CALLS, programs=json.dumps(gone)) if gone else {}
    groups = defaultdict(list)
    for row in rows:
        groups[row["shown_as"], row["function"]].append(row)
    functions = [
        (_summary(group, running, left_behind), [row["program"] for row in group])
        for group in groups.values()
    ]
    return sorted(functions, key=lambda each: (each[0].waiting + each[0].running == 0, -each[0].created))


def running_jobs(db: sqlite3.Connection, since: float) -> int:
    """Return the number of jobs that computers are computing; `since` is as for `summaries`."""
    return int(db.execute(_RUNNING_JOBS, {"since": since}).fetchone()[0])


def _calls(db: sqlite3.Connection, query: str, **values: object) -> dict[tuple[str, str], int]:
    """Return the numbers of calls that a query finds, by program and function."""
    return {(row["program"], row["function"]): row["calls"] for row in db.execute(query, values)}


def _summary(
    rows: Sequence[sqlite3.Row],
    running: Mapping[tuple[str, str], int],
    left_behind: Mapping[tuple[str, str], int],
) -> FunctionSummary:
    """Return one function's summary, given its rows for a program and for those that it continues."""
    newest = max(rows, key=lambda row: row["created"])
    keys = [(row["program"], row["function"]) for row in rows]
    tasks, done, failed, busy = (
        sum(row[name] for row in rows) for name in ("tasks", "done", "failed", "busy")
    )
    unfinished = max(0, tasks - done - failed)
    if newest["is_expired"]:
        unfinished = sum(left_behind.get(key, 0) for key in keys)
    computing = min(unfinished, sum(running.get(key, 0) for key in keys))
    return FunctionSummary(
        program=newest["program"],
        function=newest["function"],
        batch=newest["batch"],
        waiting=unfinished - computing,
        running=computing,
        done=done,
        failed=failed,
        created=min(row["created"] for row in rows),
        ended=max(row["ended"] for row in rows),
        busy=busy,
        is_open=bool(newest["is_open"]) and not newest["is_expired"],
    )
