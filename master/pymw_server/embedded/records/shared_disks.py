"""Decides which computers get the jobs of calls with the option shared_disk.

A script of `join-script --shared-disk` has its client name PLATFORM among its platforms. That only directs
the jobs: the worker itself checks the permission. If it does not see a program's directory or Python, it
gives the job back, and that result keeps the program's further jobs for this place from the computer.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection

from pymw.boinc.protocol import endings
from pymw.terminal import in_a_line
from pymw_worker.boinc import exit_codes
from pymw_worker.errors import Unloadable

from pymw_server.embedded.validation import transitions
from pymw_server.embedded.validation.causes import Cause

PLATFORM = "pymw-shared-disk"
NEEDED = "a script of `join-script --shared-disk`, on a computer that sees the program's directory and Python"

_PLACE = "json_extract(job, '$.shared_disk')"
# For rows of `result`: whether one was given back, and has the same program and place as :workunit.
_IS_REFUSAL = f"""problem != '' AND cause = '{Cause.UNSHARED.value}'
AND program = (SELECT program FROM result WHERE workunit = :workunit LIMIT 1)
AND (SELECT {_PLACE} FROM workunit WHERE id = result.workunit)
    = (SELECT {_PLACE} FROM workunit WHERE id = :workunit)"""
_REFUSALS_OF = f"SELECT 1 FROM result INDEXED BY result_problem_of_host WHERE host = {{}} AND {_IS_REFUSAL}"
_TAKERS = f"""
SELECT id FROM host
WHERE last_rpc > :since AND instr(platforms, '{PLATFORM}')
    AND NOT EXISTS ({_REFUSALS_OF.format("host.id")})"""
_LAST_REFUSAL = f"""
SELECT problem, domain_name, last_rpc FROM result INDEXED BY result_problem
CROSS JOIN host ON host.id = result.host WHERE {_IS_REFUSAL} ORDER BY result.id DESC LIMIT 1"""


def may_take(db: sqlite3.Connection, host: int, platforms: Collection[str], workunit: int) -> bool:
    """Return whether a computer that names these platforms may get such a workunit."""
    values = {"host": host, "workunit": workunit}
    return PLATFORM in platforms and db.execute(_REFUSALS_OF.format(":host"), values).fetchone() is None


def takers(db: sqlite3.Connection, workunit: int, since: float) -> set[int]:
    """Return the computers that may get such a workunit, of those that have asked since a time."""
    return {row["id"] for row in db.execute(_TAKERS, {"workunit": workunit, "since": since})}


def is_refusal(exit_status: int, stderr: str) -> bool:
    """Return whether a report says that its computer cannot use the shared disk."""
    has_not_loaded = exit_codes.true_status(exit_status, stderr) == exit_codes.INIT_FAILURE
    return has_not_loaded and endings.unloadable_kind(stderr) == Unloadable.UNSHARED


def take_back(db: sqlite3.Connection, result: int, stderr: str, now: float) -> None:
    """Record such a report. It counts as no attempt. Call it in a transaction."""
    values = Cause.UNSHARED.value, endings.cause(exit_codes.INIT_FAILURE, stderr), result
    db.execute("UPDATE result SET cause = ?, problem = ? WHERE id = ?", values)
    transitions.take_back(db, result, now)


def last_refusal(db: sqlite3.Connection, workunit: int, since: float) -> str:
    """Return why a computer does not get such a workunit; "" if that one has gone, and others can run it."""
    row = db.execute(_LAST_REFUSAL, {"workunit": workunit}).fetchone()
    if row is None or (row["last_rpc"] <= since and takers(db, workunit, since)):
        return ""
    return in_a_line(f"{row['domain_name']} gets no calls with shared_disk=True: {row['problem']}")
