"""Checkpoints of numpy's arrays: as they were, and without a second one in memory."""

import tracemalloc
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import pytest
from pymw_worker import checkpoint, names

MB = 1 << 20


@pytest.fixture(autouse=True)
def slot(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv(names.SLOT_VARIABLE, str(tmp_path))
    return tmp_path


@pytest.fixture
def traced() -> Iterator[None]:
    tracemalloc.start()
    yield
    tracemalloc.stop()


def test_arrays_of_all_kinds_come_back_and_can_be_changed() -> None:
    chain = np.arange(100_000.0).reshape(100, 1000)
    arrays = {
        "plain": chain,
        "fortran": np.asfortranarray(chain),
        "part": chain[::3, 5:],
        "small": np.arange(3),
        "empty": np.empty((0, 5)),
        "records": np.zeros(50_000, [("x", "f8"), ("n", "i4")]),
    }
    checkpoint.save({**arrays, "rng": np.random.default_rng(1)})
    found = checkpoint.load()
    assert found["rng"].random() == np.random.default_rng(1).random()
    for name, array in arrays.items():
        assert np.array_equal(found[name], array) and found[name].dtype == array.dtype
        found[name][...] = 0


@pytest.mark.slow
def test_a_large_array_is_not_copied(traced: None) -> None:
    checkpoint.save(np.zeros(1))  # what is imported for it
    grid = np.ones(64 * MB, "u1")
    before = tracemalloc.get_traced_memory()[0]
    tracemalloc.reset_peak()
    checkpoint.save({"grid": grid})
    assert tracemalloc.get_traced_memory()[1] - before < 16 * MB
    del grid
    tracemalloc.reset_peak()
    assert checkpoint.load()["grid"].sum() == 64 * MB
    assert tracemalloc.get_traced_memory()[1] - before < 16 * MB  # besides the array, whose place was free
