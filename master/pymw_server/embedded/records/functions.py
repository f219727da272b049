"""Counts the tasks of each program's functions: waiting, running, done and failed.

The project sees jobs, and triggers count them (triggers.py). But a job may hold many calls of a map, some of
which fail or come in parts, and most calls wait in the program. So while a program runs, only its own report
counts: adding a job that has just ended would count its delivered calls twice. Once the program is away, the
jobs that have ended since are added, within its total. The last report outlasts the jobs for a while.

The calls that wait in a program end with it. If it is started again with its run, the new program counts the
jobs that it has adopted, and both are shown as one.

Every number of tasks on a page or in `status` comes from _FUNCTIONS. Other counts are of jobs (tallies.py).
"""

from __future__ import annotations

import json
import math
import sqlite3
from collections import Counter, defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from pymw.boinc.protocol.statuses import State
from pymw.tasks.counts import FunctionCounts

from pymw_server.embedded.records import database, stays
from pymw_server.embedded.records.programs import LEASE_SECONDS
from pymw_server.embedded.records.schema import ACTIVE, DAY, HAS_OPEN_PARTS, program_of

# Whether a result is being computed, as waiting_causes decides it. It needs the parameter `since`.
IS_RUNNING = f"""
result.state = {State.IN_PROGRESS:d} AND result.{ACTIVE}
AND NOT EXISTS (SELECT 1 FROM pause WHERE pause.result = result.id)
AND NOT EXISTS (SELECT 1 FROM undelivered WHERE undelivered.result = result.id)
AND {stays.SUSPENDED_SINCE} IS NULL
AND (SELECT last_rpc FROM host WHERE host.id = result.host AND paused_since IS NULL) >= :since"""

_RUNNING = f"""
SELECT {program_of("workunit")} AS program, function, sum(calls - delivered) AS calls FROM workunit
WHERE id IN (SELECT workunit FROM result INDEXED BY result_active WHERE {IS_RUNNING})
    AND canonical IS NULL AND error_mask = 0
GROUP BY 1, 2"""
_RUNNING_JOBS = f"""
SELECT count(*) FROM workunit
WHERE id IN (SELECT workunit FROM result INDEXED BY result_active WHERE {IS_RUNNING})
    AND canonical IS NULL AND error_mask = 0"""
_IS_OVER = """NOT EXISTS (
    SELECT 1 FROM function_tally WHERE program = report.program AND function = report.function)"""
# A report sets `done` and `failed` of function_tally, and triggers add the jobs that end after it.
_FUNCTIONS = f"""
SELECT program, function, tally.batch, tally.created, ended, coalesce(reported, tasks) AS tasks,
    coalesce(report.done, tally.done) AS done, coalesce(report.failed, tally.failed) AS failed,
    coalesce(tally.done - report.done, 0) AS done_since,
    coalesce(tally.failed - report.failed, 0) AS failed_since,
    coalesce(max(0, tasks - sent), 0) AS sent_since,
    coalesce(chunksize, 1) AS chunksize, coalesce(causes, '{{}}') AS causes,
    coalesce(busy, 0) AS busy, coalesce(is_open, 0) AS is_open, coalesce(successor, program) AS shown_as,
    reported IS NOT NULL AND coalesce(function_time.noted, ended) < :expiry AS is_expired, 0 AS is_over
FROM function_tally AS tally LEFT JOIN function_time USING (program, function)
    LEFT JOIN function_report AS report USING (program, function)
UNION ALL
SELECT program, function, batch, created, noted, done + failed, done, failed, 0, 0, 0, 1, causes, 0, 0,
    program, 0, 1
FROM function_report AS report WHERE {_IS_OVER} AND done + failed > 0"""
_OPEN_CALLS = f"""
SELECT {program_of("workunit")} AS program, function, sum(calls - delivered) AS calls FROM workunit
WHERE id IN (
    SELECT workunit FROM result INDEXED BY result_turn WHERE state = {State.UNSENT:d} AND card IN ('', '*')
        AND program IN (SELECT value FROM json_each(:programs))
    UNION SELECT workunit FROM result INDEXED BY result_deadline WHERE state = {State.IN_PROGRESS:d}
        AND program IN (SELECT value FROM json_each(:programs))
) AND canonical IS NULL AND error_mask = 0 GROUP BY 1, 2"""
_DELIVERED = f"""
SELECT {program_of("workunit")} AS program, function, sum(delivered) AS calls
FROM workunit INDEXED BY workunit_in_parts WHERE {HAS_OPEN_PARTS} GROUP BY 1, 2"""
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
_KEEP_REPORT = """
INSERT OR REPLACE INTO function_report
SELECT program, function, batch, created, ?, done, failed, ?, tasks, ? FROM function_tally
WHERE program = ? AND function = ?"""
_KEPT_REPORTS = 20  # of programs that are over, with failures and without
_KEPT_DAYS = 7
_FORGET_REPORTS = f"""
DELETE FROM function_report WHERE (program, function) IN (
    SELECT program, function FROM (
        SELECT program, function, noted,
            row_number() OVER (PARTITION BY failed > 0 ORDER BY noted DESC) AS place
        FROM function_report AS report WHERE {_IS_OVER})
    WHERE place > {_KEPT_REPORTS} OR noted < ?)"""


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
        is_over: Whether its program has ended, and its jobs are gone.
        causes: How many tasks have failed, by a line about their error, as far as its program has told.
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
    is_over: bool = False
    causes: Mapping[str, int] = field(default_factory=dict)

    @property
    def tasks(self) -> int:
        """The number of its tasks, without cancelled ones."""
        return self.waiting + self.running + self.done + self.failed


@dataclass(frozen=True, slots=True)
class Progress:
    """How far a program is with all its functions. The attributes are as in FunctionSummary."""

    tasks: int = 0
    done: int = 0
    failed: int = 0
    busy: float = 0.0
    is_open: bool = False

    @property
    def ended(self) -> int:
        """The number of its tasks that are done or have failed."""
        return self.done + self.failed


class _OpenCalls(NamedTuple):
    """The calls in unfinished jobs, by program and function. The last two are for programs that are away."""

    running: Mapping[tuple[str, str], int]
    left_behind: Mapping[tuple[str, str], int]
    delivered: Mapping[tuple[str, str], int]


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
            db.execute(_KEEP_REPORT, (now, counts.chunksize, json.dumps(counts.causes), *key))
            db.execute(_NOTE_TIME, (*key, counts.is_open, now, program))
        elif row["program"] != program:
            db.execute(_NOTE_TIME, (*key, False, 0.0, None))


def forget(db: sqlite3.Connection, now: float) -> None:
    """Remove the counts of programs that are over, except the latest."""
    db.execute(_FORGET_REPORTS, (now - _KEPT_DAYS * DAY,))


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
        done=sum(each.done for each in functions),
        failed=sum(each.failed for each in functions),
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
    with database.snapshot(db):
        rows = db.execute(_FUNCTIONS, {"expiry": now - LEASE_SECONDS}).fetchall()
        gone = sorted({row["program"] for row in rows if row["is_expired"]})
        jobs = _OpenCalls(
            running=_calls(db, _RUNNING, since=since) if since < math.inf else {},
            left_behind=_calls(db, _OPEN_CALLS, programs=json.dumps(gone)) if gone else {},
            delivered=_calls(db, _DELIVERED) if gone else {},
        )
    groups = defaultdict(list)
    for row in rows:
        groups[row["shown_as"], row["function"]].append(row)
    functions = [(_summary(group, jobs), [row["program"] for row in group]) for group in groups.values()]
    return sorted(functions, key=lambda each: (each[0].waiting + each[0].running == 0, -each[0].created))


def running_jobs(db: sqlite3.Connection, since: float) -> int:
    """Return the number of jobs that computers are computing; `since` is as for `summaries`."""
    return int(db.execute(_RUNNING_JOBS, {"since": since}).fetchone()[0])


def _calls(db: sqlite3.Connection, query: str, **values: object) -> dict[tuple[str, str], int]:
    """Return the numbers of calls that a query finds, by program and function."""
    return {(row["program"], row["function"]): row["calls"] for row in db.execute(query, values)}


def _summary(rows: Sequence[sqlite3.Row], jobs: _OpenCalls) -> FunctionSummary:
    """Return one function's summary, given its rows for a program and for those that it continues."""

    def total(column: str) -> Any:
        return sum(row[column] for row in rows)

    def in_jobs(calls: Mapping[tuple[str, str], int]) -> int:
        return chunksize * sum(calls.get((row["program"], row["function"]), 0) for row in rows)

    newest = max(rows, key=lambda row: row["created"])
    chunksize: int = max(row["chunksize"] for row in rows)
    done, failed = total("done"), total("failed")
    unfinished = max(0, total("tasks") - done - failed)
    if newest["is_expired"]:
        # Jobs may repeat calls that the program has counted, so each step takes only from what is left.
        uncounted = unfinished + chunksize * total("sent_since")
        unfinished = min(uncounted, in_jobs(jobs.left_behind))
        newly_failed = min(uncounted - unfinished, chunksize * total("failed_since"))
        newly_done = chunksize * total("done_since") + in_jobs(jobs.delivered)
        done += min(uncounted - unfinished - newly_failed, newly_done)
        failed += newly_failed
    computing = min(unfinished, in_jobs(jobs.running))
    causes = sum((Counter(json.loads(row["causes"])) for row in rows), Counter[str]())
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
        busy=total("busy"),
        is_open=bool(newest["is_open"]) and not newest["is_expired"],
        is_over=bool(newest["is_over"]),
        causes=dict(causes.most_common()),
    )
