"""The time to the last value and the wasted computing, in small simulations of the real scheduler.

Each simulation also checks the whole database after each step, and that every task ends once.
"""

import math
import random
from statistics import mean, stdev

import pytest
from pymw_server.embedded import private_client

from tests.embedded.simulation import HOUR, Mode, Model, Simulation, optimum, volunteers
from tests.support.soak import SOAKING, more, only_soaking, rounds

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
@pytest.mark.parametrize("spread", [1.5, *more(0)])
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
        *more(Model(processors=4, changes=[(-30, Mode.SUSPENDED)])),
        *more(Model(processors=4, changes=[(75, Mode.OFF)])),
        Model(processors=4, speed=0.1),
    ],
    ids=["suspended", "suspended-before", "killed", "slow"],
)
def test_one_computer_of_four_does_not_hold_up_the_end(tmp_path, odd_one):
    models = [odd_one, *[Model(processors=4)] * 3]
    run = Simulation(tmp_path, models).run([5] * 400)
    assert run.seconds < 1.4 * optimum(models, 400, 5)


@pytest.mark.parametrize(
    ("computing", "paused", "period", "copies"), [(20, 100, 75, 1), (100, 20, 75, 0), *more((60, 300, 30, 1))]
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


def mixed_sizes(chance):
    """A few short calls, and then short ones with some long ones among them."""
    later = [chance.uniform(100, 400) if chance.random() < 0.08 else chance.uniform(1, 10) for _ in range(70)]
    return [chance.uniform(1, 3) for _ in range(10)] + later


def troubled_computer(chance):
    """It is suspended or switched off every few minutes, for seconds or for minutes."""
    changes, time = [], 0.0
    while (time := time + chance.expovariate(1 / 200)) < HOUR:
        changes.append((time, chance.choice([Mode.SUSPENDED, Mode.SILENT, Mode.OFF])))
        time += chance.choice([3, 10, 35, 120])
        changes.append((time, Mode.COMPUTING))
    return Model(processors=2, changes=changes)


@only_soaking("only many seeds show more than chance")
@pytest.mark.parametrize("saves_every", [20, math.inf])
def test_stays_waste_no_more_and_end_no_later_than_ordinary_jobs(tmp_path_factory, saves_every):
    def run(seed, **settings):
        chance = random.Random(seed)
        models, sizes = [troubled_computer(chance) for _ in range(3)], mixed_sizes(chance)
        outages = [(start + chance.uniform(0, 50), chance.choice([1, 20, 140])) for start in (30, 230, 430)]
        folder = tmp_path_factory.mktemp("project")
        return Simulation(folder, models, outages, saves_every, **settings).run(sizes)

    seeds = range(rounds(5, 100))
    staying, ordinary = [run(seed) for seed in seeds], [run(seed, stay_seconds=0) for seed in seeds]
    assert mean(each.guests for each in staying) > 30
    for figure in ("waste", "seconds"):
        # Which task a fault hits is chance, so only what chance cannot explain counts.
        excess = [
            getattr(one, figure) - getattr(other, figure)
            for one, other in zip(staying, ordinary, strict=True)
        ]
        assert mean(excess) <= 2 * stdev(excess) / math.sqrt(len(excess)), figure


@pytest.mark.parametrize(
    ("changes", "outages"),
    [
        ([(200, Mode.SUSPENDED), (203, Mode.COMPUTING)], []),
        ([(200, Mode.SILENT), (235, Mode.COMPUTING)], []),
        ([(200, Mode.OFF), (203, Mode.COMPUTING)], []),
        ([], [(200, 20)]),
        ([], [(200, 900)]),
    ],
    ids=["suspended", "silent", "restarted", "server-restarted", "server-away-at-the-end"],
)
def test_a_fault_costs_a_long_guest_at_most_its_last_checkpoint(tmp_path, changes, outages):
    run = Simulation(tmp_path, [Model(changes=changes)], outages, saves_every=10).run([1] * 6 + [600])
    assert run.guests == 6
    assert run.waste < 10 / 606


def test_a_guest_that_has_begun_again_is_not_taken_for_a_paused_one(tmp_path):
    restarted = Model(changes=[(200, Mode.OFF), (203, Mode.COMPUTING)])
    idle = Model(changes=[(-5, Mode.OFF), (150, Mode.COMPUTING)])
    run = Simulation(tmp_path, [restarted, idle]).run([1] * 6 + [600])
    assert (run.guests, run.roles["copy"]) == (6, 0)


def batch_jobs(count, seed):
    """Return jobs on 50 nodes, in waves of 200. One in twenty is killed, and says nothing."""
    chance, models = random.Random(seed), []
    for number in range(count):
        start = 150 * (number // 200)
        end = start + chance.choice([40, 70, 70, 100])
        changes = [(-100, Mode.OFF), (start, Mode.COMPUTING), (end, Mode.LEFT if number % 20 else Mode.OFF)]
        identity = private_client.identity(str(number))
        models.append(Model(changes=changes, node=f"node{number % 50}", identity=identity))
    return models


@pytest.mark.parametrize(("quorum", "seed"), more((1, 0), (2, 0), (1, 1), (2, 1)))
def test_200_computers_come_and_go_at_once(tmp_path, quorum, seed):
    """No task may have a second attempt, and the three waves are more computers than may be new in a day."""
    models = batch_jobs(600, seed)
    simulation = Simulation(tmp_path, models, is_checked=SOAKING, daily_new_computers=250)
    copies = dict.fromkeys(("min_quorum", "target_nresults", "max_total_results"), quorum)
    run = simulation.run([25] * (800 // quorum), max_error_results=0, **copies)
    assert 300 < run.seconds < 400, "the third wave ends it"
    assert run.roles["moved"] > 200
