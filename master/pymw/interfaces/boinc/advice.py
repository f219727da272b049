"""Fits a project's advice about speed to the program: the project cannot see how calls were submitted."""

from __future__ import annotations

from collections.abc import Collection

from pymw.boinc.protocol.abilities import Advice
from pymw.interfaces.base import Task
from pymw.interfaces.packing.job import GroupJob
from pymw.interfaces.packing.submits import is_submit


def topic_of(advice: Advice) -> str:
    """Return what is equal for advice that a program gives only once: its percentages keep changing."""
    return advice.text if advice.cause == Advice.LIMIT else "time"


def fitted(advice: Advice, jobs: Collection[Task]) -> str:
    """Return a project's advice, with the remedies for a loop of submits if most of these jobs are such."""
    alone = [job for job in jobs if is_submit(job) and not isinstance(job, GroupJob)]
    could_share = [job for job in alone if job.options.may_share_job]
    if advice.cause != Advice.OVERHEAD or len(could_share) <= len(jobs) / 2:
        return advice.text
    remedy = "use map"
    if any(job.options.keep_process is None for job in could_share):
        remedy = "set keep_process=True if they may share a process, or use map"
    return f"{advice.text}. The program submits its calls one by one: {remedy}"
