"""How work is shared: simulated clients, with their own clock, against the real scheduler."""

from __future__ import annotations

import heapq
import sqlite3
from collections.abc import Iterator
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path

import pytest
from pymw.boinc.protocol.jobs import TYPICAL_FPOPS, Input, Workunit
from pymw_server.embedded.http.uploads import Digest
from pymw_server.embedded.records import database, submission
from pymw_server.embedded.scheduling.request import Computer, ReportedResult, SchedulerRequest, UploadedFile
from pymw_server.embedded.scheduling.scheduler import Scheduler
from pymw_server.embedded.scheduling.workload import share
from pymw_server.embedded.settings import Settings

from tests.embedded.fake_volunteer import Reply
from tests.embedded.server_core import empty_project
from tests.support.soak import more, only_soaking

pytestmark = pytest.mark.slow

HOUR = 3600.0
POLL = 5.0  # seconds between a client's checks whether it should ask for work
BUFFER = 8640.0  # seconds of work for each processor that a client asks for


@dataclass
class Client:
    """A simulated client that is `slowness` times slower than its benchmark says."""

    ncpus: int
    speed: float = TYPICAL_FPOPS
    slowness: float = 1.0
    hostid: int = 0
    seqno: int = 0
    tasks: dict[str, float] = field(default_factory=dict)  # their deadlines
    ends: dict[str, float] = field(default_factory=dict)  # of those that run
    done: int = 0
    late: int = 0
    most: int = 0


class Site:
    """A project whose clients are simulated."""

    def __init__(self, db: sqlite3.Connection) -> None:
        self._db = db
        self._seconds = 0.0

    def run(
        self, clients: list[Client], count: int, seconds: float, period: float = 2, **about: float
    ) -> float:
        """Let idle clients run this many tasks, which take `seconds` on a typical one; return the total time.

        period: after which idle clients ask again. about: more of the workunits.
        """
        settings = Settings(name="Lab", url="http://127.0.0.1:8080/pymw/", next_rpc_delay=period)
        self._scheduler, self._seconds = Scheduler(settings, "key", b"secret", str), seconds
        for client in clients:
            self._ask(client, 0.0)
        bundle = Input("bundle", "pymw_bundle", sticky=True)
        with database.transaction(self._db):
            self._db.execute(
                "INSERT INTO input_file (name, nbytes, md5, created) VALUES ('bundle', 1, '', 0)"
            )
            jobs = (Workunit(name=f"wu{at:03}", inputs=(bundle,), **about) for at in range(count))  # type: ignore[arg-type]
            submission.submit(self._db, jobs, 0.0)
        queue = [(1.0 + number, number) for number in range(len(clients))]
        while True:
            now, number = heapq.heappop(queue)
            client = clients[number]
            self._ask(client, now)
            if sum(each.done for each in clients) == count:
                return now
            waiting = sorted(name for name in client.tasks if name not in client.ends)
            for name in waiting[: client.ncpus - len(client.ends)]:
                client.ends[name] = now + self._run_time(client)
            heapq.heappush(queue, (min([now + period + POLL, *client.ends.values()]), number))

    def _run_time(self, client: Client) -> float:
        return self._seconds * client.slowness * TYPICAL_FPOPS / client.speed

    def _ask(self, client: Client, now: float) -> None:
        """Let a client report what has ended, and ask for work."""
        reports, digests = [], {}
        for name in [name for name, end in client.ends.items() if end <= now]:
            del client.ends[name]
            client.done, client.late = client.done + 1, client.late + (now > client.tasks.pop(name))
            output = f"{name}_r1_0"
            digests[output] = Digest(1, "a", b"a" * 32)
            files = {output: UploadedFile(1, "a", False)}
            reports.append(ReportedResult(name, 0, 5, 1.0, self._run_time(client), "", files))
        missing = max(0.0, client.ncpus * BUFFER - len(client.tasks) * self._run_time(client))
        idle = max(0, client.ncpus - len(client.tasks))
        request = SchedulerRequest(
            *("0" * 32, client.hostid, client.seqno, "7", ("p",), missing > 0, missing, idle, "key"),
            computer=Computer("", "", "", client.ncpus, client.speed, 8e9, processors=client.ncpus),
            reports=reports,
            others=set(client.tasks),
        )
        client.seqno += 1
        with database.transaction(self._db):
            reply = Reply(self._scheduler.answer(self._db, request, digests, "", now))
        if hostid := reply.value("hostid"):
            client.hostid, client.seqno = int(hostid), 0
        for text in reply.blocks("result"):
            client.tasks[Reply(text).value("name")] = float(Reply(text).value("report_deadline"))
        client.most = max(client.most, len(client.tasks))


@pytest.fixture
def site(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    """A project without computers."""
    monkeypatch.setattr("secrets.randbits", lambda bits: 1)  # part of the names of output files
    with closing(database.connect(empty_project(tmp_path))) as db:
        yield Site(db)


def test_a_share_is_half_of_what_a_computer_will_do_unless_it_is_alone() -> None:
    assert share(24, 0, 1.0) == 24
    assert share(24, 0, 1 / 3) == 4
    assert share(20, 4, 1 / 3) == 4, "what it has counts"


def test_idle_clients_share_a_few_tasks(site: Site) -> None:
    clients = [Client(1) for _ in range(3)]
    seconds = site.run(clients, 24, 12)
    assert [client.done for client in clients] == [8, 8, 8]
    assert seconds <= 1.2 * 24 * 12 / 3


def test_clients_get_work_by_their_speed(site: Site) -> None:
    slow, fast, double = clients = [Client(1), Client(1, 3 * TYPICAL_FPOPS), Client(2)]
    seconds = site.run(clients, 600, 6)
    for client, part in ((slow, 100), (fast, 300), (double, 200)):
        assert client.done == pytest.approx(part, rel=0.2)
    assert seconds <= 1.2 * 600 * 6 / 6


@only_soaking("test_simulation.py has a slow computer")
def test_a_client_that_is_slower_than_it_says_gets_less_in_the_end(site: Site) -> None:
    clients = [Client(1, slowness=4), Client(1)]
    seconds = site.run(clients, 500, 2)
    assert clients[1].done == pytest.approx(400, rel=0.2)
    assert seconds <= 1.2 * 500 * 2 * 4 / 5


@pytest.mark.parametrize("deadline", [4, *more(1.5, 24)])
def test_no_client_holds_more_than_it_can_finish(site: Site, deadline: float) -> None:
    clients = [Client(2), Client(4), Client(16)]
    seconds = site.run(
        clients, 300, HOUR, 300, delay_bound=deadline * HOUR, rsc_fpops_est=HOUR * TYPICAL_FPOPS
    )
    for client in clients:
        assert client.late == 0
        assert client.ncpus <= client.most <= client.ncpus * int(deadline)
    assert seconds <= 1.15 * 300 * HOUR / 22
