"""Large arguments that several calls have are sent once, and tasks get the same values as from copies."""

import pickle
import random
import sys
import weakref

import numpy as np
import pymw
import pytest
from pymw.programs import code_bundle
from pymw.programs.large_data import shared_arguments
from pymw.programs.large_data.shared_arguments import SharedArguments
from pymw.programs.large_data.stored_data import LEAST
from pymw_worker.formats import bundle

from tests.master.interfaces.tasks import SOON
from tests.support.soak import rounds


@pytest.fixture(scope="module")
def code():
    return code_bundle.pickled(len)


@pytest.fixture
def loaded(tmp_path, monkeypatch):
    """Return a function that loads arguments, with the modules of their bundle."""
    monkeypatch.syspath_prepend(tmp_path)

    def load(code, call):
        bundle.read(code.data).unpack(str(tmp_path))
        sys.path_importer_cache.pop(str(tmp_path), None)
        return pickle.loads(call)

    yield load
    sys.modules.pop("pymw_arguments", None)


def test_arguments_are_the_same_as_pickled_ones(code, loaded):
    chance = random.Random(33)
    data = chance.randbytes(LEAST + 8)
    large = [data, bytearray(data), np.frombuffer(data, "i4"), np.frombuffer(data, "f8").copy()]
    large += [np.frombuffer(data * 2, "M8[s]")[::2], data[: LEAST - 1], "x" * LEAST]
    small = [None, 1, "word", b"\x95\x8e", [2.5] * 20_000, bytearray(70_000), np.arange(3)]
    shared, moved = SharedArguments(), 0
    for _ in range(rounds(40, 1000)):
        args = tuple(chance.choice(chance.choice([large, small])) for _ in range(chance.randrange(5)))
        call = code.pack(args).pickle
        wider, shorter = shared.moved(code, call)
        moved += len(shorter) < len(call)
        assert pickle.dumps(loaded(wider, shorter), 5) == pickle.dumps(pickle.loads(call), 5)
    assert moved > 10


def test_only_what_calls_have_in_common_is_in_the_bundle(code):
    shared, common = SharedArguments(), bytes(LEAST)
    calls = [code.pack((common, bytes([number + 1]) * LEAST)).pickle for number in range(4)]
    bundles, shorter = zip(*(shared.moved(code, call) for call in calls), strict=True)
    assert len({one.digest for one in bundles[1:]}) == 1
    sizes = [len(bundles[1].data) - len(code.data), *map(len, shorter[1:])]
    assert all(LEAST < size < LEAST + 10_000 for size in sizes)


def test_many_different_arguments_do_not_get_a_bundle_each(code):
    shared = SharedArguments()
    calls = [code.pack((bytes([number]) * LEAST,)).pickle for number in range(12)]
    bundles = [shared.moved(code, call)[0] for call in calls + calls]
    assert len({one.digest for one in bundles}) == 1 + shared_arguments._MAX_BUNDLES


def changed(array, number):
    array[0] += number
    return float(array.sum())


def test_tasks_share_a_bundle_that_is_freed_after_them_and_a_run_knows_them_again(tmp_path):
    array = np.ones(LEAST // 8)
    with pymw.Master("generic", run=tmp_path / "run") as master:
        futures = [master.submit(changed, array, number) for number in range(3)]
        assert len(futures[2].call) < 1000
        shared = weakref.ref(futures[2].bundle)
        assert [future.result(SOON) for future in futures] == [array.size + number for number in range(3)]
    assert shared() is None
    with pymw.Master("multicore", run=tmp_path / "run") as master:
        again = master.submit(changed, array, 2)
        assert (again.result(SOON), again.started) == (array.size + 2, pytest.approx(futures[2].started))
