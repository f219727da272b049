"""Counts the tasks of each program's functions: waiting, running, done and failed.

The project sees jobs, and triggers count them (schema.py). But a job may hold many calls of a map, some of
which fail, and most calls wait in the program. So a running program replaces the counts with its own.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Mapping
from dataclasses import dataclass

from pymw.boinc.protocol.statuses import State
from pymw.tasks.counts import FunctionCounts

from pymw_server.embedded.records import stays
from pymw_server.embedded.records.schema import ACTIVE, program_of

# Whether a result is being computed, as waiting_reasons decides it. It needs the parameter `since`.
IS_RUNNING = f"""
result.state = {State.IN_PROGRESS:d} AND result.{ACTIVE}
AND NOT EXISTS (SELECT 1 FROM suspension WHERE suspension.result = result.id)
AND NOT EXISTS (SELECT 1 FROM postponement WHERE postponement.result = result.id)
AND {stays.SUSPENDED_SINCE} IS NULL
AND (SELECT last_rpc FROM host WHERE host.id = result.host AND paused_since IS NULL) >= :since"""

_RUNNING = f"""
SELECT {program_of("workunit")} AS program, function, sum(calls) AS calls FROM workunit
WHERE id IN (SELECT workunit FROM result INDEXED BY result_active WHERE {IS_RUNNING})
    AND canonical IS NULL AND error_mask = 0
GROUP BY 1, 2"""
_FUNCTIONS = """
SELECT program, function, batch, coalesce(reported, tasks) AS tasks, done, failed, created, ended,
    coalesce(busy, 0) AS busy, coalesce(is_open, 0) AS is_open
FROM function_tally LEFT JOIN function_time USING (program, function)"""
_NOTE_OPEN = """
INSERT INTO function_time (program, function, is_open)
SELECT program, function, ? FROM function_tally WHERE program = ? AND function = ?
ON CONFLICT (program, function) DO UPDATE SET is_open = excluded.is_open"""
# The time since the previous result counts, as far as this result's task was under way in it.
_NOTE_BUSY = f"""
INSERT INTO function_time (program, function, busy, busy_until)
SELECT {program_of("workunit")}, function, :seconds, :now FROM workunit WHERE id = :workunit
ON CONFLICT (program, function) DO UPDATE SET
    busy = busy + max(0, min(:seconds, :now - busy_until)), busy_until = :now"""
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


def note(db: sqlite3.Connection, program: str, functions: Mapping[str, FunctionCounts]) -> None:
    """Record a program's own counts, by the names of its functions."""
    for name, counts in functions.items():
        tasks = counts.submitted - counts.cancelled
        db.execute(_NOTE, (tasks, counts.finished, counts.failed, program, name))
        db.execute(_NOTE_OPEN, (counts.is_open, program, name))


def note_work(db: sqlite3.Connection, workunit: int, elapsed: float, sent: float, now: float) -> None:
    """Record that a result of a workunit, sent at this unix time, has come back after running this long."""
    seconds = max(0.0, min(elapsed + _TRANSFERS, now - sent))
    db.execute(_NOTE_BUSY, {"workunit": workunit, "seconds": seconds, "now": now})


def summaries(db: sqlite3.Connection, since: float) -> list[FunctionSummary]:
    """Return all functions: those with unfinished tasks first, then the newest.

    Args:
        since: The unix time after which a computer must have asked for its tasks to count as running.
    """
    running = {
        (row["program"], row["function"]): row["calls"] for row in db.execute(_RUNNING, {"since": since})
    }
    functions = []
    for row in db.execute(_FUNCTIONS):
        unfinished = max(0, row["tasks"] - row["done"] - row["failed"])
        computing = min(unfinished, running.get((row["program"], row["function"]), 0))
        summary = FunctionSummary(
            program=row["program"],
            function=row["function"],
            batch=row["batch"],
            waiting=unfinished - computing,
            running=computing,
            done=row["done"],
            failed=row["failed"],
            created=row["created"],
            ended=row["ended"],
            busy=row["busy"],
            is_open=bool(row["is_open"]),
        )
        functions.append(summary)
    return sorted(functions, key=lambda each: (each.waiting + each.running == 0, -each.created))
