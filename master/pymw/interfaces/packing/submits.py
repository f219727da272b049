"""Decides which calls that a program submits one by one may share jobs, as those of a map do.

    futures = [master.submit(simulate, seed) for seed in seeds]        # with keep_process=True

Unlike a map's calls, each has a future with its own output, and the program as it was at its submission.
"""

from __future__ import annotations

from collections.abc import Callable
from weakref import WeakKeyDictionary, WeakValueDictionary

from pymw_worker.formats import bundle

from pymw.interfaces.base import Task
from pymw.interfaces.packing.calls_per_job import Calls, Group, Limits, Sizes, fitting
from pymw.programs.bundles import older_workers
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.command import Command
from pymw.programs.user_function import UserFunction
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
        self.needs_own_jobs = older_workers.has_stand_ins(bundle.read(code.data).function())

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


class SubmitGroups:
    """The groups of one program's submits. Callers must hold the table's lock.

    A loop that changes a global variable has a bundle for each call. So a group lives only while its calls
    wait or are in jobs, or while it is the latest of its function.
    """

    def __init__(self) -> None:
        self._known: WeakValueDictionary[tuple[str, Options], SubmitGroup] = WeakValueDictionary()
        self._latest: WeakKeyDictionary[UserFunction, SubmitGroup] = WeakKeyDictionary()
        self._waiting: dict[SubmitGroup, None] = {}

    def of(self, task: Task, sizes_of: Callable[[str], Sizes]) -> SubmitGroup:
        """Return the group of a task. The digest of its bundle covers variables and settings."""
        code = task.bundle
        assert code is not None
        key = code.digest, task.options
        group = self._known.get(key)
        if group is None:
            group = self._known[key] = SubmitGroup(code, task.options, sizes_of(code.unbound_digest))
        self._latest[task.work] = group
        return group

    def note_waiting(self, group: Group) -> None:
        """Record that calls have entered the lane of a group, which may be a map's."""
        if isinstance(group, SubmitGroup):
            self._waiting[group] = None

    def waiting(self) -> list[SubmitGroup]:
        """Return the groups with calls that wait for a job."""
        self._waiting = {group: None for group in self._waiting if group.lane.waiting}
        return list(self._waiting)
