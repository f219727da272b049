"""Executors of other libraries, driven through the same interface."""

from __future__ import annotations

import concurrent.futures
import logging
import os
import shutil
import subprocess
import sys
import threading
import time
from concurrent.futures import Executor, ProcessPoolExecutor, ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pymw
import pymw_worker
import pytest
from loky.process_executor import ProcessPoolExecutor as LokyExecutor
from pymw import errors
from pymw.interfaces import executor as executor_module
from pymw.interfaces.base import Interface
from pymw.interfaces.executor import ExecutorInterface
from pymw.interfaces.pool import here
from pymw_worker.files.file_functions import Replacements

from tests.master.interfaces.conformance import Conformance, Shared
from tests.master.interfaces.tasks import SOON, die, same
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

ON_DASK = """
import os, pymw
from distributed import Client

OFFSET = 0
def scaled(number):
    return OFFSET + number * int(open("factor.txt").read())

if __name__ == "__main__":
    cluster = dict(n_workers=1, threads_per_worker=2, host="127.0.0.1", dashboard_address="127.0.0.1:0")
    with Client(**cluster) as client, pymw.Master(client.get_executor(), files=["factor.txt"]) as master:
        for OFFSET in (0, 10):
            print(str(list(master.map(scaled, range(3)))).replace(" ", ""))
        print(type(master.submit(lambda: 1 / 0).exception()).__name__)
        print(master.submit(os.getpid).result() != os.getpid())
"""


class OnExecutor(Shared, Conformance):
    survives_death = False
    stops_tasks = False
    shows_output = False

    def executor(self, workers: int) -> Executor:
        raise NotImplementedError

    def make(self, workers: int) -> Interface:
        return ExecutorInterface(self.executor(workers), workers)

    def release(self, interface: Interface) -> None:
        assert isinstance(interface, ExecutorInterface)
        interface.executor.submit(same, 1).result(SOON)  # it was left open
        interface.executor.shutdown()


class TestThreads(OnExecutor):
    own_streams = False
    own_processes = False
    takes_files = False

    def executor(self, workers: int) -> Executor:
        return ThreadPoolExecutor(workers)

    def test_threads_cannot_have_output_files(self, master):
        with pytest.raises(errors.FunctionError, match="another interface"):
            master.options(outputs="*.csv").submit(same, 1)

    def test_values_are_the_objects_themselves(self, master: pymw.Master) -> None:
        lock = threading.Lock()
        assert master.submit(same, lock).result(SOON) is lock


@pytest.mark.sampled
class TestProcesses(OnExecutor):
    def executor(self, workers: int) -> Executor:
        import multiprocessing

        return ProcessPoolExecutor(workers, multiprocessing.get_context("spawn"))


@pytest.mark.sampled
class TestLoky(OnExecutor):
    def executor(self, workers: int) -> Executor:
        executor: Executor = LokyExecutor(workers)
        return executor


def test_a_real_dask_cluster_runs_the_program_s_functions(tmp_path: Path) -> None:
    (tmp_path / "factor.txt").write_text("3")
    (tmp_path / "program.py").write_text(ON_DASK)
    command = [sys.executable, "program.py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=300, check=False)
    assert done.stdout.split() == ["[0,3,6]", "[10,13,16]", "ZeroDivisionError", "True"], done.stderr


def test_a_dead_worker_ends_tasks_with_the_cause_and_later_ones_at_once() -> None:
    executor = LokyExecutor(2)
    try:
        with pymw.Master(executor) as master:
            error = master.submit(die, "exit").exception(SOON)
            assert isinstance(error, errors.WorkerDied) and "the executor has died" in str(error)
            later = master.submit(same, 1).exception(SOON)
            assert isinstance(later, errors.WorkerDied | errors.InterfaceError)
    finally:
        executor.shutdown()


def test_an_executor_that_is_shut_down_refuses() -> None:
    executor = ThreadPoolExecutor(1)
    executor.shutdown()
    with pymw.Master(executor) as master:
        error = master.submit(same, 1).exception(SOON)
        assert isinstance(error, errors.InterfaceError) and "new executor" in str(error)


def test_the_executor_gets_only_enough_tasks_to_stay_busy() -> None:
    class Lazy(Executor):
        def __init__(self) -> None:
            self.calls: list[concurrent.futures.Future[Any]] = []

        def submit(self, *args: Any, **kwargs: Any) -> concurrent.futures.Future[Any]:
            self.calls.append(concurrent.futures.Future())
            return self.calls[-1]

    lazy = Lazy()
    master = pymw.Master(ExecutorInterface(lazy, 3))
    futures = [master.submit(os.getpid) for _ in range(50)]
    wait_for(lambda: len(lazy.calls) == 6)
    assert master.status()["waiting"] == 44
    for call in lazy.calls[:6]:
        call.set_exception(ValueError("engine trouble"))
    for future in futures[:6]:
        assert isinstance(future.exception(SOON), errors.InterfaceError)
    master.shutdown(cancel_futures=True)


def test_an_object_without_submit_is_refused() -> None:
    with pytest.raises(errors.InterfaceError, match="submit"):
        ExecutorInterface(object())  # type: ignore[arg-type]
    with pytest.raises(errors.InterfaceError, match="1 or more"):
        ExecutorInterface(ThreadPoolExecutor(1), 0)


def test_large_code_is_sent_to_each_process_and_not_with_each_task():
    table = list(range(50_000))

    class Counting(ProcessPoolExecutor):
        sent = 0

        def submit(self, fn, /, *args, **kwargs):
            self.sent += sum(len(one) for one in args if isinstance(one, bytes))
            return super().submit(fn, *args, **kwargs)

    with Counting(2) as engine, pymw.Master(engine) as master:
        futures = [master.submit(lambda number: table[number], number) for number in range(100)]
        assert [future.result(60) for future in futures] == list(range(100))
        futures = [master.submit(table.index, number) for number in range(100)]
        assert [future.result(60) for future in futures] == list(range(100))
        assert engine.sent < 20 * len(table) * 3


def leave_two(number: int) -> None:
    Path("all.txt").write_text(str(number))
    time.sleep(0.01)
    Path(f"{number}.txt").write_text(str(number))


class ThreadsOfOthers(Executor):
    """As Dask's workers, which run several tasks in one process."""

    def __init__(self) -> None:
        self._threads = ThreadPoolExecutor(4)

    def submit(self, fn: Any, /, *args: Any, **kwargs: Any) -> Any:
        return self._threads.submit(fn, *args, **kwargs)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self._threads.shutdown(wait, cancel_futures=cancel_futures)


def test_tasks_in_threads_of_one_process_have_their_own_files(tmp_path: Path) -> None:
    before = Path.cwd()
    with (
        ThreadsOfOthers() as threads,
        pymw.Master(ExecutorInterface(threads, 4), outputs="*.txt", files_to=tmp_path) as master,
        pytest.MonkeyPatch.context() as patch,
    ):
        many = master.for_many_calls()  # packs the function before these threads hide its module
        patch.setattr(here, "_masters", {})  # as in another process
        futures = [many.submit(leave_two, number) for number in range(12)]
        for number, future in enumerate(futures):
            assert future.exception(SOON) is None
            assert sorted(future.files) == sorted(["all.txt", f"{number}.txt"])
            assert future.files["all.txt"].read_text() == str(number)
    assert Path.cwd() == before


def look_in_a_thread(module: str) -> None:
    source = "import os\ndef look(): os.path.exists('settings.json') and print('found')"
    exec(source, names := {"__name__": module})
    with ThreadPoolExecutor(1) as thread:
        thread.submit(names["look"]).result()


@pytest.mark.parametrize(("module", "counts"), [("pymw.interfaces.pool.call", False), ("__main__", True)])
def test_pymw_s_lookups_in_other_threads_are_not_those_of_a_task(
    module: str, counts: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("settings.json").touch()
    with ThreadsOfOthers() as threads, pymw.Master(ExecutorInterface(threads, 4), outputs="*.txt") as master:
        many = master.for_many_calls()
        monkeypatch.setattr(here, "_masters", {})
        error = many.submit(look_in_a_thread, module).exception(SOON)
    assert isinstance(error, pymw.DoubtError) if counts else error is None


def report_and_wait(signal: Path) -> None:
    pymw_worker.progress(0.5)
    while not signal.exists():
        time.sleep(0.01)
    Path("done.txt").write_text("done")


def test_a_task_with_files_leaves_the_program_its_modules_and_its_directory(tmp_path: Path) -> None:
    def surroundings():
        return Path.cwd(), sys.modules["__main__"], sys.modules.get(__name__)

    before = surroundings()
    with (
        ThreadsOfOthers() as threads,
        pymw.Master(ExecutorInterface(threads, 2), outputs="*.txt", files_to=tmp_path) as master,
    ):
        future = master.submit(report_and_wait, tmp_path / "signal")
        try:
            wait_for(lambda: master._interface.progress(future) == 0.5)
            assert surroundings() == before
        finally:
            (tmp_path / "signal").touch()
        assert future.exception(SOON) is None and future.files["done.txt"].read_text() == "done"


def test_tasks_in_the_program_s_own_process_leave_its_settings(tmp_path: Path) -> None:
    may_begin, kept = threading.Event(), logging.FileHandler(tmp_path / "log")
    logging.getLogger("lab").addHandler(kept)
    try:
        with (
            ThreadsOfOthers() as threads,
            pymw.Master(ExecutorInterface(threads, 4), outputs="*.txt", files_to=tmp_path) as master,
        ):
            for _ in range(4):
                threads.submit(may_begin.wait, SOON)
            future = master.submit(same, 1)
            wait_for(future.running)  # it was handed over, with the settings of this moment
            logging.getLogger("lab").setLevel(logging.ERROR)
            may_begin.set()
            assert future.result(SOON) == 1
            assert logging.getLogger("lab").handlers == [kept]
    finally:
        logging.getLogger("lab").removeHandler(kept)
        kept.close()
        logging.getLogger("lab").setLevel(logging.NOTSET)


class Cluster(ThreadPoolExecutor):
    """Like Dask's: it has a client that knows the workers, and runs calls in threads of this program."""

    def __init__(self) -> None:
        super().__init__(4)
        self.workers: dict[str, int] = {"one": 1}
        self._client = self

    def nthreads(self) -> dict[str, int]:
        return self.workers


class HiddenThreads(Executor):
    """Runs calls in threads of this program, without being a ThreadPoolExecutor."""

    def __init__(self) -> None:
        self._threads = ThreadPoolExecutor(2)

    def submit(self, *call: Any, **options: Any) -> concurrent.futures.Future[Any]:
        return self._threads.submit(*call, **options)


def test_workers_that_come_later_are_used() -> None:
    cluster = Cluster()
    with cluster, pymw.Master(cluster) as master:
        interface = master._interface
        assert interface.width == 1
        cluster.workers["two"] = 2
        wait_for(lambda: interface.width == 3)
        assert master.submit(same, 1).result(SOON) == 1


def test_a_cluster_without_workers_is_named(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(executor_module, "_WARNING_DELAY", 0.1)
    cluster, may_end = Cluster(), threading.Event()
    with cluster, pymw.Master(cluster) as master:
        future = master.submit(may_end.wait)
        cluster.workers.clear()
        wait_for(lambda: "the cluster has no workers" in caplog.text)
        assert "the cluster has no workers" in future.state and master.why()
        cluster.workers["new"] = 1
        wait_for(lambda: "no workers" not in future.state)
        may_end.set()


def test_tasks_in_undeclared_threads_leave_the_program_s_output_alone(
    capsys: pytest.CaptureFixture[str],
) -> None:
    def say(word: str) -> int:
        sys.stdout.write(f"{word}\n")  # in one piece, because the threads share the stream
        return threading.get_ident()

    before = sys.stdout, sys.modules["__main__"]
    with pymw.Master(HiddenThreads()) as master:
        futures = [master.submit(say, word) for word in ("one", "two")]
        assert threading.get_ident() not in [future.result(SOON) for future in futures]
        assert (sys.stdout, sys.modules["__main__"]) == before
    assert sorted(capsys.readouterr().out.split()) == ["one", "two"]
    assert [future.stdout for future in futures] == ["", ""]


def test_an_executor_that_returns_jobs_instead_of_futures_is_refused() -> None:
    class AutoExecutor:  # submitit's
        def submit(self) -> None: ...

    with pytest.raises(errors.InterfaceError, match=r"AutoExecutor is not a concurrent\.futures\.Executor"):
        pymw.Master(AutoExecutor())


def test_the_end_of_a_task_does_not_disturb_a_thread_that_removes_a_tree(tmp_path: Path) -> None:
    replacements = Replacements()
    replacements.install(with_programs=False)
    for name in "abc":
        (tmp_path / "tree" / name).mkdir(parents=True)
    close = os.close

    def end_task(descriptor: int) -> None:
        replacements.restore()
        close(descriptor)

    with pytest.MonkeyPatch.context() as patch, ThreadPoolExecutor(1) as thread:
        patch.setattr(os, "close", end_task)
        thread.submit(shutil.rmtree, tmp_path / "tree").result()
    assert not (tmp_path / "tree").exists()
