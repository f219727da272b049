"""Finds out how a computer has done with the jobs of one program. BOINC's tables do not name functions."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.statuses import Outcome
from pymw_worker.boinc.exit_codes import STATED, STATED_WITHIN

from pymw_server.protocol import kills

Rows = Callable[[str, Sequence[Any]], list[tuple[Any, ...]]]

# The computer of a result `r`. Once it may have the job again, its number is in the column for applications.
HOST = "IF(r.hostid <> 0, r.hostid, CAST(r.opaque AS SIGNED))"


def states_failure(result: str) -> str:
    """Return the SQL for whether a row of `result` is a failure that its worker has reported as a success."""
    end = f"RIGHT(COALESCE({result}.stderr_out, ''), {STATED_WITHIN})"
    return f"LOCATE(CONCAT(CHAR(10), '{STATED}'), {end})"


def is_success(result: str) -> str:
    """Return the SQL for whether a row of `result` is a true success."""
    return f"({result}.outcome = {Outcome.SUCCESS:d} AND NOT {states_failure(result)})"


_OF_PROGRAM = "r.name LIKE %s ESCAPE '|'"
_HAS_FAILED = f"r.outcome = {Outcome.CLIENT_ERROR:d} AND {states_failure('r')}"
_LAST_SUCCESS = f"""
    SELECT r.received_time FROM result r WHERE r.hostid = %s AND {_OF_PROGRAM} AND {is_success("r")}
    ORDER BY r.id DESC LIMIT 1"""
_FAILED_JOBS = f"""
    SELECT DISTINCT r.workunitid FROM result r
    WHERE r.hostid IN (0, %s) AND {HOST} = %s AND {_OF_PROGRAM} AND {_HAS_FAILED} AND r.received_time > %s
    LIMIT {kills.SEVERAL}"""
_DONE_ELSEWHERE = f"""
    SELECT 1 FROM result r JOIN result other ON other.workunitid = r.workunitid
    WHERE r.hostid = %s AND {_OF_PROGRAM} AND {_HAS_FAILED} AND r.received_time > %s
    AND {is_success("other")} LIMIT 1"""
_FIRST_SUBMISSION = "SELECT MIN(create_time) FROM workunit WHERE name LIKE %s ESCAPE '|'"


def first_submission(rows: Rows, job: str) -> float:
    """Return the unix time at which the program of a job has submitted its first. Raises ProjectError."""
    ((created,),) = rows(_FIRST_SUBMISSION, (_names_like(job),))
    return float(created or 0)


def _names_like(job: str) -> str:
    return batch_of(job).replace("_", "|_") + "|_%"


class TrackRecord:
    """A computer's results for the program of a job. All methods raise ProjectError."""

    def __init__(self, rows: Rows, host: int, job: str) -> None:
        self._rows = rows
        self._host = host
        self._names = _names_like(job)
        successes = rows(_LAST_SUCCESS, (host, self._names))
        self.is_proven = bool(successes)
        self._last_success = successes[0][0] if successes else -1

    def is_on_streak(self) -> bool:
        """Return whether it has failed at several jobs since its last success."""
        arguments = (self._host, self._host, self._names, self._last_success)
        return len(self._rows(_FAILED_JOBS, arguments)) >= kills.SEVERAL

    def is_refuted(self) -> bool:
        """Return whether one of the jobs at which it has failed since then has succeeded."""
        return bool(self._rows(_DONE_ELSEWHERE, (self._host, self._names, self._last_success)))
