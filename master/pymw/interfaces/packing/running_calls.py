"""Knows which call each job is making, and whether that call is overdue.

A job makes its calls in their order, so the running one is the first that has not come in a part. That is
true as of the job's last heartbeat, which is enough for people and for copies, but not for cancelling.
"""

from __future__ import annotations

import time
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple
from weakref import WeakKeyDictionary

from pymw_worker.stay.messages import BEAT

from pymw import results
from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.interfaces.base import Task
from pymw.interfaces.job_table import Job, JobTable
from pymw.interfaces.packing.job import GroupJob, PackedJob
from pymw.tasks.call_text import call_text

_SILENCE = 3 * BEAT  # seconds without a part that prove nothing
_OVERDUE = 3  # times the usual run time
_MAX_PICKLE = 1 << 16  # bytes of arguments that are read for a call's name


class _Sighting(NamedTuple):
    """The position of a job's running call, and the time.monotonic() at which that was first seen."""

    position: int
    since: float


class RunningCalls:
    """The running calls of one program's jobs. Any thread may ask it."""

    def __init__(self, table: JobTable) -> None:
        self._table = table
        self._sightings: dict[Job, _Sighting] = {}
        self._names: WeakKeyDictionary[Task, str] = WeakKeyDictionary()

    def look(self, taken: Iterable[Job]) -> list[Job]:
        """Note how far the jobs on computers are; return those whose later calls deserve copies."""
        sightings = {}
        for job in taken:
            if (position := _running_position(job)) is None:
                continue
            known = self._sightings.get(job)
            if known is None or known.position != position:
                known = _Sighting(position, time.monotonic())
            sightings[job] = known
        self._sightings = sightings
        return [job for job in sightings if self._is_overdue(job) and _may_copy(job)]

    def is_behind(self, call: Task) -> bool:
        """Return whether a call's job is known to be busy with an earlier one."""
        job = self._table.place_of(call)
        position = _running_position(job) if isinstance(job, Job) else None
        return position is not None and self._table.position_of(call) > position

    def explained(self, call: Task, of_job: Reason) -> Reason:
        """Return the reason of a call, given that of its job."""
        job = self._table.place_of(call)
        if not (isinstance(job, Job) and of_job.is_running) or (position := _running_position(job)) is None:
            return of_job
        if self.is_behind(call):
            running = job.calls.get(position)
            name = "another call" if running is None else self._name(running)
            return Reason("behind", f"it waits in its group behind {name}", is_running=False)
        if self._is_overdue(job):  # its own kind gives it its own line, however many others run
            text = f"{of_job.text}; the call is {self._name(call)}, which takes unusually long"
            return replace(of_job, kind=f"{of_job.kind}-overdue", text=text)
        return replace(of_job, text=f"{of_job.text}; the call is {self._name(call)}")

    def _is_overdue(self, job: Job) -> bool:
        sighting = self._sightings.get(job)
        if sighting is None or sighting.position != _running_position(job):
            return False
        assert isinstance(job.task, GroupJob)
        # Until its first part, the job may be on a computer that returns all values together.
        calls = 1 if sighting.position else job.size.calls
        usual = calls * job.task.group.sizes.pace.seconds
        return bool(time.monotonic() - sighting.since > _SILENCE + _OVERDUE * usual)

    def _name(self, call: Task) -> str:
        if call not in self._names:
            self._names[call] = _name_of(call)
        return self._names[call]


def _running_position(job: Job) -> int | None:
    """Return the position of the call that a job is making; None unless its values arrive one by one."""
    task = job.task
    if not isinstance(task, GroupJob):
        return None
    if isinstance(task, PackedJob) and task.parts.calls:
        return task.parts.calls
    return 0 if task.group.sizes.has_had_guest and not task.group.runs_whole else None


def _may_copy(job: Job) -> bool:
    """Return whether a job has calls to copy, and no others of its function wait for a processor."""
    assert job.lane is not None
    if job.task.options.has_effects or job.lane.waiting or job.lane.untaken:
        return False
    return max(job.calls.copy(), default=0) > (_running_position(job) or 0)


def _name_of(call: Task) -> str:
    work, pickled = call.work, call.call
    if work is None or pickled is None:
        return "one that has just ended"
    if len(pickled) <= _MAX_PICKLE:
        # Unpickling would run the program's code, such as a __del__ that removes a folder.
        with suppress(Exception):
            args, kwargs = results.untrusted_reader()(bytes(pickled))
            return call_text(work.name, args, kwargs)
    return call_text(work.name, (...,))
