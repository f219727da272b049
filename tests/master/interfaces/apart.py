"""Conformance of every interface: a call returns the same result as if it were the only call.

Small programs are put together by chance: an object, how it travels, what a call changes, how the calls are
submitted. Their values are compared with those of a new copy of the same, called in this process.
"""

import collections
import functools
import itertools
import random
import sys

import numpy as np
import pymw
import pytest

from tests.master.interfaces.tasks import SOON
from tests.support.soak import more

SHARED = []  # what calls have in common in each process
REGISTRY = [{}]


class Model:
    """A model that remembers its calls, in an attribute of each kind."""

    def __init__(self):
        self.time = 0
        self.log = [[]]
        self.grid = np.zeros(3)
        self.random = random.Random(1)
        self.numbers = collections.deque([0])
        self.child = {"model": {}}
        self.me = self

    def run(self, step):
        """Change all of it, and return what depends on each change."""
        self.time += step
        self.me.log[0].append(step)
        self.grid += step
        self.numbers.append(step)
        self.child["model"][len(self.child["model"])] = step
        sizes = len(self.log[0]), len(self.numbers), len(self.child["model"])
        return [self.time, float(self.grid.sum()), self.random.random(), sizes, self.log]

    __call__ = run


class Slotted:
    __slots__ = ("total",)

    def __init__(self):
        self.total = 0

    def run(self, step):
        self.total += step
        return self.total


class Items(list):
    def run(self, step):
        self.append(step)
        return list(self)


class Registered:
    """An object whose method also reaches it through a global variable."""

    def __init__(self):
        self.total = 0
        REGISTRY[0] = {"last": self}

    def run(self, step):
        self.total += step
        return total_of_last()


def total_of_last():
    return REGISTRY[0]["last"].total


def counter():
    total = 0

    def count(step):
        nonlocal total
        total += step
        return total

    return count


def two_functions():
    total = 0

    def read():
        return total

    def count(step):
        nonlocal total
        total += step
        return read()

    return count


def recursive():
    seen = {}

    def count(step):
        seen[step] = len(seen)
        return count(step - 1) if step > 0 else sorted(seen.items())

    return count


def decorated():
    calls = []

    def decorate(function):
        @functools.wraps(function)
        def wrapper(step):
            calls.append(step)
            return function(step), len(calls)

        return wrapper

    return decorate(abs)


def with_attribute():
    def count(step):
        count.calls += step
        return count.calls

    count.calls = 0
    return count


def extend(items, step):
    items.append(step)
    return list(items)


def keep(step):
    """Return what the next call changes."""
    SHARED[:] = [step]
    return {"deep": [SHARED], "step": step}


OBJECTS = [
    lambda: Model().run,
    Model,
    lambda: Slotted().run,
    lambda: Items([1]).run,
    lambda: [5, 6, 7].pop,
    counter,
    two_functions,
    recursive,
    decorated,
    with_attribute,
    lambda: lambda step, seen=[]: seen.append(step) or len(seen),
    lambda: functools.partial(extend, []),
    lambda: functools.partial(functools.partial(Model.run, Model())),
    lambda: functools.partial(extend, collections.deque([1])),
    lambda: keep,
]


def wrong_calls(master, seed, makers=OBJECTS):
    """Make calls, and return those whose values differ from a new object's in this process."""
    chance = random.Random(seed)
    expected, found = [], []
    for make in chance.sample(makers, len(makers)):
        steps = [chance.randint(0, 2) for _ in range(chance.randint(3, 9))]
        expected += [(make, step, repr(make()(step))) for step in steps]
        function = make()
        if chance.random() < 0.4:
            futures = [master.submit(function, step) for step in steps]
            found.append(future.result(SOON) for future in futures)
        else:
            found.append(master.map(function, steps, chunksize=chance.choice([None, 1, 2, 50])))
    values = [repr(value) for values in found for value in values]
    assert len(values) == len(expected)
    return [(*call, value) for call, value in zip(expected, values, strict=True) if call[-1] != value]


def add(grid, step):
    grid += step
    return grid.tolist()


def refill(steps):
    """Yield the same list again and again, with other contents."""
    buffer = [0]
    for step in steps:
        buffer[0] = step
        yield buffer


def spoil(items):
    items.append(len(items))
    return items


def spoil_both(items, others):
    spoil(items)
    return spoil(others)


class Apart:
    """A part of the conformance suite."""

    @pytest.mark.filterwarnings("ignore:.* uses a random generator")
    @pytest.mark.parametrize("seed", [0, *more(*range(1, 30))])
    @pytest.mark.needs("own_processes")
    def test_a_call_computes_what_it_would_as_the_only_one(self, master: pymw.Master, seed: int) -> None:
        assert wrong_calls(master.options(doubts="warn"), seed) == []

    @pytest.mark.needs("own_processes")
    def test_arguments_start_anew_with_each_call(self, master: pymw.Master) -> None:
        for chunksize in (None, 4):
            map_them = functools.partial(master.map, chunksize=chunksize)
            assert list(map_them(add, itertools.repeat(np.zeros(2)), [1] * 9)) == [[1.0, 1.0]] * 9
            assert list(map_them(spoil, refill(range(9)))) == [[step, 1] for step in range(9)]
            assert list(map_them(spoil, [[3]] * 9)) == [[3, 1]] * 9
            both = [[3]] * 9
            assert list(map_them(spoil_both, both, both)) == [[3, 1, 2]] * 9, "one object in one call"


if __name__ == "__main__":  # the program's own functions and classes travel in another way
    with pymw.Master(sys.argv[1], max_workers=2, doubts="warn") as main_master:
        print(wrong_calls(main_master, int(sys.argv[2]), [*OBJECTS, lambda: Registered().run]))
