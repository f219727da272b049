"""Decides which calls that a program submits one by one may share jobs, as those of a map do.

    futures = [master.submit(simulate, seed) for seed in seeds]        # with keep_process=True

Unlike a map's calls, each has a future with its own output, and the program as it was at its submission.
"""

from __future__ import annotations

from pymw.interfaces.base import Task
from pymw.interfaces.packing.calls_per_job import Calls, Group, Limits, Sizes, fitting
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.command import Command
from pymw.tasks.options import Options

_SHORT = 1.0  # seconds; a longer call gains little from sharing a job


def is_submit(task: Task) -> bool:
    """Return whether a task is a function's call that neither a map nor joblib has submitted."""
    work = task.work
    if work is None:  # an Executor's task drops it when it has ended
        return False
    return not (work.map_name or work.shares_jobs or isinstance(work.function, Command))


def may_share(task: Task) -> bool:
    """Return whether a task is a submit whose options let it share a job, and so perhaps run twice."""
    options = task.options
    if not (options.keep_process and options.may_share_job and is_submit(task)):
        return False
    return not (options.has_effects or options.files or options.live_output or callable(options.agreement))


class SubmitGroup(Group):
    """Submits with equal bundles and options. Each gets a separate job until they have proved short.

    Attributes:
        needs_own_jobs: Whether its calls may report, or one has turned out unfit to share a job.
    """

    def __init__(self, code: CodeBundle, options: Options, sizes: Sizes) -> None:
        super().__init__(code, options, sizes, in_parts=True)
        self.needs_own_jobs = code.may_report

    def filling_seconds(self) -> float:
        """Return 0, because the program may wait for this call before it submits another."""
        return 0.0

    def has_proved_short(self) -> bool:
        """Return whether its calls are short, and reach computers that deliver them one by one."""
        return 0 < self.sizes.pace.seconds < _SHORT and self.sizes.has_had_guest

    def first_calls(self, limits: Limits) -> Calls | None:
        if self.has_proved_short() and not self.needs_own_jobs:
            return super().first_calls(limits)
        return fitting(self.lane.waiting.items(), 1, limits)
