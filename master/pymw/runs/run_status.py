"""Collects the facts about a run for `pymw runs` and `pymw status`."""

from __future__ import annotations

import contextlib
import json
import sqlite3
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from pymw.errors import RunError
from pymw.runs import live_account, run_folder, saved_doubts, store
from pymw.runs.run_folder import error_context

LATELY = 600.0  # the longest period that counts as "lately"

_COUNTS = "SELECT state, COUNT(*), SUM(handle > ''), MAX(finished), MAX(submitted) FROM newest GROUP BY state"
_BY = """
SELECT {what}, SUM(state = 2), SUM(state = 3), SUM(state < 2), AVG(elapsed), SUM(elapsed), MAX(finished)
    {more}
FROM newest {join} {where} GROUP BY {group} ORDER BY 2 DESC, 1 LIMIT 1000
"""
_FUNCTIONS = _BY.format(
    what="name",
    more=", function",
    join="JOIN functions ON functions.id = function",
    where="",
    group="function",
)
# Runs of earlier versions have both "7" and "computer 7" for a computer with short tasks.
_WORKERS = _BY.format(
    what="CASE WHEN 'computer ' || worker IN (SELECT worker FROM newest) THEN 'computer ' || worker"
    " ELSE worker END",
    more="",
    join="",
    where="WHERE worker IS NOT NULL AND state >= 2",
    group="1",
)
_FAILURES = """
SELECT kind, COUNT(*), endings.message, MIN(tasks.number) FROM newest AS tasks
    JOIN endings ON endings.task = number
WHERE state = 3 GROUP BY kind ORDER BY 2 DESC
"""
_LEFT = f"SELECT COUNT(*) FROM tasks WHERE state = {store.HANDED} AND handle > ''"
_RATES = "SELECT COUNT(*), MIN(submitted) FROM newest WHERE state = 2 AND finished >= ?"


def summary(folder: Path) -> dict[str, Any]:
    """Return a run's name, folder, tasks, finished, failed, running, waiting, earlier, last_change, in_use.

    Raises RunError. These keys need a word:

    * `earlier` counts the tasks of earlier versions of functions, which the other counts exclude.
    * `running` counts the tasks that are being computed, as the program says every few seconds. Without a
      program it counts those that a BOINC project has.
    * `waits` has a line for each reason why the program's tasks wait.
    * `last_change` is a Unix time, or None if nothing has happened.
    """
    with contextlib.closing(store.open_to_read(folder)) as connection, error_context(folder, "read"):
        return _summary(folder, connection)


def _summary(folder: Path, connection: sqlite3.Connection) -> dict[str, Any]:
    rows = connection.execute(_COUNTS).fetchall()
    counts = {state: number for state, number, *_ in rows}
    moments = [moment for row in rows for moment in row[3:] if moment is not None]
    in_use = run_folder.in_use(folder)
    handed = counts.get(store.HANDED, 0)
    running = handed if in_use else sum(left or 0 for state, _, left, *_ in rows if state == store.HANDED)
    live = live_account.read(folder, run_folder.owner(folder).get("pid")) if in_use else None
    if live is not None:
        running = min(running, live.running)
    waiting = counts.get(store.WAITING, 0) + handed - running
    # The program's account is up to three seconds older than the counts.
    waits = live.waits if live is not None and waiting else []
    return {
        "name": folder.name,
        "folder": str(folder),
        "tasks": sum(counts.values()),
        "finished": counts.get(store.FINISHED, 0),
        "failed": counts.get(store.FAILED, 0),
        "running": running,
        "waiting": waiting,
        "waits": waits,
        "earlier": connection.execute("SELECT COUNT(*) FROM tasks").fetchone()[0] - sum(counts.values()),
        "last_change": max(moments, default=None),
        "in_use": in_use,
    }


def left_to_project(folder: Path) -> int:
    """Return for how many tasks `pymw collect` would ask a project now. Raises RunError."""
    with contextlib.closing(store.open_to_read(folder)) as connection, error_context(folder, "read"):
        origin = json.loads(_setting(connection, "interface") or "{}")
        if origin.get("name") != "boinc" or run_folder.in_use(folder):
            return 0
        return int(connection.execute(_LEFT).fetchone()[0])


def summaries(parent: Path) -> list[dict[str, Any]]:
    """Return all runs in a folder, by name; an unreadable one has an "error" instead of counts."""
    runs = []
    if not parent.is_dir():
        raise RunError(
            f"the directory {parent.absolute()} does not exist: no run was created here, so change to the "
            "directory in which your program ran"
        )
    with error_context(parent, "read"):
        folders = sorted(entry for entry in parent.iterdir() if run_folder.is_run(entry))
    for folder in folders:
        try:
            runs.append(summary(folder))
        except RunError as error:
            runs.append({"name": folder.name, "folder": str(folder), "error": str(error)})
    return runs


def status(folder: Path) -> dict[str, Any]:
    """Return a summary with owner, per_minute, per_minute_lately, seconds_left, functions, workers, failures.

    `per_minute` covers the time from the first submission to the last change, and is None if there are too
    few results. `seconds_left` is the working program's estimate; None without one. `needs_program` has the
    calls of maps that are not tasks yet, and the reasons and platforms of a Dependence; it is None unless the
    last program has used a project. `doubts` has the warnings about its values, and `spot_checks` the line
    about these checks, if there were any. Raises RunError.
    """
    with contextlib.closing(store.open_to_read(folder)) as connection, error_context(folder, "read"):
        connection.execute("BEGIN")  # a consistent snapshot
        facts = _summary(folder, connection)
        facts["owner"] = run_folder.owner(folder) if facts["in_use"] else {}
        facts.update(_rates(folder, facts, connection))
        facts["needs_program"] = _needs_program(connection)
        facts["functions"] = [
            {**_part("function", row), "number": number} for *row, number in connection.execute(_FUNCTIONS)
        ]
        facts["workers"] = [_part("worker", row) for row in connection.execute(_WORKERS)]
        facts["failures"] = [
            {"type": kind, "count": number, "example": message, "task": task}
            for kind, number, message, task in connection.execute(_FAILURES)
        ]
        facts["doubts"] = saved_doubts.summary(connection)
        facts["spot_checks"] = _setting(connection, store.SPOT_CHECKS)
    return facts


def _needs_program(connection: sqlite3.Connection) -> dict[str, Any] | None:
    saved = _setting(connection, store.NEEDS_PROGRAM)
    return json.loads(saved) if saved else None


def _setting(connection: sqlite3.Connection, name: str) -> str:
    row = connection.execute("SELECT value FROM settings WHERE name = ?", (name,)).fetchone()
    return str(row[0]) if row else ""


def _rates(folder: Path, facts: dict[str, Any], connection: sqlite3.Connection) -> dict[str, Any]:
    now = time.time()
    since = max(now - LATELY, facts["owner"].get("since", 0.0))
    lately, _ = connection.execute(_RATES, (since,)).fetchone()
    all_time, first = connection.execute(_RATES, (0.0,)).fetchone()
    last = facts["last_change"] or now
    # Not from the first result: a program that returns to a project collects the night's results at once.
    per_minute = 60.0 * all_time / (last - first) if all_time > 1 and last > first else None
    recent = 60.0 * lately / max(now - since, 1.0) if facts["in_use"] else None
    live = live_account.read(folder, facts["owner"].get("pid")) if facts["in_use"] else None
    return {
        "per_minute": per_minute,
        "per_minute_lately": recent,
        "seconds_left": live and live.seconds_left,
    }


def _part(what: str, row: Sequence[Any]) -> dict[str, Any]:
    names = what, "finished", "failed", "unfinished", "seconds_each", "seconds", "last_result"
    return dict(zip(names, row, strict=True))
