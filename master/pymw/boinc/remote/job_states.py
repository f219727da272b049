"""Remembers the BOINC batch and the state of each of a program's jobs."""

from __future__ import annotations

import threading
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

UNSENT, WORKING, DONE, ERROR = "UNSENT", "IN_PROGRESS", "DONE", "ERROR"  # as in the replies to query_batch2
CANCELLED = "CANCELLED"  # by this program
_RUNNING = (UNSENT, WORKING)


@dataclass
class RemoteBatch:
    """A BOINC batch.

    Attributes:
        name: the batch's name.
        id: its number at the project.
        jobs: names of its jobs.
        job_ids: their numbers at the project, which are fetched when one has ended.
    """

    name: str
    id: int
    jobs: set[str]
    job_ids: dict[str, int] = field(default_factory=dict)


class JobStates:
    """The jobs of a program. Any thread may use it.

    Frequent calls do not slow down as jobs end.
    """

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._batches: dict[str, RemoteBatch] = {}
        self._batch_of: dict[str, RemoteBatch] = {}
        self._status: dict[str, str] = {}
        self._max_nbytes: dict[str, tuple[int, ...]] = {}
        self._running: dict[str, set[str]] = {}  # by batch: the unfinished jobs
        self._unreported: dict[str, None] = {}  # finished jobs, in order
        self._released = Counter[str]()  # by their last state

    def add(self, batch: RemoteBatch, statuses: Mapping[str, str]) -> None:
        """Add a batch and its jobs. Those that `statuses` lacks are UNSENT."""
        with self._lock:
            self._batches[batch.name] = batch
            running = self._running.setdefault(batch.name, set())
            for job in batch.jobs:
                self._batch_of[job] = batch
                if job not in self._status:
                    self._status[job] = UNSENT
                    running.add(job)
                    self._set_status(job, statuses.get(job, UNSENT))

    def limit_outputs(self, max_nbytes: Mapping[str, tuple[int, ...]]) -> None:
        """Set the maximum sizes of these jobs' output files in bytes."""
        with self._lock:
            self._max_nbytes.update(max_nbytes)

    def max_nbytes(self, job: str, number: int) -> int | None:
        """Return the maximum size of a job's output file in bytes; None if unknown."""
        sizes = self._max_nbytes.get(job, ())
        return sizes[number] if number < len(sizes) else None

    def update(self, statuses: Mapping[str, str]) -> None:
        """Update the states from a reply of the project. Jobs that have ended stay unchanged."""
        with self._lock:
            for job, status in statuses.items():
                if self._status.get(job) in _RUNNING:
                    self._set_status(job, status)

    def mark_cancelled(self, jobs: Iterable[str]) -> None:
        """Record that this program has cancelled these jobs."""
        with self._lock:
            for job in jobs:
                if job in self._status:
                    self._set_status(job, CANCELLED)

    def mark_reported(self, job: str) -> bool:
        """Record that a job's end is being reported; return False if it was before, or is forgotten."""
        with self._lock:
            if job not in self._unreported:
                return False
            del self._unreported[job]
            return True

    def status(self, job: str) -> str | None:
        """Return the state of a job; None for an unknown one."""
        return self._status.get(job)

    def batch_of(self, job: str) -> RemoteBatch:
        """Return the batch of a known job."""
        return self._batch_of[job]

    def running(self, jobs: Iterable[str]) -> list[str]:
        """Return the jobs that have not ended."""
        return [job for job in jobs if self._status.get(job) in _RUNNING]

    def unreported(self) -> list[str]:
        """Return the jobs that have ended, but have not been reported."""
        with self._lock:
            return list(self._unreported)

    def running_batches(self) -> list[str]:
        """Return the names of the batches with unfinished jobs."""
        with self._lock:
            return [name for name, jobs in self._running.items() if jobs]

    def running_in(self, batch: str) -> set[str]:
        """Return the unfinished jobs of a batch."""
        with self._lock:
            return set(self._running.get(batch, ()))

    def lose(self, jobs: Iterable[str]) -> None:
        """Forget jobs that the project no longer has."""
        with self._lock:
            for job in jobs:
                self._drop(job)

    def batches_within(self, jobs: Iterable[str]) -> list[RemoteBatch]:
        """Return the batches that have no other jobs left than these."""
        with self._lock:
            counts = Counter(self._batch_of[job].name for job in set(jobs) if job in self._batch_of)
            batches = [self._batches[name] for name in counts]
            return [batch for batch in batches if len(batch.jobs) == counts[batch.name]]

    def release(self, jobs: Iterable[str]) -> None:
        """Forget jobs that the program is done with, but keep them in `counts`."""
        with self._lock:
            for job in jobs:
                if job in self._status:
                    self._released[self._status[job]] += 1
                    self._drop(job)

    def reopen(self, job: str) -> None:
        """Record that a job is unfinished again, because an earlier state of the project was restored."""
        with self._lock:
            self._unreported.pop(job, None)
            self._status[job] = UNSENT
            self._running[self._batch_of[job].name].add(job)

    def forget(self, prefix: str) -> None:
        """Forget the batches whose names begin with this prefix."""
        with self._lock:
            self._released.clear()
            for name in [name for name in self._batches if name.startswith(prefix)]:
                self._running.pop(name)
                for job in self._batches.pop(name).jobs:
                    self._unreported.pop(job, None)
                    for facts in (self._batch_of, self._status, self._max_nbytes):
                        facts.pop(job, None)

    def counts(self) -> dict[str, int]:
        """Return the numbers of jobs that are unsent, in_progress, done and failed."""
        with self._lock:
            counts = Counter(self._status.values()) + self._released
        return {
            "unsent": counts[UNSENT],
            "in_progress": counts[WORKING],
            "done": counts[DONE],
            "failed": counts[ERROR] + counts[CANCELLED],
        }

    def _drop(self, job: str) -> None:
        batch = self._batch_of.pop(job, None)
        if batch is None:
            return
        batch.jobs.discard(job)
        self._running[batch.name].discard(job)
        for facts in (self._unreported, self._status, self._max_nbytes):
            facts.pop(job, None)
        if not batch.jobs:
            del self._batches[batch.name], self._running[batch.name]

    def _set_status(self, job: str, status: str) -> None:
        running = self._running[self._batch_of[job].name]
        if status not in _RUNNING and job in running:
            running.discard(job)
            self._unreported[job] = None
        self._status[job] = status
