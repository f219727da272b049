"""Finds out whether a computer finishes the calls of a function, or fails at one after another.

A streak belongs to one function. Otherwise a program whose calls are too large for every computer would slow
down the whole project, also for its own corrected version.
"""

from __future__ import annotations

import sqlite3
from collections import defaultdict
from dataclasses import dataclass
from itertools import takewhile

from pymw.boinc.protocol.statuses import Outcome
from pymw_worker.boinc.exit_codes import OUT_OF_MEMORY

from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.records.schema import SUCCESS, program_of
from pymw_server.embedded.validation.causes import Cause
from pymw_server.protocol import kills

_LOOKED_AT = 40  # latest problems of a computer; each request for work reads them
_REFUTED = 2  # failures at calls that others finish, after which a computer is unreliable
_NAMED = 10  # computers on the owner's page

# A call that has failed, and that another computer has killed too, says nothing about this one.
_KILLS = f"""
SELECT own.workunit, own.received, own.program, workunit.function, canonical IS NOT NULL AS has_succeeded
FROM (SELECT workunit, received, program, cause FROM result INDEXED BY result_problem_of_host
    WHERE host = :host AND problem != '' ORDER BY id DESC LIMIT {_LOOKED_AT}) AS own
CROSS JOIN workunit ON workunit.id = own.workunit
WHERE own.cause = '{Cause.KILLED.value}' AND NOT (error_mask != 0 AND EXISTS (
    SELECT 1 FROM result WHERE workunit = own.workunit AND host != :host
        AND exit_status = {OUT_OF_MEMORY}))"""
_LAST_SUCCESS = f"""
SELECT received FROM result INDEXED BY result_received CROSS JOIN workunit ON workunit.id = result.workunit
WHERE host = ? AND received >= ? AND {SUCCESS} AND program = ? AND function = ?
ORDER BY received DESC LIMIT 1"""
_IS_PROVEN = f"""
SELECT 1 FROM workunit JOIN run_time
    ON run_time.program = {program_of("workunit")} AND run_time.function = workunit.function
WHERE workunit.id = ? AND run_time.host = ?"""
_REPORTS = f"""
SELECT own.*, workunit.function, canonical IS NOT NULL AS has_succeeded
FROM (SELECT workunit, program, outcome, received FROM result INDEXED BY result_received
    WHERE host = ? AND received IS NOT NULL ORDER BY received DESC LIMIT {_LOOKED_AT}) AS own
CROSS JOIN workunit ON workunit.id = own.workunit WHERE outcome != {Outcome.DIDNT_NEED:d}"""
_KILLERS = f"""
SELECT DISTINCT host FROM (
    SELECT host, cause, received FROM result INDEXED BY result_problem
    WHERE problem != '' ORDER BY id DESC LIMIT 2000)
WHERE cause = '{Cause.KILLED.value}' AND received > ? LIMIT 200"""


@dataclass(frozen=True, slots=True)
class Streak:
    """A computer's kills of several calls of one function, since it has last finished one.

    Attributes:
        kills: Their number, including repeated ones.
        last: The unix time of the latest.
        is_refuted: Whether one of those calls has succeeded, so that the computer is at fault.
    """

    kills: int
    last: float
    is_refuted: bool


def of_kills(db: sqlite3.Connection, host: int) -> dict[tuple[str, str], Streak]:
    """Return a computer's streaks of kills with room, by program and function."""
    by_function = defaultdict[tuple[str, str], list[sqlite3.Row]](list)
    for row in db.execute(_KILLS, {"host": host}):
        by_function[row["program"], row["function"]].append(row)
    streaks = {}
    for function, rows in by_function.items():
        if len(rows) < kills.SEVERAL:
            continue
        first = min(row["received"] for row in rows)
        success = db.execute(_LAST_SUCCESS, (host, first, *function)).fetchone()
        since = [row for row in rows if success is None or row["received"] > success["received"]]
        if len({row["workunit"] for row in since}) >= kills.SEVERAL:
            last = max(row["received"] for row in since)
            streaks[function] = Streak(len(since), last, any(row["has_succeeded"] for row in since))
    return streaks


def killers(db: sqlite3.Connection, now: float) -> list[int]:
    """Return the ids of some computers that have a streak, and have killed a call lately."""
    hosts = sorted(row["host"] for row in db.execute(_KILLERS, (now - kills.PATIENCE,)))
    return [host for host in hosts if of_kills(db, host)][:_NAMED]


def is_proven(db: sqlite3.Connection, workunit: int, host: int) -> bool:
    """Return whether a computer has finished calls of a workunit's function."""
    return db.execute(_IS_PROVEN, (workunit, host)).fetchone() is not None


def is_credible(db: sqlite3.Connection, workunit: int, host: int) -> bool:
    """Return whether a computer is proven for a workunit, and has not failed at several since a success."""
    if not is_proven(db, workunit, host):
        return False
    return len({row["workunit"] for row in _failures_in_a_row(db, host)}) < kills.SEVERAL


def is_unreliable(db: sqlite3.Connection, host: Host, program: str, function: str, now: float) -> bool:
    """Return whether a computer has lately done nothing but fail at calls which others have finished."""
    if not host.has_just_failed:
        return False
    refuted = [
        row
        for row in _failures_in_a_row(db, host.id)
        if row["has_succeeded"] and (row["program"], row["function"]) == (program, function)
    ]
    return len(refuted) >= _REFUTED and now - refuted[0]["received"] < kills.PATIENCE


def _failures_in_a_row(db: sqlite3.Connection, host: int) -> list[sqlite3.Row]:
    """Return the rows of _REPORTS since a computer's last success, the latest first."""
    return list(takewhile(lambda row: row["outcome"] != Outcome.SUCCESS, db.execute(_REPORTS, (host,))))
