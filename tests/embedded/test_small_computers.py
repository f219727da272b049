"""Simulated computers with little memory and disk. SmallClient checks their limits after each step."""

import random

import pytest
from pymw.boinc.protocol.jobs import Input

from tests.embedded.server_core import INPUTS
from tests.embedded.simulation import Model, Simulation
from tests.support.soak import more

pytestmark = pytest.mark.slow

MB = 1_000_000
BOUND = 1000 * MB


def with_data(name):
    return (*INPUTS, Input(name, "pymw_data_0", sticky=True))


def test_a_map_that_fills_the_memory_keeps_as_many_processors_busy_as_fit(tmp_path):
    simulation = Simulation(tmp_path, [Model(processors=4, memory=1000 * MB, disk=10 * BOUND)])
    run = simulation.run([10] * 20, memory_bound=450 * MB)
    assert run.seconds < 20 * 10 / 2 + 30 and run.guests == 18


def test_jobs_with_new_data_never_stall_on_a_small_disk(tmp_path):
    simulation = Simulation(tmp_path, [Model(memory=8000 * MB, disk=BOUND + 45 * MB)])
    simulation.stage({f"data_{number}": 10 * MB for number in range(12)})
    needs = [{"inputs": with_data(f"data_{number}")} for number in range(12)]
    assert simulation.run([5] * 12, needs=needs, disk_bound=BOUND).guests >= 6


@pytest.mark.parametrize("seed", [0, 1, *more(*range(2, 40))])
def test_random_programs_stay_within_the_limits_and_never_wait_for_what_is_kept(tmp_path, seed):
    chance = random.Random(seed)
    models = [
        Model(
            processors=chance.randint(1, 4),
            memory=chance.choice([900, 1000, 1500]) * MB,
            disk=BOUND + chance.choice([5, 45, 200]) * MB,
        )
        for _ in range(chance.randint(1, 2))
    ]
    files = {f"data_{number}": chance.choice([10, 20, 40]) * MB for number in range(8)}
    memory = {program: chance.choice([50, 200, 450, 900]) * MB for program in "abc"}
    programs = chance.choices("abc", k=30)
    needs = [
        {"memory_bound": memory[program], "inputs": with_data(chance.choice(list(files)))}
        for program in programs
    ]
    simulation = Simulation(tmp_path, models)
    simulation.stage(files)
    sizes = [chance.choice([2, 10, 40]) for _ in programs]
    assert len(simulation.run(sizes, programs, needs, disk_bound=BOUND).ends) == len(programs)
