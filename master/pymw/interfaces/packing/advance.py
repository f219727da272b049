"""Decides when the calls of a run go to the project in advance, and which of these jobs are made again.

Without a run, a call gets its job only shortly before a computer needs it, so the job's size follows the
latest measurements. In a run the project must have all calls, because the program may go away at any time.
The jobs beyond those that computers need soon are the *reserve*. While the program is there, it replaces the
reserve if the measurements have changed much.
"""

from __future__ import annotations

import math
import time
from collections import OrderedDict, deque
from itertools import islice

from pymw.interfaces.base import Task
from pymw.interfaces.job_table import Job, JobTable, Stage
from pymw.interfaces.packing.calls_per_job import Calls, Group, Limits, fitting

PORTION = 200  # jobs that are made together; the program can stop between two portions

_MEASURING = 2.0  # seconds after the first value: a computer's first calls are slower than the others
_WITHOUT_VALUE = 60.0  # seconds after which the calls count as long
_QUIET = 1.0  # seconds without a new call, after which the waiting ones count as the last
# Jobs in advance leave half of the free disk: a full one takes no results, so no job would ever end.
_SHARE_OF_DISK = 0.5
_UNKNOWN_ROOM = 2 << 30  # bytes that a project is taken to have free if it does not say
# A job is replaced if its size differs from the best one by these factors. Long jobs do more harm.
_TOO_LONG, _TOO_SHORT = 2, 4
_LEAST_PAUSE, _PAUSE_PER_JOB = 2.0, 0.02  # seconds between two reviews: ten times as long as replacing takes
_MOST_REPLACED = 10 * PORTION  # jobs at a time


class Reserve:
    """The jobs of one group that are made in advance. Callers must hold the table's lock.

    Attributes:
        lacks_room: Whether the project's disk was the reason why the last waiting calls got no job.
    """

    def __init__(self, table: JobTable) -> None:
        self.lacks_room = False
        self._table = table
        self._outdated: deque[Job] = deque()
        self._outdated_calls = 0
        self._last_review = 0.0

    def next(self, group: Group, limits: Limits) -> Calls | None:
        """Return the calls for the next job in advance; None if it is too early, or if there is no room."""
        now = time.monotonic()
        if now < min(group.sizes.first_end + _MEASURING, group.made + _WITHOUT_VALUE):
            return None
        free = _UNKNOWN_ROOM if limits.free_bytes is None else limits.free_bytes
        self.lacks_room = group.bytes_in_project() >= _SHARE_OF_DISK * free
        if self.lacks_room:
            return None
        # Jobs shrink towards the end, and the end is not in sight while calls keep arriving.
        is_arriving = now - group.last_call < _QUIET
        if is_arriving and group.size(limits, len(group.lane.waiting)) < group.sizes.largest(limits):
            return None
        return group.first_calls(limits)

    def better(self, group: Group, limits: Limits) -> tuple[list[Job], list[Calls]]:
        """Return a portion of the jobs that should be replaced, and the calls for each of the new ones."""
        if not self._outdated:
            self._review(group, limits)
        waiting = len(group.lane.waiting)
        old, calls = self._take_outdated(group, group.size(limits, self._outdated_calls + waiting))
        calls.sort(key=lambda call: call.submitted)  # the old jobs were dealt
        in_line = OrderedDict.fromkeys(calls, math.inf)
        new = []
        while in_line:
            wave = group.wave(in_line, len(in_line) + self._outdated_calls + waiting, limits)
            for hand in wave.hands:
                job = fitting(((call, math.inf) for call in hand), wave.planned, limits)
                assert job is not None
                new.append(job)
                for call in job.tasks:
                    del in_line[call]
        return old, new

    def _take_outdated(self, group: Group, size: int) -> tuple[list[Job], list[Task]]:
        """Take jobs with enough calls for a portion of new jobs of this size; return these calls, too."""
        old, calls = list[Job](), list[Task]()
        while self._outdated and len(calls) < size * PORTION and len(old) < max(size, _MOST_REPLACED):
            job = self._outdated.popleft()
            self._outdated_calls -= len(job.calls)
            if job in group.lane.untaken and self._may_replace(job):
                old.append(job)
                calls += job.open_calls()
        return old, calls

    def _may_replace(self, job: Job) -> bool:
        return job.stage is Stage.SENT and not self._table.is_needed_later(job)

    def _review(self, group: Group, limits: Limits) -> None:
        """Find the first job of a wrong size. All later ones are outdated too, so that the order is kept."""
        now, lane = time.monotonic(), group.lane
        if not group.sizes.pace.seconds:  # an earlier program has sized these jobs, and knew more
            return
        if now - self._last_review < max(_LEAST_PAUSE, _PAUSE_PER_JOB * len(lane.untaken)):
            return
        self._last_review = now
        reserve = list(filter(self._may_replace, islice(lane.untaken, limits.enough_jobs, None)))
        calls = sum(len(job.calls) for job in reserve)
        self._outdated_calls = 0
        # The last job of a wave has twice its share of the calls that are left, and more by rounding.
        further_calls = len(lane.waiting) + _TOO_LONG * limits.processors
        for position, job in enumerate(reserve):
            size, best = len(job.calls), group.size(limits, calls + further_calls)
            # A job whose arguments have limited its size would not grow, so its plan counts.
            if size >= _TOO_LONG * best or job.size.planned * _TOO_SHORT <= min(best, calls):
                self._outdated, self._outdated_calls = deque(reserve[position:]), calls
                return
            calls -= size
