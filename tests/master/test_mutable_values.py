"""The master's quick look at large variables agrees with their pickles."""

import collections
import copyreg
import dataclasses
import datetime as dt
import pickle
import random
import types
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
import pandas as pd
import pytest
from pymw.programs.changes.mutable_values import MutableValues
from pymw.programs.graph.pickler import GraphPickler
from pymw.programs.pickles import plain_classes


@dataclasses.dataclass
class Box:
    content: Any


@dataclasses.dataclass
class Crate(Box):
    pass


@dataclasses.dataclass(slots=True, frozen=True)
class Slotted:
    content: Any


class Pair(NamedTuple):
    first: Any
    second: Any


class Forgetful(Box):
    def __getstate__(self):
        return {"content": self.content}


# What makes an object of two parts, and the statements that change it as `v`.
KINDS = [
    (lambda a, b: [a, b], ["v.append(0)", "v[0] = -1.5", "v.pop()"]),
    (lambda a, b: {"a": a, "b": b}, ["v['c'] = v.pop('b')", "v['a'] = v.pop('a')", "v['b'] = -1.5"]),
    (lambda a, b: {1: a, "b": b}, ["v[1.0] = v.pop(1)", "v.clear()"]),
    (lambda a, b: collections.defaultdict(list, a=a, b=b), ["v[0]", "v.default_factory = set"]),
    (lambda a, b: collections.Counter(a=a, b=b), ["v['c'] = v.pop('b')", "v.unit = 'mm'"]),
    (
        lambda a, b: collections.OrderedDict(a=a, b=b),
        ["v.move_to_end('a')", "v['b'] = -1.5", "v.unit = 'mm'"],
    ),
    (lambda a, b: types.SimpleNamespace(a=a, b=b), ["v.b = -1.5", "del v.a"]),
    (lambda a, b: np.array(["text"] * 300, object), ["v[-1] = 'other'", "v.resize(150, 2)"]),
    (lambda a, b: collections.deque([a, b]), ["v.append(0)", "v[1] = -1.5"]),
    (lambda a, b: Box([a, b]), ["v.more = 0", "v.__dict__ = {}", "v.__class__ = Crate", "del v.content"]),
    (lambda a, b: Slotted((a, b)), ["object.__setattr__(v, 'content', 0)"]),
    (lambda a, b: Forgetful((a, b)), ["v.content = 0"]),
    (lambda a, b: (a, b), []),
    (Pair, []),
    (lambda a, b: {1, 2}, ["v.add(3)"]),
    (lambda a, b: np.zeros(2), ["v[0] = 1", "v.resize(2, 1)", "v.flags.writeable = False"]),
    (lambda a, b: np.zeros(600), ["v[-1] = 1"]),
    (lambda a, b: bytearray(2), ["v[0] = 1"]),
]
LEAVES = [0, "text", 2.5, dt.date(2020, 1, 1), Path("data")]


def tree(rng, depth, changes):
    """Return a value, and add the possible changes of its parts."""
    if not depth:
        return rng.choice(LEAVES)
    make, statements = rng.choice(KINDS)
    value = make(tree(rng, depth - 1, changes), tree(rng, depth - 1, changes))
    changes += [(value, statement) for statement in statements]
    return value


@pytest.fixture(autouse=True)
def these_classes_are_the_programs(monkeypatch):
    monkeypatch.setattr(plain_classes, "is_own", __name__.__eq__)


def test_a_value_counts_as_changed_exactly_if_its_pickle_differs():
    outcomes = collections.Counter()
    for seed in range(300):
        rng, changes = random.Random(seed), []
        value = [tree(rng, 3, changes), [[n] for n in range(rng.choice([0, 0, 1100]))], {}]
        changes.append((value[-1], "v[0] = 0"))
        before = GraphPickler().dumps(value)
        contents = MutableValues([value], {})
        assert contents.are_unchanged(), seed
        part, statement = rng.choice(changes)
        exec(statement, {"v": part, "Crate": Crate})
        is_same = GraphPickler().dumps(value) == before
        assert contents.are_unchanged() == is_same, (seed, statement)
        outcomes[is_same] += 1
    assert outcomes[True] > 10 and outcomes[False] > 100


def test_a_redefined_class_inside_a_library_s_object_is_a_change(monkeypatch):
    first, second = (type("Step", (), {"__module__": "__main__", "rate": rate}) for rate in (1, 2))
    monkeypatch.setattr("__main__.Step", first, raising=False)
    queue = collections.deque([first])
    contents = MutableValues([queue], {})
    assert contents.are_unchanged()
    monkeypatch.setattr("__main__.Step", second)
    queue[0] = second
    assert not contents.are_unchanged()


def test_plain_instances_have_the_pickle_that_all_reducers_would_give(monkeypatch):
    values = [tree(random.Random(seed), 3, []) for seed in range(50)]
    quick = GraphPickler().dumps(values)
    monkeypatch.setattr(GraphPickler, "_is_usual", lambda *_: False)
    assert GraphPickler().dumps(values) == quick


def test_only_what_has_its_own_way_of_pickling_is_pickled_again(monkeypatch):
    assert all(map(plain_classes.is_plain, (Box, Crate, Slotted, Pair)))
    assert not any(map(plain_classes.is_plain, (Forgetful, collections.Counter, pickle.Pickler)))
    contents = MutableValues([[Box(0)]], {})
    monkeypatch.setitem(copyreg.dispatch_table, Box, lambda box: (int, ()))
    assert not contents.are_unchanged()


@pytest.mark.parametrize("changed", range(3))
def test_data_beyond_what_is_copied_is_still_compared(changed):
    arrays = [np.zeros(size) for size in (400_000, 400_000, 1000)]
    contents = MutableValues(arrays, {})
    assert contents.are_unchanged()
    arrays[changed][-1] = 1
    assert not contents.are_unchanged()


@pytest.mark.parametrize(
    "cell",
    [
        *(np.zeros(3), pd.Timestamp("2000"), np.datetime64("2000")),
        *(collections.OrderedDict(a=1), collections.deque([1]), types.SimpleNamespace(a=1)),
    ],
    ids=lambda cell: type(cell).__name__,
)
def test_the_usual_cells_of_tables_are_compared_without_a_pickle(monkeypatch, cell):
    contents = MutableValues([[cell]], {})
    monkeypatch.setattr(GraphPickler, "reducer_override", None)
    assert contents.are_unchanged()
