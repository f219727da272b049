"""Predicts when each task in progress will end, from what its computer has really done.

Three things decide that: the computer's speed (paces.py), the tasks before it in the computer's queue
(records/stages.py), and whether it advances. A task stalls if its computer is suspended or silent, works for
another project, postpones it, or is still downloading its files. The cause does not matter: the longer a task
has stalled, at once or in many short pauses, the longer it is expected to stall. Likewise, the longer a task
has been overdue, the longer it is expected to be, on any computer. That includes a finished task whose result
does not arrive: after a failed upload, a client backs off for up to hours.

A join script's computer is different, because it never comes back. Its task is not expected to end at all if
the script has fallen silent, or if its batch job will end first.
"""

from __future__ import annotations

import heapq
import math
import sqlite3
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.jobs import TYPICAL_FPOPS, UNKNOWN_FPOPS
from pymw.boinc.protocol.statuses import Outcome, State
from pymw_worker.stay.messages import SILENCE, SLOWEST_BEAT

from pymw_server.embedded.records import attendance, stays
from pymw_server.embedded.records.schema import program_of
from pymw_server.embedded.scheduling import paces
from pymw_server.embedded.scheduling.paces import Pace, benchmark
from pymw_server.embedded.validation.causes import Cause
from pymw_server.protocol.waiting_causes import Stage

LONG_STALL = 600.0  # seconds
_GONE_SECONDS = 30.0  # without a request from a script, which asks every five, or from its client
_PERSISTENCE = 3.0  # a stall is expected to last this many times as long again
_UNKNOWN_SECONDS = 10.0  # of a task about which nothing is known, until it has run longer
_LEAST_PROGRESS = 0.05  # below which a task's own report says little about its length
_MOST_RESULTS = 2000  # those with the nearest deadlines, which were mostly sent first
_MOST_HOSTS = 1000  # the most recently seen ones
_ACTIVE = (Stage.COMPUTING.value, Stage.HELD.value)

_COMPUTER = f"""
SELECT id, fpops, processors, usage, last_rpc, period, paused_since, script_heard, allocation_end,
    (SELECT max({stays.LAST_BEAT}) FROM stay WHERE stay.host = host.id) AS worker_heard
FROM host"""
_LONGEST_CUT_OFF = f"""
SELECT max(worked) FROM result JOIN workunit ON workunit.id = result.workunit
WHERE workunit = ? AND cause = '{Cause.LEFT.value}' AND first_call = delivered"""
_RECENT = f"{_COMPUTER} WHERE last_rpc > ? ORDER BY last_rpc DESC LIMIT {_MOST_HOSTS}"
# A job that delivers in parts counts as one of its remaining calls, which began at its last delivery.
_COLUMNS = f"""
    result.id, result.workunit, result.host, result.card, result.stage, result.sent,
    max(0, result.worked - coalesce(delivered_work, 0)) AS worked,
    result.started + coalesce(delivered_work, 0) AS started, workunit.calls - workunit.delivered AS calls,
    result.stay, result.stalled, workunit.job, workunit.function, workunit.delivered,
    workunit.min_quorum, {program_of("workunit")} AS program,
    (SELECT since FROM pause WHERE result = result.id) AS set_aside,
    coalesce({stays.HEARD}, result.sent) AS heard,
    (SELECT min(since) FROM undelivered WHERE result = result.id) AS finished,
    (SELECT max(error != '') FROM undelivered WHERE result = result.id) AS has_failed_upload,
    (SELECT max(progress) FROM message WHERE result = result.id) AS progress,
    (SELECT total(state != {State.OVER:d}) FROM result AS other WHERE workunit = workunit.id) AS pending,
    (SELECT total(outcome = {Outcome.SUCCESS:d}) FROM result AS other WHERE workunit = workunit.id)
        AS successes"""
_RESULTS = f"""
SELECT {_COLUMNS} FROM result INDEXED BY result_deadline CROSS JOIN workunit ON workunit.id = result.workunit
WHERE result.state = {State.IN_PROGRESS:d} AND canonical IS NULL AND error_mask = 0
ORDER BY result.deadline LIMIT {_MOST_RESULTS}"""
_ON_PROCESSORS = f"""
SELECT {_COLUMNS} FROM result JOIN workunit ON workunit.id = result.workunit
WHERE result.host = ? AND result.state = {State.IN_PROGRESS:d} AND result.card = '' AND error_mask = 0"""


class Serving(NamedTuple):
    """Since when the server could hear computers, as unix times. Its own absence is not their silence.

    Attributes:
        since: Its start, or the end of several minutes without any request.
        steadily_since: The end of the last gap between requests that no running script would have left.
        slack: The seconds of any silence that a crowd or the server's delay explains (crowd.py).
    """

    since: float
    steadily_since: float
    slack: float = 0.0


class Function(NamedTuple):
    """A function of a program, and whether it runs on graphics cards."""

    program: str
    name: str
    on_card: bool


@dataclass(slots=True)
class ComputerState:
    """A computer, with the columns of its row in `host`.

    Attributes:
        worker_heard: The time of its workers' last heartbeat.
        stalled: The seconds for which it has been suspended or silent; None if it computes.
        is_gone: Whether it is a script's, and has fallen silent, as after signal 9.
        time_left: The seconds until its batch job ends.
        busy: For each function that it runs, the seconds until each of those processors is free.
        longest_run: For each function that it has, the most seconds for which one of those tasks has run.
        held: The number of results that it has for its processors.
    """

    id: int
    fpops: float
    processors: int
    usage: float
    last_rpc: float
    period: float
    paused_since: float | None
    script_heard: float | None
    allocation_end: float | None
    worker_heard: float | None
    stalled: float | None = None
    is_gone: bool = False
    time_left: float = math.inf
    busy: dict[Function, list[float]] = field(default_factory=dict)
    longest_run: dict[Function, float] = field(default_factory=dict)
    held: int = 0


class Projection(NamedTuple):
    """The expected end of a result in progress.

    Attributes:
        row: Its _COLUMNS.
        operations: The size of its task.
        wait: The seconds until its end.
        pauses: The part of them in which its computer is expected to pause.
        stalled: The seconds for which it has not advanced, although it should; 0 if it advances.
        is_unstarted: Whether it will still be unstarted when its computer can next be told to drop it.
        is_lost: Whether its computer is gone.
        will_be_cut_off: Whether its batch job will end first.
    """

    row: sqlite3.Row
    function: Function
    operations: float
    wait: float
    pauses: float
    stalled: float
    is_unstarted: bool
    is_lost: bool
    will_be_cut_off: bool

    @property
    def until_value(self) -> float:
        """The seconds until its value arrives; infinite if that is not expected."""
        return math.inf if self.is_lost or self.will_be_cut_off else self.wait


class Predictor:
    """Predicts run times and ends, at one moment. It reads computers and paces when they are first needed.

    Attributes:
        time: That moment.
        computers: The ones that it has read, by id.
    """

    def __init__(self, db: sqlite3.Connection, serving: Serving, now: float) -> None:
        self.time = now
        self.computers: dict[int, ComputerState] = {}
        self._db = db
        self.serving = serving
        self._paces: dict[Function, Pace] = {}

    def at(self, now: float) -> Predictor:
        """Return a predictor for a later moment. It shares the paces, which are costly and change slowly."""
        later = Predictor(self._db, self.serving, now)
        later._paces = self._paces
        return later

    def computer(self, host: int) -> ComputerState:
        """Return the computer with this id."""
        if host not in self.computers:
            row = self._db.execute(f"{_COMPUTER} WHERE id = ?", (host,)).fetchone()
            self.computers[host] = self._computer(row)
        return self.computers[host]

    def pace(self, function: Function) -> Pace:
        """Return what is known about a function's run times."""
        if function not in self._paces:
            self._paces[function] = paces.read(self._db, function.program, function.name)
        return self._paces[function]

    def speed(self, computer: ComputerState, function: Function) -> float:
        """Return the operations that a computer does in a second of this function, on one processor."""
        believed = benchmark(computer.fpops, function.on_card) * computer.usage
        return believed / self.pace(function).slowness(computer.id)

    def seconds(self, computer: ComputerState, function: Function, operations: float) -> float:
        """Return how long a task takes on a computer, from its start to its end."""
        return operations / self.speed(computer, function)

    def usual_seconds(self, computer: ComputerState, function: Function, row: sqlite3.Row) -> float:
        """Return how long a task like this usually takes on a computer, given its `job` and `calls`."""
        operations = self.pace(function).operations * row["calls"] or jobs.read(row["job"]).rsc_fpops_est
        if operations != UNKNOWN_FPOPS:
            return self.seconds(computer, function, operations)
        # Until a task has ended, the one that has run longest is taken to be half done, and typical.
        return max(_UNKNOWN_SECONDS, 2 * computer.longest_run.get(function, 0.0))

    def call_seconds(self, computer: ComputerState, function: Function, row: sqlite3.Row) -> float:
        """Return how much of an allocation a job's next call needs, or all calls if it runs whole.

        That is the most that was declared, learned, or computed before a cut-off; 0 if nothing is known.

        Args:
            row: Has the job's `workunit`, `job`, its `delivered` calls and its other `calls`.
        """
        workunit = jobs.read(row["job"])
        calls = 1 if workunit.in_parts else row["calls"]
        lengths = [calls * self.seconds(computer, function, self.pace(function).operations)]
        if workunit.rsc_fpops_est != UNKNOWN_FPOPS:
            declared = workunit.rsc_fpops_est / TYPICAL_FPOPS  # a script's client has run no benchmark
            lengths.append(declared * calls / (row["delivered"] + row["calls"]))
        if row["calls"] == calls or row["delivered"]:
            (cut_off,) = self._db.execute(_LONGEST_CUT_OFF, (row["workunit"],)).fetchone()
            lengths.append(cut_off or 0.0)
        return max(lengths)

    def on_processors(self, host: int) -> list[Projection]:
        """Return the projections of all results that occupy a computer's processors, or wait for them."""
        rows = self._db.execute(_ON_PROCESSORS, (host,)).fetchall()
        return list(self._of_queue(self.computer(host), rows)) if rows else []

    def _computer(self, row: sqlite3.Row) -> ComputerState:
        computer = ComputerState(*row)
        if computer.allocation_end is not None:
            computer.time_left = max(0.0, computer.allocation_end - self.time)
        silence = self.time - max(computer.last_rpc, self.serving.since)
        patience = attendance.patience(computer.period)
        worker_heard = computer.worker_heard or -math.inf
        if computer.period > SLOWEST_BEAT and worker_heard > computer.last_rpc - stays.CONTACT:
            # Its client has a long pause because its workers were in contact, so they speak for it.
            silence = min(silence, self.time - worker_heard)
            patience = attendance.patience(SLOWEST_BEAT)
        if computer.script_heard is not None:
            if self.time - self.serving.steadily_since <= _GONE_SECONDS and silence < LONG_STALL:
                silence = 0.0  # the server, or its network, may have been away
            unheard = min(silence, self.time - computer.script_heard)
            computer.is_gone = unheard > _GONE_SECONDS + self.serving.slack
        if computer.is_gone and computer.allocation_end is not None:
            # After its batch job's end, it has been silent whether or not the server was there.
            silence = max(silence, self.time - max(computer.last_rpc, computer.allocation_end))
        if computer.paused_since is not None:
            computer.stalled = max(0.0, self.time - computer.paused_since)
        elif computer.is_gone or silence > patience + self.serving.slack:
            computer.stalled = silence
        return computer

    def _of_queue(self, computer: ComputerState, rows: Sequence[sqlite3.Row]) -> Iterator[Projection]:
        """Yield the projections of a computer's results for its processors, or for one type of card."""
        if not rows[0]["card"]:
            computer.held = len(rows)
        lanes: list[tuple[float, int]] = []  # for each processor: when it is free, and its last result
        functions = {row["id"]: _function(row) for row in rows}
        for row in rows:
            function = functions[row["id"]]
            computer.longest_run[function] = max(self._worked(row), computer.longest_run.get(function, 0.0))
        for row in sorted(rows, key=lambda row: (_is_in_line(row), row["sent"])):
            if row["finished"] is not None:
                yield self._of_delivery(computer, row, functions[row["id"]])
                continue
            start = heapq.heappop(lanes)[0] if lanes and _is_in_line(row) else None
            projection = self._of_result(computer, row, functions[row["id"]], start)
            if row["set_aside"] is None:  # otherwise it has left its processor to others
                heapq.heappush(lanes, (projection.wait, row["id"]))
            yield projection
        for free, result in lanes:
            computer.busy.setdefault(functions[result], []).append(free)

    def _of_result(
        self, computer: ComputerState, row: sqlite3.Row, function: Function, start: float | None
    ) -> Projection:
        """Return a result's projection. `start` is the seconds until its turn comes, if it is in line."""
        worked = self._worked(row)
        seconds = _length(row, self.usual_seconds(computer, function, row), worked)
        stalled = self.time - _stalled_since(row, self.time)
        # A guest's worker speaks for itself, also while its client is silent. But if its script is gone too,
        # the next of its slow heartbeats is not worth waiting for.
        if not row["stay"] or (computer.is_gone and self.time - row["heard"] > SILENCE):
            stalled = max(stalled, computer.stalled or 0.0)
        if start is None and stalled:
            start = _PERSISTENCE * stalled
        elif start is None:  # `worked` is as of the last request, unless the worker itself is in contact
            start = 0.0 if row["stay"] else min(0.0, computer.last_rpc - self.time)
        next_request = max(0.0, computer.last_rpc + computer.period - self.time)
        is_idle = stalled > 0 or row["stage"] not in _ACTIVE
        left = seconds - worked
        pauses = _further_pauses(computer, row, left)
        return Projection(
            row=row,
            function=function,
            operations=seconds * self.speed(computer, function),
            wait=start + left + pauses,
            pauses=pauses,
            stalled=stalled,
            is_unstarted=not row["stay"] and not worked and is_idle and start > next_request,
            is_lost=computer.is_gone and stalled > 0,
            will_be_cut_off=self._will_be_cut_off(computer, row, function, worked),
        )

    def _will_be_cut_off(
        self, computer: ComputerState, row: sqlite3.Row, function: Function, worked: float
    ) -> bool:
        if computer.allocation_end is None:
            return False
        return self.call_seconds(computer, function, row) - worked > computer.time_left

    def _of_delivery(self, computer: ComputerState, row: sqlite3.Row, function: Function) -> Projection:
        """Return the projection of a task that is finished, and whose result has not arrived."""
        overdue = max(0.0, self.time - row["finished"])
        seconds = max(self.usual_seconds(computer, function, row), self._worked(row))
        stalled = max(computer.stalled or 0.0, overdue if row["has_failed_upload"] else 0.0)
        return Projection(
            row=row,
            function=function,
            operations=seconds * self.speed(computer, function),
            wait=max(_PERSISTENCE * stalled, overdue),
            pauses=0.0,
            stalled=stalled,
            is_unstarted=False,
            is_lost=computer.is_gone,
            will_be_cut_off=False,
        )

    def _worked(self, row: sqlite3.Row) -> float:
        """Return the seconds for which a result is known to have run."""
        goes_on = row["stay"] and row["stalled"] is None and row["set_aside"] is None
        worked = row["worked"] + (max(0.0, self.time - row["heard"]) if goes_on else 0.0)
        # Both keep counting while a finished task's result is on its way.
        return float(max(0.0, worked - max(0.0, self.time - (row["finished"] or self.time))))


class Forecast(Predictor):
    """The recently seen computers, and the projections of the whole project's results.

    Attributes:
        projections: Of the results that their workunits wait for. Of a task and its copy, that is the
            earlier.
        rows_read: A measure of what it has cost.
    """

    def __init__(self, db: sqlite3.Connection, recent: float, serving: Serving, now: float) -> None:
        """Read the database. A computer without results must have asked after the unix time `recent`."""
        super().__init__(db, serving, now)
        self.recent = recent
        self.computers = {row["id"]: self._computer(row) for row in db.execute(_RECENT, (recent,))}
        queues = defaultdict(list)
        for row in db.execute(_RESULTS).fetchall():
            queues[row["host"], row["card"]].append(row)
        by_workunit = defaultdict(list)
        for (host, _), rows in queues.items():
            for projection in self._of_queue(self.computer(host), rows):
                by_workunit[projection.row["workunit"]].append(projection)
        self.projections = [each for projections in by_workunit.values() for each in _awaited(projections)]
        self.rows_read = len(self.computers) + sum(map(len, queues.values()))


def _length(row: sqlite3.Row, usual: float, worked: float) -> float:
    """Return a task's whole run time on its computer, on which such tasks usually take `usual` seconds."""
    if worked and (row["progress"] or 0) >= _LEAST_PROGRESS:
        return float(worked / min(1.0, row["progress"]))
    overdue = max(0.0, worked - usual)
    return usual + 2 * overdue


def _further_pauses(computer: ComputerState, row: sqlite3.Row, left: float) -> float:
    """Return for how long a task will pause in `left` seconds of computing, judged by its earlier pauses.

    The availability that a client states is of no use here: it is an average over days.
    """
    if row["started"] is None or not row["worked"]:
        return 0.0
    last_computing = (
        (row["stalled"] or row["heard"]) if row["stay"] else computer.paused_since or computer.last_rpc
    )
    paused = max(0.0, last_computing - row["started"] - row["worked"])
    return float(paused * min(_PERSISTENCE, left / row["worked"]))


def _function(row: sqlite3.Row) -> Function:
    return Function(row["program"], row["function"], bool(row["card"]))


def _is_in_line(row: sqlite3.Row) -> bool:
    """Return whether a result only waits for those before it."""
    return row["stage"] == Stage.QUEUED.value and row["stalled"] is None and row["set_aside"] is None


def _stalled_since(row: sqlite3.Row, now: float) -> float:
    """Return since when a result has not advanced for a reason of its own; `now` if there is none."""
    if row["stage"] == Stage.DOWNLOADING.value:
        return float(row["sent"])
    return float(row["set_aside"] or row["stalled"] or now)


def _awaited(projections: Sequence[Projection]) -> Sequence[Projection]:
    """Return the earliest projections of one workunit that complete its quorum."""
    row = projections[0].row
    if row["pending"] > len(projections):  # one is unsent, or too recent for this forecast
        return ()
    needed = max(1, row["min_quorum"] - int(row["successes"]))
    return sorted(projections, key=lambda each: (each.is_lost, each.until_value))[:needed]
