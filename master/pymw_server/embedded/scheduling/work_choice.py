"""Chooses results for a computer that asks for work.

Results wait in the order of their creation, retries before all others. A computer never gets two results of a
workunit. So the queue remembers for each computer the position up to which nothing is left for it: a request
costs as much as it hands out, however long the queue is.

It gets only what it can finish before the deadline, after what it has already; and while there is little
work, only its share. Before and after the queue, it may take over other computers' tasks (last_tasks.py).
"""

from __future__ import annotations

import sqlite3
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import Enum, auto
from itertools import islice

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.statuses import State
from pymw.boinc.protocol.waiting_reasons import Stage

from pymw_server.embedded.records.app_versions import AppVersion, for_workunit
from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.records.schema import program_of
from pymw_server.embedded.scheduling import homogeneous, learning, splitting
from pymw_server.embedded.scheduling.cards import ANY, Cards
from pymw_server.embedded.scheduling.forecast import Function
from pymw_server.embedded.scheduling.last_tasks import Speculation, Takeover
from pymw_server.embedded.scheduling.learning import Estimates
from pymw_server.embedded.scheduling.request import SchedulerRequest
from pymw_server.embedded.scheduling.volunteer_disk import VolunteerDisk
from pymw_server.embedded.scheduling.workload import Share, Task, Workload, lacking, width
from pymw_server.embedded.validation import causes, deadlines, transitions

_FIRST_WINDOW, _MAX_WINDOW = 8, 64  # results that are read together; most requests need few
_MAX_EXAMINED = 2000  # results in one request
# Tasks of unknown run time for each processor: a client never learns the run time afterwards.
_UNKNOWN = 4
_MAX_INPUT = 50e6  # bytes of the tasks' own input files that a computer gets in advance, for each processor
# Results that a computer may skip because it is too busy, before the search ends.
_MAX_POSTPONED = 64
_MAX_TAKEOVERS = 64  # other computers' results that are examined at once
# After this time a computer looks at the whole queue again: it may have more memory now.
_REMEMBER_SECONDS = 600.0
_HOSTS = 100_000  # whose position in the queue is remembered

_RESULTS = f"""
SELECT result.id, result.name, result.nonce, result.workunit, result.created, result.stage, workunit.job,
    workunit.function, workunit.calls, workunit.network, {program_of("workunit")} AS program, alike.kind
FROM result JOIN workunit ON workunit.id = result.workunit LEFT JOIN alike ON alike.workunit = workunit.id"""
_QUEUE = f"""{_RESULTS}
WHERE result.state = {State.UNSENT:d} AND result.card = ? AND result.retry = ? AND result.id > ?
ORDER BY result.id LIMIT ?"""
_STILL_NEEDED = f"""{_RESULTS}
WHERE result.id = ? AND result.state = {State.IN_PROGRESS:d} AND canonical IS NULL AND error_mask = 0"""
_HAD_BY_HOST = (
    f"SELECT 1 FROM result WHERE workunit = :workunit AND host = :host AND {deadlines.BARS} LIMIT 1"
)
_HAD_BY_ACCOUNT = f"""
SELECT 1 FROM result WHERE workunit = :workunit AND (host = :host OR account = :account) AND {deadlines.BARS}
LIMIT 1"""
_INPUT_BYTES = "SELECT total(nbytes) FROM input_file WHERE name = ?"
_SEND = f"""
UPDATE result SET state = {State.IN_PROGRESS:d}, host = ?, account = ?, app_version = ?, sent = ?,
    deadline = ?, card = ? WHERE id = ?"""
_STAY = f"UPDATE result SET stay = ?, stage = '{Stage.COMPUTING.value}', started = sent WHERE id = ?"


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


@dataclass(frozen=True, slots=True)
class StayingWorker:
    """A worker that asks for a job itself, instead of its client.

    Attributes:
        stay: the name of the client's job in which it runs.
        fits: returns whether it can run a workunit with the files and limits that it has.
    """

    stay: str
    fits: Callable[[Workunit, AppVersion], bool]


@dataclass(slots=True, kw_only=True)
class WorkRequest:
    """A request for work for processors or one type of cards, with all that decides which results it gets.

    Attributes:
        request: as the client sent it.
        host: the computer.
        versions: its app versions, by runtime.
        limit: the maximum number of results.
        workload: the tasks that it already has.
        share: its share of the waiting work.
        estimates: the learned run times and memory of functions on this computer.
        speculation: the expected ends of other computers' tasks.
        latency: the seconds that it takes to start a task and to report it.
        receiver: for a client, the layers that it has; or else the worker that asks.
        cards: the graphics cards that it is for; None for the processors.
    """

    request: SchedulerRequest
    host: Host
    versions: Mapping[str, AppVersion]
    limit: int
    workload: Workload
    share: Share
    estimates: Estimates
    speculation: Speculation
    latency: float
    receiver: VolunteerDisk | StayingWorker
    cards: Cards | None = None


class _Choice(Enum):
    """Why a computer does not get a result."""

    UNSUITABLE = auto()  # the computer's position in the queue passes it
    LATER = auto()  # the computer is too busy or too full now, and looks at it again


@dataclass(frozen=True, slots=True)
class _Offer:
    """A workunit as one computer would run it. `is_alike` says whether it binds replicas to one kind."""

    workunit_id: int
    workunit: Workunit
    version: AppVersion
    task: Task
    is_alike: bool
    calls: int


class _Search:
    """One request's way through the queue.

    Attributes:
        wanted: what it is for.
        card: the type of the graphics cards that it is for; "" for the processors.
        kind: the kind of computer, for workunits whose results must come from alike ones.
        taken: the results so far.
        seconds, cores: their processor time, and the cores that they use.
        examined, postponed: how many results it has looked at, and left for later.
    """

    def __init__(self, wanted: WorkRequest) -> None:
        self.wanted = wanted
        self.card = wanted.cards.type if wanted.cards else ""
        native_version = wanted.versions[""].id if "" in wanted.versions else 0
        self.kind = homogeneous.kind_of(wanted.request, native_version, wanted.cards)
        self.taken: list[Assignment] = []
        self.seconds = 0.0
        self.cores = 0
        self.examined = 0
        self.postponed = 0
        self._left: set[Function] = set()  # those whose results are for faster computers

    def unsent(self, db: sqlite3.Connection, retry: int, position: int) -> Iterator[sqlite3.Row]:
        """Yield the results after a position, until too many were examined."""
        queue = ANY if self.wanted.cards else ""
        window = _FIRST_WINDOW
        while self.examined < _MAX_EXAMINED:
            rows = db.execute(_QUEUE, (queue, retry, position, window)).fetchall()
            yield from rows
            if len(rows) < window:
                return
            position = rows[-1]["id"]
            window = min(2 * window, _MAX_WINDOW)

    def is_over(self) -> bool:
        """Return whether the computer has all that it asked for or may get, or is too busy for more."""
        wanted = self.wanted
        if not self._has_free(1) or not wanted.share.allows_more(
            wanted.workload.cores, wanted.workload.seconds
        ):
            return True
        return self._has_all() or self.postponed >= _MAX_POSTPONED

    def _has_all(self) -> bool:
        asked = self.wanted.cards or self.wanted.request
        is_satisfied = self.seconds >= asked.seconds and self.cores >= asked.instances
        return is_satisfied or len(self.taken) >= self.wanted.limit

    def is_busy(self) -> bool:
        """Return whether the computer has a task for each processor, or all that it asked for or may get."""
        workload = self.wanted.workload
        return workload.cores >= workload.processors or self._has_all()

    def leaves(self, db: sqlite3.Connection, row: sqlite3.Row, offer: _Offer) -> bool:
        """Return whether an unsent result is left to computers that would finish it clearly sooner."""
        speculation, function = (
            self.wanted.speculation,
            Function(row["program"], row["function"], bool(self.card)),
        )
        if function not in self._left:
            operations = speculation.forecast.pace(function).operations * row["calls"]
            operations = operations or offer.workunit.rsc_fpops_est
            if speculation.is_for_others(db, self.wanted.host.id, function, operations, row["created"]):
                self._left.add(function)
        return function in self._left

    def adds(self, offer: _Offer) -> bool:
        """Add a task to the computer's workload, if it has the time; return whether it has."""
        workload, is_unknown = self.wanted.workload, learning.is_unknown(offer.workunit)
        if is_unknown and workload.unknown >= _UNKNOWN * workload.processors:
            return False
        if not self._has_free(offer.task.cores) or not workload.add(offer.task):
            return False
        workload.unknown += is_unknown
        self.seconds += offer.task.seconds * offer.task.cores
        self.cores += offer.task.cores
        return True

    def _has_free(self, cores: int) -> bool:
        """Return False if another task would wait in the client's queue, behind a job that stays."""
        free = self.wanted.request.free_processors
        return free is None or bool(self.card) or self.cores + cores <= free


class ResultQueue:
    """Remembers each computer's position in the queue. Everything else is in the database."""

    def __init__(self, one_result_per_account: bool) -> None:
        self._per_account = one_result_per_account
        self._positions: dict[int, dict[tuple[str, int], int]] = {}  # by computer, type of card, retry
        self._cleared_at = time.monotonic()

    def take(self, db: sqlite3.Connection, wanted: WorkRequest, now: float) -> list[Assignment]:
        """Assign results to a computer, and add them to its workload. Call it in a transaction."""
        search = _Search(wanted)
        host, workload, on_card = wanted.host.id, wanted.workload, bool(wanted.cards)
        stuck = wanted.speculation.stuck(host, on_card, wanted.latency + workload.next_start)
        self._take_over(db, search, stuck, search.is_over, now)
        self._take_unsent(db, search, now)
        if not search.is_busy():
            late = wanted.speculation.late(host, on_card, wanted.latency)
            self._take_over(db, search, late, search.is_busy, now)
        return search.taken

    def _take_unsent(self, db: sqlite3.Connection, search: _Search, now: float) -> None:
        positions = self._positions_of(search.wanted.host.id)
        for retry in (1, 0):
            position = positions.get((search.card, retry), 0)
            later: int | None = None  # the position before the first result that is for later
            is_over = False
            for row in search.unsent(db, retry, position):
                if is_over := search.is_over():
                    break
                search.examined += 1
                offer = self._offer(db, search, row, bool(retry), now)
                if isinstance(offer, _Offer) and not search.leaves(db, row, offer) and search.adds(offer):
                    self._send(db, search, row, offer, now)
                elif offer is not _Choice.UNSUITABLE:
                    search.postponed += 1
                    if later is None:
                        later = position
                position = row["id"]
            positions[search.card, retry] = position if later is None else later
            if is_over:
                break

    def _take_over(
        self,
        db: sqlite3.Connection,
        search: _Search,
        takeovers: Iterable[Takeover],
        has_enough: Callable[[], bool],
        now: float,
    ) -> None:
        """Move or copy other computers' results to this one, as far as it can run them."""
        for takeover in islice(takeovers, _MAX_TAKEOVERS):
            if has_enough():
                return
            expected = takeover.projection.row
            row = db.execute(_STILL_NEEDED, (expected["id"],)).fetchone()
            if row is None or row["stage"] != expected["stage"]:  # the forecast is out of date
                continue
            offer = self._offer(db, search, row, True, now)
            if not isinstance(offer, _Offer):
                continue
            is_costly = may_have_effects(row, offer.version) or _repeats_download(row, offer, search.wanted)
            if is_costly and not takeover.has_stalled_for_long:
                continue
            if search.adds(offer):
                substitute = transitions.make_substitute(db, row["id"], takeover.is_move, now)
                self._send(db, search, substitute, offer, now)
                search.wanted.speculation.note_taken(takeover)

    def _offer(
        self, db: sqlite3.Connection, search: _Search, row: sqlite3.Row, is_retry: bool, now: float
    ) -> _Offer | _Choice:
        """Return how the computer would run a result's workunit, or why it cannot."""
        wanted = search.wanted
        if not self._suits(db, row, wanted.host, search.kind, now):
            return _Choice.UNSUITABLE
        workunit = wanted.estimates.apply(jobs.read(row["job"]), is_retry)
        version = _version(db, row, wanted.versions, workunit, is_retry)
        run_time = workunit.seconds_on(wanted.host.fpops)
        if version is None or run_time > workunit.delay_bound:
            return _Choice.UNSUITABLE
        if isinstance(wanted.receiver, StayingWorker):
            if not wanted.receiver.fits(workunit, version):
                return _Choice.LATER
        elif _waits_for_disk(wanted, wanted.receiver, workunit):
            return _Choice.LATER
        elif _lacks(wanted, wanted.receiver, workunit):
            return _Choice.UNSUITABLE
        if _has_enough_input(db, wanted.workload, workunit):
            return _Choice.LATER
        task = Task(workunit.delay_bound, run_time, width(workunit))
        is_alike = row["kind"] is not None
        return _Offer(row["workunit"], workunit, version, task, is_alike=is_alike, calls=row["calls"])

    def start_again(self, host: int) -> None:
        """Forget a computer's position in the queue, because its assignments were rolled back."""
        self._positions.pop(host, None)

    def _positions_of(self, host: int) -> dict[tuple[str, int], int]:
        if time.monotonic() - self._cleared_at > _REMEMBER_SECONDS or len(self._positions) > _HOSTS:
            self._positions.clear()
            self._cleared_at = time.monotonic()
        return self._positions.setdefault(host, {})

    def _suits(self, db: sqlite3.Connection, row: sqlite3.Row, host: Host, kind: str, now: float) -> bool:
        if not homogeneous.suits(db, row["workunit"], row["kind"], kind):
            return False
        values = {"workunit": row["workunit"], "host": host.id, "account": host.account, "now": now}
        return db.execute(_HAD_BY_ACCOUNT if self._per_account else _HAD_BY_HOST, values).fetchone() is None

    def _send(
        self, db: sqlite3.Connection, search: _Search, result: sqlite3.Row, offer: _Offer, now: float
    ) -> None:
        """Give the computer an unsent result, of which the id, name and nonce are known."""
        host, version, receiver = search.wanted.host, offer.version, search.wanted.receiver
        if offer.is_alike:
            homogeneous.bind(db, offer.workunit_id, search.kind)
        deadline = now + offer.workunit.delay_bound
        db.execute(_SEND, (host.id, host.account, version.id, now, deadline, search.card, result["id"]))
        if isinstance(receiver, StayingWorker):
            db.execute(_STAY, (receiver.stay, result["id"]))
        workunit = offer.workunit.on(version.platform)
        if _is_to_split(db, offer, search.wanted):
            workunit = splitting.marked(workunit)
        name, nonce = result["name"], result["nonce"]
        search.taken.append(Assignment(name, nonce, deadline, workunit, version, search.card, result["id"]))


def _is_to_split(db: sqlite3.Connection, offer: _Offer, wanted: WorkRequest) -> bool:
    return (
        splitting.pays(offer.calls, offer.task.seconds, wanted.latency)
        and splitting.is_moved(db, offer.workunit_id)
        and splitting.outlasts_queue(db, offer.calls, wanted.speculation.processors)
    )


def may_have_effects(row: sqlite3.Row, version: AppVersion) -> bool:
    """Return whether a task may use the network. Programs of earlier releases don't say it."""
    return version.plan_class == "network" if row["network"] is None else bool(row["network"])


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
    versions: Mapping[str, AppVersion],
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
    lacks_more = lacking(wanted.request.computer, workunit, wanted.cards, present=workunit.disk_bound)
    return not lacks_more and disk.must_wait(workunit)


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
    shortage = lacking(wanted.request.computer, workunit, wanted.cards, disk.present(workunit))
    wanted.workload.lacking = shortage or wanted.workload.lacking
    return bool(shortage)
