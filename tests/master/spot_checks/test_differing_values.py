"""The differences that a spot check accepts, and the place that it names."""

import copy
import random
from types import SimpleNamespace

import numpy
import pandas
import pymw
import pytest
from pymw.results.closeness import shown
from pymw.spot_checks.verdicts import difference


def table(totals=(1, 2, 3), names="abc", dtype="i8"):
    return pandas.DataFrame({"n": [7, 8, 9], "name": list(names), "total": numpy.array(totals, dtype)})


@pytest.mark.parametrize(
    ("there", "here"),
    [
        (0.1 + 0.2, 0.3),
        (-3e-16, 1e-17),
        (float("nan"), float("nan")),
        (numpy.int32(5), numpy.int64(5)),
        (numpy.float32(1.1000001), numpy.float32(1.1)),
        (numpy.float32(1.1000001).item(), numpy.float32(1.1).item()),
        (numpy.float32(0.9999998).item(), 1.0),
        (numpy.array([1e12, 1e-4]), numpy.array([1e12, -1e-4])),
        (table(dtype="i4"), table()),
    ],
)
def test_rounding_and_the_width_of_integers_pass(there, here):
    assert difference(there, here, None) is None


@pytest.mark.parametrize(
    ("there", "here", "expected"),
    [
        ({"total": -1}, {"total": 1}, '["total"] -1 1'),
        (1.7e9, 1.7e9 + 3600, " 1700000000.0 1700003600.0"),
        (2460000.5, 2460001.5, " 2460000.5 2460001.5"),
        (60000.5, 60000.625, " 60000.5 60000.625"),
        (100000.0, 100001.0, " 100000.0 100001.0"),
        (1e300, 1.5, " 1e+300 1.5"),
        (True, 1, " True 1"),
        ([SimpleNamespace(mass=1)], [SimpleNamespace(mass=2)], "[0].mass 1 2"),
        (numpy.eye(2), numpy.ones((2, 2)), "[0, 1] 0.0 1.0"),
        (numpy.array([1e300, 5.0]), numpy.array([1.0, 5.0]), "[0] 1e+300 1.0"),
        (table((1, 5, 6)), table(), '["total"].iloc[1] 5 2'),
        (table(names="abx"), table(), """["name"].iloc[2] 'x' 'c'"""),
        (table((1, 5, 6))["total"], table()["total"], ".iloc[1] 5 2"),
    ],
)
def test_the_first_place_is_named(there, here, expected):
    place, first, second = difference(there, here, None)
    assert f"{place} {shown(first, 80)} {shown(second, 80)}" == expected


def test_agreement_sets_the_tolerance():
    assert difference(1.0, 1.01, pymw.Close(0.1)) is None
    assert difference(1.0, 2.0, lambda a, b: True) is None
    assert difference(1e-20, 2e-20, pymw.Close())
    assert difference(0.1 + 0.2, 0.3, "bitwise")
    assert difference("a value that breaks the function", 2.0, lambda a, b: abs(a - b) < 1)


def test_a_hostile_value_is_a_difference_with_a_short_text():
    huge = [10**5000]
    for _ in range(60):
        huge = [huge, huge]
    for value in (huge, 10**5000, "\x1b[2J" * 10_000, table().iloc[:, :1]):
        text = shown(difference(value, table(), None).first, 80)
        assert len(text) < 90 and text.isprintable()


@pytest.mark.parametrize("seed", range(20))
def test_the_place_leads_to_a_planted_fault(seed):
    chance = random.Random(seed)

    def tree(depth):
        if not depth:
            return numpy.array([chance.random() for _ in range(3)])
        parts = [tree(depth - 1) for _ in range(3)]
        return chance.choice([parts, tuple(parts), dict(enumerate(parts))])

    here = tree(3)
    there = copy.deepcopy(here)
    assert difference(there, here, None) is None
    a, b, c, d = chance.choices(range(3), k=4)
    there[a][b][c][d] += 0.001
    assert difference(there, here, None).place == f"[{a}][{b}][{c}][{d}]"
