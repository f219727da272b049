"""Chooses the platform of each job with layers, as late as possible.

The feeder offers only 100 jobs, of all applications together, and keeps each until a computer takes it. So
most jobs are held back, and each *queue*, which is one kind of job on one platform, gets only about as many
as its computers take. A job that nobody takes moves to another platform.

Each pass deals out the places like cards, in the order of turns.py. A kind first keeps the jobs that it has
in the feeder; those that get no place are held again. A program that the scheduler skips catches up
(lags.py).
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice
from typing import NamedTuple, Protocol

from pymw_server.stock import feeder
from pymw_server.stock.computers import Computer
from pymw_server.stock.layers.lags import Lags, Pass
from pymw_server.stock.layers.turns import Turns, in_turns
from pymw_server.stock.layers.waiting_jobs import HELD, Kind, Queue, WaitingJob

PATIENCE = 20.0  # seconds until a job moves for the first time
# A job that has left a platform before its computers asked waits this many times longer on the next one.
# Otherwise two computers that ask rarely, and in turns, would each find it on the other's platform for ever.
_GROWTH = 8
_WANTED_PER_DECLINED = 4  # places; declined kinds need some, because the right computer may come any time


class HeldJobs(Protocol):
    """The jobs that have no platform."""

    def __contains__(self, kind: Kind) -> bool:
        """Return whether a kind may have jobs."""

    def new_kinds(self) -> list[Kind]:
        """Return the kinds that have got their first job since the last call."""

    def jobs(self, kind: Kind) -> Iterator[WaitingJob]:
        """Yield the jobs of a kind, oldest first."""


class Move(NamedTuple):
    """A job, and its new application or HELD."""

    job: WaitingJob
    app: str


class PlatformPool(NamedTuple):
    """The computers of one platform.

    Attributes:
        hosts: their ids.
        processors: of all together.
        last_request: the latest unix time at which one has asked.
        last_unmet_request: the same for those that have fewer jobs than processors; 0 if none has.
        memory, disk: the most bytes that one has; 0 if unknown.
        least_memory, least_disk: the same for the fewest.
    """

    hosts: frozenset[int]
    processors: int
    last_request: float
    last_unmet_request: float
    memory: float
    disk: float
    least_memory: float
    least_disk: float

    @classmethod
    def of(cls, computers: Sequence[Computer]) -> PlatformPool:
        """Sum up at least one computer."""
        return cls(
            hosts=frozenset(each.id for each in computers),
            processors=sum(each.processors for each in computers),
            last_request=max(each.last_request for each in computers),
            last_unmet_request=max(
                (each.last_request for each in computers if each.jobs < each.processors), default=0.0
            ),
            memory=max(each.memory for each in computers),
            disk=max(each.disk for each in computers),
            least_memory=min(each.memory for each in computers),
            least_disk=min(each.disk for each in computers),
        )

    def fits(self, kind: Kind) -> bool:
        """Return whether one of them may be large enough for a kind of job."""
        return not feeder.shortage(kind.memory, kind.disk, self.memory, self.disk)

    def all_take(self, job: WaitingJob) -> bool:
        """Return whether nothing is known that keeps a job from any of them."""
        is_too_large = feeder.shortage(job.kind.memory, job.kind.disk, self.least_memory, self.least_disk)
        return not is_too_large and not job.tried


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


@dataclass
class _Round:
    """One pass, and the places that it has given so far.

    Attributes:
        offered: the jobs that have a platform, by kind.
        held, pools, running, slots, now: as in Chooser.choose.
        apps_of: as in Chooser.
        placed: the jobs with a place by their ids, and their applications.
        load: the results with a place, by queue.
    """

    offered: Mapping[Kind, list[WaitingJob]]
    held: HeldJobs
    pools: Mapping[str, PlatformPool]
    running: Mapping[Queue, int]
    slots: int
    now: float
    apps_of: Callable[[WaitingJob], Sequence[str]]
    placed: dict[int, Move] = field(default_factory=dict)
    load: Counter[Queue] = field(default_factory=Counter)

    def queues(self, job: WaitingJob) -> list[Queue]:
        """Return the queues from which a computer may take a job."""
        attended = [app for app in self.apps_of(job) if app in self.pools and self.pools[app].fits(job.kind)]
        untried = [app for app in attended if not self.pools[app].hosts <= job.tried]
        return [Queue(job.kind, app) for app in untried or attended]

    def emptiest(self, queues: Sequence[Queue]) -> Queue | None:
        """Return the queue whose computers need a job most; None if all have enough."""
        needy = [queue for queue in queues if self._fullness(queue) < 1]
        return min(needy, key=lambda queue: (self._fullness(queue), -self.last_request(queue)), default=None)

    def last_request(self, queue: Queue) -> float:
        """Return the latest unix time at which a computer of a queue has asked."""
        return self.pools[queue.app].last_request

    def _fullness(self, queue: Queue) -> float:
        # Clients fetch short jobs by the dozen, so a queue grows with what its computers have taken.
        return self.load[queue] / (2 * self.pools[queue.app].processors + self.running.get(queue, 0))


class Chooser:
    """Makes the choices for one project, and remembers how long jobs have waited."""

    def __init__(self, apps_of: Callable[[WaitingJob], Sequence[str]]) -> None:
        """`apps_of` returns the applications of the platforms that can run a job."""
        self._apps_of = apps_of
        self._turns = Turns()
        self._placed: dict[int, Move] = {}  # in the last pass
        self._stays: dict[int, _Stay] = {}  # by job
        self._pauses: dict[Queue, _Pause] = {}  # of queues that jobs have left: until they get new ones
        self._lags: defaultdict[str, Lags] = defaultdict(Lags)  # by application
        self._given_up: dict[Kind, Counter[str]] = {}  # places in each application, since a job was taken

    def choose(
        self,
        offered: Sequence[WaitingJob],
        held: HeldJobs,
        pools: Mapping[str, PlatformPool],
        running: Mapping[Queue, int],
        slots: int,
        now: float,
    ) -> list[Move]:
        """Return the jobs that should change their application.

        Args:
            offered: the jobs that have a platform, oldest first.
            held: the others.
            pools: the computers of each application that has some.
            running: how many results of each queue computers have.
            slots: how many of the feeder's slots these jobs may take.
            now: unix time.
        """
        taken = self._update(offered, held, now)
        self._update_lags(offered, taken, pools, now)
        by_kind: dict[Kind, list[WaitingJob]] = {}
        for job in offered:
            by_kind.setdefault(job.kind, []).append(job)
        room = _Round(by_kind, held, pools, running, slots, now, self._apps_of)
        last_request = max((pool.last_request for pool in pools.values()), default=0.0)
        order = self._turns.order(Counter(job.kind for job in offered), slots, last_request, now)
        wanted, declined = self._deal(order.wanted, room), self._deal(order.declined, room)
        for job, queue in in_turns([wanted] * _WANTED_PER_DECLINED + [declined]):
            room.placed[job.id] = Move(job, queue.app)
            room.load[queue] += job.unsent
            if job.app == HELD:
                self._turns.note_place(job.kind)
            if room.load.total() >= slots:
                break
        self._placed = room.placed
        moves = [move for move in room.placed.values() if move.app != move.job.app]
        withdrawn = [job for job in offered if job.id not in room.placed]
        for job in withdrawn:
            self._given_up.setdefault(job.kind, Counter())[job.app] += 1
        return moves + [Move(job, HELD) for job in withdrawn]

    def _update(self, offered: Sequence[WaitingJob], held: HeldJobs, now: float) -> list[Move]:
        """Take note of the jobs that have come and gone since the last pass; return the taken ones."""
        for kind in held.new_kinds():
            self._turns.add(kind)
        unsent = {job.id: job.unsent for job in offered}
        taken = [move for move in self._placed.values() if unsent.get(move.job.id, 0) < move.job.unsent]
        for job, _ in taken:
            self._turns.note_taken(job.kind)
            self._given_up.pop(job.kind, None)
        self._pauses = {queue: pause for queue, pause in self._pauses.items() if queue.kind in self._turns}
        self._stays = {job.id: self._stays.get(job.id) or _Stay(now) for job in offered}
        return taken

    def _update_lags(
        self,
        offered: Sequence[WaitingJob],
        taken: Sequence[Move],
        pools: Mapping[str, PlatformPool],
        now: float,
    ) -> None:
        for app, pool in pools.items():
            jobs = [job for job in offered if job.app == app]
            latest = Pass(
                taken=Counter(move.job.kind.program for move in taken if move.app == app),
                places=Counter(job.kind.program for job in jobs),
                able={job.kind.program for job in jobs if pool.all_take(job)},
                last_unmet_request=pool.last_unmet_request,
            )
            self._lags[app].update(latest, now)

    def _gets_places(self, queue: Queue) -> bool:
        """Return False while other programs catch up on a queue's platform."""
        overdue = self._lags[queue.app].overdue
        return not overdue or queue.kind.program in overdue

    def _deal(self, kinds: Sequence[Kind], room: _Round) -> Iterator[tuple[WaitingJob, Queue]]:
        """Yield jobs with their queues: one of each program in turn, and of each of its kinds in turn."""
        programs: dict[str, list[Iterator[tuple[WaitingJob, Queue]]]] = {}
        for kind in kinds:
            programs.setdefault(kind.program, []).append(self._jobs_with_queues(kind, room))
        return in_turns(map(in_turns, programs.values()))

    def _jobs_with_queues(self, kind: Kind, room: _Round) -> Iterator[tuple[WaitingJob, Queue]]:
        """Yield the jobs of a kind for which its queues have room."""
        for job in room.offered.get(kind, ()):
            present = Queue(kind, job.app)
            if present in room.queues(job):
                yield job, self._next_queue(job, room, room.now) or present
            elif queue := self._first_queue(job, room, room.now):
                yield job, queue
        for job in islice(room.held.jobs(kind), room.slots):
            if queue := self._first_queue(job, room, room.now):
                yield job, queue
            elif not room.queues(job):
                self._turns.decline(kind)
                return
            elif not job.tried:  # so the later ones would find no room either
                return
        if kind not in room.held and kind not in room.offered:
            self._turns.discard(kind)
            self._given_up.pop(kind, None)

    def _first_queue(self, job: WaitingJob, room: _Round, now: float) -> Queue | None:
        queues = [queue for queue in room.queues(job) if self._gets_places(queue)]
        unpaused = [
            queue for queue in queues if queue not in self._pauses or self._pauses[queue].is_over(now)
        ]
        queues = unpaused or queues
        # Otherwise a kind with short turns might get the same platform in each, and never the right one.
        given_up = self._given_up.get(job.kind, Counter())
        fewest = min((given_up[queue.app] for queue in queues), default=0)
        return room.emptiest([queue for queue in queues if given_up[queue.app] == fewest]) or room.emptiest(
            queues
        )

    def _next_queue(self, job: WaitingJob, room: _Round, now: float) -> Queue | None:
        """Return where a job that nobody takes should move: to computers that have asked meanwhile."""
        stay = self._stays[job.id]
        asking = [queue for queue in room.queues(job) if room.last_request(queue) > stay.since]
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
