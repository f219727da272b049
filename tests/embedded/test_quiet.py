"""Clients, workers and scripts ask only as often as they could learn something. The clock is a fake."""

import itertools
from contextlib import ExitStack, closing

import pytest
from pymw.boinc.protocol.jobs import Input, Output, Workunit
from pymw.boinc.protocol.waiting_reasons import Delays
from pymw.errors import ProjectError
from pymw_platforms import BROWSER
from pymw_server.embedded.records import stays, waiting
from pymw_server.embedded.scheduling import crowd
from pymw_server.embedded.scheduling.request import IDENTITY_PREFIX, Clocks, Computer, SchedulerRequest
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.web import figures
from pymw_worker.stay.messages import BEAT, DONE, JOB, LEAVE, NOTHING, RUNNING, STARTED

from tests.embedded.core_volunteer import Worker
from tests.embedded.server_core import INPUTS, KEY, ServerCore, given_in

pytestmark = pytest.mark.moderate

MINUTE = 60
QUICK = 15  # seconds, which leave a turn to a backup project
SCRIPT = IDENTITY_PREFIX + "0" * 32


class Client:
    """A client with its workers and its script. Each asks when the project has told it to.

    Attributes:
        requests, beats: The times of the client's requests, and of its workers' heartbeats.
        state: What its workers say; None if they are not in contact.
    """

    def __init__(self, lab, processors=1, platform="p", identity="", **about):
        self.lab, self.platform, self.about = lab, platform, about
        self.computer = Computer(identity, "", "", processors, 1e9, 8e9, processors=processors)
        self.hostid = self.pause = self.due = self.beat_due = self.script_due = self.stay_end = 0
        self.workers, self.requests, self.beats = [], [], []
        self.state, self.time_left = STARTED, None

    def act(self):
        server, now = self.lab.server, self.lab.now
        if now >= self.due:
            self.ask()
        if self.state and self.workers and now >= self.beat_due:
            for worker in self.workers:
                job = worker.job
                worker.ask(self.state, now, left=max(0, self.stay_end - now))
                worker.job = job
            self.beats.append(now)
            self.beat_due = now + (server.pause or BEAT)
        if self.computer.cpid and now >= self.script_due:
            status = server.status(self.computer.cpid, now, self.time_left)
            self.script_due = now + float(status.get("pause", 5))

    def ask(self):
        now, idle = self.lab.now, max(0, self.computer.processors - len(self.workers))
        request = SchedulerRequest(
            *(KEY, self.hostid, max(0, len(self.requests) - 1), "7", (self.platform,), True, 1, idle, "key"),
            computer=self.computer,
            others={worker.own.name for worker in self.workers},
            clocks=Clocks(1, now, now),
            **self.about,
        )
        reply = self.lab.server.answer(request, {}, now)
        self.hostid = int(reply.value("hostid") or self.hostid)
        self.workers += [Worker(self.lab.server, given) for given in given_in(reply)]
        self.requests.append(now)
        self.pause = float(reply.value("next_rpc_delay"))
        self.due = now + self.pause


class Lab:
    def __init__(self, server):
        self.server, self.now, self.clients, self.numbers = server, 1e6, [], itertools.count()

    def submit(self, seconds=7200, inputs=INPUTS, **about):
        name = f"wu{next(self.numbers)}"
        about |= {"outputs": (Output("out"),), "in_parts": True, "network": False, "delay_bound": 1e6}
        self.server.submit(
            [Workunit(name=name, inputs=inputs, rsc_fpops_est=seconds * 1e9, **about)], self.now
        )
        return name

    def join(self, **about):
        self.clients.append(client := Client(self, **about))
        client.act()
        return client

    def with_guest(self, **about):
        """Return a new client whose worker has just got a long guest."""
        self.submit(1)
        client = self.join(**about)
        self.submit()
        assert client.workers[0].ask(DONE, self.now, left=300) == JOB
        client.state, client.stay_end, client.beat_due = RUNNING, self.now + 300, 0
        return client

    def wait(self, seconds):
        for _ in range(seconds // 2):
            self.now += 2
            for client in self.clients:
                client.act()
            self.server.look_after_stays(self.now)

    def stalled(self):
        return self.server.db.execute("SELECT count(*) FROM result WHERE stalled").fetchone()[0]


@pytest.fixture
def new_lab(tmp_path):
    with ExitStack() as stack:

        def make(**settings):
            chosen = Settings(name="Lab", url="http://127.0.0.1/pymw/", **settings)
            return Lab(stack.enter_context(closing(ServerCore(tmp_path, chosen, is_checked=False))))

        yield make


@pytest.fixture
def lab(new_lab):
    return new_lab()


@pytest.mark.parametrize(
    ("settings", "about", "longest"),
    [
        ({}, {}, 300),
        ({"max_idle_delay": 40}, {}, 40),
        ({"next_rpc_delay": 2}, {}, QUICK),
        ({"next_rpc_delay": 12}, {}, QUICK),
        ({}, {"is_private": True}, 5),
        ({}, {"platform": BROWSER}, QUICK),
    ],
)
def test_the_pause_of_an_idle_client_grows_after_fifteen_minutes(new_lab, settings, about, longest):
    lab = new_lab(**settings)
    client = lab.join(**about)
    lab.wait(15 * MINUTE)
    assert client.pause <= QUICK
    lab.wait(10 * MINUTE)
    assert client.pause == longest


def test_the_limit_can_only_be_lowered(new_lab):
    with pytest.raises(ProjectError, match="max_idle_delay must be at most 300, and is 301"):
        new_lab(max_idle_delay=301)


def test_calls_that_a_client_can_neither_get_nor_copy_do_not_keep_it_quick(lab):
    lab.submit()
    lab.submit(cores=8)
    client = lab.join(processors=2)
    lab.wait(25 * MINUTE)
    assert (len(client.workers), client.pause) == (1, 300)


def test_a_program_hears_when_resting_computers_ask_and_they_are_quick_afterwards(lab, monkeypatch, caplog):
    client = lab.join(processors=2)
    lab.wait(25 * MINUTE)
    client.ask()
    lab.wait(2 * MINUTE)
    db, settings = lab.server.db, lab.server.settings
    assert figures.connected(db, settings, lab.now) == 1
    monkeypatch.setattr("pymw.boinc.protocol.waiting_reasons._CHECK_PERIOD", 0)
    Delays(lambda names: waiting.of_workunits(db, settings, names, lab.now)).look([lab.submit()])
    assert "the next asks for work within 3 min" in caplog.text
    lab.wait(10 * MINUTE)
    assert client.workers and client.pause <= QUICK


@pytest.mark.parametrize(("state", "pause"), [(STARTED, 300), (None, MINUTE)])
def test_a_long_pause_is_not_silence_but_a_computer_that_is_switched_off_is_soon_missed(lab, state, pause):
    lab.submit()
    busy, idle = lab.join(), lab.join()
    busy.state = state
    lab.wait(20 * MINUTE)
    assert busy.pause == pause
    assert idle.pause <= QUICK and not idle.workers
    busy.ask()
    lab.clients.remove(busy)
    lab.wait(MINUTE)
    assert not lab.server.silent(lab.now)
    lab.wait(2 * MINUTE)
    assert lab.server.silent(lab.now) == {busy.hostid}


def test_a_program_is_not_told_to_wait_for_a_client_whose_worker_will_ask_first(lab):
    client = lab.with_guest()
    lab.wait(150)
    client.ask()
    assert client.workers[0].ask(DONE, lab.now) == NOTHING
    lab.now += 1
    (reason,) = waiting.of_workunits(lab.server.db, lab.server.settings, [lab.submit()], lab.now).values()
    assert (client.pause, reason.kind) == (75, "queue")


def test_a_quiet_client_is_back_in_time_for_the_successor_of_its_stay(lab):
    client = lab.with_guest()
    lab.wait(20 * MINUTE)
    ages = [time - client.requests[0] for time in client.requests]
    assert sum(300 - stays.HANDOVER <= age <= 300 for age in ages) >= 2
    assert sum(age > 10 * MINUTE for age in ages) == 2


@pytest.mark.parametrize(("seconds", "step"), [(20, NOTHING), (150, LEAVE)])
def test_a_guest_does_not_wait_for_files_from_a_client_in_a_long_pause(lab, seconds, step):
    client = lab.with_guest()
    lab.wait(seconds)
    client.ask()
    lab.server.stage("large_data", 20_000_000)
    lab.submit(inputs=(*INPUTS, Input("large_data", "data", sticky=True)))
    assert client.workers[0].ask(DONE, lab.now) == step


def test_a_busy_client_is_quick_while_it_downloads(lab):
    client = lab.with_guest()
    lab.wait(20 * MINUTE)
    client.ask()
    assert client.pause == 300
    lab.server.stage("large_data", 20_000_000)
    client.about |= {"files": ("large_data",), "downloads": frozenset({"large_data"})}
    client.ask()
    lab.wait(10 * MINUTE)
    assert client.pause <= QUICK
    client.about["downloads"] = frozenset()
    lab.wait(20 * MINUTE)
    assert client.pause == 300


def test_a_client_tells_how_far_its_job_is_before_its_batch_job_ends(lab):
    lab.submit()
    client = lab.join(identity=SCRIPT, is_private=True)
    lab.wait(10 * MINUTE)
    client.time_left = 50
    lab.wait(6)
    client.ask()
    assert client.pause <= 10


@pytest.mark.parametrize("start", ["not yet", "announced", "shown"])
def test_a_job_that_gets_its_turn_after_a_long_pause_has_neither_stalled_nor_run_in_it(lab, start):
    first = lab.submit()
    client = lab.join()
    lab.server.db.execute("UPDATE host SET stays = 0, invited = 0")  # so that it gets a queue
    lab.submit()
    client.ask()
    client.about["remaining"] = {"wu1_0": 7200}
    client.ask()
    lab.now += 300
    lab.server.cancel(first)
    del client.workers[0]
    if start == "announced":  # while the client's request waited for a busy server
        client.workers[0].ask(STARTED, lab.now)
    elif start == "shown":
        client.about["remaining"] = {"wu1_0": 7199}
    client.ask()
    (worked,) = lab.server.db.execute("SELECT worked FROM result WHERE name = 'wu1_0'").fetchone()
    assert worked <= 30 and not lab.stalled()
    lab.now += 7
    client.ask()
    assert lab.stalled() == 1, "its estimate stands still"


@pytest.fixture
def crowded(lab, monkeypatch):
    """A lab in which each client, worker and script stands for hundreds, and adds four seconds to pauses."""
    monkeypatch.setattr(crowd, "_REQUESTS_A_SECOND", 0.25)
    for _ in range(10):
        lab.join()
    lab.wait(6)
    return lab


@pytest.mark.parametrize("change", ["none", "the others leave", "restart"])
def test_a_crowd_stretches_all_pauses_and_none_of_them_is_silence(crowded, change):
    lab = crowded
    client = lab.with_guest(identity=SCRIPT, is_private=True)
    assert (client.pause, client.script_due - lab.now) == (40, 40)
    lab.wait(2)
    if change == "restart":
        lab.server.restart()
    elif change == "the others leave":
        lab.clients = [client]
        lab.server.db.execute("UPDATE host SET last_rpc = 1 WHERE id != ?", (client.hostid,))
    for _ in range(60):
        lab.wait(2)
        lab.server.note_request(lab.now)  # a real crowd leaves no gaps
        assert not lab.stalled() and client.hostid not in lab.server.silent(lab.now)
    assert client.beats[2] - client.beats[1] == 40
    client.state = None
    lab.wait(70)
    assert lab.stalled() == 1


def test_a_server_that_is_behind_gets_fewer_requests_until_it_has_caught_up(crowded):
    lab, client = crowded, crowded.clients[0]
    for _ in range(10):
        lab.wait(2)
        lab.server.look_after_stays(lab.now, delay=6)
    client.ask()
    assert client.pause > 120
    lab.wait(30)
    client.ask()
    assert client.pause == 40


def test_the_delay_of_the_server_is_not_the_silence_of_a_worker(lab):
    served, queued = lab.with_guest(), lab.with_guest()
    lab.wait(12)
    served.workers[0].ask(RUNNING, lab.now + 20)  # the look has waited behind this ask
    lab.server.look_after_stays(lab.now, delay=20)
    assert not lab.stalled()
    queued.state = None
    lab.wait(16)
    assert not lab.stalled()
    lab.wait(10)
    assert lab.stalled() == 1
