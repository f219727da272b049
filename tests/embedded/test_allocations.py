"""Batch jobs that end, are killed, or miss the server, in simulations of the real scheduler."""

import random
import secrets

import pytest
from pymw.boinc.protocol.jobs import TYPICAL_FPOPS
from pymw_server.embedded import private_client

from tests.embedded.simulation import HOUR, Mode, Model, Simulation
from tests.support.soak import more

pytestmark = pytest.mark.slow

NOTHING = pytest.approx(0, abs=1e-6)


def job(end, start=-30, killed=None, **fields):
    """A batch job. Its client has run no benchmark, and claims a quarter of its speed."""
    last = (end, Mode.LEFT) if killed is None else (killed, Mode.OFF)
    changes = [(-100, Mode.OFF), (start, Mode.COMPUTING), last]
    identity = private_client.identity(secrets.token_hex())
    fields = {"allocation_end": end, "idle_limit": 300, **fields}
    return Model(benchmark=0.25, changes=changes, node=identity, identity=identity, **fields)


def declared(seconds):
    return {"rsc_fpops_est": seconds * TYPICAL_FPOPS}


@pytest.mark.parametrize("other", [job(2 * HOUR), Model(benchmark=0.25)], ids=["batch job", "desktop"])
@pytest.mark.parametrize("outages", [[], [(5, 3)]], ids=["", "restart"])
def test_calls_wait_for_a_computer_that_has_time(tmp_path, other, outages):
    run = Simulation(tmp_path, [job(60), other], outages).run([100] * 2, **declared(100))
    assert run.waste == NOTHING and run.seconds < 240


@pytest.mark.parametrize("in_parts", [True, False])
def test_a_job_of_several_calls_needs_the_time_of_all_unless_it_delivers_in_parts(tmp_path, in_parts):
    needs = [declared(200), {"calls": 10, "in_parts": in_parts, **declared(100)}]
    run = Simulation(tmp_path, [job(HOUR), job(70, start=15)]).run([200, 20], needs=needs)
    assert (run.ends[1] < 70) == in_parts


def test_a_short_job_takes_the_short_calls_behind_long_ones(tmp_path):
    sizes = [100, 100, 100, 20]
    run = Simulation(tmp_path, [job(60), job(HOUR)]).run(sizes, needs=list(map(declared, sizes)))
    assert run.waste == NOTHING and run.ends[-1] < 60


def test_the_longest_allocation_gets_a_call_for_which_none_has_time(tmp_path):
    run = Simulation(tmp_path, [job(60), job(90), job(200)]).run([100], **declared(HOUR))
    assert run.waste == NOTHING


def test_an_estimate_that_is_too_long_leaves_no_job_idle(tmp_path):
    run = Simulation(tmp_path, [job(200), job(300), job(400)]).run([100] * 3, **declared(HOUR))
    assert run.waste == NOTHING and run.seconds < 150


def test_a_call_does_not_wait_for_a_computer_that_is_too_small(tmp_path):
    run = Simulation(tmp_path, [job(60, processors=2), job(HOUR)]).run([20], cores=2, **declared(100))
    assert run.seconds < 40


def test_a_call_does_not_wait_for_long_for_a_computer_that_declines_it(tmp_path):
    rarely_on = Model(availability=0.01)  # it would miss the deadline
    run = Simulation(tmp_path, [job(200), rarely_on]).run([20], delay_bound=HOUR, **declared(300))
    assert run.seconds < 100


def test_a_longer_job_takes_over_a_call_that_will_be_cut_off(tmp_path):
    """Otherwise it would leave as idle before the first one ends."""
    run = Simulation(tmp_path, [job(500), job(HOUR, start=30)]).run([600], **declared(600))
    assert run.seconds < 660


def test_a_cut_off_shows_how_long_a_call_is_at_least(tmp_path):
    models = [job(100), job(150, start=90), job(HOUR, start=90)]
    assert Simulation(tmp_path, models).run([120]).seconds < 250


@pytest.mark.parametrize("before", [[], [1] * 6], ids=["job", "guest"])
def test_the_call_of_a_killed_job_is_copied_within_a_minute(tmp_path, before):
    models = [job(9 * HOUR, killed=100), job(9 * HOUR, start=90, idle_limit=40)]
    needs = [*[{}] * len(before), {} if before else declared(HOUR)]
    run = Simulation(tmp_path, models).run([*before, 200], needs=needs)
    assert run.seconds < 100 + 60 + 200


def test_the_ten_minutes_of_a_call_with_effects_begin_no_later_than_its_job_s_end(tmp_path):
    """That job ends during an outage. The next one comes much later, and is shorter than ten minutes."""
    models = [job(100), job(HOUR + 500, start=HOUR)]
    run = Simulation(tmp_path, models, [(50, 180)]).run([150], network=True)
    assert 30 < run.seconds - HOUR - 150 < 60


def test_an_idle_job_stays_ten_minutes_for_a_call_with_effects(tmp_path):
    models = [job(9 * HOUR, killed=50), job(9 * HOUR, start=40, idle_limit=60)]
    run = Simulation(tmp_path, models).run([100], network=True, **declared(HOUR))
    assert 590 < run.seconds - 50 - 100 < 660


def test_an_outage_is_no_silence(tmp_path):
    models = [job(9 * HOUR), job(9 * HOUR), job(9 * HOUR)]
    run = Simulation(tmp_path, models, [(50, 180)]).run([300] * 2, **declared(300))
    assert run.waste == NOTHING


@pytest.mark.parametrize("seed", [0, *more(*range(1, 20))])
def test_calls_end_through_short_allocations_and_outages(tmp_path, seed):
    """Three jobs run at a time. Those that end during an outage cannot tell the project."""
    chance = random.Random(seed)
    starts = [62 * turn + 20 * lane for turn in range(20) for lane in range(3)]
    models = [job(start + 60, start) for start in starts]
    sizes = sorted(chance.uniform(1, 6) for _ in range(150))
    outages = [(chance.uniform(40, 150), 180)]
    run = Simulation(tmp_path, models, outages).run(sizes, max_error_results=0, max_total_results=1)
    assert run.waste < 0.2 and run.seconds < 180 + 2 * sum(sizes) / 3
