"""The real scheduler, stays and database under a fake clock, with models of volunteers' computers.

simulated_client.py says what a model does. The scheduler knows each computer's benchmark, which may be wrong,
and nothing of the future.
"""

from __future__ import annotations

import heapq
import math
import random
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path

from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.statuses import State
from pymw_server.embedded.settings import Settings
from pymw_worker.stay import messages

from tests.embedded.server_core import INPUTS, Given, ServerCore
from tests.embedded.simulated_client import POLL, Client, Mode, Model, Task
from tests.embedded.simulated_programs import Programs
from tests.embedded.simulated_room import SmallClient

__all__ = ["BEGIN", "HOUR", "Mode", "Model", "Run", "Simulation", "optimum", "volunteers"]

HOUR = 3600.0
BEGIN = 1e6  # the time at which the tasks are submitted
_HORIZON = 60 * 24 * HOUR
_UNSENT = (
    f"SELECT name FROM workunit WHERE id IN (SELECT workunit FROM result WHERE state = {State.UNSENT:d})"
)
_ROUND = 2.0  # seconds between the server's looks for silent workers


def optimum(models: Sequence[Model], count: int, seconds: float) -> float:
    """Return the earliest time for the last of equal tasks, for a scheduler that knows the future."""
    ends = heapq.merge(*(_ends(model, seconds) for model in models for _ in range(model.processors)))
    return next(end for number, end in enumerate(ends, 1) if number == count)


def _ends(model: Model, seconds: float) -> Iterator[float]:
    """Yield when one processor would end tasks of this length, if it got one whenever it is free."""
    done, since, mode = 0.0, 0.0, Mode.COMPUTING
    for until, next_mode in [*model.changes, (_HORIZON, Mode.OFF)]:
        while mode is Mode.COMPUTING and (end := since + (seconds - done) / model.speed) <= until:
            yield end
            done, since = 0.0, end
        if mode is Mode.COMPUTING:
            done += (until - since) * model.speed
        if next_mode is Mode.OFF:
            done = 0.0
        since, mode = until, next_mode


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


@dataclass(frozen=True)
class Run:
    """What has happened.

    Attributes:
        ends: For each task, the seconds after the submission at which it ended.
        waste: The part of all computing that did not go into the results that counted.
        roles: How many results were copies, and how many were moved.
        guests: How many of the results that counted were guests.
    """

    ends: list[float]
    waste: float
    roles: Counter[str]
    guests: int

    @property
    def seconds(self) -> float:
        return max(self.ends)


class Simulation:
    """A project and its clients. It checks that no task ends twice, and that no computer has one twice.

    It also compares the counts of the owner's pages with what the programs have got.

    Args:
        outages: For each restart of the server, its seconds after the submission, and how long it takes.
        saves_every: The seconds of a typical computer between a task's checkpoints.
        is_checked: As for ServerCore.
        settings: Those that differ from the ones that we ship.
    """

    def __init__(
        self,
        folder: Path,
        models: Sequence[Model],
        outages: Sequence[tuple[float, float]] = (),
        saves_every: float = math.inf,
        is_checked: bool = True,
        **settings,
    ) -> None:
        self._server = ServerCore(
            folder, Settings(name="Lab", url="http://127.0.0.1/pymw/", **settings), is_checked
        )
        self._outages = sorted(outages, reverse=True)  # the next one last
        self._saves_every = saves_every
        self._back_at = self._last_round = 0.0
        self._next_tidying = BEGIN
        self._sizes: list[float] = []
        self._workunits: dict[str, Workunit] = {}
        self._files: dict[str, int] = {}
        period = self._server.settings.next_rpc_delay
        self._clients = [
            self._client(model, BEGIN - 4 * (period + POLL) + period * number / len(models))
            for number, model in enumerate(models)
        ]

    def _client(self, model: Model, first: float) -> Client:
        if model.memory:
            return SmallClient(model, BEGIN, first, self._task, workunits=self._workunits, sizes=self._files)
        return Client(model, BEGIN, first, self._task)

    def stage(self, files: Mapping[str, int]) -> None:
        """Give the project data files of these sizes."""
        self._files.update(files)
        for name, nbytes in files.items():
            self._server.stage(name, nbytes)

    def run(
        self, sizes: Sequence[float], programs: Sequence[str] = (), needs: Sequence[Mapping] = (), **about
    ) -> Run:
        """Run tasks that take these seconds on a typical computer.

        Args:
            programs: The program of each task, if there are several.
            needs: For each task, the fields in which its workunit differs from the others.
            about: More of their workunits.
        """
        self._sizes = list(sizes)
        about = {"delay_bound": 7 * 24 * HOUR, **about}
        workunits = [Workunit(name=f"wu{number}", inputs=INPUTS, **about) for number in range(len(sizes))]
        if programs:
            workunits = [replace(job, batch=name) for job, name in zip(workunits, programs, strict=True)]
        if needs:
            workunits = [replace(job, **fields) for job, fields in zip(workunits, needs, strict=True)]
        self._workunits.update((workunit.name, workunit) for workunit in workunits)
        with closing(self._server):
            ends, db = self._until_the_end(workunits), self._server.db
            roles = Counter(row["role"] for row in db.execute("SELECT role FROM result"))
            counted = "SELECT count(*) FROM workunit JOIN result ON result.id = canonical WHERE stay != ''"
            (guests,) = db.execute(counted).fetchone()
            assert not db.execute("SELECT 1 FROM workunit WHERE error_mask != 0").fetchone()
        computed = sum(client.computed for client in self._clients)
        return Run(ends, 1 - about.get("min_quorum", 1) * sum(sizes) / computed, roles, guests)

    def _task(self, given: Given) -> Task:
        number = int(given.name.partition("_")[0].removeprefix("wu"))
        return Task(given, self._sizes[number], self._saves_every)

    def _until_the_end(self, workunits: list[Workunit]) -> list[float]:
        ends: dict[int, float] = {}
        programs = Programs(self._server.db, workunits)
        events = [(client.next_event(), number) for number, client in enumerate(self._clients)]
        heapq.heapify(events)
        while len(ends) < len(self._sizes):
            now, number = heapq.heappop(events)
            assert now < BEGIN + _HORIZON, f"only {len(ends)} tasks have ended"
            if workunits and now >= BEGIN:
                self._server.submit(workunits, BEGIN)
                workunits = []
            client = self._clients[number]
            client.advance(now)
            client.act(self._server if self._serve_until(now) else None)
            if isinstance(client, SmallClient):
                client.check([row["name"] for row in self._server.db.execute(_UNSENT)])
            for row in self._server.db.execute("SELECT * FROM finished WHERE sequence > ?", (len(ends),)):
                assert row["workunit"] not in ends
                ends[row["workunit"]] = now - BEGIN
                programs.receive(row["workunit"])
            programs.compare(now)
            heapq.heappush(events, (max(now, client.next_event()), number))
        for client in self._clients:
            client.advance(now)
        return [ends[workunit] for workunit in sorted(ends)]

    def _serve_until(self, now: float) -> bool:
        """Do what the server does by itself; return whether it is there."""
        while self._outages and BEGIN + self._outages[-1][0] <= now:
            self._back_at = self._last_round = BEGIN + sum(self._outages.pop())
            self._server.restart()
        if now < self._back_at:
            return False
        # Rounds change something only for a while after a worker was last heard.
        news = max(self._back_at, *(client.last_ask for client in self._clients))
        self._last_round = max(self._last_round, news - _ROUND)
        while self._last_round + _ROUND <= min(now, news + messages.SLOWEST_BEAT + 3 * messages.SILENCE):
            self._last_round += _ROUND
            self._server.look_after_stays(self._last_round)
        if now >= self._next_tidying:
            self._server.tidy(now)
            self._next_tidying = now + HOUR
        return True
