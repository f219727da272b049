"""Chooses results for a computer that asks for work.

Programs take turns (turns.py), and each offers its results in the order of their priority (program_queue.py).
A result whose turn has come is not overtaken for ever: a computer that is too busy for it takes little else,
and one with too few free processors makes room (reservations.py).

A computer gets only what it can finish before the deadline, after what it has already; and while there is
little work, only its share. It may also take over other computers' tasks (last_tasks.py). A batch job leaves
to others what it has no time for (allocations.py).
"""

from __future__ import annotations

import math
import sqlite3
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from itertools import islice
from typing import NamedTuple

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.statuses import State

from pymw_server.embedded.records import parts, programs, shared_disks, streaks
from pymw_server.embedded.records.app_versions import AppVersion, for_workunit
from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.scheduling import homogeneous, learning, splitting
from pymw_server.embedded.scheduling.allocations import Allocations
from pymw_server.embedded.scheduling.cards import ANY, Cards
from pymw_server.embedded.scheduling.forecast import Function, Projection
from pymw_server.embedded.scheduling.last_tasks import Speculation, Takeover
from pymw_server.embedded.scheduling.learning import Estimates
from pymw_server.embedded.scheduling.program_queue import COLUMNS, JOINS, Candidate, ProgramQueue, Skips
from pymw_server.embedded.scheduling.request import SchedulerRequest
from pymw_server.embedded.scheduling.reservations import SOON, SWITCH_COST, Reservations, Room
from pymw_server.embedded.scheduling.turns import LONGEST_ADVANCE, TurnOrder, Turns
from pymw_server.embedded.scheduling.volunteer_disk import VolunteerDisk
from pymw_server.embedded.scheduling.workload import Share, Task, Workload, lacking, width
from pymw_server.embedded.validation import causes, deadlines, kills, transitions
from pymw_server.protocol.waiting_causes import Stage

# Results that one request may skip. Each program gets its part, so that none can hide the others.
_MAX_SKIPPED, _LEAST_PART = 2000, 8
# Tasks of unknown run time for each processor: a client never learns the run time afterwards.
_UNKNOWN = 4
_MAX_INPUT = 50e6  # bytes of the tasks' own input files that a computer gets in advance, for each processor
_MAX_TAKEOVERS = 64  # other computers' results that are examined at once
# After this time a computer looks at the whole queue again: it may be faster now, or no longer barred.
_REMEMBER_SECONDS = 600.0
_HOSTS = 100_000  # whose position in the queue is remembered

# No processor is spent twice on a task whose value cannot be collected.
_STILL_NEEDED = f"""
SELECT {COLUMNS} FROM result {JOINS}
WHERE result.id = ? AND result.state = {State.IN_PROGRESS:d} AND canonical IS NULL AND error_mask = 0
    AND NOT EXISTS (SELECT 1 FROM program WHERE program.name = result.program AND lease < ?)"""
_WAS_HERE = deadlines.was_at(":host")
_HAD_BY_HOST = f"SELECT 1 FROM result WHERE workunit = :workunit AND {_WAS_HERE} AND {deadlines.BARS} LIMIT 1"
_HAD_BY_ACCOUNT = f"""
SELECT 1 FROM result WHERE workunit = :workunit AND ({_WAS_HERE} OR account = :account) AND {deadlines.BARS}
LIMIT 1"""
_INPUT_BYTES = "SELECT total(nbytes) FROM input_file WHERE name = ?"
_SEND = f"""
UPDATE result SET state = {State.IN_PROGRESS:d}, host = :host, account = :account, app_version = :version,
    sent = :now, deadline = :deadline, card = :card, width = :width, advance = :advance, stay = :stay,
    stage = :stage, started = :started
WHERE id = :id"""


@dataclass(frozen=True, slots=True)
class Assignment:
    """A result that a computer gets.

    Attributes:
        deadline: unix time.
        version: the app version for it.
        card: the type of its graphics card; "" for none.
        id: the result's; 0 if it is not a new one.
    """

    name: str
    nonce: int
    deadline: float
    workunit: Workunit
    version: AppVersion
    card: str = ""
    id: int = 0


class Work(NamedTuple):
    """The work that was chosen for one request.

    Attributes:
        is_reserved: whether its processor must stay free for a result that it cannot take now.
    """

    assignments: list[Assignment]
    is_reserved: bool


class MakeWay:
    """Tells a worker to end its stay, because its client must fetch a job."""


class Fit(Enum):
    """Whether a worker that stays can run a workunit."""

    NOW = auto()
    SOON = auto()  # when a client has fetched its files, or other workers keep less memory
    NO = auto()


@dataclass(frozen=True, slots=True)
class StayingWorker:
    """A worker that asks for a job itself, instead of its client.

    Attributes:
        stay: the name of the client's job in which it runs.
        fits: returns whether it can run a workunit with the files and limits that it has.
    """

    stay: str
    fits: Callable[[Workunit, AppVersion], Fit]


@dataclass(slots=True, kw_only=True)
class WorkRequest:
    """A request for work for processors or one type of cards, with all that decides which results it gets.

    Attributes:
        request: as the client sent it.
        host: the computer, as it is after the request's reports.
        versions: its app versions, the preferred ones first.
        limit: the maximum number of results.
        workload: the tasks that it already has.
        share: its share of the waiting work.
        estimates: the learned run times and memory of functions on this computer.
        speculation: the expected ends of other computers' tasks.
        latency: the seconds that it takes to start a task and to report it.
        receiver: for a client, the account of its disk; or else the worker that asks.
        cards: the graphics cards that it is for; None for the processors.
        has_memory: for a client, returns whether it could run these new workunits beside its others.
    """

    request: SchedulerRequest
    host: Host
    versions: Sequence[AppVersion]
    limit: int
    workload: Workload
    share: Share
    estimates: Estimates
    speculation: Speculation
    latency: float
    receiver: VolunteerDisk | StayingWorker
    cards: Cards | None = None
    has_memory: Callable[[Sequence[Workunit]], bool] = lambda workunits: True


class _Choice(Enum):
    """Why a computer does not get a result."""

    UNSUITABLE = auto()  # the computer's position in the queue passes it
    FOR_OTHERS = auto()  # they would finish it sooner, or it would not fit before a reserved one, or not yet
    LATER = auto()  # the computer is too busy or too full now
    NEEDS_ROOM = auto()  # the computer can run it when enough of its stays or tasks have ended


@dataclass(frozen=True, slots=True)
class _Offer:
    """A workunit as one computer would run it. `is_alike` says whether it binds replicas to one kind."""

    workunit_id: int
    workunit: Workunit
    version: AppVersion
    task: Task
    is_alike: bool
    calls: int

    @property
    def advance(self) -> float:
        """The processor seconds that its program is charged when it is sent."""
        return self.task.cores * min(self.task.seconds, LONGEST_ADVANCE)


class _Search:
    """One request's way through the queue.

    Attributes:
        wanted: what it is for.
        skips: those of its computer.
        bars: what its kills keep from it.
        card: the type of the graphics cards that it is for; "" for the processors.
        queue: the value of `card` in the unsent results for them.
        taken: the results so far.
        seconds, cores: their processor time, and the cores that they use.
        is_too_busy: whether it has left a result for later, because the computer has too much.
        is_reserved: as in Work.
        gap: the seconds within which further tasks must end, because a result waits for the processors.
    """

    def __init__(self, wanted: WorkRequest, skips: Skips, bars: kills.Bars, now: float) -> None:
        self.wanted = wanted
        self.skips = skips
        self.bars = bars
        self.card = wanted.cards.type if wanted.cards else ""
        self.queue = ANY if wanted.cards else ""
        self.taken: list[Assignment] = []
        self.seconds = 0.0
        self.cores = 0
        self.is_too_busy = False
        self.is_reserved = False
        self.gap = math.inf
        # The shared forecast may lack the tasks that this computer has got a moment ago.
        self._predictor = wanted.speculation.forecast.at(now)
        self._held: list[Projection] | None = None  # read when they first matter
        self._left: set[Function] = set()  # those whose results are for faster computers
        self._too_long: set[tuple[Function, float]] = (
            set()
        )  # with the seconds of calls for longer allocations

    def kind(self, version: AppVersion) -> str:
        """Return the kind of computer, for workunits whose results must come from alike ones."""
        return homogeneous.kind_of(self.wanted.request, version.id, self.wanted.cards)

    def is_over(self) -> bool:
        """Return whether the computer has all that it asked for or may get, or is too busy for more."""
        workload = self.wanted.workload
        if self.is_reserved or not self.has_free(1) or not self.wanted.share.allows_more(workload):
            return True
        # If later results kept it just as busy, it would never have room for the one that it has left.
        return self._has_all() or (self.is_too_busy and workload.cores >= 2 * workload.processors)

    def _has_all(self) -> bool:
        asked = self.wanted.cards or self.wanted.request
        is_satisfied = self.seconds >= asked.seconds and self.cores >= asked.instances
        return is_satisfied or len(self.taken) >= self.wanted.limit

    def is_busy(self) -> bool:
        """Return whether the computer has a task for each processor, or all that it asked for or may get."""
        workload = self.wanted.workload
        return self.is_reserved or workload.cores >= workload.processors or self._has_all()

    def leaves(self, db: sqlite3.Connection, row: sqlite3.Row, offer: _Offer) -> bool:
        """Return whether an unsent result is left to computers that would finish it clearly sooner."""
        speculation, function = (
            self.wanted.speculation,
            Function(row["program"], row["function"], bool(self.card)),
        )
        if function not in self._left:
            operations = speculation.forecast.pace(function).operations * row["calls"]
            operations = operations or offer.workunit.rsc_fpops_est
            if speculation.is_for_others(db, self.wanted.host, function, operations, row["created"]):
                self._left.add(function)
        return function in self._left

    def lacks_time(self, db: sqlite3.Connection, allocations: Allocations, candidate: Candidate) -> bool:
        """Return whether the computer does not take a result now, because its batch job ends too soon."""
        row, takeover = candidate
        forecast = self.wanted.speculation.forecast
        if self.wanted.host.allocation_end is None:
            return False
        computer = self._predictor.computer(self.wanted.host.id)
        function = Function(row["program"], row["function"], bool(self.card))
        seconds = self._predictor.call_seconds(computer, function, row)
        start = self.wanted.workload.next_start
        if start + seconds <= computer.time_left:
            return False
        runs_elsewhere = takeover is not None and not (
            takeover.projection.is_lost or takeover.has_stalled_for_long
        )
        if start > 0 or runs_elsewhere or (function, seconds) in self._too_long:
            return True
        if allocations.has_better(db, forecast, computer.id, function, row):
            self._too_long.add((function, seconds))
            return True
        return False

    def adds(self, offer: _Offer) -> bool:
        """Add a task to the computer's workload, if it has the time; return whether it has."""
        workload, is_unknown = self.wanted.workload, learning.is_unknown(offer.workunit)
        if is_unknown and workload.unknown >= _UNKNOWN * workload.processors:
            return False
        if not workload.add(offer.task):
            return False
        workload.unknown += is_unknown
        self.seconds += offer.task.seconds * offer.task.cores
        self.cores += offer.task.cores
        return True

    def has_free(self, cores: int) -> bool:
        """Return False if another task would wait in the client's queue, and do harm there.

        It must not wait behind a job that stays. And a client that has its share gets nothing after a wide
        task, so that must not wait behind narrower ones.
        """
        free, workload = self.wanted.request.free_processors, self.wanted.workload
        if self.card:
            return True
        if free is not None:
            return self.cores + cores <= free
        return workload.cores < self.wanted.share.tasks or not workload.is_blocked_by_narrower(cores)

    def room(self, cores: int) -> Room:
        """Return the computer's room for a task that needs this many processors."""
        if self._held is None:
            self._held = self._predictor.on_processors(self.wanted.host.id)
        return Room(self._held, self.wanted.workload.processors, cores)

    def outlasts_gap(self, row: sqlite3.Row) -> bool:
        """Return whether a task would delay a result that waits for the computer's processors."""
        if self.gap == math.inf:
            return False
        computer = self._predictor.computer(self.wanted.host.id)
        function = Function(row["program"], row["function"], bool(self.card))
        seconds = self._predictor.usual_seconds(computer, function, row)
        return self.wanted.workload.next_start + seconds >= self.gap


class ResultQueue:
    """Remembers whose turn it is, and each computer's position in the queue. All else is in the database."""

    def __init__(self, one_result_per_account: bool) -> None:
        self._per_account = one_result_per_account
        self._turns = defaultdict[str, Turns](Turns)  # by queue
        self._reservations = Reservations()
        self._allocations = Allocations(one_result_per_account)
        self._skips = defaultdict[int, Skips](Skips)  # by computer
        self._cleared_at = time.monotonic()

    def take(self, db: sqlite3.Connection, wanted: WorkRequest, now: float) -> Work:
        """Assign results to a computer, and add them to its workload. Call it in a transaction."""
        skips = self._skips_of(wanted.host.id)
        skips.review(wanted.request.computer, now)
        search = _Search(wanted, skips, kills.Bars(db, wanted.host, self._per_account, now), now)
        self._take_in_turns(db, search, now)
        if not search.is_busy():
            late = wanted.speculation.late(wanted.host.id, bool(wanted.cards), wanted.latency)
            for candidate in _still_needed(db, late, now):
                offer = self._offer(db, search, candidate, now)
                if isinstance(offer, _Offer) and search.adds(offer):
                    self._send(db, search, candidate, offer, now)
                if search.is_busy():
                    break
        return Work(search.taken, search.is_reserved)

    def _take_in_turns(self, db: sqlite3.Connection, search: _Search, now: float) -> None:
        """Take unsent results, and those that are stuck on other computers."""
        wanted = search.wanted
        start = wanted.latency + wanted.workload.next_start
        stuck = defaultdict(list)
        for candidate in _still_needed(
            db, wanted.speculation.stuck(wanted.host.id, bool(search.card), start), now
        ):
            stuck[candidate.row["program"]].append(candidate)
        waiting = programs.waiting(db, search.queue, now)
        waiting += programs.named(db, stuck.keys() - {program.name for program in waiting}, now)
        order = self._turns[search.queue].order(waiting, now)
        positions = search.skips.positions.setdefault(search.card, {})
        part = max(_LEAST_PART, _MAX_SKIPPED // max(1, len(waiting)))
        queues: dict[int, ProgramQueue] = {}
        while order and not search.is_over():
            program = order.first
            if program.id not in queues:
                queues[program.id] = ProgramQueue(
                    db, search.queue, program, stuck[program.name], positions, part
                )
            self._step(db, search, order, queues[program.id], now)

    def _step(
        self, db: sqlite3.Connection, search: _Search, order: TurnOrder, queue: ProgramQueue, now: float
    ) -> None:
        """Deal with the next result of the program whose turn it is."""
        candidate = queue.head
        if candidate is None:
            order.drop()
            return
        offer = self._offer(db, search, candidate, now)
        if isinstance(offer, _Offer) and search.adds(offer):
            self._send(db, search, candidate, offer, now)
            was_reserved = self._reservations.release(candidate.row["id"])
            order.serve(offer.advance, SWITCH_COST if was_reserved else 0.0)
            queue.pop()
        elif offer is _Choice.UNSUITABLE:
            queue.skip()
        elif offer is _Choice.NEEDS_ROOM:
            if not self._lets_others_go_first(search, order, candidate.row, now):
                self._make_room(search, order, candidate.row, now)
                queue.postpone()
        else:
            search.is_too_busy |= offer is not _Choice.FOR_OTHERS
            queue.postpone()

    def _lets_others_go_first(self, search: _Search, order: TurnOrder, row: sqlite3.Row, now: float) -> bool:
        """Return whether a result's program must fall further behind before more stays end for it."""
        if self._reservations.has(row["id"], search.wanted.host.id):
            return False
        return order.defer(SWITCH_COST * (1 + self._reservations.count(order.first.id, now)))

    def _make_room(self, search: _Search, order: TurnOrder, row: sqlite3.Row, now: float) -> None:
        """Keep the processor that asks free for a result, or limit what it runs until the others are free."""
        result, cores = row["id"], jobs.read(row["job"]).cores
        if cores == 1 or search.room(cores).seconds <= SOON:
            search.is_reserved = self._reserves(search, order, result, cores, now)
        elif search.gap == math.inf:  # a computer waits for one result at a time
            host = search.wanted.host.id
            search.gap = self._reservations.gap(result, order.first.id, host, search.room(cores), now)

    def _reserves(self, search: _Search, order: TurnOrder, result: int, cores: int, now: float) -> bool:
        """Return whether the processor that asks stays free for a result that will soon have room."""
        wanted = search.wanted
        if not self._reservations.reserve(result, order.first.id, wanted.host.id, now):
            return False
        if isinstance(wanted.receiver, StayingWorker):
            return self._reservations.end_stay(result, wanted.host.id, cores, now)
        # If nothing is going to end, the client may use fewer processors than we know.
        return wanted.workload.cores > 0 or self._reservations.has_ended_stay(result, wanted.host.id, now)

    def _offer(
        self, db: sqlite3.Connection, search: _Search, candidate: Candidate, now: float
    ) -> _Offer | _Choice:
        """Return how the computer would run a result's workunit now, or why it does not."""
        (row, takeover), wanted = candidate, search.wanted
        offer = self._as_offer(db, search, row, takeover is not None or bool(row["retry"]), now)
        if offer is None:
            return _Choice.UNSUITABLE
        obstacle = _obstacle(db, search, row, offer)
        if obstacle is not _Choice.UNSUITABLE and search.outlasts_gap(row):
            return _Choice.FOR_OTHERS
        if obstacle is not _Choice.UNSUITABLE and search.lacks_time(db, self._allocations, candidate):
            return _Choice.FOR_OTHERS
        if takeover is not None:
            is_worth_it = takeover.has_stalled_for_long or not (
                _is_costly(db, row, offer, wanted)
                or streaks.is_unreliable(db, wanted.host, row["program"], row["function"], now)
            )
            return offer if obstacle is None and is_worth_it else _Choice.FOR_OTHERS
        if obstacle is not _Choice.UNSUITABLE and search.leaves(db, row, offer):
            return _Choice.FOR_OTHERS
        return obstacle or offer

    def _as_offer(
        self, db: sqlite3.Connection, search: _Search, row: sqlite3.Row, is_retry: bool, now: float
    ) -> _Offer | None:
        """Return how the computer would run a result's workunit; None if it must not, or is too slow."""
        wanted = search.wanted
        if 0 < wanted.request.computer.lent_memory <= row["too_little_memory"]:
            return None
        if self._has_had(db, row, wanted.host, now):
            return None
        if (barred_until := search.bars.until(row, is_retry)) > now:
            search.skips.await_time(barred_until)
            return None
        workunit = wanted.estimates.apply(jobs.read(row["job"], row["release"]), is_retry)
        platforms = wanted.request.platforms
        if workunit.shared_disk and not shared_disks.may_take(db, wanted.host.id, platforms, row["workunit"]):
            return None
        version = _version(db, row, wanted.versions, workunit, is_retry)
        task = Task(workunit.delay_bound, workunit.seconds_on(wanted.host.fpops), width(workunit))
        if version is None or not wanted.workload.could_finish(task):
            return None
        is_alike = row["kind"] is not None
        if is_alike and not homogeneous.suits(db, row["workunit"], row["kind"], search.kind(version)):
            return None
        return _Offer(row["workunit"], workunit, version, task, is_alike=is_alike, calls=row["calls"])

    def start_again(self, host: int) -> None:
        """Forget a computer's position in the queue, because its assignments were rolled back."""
        self._skips.pop(host, None)

    def _skips_of(self, host: int) -> Skips:
        if time.monotonic() - self._cleared_at > _REMEMBER_SECONDS or len(self._skips) > _HOSTS:
            self._skips.clear()
            self._cleared_at = time.monotonic()
        return self._skips[host]

    def _has_had(self, db: sqlite3.Connection, row: sqlite3.Row, host: Host, now: float) -> bool:
        values = {"workunit": row["workunit"], "host": host.id, "account": host.account, "now": now}
        query = _HAD_BY_ACCOUNT if self._per_account else _HAD_BY_HOST
        return db.execute(query, values).fetchone() is not None

    def _send(
        self, db: sqlite3.Connection, search: _Search, candidate: Candidate, offer: _Offer, now: float
    ) -> None:
        """Give the computer an unsent result, or a substitute for another computer's."""
        result, takeover = candidate
        if takeover is not None:
            causes.note_if_postponed(db, result["id"])
            # Two attempts on a shared disk would write the same files, and the new one has the checkpoints.
            is_move = takeover.is_move or bool(offer.workunit.shared_disk)
            result = transitions.make_substitute(db, result["id"], is_move, now)
            search.wanted.speculation.note_taken(takeover)
        host, version, receiver = search.wanted.host, offer.version, search.wanted.receiver
        self._allocations.note_taken(host.id)
        if offer.is_alike:
            homogeneous.bind(db, offer.workunit_id, search.kind(version))
        deadline = now + offer.workunit.delay_bound
        values = {
            "id": result["id"],
            "host": host.id,
            "account": host.account,
            "version": version.id,
            "now": now,
            "deadline": deadline,
            "card": search.card,
            "width": offer.task.cores,
            "advance": offer.advance,
        }
        if isinstance(receiver, StayingWorker):  # it starts at once
            db.execute(
                _SEND, {**values, "stay": receiver.stay, "stage": Stage.COMPUTING.value, "started": now}
            )
        else:  # records/stages.py sets its stage
            db.execute(_SEND, {**values, "stay": "", "stage": "", "started": None})
            receiver.make_room(offer.workunit)
        workunit = parts.begin_attempt(db, result["id"], offer.workunit.on(version.platform))
        if _is_to_split(db, offer, search.wanted):
            workunit = splitting.marked(workunit)
        name, nonce = result["name"], result["nonce"]
        search.taken.append(Assignment(name, nonce, deadline, workunit, version, search.card, result["id"]))


def _still_needed(db: sqlite3.Connection, takeovers: Iterable[Takeover], now: float) -> Iterator[Candidate]:
    """Yield the first of these results, unless the forecast is out of date for them."""
    for takeover in islice(takeovers, _MAX_TAKEOVERS):
        expected = takeover.projection.row
        row = db.execute(_STILL_NEEDED, (expected["id"], now)).fetchone()
        if row is not None and row["stage"] == expected["stage"]:
            yield Candidate(row, takeover)


def _obstacle(db: sqlite3.Connection, search: _Search, row: sqlite3.Row, offer: _Offer) -> _Choice | None:
    """Return why a computer cannot take a result now, though it may have one; None if it can."""
    wanted, workunit = search.wanted, offer.workunit
    if isinstance(wanted.receiver, StayingWorker):
        if _lacks_more_than_disk(wanted, workunit):
            return _Choice.UNSUITABLE
        fit = wanted.receiver.fits(workunit, offer.version)
        return {Fit.NOW: None, Fit.SOON: _Choice.FOR_OTHERS, Fit.NO: _Choice.NEEDS_ROOM}[fit]
    if _waits_for_disk(wanted, wanted.receiver, workunit):
        return _Choice.LATER
    if _lacks(wanted, wanted.receiver, workunit):
        if _lacks_more_than_disk(wanted, workunit):
            return _Choice.UNSUITABLE
        if wanted.receiver.may_gain_room:
            return _Choice.FOR_OTHERS
        search.skips.await_disk(wanted.request.computer.lent_disk + wanted.receiver.lacking(workunit))
        return _Choice.UNSUITABLE
    if _has_enough_input(db, wanted.workload, workunit):
        return _Choice.LATER
    # It could not be withdrawn for a task whose turn comes meanwhile (overtaken.py).
    if row["has_effects"] and wanted.workload.lasts(wanted.share.soon):
        return _Choice.LATER
    has_memory = wanted.has_memory([*(each.workunit for each in search.taken), workunit])
    return None if has_memory and search.has_free(offer.task.cores) else _Choice.NEEDS_ROOM


def _is_costly(db: sqlite3.Connection, row: sqlite3.Row, offer: _Offer, wanted: WorkRequest) -> bool:
    """Return whether taking a task over would repeat its effects, a long download, or its own fault."""
    return (
        may_have_effects(row, offer.version)
        or _repeats_download(row, offer, wanted)
        or causes.is_postponed_again(db, row["id"], row["workunit"])
    )


def _is_to_split(db: sqlite3.Connection, offer: _Offer, wanted: WorkRequest) -> bool:
    return (
        splitting.pays(offer.calls, offer.task.seconds, wanted.latency)
        and splitting.is_moved(db, offer.workunit_id)
        and splitting.outlasts_queue(db, offer.calls, wanted.speculation.processors)
    )


def may_have_effects(row: sqlite3.Row, version: AppVersion) -> bool:
    """Return whether a task may use the network or a shared disk. Old queued jobs don't say it."""
    return version.plan_class == "network" if row["has_effects"] is None else bool(row["has_effects"])


def _repeats_download(row: sqlite3.Row, offer: _Offer, wanted: WorkRequest) -> bool:
    """Return whether a task waits for large files, and would wait for them on this computer too.

    Otherwise one task would go from each idle computer to the next, and all would download its files.
    """
    if row["stage"] != Stage.DOWNLOADING.value or isinstance(wanted.receiver, StayingWorker):
        return False
    present = set(wanted.request.files).difference(wanted.request.downloads)
    inputs = offer.workunit.on(offer.version.platform).inputs
    return any(each.file.startswith("large_") and each.file not in present for each in inputs)


def _version(
    db: sqlite3.Connection,
    row: sqlite3.Row,
    versions: Sequence[AppVersion],
    workunit: Workunit,
    is_retry: bool,
) -> AppVersion | None:
    """Return the computer's app version for a result; None if it has none in which that could succeed."""
    version = for_workunit(versions, workunit)
    may_have_failed = is_retry or workunit.target_nresults > 1
    if version is not None and may_have_failed and version.id in causes.failing_versions(db, row["workunit"]):
        return None
    return version


def _waits_for_disk(wanted: WorkRequest, disk: VolunteerDisk, workunit: Workunit) -> bool:
    """Return whether a computer can run a workunit once it has deleted some of the project's files."""
    return not _lacks_more_than_disk(wanted, workunit) and disk.must_wait(workunit)


def _lacks_more_than_disk(wanted: WorkRequest, workunit: Workunit) -> bool:
    return bool(lacking(wanted.request.computer, workunit, wanted.cards, disk=0))


def _has_enough_input(db: sqlite3.Connection, workload: Workload, workunit: Workunit) -> bool:
    """Return whether a computer would hold too many input files, if its tasks are like this workunit.

    Clients ask for hours of work, which in a map over photos would be gigabytes.
    """
    if workload.cores < 2 * workload.processors:  # one task to run, and one to follow it
        return False
    own_files = [file.file for file in workunit.inputs if not file.sticky]
    nbytes: float = sum(db.execute(_INPUT_BYTES, (name,)).fetchone()[0] for name in own_files)
    return nbytes * (workload.cores + 1) > _MAX_INPUT * workload.processors


def _lacks(wanted: WorkRequest, disk: VolunteerDisk, workunit: Workunit) -> bool:
    """Return whether a computer cannot run a workunit, and note the reason for its volunteer."""
    computer = replace(wanted.request.computer, lent_disk=disk.available(workunit))
    shortage = lacking(computer, workunit, wanted.cards, disk.needed(workunit))
    wanted.workload.lacking = shortage or wanted.workload.lacking
    return bool(shortage)
