"""The real scheduler and database under a fake clock, with models of volunteers' computers.

A model asks as a client does: at the pace that the scheduler sets, and as soon as it has a result. It asks
for hours of work, runs its tasks in the order of their arrival, and obeys aborts. While it is suspended, its
tasks stand still, and it either keeps asking or falls silent. When it is switched off, its running tasks lose
their progress. The scheduler knows each computer's benchmark, which may be wrong, and nothing of the future.
"""

from __future__ import annotations

import hashlib
import heapq
import math
import random
import re
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field
from enum import Enum, auto
from pathlib import Path

from pymw.boinc.protocol.exit_statuses import ABORTED_BY_PROJECT
from pymw.boinc.protocol.jobs import TYPICAL_FPOPS, Input, Workunit
from pymw_server.embedded.http.uploads import Digest
from pymw_server.embedded.records import database, submission
from pymw_server.embedded.scheduling.request import (
    Clocks,
    Computer,
    ReportedResult,
    SchedulerRequest,
    UploadedFile,
)
from pymw_server.embedded.scheduling.scheduler import Scheduler
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.validation import deadlines

from tests.embedded.fake_volunteer import md5
from tests.embedded.test_histories import empty_project

HOUR = 3600.0
BEGIN = 1e6  # the time at which the tasks are submitted
_HORIZON = 60 * 24 * HOUR
_BUFFER = 2.4 * HOUR  # of work, for each processor
_POLL = 5.0  # seconds that a client takes to notice that it should ask
_TASK = re.compile(r"<result>\n<name>(.*?)</name>.*?<file_name>(.*?)</file_name>", re.DOTALL)
_ABORT = re.compile(r"<result_abort>\n<name>(.*?)</name>")
_HOSTID = re.compile(r"<hostid>(\d+)</hostid>")


class Mode(Enum):
    COMPUTING = auto()
    SUSPENDED = auto()  # it keeps asking
    SILENT = auto()  # it is suspended together with its network
    OFF = auto()


@dataclass(frozen=True)
class Model:
    """A computer.

    Attributes:
        speed, benchmark: What it does and what it claims, relative to a typical computer.
        changes: The seconds after the submission from which it is in each mode. It begins by computing.
        availability: The part of the time in which it computes, as its client has measured it.
    """

    speed: float = 1.0
    benchmark: float = 1.0
    processors: int = 1
    changes: Sequence[tuple[float, Mode]] = ()
    availability: float = 1.0

    def ends(self, seconds: float) -> Iterator[float]:
        """Yield when one processor would end tasks of this length, if it got one whenever it is free."""
        done, since, mode = 0.0, 0.0, Mode.COMPUTING
        for until, next_mode in [*self.changes, (_HORIZON, Mode.OFF)]:
            while mode is Mode.COMPUTING and (end := since + (seconds - done) / self.speed) <= until:
                yield end
                done, since = 0.0, end
            if mode is Mode.COMPUTING:
                done += (until - since) * self.speed
            if next_mode is Mode.OFF:
                done = 0.0
            since, mode = until, next_mode


def optimum(models: Sequence[Model], count: int, seconds: float) -> float:
    """Return the earliest time for the last of equal tasks, for a scheduler that knows the future."""
    ends = heapq.merge(*(model.ends(seconds) for model in models for _ in range(model.processors)))
    return next(end for number, end in enumerate(ends, 1) if number == count)


def volunteers(count: int, seed: int) -> list[Model]:
    """Return computers of unequal speed: 45 % are off at times, half suspend, and 5 % leave for good."""
    chance = random.Random(seed)
    models = []
    for _ in range(count):
        speed = chance.lognormvariate(0, 0.4)
        power = (12 * HOUR, 9 * HOUR) if chance.random() < 0.45 else None
        use = (3.2 * HOUR, 1.5 * HOUR) if chance.random() < 0.5 else None
        leaves = chance.uniform(0, 24 * HOUR) if chance.random() < 0.05 else math.inf
        changes = _changes(chance, power, use, leaves)
        availability = math.prod(means[0] / sum(means) for means in (power, use) if means)
        models.append(Model(speed, speed * chance.lognormvariate(0, 0.2), 1, changes, availability))
    return models


Means = tuple[float, float] | None  # the mean seconds without and with an interruption


def _changes(chance: random.Random, power: Means, use: Means, leaves: float) -> list[tuple[float, Mode]]:
    suspended = chance.choice([Mode.SUSPENDED, Mode.SILENT])
    switches = sorted([*_switches(chance, power, "off"), *_switches(chance, use, "used")])
    changes, states = [], set()
    for time, state in switches:
        if time < leaves:
            states ^= {state}
            changes.append((time, Mode.OFF if "off" in states else suspended if states else Mode.COMPUTING))
    return [*changes, (leaves, Mode.OFF)] if leaves < math.inf else changes


def _switches(chance: random.Random, means: Means, state: str) -> Iterator[tuple[float, str]]:
    if means is None:
        return
    time, is_interrupted = 0.0, chance.random() < means[1] / sum(means)
    if is_interrupted:
        yield time, state
    while (time := time + chance.expovariate(1 / means[is_interrupted])) < _HORIZON:
        yield time, state
        is_interrupted = not is_interrupted


@dataclass
class Task:
    """A result on a computer; `size` and `done` are seconds of a typical computer."""

    output: str
    size: float
    done: float = 0.0
    elapsed: float = 0.0


@dataclass
class Client:
    """The state of a model."""

    model: Model
    changes: list[tuple[float, Mode]]  # the next one last
    time: float
    due: float  # when it asks next
    mode: Mode = Mode.COMPUTING
    hostid: int = 0
    seqno: int = 0
    session: float = 1.0
    uptime: float = 0.0
    active_time: float = 0.0
    computed: float = 0.0  # seconds of a typical computer
    tasks: dict[str, Task] = field(default_factory=dict)
    reports: list[ReportedResult] = field(default_factory=list)

    def running(self) -> list[tuple[str, Task]]:
        return list(self.tasks.items())[: self.model.processors] if self.mode is Mode.COMPUTING else []

    def next_event(self) -> float:
        times = [self.time + (task.size - task.done) / self.model.speed for _, task in self.running()]
        times += [time for time, _ in self.changes[-1:]]
        return min([*times, self.due if self.can_ask else math.inf])

    @property
    def can_ask(self) -> bool:
        return self.mode in (Mode.COMPUTING, Mode.SUSPENDED)

    def advance(self, now: float) -> None:
        """Let time pass, at most until the next event."""
        seconds, self.time = now - self.time, now
        self.uptime += seconds * (self.mode is not Mode.OFF)
        self.active_time += seconds * (self.mode is Mode.COMPUTING)
        for name, task in self.running():
            task.done += seconds * self.model.speed
            task.elapsed += seconds
            self.computed += seconds * self.model.speed
            if task.done >= task.size - 1e-6:
                self.end(name, 0)
        while self.changes and self.changes[-1][0] <= now:
            _, self.mode = self.changes.pop()
            if self.mode is Mode.OFF:
                self.session = now
                for task in self.tasks.values():
                    task.done = task.elapsed = 0.0

    def end(self, name: str, status: int) -> None:
        task = self.tasks.pop(name)
        files = {} if status else {task.output: UploadedFile(1, "a", False)}
        self.reports.append(ReportedResult(name, status, 6 if status else 5, 0.0, task.elapsed, "", files))
        self.due = min(self.due, self.time + _POLL)

    def request(self) -> SchedulerRequest:
        model = self.model
        held = sum(task.size - task.done for task in self.tasks.values()) / model.speed
        seconds = max(0.0, model.processors * _BUFFER - held)
        idle = max(0, model.processors - len(self.tasks))
        computer = Computer(
            *("", "", "", model.processors, model.benchmark * TYPICAL_FPOPS, 8e9),
            processors=model.processors,
            on_fraction=model.availability,
        )
        return SchedulerRequest(
            *("0" * 32, self.hostid, self.seqno, "7", ("p",), seconds + idle > 0, seconds, idle, "key"),
            computer=computer,
            reports=self.reports,
            others=set(self.tasks),
            clocks=Clocks(self.session, self.uptime, self.active_time),
        )


@dataclass(frozen=True)
class Run:
    """What has happened.

    Attributes:
        ends: For each task, the seconds after the submission at which it ended.
        waste: The part of all computing that did not go into the results that counted.
        roles: How many results were copies, and how many were moved.
    """

    ends: list[float]
    waste: float
    roles: Counter[str]

    @property
    def seconds(self) -> float:
        return max(self.ends)


class Simulation:
    """A project and its clients. It checks that no task ends twice, and that no computer has one twice."""

    def __init__(self, folder: Path, models: Sequence[Model], **settings) -> None:
        self._settings = Settings(name="Lab", url="http://127.0.0.1:8080/pymw/", **settings)
        self._scheduler = Scheduler(self._settings, "key", b"secret", str)
        self._path = empty_project(folder)
        self._sizes: list[float] = []
        self._clients = []
        period = self._settings.next_rpc_delay
        for number, model in enumerate(models):
            changes = [(BEGIN + time, mode) for time, mode in reversed(model.changes)]
            first = BEGIN - 4 * (period + _POLL) + period * number / len(models)
            self._clients.append(Client(model, changes, first, first))

    def run(self, sizes: Sequence[float], **about) -> Run:
        """Run tasks that take these seconds on a typical computer. `about` is more of their workunits."""
        self._sizes = list(sizes)
        with closing(database.connect(self._path)) as self._db:
            self._db.execute("PRAGMA synchronous = OFF")
            ends = self._until_the_end(about)
            roles = Counter(row["role"] for row in self._db.execute("SELECT role FROM result"))
            assert not self._db.execute("SELECT 1 FROM workunit WHERE error_mask != 0").fetchone()
        computed = sum(client.computed for client in self._clients)
        return Run(ends, 1 - about.get("min_quorum", 1) * sum(sizes) / computed, roles)

    def _until_the_end(self, about: dict) -> list[float]:
        ends: dict[int, float] = {}
        events = [(client.next_event(), number) for number, client in enumerate(self._clients)]
        heapq.heapify(events)
        next_tidying = BEGIN
        while len(ends) < len(self._sizes):
            now, number = heapq.heappop(events)
            assert now < BEGIN + _HORIZON, f"only {len(ends)} tasks have ended"
            if now >= next_tidying:
                with database.transaction(self._db):
                    if next_tidying == BEGIN:
                        self._submit(about)
                    deadlines.tidy(self._db, self._settings, math.inf, now)
                next_tidying = now + HOUR
            client = self._clients[number]
            client.advance(now)
            if client.can_ask and client.due <= now:
                self._ask(client, now)
                for row in self._db.execute("SELECT * FROM finished WHERE sequence > ?", (len(ends),)):
                    assert row["workunit"] not in ends
                    ends[row["workunit"]] = now - BEGIN
            heapq.heappush(events, (max(now, client.next_event()), number))
        for client in self._clients:
            client.advance(now)
        return [ends[workunit] for workunit in sorted(ends)]

    def _submit(self, about: dict) -> None:
        self._db.execute("INSERT INTO input_file (name, nbytes, md5, created) VALUES ('bundle', 1, '', 0)")
        inputs = (Input("bundle", "pymw_bundle", sticky=True),)
        about = {"delay_bound": 7 * 24 * HOUR, **about}
        names = (f"wu{number}" for number in range(len(self._sizes)))
        submission.submit(self._db, [Workunit(name=name, inputs=inputs, **about) for name in names], BEGIN)

    def _ask(self, client: Client, now: float) -> None:
        digest = Digest(1, "a", hashlib.sha256(b"a").digest())
        digests = {name: digest for report in client.reports for name in report.files}
        with database.transaction(self._db):
            reply = self._scheduler.answer(self._db, client.request(), digests, "", now)
        client.reports, client.seqno = [], client.seqno + 1
        client.due = now + self._settings.next_rpc_delay + _POLL
        if hostid := _HOSTID.search(reply):
            client.hostid, client.seqno = int(hostid[1]), 0
        for name in _ABORT.findall(reply):
            client.end(name, ABORTED_BY_PROJECT)
        for name, output in sorted(_TASK.findall(reply), key=lambda task: md5(task[0].encode())):
            workunit = name.partition("_")[0]
            assert not any(held.startswith(f"{workunit}_") for held in client.tasks)
            client.tasks[name] = Task(output, self._sizes[int(workunit.removeprefix("wu"))])
