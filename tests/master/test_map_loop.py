"""In a loop of short maps, each map forms its tasks by the pace of the one before it."""

import random
from functools import partial

from pymw.maps.chunking import MEASURED, Chunking
from pymw.maps.map_loop import LatestLoop


def task_sizes(loop, calls, seconds, width=2, value_bytes=10):
    """Return the number of calls in each task of a map, if each task ends before the next one is formed."""
    chunking = Chunking(MEASURED, lambda: width, None, False, loop)
    sizes = []
    while left := calls - sum(sizes):
        sizes.append(min(left, chunking.size(left, sum(sizes))))
        chunking.begin(0)
        chunking.end(sizes[-1], 0, sizes[-1] * value_bytes, seconds)
    return sizes


def after_three_maps(**kind):
    latest = LatestLoop()
    for _ in range(3):
        assert task_sizes(latest.of(abs), 16, **kind) == task_sizes(None, 16, **kind)
    return latest


def test_tiny_calls_form_one_task_for_each_worker():
    assert task_sizes(after_three_maps(seconds=1e-5).of(abs), 16, 1e-5) == [8, 8]


def test_a_new_partial_of_the_function_continues_the_loop():
    assert task_sizes(after_three_maps(seconds=1e-5).of(partial(abs)), 16, 1e-5) == [8, 8]


def test_another_function_is_measured_anew():
    assert task_sizes(after_three_maps(seconds=1e-5).of(len), 16, 1e-5) == task_sizes(None, 16, 1e-5)


def test_calls_that_have_become_long_are_single_again():
    latest = after_three_maps(seconds=1e-5)
    assert task_sizes(latest.of(abs), 40, 1.0) == [16] + [1] * 24
    assert task_sizes(latest.of(abs), 40, 1.0) == [1] * 40


def test_long_calls_and_large_values_form_the_tasks_that_they_would_without_a_loop():
    generator = random.Random(65)
    for _ in range(100):
        kind = generator.choice([{"seconds": 0.01}, {"seconds": 1e-5, "value_bytes": 1 << 21}])
        kind["width"] = generator.randrange(1, 9)
        calls = generator.randrange(200)
        assert task_sizes(after_three_maps(**kind).of(abs), calls, **kind) == task_sizes(None, calls, **kind)
