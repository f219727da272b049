"""Fits a project's advice about speed to the program: the project cannot see how calls were submitted."""

from __future__ import annotations

from collections.abc import Collection

from pymw_packager.project_paths import SETTINGS

from pymw.interfaces.base import Task
from pymw.interfaces.packing.job import GroupJob
from pymw.interfaces.packing.submits import is_submit

# Begins the remedy for jobs that cost more than their calls (pymw_server/embedded/records/time_shares.py).
_FOR_OVERHEAD = "Give each call more work"
_OF_OLDER_SERVERS = "Submit many calls with map, give each call more work"


def topic_of(advice: str) -> str:
    """Return what is equal for advice that a program gives only once: its percentages keep changing."""
    return advice if SETTINGS in advice else "time"


def fitted(advice: str, jobs: Collection[Task]) -> str:
    """Return a project's advice, with the remedies for a loop of submits if most of these jobs are such."""
    advice = advice.replace(_OF_OLDER_SERVERS, _FOR_OVERHEAD)
    alone = [job for job in jobs if is_submit(job) and not isinstance(job, GroupJob)]
    could_share = [job for job in alone if job.options.may_share_job]
    if _FOR_OVERHEAD not in advice or len(could_share) <= len(jobs) / 2:
        return advice
    remedy = "use map"
    if any(job.options.keep_process is None for job in could_share):
        remedy = "set keep_process=True if they may share a process, or use map"
    return f"{advice}. The program submits its calls one by one: {remedy}"
