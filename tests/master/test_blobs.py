"""Large data travel once, named by their contents, and tasks get the same values as from whole pickles."""

import hashlib
import multiprocessing
import pickle
import random
import sys
import threading
import weakref
from concurrent.futures import ProcessPoolExecutor
from functools import partial

import numpy as np
import pymw
import pytest
from pymw.interfaces.base import Interface
from pymw.interfaces.pool import call as pool_call
from pymw.programs import code_bundle
from pymw.programs.bundles.several_calls import SeveralCalls
from pymw.programs.large_data import blob_files, blobs
from pymw.programs.large_data.stored_data import LEAST
from pymw.programs.notices import Workers
from pymw.programs.user_function import UserFunction
from pymw.runs import again
from pymw.tasks.options import Options
from pymw_worker.errors import FormatError
from pymw_worker.task_process import blobs as reader

from tests.master.interfaces.tasks import SOON
from tests.support.soak import rounds

TABLE = np.arange(LEAST // 8, dtype=float)


def lean(function):
    return code_bundle.pickled(function, workers=Workers(is_stored=False, gets_blobs=True))


def contents_of(files):
    return [{blob.data for blob in file.blobs} for file in files]


@pytest.fixture(scope="module")
def code():
    return lean(len)


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """The folder in which this process finds data files."""
    monkeypatch.setattr(sys, "path", [str(tmp_path), *sys.path])
    (tmp_path / reader.FOLDER).mkdir()
    yield tmp_path
    reader.begin()


@pytest.fixture(scope="module")
def generic():
    with pymw.Master("generic", max_workers=1) as master:
        yield master


def as_job(code, call, folder):
    """Write the data files of a call, in place of earlier ones, and return the job's arguments."""
    named = blobs.named(call)
    for path in (folder / reader.FOLDER).iterdir():
        path.unlink()
    for file in blob_files.of_job(code, blobs.naming(*named)):
        (folder / file.name).write_bytes(b"".join(file.pieces(compress=True)))
    return blob_files.completed(code, blobs.naming(*named))


def test_arguments_are_the_same_as_pickled_ones(code, folder):
    chance = random.Random(33)
    data = chance.randbytes(LEAST + 8)
    large = [data, bytearray(data), np.frombuffer(data, "i4"), np.frombuffer(data, "f8").copy(), TABLE]
    large += [np.frombuffer(data * 2, "M8[s]")[::2], data[: LEAST - 1], "é\ud800" * LEAST]
    large += [[data[start : start + 200_000] for start in range(7)]]
    small = [None, 1, "word", b"\x95\x8e", [2.5] * 20_000, bytearray(70_000), np.arange(3)]
    named = 0
    for _ in range(rounds(30, 400)):
        args = tuple(chance.choice(chance.choice([large, small])) for _ in range(chance.randrange(5)))
        call = code.pack(args).pickle
        shorter = as_job(code, call, folder)
        named += len(shorter) < len(call)
        assert pickle.dumps(pickle.loads(shorter), 5) == pickle.dumps(pickle.loads(call), 5)
    assert named > 10


@pytest.mark.parametrize("size", [LEAST, reader._ALWAYS_KEPT + 1])
def test_each_reading_of_a_blob_is_a_new_copy(code, folder, size):
    call = as_job(code, code.pack((bytearray(size), bytearray(size))).pickle, folder)
    for _ in range(3):
        (first, second), _ = pickle.loads(call)
        assert (first[0], second[0], len(first)) == (0, 0, size)
        first[0] = 1
        assert second[0] == 0
        second[0] = 2


def test_a_process_forgets_the_blobs_of_earlier_jobs(code, folder):
    for number in range(3):
        pickle.loads(as_job(code, code.pack((bytes([number]) * LEAST,)).pickle, folder))
    assert [data[0] for data in reader._contents.values()] == [2]


@pytest.mark.parametrize("damage", ["a byte", "cut", "missing", "other data"])
def test_other_data_than_the_signed_ones_are_refused(code, folder, damage):
    data = random.Random(1).randbytes(LEAST)
    call = as_job(code, code.pack((data,)).pickle, folder)
    (path,) = (folder / reader.FOLDER).iterdir()
    whole = path.read_bytes()
    path.unlink()
    if damage == "other data":
        other = blobs.Blob(bytes(LEAST), hashlib.sha256(bytes(LEAST)).hexdigest())
        path.write_bytes(b"".join(blob_files.BlobFile((other,), True).pieces()))
    elif damage != "missing":
        path.write_bytes(whole[:-1] + (bytes([whole[-1] ^ 1]) if damage == "a byte" else b""))
    with pytest.raises(FormatError, match="a data file is not the one that the code bundle names"):
        pickle.loads(call)


def test_data_that_differ_in_one_byte_are_different_blobs():
    data = bytearray(LEAST)
    kept = [blobs.named(pickle.dumps(data, 5)).blobs]
    for position in (1, LEAST // 2 + 1, LEAST - 1):
        data[position] = 1
        kept.append(blobs.named(pickle.dumps(data, 5)).blobs)
        assert [blob.data for blob in kept[-1]] == [data]
    assert blobs.named(pickle.dumps(bytes(LEAST), 5)).blobs == kept[0]


def test_the_calls_of_a_chunk_name_the_data_that_they_have_in_common():
    work = UserFunction(SeveralCalls(look_up, stops=False), Options(), workers=Workers(gets_blobs=True))
    calls = [work.pack_one(([number], TABLE)) for number in range(3)]
    _, pickled = work.pack_with_blobs((calls,), {})
    assert len(pickled) < 10_000
    assert [blob.data for blob in blobs.of(pickled)] == [TABLE.tobytes()]


def test_only_data_that_shrink_are_compressed():
    for array, is_smaller in [(np.random.default_rng(1).normal(size=LEAST // 8), False), (TABLE, True)]:
        file = blob_files.BlobFile(blobs.named(pickle.dumps(array, 5)).blobs, True)
        assert (sum(map(len, file.pieces(compress=True))) < array.nbytes) == is_smaller


def test_many_arrays_need_few_files_and_a_call_s_own_ones_do_not_join_the_shared_ones(code):
    shared = [bytes([number]) * (LEAST + number) for number in range(10)]
    calls = [blobs.named(code.pack((shared, bytes([99 + number]) * 70_000)).pickle) for number in range(2)]
    for call in calls:
        blobs.count_call(call.blobs)
    first, second = (blob_files.of_job(code, blobs.naming(*call)) for call in calls)
    assert [len(file.blobs) for file in first] == [1, 1, 1, 7, 1]
    assert [one.name == other.name for one, other in zip(first, second, strict=True)] == [True] * 4 + [False]


def look_up(index, offset=0):
    return TABLE[index] + np.sum(offset)


def closure_of(table, offset):
    return lambda index: table[index] + offset


def test_equal_data_have_one_name_in_a_variable_a_closure_a_partial_and_an_argument(code):
    bundles = [lean(look_up), lean(closure_of(TABLE.copy(), 1)), lean(partial(np.take, TABLE.copy()))]
    files = [blob_files.of_job(bundle, b"") for bundle in bundles]
    files.append(blob_files.of_job(code, blobs.naming(*blobs.named(code.pack(({"a": TABLE},)).pickle))))
    assert all(contents_of(of_job) == [{TABLE.tobytes()}] for of_job in files)
    assert len({of_job[0].name for of_job in files}) == 1
    assert all(len(bundle.data) < 200_000 for bundle in bundles)


def test_a_large_variable_without_arrays_is_a_blob_too():
    numbers = [float(number) for number in range(LEAST // 8)]
    first, second = lean(closure_of(numbers, 1)), lean(partial(list.__getitem__, numbers))
    assert [len(blob_files.of_job(bundle, b"")) for bundle in (first, second)] == [1, 1]
    assert len(first.data) + len(second.data) + len(second.bound.pickle) < 400_000


def test_partials_of_one_function_give_workers_one_bundle():
    bundles = [lean(partial(look_up, offset=np.full(size, size))) for size in (1, 2, LEAST)]
    assert len({bundle.unbound().data for bundle in bundles}) == 1
    assert len({bundle.unbound_digest for bundle in bundles}) == 1
    assert len({bundle.digest for bundle in bundles}) == 3
    assert lean(partial(np.sum)).unbound_digest != lean(partial(np.prod)).unbound_digest


def changed(array, number):
    array[0] += number
    return float(array.sum())


SEEN = [0]


def is_seen(items, lock, _):
    with lock:
        return items is SEEN


@pytest.mark.slow
def test_tasks_get_a_partial_and_large_data_as_they_are_at_submit(generic):
    array = np.ones(LEAST // 8)
    function = partial(changed, array)
    futures = [generic.submit(function, 1), generic.submit(changed, array, 2)]
    array[1] = 11
    futures += [generic.submit(function, 3), generic.submit(partial(look_up, offset=5), 7)]
    futures.append(generic.submit(partial(is_seen, SEEN, threading.Lock()), None))
    assert [future.result(SOON) for future in futures] == [
        array.size + 1,
        array.size + 2,
        array.size + 13,
        12,
        True,
    ]


@pytest.mark.slow
def test_a_call_that_writes_into_its_data_changes_no_other_call_of_its_task(generic):
    array = np.ones(LEAST // 8)
    wanted = [array.size + number for number in range(1, 4)]
    assert list(generic.map(partial(changed, array), range(1, 4), chunksize=3)) == wanted
    assert list(generic.map(changed, [array] * 3, range(1, 4), chunksize=3)) == wanted


@pytest.mark.slow
def test_generic_keeps_only_the_data_of_its_last_tasks(generic):
    for number in range(3):
        assert (
            generic.submit(partial(changed, np.full(LEAST // 8, number)), 0).result(SOON)
            == number * LEAST // 8
        )
    assert len(list(generic._interface._folder.path.glob(f"{reader.PREFIX}*"))) == 1


@pytest.mark.slow
def test_arguments_are_freed_after_their_tasks_and_a_run_knows_the_tasks_on_another_interface(tmp_path):
    prepared = []  # each call's size and its blobs; a future drops them as soon as its task has ended

    class Observed(pymw.GenericInterface):
        def prepare(self, *arguments):
            bundle, call = super().prepare(*arguments)
            prepared.append((len(call), [weakref.ref(each) for each in blobs.of(call)]))
            return bundle, call

    array = np.full(LEAST // 8, 2.0)
    calls = [(changed, array, 1), (changed, array, 2), (partial(changed, array + 1), 3), (look_up, 4)]
    with pymw.Master(Observed(), run=tmp_path / "run") as master:
        futures = [master.submit(*call) for call in calls]
        size, (blob,) = prepared[1]
        assert size < 1000
        values = [future.result(SOON) for future in futures]
    assert values == [2 * array.size + 1, 2 * array.size + 2, 3 * array.size + 3, 4]
    assert blob() is None
    with pymw.Master("multicore", run=tmp_path / "run") as master:
        later = [master.submit(*call) for call in calls]
        assert [future.result(SOON) for future in later] == values
        assert [future.started for future in later] == pytest.approx(
            [each.started for each in futures], rel=0
        )


def fail_until(path, weights, index):
    with open(path, "rb"):  # noqa: PTH123
        return TABLE[index] + weights[index]


@pytest.mark.slow
def test_a_run_stores_a_partial_once_and_can_retry_its_tasks(tmp_path):
    function = partial(fail_until, str(tmp_path / "ready"), np.random.default_rng(1).random(LEAST // 8))
    with pymw.Master("generic", run=tmp_path / "run") as master:
        assert all(master.submit(function, index).exception(SOON) for index in range(3))
    assert sum(path.stat().st_size for path in (tmp_path / "run").iterdir() if path.is_file()) < 3 * LEAST
    (tmp_path / "ready").touch()
    retrying = again.Again(again.interface_of(tmp_path / "run", {"name": "multicore"}), tmp_path / "run")
    try:
        values = [pickle.loads(future.result(SOON)) for future in retrying.submit_failed()]
    finally:
        retrying.close()
    assert values == [function(index) for index in range(3)]


class Sharing(Interface):
    shares_arguments = True

    def room(self):
        return 0

    def start(self, tasks): ...

    def cancel(self, task): ...

    def close(self): ...


@pytest.mark.slow
def test_a_user_s_interface_gets_what_calls_have_in_common_in_their_bundle():
    common = bytes(LEAST)
    master = pymw.Master(Sharing())
    try:
        tasks = [master.submit(max, common, bytes([number + 1]) * LEAST) for number in range(3)]
        assert tasks[1].bundle is tasks[2].bundle
        assert LEAST < len(tasks[2].bundle.data) < 1.2 * LEAST
        assert LEAST < len(tasks[2].call) < 1.2 * LEAST
        with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as queue:
            code = tasks[2].bundle
            log, report = queue.submit(pool_call.run_alone, code.digest, code.data, tasks[2].call).result(
                SOON
            )
        assert pickle.loads(pool_call.ending_of(report, log).data) == bytes([3]) * LEAST
    finally:
        master.shutdown(cancel_futures=True)
