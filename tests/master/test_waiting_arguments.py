"""A map warns exactly if the program changes an argument of calls that are not sent yet."""

import pickle
import random
import warnings
from pathlib import Path
from typing import Any

import numpy as np
import pytest
from pymw.maps.waiting_arguments import WaitingArguments
from pymw.programs.changes.digests import Hash
from pymw.programs.large_data.stored_data import LEAST, Store

from tests.support.soak import rounds


class Copying:
    """Each pickle of it has a new array, as that of a table with texts has."""

    def __init__(self, array: Any) -> None:
        self.array = array

    def __getstate__(self) -> Any:
        return {"array": self.array.copy()}


FORMS = [
    lambda array: array,
    lambda array: array[::2],
    lambda array: array[:100],
    lambda array: array.view("datetime64[s]"),
    lambda array: {"columns": np.split(array, 8)},
    np.ma.MaskedArray,
    Copying,
]


def test_the_warning_comes_exactly_if_the_pickle_of_an_argument_has_changed() -> None:
    chance, outcomes = random.Random(7), set()
    for _ in range(rounds(40, 2000)):
        array = np.zeros(LEAST // 4)
        value = chance.choice(FORMS)(array)
        before = pickle.dumps(value, 5)
        waiting = WaitingArguments([[value]], 3, chance.choice([None, Store(str), Store(str)]))
        array[chance.choice([0, -1, chance.randrange(len(array))])] = chance.choice([0.0, -0.0, 1.0])
        with warnings.catch_warnings(record=True) as said:
            warnings.simplefilter("always")
            waiting.check(2)
        outcomes.add(has_changed := pickle.dumps(value, 5) != before)
        assert ["changed argument 1" in str(one.message) for one in said] == [True] * has_changed
    assert outcomes == {True, False}


def test_only_the_first_arrays_are_stored_and_these_are_not_hashed(monkeypatch: pytest.MonkeyPatch) -> None:
    hashed, write = [], Hash.write

    def counting(self: Hash, data: Any) -> None:
        hashed.append(memoryview(data).nbytes)
        write(self, data)

    monkeypatch.setattr(Hash, "write", counting)
    monkeypatch.setattr("pymw.maps.waiting_arguments._AHEAD", 2)
    waiting = WaitingArguments([[np.zeros(LEAST, "u1") for _ in range(3)]], 3, Store(str))
    for number in range(3):
        waiting.check(number)
    assert sum(hashed) // LEAST == 2, "the third array, twice"


def test_one_pickler_reads_each_argument_by_itself(monkeypatch: pytest.MonkeyPatch) -> None:
    files, begin = [], Hash.__init__
    monkeypatch.setattr(Hash, "__init__", lambda self: files.append(begin(self)))
    shared, array = [1], np.zeros(LEAST, "u1")
    rows = [{"number": number, "shared": shared, "array": array} for number in range(20)]
    rows[3]["key"] = lambda: 0  # only cloudpickle takes it
    waiting = WaitingArguments([rows], 20, Store(str))
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        for number in reversed(range(1, 20)):
            waiting.check(number)
    shared.append(2)
    with pytest.warns(UserWarning, match="changed argument 1"):
        waiting.check(0)
    assert len(files) <= 3, "one for all rows, and perhaps two for that with the lambda"


def test_a_file_that_tasks_write_to_is_not_a_changed_argument(tmp_path: Path) -> None:
    store, results = Store(str), np.memmap(tmp_path / "results", "u1", "w+", shape=LEAST)
    waiting = WaitingArguments([[results]], 1, store)
    results[0] = 1
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        waiting.check(0)
