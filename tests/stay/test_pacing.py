"""A heartbeat without news waits for as long as the project allows, and news does not wait."""

from itertools import pairwise
from types import SimpleNamespace

import pytest
from pymw_worker import names
from pymw_worker.formats import parts
from pymw_worker.stay import messages
from pymw_worker.stay.lease import Lease
from pymw_worker.stay.messages import RUNNING, STARTED, SUSPENDED, Answer, Ask
from pymw_worker.stay.pacing import Pacer

from tests.stay.bench import SECRET, ScriptedProject, http_reply

CALLS = """
import os, time
from pymw_worker.wrappers.calls import Calls

def wait(name):
    while not os.path.exists("../" + name):
        time.sleep(0.01)

def task():
    return Calls(wait)([("first",), ("second",)], None, False, True, True)
"""


def times_of_beats(pause, changes=lambda now: {}, is_answered=lambda now: True):
    """Return when heartbeats are sent in five minutes, given the fields of the ask at each time."""
    now, times = 0, []
    pacer = Pacer(SimpleNamespace(now=lambda: now), first=0.0, retry=messages.BEAT)
    answer = Answer(messages.NOTHING)
    answer.pause = pause
    for now in range(300):
        ask = Ask(SECRET, "job", RUNNING)
        vars(ask).update(cpu=now, elapsed=now, left=400 - now, memory=1e8 + now, kept=1e8, lent=1e9)
        vars(ask).update(changes(now))
        if pacer.is_time_to_look() and pacer.lets_pass(ask):
            times.append(now)
            if is_answered(now):
                pacer.take(messages.read_answer(answer.pack()), messages.BEAT)
    return times


@pytest.mark.parametrize(("pause", "period"), [(None, 2), (0, 2), (13, 13), (10**17, 55)])
def test_the_project_sets_the_pace_within_limits(pause, period):
    assert times_of_beats(pause) == list(range(0, 300, period))


@pytest.mark.parametrize(
    "news", [{"state": SUSPENDED}, {"left": 0}, {"memory": 2e8}, {"kept": 0}, {"lent": 5e8}], ids=str
)
def test_a_change_is_sent_at_once_and_only_once(news):
    assert times_of_beats(50, lambda now: news if now >= 9 else {})[:3] == [0, 10, 60]


def test_a_message_of_the_task_does_not_wait():
    assert times_of_beats(50, lambda now: {"message": b"x" * (now in (9, 10))})[:3] == [0, 10, 60]


def test_a_lost_heartbeat_is_repeated_soon_and_then_less_often():
    times = times_of_beats(50, is_answered=lambda now: now == 0)
    assert [later - earlier for earlier, later in pairwise(times[:5])] == [50, 2, 4, 8]


def test_heartbeats_that_are_never_answered_slow_down_too():
    times = times_of_beats(None, is_answered=lambda now: False)
    assert times[:3] == [0, 2, 4] and 30 < times[-1] - times[-2] < times[-2] / 5


def test_throttling_is_not_a_pause():
    now = 0
    client = SimpleNamespace(is_suspended=True, version=(7, 20), computer=1, slot=0)
    settings = SimpleNamespace(preferences=SimpleNamespace(throttled_for=4))
    lease = Lease(client, SimpleNamespace(now=lambda: now), settings, 0.0)
    now = 3
    assert not lease.is_paused()
    now = 5
    assert lease.is_paused()


class PatientProject(ScriptedProject):
    """Allows long pauses, and closes the connection after each heartbeat without notice, as a proxy may."""

    def __init__(self):
        self.beats = []
        super().__init__()

    def reply(self, path, body):
        ask = messages.read_ask(body)
        if ask.state not in (STARTED, RUNNING):
            return super().reply(path, body)
        self.beats.append(ask)
        answer = Answer(messages.NOTHING)
        answer.pause, answer.delivered, answer.length = 6000, 0, 10**7
        answer.received = ask.piece and ask.piece.size
        return http_reply(answer.pack()).replace(b"200 OK", b"200 Closed", 1)


@pytest.fixture
def project():
    created = PatientProject()
    yield created
    created.close()


@pytest.mark.slow
@pytest.mark.parametrize("is_guest", [False, True])
def test_a_real_worker_is_quiet_until_a_call_has_ended(carriers, project, is_guest):
    carrier = carriers() if is_guest else carriers(CALLS)
    if is_guest:
        job = project.job(CALLS)
        job.inputs[parts.mark(0)] = job.inputs[names.BUNDLE]
        project.offer(job)
    else:
        carrier.client.link(parts.mark(0), str(carrier.path(names.BUNDLE)))
    no_retry = "from pymw_worker.stay import own_heartbeat;own_heartbeat.RETRY_PERIOD=6000"
    carrier.begin(seconds={"messages.SLOWEST_BEAT": 6000, "status._BRIEF": 0}, first=no_retry)
    state = RUNNING if is_guest else STARTED
    carrier.attend(lambda: any(ask.state == state for ask in project.beats), "a heartbeat")
    carrier.attend(lambda: carrier.reports and carrier.reports[-1]["fraction_done"] < 2e-5, "the length")
    carrier.await_reports(2)
    figures = [(ask.memory, ask.kept) for ask in project.beats if ask.state == state]
    assert all(earlier != later for earlier, later in pairwise(figures))
    ((carrier.guest_slot if is_guest else carrier.slot) / "first").touch()
    carrier.attend(lambda: any(ask.piece for ask in project.beats), "the finished call")
