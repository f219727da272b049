"""Studies in the simulated project, in which one computer answers all its jobs with the same failure."""

from __future__ import annotations

import heapq
import math
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path
from typing import NamedTuple

from pymw.boinc.protocol.exit_statuses import EXCEEDED_MEMORY
from pymw.boinc.protocol.jobs import Workunit
from pymw_server.embedded.http.app import TIDY_SECONDS
from pymw_server.embedded.scheduling.request import SchedulerRequest
from pymw_server.embedded.settings import Settings

from tests.embedded.fake_volunteer import Reply
from tests.embedded.server_core import INPUTS, Given, ServerCore
from tests.embedded.simulated_client import Client, Job, Mode, Model, Task
from tests.support.endings import Ending

HOUR = 3600.0
_BEGIN = 1e6
_AT_ONCE = 10.0  # seconds


@dataclass(frozen=True)
class Study:
    """Calls of one function, and the healthy computers that make them.

    Attributes:
        calls, waves: The program submits that many calls, waits for all, and does so `waves` times.
        night: The seconds for which the healthy computers are switched off at first.
        deadline, quorum: The options of those names.
        next_rpc_delay: The setting. A longer one than we ship only makes a simulation cheaper.
    """

    calls: int
    seconds: float
    computers: int
    waves: int = 1
    night: float = 0.0
    deadline: float = 7 * 24 * HOUR
    quorum: int = 1
    next_rpc_delay: float = Settings.next_rpc_delay


class Outcome(NamedTuple):
    """The seconds of a study, its failed calls, and the jobs that the faulty computer has got."""

    seconds: float
    failed: int
    spoiled: int


class _Lender(Client):
    """A client that says how much memory it lends, as real ones do."""

    lent_memory = 4e9

    def _request(self) -> SchedulerRequest:
        request = super()._request()
        return replace(request, computer=replace(request.computer, lent_memory=self.lent_memory))


class _Faulty(_Lender):
    def __init__(self, first: float, ending: Ending, seconds: float) -> None:
        # A worker does not stay after a failure.
        super().__init__(Model(), _BEGIN, first, lambda given: Task(given._replace(secret=""), seconds))
        self._ending = ending
        self.spoiled = 0
        if ending.exit_status == EXCEEDED_MEMORY:  # it has measured a task that has room on the others
            self.lent_memory /= 2

    def _obey(self, reply: Reply) -> None:
        super()._obey(reply)
        for job in self._jobs.values():
            job.due = math.inf

    def _end(self, job: Job, status: int) -> None:
        super()._end(job, status)
        if not status:
            self.spoiled += 1
            _, exit_status, stderr = self._ending
            state = 3 if exit_status else 5
            self._reports[-1] = replace(
                self._reports[-1], exit_status=exit_status, state=state, stderr=stderr, files={}
            )


def run(folder: Path, study: Study, ending: Ending | None = None, is_late: bool = False) -> Outcome:
    """Run a study; with an ending, beside a computer that reports it at once, or after a call's time."""

    def task(given: Given) -> Task:
        return Task(given, study.seconds)

    settings = Settings(name="Lab", url="http://127.0.0.1/pymw/", next_rpc_delay=study.next_rpc_delay)
    first = _BEGIN - 2 * (study.next_rpc_delay + 60)
    changes = [(-1.0, Mode.OFF), (study.night, Mode.COMPUTING)] if study.night else []
    clients: list[Client] = [
        _Lender(Model(changes=changes), _BEGIN, first + 1 + number, task) for number in range(study.computers)
    ]
    faulty = ending and _Faulty(first, ending, study.seconds if is_late else _AT_ONCE)  # it asks first
    with closing(ServerCore(folder, settings, is_checked=False)) as server:
        seconds = _until_the_end(server, study, [*clients, faulty] if faulty else clients)
        (failed,) = server.db.execute("SELECT count(*) FROM workunit WHERE error_mask != 0").fetchone()
    return Outcome(seconds, failed, faulty.spoiled if faulty else 0)


def _until_the_end(server: ServerCore, study: Study, clients: list[Client]) -> float:
    horizon = _BEGIN + study.night + 5 * study.waves * study.calls * study.seconds
    events = [(client.next_event(), number) for number, client in enumerate(clients)]
    heapq.heapify(events)
    submitted, next_tidying = 0, _BEGIN
    while True:
        now, number = heapq.heappop(events)
        (ended,) = server.db.execute("SELECT count(*) FROM finished").fetchone()
        if ended == study.waves * study.calls or now > horizon:
            return now - _BEGIN
        if now >= _BEGIN and ended == submitted:
            job = Workunit(name="", inputs=INPUTS, batch="study", function="f", delay_bound=study.deadline)
            job = replace(job, min_quorum=study.quorum, target_nresults=study.quorum)
            names = [f"study_{ended + position}" for position in range(study.calls)]
            server.submit([replace(job, name=name, network=False) for name in names], now)
            submitted += study.calls
        if now >= next_tidying:
            server.look_after_stays(now)
            server.tidy(now)
            next_tidying = now + max(TIDY_SECONDS, study.next_rpc_delay)
        client = clients[number]
        client.advance(now)
        client.act(server)
        heapq.heappush(events, (max(now, client.next_event()), number))
