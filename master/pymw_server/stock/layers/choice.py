"""Chooses the platform of each job with layers, as late as possible.

The feeder offers only 100 jobs, of all applications together, and keeps each until a computer takes it. So
most jobs are held back, and each *queue*, which is one kind of job on one platform, gets only about as many
as its computers take. A job that nobody takes moves to another platform.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from pymw_server.stock.computers import Computer

HELD = ""  # instead of an application: the job has no platform
PATIENCE = 20.0  # seconds until a job moves for the first time
# A job that has left a platform before its computers asked waits this many times longer on the next one.
# Otherwise two computers that ask rarely, and in turns, would each find it on the other's platform for ever.
_GROWTH = 8


class Queue(NamedTuple):
    """The jobs of one kind in the application of one platform."""

    kind: Hashable
    app: str


@dataclass(frozen=True)
class WaitingJob:
    """A workunit with results that have not been sent.

    Attributes:
        id: its number.
        kind: equal for jobs that fit the same computers. A kind that fits none does not delay the others.
        apps: the applications of the platforms that can run it.
        app: the one that it is in, or HELD.
        unsent: the number of these results; each takes a slot of the feeder.
        tried: the computers that have had one of its results.
    """

    id: int
    kind: Hashable
    apps: tuple[str, ...]
    app: str = HELD
    unsent: int = 1
    tried: frozenset[int] = frozenset()


class _Pause(NamedTuple):
    """The time in which a queue gets no new jobs: its start as unix time, and its length in seconds."""

    since: float
    seconds: float

    def is_over(self, now: float) -> bool:
        return now >= self.since + self.seconds


@dataclass
class _Stay:
    """A job's wait on its present platform.

    Attributes:
        since: its start, as unix time.
        if_declined, if_silent: its length in seconds, if that platform's computers have asked, or have not.
        left: how often the job has left each application.
    """

    since: float
    if_declined: float = PATIENCE
    if_silent: float = PATIENCE
    left: Counter[str] = field(default_factory=Counter)


class _Round:
    """The room in each queue, while one choice is made."""

    def __init__(
        self,
        jobs: Sequence[WaitingJob],
        computers: Mapping[str, Sequence[Computer]],
        running: Mapping[Queue, int],
        slots: int,
    ) -> None:
        self._hosts = {app: {each.id for each in its} for app, its in computers.items() if its}
        self._processors = {app: sum(each.processors for each in computers[app]) for app in self._hosts}
        self.last_request = {app: max(each.last_request for each in computers[app]) for app in self._hosts}
        self._running = running
        self._free = slots
        self._load = Counter[Queue]()
        queues = {queue for job in jobs for queue in self.queues(job)}
        self._most = max(1, slots // max(1, len(queues)))

    def queues(self, job: WaitingJob) -> list[Queue]:
        """Return the queues from which a computer may take a job."""
        attended = [app for app in job.apps if app in self._hosts]
        untried = [app for app in attended if not self._hosts[app] <= job.tried]
        return [Queue(job.kind, app) for app in untried or attended]

    def may_keep(self, queue: Queue) -> bool:
        """Return whether a queue has less than its share of the feeder."""
        return self._free > 0 and self._load[queue] < self._most

    def emptiest(self, queues: Sequence[Queue]) -> Queue | None:
        """Return the queue whose computers need a job most; None if all have enough."""
        needy = [queue for queue in queues if self.may_keep(queue) and self._fullness(queue) < 1]
        return min(needy, key=lambda one: (self._fullness(one), -self.last_request[one.app]), default=None)

    def add(self, job: WaitingJob, queue: Queue) -> None:
        """Count a job in a queue."""
        self._load[queue] += job.unsent
        self._free -= job.unsent

    def _fullness(self, queue: Queue) -> float:
        # Clients fetch short jobs by the dozen, so a queue grows with what its computers have taken.
        return self._load[queue] / (2 * self._processors[queue.app] + self._running.get(queue, 0))


class Chooser:
    """Makes the choices for one project, and remembers how long jobs have waited."""

    def __init__(self) -> None:
        self._stays: dict[int, _Stay] = {}  # by job
        self._pauses: dict[Queue, _Pause] = {}  # of queues that jobs have left: until they get new ones

    def choose(
        self,
        jobs: Sequence[WaitingJob],
        computers: Mapping[str, Sequence[Computer]],
        running: Mapping[Queue, int],
        slots: int,
        now: float,
    ) -> dict[int, str]:
        """Return the application of each job, or HELD.

        Args:
            jobs: in the order in which they should run.
            computers: those of each application.
            running: how many results of each queue computers have.
            slots: how many of the feeder's slots these jobs may take.
            now: unix time.
        """
        room = _Round(jobs, computers, running, slots)
        kinds = {job.kind for job in jobs}
        self._pauses = {queue: pause for queue, pause in self._pauses.items() if queue.kind in kinds}
        self._stays = {job.id: self._stays.get(job.id) or _Stay(now) for job in jobs if job.app != HELD}
        chosen = dict.fromkeys((job.id for job in jobs), HELD)
        for job in jobs:
            queue = Queue(job.kind, job.app)
            if job.app != HELD and queue in room.queues(job) and room.may_keep(queue):
                room.add(job, queue)
                chosen[job.id] = job.app
        for job in jobs:
            if chosen[job.id] == HELD:
                better = self._first_queue(job, room, now)
            else:
                better = self._next_queue(job, room, now)
            if better is not None:
                room.add(job, better)
                chosen[job.id] = better.app
        return chosen

    def _first_queue(self, job: WaitingJob, room: _Round, now: float) -> Queue | None:
        queues = room.queues(job)
        unpaused = [
            queue for queue in queues if queue not in self._pauses or self._pauses[queue].is_over(now)
        ]
        return room.emptiest(unpaused or queues)

    def _next_queue(self, job: WaitingJob, room: _Round, now: float) -> Queue | None:
        """Return where a job that nobody takes should move: to computers that have asked meanwhile."""
        stay = self._stays[job.id]
        asking = [queue for queue in room.queues(job) if room.last_request[queue.app] > stay.since]
        others = [queue for queue in asking if queue.app != job.app]
        is_declined = len(others) < len(asking)
        if not others or now < stay.since + (stay.if_declined if is_declined else stay.if_silent):
            return None
        fewest = min(stay.left[queue.app] for queue in others)
        better = room.emptiest([queue for queue in others if stay.left[queue.app] == fewest])
        if better is None:
            return None
        stay.since = now
        stay.left[job.app] += 1
        if is_declined:  # each move empties the feeder, so a job that fits nobody must come to rest
            stay.if_declined *= 2
        else:
            stay.if_silent *= _GROWTH
        self._pause(Queue(job.kind, job.app), now)
        self._pauses.pop(better, None)
        return better

    def _pause(self, queue: Queue, now: float) -> None:
        last = self._pauses.get(queue, _Pause(0.0, PATIENCE))
        if last.is_over(now):
            self._pauses[queue] = _Pause(now, 2 * last.seconds)
