"""Ends the jobs of cancelled calls early, and finds out which calls have never begun.

A project cannot take a call out of a job. So the program *recalls* the whole job: the project cancels it if
no computer has it, and otherwise it ends after its running call. Either way its other calls come back, and
those that are still wanted get new jobs.

A Master's future is cancelled at once. An Executor's is cancelled only when its call has come back, because
what the program knows of a job is always some seconds old. Its `cancel()` cannot wait for that, and must keep
its word: if the project's answer does not bring the call back, the call is wanted again.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from dataclasses import dataclass
from weakref import WeakSet

from pymw_worker.stay.messages import BEAT

from pymw.errors import PyMWError
from pymw.future import PENDING, Recall
from pymw.interfaces.base import Interface, Task
from pymw.interfaces.job_table import Job, Stage
from pymw.interfaces.packing.calls_per_job import Group
from pymw.interfaces.packing.job import GroupJob, PackedJob

_JOBS_IN_REQUEST = 200
_GRACE = 2 * BEAT  # seconds in which a worker hears of a recall, and its finished calls arrive
_SUBMISSION_SECONDS = 5.0  # for which `cancel` waits until the project has confirmed a job
_LOOK_SECONDS = 0.005
_OUTAGE_SECONDS = 60.0  # after a failure, in which `cancel` does not wait: thousands more may follow

log = logging.getLogger("pymw")


@dataclass(slots=True)
class _Ending:
    """A job that the project will end after its running call.

    Attributes:
        since: The time.monotonic() of its recall.
        last_call: The position of that call; None until it is known.
    """

    since: float
    last_call: int | None = None


class Recalls:
    """The recalled calls and jobs of one program. Any thread may use it.

    Args:
        wait_again: Puts calls back into their lane, as far as they are `still_wanted`.
    """

    def __init__(self, interface: Interface, wait_again: Callable[[list[Task], Group | None], None]) -> None:
        self._interface = interface
        self._table = interface.job_table
        self._wait_again = wait_again
        self._unwanted = WeakSet[Task]()
        self._begun = WeakSet[Task]()  # in a job that has ended without their values
        self._to_cancel: list[Task] = []
        self._unanswered: dict[Job, None] = {}
        self._ending: dict[Job, _Ending] = {}
        self._outage_end = 0.0

    def __contains__(self, call: Task) -> bool:
        return call in self._unwanted and call not in self._begun

    # Call these with the table's lock held.

    def add_jobs(self, jobs: Iterable[Job]) -> None:
        """Note that these jobs have a call that is no longer wanted."""
        if self._interface.recalls_jobs:
            self._unanswered.update((job, None) for job in jobs if job not in self._ending)

    def note_begun(self, calls: Iterable[Task]) -> None:
        """Note that an Executor can no longer cancel these calls, even while they wait for another job."""
        self._begun.update(calls)

    def still_wanted(self, calls: list[Task]) -> list[Task]:
        """Return those of some calls without a job that need one. Then call `cancel_unbegun`."""
        if not self._unwanted:  # the usual case, and a map may have millions of calls
            return calls
        for call in calls:
            if call in self:
                self._release(call)
        return [call for call in calls if call not in self]

    def _release(self, call: Task) -> None:
        self._table.give_no_job(call)
        if jobs := self._table.jobs_with(call):
            self.add_jobs(jobs)
        else:
            self._to_cancel.append(call)

    def _want_again(self, call: Task) -> None:
        self._unwanted.discard(call)
        own = self._table.job_of(call)
        # The interface still has this task, and must not get it twice. Any other recall may have arrived.
        if own is not None and own.stage in (Stage.MADE, Stage.SUBMITTING):
            self._unanswered.pop(own, None)

    def _has_unwanted_call(self, job: Job) -> bool:
        if isinstance(job.task, PackedJob) and job.task.has_cancelled_submit():
            return True
        return bool(self._unwanted) and any(call in self for call in job.open_calls())

    def _is_open(self, job: Job) -> bool:
        return self._table.job_of(job.task) is job

    # Call these without the lock: they ask the project, or run the program's callbacks.

    def add_call(self, call: Task, when: Recall) -> None:
        """Cancel a call if it is certain never to begin."""
        with self._table.lock:
            if call in self._begun:
                return
            self._unwanted.add(call)
            self._table.give_no_job(call)
            jobs = self._table.jobs_with(call)
            self.add_jobs(jobs)
        waits = when is not Recall.SOON
        if waits and time.monotonic() >= self._outage_end and any(job in self._unanswered for job in jobs):
            self._await_submission(jobs[-1])
            self.send()
        with self._table.lock:
            # A call whose job has just ended has no job either, but it still counts as running.
            is_back = call in self and call._state == PENDING and not self._table.jobs_with(call)
            if not is_back and when is Recall.NOW_OR_NEVER:
                self._want_again(call)
        if is_back:
            call.stop((PENDING,))

    def _await_submission(self, job: Job) -> None:
        end = time.monotonic() + _SUBMISSION_SECONDS
        while job.stage is Stage.SUBMITTING and self._is_open(job):
            if time.monotonic() > end:
                self._outage_end = end + _OUTAGE_SECONDS
                return
            time.sleep(_LOOK_SECONDS)

    def send(self) -> None:
        """Recall the jobs for which that is still to do. If the project is away, they stay for later."""
        if not self._unanswered:
            return
        with self._table.lock:
            self._unanswered = dict.fromkeys(filter(self._is_open, list(self._unanswered)))
            sent = [job for job in list(self._unanswered) if job.stage in (Stage.SENT, Stage.TAKEN)]
            self._empty([job for job in list(self._unanswered) if job.stage is Stage.MADE])
        try:
            for start in range(0, len(sent), _JOBS_IN_REQUEST):
                self._send_together(sent[start : start + _JOBS_IN_REQUEST])
        except PyMWError as error:
            log.info("jobs cannot be recalled now: %s", error)
            self._outage_end = time.monotonic() + _OUTAGE_SECONDS
        self._interface.listener.room_again()
        self.cancel_unbegun()

    def _send_together(self, jobs: list[Job]) -> None:
        unbegun = self._interface.recall_jobs([job.name for job in jobs])
        with self._table.lock:
            self._empty([job for job in jobs if job.name in unbegun])
            for job in jobs:
                self._unanswered.pop(job, None)
                self._ending[job] = _Ending(time.monotonic())

    def take_back(self, jobs: list[Job]) -> None:
        """Take the calls from cancelled jobs, if the news of that has overtaken the answer to a recall."""
        with self._table.lock:
            self._empty([job for job in jobs if job in self._unanswered])
        self._interface.listener.room_again()
        self.cancel_unbegun()

    def _empty(self, jobs: list[Job]) -> None:
        """With the lock: remove jobs that will never run, and let their calls wait again."""
        for job in jobs:
            if not self._table.end(job, "it was recalled before it began"):
                continue
            group = job.task.group if isinstance(job.task, GroupJob) else None
            self._wait_again(job.open_calls(), group)

    def cancel_unbegun(self) -> None:
        """Cancel the unwanted calls that have come back."""
        if not self._to_cancel:
            return
        with self._table.lock:
            calls, self._to_cancel = self._to_cancel, []
        with ExitStack() as stack:  # all of them, whatever a callback of the program raises
            for call in reversed(calls):
                stack.callback(call.stop, (PENDING,))

    def unstopped(self) -> list[Job]:
        """Return the jobs that must be killed, because they are making a cancelled submit, or soon will."""
        with self._table.lock:
            # A job that has replaced another one may have got such calls.
            self.add_jobs(filter(self._has_unwanted_call, self._table.submitted().values()))
            self._ending = {job: each for job, each in list(self._ending.items()) if self._is_open(job)}
            return [job for job, ending in list(self._ending.items()) if _must_be_killed(job, ending)]


def _must_be_killed(job: Job, ending: _Ending) -> bool:
    task = job.task
    is_due = time.monotonic() > ending.since + _GRACE
    if not (is_due and isinstance(task, PackedJob) and task.has_cancelled_submit()):
        return False
    running = task.parts.calls
    if ending.last_call is None:
        ending.last_call = running
    ignores_recall = running > ending.last_call  # as a stored job of PyMW 1.8.0 or earlier does
    return ignores_recall or running not in job.calls
