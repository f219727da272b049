"""The differences that a spot check accepts, and the place that it names."""

import array
import copy
import random
import tracemalloc
from collections import namedtuple
from types import SimpleNamespace

import numpy
import pandas
import pymw
import pytest
from pymw.results import close_numbers
from pymw.results.closeness import shown
from pymw.spot_checks.comparable import Comparable
from pymw.spot_checks.verdicts import compare

Fit = namedtuple("Fit", "score seconds")


class Result(dict):
    pass


class Quantity(numpy.ndarray):
    def __reduce__(self):
        make, arguments, state = super().__reduce__()
        return make, arguments, (state, vars(self))


def quantity(elements, unit="m"):
    made = elements.view(Quantity)
    made.unit = unit
    return made


def difference(there, here, agreement):
    return compare(Comparable(there), Comparable(here), agreement).difference


def verdict(there, here, agreement=None):
    outcome = compare(Comparable(there), Comparable(here), agreement)
    return "differs" if outcome.difference else "partly" if outcome.is_undecided else "agreed"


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


@pytest.mark.parametrize(
    ("there", "here", "expected"),
    [
        (numpy.ma.masked_invalid([numpy.nan, 0.5]), numpy.ma.masked_invalid([numpy.nan, 1000.5]), "differs"),
        (numpy.ma.masked_greater([2e30, 0.5], 1e9), numpy.ma.masked_greater([2e30, 1000.5], 1e9), "differs"),
        (numpy.ma.masked_greater([2e30, 0.5], 1e9), numpy.ma.masked_greater([3e30, 0.5], 1e9), "agreed"),
        (numpy.array([2e30, 0.5]), numpy.array([2e30, 1000.5]), "partly"),
        (2e30 + 0.5j, 2e30 + 1000.5j, "partly"),
        (1.6e-19, 1.6e-18, "partly"),
        ([1.6e-19, 1], [1.6e-18, 2], "differs"),
    ],
)
def test_only_a_number_s_own_size_makes_it_agree(there, here, expected):
    assert verdict(there, here) == expected


def test_the_unit_of_an_array_is_compared():
    assert verdict(quantity(numpy.ones(2), "km"), quantity(numpy.ones(2))) == "differs"


def test_a_part_of_a_memmap_is_compared_by_its_elements(tmp_path):
    numpy.save(tmp_path / "table.npy", numpy.arange(9.0))
    in_program = numpy.load(tmp_path / "table.npy", mmap_mode="r")
    assert verdict({"rows": in_program[:4]}, {"rows": numpy.arange(4.0)}) == "agreed"
    assert verdict({"rows": in_program[:4]}, {"rows": numpy.ones(4)}) == "differs"


def test_an_explicit_floor_is_an_agreement():
    for make in (float, complex, numpy.array):
        assert verdict(make(1.6e-19), make(1.6e-18), pymw.Close(abs=1e-9)) == "agreed"


# Each turns an array of twelve floats into a value.
FORMS = [
    lambda a: a,
    lambda a: a.tolist(),
    lambda a: dict(enumerate(a)),
    lambda a: a.reshape(3, 4).T,
    lambda a: a.astype(a.dtype.newbyteorder()),
    lambda a: a.astype(object),
    lambda a: array.array(a.dtype.char, a),
    quantity,
    lambda a: a[:6] + 1j * a[6:],
    lambda a: (a[:6] + 1j * a[6:]).tolist(),
    lambda a: numpy.ma.masked_invalid(numpy.append(a, a[:1] * numpy.nan)),
    lambda a: numpy.rec.fromarrays([a[:6], a[6:]]),
    lambda a: numpy.ma.array(a.view([("x", a.dtype), ("y", a.dtype)])),
    lambda a: pandas.DataFrame({"x": a[:6], "y": a[6:]}),
    lambda a: pandas.Series(pandas.array(a)),
    lambda a: Fit(a[:6], SimpleNamespace(rest=tuple(a[6:]))),
]


def numbers(chance):
    dtype, largest = chance.choice([("f4", 30), ("f8", 300), ("f8", 20)])
    exponents = [chance.uniform(-largest, largest) for _ in range(chance.randint(1, 3))]
    sizes = [chance.uniform(1, 9) * 10 ** chance.choice(exponents) for _ in range(12)]
    return numpy.array([chance.choice([-1, 1]) * size for size in sizes], dtype)


@pytest.mark.parametrize("seed", range(len(FORMS)))
def test_a_spoilt_element_never_agrees(seed, monkeypatch):
    chance, form = random.Random(seed), FORMS[seed]
    for _ in range(40):
        monkeypatch.setattr(close_numbers, "_PIECE", chance.choice([1, 40, 1000]))
        here = numbers(chance)
        there = here.copy()
        there[chance.randrange(12)] *= chance.choice([0, -1, 1.001, 0.1, 10, numpy.nan])
        assert verdict(form(there), form(here)) != "agreed", (there, here)


@pytest.mark.parametrize("seed", range(len(FORMS)))
def test_rounding_is_never_accused(seed):
    chance, form = random.Random(seed), FORMS[seed]
    for _ in range(40):
        here = numbers(chance)
        there = here + numpy.spacing(here) * numpy.array(chance.choices(range(-3, 4), k=12), here.dtype)
        assert verdict(form(there), form(here)) != "differs", (there, here)


def test_pieces_find_the_element_that_a_plain_comparison_finds(monkeypatch):
    chance = numpy.random.default_rng(0)
    for _ in range(100):
        monkeypatch.setattr(close_numbers, "_PIECE", int(chance.integers(1, 200)))
        dtype, mask = chance.choice(["f8", "i2", "U3", "m8[s]", "c8"]), chance.random((5, 4)) < 0.3
        here = numpy.ma.array(chance.integers(1, 9, (5, 4)), mask=mask)
        there = here + (chance.random((5, 4)) < 0.1)
        places = numpy.argwhere((there != here).filled(False)).tolist()
        found = difference(there.astype(dtype).copy("F"), here.astype(dtype), None)
        assert (found and found.place) == (str(places[0]) if places else None)


@pytest.mark.parametrize(
    "record",
    [
        dict,
        Fit,
        Result,
        SimpleNamespace,
        lambda **fields: pandas.DataFrame([fields]),
        lambda **fields: numpy.rec.fromrecords([tuple(fields.values())], names=list(fields)),
    ],
)
def test_records_of_all_kinds_have_named_fields(record):
    here, slower, wrong = (Comparable([record(seconds=a, score=b)]) for a, b in [(1, 5), (2, 5), (2, 6)])
    varying = {compare(slower, here, None).field()}
    assert varying == compare(slower, here, None, varying).left_out == {("seconds",)}
    assert compare(wrong, here, None, varying).field() == ("score",)


@pytest.mark.parametrize("form", [numpy.asarray, numpy.ma.array, pandas.DataFrame, lambda a: Fit(a.T, 1)])
def test_large_values_are_compared_without_copies(form):
    ones = numpy.ones((1_000_000, 2))
    there, here = form(ones + 1e-12), form(ones)
    tracemalloc.start()
    try:
        assert verdict(there, here) == "agreed"
        assert tracemalloc.get_traced_memory()[1] < ones.nbytes / 2
    finally:
        tracemalloc.stop()
