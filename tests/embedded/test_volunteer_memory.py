"""A computer's tasks and kept processes fit into what its volunteer lends, and the kept ones give way."""

from contextlib import closing

import pytest
from pymw_server.embedded.settings import Settings
from pymw_worker.stay.messages import DONE, JOB, LEAVE, NOTHING, RUNNING, STARTED

from tests.embedded.core_volunteer import MB, Volunteer
from tests.embedded.server_core import ServerCore

pytestmark = pytest.mark.moderate


@pytest.fixture
def volunteer(tmp_path):
    with closing(ServerCore(tmp_path, Settings(name="Lab", url="http://127.0.0.1/pymw/"))) as server:
        yield lambda processors, lent: Volunteer(server, processors, lent)


def test_a_client_gets_only_as_many_short_jobs_as_fit_into_its_memory(volunteer):
    computer = volunteer(4, 1000 * MB)
    computer.submit(20, 450 * MB)
    first, second = computer.fetch()
    for worker in (first, second) * 3:
        assert worker.ask(DONE, kept=420 * MB, memory=420 * MB) == JOB
        assert 450 * MB <= worker.allowance <= 550 * MB
        assert not computer.fetch()


def test_a_client_still_queues_long_jobs_which_it_fits_into_its_memory_itself(volunteer):
    computer = volunteer(4, 1000 * MB)
    computer.submit(6, 450 * MB, seconds=3600)
    assert len(computer.fetch()) == 6


def test_a_job_asks_its_client_for_no_more_memory_than_its_own_task_needs(volunteer):
    computer = volunteer(1, 7000 * MB)  # while it is idle; in use, it may lend a tenth
    computer.submit(1, 100 * MB)
    (worker,) = computer.fetch()
    assert worker.own.secret and float(computer.reply.value("rsc_memory_bound")) == 100 * MB


def test_with_memory_for_one_task_the_second_runs_in_the_stay_of_the_first(volunteer):
    computer = volunteer(2, 600 * MB)
    computer.submit(2, 450 * MB)
    (worker,) = computer.fetch()
    assert worker.ask(DONE, kept=400 * MB, memory=400 * MB) == JOB


@pytest.mark.parametrize("kept", [0, 400 * MB])
@pytest.mark.parametrize(("lent", "step"), [(450 * MB, LEAVE), (4000 * MB, NOTHING)])
def test_a_stay_ends_for_a_client_s_job_that_waits_for_its_memory(volunteer, kept, lent, step):
    computer = volunteer(2, lent)
    computer.submit(2, 100 * MB)  # which is too little
    first, _ = computer.fetch()
    assert first.ask(DONE, kept=kept, memory=400 * MB) == step


def test_other_workers_processes_give_way_before_a_guest_starts(volunteer):
    computer = volunteer(2, 1000 * MB)
    first, second = computer.staying(400 * MB, 400 * MB)
    computer.submit(1, 900 * MB)
    assert (first.ask(kept=400 * MB), first.allowance) == (NOTHING, 900 * MB)
    assert (second.ask(kept=400 * MB), second.allowance) == (NOTHING, 100 * MB)
    assert first.ask(kept=400 * MB) == NOTHING
    assert second.ask(kept=0) == NOTHING
    assert (first.ask(kept=400 * MB), first.allowance) == (JOB, 900 * MB)


def test_a_worker_that_has_the_memory_gets_the_guest_and_none_gives_way(volunteer):
    computer = volunteer(3, 1000 * MB)
    empty, first, second = computer.staying(0, 420 * MB, 420 * MB)
    computer.submit(1, 450 * MB)
    assert (empty.ask(), first.ask(kept=420 * MB)) == (NOTHING, JOB)
    assert (second.ask(kept=420 * MB), second.allowance) == (NOTHING, None)


def test_kept_processes_give_way_to_a_guest_that_grows(volunteer):
    computer = volunteer(2, 1000 * MB)
    first, second = computer.staying(0, 400 * MB)
    computer.submit(1, 100 * MB)
    assert (first.ask(), first.ask(RUNNING, memory=800 * MB)) == (JOB, NOTHING)
    assert (second.ask(kept=400 * MB), second.allowance) == (NOTHING, 200 * MB)


def test_the_account_follows_what_the_volunteer_lends_at_the_moment(volunteer):
    computer = volunteer(1, 7000 * MB)
    (worker,) = computer.staying(2000 * MB)
    assert (worker.ask(kept=2000 * MB, lent=7000 * MB), worker.allowance) == (NOTHING, None)
    assert (worker.ask(kept=2000 * MB, lent=800 * MB), worker.allowance) == (NOTHING, 800 * MB)
    computer.submit(1, 900 * MB)
    assert worker.ask(lent=800 * MB) == LEAVE  # the client starts it when the computer is idle


def with_large_job(computer):
    """Return the workers of a job of 2,000 MB and of a small one."""
    computer.submit(1, 2000 * MB)
    (large,) = computer.fetch()
    computer.submit(1, 100 * MB)
    (small,) = computer.fetch()
    return large, small


def test_a_job_that_waits_until_more_is_lent_holds_up_no_smaller_one(volunteer):
    computer = volunteer(3, 6000 * MB)
    _, small = with_large_job(computer)
    computer.submit(2, 100 * MB)
    assert small.ask(DONE, lent=800 * MB) == JOB
    assert len(computer.fetch()) == 1


def test_a_job_that_has_started_counts_although_its_bound_is_above_what_is_lent(volunteer):
    computer = volunteer(3, 6000 * MB)
    large, small = with_large_job(computer)
    large.ask(STARTED)
    computer.submit(1, 100 * MB)
    assert small.ask(DONE, lent=800 * MB) == LEAVE
    assert len(computer.fetch()) == 1, "no worker would tell when more is lent again"
