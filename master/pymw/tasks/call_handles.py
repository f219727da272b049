"""The handle that a run saves for a call: its job's name, or JOB:POSITION if it shares that job."""

from __future__ import annotations

from typing import NamedTuple

# `read(handle).job` for the column `handle` of a run's database.
JOB_IN_SQL = "SUBSTR(handle, 1, INSTR(handle || ':', ':') - 1)"
# The only term of a job that has got the lowest priority. A program that needs it again replaces it.
POSTPONED = "postponed"


class CallHandle(NamedTuple):
    """Where a project has a call.

    Attributes:
        job: The project's name for its job, which never has a colon.
        position: That of its value in the job's result; None if the call has its own job.
    """

    job: str
    position: int | None


def write(job: str, position: int) -> str:
    """Return the handle of a call that shares its job."""
    return f"{job}:{position}"


def read(handle: str) -> CallHandle:
    """Take a handle apart. It never fails, because other interfaces may save any string."""
    job, _, position = handle.partition(":")
    return CallHandle(job, int(position) if position.isdecimal() else None)
