"""A map whose calls differ in length keeps all processors busy, in whatever order its calls come."""

from __future__ import annotations

import heapq
import math
import random
from collections import deque
from itertools import count

import pymw
import pytest
from pymw.interfaces import job_table
from pymw.interfaces.packing.advance import Reserve
from pymw.interfaces.packing.calls_per_job import Group, Limits, Sizes
from pymw.interfaces.packing.dealing import deal
from pymw.programs.large_data import blobs
from pymw.tasks.options import Options

from tests.support.soak import rounds

pytestmark = pytest.mark.moderate

START = 1.0  # seconds in which a processor starts its process
MEASURING = 2.0  # seconds after a run's first value, until the project has all calls

GROWING = [seconds for seconds in (0.05, 0.2, 0.8, 3.2) for _ in range(27)]
SWEEPS = {
    "growing": GROWING,
    "shrinking": GROWING[::-1],
    "shuffled": random.Random(1).sample(GROWING, len(GROWING)),
    "sizes inside": [0.05, 0.2, 0.8, 3.2] * 54,
    "long in the middle": [0.01] * 500 + [5.0] * 40 + [0.01] * 500,
    "long at the end": [0.001] * 3000 + [30.0] * 27,
    "long at the start": [3.0] * 200 + [0.01] * 1800,
    "quadratic": [(size / 100) ** 2 for size in range(1, 400)],
}


def new_calls(number, arrays=0):
    """Return calls, of which neighbours share one of so many arrays."""
    calls = [pymw.Future(None, None, b"", Options(), None) for _ in range(number)]
    shared = [blobs.Blob(b"data", str(position)) for position in range(arrays)]
    for position, call in enumerate(calls if shared else []):
        array = shared[position * arrays // number]
        array.calls += 1
        call.call = blobs.naming(b"", [array])
    return calls


def arrays_of(calls):
    return {blobs.of(call.call) for call in calls}


class Project:
    """Processors that take a group's jobs in order, under a fake clock. No job ends before its last call."""

    def __init__(self, processors, cost, arrays=0, in_parts=True):
        self.arrays = arrays
        self.limits = Limits(seconds=600, processors=processors)
        self.cost = cost
        self.table = job_table.JobTable()
        self.group = Group(None, Options(), Sizes(), in_parts)
        self.queue = deque()
        self.arrivals = {}  # the time of each call's value

    def submit(self, durations):
        self.durations = dict(zip(new_calls(len(durations), self.arrays), durations, strict=True))
        self.calls = list(self.durations)
        self.table.wait(self.durations, self.group.lane)
        self.group.note_arrival()

    def make_jobs(self, choose):
        while calls := choose(self.limits):
            job = job_table.Job(calls.tasks[0], dict(enumerate(calls.tasks)), self.group.lane, calls.size)
            self.table.enter(job)
            self.table.name(job, str(id(job)), frozenset())
            self.table.confirm(job)
            self.queue.append(job)

    def last_value(self, durations, leaves=False):
        """Return the seconds until a map's last value. With `leaves`, its program hands over all calls."""
        self.submit(durations)
        now, departure = 0.0, math.inf
        starts = [START] * self.limits.processors  # for each idle processor
        running, numbers = [], count()
        while True:
            self.make_jobs(self.group.first_calls if now >= departure else self.group.next)
            if starts and self.queue:
                job = self.queue.popleft()
                self.table.take(job)
                in_calls = sum(self.durations.pop(call) for call in job.calls.values())
                seconds = starts.pop() + self.cost + in_calls
                heapq.heappush(running, (now + seconds, next(numbers), job, seconds, in_calls))
            elif not running:
                assert not self.durations
                return now
            elif now < departure < running[0][0]:
                now = departure
            else:
                now, _, job, seconds, in_calls = heapq.heappop(running)
                self.arrivals.update(dict.fromkeys(job.calls.values(), now))
                self.table.end(job, "it has ended")
                self.group.sizes.note(len(job.calls), seconds, in_calls, 100, "1")
                starts.append(0.0)
                if leaves:
                    departure = min(departure, now + MEASURING)


def in_pool(durations, processors):
    """Return the seconds that multiprocessing.Pool.map takes, with its four chunks for each process."""
    size = math.ceil(len(durations) / (4 * processors))
    ends = [0.0] * processors
    for first in range(0, len(durations), size):
        heapq.heapreplace(ends, ends[0] + sum(durations[first : first + size]))
    return max(ends)


@pytest.mark.parametrize("leaves", [False, True], ids=["waiting", "left"])
@pytest.mark.parametrize("sweep", SWEEPS)
@pytest.mark.parametrize("in_parts", [False, True], ids=["whole", "in parts"])
def test_a_sweep_takes_little_longer_than_in_a_pool(sweep, leaves, in_parts):
    durations = SWEEPS[sweep]
    project = Project(8, cost=0.02, in_parts=in_parts)
    assert project.last_value(durations, leaves) < 1.3 * in_pool(durations, 8)


@pytest.mark.parametrize("cost", [0.02, 3.0])
@pytest.mark.parametrize("may_stop", [False, True])
def test_the_first_values_of_whole_jobs_wait_for_no_call_that_comes_much_later(may_stop, cost):
    project = Project(4, cost, in_parts=False)
    project.group.sizes.may_stop = may_stop
    project.last_value([0.05] * 100 + [600.0] * 100)
    assert max(project.arrivals[call] for call in project.calls[:50]) < 60


@pytest.mark.soak
@pytest.mark.parametrize("cost", [0.02, 3.0])
@pytest.mark.parametrize("seed", range(rounds(10, 200)))
def test_the_long_calls_of_a_sorted_sweep_go_to_all_processors(seed, cost):
    chance = random.Random(seed)
    processors = chance.choice([2, 3, 8, 16, 50])
    sizes = sorted((10 ** chance.uniform(-3, 2) for _ in range(5)), reverse=chance.random() < 0.5)
    durations = [seconds for seconds in sizes for _ in range(chance.randrange(1, 12 * processors))]
    project = Project(processors, cost)
    project.last_value([0.001] * 16)  # the program has tried its function
    share = sum(durations) / processors
    assert project.last_value(durations, leaves=True) < 1.1 * share + 2 * max(sizes) + 10 * cost + START


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(rounds(20, 500)))
def test_dealing_gives_each_job_one_call_of_each_row(seed):
    chance = random.Random(seed)
    jobs = chance.randrange(1, 20)
    calls = new_calls(chance.randrange(jobs, 200))
    hands = [[calls.index(call) for call in hand] for hand in deal(calls, jobs)]
    assert sorted(position for hand in hands for position in hand) == list(range(len(calls)))
    assert all([position // jobs for position in hand] == list(range(len(hand))) for hand in hands)


def test_dealing_leaves_the_program_s_random_numbers_alone():
    state = random.getstate()
    deal(new_calls(100), 8)
    assert random.getstate() == state


@pytest.mark.parametrize("leaves", [False, True], ids=["waiting", "left"])
@pytest.mark.parametrize("arrays", [10, 20, 50])
def test_a_sweep_over_arrays_that_are_sorted_by_size_takes_little_longer_than_in_a_pool(arrays, leaves):
    durations = [(2 * size / arrays) ** 3 for size in range(1, arrays + 1) for _ in range(20)]
    assert Project(8, 0.02, arrays).last_value(durations, leaves) < 1.3 * in_pool(durations, 8)


@pytest.mark.parametrize("arrays", [4, 8, 24])
def test_a_dealt_job_has_no_more_arrays_than_a_computer_keeps(arrays):
    assert [len(arrays_of(hand)) for hand in deal(new_calls(240, arrays), 8)] == [3] * 8


def test_neighbours_that_share_one_of_many_arrays_stay_together():
    assert sum(len(arrays_of(hand)) for hand in deal(new_calls(250, arrays=60), 8)) == 60


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(rounds(20, 500)))
def test_dealing_calls_with_arrays_gives_each_call_one_job_and_each_job_a_call(seed):
    chance = random.Random(seed)
    jobs = chance.randrange(1, 20)
    number = chance.randrange(jobs, 200)
    calls = new_calls(number, arrays=chance.randint(1, number))
    hands = [[calls.index(call) for call in hand] for hand in deal(calls, jobs)]
    assert sorted(position for hand in hands for position in hand) == list(range(number))
    assert all(hand and hand == sorted(hand) for hand in hands)


def test_calls_that_keep_arriving_are_not_spread_into_tiny_jobs():
    project = Project(8, cost=3.0)
    project.last_value([0.01] * 100)
    project.submit([0.01] * 800)
    project.make_jobs(project.group.next)
    project.submit([0.01] * 100)
    project.make_jobs(project.group.next)
    assert [len(job.calls) for job in project.queue] == [100] * 9


def test_the_last_of_calls_that_arrive_in_portions_go_to_all_processors():
    project = Project(8, cost=3.0)
    project.last_value([0.01] * 100)
    for calls in (240, 400):
        project.submit([0.01] * calls)
        project.make_jobs(project.group.first_calls)
    assert [len(job.calls) for job in project.queue] == [30] * 8 + [50] * 8


def test_the_rest_of_a_wave_is_dealt_again_if_its_calls_turn_out_much_longer():
    project = Project(8, cost=0.02)
    sizes = project.group.sizes
    sizes.note(1, seconds=1.1, call_seconds=0.1, size=100)
    project.submit([1.0] * 160)
    calls = project.group.next(project.limits).tasks
    assert len(calls) == 20
    for call in calls:
        project.table.remove(call)
    sizes.note(4, seconds=4.5, call_seconds=4.0, size=100)
    assert len(project.group.next(project.limits).tasks) == 9


@pytest.mark.soak
@pytest.mark.parametrize("seed", range(rounds(20, 500)))
def test_a_run_replaces_no_job_while_the_measurements_stay_the_same(seed):
    chance = random.Random(seed)
    project = Project(chance.choice([1, 2, 3, 8, 16]), cost=10 ** chance.uniform(-2, 1))
    seconds = 10 ** chance.uniform(-3, 1)
    project.last_value([seconds] * 50)
    project.submit([seconds] * chance.randrange(100, 3000))
    project.make_jobs(project.group.first_calls)
    assert Reserve(project.table).better(project.group, project.limits) == ([], [])


def test_calls_that_are_cancelled_before_their_job_is_made_get_none():
    project = Project(8, cost=3.0)
    project.last_value([0.01] * 100)
    project.submit([0.01] * 800)
    assert project.group.next(project.limits)
    for call in project.durations:
        project.table.remove(call)
    assert project.last_value([0.01] * 800) < 3.0 + START + 1.1
