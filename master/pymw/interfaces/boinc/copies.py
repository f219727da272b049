"""Copies the overdue jobs at the end of a program's work, so that no computer of a stock server holds it up.

An embedded project does that itself, and better. A stock server tells a program only whether a job was sent,
and by URL it can be given nothing but new workunits. So a copy is another workunit for the same task, with
the same quorum. The first one that succeeds counts, and the others are cancelled. A copy has no priority:
with batch acceleration, only computers that BOINC rates as quick would get it.

A client takes all jobs that wait, even if it is suspended or has hours of work. So copies are offered a few
at a time, for as long as a computer seems to have room, and one that is overdue itself is replaced.
"""

from __future__ import annotations

import logging
import threading
import time
from collections import defaultdict, deque
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field, replace

from pymw_worker.boinc.exit_codes import stated_kill

from pymw.boinc.protocol.backend import Backend, FinishedJob, Job
from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.errors import PyMWError
from pymw.interfaces.base import Task
from pymw.interfaces.packing.job import PackedJob

_RECENT = 20  # finished jobs of a function whose times count
_SLACK = 60.0  # seconds: clients take that long to download, start and report even the shortest job
_ON_OFFER = 2  # unsent copies, besides one for each computer with room
_AT_ONCE = 100  # copies; their arguments are in memory together
_PAUSE = 60.0  # seconds after a failure to submit

log = logging.getLogger("pymw")


class _Times:
    """How long the finished jobs of one function have taken, in seconds."""

    def __init__(self) -> None:
        self.calls = 0
        self._seconds = 0.0
        self._runs: deque[float] = deque(maxlen=_RECENT)
        self._waits: deque[float] = deque(maxlen=_RECENT)  # on their computers, but not running

    def note(self, calls: int, run: float, wait: float) -> None:
        self.calls += calls
        self._seconds += run
        self._runs.append(run)
        self._waits.append(wait)

    def run(self, calls: int, estimate: float) -> float:
        """Return how long a job may run. `estimate` is the user's for one call, or 0."""
        return max(calls * self._seconds / self.calls, calls * estimate, *self._runs)

    def shortest_wait(self) -> float:
        """Return how long a copy would wait on the computer with the shortest queue."""
        return min(self._waits)


@dataclass
class _Race:
    """The jobs of one task.

    Attributes:
        taken: by the name of each unfinished one, when it was first seen on a computer; None: not yet.
        copies: how many were made.
    """

    taken: dict[str, float | None] = field(default_factory=dict)
    copies: int = 0


class Copies:
    """The copies of one program's jobs. The interface knows only the originals. Any thread may use it."""

    def __init__(self, backend: Backend, make: Callable[[Task], Job | None]) -> None:
        """`make` returns a job with a new name for a task; None if there cannot be one now."""
        self._backend = backend
        self._make = make
        self._lock = threading.Lock()
        self._races: dict[str, _Race] = {}  # by the original
        self._originals: dict[str, str] = {}  # by the copy
        self._losers: list[str] = []
        self._times = defaultdict[str, _Times](_Times)  # by function
        self._idle_from: dict[str, float] = {}  # by computer: when it seems to have run out of jobs
        self._next_try = 0.0

    def note_earlier(self, call_seconds: Mapping[str, float]) -> None:
        """Learn the run times that a run has saved, by function: only its overdue jobs may be left."""
        with self._lock:
            for function, seconds in call_seconds.items():
                self._times[function].note(1, seconds, 0.0)

    def look(self, tasks: Mapping[str, Task], most: int) -> None:
        """Keep up to `most` copies of overdue jobs. `tasks` has all unfinished ones by their originals.

        Raises PyMWError.
        """
        now = time.monotonic()
        self._follow(tasks, now)
        with self._lock:
            races = list(self._races.items())
            overdue = self._overdue(tasks, most)
        # A copy must not take the computer that a first attempt is waiting for.
        if not overdue or len(races) < len(tasks) or now < self._next_try:
            return
        wanted = overdue[: self._room(now)]
        originals = [name for name, race in races if name in race.taken]
        if wanted and len(self._backend.working(originals)) == len(originals):
            self._submit({name: tasks[name] for name in wanted}, most)

    def originals(self, jobs: Iterable[FinishedJob]) -> list[str]:
        """Return the names by which the interface knows these jobs."""
        with self._lock:
            return [self._originals.get(job.name, job.name) for job in jobs]

    def settle(self, jobs: Iterable[FinishedJob], tasks: Mapping[str, Task]) -> list[FinishedJob]:
        """Return the ends that decide their tasks, with the names of the originals."""
        decisive: dict[str, FinishedJob] = {}
        with self._lock:
            for job in jobs:
                original = self._originals.get(job.name, job.name)
                if original not in tasks or original in decisive:
                    continue
                race = self._races.setdefault(original, _Race())
                taken = race.taken.pop(job.name, None)
                self._originals.pop(job.name, None)
                if job.result is not None:
                    self._note_times(tasks[original], job, taken, is_copy=job.name != original)
                elif _waits_for_others(race, job, original):
                    continue
                self._end(original)
                decisive[original] = replace(job, name=original)
        return list(decisive.values())

    def take_losers(self) -> list[str]:
        """Return the jobs that should be cancelled, once."""
        with self._lock:
            losers, self._losers = self._losers, []
        return losers

    def unfinished(self) -> list[str]:
        """Return the copies that have not ended. A later program would not know them."""
        with self._lock:
            return list(self._originals)

    def explained(self, name: str, reason: Reason) -> Reason:
        """Add to the reason why an original has not ended."""
        race = self._races.get(name)
        if race is None or not race.copies:
            return reason
        return replace(reason, text=f"{reason.text}; it is overdue, so another computer may take a copy")

    def _follow(self, tasks: Mapping[str, Task], now: float) -> None:
        """Record which jobs computers have taken, and forget those that are gone."""
        copies = self.unfinished()
        working: Collection[str] = self._backend.working(copies) if copies else ()
        lost = self._backend.lost(copies) if copies else set()
        with self._lock:
            for original in self._races.keys() - tasks.keys():
                self._end(original)
            for name, task in tasks.items():
                if task.running() and name not in self._races:
                    self._races[name] = _Race({name: now})
            for copy, original in list(self._originals.items()):
                race = self._races[original]
                if copy in lost:
                    self._drop(copy)
                elif copy in working and race.taken[copy] is None:
                    race.taken[copy] = now

    def _room(self, now: float) -> int:
        """Return how many more copies should be on offer."""
        # Only the project knows of a computer that has got nothing, because others have taken all jobs.
        without_jobs = self._backend.idle_computers()
        with self._lock:
            with_room = sum(since <= now for since in self._idle_from.values())
            copies = self._originals.items()
            unsent = sum(self._races[original].taken[copy] is None for copy, original in copies)
        idle = max(without_jobs, with_room)
        return max(0, min(_AT_ONCE, _ON_OFFER + idle) - unsent) if idle > 0 else 0

    def _overdue(self, tasks: Mapping[str, Task], most: int) -> list[str]:
        """Return the overdue jobs, in the order in which they should get copies."""
        if most < 1:
            return []
        # Clients start their oldest jobs first, so the copy of a new one is least likely to be wasted.
        overdue = [
            name for name, race in reversed(self._races.items()) if self._is_due(race, tasks[name], most)
        ]
        overdue.sort(key=lambda name: self._races[name].copies)
        return overdue

    def _is_due(self, race: _Race, task: Task, most: int) -> bool:
        """Return whether all jobs of a task are overdue on their computers."""
        times = self._times.get(task.work.name)
        if times is None or task.options.has_effects:
            return False
        patience = 2 * times.run(_calls(task), task.options.seconds or 0.0) + _SLACK
        if not race.copies:
            patience += times.shortest_wait()
        # The task may simply be long, so each replacement gets twice the time of the last.
        patience *= 2 ** max(0, race.copies - most)
        latest = time.monotonic() - patience
        return all(since is not None and since < latest for since in race.taken.values())

    def _submit(self, tasks: Mapping[str, Task], most: int) -> None:
        jobs: list[Job] = []
        try:
            for original, task in tasks.items():
                if (job := self._make(task)) is not None and self._enter(job.name, original, most):
                    jobs.append(job)
            if jobs:
                self._backend.submit(jobs, batch_of(jobs[0].name))
        except (PyMWError, OSError) as error:
            log.info("overdue jobs cannot be copied now: %s", error)
            self._next_try = time.monotonic() + _PAUSE
            with self._lock:
                for job in jobs:
                    self._drop(job.name)

    def _enter(self, copy: str, original: str, most: int) -> bool:
        """Record a copy, unless its task has ended meanwhile. It replaces the latest if there are `most`."""
        with self._lock:
            if race := self._races.get(original):
                earlier = [name for name in race.taken if name != original]
                if len(earlier) >= most:
                    self._withdraw(earlier[-1])
                race.taken[copy] = None
                race.copies += 1
                self._originals[copy] = original
            return race is not None

    def _drop(self, copy: str) -> None:
        """Take back a copy that the project may not have."""
        if original := self._originals.get(copy):
            self._races[original].copies -= 1
            self._withdraw(copy)

    def _withdraw(self, copy: str) -> None:
        original = self._originals.pop(copy)
        del self._races[original].taken[copy]
        self._losers.append(copy)

    def _end(self, original: str) -> None:
        race = self._races.pop(original)
        if race.copies:
            self._losers += race.taken
        for name in race.taken:
            self._originals.pop(name, None)

    def _note_times(self, task: Task, job: FinishedJob, taken: float | None, *, is_copy: bool) -> None:
        """Learn from a success. A volunteer cannot claim a longer run time than is possible."""
        turnaround = 0.0 if taken is None else time.monotonic() - taken
        run = min(turnaround + _SLACK, max(0.0, float(job.by.get("elapsed", turnaround))))
        self._times[task.work.name].note(_calls(task), run, max(0.0, turnaround - run))
        # A computer that has overtaken another has room for more, and must find copies before it runs dry: a
        # client that gets nothing stays away for ten minutes. Any other is idle if no further result comes.
        has_overtaken = is_copy or self._has_older_job(turnaround + run + _SLACK)
        busy_seconds = 0.0 if has_overtaken else run + _SLACK
        self._idle_from[job.by.get("host", "")] = time.monotonic() + busy_seconds

    def _has_older_job(self, seconds: float) -> bool:
        """Return whether a computer has had an unfinished job for longer than this."""
        latest = time.monotonic() - seconds
        oldest = next(iter(self._races.values()))
        return any(since is not None and since < latest for since in oldest.taken.values())


def _waits_for_others(race: _Race, failed: FinishedJob, original: str) -> bool:
    """Return whether a task's other jobs go on after one has failed, because they may still succeed."""
    if original in race.taken:
        return True
    # The project has tried a killed call often enough, and each copy would exhaust further computers' memory.
    is_killed = failed.name == original and bool(stated_kill(failed.stderr))
    if is_killed or failed.disagreeing:
        return False
    return any(since is not None for since in race.taken.values())


def _calls(task: Task) -> int:
    return max(1, len(task.tasks)) if isinstance(task, PackedJob) else 1
