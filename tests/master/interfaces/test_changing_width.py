"""The number of workers may change at any time: programs use the workers that come, and survive losses."""

import os
import queue
import subprocess
import sys
import threading
import time
from concurrent.futures import Executor, Future, ThreadPoolExecutor
from types import SimpleNamespace

import joblib
import pymw
import pytest
from pymw import errors
from pymw.interfaces import executor as executor_module

from tests.master.inline import Inline
from tests.master.interfaces.tasks import SOON
from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.moderate

WIDE = 12
CALLS = 60


class Cluster(ThreadPoolExecutor):
    """Like Dask's executor: its client knows the workers, and calls wait in a queue until one is free."""

    def __init__(self, workers):
        super().__init__(4 * WIDE)
        self._client = self
        self._workers = workers
        self._change = threading.Condition()
        self.running = self.submitted = self.looks = 0

    def nthreads(self):
        self.looks += 1
        return dict.fromkeys(range(self._workers), 1)

    def scale(self, workers):
        with self._change:
            self._workers = workers
            self._change.notify_all()

    def submit(self, function, *args):
        self.submitted += 1
        return super().submit(self._run, function, *args)

    def _run(self, function, *args):
        with self._change:
            assert self._change.wait_for(lambda: self.running < self._workers, SOON)
            self.running += 1
        try:
            return function(*args)
        finally:
            with self._change:
                self.running -= 1
                self._change.notify_all()


@pytest.fixture(autouse=True)
def _frequent_looks(monkeypatch):
    monkeypatch.setattr(executor_module, "_PAUSE", 0.01)


def through_map(cluster, function, calls=range(CALLS), **options):
    with pymw.Master(cluster) as master:
        return list(master.map(function, calls, **options))


def through_executor(cluster, function):
    with pymw.Executor(interface=cluster) as executor:
        return list(executor.map(function, range(CALLS)))


def through_pool(cluster, function, method):
    with pymw.Pool(interface=cluster) as pool:
        values = getattr(pool, method)(function, range(CALLS))
        return values.get(SOON) if method == "map_async" else list(values)


def through_joblib(cluster, function):
    with joblib.parallel_config("pymw", interface=cluster):
        return joblib.Parallel()(joblib.delayed(function)(number) for number in range(CALLS))


PROGRAMS = {
    "map": through_map,
    "map in chunks": lambda *given: through_map(*given, chunksize=2),
    "map of a generator": lambda *given: through_map(*given, (number for number in range(CALLS))),
    "Executor.map": through_executor,
    "Pool.map": lambda *given: through_pool(*given, "map"),
    "Pool.map_async": lambda *given: through_pool(*given, "map_async"),
    "Pool.imap": lambda *given: through_pool(*given, "imap"),
    "joblib": through_joblib,
}


@pytest.mark.slow
@pytest.mark.parametrize("at_first", [0, 1])
@pytest.mark.parametrize("program", PROGRAMS)
def test_workers_that_come_during_a_map_get_calls_before_any_call_has_ended(program, at_first):
    may_end = threading.Event()

    def call(number):
        assert may_end.wait(SOON)
        return number

    with Cluster(at_first) as cluster, ThreadPoolExecutor(1) as thread:
        values = thread.submit(PROGRAMS[program], cluster, call)
        try:
            wait_for(lambda: cluster.submitted == 2 or values.done(), "the first tasks")
            cluster.scale(WIDE)
            wait_for(lambda: cluster.running == WIDE or values.done(), "a call on each worker")
        finally:
            may_end.set()
        assert values.result(SOON) == list(range(CALLS))


def adapt(cluster, maximum):
    cluster.cluster = SimpleNamespace(_adaptive=SimpleNamespace(maximum=maximum, periodic_callback=object()))


@pytest.mark.parametrize("program", PROGRAMS)
def test_a_cluster_that_begins_to_adapt_sees_the_calls_that_wait(program):
    with Cluster(0) as cluster, ThreadPoolExecutor(1) as thread:
        values = thread.submit(PROGRAMS[program], cluster, abs)
        try:
            wait_for(lambda: cluster.submitted == 2 or values.done(), "the first tasks")
            adapt(cluster, WIDE)
            wait_for(lambda: cluster.submitted >= WIDE or values.done(), "a task for each possible worker")
        finally:
            cluster.scale(WIDE)
        assert values.result(SOON) == list(range(CALLS))


def test_priorities_count_again_when_an_adaptive_cluster_has_all_its_workers():
    with Cluster(1) as cluster:
        adapt(cluster, 2)
        with pymw.Master(cluster) as master:
            assert master._interface.room() > CALLS
            cluster.scale(2)
            wait_for(lambda: master._interface.room() == 4, "two tasks for each worker")


class Unanswered(Executor):
    """An adaptive cluster whose first worker has not come yet. Its calls would run in other processes."""

    def __init__(self):
        self._client, self.nthreads, self.futures = self, dict, []
        adapt(self, WIDE)

    def submit(self, function, *args):
        self.futures.append(Future())
        return self.futures[-1]


@pytest.mark.parametrize("kind", [pymw.Master, pymw.Executor])
def test_calls_that_wait_in_an_adaptive_cluster_do_not_count_as_running(kind):
    cluster = Unanswered()
    with kind(interface=cluster) as master:
        futures = [master.submit(abs, number) for number in range(CALLS)]
        try:
            wait_for(lambda: len(cluster.futures) == CALLS, "all tasks")
            assert [future for future in futures if future.running()] == futures[:2]
            assert futures[-1].cancel()
            futures[0].stop()
            wait_for(futures[2].running, "the next task")
            assert not futures[3].running()
        finally:
            for future in futures:
                future.stop()


def test_an_adaptive_cluster_gets_fewer_calls_of_a_function_with_large_data():
    cluster, table = Unanswered(), os.urandom(30_000_000)

    def look_up(number):
        return table[number]

    with pymw.Master(cluster) as master:
        futures = [master.submit(look_up, number) for number in range(20)]
        try:
            wait_for(lambda: len(cluster.futures) + len(master._interface._held) == 20, "all tasks")
            assert len(cluster.futures) == 9
            futures[0].cancel()
            wait_for(lambda: len(cluster.futures) == 10, "the next task")
        finally:
            for future in futures:
                future.cancel()


def test_a_map_uses_new_workers_of_a_user_s_interface_while_the_program_is_elsewhere():
    interface = Inline(hold=True)
    interface.width = 1
    master = pymw.Master(interface)
    values = master.map(abs, range(CALLS))
    wait_for(lambda: len(interface.held) == 2)
    interface.width = WIDE
    interface.listener.room_again()
    wait_for(lambda: len(interface.held) == 2 * WIDE)
    master.shutdown(cancel_futures=True)
    del values


def test_an_executor_that_is_resized_is_followed():
    class Resizable(Executor):
        """Like loky's reusable executor."""

        _max_workers = 1
        calls = queue.Queue()

        def submit(self, *call):
            self.calls.put(call)
            return Future()

    engine = Resizable()
    master = pymw.Master(engine)
    values = master.map(abs, range(CALLS))
    engine._max_workers = WIDE
    wait_for(lambda: engine.calls.qsize() == 2 * WIDE)
    master.shutdown(cancel_futures=True)
    del values


def test_a_map_holds_its_calls_back_when_workers_go_and_ends_when_some_return():
    may_end = threading.Event()
    with Cluster(WIDE) as cluster, pymw.Master(cluster) as master:
        values = master.map(lambda number: may_end.wait(SOON) and number, range(CALLS))
        wait_for(lambda: cluster.running == WIDE and cluster.submitted == 2 * WIDE)
        cluster.scale(0)
        wait_for(lambda: master.status()["interface"]["num_total_workers"] == 0)
        may_end.set()
        wait_for(lambda: master.status()["finished"] == WIDE)
        assert master.status()["submitted"] == 2 * WIDE
        cluster.scale(3)
        assert list(values) == list(range(CALLS))


def test_a_time_limit_begins_when_the_cluster_has_a_worker():
    class Stuck(Executor):
        """Has its calls in other processes, and so cannot say when one begins."""

        def __init__(self):
            self._client = Cluster(0)
            self.has_call = False

        def submit(self, *call):
            self.has_call = True
            return Future()

    engine = Stuck()
    with pymw.Master(engine) as master:
        task = master.options(timeout=0.01).submit(time.sleep, 1000)
        wait_for(lambda: engine.has_call, "the call, without which an adaptive cluster would not grow")
        looks = engine._client.looks
        wait_for(lambda: engine._client.looks > looks + 3)
        assert task.state.startswith("waiting")
        engine._client.scale(1)
        assert isinstance(task.exception(SOON), errors.TimeLimitExceeded)


def test_libraries_see_the_present_number_of_workers_unless_the_program_states_one():
    with Cluster(0) as cluster, pymw.Pool(interface=cluster) as pool, pymw.Pool(5, interface=cluster) as five:
        cluster.scale(WIDE)
        wait_for(lambda: pool.size == pool._processes == WIDE)
        assert five.size == 5
        pool.size = 7  # as dynesty's manual says
        assert pool.size == 7


def test_a_pool_on_a_cluster_still_combines_short_calls():
    with Cluster(2) as cluster, pymw.Pool(interface=cluster) as pool:
        assert pool.map(abs, range(-5000, 0)) == list(range(5000, 0, -1))
        assert cluster.submitted < 1000


ON_DASK = """
import os, time
import pymw
from distributed import Client, LocalCluster

def meet(number):
    os.mkdir(f"call {number}")
    end = time.monotonic() + 200
    while len(os.listdir()) <= 8 and time.monotonic() < end:
        time.sleep(0.01)
    return len(os.listdir()) > 8

if __name__ == "__main__":
    where = dict(host="127.0.0.1", dashboard_address="127.0.0.1:0")
    with LocalCluster(n_workers=0, threads_per_worker=%d, **where) as cluster, Client(cluster) as client:
        with pymw.Master(client.get_executor()) as master:
            values = master.map(meet, range(100))
            cluster.%s
            print(all(values))
"""


@pytest.mark.slow
@pytest.mark.parametrize(("threads", "growth"), [(4, "adapt(maximum=2)"), *more((8, "scale(1)"))])
def test_a_map_that_begins_before_dask_has_workers_uses_all_their_threads(tmp_path, threads, growth):
    (tmp_path / "program.py").write_text(ON_DASK % (threads, growth))
    command = [sys.executable, "program.py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300, check=False)
    assert done.stdout == "True\n", done.stderr
