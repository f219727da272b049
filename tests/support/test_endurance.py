"""The verdict of `make endurance` tells a leak from a count that goes up and down."""

import random

import pytest

from benchmarks.endurance import verdict
from benchmarks.endurance.verdict import Kind, Sample, key

JOBS = 500  # in a round


def problems(kind, figure):
    samples = [Sample(0, JOBS * number, {key(kind, "it"): figure(number)}) for number in range(40)]
    return verdict.problems(samples)


@pytest.mark.parametrize(
    ("kind", "level", "noise", "leak"),
    [
        (Kind.COUNT, 2000, 100, JOBS),
        (Kind.COUNT, 10, 0, 1 / 3),
        (Kind.OBJECTS, 300_000, 1000, JOBS),
        (Kind.BYTES, 3e7, 1e5, 200 * JOBS),
        (Kind.MEMORY, 1e8, 5e6, 4000 * JOBS),
        (Kind.TIME, 0.002, 0.0002, 0.00005),
    ],
)
def test_a_leak_fails_but_a_cache_that_has_filled_passes(kind, level, noise, leak):
    chance = random.Random(0)

    def filled(number):
        return level * min(1, 0.5 + number / 16) + chance.uniform(0, noise)

    assert problems(kind, filled) == []
    assert len(problems(kind, lambda number: filled(number) + leak * number)) == 1


def test_what_the_manual_names_may_grow():
    assert problems(Kind.NAMED, lambda number: 100.0 * JOBS * number) == []
