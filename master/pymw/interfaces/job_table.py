"""Answers "where is this call?" for an interface whose workers get jobs: one table of calls and jobs.

                wait                  enter                 name            confirm          take
    dispatcher ──────► a Lane's queue ─────► a Job: MADE ───────► SUBMITTING ───────► SENT ───────► TAKEN
                            ▲                         ▲  unname        │                 │  lose
                            └── end, if the job has   └────────────────┘                 └───────► LOST
                                not made the call

The packer, which chooses the calls of each job, and the interface, which submits the jobs, share this table
and keep no record of their own. Its rules:

* A call is in one place: it waits in a lane, or is in one job. Only `_place` moves it.
* A job keeps making the calls that `copy` has moved out of it, and the first ending counts.
* A job's stage changes only in `_set_stage`, which logs the reason at the level DEBUG.
* A job is cancelled when it has lost its last call, and never before. Calls that an earlier program of the
  run has left to it count, although this program may never submit them.
* A job is replaced by `exchange`, after the project has confirmed the new one. So a failure needs no undoing.
"""

from __future__ import annotations

import logging
import math
import threading
import time
from collections import Counter, OrderedDict
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import Any, NamedTuple

from pymw.errors import PyMWError
from pymw.future import Future

Task = Future[Any]

log = logging.getLogger("pymw.jobs")


class Stage(Enum):
    """How far a job is."""

    MADE = auto()  # only the program has it
    SUBMITTING = auto()  # it has a name, which the project may or may not know
    SENT = auto()  # the project has confirmed it
    TAKEN = auto()  # a computer has it
    LOST = auto()  # the project no longer has it, as after a restore


_IN_PROJECT = (Stage.SENT, Stage.TAKEN)


class JobSize(NamedTuple):
    """The size of a job.

    Attributes:
        planned: The calls that it should get; fewer may have been left, or have fitted.
        nbytes: Of its arguments and files, without those that other jobs have too.
    """

    calls: int
    planned: int
    nbytes: int


class Lane:
    """The table's index of the calls that may share jobs. Others read it with the table's lock held.

    Attributes:
        waiting: The calls without a job, in order, each with the most calls that its job may have.
        untaken: The jobs that no computer has taken, oldest first.
        jobs, calls, nbytes: The number of all unfinished jobs, and the sums of their sizes.
        quiet_since: The time.monotonic() since which computers have had jobs, and have ended none.
    """

    def __init__(self) -> None:
        self.waiting: OrderedDict[Task, float] = OrderedDict()
        self.untaken: dict[Job, None] = {}
        self.jobs = self.calls = self.nbytes = 0
        self.quiet_since = math.inf


@dataclass(eq=False, slots=True)
class Job:
    """A row of the table. Only the table changes it.

    Attributes:
        task: The job as its interface gets it: a task that has its own job, or one that the packer has made.
        calls: The tasks that need it, by the position of their values in its result.
        lane: Where these have waited; None for a task that has its own job.
        name: The project's name for it; "" until it is submitted.
        terms: What it was made with, such as options and packages (boinc/terms.py); empty if unknown.
        copied: The tasks that it makes too, although their place is elsewhere, by their positions.
    """

    task: Task
    calls: dict[int, Task]
    lane: Lane | None = None
    size: JobSize = field(default=JobSize(1, 1, 0))
    stage: Stage = Stage.MADE
    name: str = ""
    terms: frozenset[str] = frozenset()
    copied: dict[int, Task] = field(default_factory=dict)

    @classmethod
    def own(cls, task: Task) -> Job:
        """Return the job of a task that shares it with no other."""
        return cls(task, {0: task})

    def open_calls(self) -> list[Task]:
        """Return the calls that this program waits for. It may have left the others to a later one."""
        return [call for call in list(self.calls.values()) if not call.done()]


class _InJob(NamedTuple):
    job: Job
    position: int


class JobTable:
    """The unfinished calls and jobs of one program. Any thread may use it.

    Attributes:
        lock: Hold it to read a lane, or to make several changes at once.
        error: Why the project is unusable; None as long as it is usable.
    """

    def __init__(self) -> None:
        # A map may be garbage-collected by a thread that holds the lock, and then cancels its calls.
        self.lock = threading.RLock()
        self.error: PyMWError | None = None
        self._places: dict[Task, Lane | _InJob] = {}  # by call
        self._originals: dict[Task, dict[Job, int]] = {}  # each copied call's positions in earlier jobs
        self._jobs: dict[Task, Job] = {}  # by Job.task
        self._named: dict[str, Job] = {}
        self._waiting = 0  # calls in lanes
        self._unconfirmed: set[Job] = set()
        self._to_review: dict[Job, None] = {}  # their terms may be out of date
        self._unclaimed = Counter[str]()  # by job: calls of earlier programs that this one has not submitted
        self._cancelled: set[str] = set()  # jobs of which the project has not been told that yet

    # Questions.

    def place_of(self, call: Task) -> Lane | Job | None:
        """Return where a call is; None if it has ended, or has not arrived."""
        place = self._places.get(call)
        return place.job if isinstance(place, _InJob) else place

    def position_of(self, call: Task) -> int:
        """Return the position of a call in its job; 0 if it has no job."""
        place = self._places.get(call)
        return place.position if isinstance(place, _InJob) else 0

    def jobs_with(self, call: Task) -> list[Job]:
        """Return all jobs that may make a call: those from which it was copied, and then its own."""
        with self.lock:
            jobs, place = list(self._originals.get(call, ())), self.place_of(call)
        return [*jobs, place] if isinstance(place, Job) else jobs

    def job_of(self, task: Task) -> Job | None:
        """Return the row of a task that the interface has got as a job; None if it is no longer needed."""
        return self._jobs.get(task)

    def named(self, name: str) -> Job | None:
        """Return the unfinished job with this name."""
        return self._named.get(name)

    def submitted(self, *stages: Stage) -> dict[str, Job]:
        """Return the jobs with a name, by it: all, or only those in some stages."""
        with self.lock:
            return {name: job for name, job in self._named.items() if not stages or job.stage in stages}

    def count_submitted(self) -> int:
        """Return the number of jobs with a name."""
        return len(self._named)

    def count_waiting(self) -> int:
        """Return the number of calls without a job."""
        return self._waiting

    def count_unconfirmed(self) -> int:
        """Return how many calls are in jobs that the project is not known to have with the present terms."""
        with self.lock:
            return sum(len(job.open_calls()) for job in self._unconfirmed | self._to_review.keys())

    def to_review(self) -> list[Job]:
        """Return the jobs whose terms must be compared with the present ones."""
        with self.lock:
            return list(self._to_review)

    def has_unclaimed_calls(self, job: Job) -> bool:
        """Return whether a job makes calls of the run that this program has not submitted."""
        return self._unclaimed[job.name] > 0

    def is_needed_later(self, job: Job) -> bool:
        """Return whether a job would stay in the project if it were replaced, for a later program's calls."""
        return self.has_unclaimed_calls(job) or len(job.open_calls()) < len(job.calls)

    def in_project(self) -> set[str]:
        """Return the jobs that the project may still run: also cancelled ones, until it knows that."""
        with self.lock:
            return {*self._named, *self._cancelled}

    # Changes of calls.

    def wait(self, calls: Iterable[Task], lane: Lane) -> None:
        """Let new calls wait for a job."""
        with self.lock:
            for call in calls:
                self._place(call, lane)

    def wait_again(self, calls: list[Task], lane: Lane, most_calls: float = math.inf) -> None:
        """Put calls that their job has not made before all others, for jobs with at most `most_calls`."""
        with self.lock:
            for call in reversed(calls):
                if not call.done():
                    self._place(call, lane)
                    lane.waiting[call] = most_calls
                    lane.waiting.move_to_end(call, last=False)

    def remove(self, call: Task) -> Job | None:
        """Remove a call that is no longer needed. Return its job if that has no other call."""
        with self.lock:
            self._end_race(call)
            job = self.place_of(call)
            self._place(call, None)
            if not isinstance(job, Job) or job.calls:
                return None
            self._discard(job, "its last call was cancelled")
            return job

    def finish(self, calls: Iterable[Task]) -> None:
        """Remove calls that have ended. Their jobs continue as long as they can be first with another."""
        with self.lock:
            for call in calls:
                job = self.place_of(call)
                if isinstance(job, Job) and job.copied:
                    self._end_race(call)
                    self._place(call, None)
                elif job is not None or call in self._originals:
                    self.remove(call)

    def copy(self, job: Job, calls: list[Task]) -> None:
        """Let some calls of a running job wait for further jobs."""
        assert job.lane is not None
        with self.lock:
            for call in calls:
                position = self.position_of(call)
                job.copied[position] = call
                self._originals.setdefault(call, {})[job] = position
            self.wait_again(calls, job.lane)

    def give_no_job(self, call: Task) -> None:
        """Take a call out of its lane. A copied one returns to the job that may be making it."""
        with self.lock:
            if isinstance(self.place_of(call), Job):
                return
            self._place(call, None)
            if call in self._originals:
                job = next(iter(self._originals[call]))
                position = self._drop_original(call, job)
                del job.copied[position]
                self._place(call, _InJob(job, position))
                call.run(job.task.worker)

    # Changes of jobs.

    def enter(self, job: Job) -> None:
        """Add a new job, and move its calls into it."""
        with self.lock:
            self._jobs[job.task] = job
            if job.lane is not None:
                job.lane.untaken[job] = None
                self._count_size(job, 1)
            for position, call in list(job.calls.items()):
                self._place(call, _InJob(job, position))
            if job.name:
                self._named[job.name] = job
            self._set_stage(job, job.stage, "it is new")

    def name(self, job: Job, name: str, terms: frozenset[str]) -> bool:
        """Record that a job is about to be submitted; return False if it is no longer needed.

        Raises `error` if the project is unusable.
        """
        with self.lock:
            if self.error is not None:  # `fail` has ended the others, and would miss this one
                raise self.error
            if not self._has(job):
                return False
            job.name, job.terms = name, terms
            self._named[name] = job
            self._set_stage(job, Stage.SUBMITTING, "it has got its name")
            return True

    def unname(self, job: Job) -> None:
        """Record that a job's submission has failed. The project may have it all the same."""
        with self.lock:
            self._cancelled.add(job.name)
            if self._has(job):
                del self._named[job.name]
                self._set_stage(job, Stage.MADE, "its submission has failed")
                job.name = ""

    def confirm(self, job: Job, terms: frozenset[str] | None = None) -> None:
        """Record that the project has a job; for an earlier program's, with its terms."""
        with self.lock:
            if terms is not None:
                job.terms = terms
            if not self._has(job):
                self._cancel_if_unneeded(job)
            elif job.stage is Stage.SUBMITTING:
                self._set_stage(job, Stage.SENT, "the project has confirmed it")

    def take(self, job: Job) -> None:
        """Record that a computer has a job."""
        with self.lock:
            if self._has(job):
                self._set_stage(job, Stage.TAKEN, "a computer has taken it")

    def lose(self, job: Job) -> None:
        """Record that the project no longer has a job."""
        with self.lock:
            if self._has(job):
                self._set_stage(job, Stage.LOST, "the project no longer has it")

    def end(self, job: Job, reason: str) -> bool:
        """Remove a job without cancelling it; return False if it had been removed. It keeps its `calls`."""
        with self.lock:
            if not self._has(job):
                return False
            calls = dict(job.calls)
            for call in calls.values():
                self._place(call, None)
            job.calls.update(calls)
            self._remove_row(job, reason)
            return True

    def exchange(
        self, old: Collection[Job], new: Mapping[Job, tuple[str, frozenset[str]]], reason: str
    ) -> None:
        """Move calls from old jobs into new ones, which the project has confirmed with a name and terms."""
        with self.lock:
            replaced = set(old)
            for job, (name, terms) in new.items():
                job.name, job.terms, job.stage = name, terms, Stage.SENT
                for position, call in list(job.calls.items()):
                    if self.place_of(call) not in replaced:  # it was cancelled meanwhile
                        del job.calls[position]
                if job.calls:
                    self.enter(job)
                else:
                    self._cancelled.add(name)
            for job in old:
                if not job.open_calls():
                    self._to_review.pop(job, None)
                if not job.calls and self._named.get(job.name) is job:
                    self._discard(job, reason)

    def request_review(self, jobs: Iterable[Job]) -> None:
        """Note that the terms of these jobs may be out of date."""
        with self.lock:
            self._to_review.update((job, None) for job in jobs if self._has(job) and job.name)

    def finish_review(self, jobs: Iterable[Job]) -> None:
        """Note that these jobs stay as they are."""
        with self.lock:
            for job in jobs:
                self._to_review.pop(job, None)

    def fail(self, error: PyMWError) -> list[Job]:
        """Remove and return all submitted jobs, and refuse new ones, because the project is unusable."""
        with self.lock:
            self.error = error
            jobs = list(self._named.values())
            for job in jobs:
                self.end(job, "the project is unusable")
        return jobs

    # Jobs of earlier programs.

    def expect(self, calls_by_job: Mapping[str, int]) -> None:
        """Note how many calls of the run each job of an earlier program makes."""
        with self.lock:
            self._unclaimed.update(calls_by_job)

    def adopt(self, job: Job, name: str) -> None:
        """Add a job of an earlier program, whose existence the project has still to confirm."""
        with self.lock:
            if (known := self._named.get(name)) is not None:  # this program has left its calls before
                self.end(known, "its calls were submitted again")
            job.name, job.stage = name, Stage.SUBMITTING
            self.enter(job)
            self._note_claimed(job, len(job.calls))

    def claim(self, job: Job, calls: Mapping[int, Task]) -> None:
        """Add further calls that an adopted job makes, by their positions."""
        with self.lock:
            for position, call in calls.items():
                if (left := job.calls.get(position)) is not None:
                    self._place(left, None)
                self._place(call, _InJob(job, position))
            self._note_claimed(job, len(calls))

    # Cancelled jobs. The project is told of all together: a program may cancel thousands at once.

    def add_cancelled(self, names: Iterable[str]) -> None:
        """Note that the project must cancel these jobs."""
        with self.lock:
            self._cancelled.update(names)

    def cancelled(self) -> set[str]:
        """Return the jobs that the project must cancel."""
        with self.lock:
            return set(self._cancelled)

    def remove_cancelled(self, names: Collection[str]) -> None:
        """Note that the project has cancelled these jobs."""
        with self.lock:
            self._cancelled.difference_update(names)

    # Internal methods. Call them with the lock held.

    def _has(self, job: Job) -> bool:
        return self._jobs.get(job.task) is job

    def _place(self, call: Task, place: Lane | _InJob | None) -> None:
        """Move a call; with None, out of the table."""
        before = self._places.pop(call, None)
        if isinstance(before, Lane):
            del before.waiting[call]
            self._waiting -= 1
        elif before is not None:
            del before.job.calls[before.position]
        if isinstance(place, Lane):
            place.waiting[call] = math.inf
            self._waiting += 1
        elif place is not None:
            place.job.calls[place.position] = call
        if place is not None:
            self._places[call] = place

    def _drop_original(self, call: Task, job: Job) -> int:
        """Forget that a call was copied from a job; return its position there."""
        positions = self._originals[call]
        if len(positions) == 1:
            del self._originals[call]
        return positions.pop(job)

    def _end_race(self, call: Task) -> None:
        """Take a call from the jobs from which it was copied."""
        for job, position in self._originals.pop(call, {}).items():
            del job.copied[position]
            if not (job.calls or job.copied):
                self._discard(job, "the copies of its calls have ended")

    def _set_stage(self, job: Job, stage: Stage, reason: str) -> None:
        log.debug("the job %r with %d calls is %s: %s", job.name, len(job.calls), stage.name, reason)
        job.stage = stage
        if stage in _IN_PROJECT:
            self._unconfirmed.discard(job)
        else:
            self._unconfirmed.add(job)
        if stage is Stage.TAKEN and job.lane is not None:
            job.lane.untaken.pop(job, None)
            job.lane.quiet_since = min(job.lane.quiet_since, time.monotonic())

    def _discard(self, job: Job, reason: str) -> None:
        """Remove a job that has lost its last call."""
        self._remove_row(job, reason)
        if job.stage is not Stage.SUBMITTING:  # a project ignores the cancellation of a job that it lacks
            self._cancel_if_unneeded(job)

    def _cancel_if_unneeded(self, job: Job) -> None:
        if job.name and not job.calls and not self.has_unclaimed_calls(job):
            self._cancelled.add(job.name)

    def _remove_row(self, job: Job, reason: str) -> None:
        log.debug("the job %r is removed: %s", job.name, reason)
        if self._has(job):  # a task that has its own job may be in its next one
            del self._jobs[job.task]
        if self._named.get(job.name) is job:
            del self._named[job.name]
        self._unconfirmed.discard(job)
        self._to_review.pop(job, None)
        for call in job.copied.values():
            self._drop_original(call, job)
        if job.lane is not None:
            job.lane.untaken.pop(job, None)
            job.lane.quiet_since = time.monotonic()
            self._count_size(job, -1)

    def _count_size(self, job: Job, sign: int) -> None:
        assert job.lane is not None
        job.lane.jobs += sign
        job.lane.calls += sign * job.size.calls
        job.lane.nbytes += sign * job.size.nbytes

    def _note_claimed(self, job: Job, calls: int) -> None:
        self._to_review[job] = None
        self._unclaimed[job.name] -= calls
        if self._unclaimed[job.name] <= 0:
            del self._unclaimed[job.name]
