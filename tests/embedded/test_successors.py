"""A processor does not idle between two stays: its client gets the next job while the last guests run."""

from contextlib import closing

import pytest
from pymw_server.embedded.settings import Settings
from pymw_worker.stay.messages import DONE, JOB, LEAVE, NOTHING, RUNNING

from tests.embedded.core_volunteer import MB, NOW, Volunteer
from tests.embedded.server_core import ServerCore

pytestmark = pytest.mark.moderate

LATER = NOW + 100


@pytest.fixture
def computer(tmp_path):
    with closing(ServerCore(tmp_path, Settings(name="Lab", url="http://127.0.0.1/pymw/"))) as server:
        yield Volunteer(server, 2, 1000 * MB)


def busy(computer, jobs, memory=10 * MB):
    """Return two workers that each run one of these jobs as a guest."""
    workers = computer.staying(0, 0)
    computer.submit(jobs, memory)
    assert [worker.ask(now=LATER) for worker in workers] == [JOB, JOB]
    return workers


@pytest.mark.parametrize(
    ("now", "left"), [(LATER, 12), (NOW + Settings.stay_seconds - 12, 100)], ids=["lease", "stay_seconds"]
)
def test_a_stay_computes_until_its_successor_has_arrived(computer, now, left):
    computer.submit(1, 10 * MB)
    (ending,) = computer.fetch()
    assert ending.ask(DONE) == NOTHING
    computer.submit(20, 10 * MB)
    (other,) = computer.fetch(now - 30)
    assert (other.ask(DONE, now - 20), ending.ask("", now - 20)) == (JOB, JOB)
    assert not computer.fetch(now - 20)
    assert ending.ask(DONE, now, left) == JOB
    (successor,) = computer.fetch(now)
    assert ending.ask(DONE, now + 1, left - 1) == JOB, "the client is still downloading"
    assert other.ask(DONE, now + 5) == JOB
    assert not computer.fetch(now + 5) and not computer.reply.names("result_abort")
    assert ending.ask(DONE, now + 5, left - 5) == LEAVE
    assert other.ask(DONE, now + 6) == JOB
    assert not computer.fetch(now + 6) and not computer.reply.names("result_abort")
    assert successor.ask(DONE, now + 8) == JOB


def test_a_successor_does_not_wait_behind_a_long_guest_while_another_worker_is_idle(computer):
    ending, other = busy(computer, 3)
    ending.ask(RUNNING, LATER, left=12)
    assert len(computer.fetch(LATER)) == 1
    assert (other.ask(DONE, LATER + 1), other.ask("", LATER + 4)) == (NOTHING, LEAVE)


def test_only_as_many_stays_end_early_as_have_successors(computer):
    workers = busy(computer, 3)
    for worker in workers:
        worker.ask(RUNNING, LATER, left=12)
    assert len(computer.fetch(LATER)) == 1
    assert [worker.ask(DONE, LATER + 1, left=11) for worker in workers] == [LEAVE, NOTHING]


@pytest.mark.parametrize(("left", "silence"), [(0, 0), (12, 20)])
def test_no_job_is_queued_behind_a_guest_that_has_outlasted_its_stay(computer, left, silence):
    ending, _ = busy(computer, 20)
    ending.ask(RUNNING, LATER, left)
    assert not computer.fetch(LATER + silence)


def test_a_successor_must_fit_into_the_memory_beside_the_guests(computer):
    ending, _ = busy(computer, 2, 400 * MB)
    computer.submit(1, 700 * MB)
    ending.ask(RUNNING, LATER, left=12)
    assert not computer.fetch(LATER)
