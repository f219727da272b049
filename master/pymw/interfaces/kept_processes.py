"""Decides which tasks the volunteers' worker may run in a process that an earlier job has left."""

from __future__ import annotations

from pymw.interfaces.base import Task


def may_keep_process(task: Task, combines_calls: bool) -> bool:
    """Return whether a task's job may share a process with the other jobs of its bundle.

    By default that holds for calls that may share a job anyway: a program cannot choose which of them do, so
    it cannot tell the difference.

    Args:
        task: The task, or the job with several calls.
        combines_calls: Whether the interface puts several calls of a map into one job.
    """
    options = task.options
    is_retry = task.attempts - task.repairs > 1  # it may have failed because of what other calls have left
    if options.fresh or is_retry:
        return False
    if options.keep_process is not None:
        return options.keep_process
    return combines_calls and task.work.shares_jobs and options.may_share_job
