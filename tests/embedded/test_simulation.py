"""The time to the last value and the wasted computing, in small simulations of the real scheduler.

Each simulation also checks that every task ends once, and that no computer has two copies of one.
"""

import random

import pytest

from tests.embedded.simulation import HOUR, Mode, Model, Simulation, optimum, volunteers
from tests.support.soak import more

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("seed", [0, *more(1, 2, 3)])
def test_unreliable_computers_end_near_the_optimum(tmp_path, seed):
    models = volunteers(20, seed)
    run = Simulation(tmp_path, models, next_rpc_delay=900).run([HOUR / 2] * 300)
    assert run.seconds < 1.3 * optimum(models, 300, HOUR / 2)
    assert run.waste < 0.07
    assert run.roles["moved"]


def test_quorums_are_completed_on_unreliable_computers(tmp_path):
    models = volunteers(10, 1)
    run = Simulation(tmp_path, models, next_rpc_delay=900).run([HOUR] * 30, target_nresults=2, min_quorum=2)
    assert run.seconds < 1.8 * optimum(models, 60, HOUR)


@pytest.mark.parametrize("seed", [0, *more(*range(1, 10))])
@pytest.mark.parametrize("spread", [0, 1.5])
def test_equal_and_reliable_computers_make_no_copies(tmp_path, seed, spread):
    chance = random.Random(seed)
    sizes = [min(600, 30 * chance.lognormvariate(0, spread)) for _ in range(60)]
    run = Simulation(tmp_path, [Model(processors=chance.choice([1, 2, 4])) for _ in range(5)]).run(sizes)
    assert run.roles["copy"] == 0
    assert run.waste < 0.01


@pytest.mark.parametrize(
    "odd_one",
    [
        Model(processors=4, changes=[(75, Mode.SUSPENDED)]),
        Model(processors=4, changes=[(-30, Mode.SUSPENDED)]),
        Model(processors=4, changes=[(75, Mode.OFF)]),
        Model(processors=4, speed=0.1),
    ],
    ids=["suspended", "suspended-before", "killed", "slow"],
)
def test_one_computer_of_four_does_not_hold_up_the_end(tmp_path, odd_one):
    models = [odd_one, *[Model(processors=4)] * 3]
    run = Simulation(tmp_path, models).run([5] * 400)
    assert run.seconds < 1.4 * optimum(models, 400, 5)


@pytest.mark.parametrize(
    ("computing", "paused", "period", "copies"), [(60, 300, 30, 1), (20, 100, 75, 1), (100, 20, 75, 0)]
)
def test_many_short_pauses_count_like_a_long_one(tmp_path, computing, paused, period, copies):
    changes = []
    for time in range(computing, int(10 * HOUR), computing + paused):
        changes += [(time, Mode.SUSPENDED), (time + paused, Mode.COMPUTING)]
    models = [Model(changes=changes), Model()]
    run = Simulation(tmp_path, models, next_rpc_delay=period).run([HOUR] * 3)
    assert run.seconds < 1.1 * optimum(models, 3, HOUR)
    assert run.roles["copy"] == copies


def test_scarce_work_goes_to_the_computers_that_finish_soonest(tmp_path):
    models = [Model(speed, speed) for speed in (0.3, 0.3, 0.5, 2, 2)]
    # A copy would hide a wrong first choice.
    run = Simulation(tmp_path, models, next_rpc_delay=120, copy_late_tasks=False).run([HOUR] * 4)
    assert run.seconds < 1.1 * HOUR


def test_a_task_that_faster_computers_do_not_take_is_not_left_to_them(tmp_path):
    models = [Model(0.3, 0.3, processors=2), Model(2, 2)]
    run = Simulation(tmp_path, models, next_rpc_delay=60).run([600], cores=2)
    assert run.seconds < 600 / 0.3 + 300
