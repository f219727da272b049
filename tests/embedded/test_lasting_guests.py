"""The project keeps each promise about an ordinary job for a guest, too. It runs under a fake clock."""

from contextlib import closing
from types import SimpleNamespace

import pytest
from pymw.boinc.protocol.jobs import UNKNOWN_FPOPS, Output, Workunit
from pymw.boinc.protocol.statuses import Outcome, State
from pymw_server.embedded.http.uploads import Digest
from pymw_server.embedded.records import waiting
from pymw_server.embedded.scheduling import request
from pymw_server.embedded.settings import Settings
from pymw_worker.stay.messages import (
    BUSY,
    CANCEL,
    DONE,
    JOB,
    LEAVE,
    NOTHING,
    RUNNING,
    STARTED,
    SUSPENDED,
    Ask,
)

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.server_core import INPUTS, KEY, ServerCore, given_in

pytestmark = pytest.mark.slow

STEP = 4  # seconds between the asks of workers, and the requests of clients
HOUR = 3600
TOOK_TOO_LONG, TOO_MUCH_MEMORY = 197, 198


class Client(FakeVolunteer):
    """A client with clocks, which asks whenever time passes unless it is silent."""

    def __init__(self, lab, ncpus):
        super().__init__(lab, KEY, f"{len(lab.clients):032x}", ("p",), ncpus)
        self.is_silent, self.seconds = False, 100
        self.estimates = ""  # of its tasks' remaining times
        self.workers, self.aborted, self.deadlines = [], [], []

    def ask(self):
        clocks = f"<total_duration>{self.seconds}</total_duration>"
        clocks += f"<total_active_duration>{self.seconds}</total_active_duration>"
        reply = super().ask(extra=f"<time_stats>{clocks}</time_stats>{self.estimates}")
        self.workers += [Worker(self.http, self, given) for given in given_in(reply)]
        self.aborted += reply.names("result_abort")
        self.deadlines += map(float, reply.values("report_deadline"))


class Worker:
    """It repeats `state` whenever time passes; None is silence. It obeys the answers."""

    def __init__(self, lab, client, given):
        self.lab, self.client, self.own, self.job = lab, client, given, given
        self.state, self.elapsed, self.answers = None, 0.0, []

    def ask(self, state, digests=()):
        ask = Ask(self.own.secret, self.job.name if self.job and state != BUSY else "", state)
        ask.is_lasting, ask.left, ask.elapsed = True, 100.0, self.elapsed
        action, guest = self.lab.server.answer_worker(ask, dict(digests), self.lab.now)
        self.answers.append(action)
        if action == JOB:
            self.job, self.state, self.elapsed = guest, RUNNING, 0.0
        elif action in (CANCEL, LEAVE):
            self.state = None
        elif state == DONE:
            self.job, self.state = None, ""
        return action

    def finish(self):
        return self.ask(DONE, {self.job.output: Digest(1, "md5", b"value")})


class Lab:
    """A server and its clock. To its clients it is the network."""

    def __init__(self, server):
        self.server, self.now, self.clients = server, 1e6, []

    def post(self, path, content):
        return SimpleNamespace(
            status_code=200, text=self.server.answer(request.read(content), {}, self.now).text
        )

    def submit(self, name, seconds=20, **about):
        about = {"inputs": INPUTS, "rsc_fpops_est": seconds * 1e9, "network": False, **about}
        self.server.submit([Workunit(name=name, **about)], self.now)

    def join(self, ncpus=1):
        self.clients.append(client := Client(self, ncpus))
        client.ask()
        return client

    def stay(self, **about):
        """Return the idle worker of a new computer."""
        self.submit(f"own{len(self.clients)}", **about)
        (worker,) = self.join().workers
        assert worker.finish() == NOTHING
        return worker

    def guest(self, **about):
        """Return a worker that has run the guest `wu` for a while, and an idle one on another computer."""
        worker, idle = self.stay(), self.stay()
        self.submit("wu", **about)
        assert worker.ask("") == JOB
        self.wait(12)
        return worker, idle

    def wait(self, seconds):
        for _ in range(seconds // STEP):
            self.now += STEP
            for client in self.clients:
                client.seconds += STEP
                for worker in client.workers:
                    worker.elapsed += STEP * (worker.state == RUNNING)
                    if worker.state is not None:
                        worker.ask(worker.state)
                if not client.is_silent:
                    client.ask()
            self.server.look_after_stays(self.now)
            self.server.tidy(self.now)

    def results(self, workunit="wu"):
        query = "SELECT * FROM result WHERE name LIKE ? || '\\__' ESCAPE '\\' ORDER BY id"
        return self.server.db.execute(query, (workunit,)).fetchall()

    def outcomes(self, workunit="wu"):
        return [Outcome(row["outcome"]) for row in self.results(workunit)]

    def why(self):
        return waiting.of_workunits(self.server.db, self.server.settings, ["wu"], self.now)["wu"].text


@pytest.fixture
def lab(tmp_path):
    settings = Settings(name="Lab", url="http://127.0.0.1/pymw/", stay_seconds=1e6)  # idle workers remain
    with closing(ServerCore(tmp_path, settings)) as server:
        yield Lab(server)


@pytest.mark.parametrize("state", [SUSPENDED, None], ids=["suspended", "silent"])
def test_a_long_guest_sits_out_a_pause_and_a_restart_of_the_server(lab, state):
    worker, _ = lab.guest(seconds=250)
    lab.wait(200)
    worker.state = state
    lab.wait(20)
    lab.server.restart()
    lab.wait(20)
    worker.state = RUNNING
    lab.wait(40)
    worker.finish()
    assert (lab.outcomes(), worker.client.aborted) == ([Outcome.SUCCESS], [])


@pytest.mark.usual
@pytest.mark.parametrize("state", [STARTED, RUNNING])
def test_heartbeats_slow_down_with_the_age_of_their_job(lab, state):
    worker = lab.stay() if state == RUNNING else None
    lab.submit("wu", seconds=250)
    if worker:
        assert worker.ask("") == JOB
    else:
        (worker,) = lab.join().workers
    began, pauses = lab.now, []
    for age in (0, 8, 60, 600):
        lab.now = began + age
        assert worker.ask(state) == NOTHING
        pauses.append(lab.server.pause)
    assert pauses == [None, None, 12, 55]


def test_a_slow_heartbeat_is_not_silence_but_a_missing_one_is(lab):
    worker, _ = lab.guest(seconds=290)
    lab.wait(268)
    worker.state, why = None, lab.why()
    lab.wait(60)
    assert (lab.results()[0]["stalled"], lab.results()[0]["worked"], lab.why()) == (None, 280, why)
    lab.server.restart()  # the heartbeat has failed, and the worker takes its time
    lab.wait(60)
    assert lab.results()[0]["stalled"] is None
    lab.wait(8)
    assert lab.results()[0]["stalled"] is not None


def test_heartbeats_speed_up_before_the_end_of_a_batch_job(lab):
    worker, _ = lab.guest(seconds=290)
    lab.now += 280
    lab.server.db.execute("UPDATE host SET allocation_end = ?", (lab.now + 20,))
    worker.ask(RUNNING)
    assert lab.server.pause == 4


def test_the_guest_of_a_killed_script_is_taken_over_before_its_next_heartbeat(lab):
    worker, idle = lab.guest(seconds=290)
    lab.wait(268)
    lab.server.db.execute("UPDATE host SET script_heard = ? WHERE id = ?", (lab.now, worker.client.hostid))
    worker.state, worker.client.is_silent = None, True
    lab.wait(40)
    assert JOB in idle.answers


def test_a_full_project_takes_a_further_worker_when_one_has_left(lab, monkeypatch):
    monkeypatch.setattr("pymw_server.embedded.stays.exchange.MAX_STAYS", 1)
    lab.submit("own0"), lab.submit("own1")
    first, second = lab.join(ncpus=2).workers
    for worker in (first, second, second):
        worker.ask(STARTED)
    connected = "SELECT count(*) FROM stay WHERE heard = ?"
    assert lab.server.db.execute(connected, (lab.now,)).fetchone()[0] == 1
    assert first.finish() == NOTHING, "it has its connection already"
    lab.now += 70
    second.ask(STARTED)
    assert lab.server.db.execute(connected, (lab.now,)).fetchone()[0] == 1


def test_a_running_job_hears_the_length_that_the_project_has_learned_since(lab):
    for name in ("map_1", "map_2"):
        lab.submit(name, rsc_fpops_est=UNKNOWN_FPOPS, function="f", batch="map", outputs=(Output("out"),))
    first, second = lab.join(ncpus=2).workers
    second.ask(STARTED)
    assert lab.server.length is None
    lab.now += 500
    first.elapsed = 500
    first.finish()
    second.ask(STARTED)
    assert lab.server.length == pytest.approx(500)


@pytest.mark.parametrize("seconds", [2000, 100], ids=["not invited", "announced"])
def test_a_stay_ends_for_a_job_that_an_urgent_one_has_displaced(lab, seconds):
    lab.submit("wu", seconds)
    client = lab.join()
    if seconds == 100:
        client.workers[0].ask(STARTED)
    lab.submit("urgent", 5, delay_bound=600)
    lab.wait(STEP)
    lab.submit("next")
    client.workers[1].ask(STARTED)
    assert client.workers[1].finish() == LEAVE
    lab.wait(20)
    assert (client.aborted, lab.results()[0]["state"]) == ([], State.IN_PROGRESS)


@pytest.mark.parametrize("state", [SUSPENDED, None], ids=["suspended", "ended at its checkpoint"])
def test_a_stay_ends_for_a_guest_that_its_client_has_set_aside(lab, state):
    """The volunteer lends fewer processors than before, and the client has kept the other stay running."""
    lab.submit("own0"), lab.submit("own1")
    worker, idle = lab.join(ncpus=2).workers
    assert (worker.finish(), idle.finish()) == (NOTHING, NOTHING)
    lab.submit("wu", seconds=250)
    assert worker.ask("") == JOB
    lab.wait(100)
    worker.state = state
    lab.wait(20)
    assert LEAVE not in idle.answers
    lab.wait(20)
    assert idle.answers[-1] == LEAVE
    worker.finish()
    assert (lab.outcomes(), worker.client.aborted) == ([Outcome.SUCCESS], [])


def test_a_job_that_never_announces_its_start_does_not_wait_behind_a_stay(lab):
    """The client runs fewer jobs than it has processors, so the announcements never add up."""
    for number in range(4):
        lab.submit(f"job{number}")
    client = lab.join(ncpus=2)
    assert client.workers[0].finish() == NOTHING
    lab.wait(STEP)
    assert client.aborted == []
    lab.wait(4 * STEP)
    assert len(client.aborted) == 2


@pytest.mark.parametrize("state", [SUSPENDED, None], ids=["suspended", "silent"])
def test_a_guest_with_effects_is_repeated_only_after_ten_minutes(lab, state):
    worker, idle = lab.guest(network=True)
    worker.state = state
    lab.wait(560)
    assert len(lab.results()) == 1
    lab.wait(80)
    assert idle.job.name == "wu_1"


def test_a_slow_transfer_is_no_silence(lab):
    worker, _ = lab.guest(seconds=100)
    worker.state = BUSY
    lab.wait(100)
    worker.finish()
    assert lab.outcomes() == [Outcome.SUCCESS]


def test_after_an_outage_a_stay_goes_on_before_its_client_asks_again(lab):
    worker, idle = lab.guest()
    worker.client.is_silent = idle.client.is_silent = True
    lab.now += 20
    lab.server.restart()
    lab.server.look_after_stays(lab.now)
    lab.submit("first", 100), lab.submit("second", 100)
    assert (worker.finish(), idle.ask("")) == (JOB, JOB)
    lab.wait(100)
    assert lab.outcomes() + lab.outcomes("first") == [Outcome.SUCCESS, Outcome.NONE]


@pytest.mark.parametrize(("state", "word"), [(SUSPENDED, "suspended"), (None, "silent")])
def test_a_stalled_guest_is_copied_and_may_still_win(lab, state, word):
    worker, idle = lab.guest()
    worker.state = state
    lab.wait(24)
    assert (idle.job.name, lab.why()) == ("wu_1", f"computer 1 is {word}; computer 2 has a copy")
    worker.finish()
    lab.wait(STEP)
    assert (lab.outcomes(), idle.answers[-1]) == ([Outcome.SUCCESS, Outcome.DIDNT_NEED], CANCEL)


def test_a_throttled_guest_does_not_count_as_stalled(lab):
    worker, _ = lab.guest(seconds=250)
    worker.state = SUSPENDED
    for _ in range(20):
        worker.elapsed += 0.9 * STEP
        lab.wait(STEP)
    assert (len(lab.results()), "is computing it" in lab.why()) == (1, True)


def test_a_cancelled_guest_is_stopped_through_its_client_if_its_worker_is_silent(lab):
    worker, _ = lab.guest(network=True)
    worker.state = None
    lab.wait(100)
    assert worker.client.aborted == []
    lab.server.cancel("wu")
    lab.wait(STEP)
    assert worker.client.aborted == [worker.own.name]


def test_a_guest_is_lost_with_its_carrier_and_that_is_no_attempt(lab):
    worker, idle = lab.guest(network=True, max_total_results=1)
    worker.state = None
    worker.client.tasks.clear()
    worker.client.no_new_tasks = True
    lab.wait(2 * STEP)
    idle.finish()
    assert lab.outcomes() == [Outcome.DIDNT_NEED, Outcome.SUCCESS]


def test_a_guest_fails_for_the_reason_for_which_the_client_has_stopped_its_carrier(lab):
    worker, _ = lab.guest()
    worker.state = None
    worker.client.fail(worker.own.name, TOO_MUCH_MEMORY)
    lab.wait(STEP)
    assert (lab.outcomes()[0], lab.results()[0]["exit_status"]) == (Outcome.CLIENT_ERROR, TOO_MUCH_MEMORY)


def test_a_guest_follows_its_computer_to_a_new_id(lab):
    worker, _ = lab.guest(seconds=100)
    worker.client.seqno = 0  # as in a folder from a backup
    lab.wait(2 * STEP)
    worker.finish()
    assert (worker.client.hostid, lab.outcomes(), worker.client.aborted) == (3, [Outcome.SUCCESS], [])


def test_a_carrier_s_deadline_stays_far_and_a_late_guest_s_value_counts(lab):
    worker = lab.stay(delay_bound=600)
    lab.submit("wu", delay_bound=100)
    worker.ask("")
    lab.wait(200)
    assert worker.client.deadlines[1:] == [pytest.approx(lab.now + 7 * 24 * HOUR, abs=200)]
    assert lab.outcomes()[0] == Outcome.NO_REPLY
    worker.finish()
    assert lab.outcomes()[0] == Outcome.SUCCESS


@pytest.mark.parametrize("is_guest", [True, False], ids=["guest", "the carrier's own"])
def test_a_job_is_stopped_at_its_own_time_limit(lab, is_guest):
    worker = lab.stay() if is_guest else None
    lab.submit("wu", rsc_fpops_bound=200e9)
    if worker:
        worker.ask("")
    else:
        (worker,) = lab.join().workers
        worker.ask(STARTED)
    lab.wait(196)
    assert lab.outcomes() == [Outcome.NONE]
    lab.wait(12)
    assert lab.results()[0]["exit_status"] == TOOK_TOO_LONG
    assert CANCEL in worker.answers if is_guest else worker.client.aborted == ["wu_0"]


@pytest.mark.parametrize("suspended", ["the project", "the task"])
def test_a_carrier_s_own_task_is_not_charged_for_a_suspension(lab, suspended):
    lab.submit("wu", rsc_fpops_bound=200e9)
    client = lab.join()
    (worker,) = client.workers
    worker.ask(STARTED)
    if suspended == "the project":
        client.is_silent = True
    else:
        estimate = "<ip_result><name>wu_0</name><time_remaining>9</time_remaining></ip_result>"
        client.estimates = f"<in_progress_results>{estimate}</in_progress_results>"
    lab.wait(300)
    client.is_silent, client.estimates = False, ""
    lab.wait(180)
    assert (lab.outcomes(), client.aborted) == ([Outcome.NONE], [])
    lab.wait(40)
    assert lab.results()[0]["exit_status"] == TOOK_TOO_LONG


def test_a_computer_that_has_left_leaves_no_stay_behind(lab):
    lab.stay().state = None
    lab.clients[0].is_silent = True
    for _ in range(HOUR // 5 + 5):
        lab.now += 5
        lab.server.look_after_stays(lab.now)
    counts = "SELECT (SELECT count(*) FROM stay), (SELECT count(*) FROM last_request)"
    assert tuple(lab.server.db.execute(counts).fetchone()) == (0, 0)
