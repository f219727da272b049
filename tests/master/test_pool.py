"""pymw.Pool does what programs for multiprocessing.Pool rely on, here and on volunteers' workers."""

from __future__ import annotations

import itertools
import multiprocessing
import multiprocessing.pool
import os
import queue
import random
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from multiprocessing import Pool as ImportedEarly
from pathlib import Path

import pymw
import pytest
from pymw.interfaces.generic import GenericInterface

from tests.master.inline import Inline
from tests.master.interfaces.tasks import SOON, touch, wait_for_file
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def pool() -> Iterator[pymw.Pool]:
    with pymw.Pool(2) as pool:
        yield pool


def square(x):
    return x * x


def refuse_sevens(x):
    if x % 7 == 6:
        raise KeyError(x)
    return ValueError(x) if x % 5 == 4 else x  # an exception that is returned is a value


def outcomes(iterator):
    """Return the values and the exceptions of an iterator that continues after these."""
    seen = []
    while True:
        try:
            seen.append(("value", repr(next(iterator))))
        except StopIteration:
            return seen
        except KeyError as error:
            seen.append(("raised", repr(error)))


def run_program(tmp_path: Path, source: str) -> str:
    (tmp_path / "program.py").write_text(source, encoding="utf-8")
    command = [sys.executable, "program.py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


@pytest.mark.usual
def test_all_maps_give_what_the_built_in_one_gives_for_any_chunksize(pool):
    choose = random.Random(65)
    for _ in range(12):
        items, chunksize = range(choose.randrange(40)), choose.randrange(1, 12)
        squares = [x * x for x in items]
        assert pool.map(square, iter(items), choose.choice([None, chunksize])) == squares
        assert pool.starmap(pow, ([x, 2] for x in items), chunksize) == squares
        assert pool.starmap_async(pow, [(x, 2) for x in items]).get(SOON) == squares
        expected = outcomes(map(refuse_sevens, items))
        assert outcomes(pool.imap(refuse_sevens, items, chunksize)) == expected
        assert sorted(outcomes(pool.imap_unordered(refuse_sevens, iter(items), chunksize))) == sorted(
            expected
        )


@pytest.mark.usual
def test_a_map_raises_its_first_exception_when_all_calls_have_ended(pool, tmp_path):
    paths = [tmp_path / "missing" / "a", *(tmp_path / str(number) for number in range(20))]
    with pytest.raises(FileNotFoundError) as caught:
        pool.map(touch, paths)
    assert type(caught.value.__cause__) is multiprocessing.pool.RemoteTraceback
    assert "in touch" in str(caught.value.__cause__)
    assert len(list(tmp_path.iterdir())) == 20


@pytest.mark.usual
def test_results_are_ready_after_their_callbacks(pool, tmp_path):
    seen = []

    def note(value):
        time.sleep(0.05)
        seen.append(value)

    result = pool.apply_async(wait_for_file, (tmp_path / "go",), callback=note)
    with pytest.raises(multiprocessing.TimeoutError):
        result.get(0.01)
    with pytest.raises(ValueError, match="not ready"):
        result.successful()
    (tmp_path / "go").touch()
    assert [result.get(SOON)] == seen and result.successful()
    failed = pool.map_async(refuse_sevens, range(20), callback=note, error_callback=note)
    failed.wait(SOON)
    assert repr(seen[1:]) == "[KeyError(6)]" and not failed.successful()


def test_a_starmap_calls_back_with_its_values_or_its_error(pool):
    values, errors = [], []
    for numbers in ([1, 2], [1, 6]):
        arguments = [(number,) for number in numbers]
        pool.starmap_async(refuse_sevens, arguments, None, values.append, errors.append).wait(SOON)
    assert (values, repr(errors)) == ([[1, 2]], "[KeyError(6)]")


def test_what_cannot_be_sent_is_the_exception_of_its_call(pool):
    values = pool.imap(repr, [1, threading.Lock(), 3], 3)
    assert next(values) == "1"
    with pytest.raises(TypeError, match="lock"):
        next(values)
    assert list(values) == ["3"]


def test_a_generator_may_wait_for_the_reader_of_the_values(pool):
    inbox = queue.Queue()
    values = pool.imap(square, iter(inbox.get, None))
    with pytest.raises(multiprocessing.TimeoutError):
        values.next(0.01)
    for x in range(3):
        inbox.put(x)
        assert values.next(SOON) == x * x
    inbox.put(None)
    assert list(values) == []


def test_an_endless_generator_is_read_only_as_tasks_end(tmp_path):
    numbers = itertools.count()
    with pymw.Pool(1) as pool:
        pool.imap(wait_for_file, (tmp_path / "never" for _ in numbers))
        wait_for(lambda: pool._executor.status()["submitted"] == 1000)
        assert next(numbers) == 1000


def test_a_map_reads_the_program_s_variables_once_and_at_once(pool):
    factor = [2]
    inbox = queue.Queue()
    values = pool.imap(lambda x: x * factor[0], iter(inbox.get, None))
    factor[0] = 3
    for item in (1, 2, None):
        inbox.put(item)
    assert list(values) == [2, 4]
    assert pool.map(lambda x: x * factor[0], [1]) == [3]


def test_close_lets_all_calls_end_and_join_waits_for_the_processes():
    pool, seen = pymw.Pool(2, maxtasksperchild=2), []
    with pytest.raises(ValueError, match="still running"):
        pool.join()
    pool.map_async(lambda _: os.getpid(), range(5), 1, seen.extend)
    unread = pool.imap(square, iter(range(2)))
    pool.close()
    with pytest.raises(ValueError, match="not running"):
        pool.apply(square, (1,))
    pool.join()
    assert len(seen) == 5 and len(set(seen)) >= 3 and list(unread) == [0, 1]
    assert pool._pool == []


def test_a_callback_may_terminate_the_pool(tmp_path):
    pool, errors = pymw.Pool(2), []
    endless = pool.apply_async(wait_for_file, (tmp_path / "never",), error_callback=errors.append)
    pool.apply_async(square, (2,), callback=lambda _: pool.terminate()).wait(SOON)
    pool.join()
    with pytest.raises(BrokenProcessPool):
        endless.get(SOON)
    assert errors == []


def test_workers_may_do_all_their_work_in_the_initializer(tmp_path):
    def work(folder):
        time.sleep(0.2)
        (folder / str(os.getpid())).touch()

    pool = pymw.Pool(2, work, (tmp_path,))
    workers = {str(worker.pid) for worker in pool._pool}
    pool.close()
    pool.join()
    assert {path.name for path in tmp_path.iterdir()} == workers and len(workers) == 2


def test_libraries_learn_the_size_of_a_pool_on_any_interface():
    with pymw.Pool(50, interface=Inline()) as pool:
        assert (pool._processes, pool.size, len(pool._pool)) == (50, 50, 50)
        assert isinstance(pool, multiprocessing.pool.Pool)
    with pymw.Executor(3) as executor:
        assert isinstance(executor, ProcessPoolExecutor) and executor._max_workers == 3


def test_the_end_of_the_program_does_not_wait_for_an_open_pool(tmp_path):
    source = "import pymw, time\npool = pymw.Pool(1)\npool.apply_async(time.sleep, (900,))\nprint('end')\n"
    assert run_program(tmp_path, source) == "end\n"


WITH_INITIALIZER = """
import os, pymw
import helper

table, starts = list(range(100)), []

def load(values):
    global table
    table = [value * 2 for value in values]
    starts.append(os.getpid())
    helper.unit = "m"
    os.environ["MODE"] = "fast"

def look_up(index):
    return table[-index], helper.describe(), os.environ["MODE"], starts == [os.getpid()]

if __name__ == "__main__":
    with pymw.Pool(2, initializer=load, initargs=(table,), interface="generic") as pool:
        print(pool.apply(look_up, (1,)))
        print(pool.map(look_up, range(1, 31)) == [(200 - 2 * x, "m", "fast", True) for x in range(1, 31)])
    with pymw.Executor(1, initializer=load, initargs=([1, 2],), interface="generic") as executor:
        print([value[0] for value in executor.map(look_up, [1, 2], chunksize=2)])
"""


def test_the_initializer_runs_before_each_job_s_first_call(tmp_path):
    (tmp_path / "helper.py").write_text("unit = None\ndef describe():\n    return unit\n", encoding="utf-8")
    assert run_program(tmp_path, WITH_INITIALIZER) == "(198, 'm', 'fast', True)\nTrue\n[4, 2]\n"


def test_one_task_for_each_process_is_one_call_for_each_job():
    with pymw.Pool(maxtasksperchild=1, interface=GenericInterface(1)) as pool:
        assert pool._executor._options.fresh


def test_an_initializer_is_refused_where_processes_belong_to_another_library():
    with pytest.raises(ValueError, match="initializer"):
        pymw.Pool(initializer=print, interface=Inline())


def test_pools_that_a_library_creates_are_replaced_inside_the_block():
    with pymw.replace_pools(interface="generic", timeout=600):
        with ImportedEarly(1, maxtasksperchild=5) as pool:
            assert isinstance(pool, pymw.Pool) and pool.size == 1
            assert pool.map(square, [3]) == [9]
        with ProcessPoolExecutor(max_workers=1) as executor:
            assert executor.submit(square, 4).options.timeout == 600
        with multiprocessing.pool.ThreadPool(1) as threads:
            assert threads.apply(os.getpid) == os.getpid()
    with ProcessPoolExecutor(1) as executor:
        assert type(executor) is ProcessPoolExecutor


@pytest.mark.parametrize(
    ("options", "limit", "processes"),
    [({}, None, 1), ({"keep_process": False}, None, 2), ({"fresh": True}, None, 2), ({}, 1, 2)],
)
def test_a_replaced_pool_keeps_its_processes_on_volunteers(options, limit, processes):
    with pymw.replace_pools(interface="generic", **options), ImportedEarly(1, maxtasksperchild=limit) as pool:
        assert len({pool.apply(os.getpid) for _ in range(2)}) == processes
