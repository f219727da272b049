"""Finished tasks of a run are not run again, and no task is lost or run twice."""

from __future__ import annotations

import contextlib
import functools
import logging
import random
import subprocess
import sys
import threading
from pathlib import Path
from typing import Any

import pymw
import pytest
from pymw.errors import ArgumentError, RunError, ValueLost
from pymw.interfaces.base import Task
from pymw.runs import store
from pymw.tasks import ending
from pymw.tasks.ending import Ending

from tests.master.runs.conftest import MakeMaster
from tests.master.runs.threads import Threads
from tests.master.runs.work import calls, draw, fails, fickle, hold, holding, square
from tests.support.soak import rounds

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _forget() -> None:
    calls.clear()
    fails.clear()
    holding.clear()


@pytest.mark.usual
def test_finished_tasks_are_not_run_again(master: MakeMaster) -> None:
    for _ in range(3):
        interface = Threads()
        with master(interface) as each:
            futures = [each.submit(square, x) for x in range(50)]
            assert [future.result() for future in futures] == [x * x for x in range(50)]
            assert each.wait(30)  # a task is counted after its future has the value
            assert each.status()["finished"] == 50
    assert sorted(calls) == list(range(50))
    assert interface.runs == 0


def test_a_saved_task_has_the_same_attributes_as_before(master: MakeMaster) -> None:
    told = []
    for _ in range(2):
        with master() as each:
            future = each.submit(square, 3)
            future.result()
        told.append(
            [future.stdout, future.stderr, future.log, future.started, future.worker, future.attempts]
        )
    assert told[0] == told[1]
    assert told[0][:2] == ["said \udc80", "warned"]


@pytest.mark.usual
def test_equal_calls_are_separate_tasks(master: MakeMaster) -> None:
    drawn = []
    for number in (5, 10):
        with master() as each:
            drawn.append([future.result() for future in [each.submit(draw) for _ in range(number)]])
    assert len(calls) == 10
    assert drawn[1][:5] == drawn[0]
    assert sorted(drawn[1]) == list(range(1, 11))


@pytest.mark.usual
def test_more_tasks_may_be_asked_for_later(master: MakeMaster) -> None:
    for number in (10, 20):
        with master() as each:
            assert list(each.map(square, range(number))) == [x * x for x in range(number)]
    assert sorted(calls) == list(range(20))


def test_failed_tasks_are_run_again(master: MakeMaster) -> None:
    fails.add(2)
    with master() as each:
        futures = [each.submit(square, x) for x in range(4)]
        with pytest.raises(ValueError, match="no square of 2"):
            futures[2].result()
    fails.clear()
    with master() as each:
        assert [future.result() for future in [each.submit(square, x) for x in range(4)]] == [0, 1, 4, 9]
    assert sorted(calls) == [0, 1, 2, 2, 3]


def test_an_unreadable_saved_value_is_computed_again(
    master: MakeMaster, caplog: pytest.LogCaptureFixture
) -> None:
    with master() as each:
        assert each.submit(fickle, 1).result().x == 1
    fails.add(1)
    with caplog.at_level(logging.WARNING, "pymw"), master() as each, pytest.raises(pymw.ResultLost):
        each.submit(fickle, 1).result()
    assert "a saved value of fickle cannot be used" in caplog.text
    assert calls == [1, 1]


def test_cancelled_tasks_are_run_by_the_next_program(master: MakeMaster) -> None:
    one = master(Threads(1, 1))
    futures: list[pymw.Future[Any]] = [one.submit(hold), one.submit(square, 7)]
    one.cancel()
    holding.set()
    one.shutdown()
    assert all(future.cancelled() for future in futures)
    with master() as each:
        assert each.submit(square, 7).result() == 49
        assert each.wait(30)
        assert each.status()["finished"] == 1


class Flaky(Threads):
    """Loses some tasks."""

    def call(self, task: Task) -> Ending:
        if self.chance.random() < 0.2:
            return Ending(ending.DIED, message="the process died")
        return super().call(task)

    chance = random.Random(5)


def _note(settled: list[int], x: int, future: object) -> None:
    settled.append(x)


@pytest.mark.soak
def test_many_tasks_with_failures_and_retries_have_one_result_each(master: MakeMaster, run: Path) -> None:
    count = rounds(1_000, 10_000)
    settled: list[int] = []
    with master(Flaky(8, 25), retries=50) as each:
        futures = [each.submit(square, x) for x in range(count)]
        for x, future in enumerate(futures):
            future.add_done_callback(functools.partial(_note, settled, x))
        assert [future.result() for future in futures] == [x * x for x in range(count)]
    assert sorted(settled) == list(range(count))
    assert sorted(calls) == list(range(count))
    with contextlib.closing(store.open_to_read(run)) as connection:
        found = connection.execute(
            "SELECT COUNT(*), SUM(attempts), COUNT(DISTINCT key) FROM tasks WHERE state=2"
        )
        tasks, attempts, keys = found.fetchone()
        assert (tasks, keys) == (count, count)
        assert attempts > 1.1 * count
        assert connection.execute("SELECT COUNT(*) FROM endings").fetchone() == (count,)


def test_map_keeps_each_value_separately(master: MakeMaster) -> None:
    interface = Threads()
    interface.chunk_width = 4
    with master(interface) as each:
        assert list(each.map(square, range(100))) == [x * x for x in range(100)]
    assert interface.runs == 100


def test_explicit_chunks_are_saved_whole(master: MakeMaster) -> None:
    for runs in (10, 0):
        interface = Threads()
        with master(interface) as each:
            assert list(each.map(square, range(100), chunksize=10)) == [x * x for x in range(100)]
        assert interface.runs == runs


def large(size: int) -> bytes:
    return bytes(size)


def length(data: bytes) -> int:
    return len(data)


def test_oversized_values_and_arguments_raise_a_clear_error(
    master: MakeMaster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(store, "LARGEST", 100_000)
    with master() as each:
        with pytest.raises(
            ValueLost, match=r"the value has 200,0\d\d bytes, but a run can save only 100,000 for each"
        ):
            each.submit(large, 200_000).result()
        assert each.submit(large, 90_000).result() == bytes(90_000)
        with pytest.raises(ArgumentError, match="the arguments of length have"):
            each.submit(length, bytes(200_000))


def test_a_large_value_is_kept(master: MakeMaster) -> None:
    for _ in range(2):
        interface = Threads()
        with master(interface) as each:
            assert len(each.submit(large, 50_000_000).result()) == 50_000_000
    assert interface.runs == 0


class Here(Threads):
    """Has values that were never pickled."""

    def __init__(self, value: Any) -> None:
        super().__init__()
        self.value = value

    def call(self, task: Task) -> Ending:
        return Ending(ending.VALUE, value=self.value)


@pytest.mark.parametrize(("value", "kept"), [(7, True), (threading.Lock(), False)])
def test_a_value_that_never_travelled_is_pickled_to_be_kept(
    master: MakeMaster, value: Any, kept: bool
) -> None:
    with master(Here(value)) as each:
        future = each.submit(square, 1)
        if not kept:
            with pytest.raises(ValueLost, match="the value cannot be saved: TypeError"):
                future.result()
            return
        assert future.result() == 7
    with master() as each:
        assert each.submit(square, 1).result() == 7


def test_tasks_that_never_started_may_fail(master: MakeMaster, run: Path) -> None:
    class Refusing(Threads):
        def room(self) -> int:
            return 0

    with master(Refusing()) as each:
        futures: list[Task] = [each.submit(square, x) for x in range(5)]
        error = pymw.InterfaceError("there are no workers")
        each._dispatcher.keep([(one, None, error, Ending(ending.REFUSED, error=error)) for one in futures])
        for future in futures:
            with pytest.raises(pymw.InterfaceError, match="no workers"):
                future.result()
    with contextlib.closing(store.open_to_read(run)) as connection:
        assert connection.execute("SELECT state FROM tasks").fetchall() == [(store.FAILED,)] * 5


def test_a_closed_master_takes_no_tasks(master: MakeMaster) -> None:
    each = master()
    each.shutdown()
    with pytest.raises(RuntimeError, match="this master is closed"):
        each.submit(square, 1)


class Broken(Exception):
    pass


def test_a_failure_of_the_database_ends_all_waiting(
    master: MakeMaster, monkeypatch: pytest.MonkeyPatch
) -> None:
    def write(self: store.Store, changes: store.Changes) -> None:
        raise Broken("of some kind")

    each = master(Threads(1, 1))
    first = each.submit(hold)
    monkeypatch.setattr(store.Store, "write", write)
    waiting: list[pymw.Future[Any]] = [first]
    with pytest.raises(RunError, match="the run cannot be written: of some kind"):
        while len(waiting) < 1_000_000:
            waiting.append(each.submit(square, len(waiting)))
    for future in waiting:
        with pytest.raises(RunError, match="the run cannot be written: of some kind"):
            future.result(30)
    assert each.wait(30)
    with pytest.raises(RunError):
        each.submit(square, 11)
    holding.set()


def test_importing_pymw_does_not_import_sqlite() -> None:
    code = "import sys, pymw; print('sqlite3' in sys.modules)"
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout == "False\n"


def test_a_run_on_own_cores_does_not_import_numpy(tmp_path: Path) -> None:
    """That would take as long as two thousand short calls."""
    code = (
        "import sys, pymw\n"
        "with pymw.Master(run='study', max_workers=1) as master:\n"
        "    print(master.submit(lambda: 7).result(), 'numpy' in sys.modules)"
    )
    command = [sys.executable, "-c", code]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=True)
    assert done.stdout == "7 False\n"


WARNING = """
import os, sys, warnings
import pymw

warnings.simplefilter("ignore")

def process():
    return os.getpid()

if __name__ == "__main__":
    if len(sys.argv) > 1:
        warnings.filterwarnings("ignore", "as libraries add it when they are imported")
    with pymw.Master("multicore", run="run") as master:
        print(master.submit(process).result())
"""


def test_a_run_continues_after_a_library_has_added_a_filter_of_warnings(tmp_path: Path) -> None:
    (tmp_path / "program.py").write_text(WARNING, encoding="utf-8")
    command = [sys.executable, "program.py"]
    printed = [
        subprocess.run([*command, *more], cwd=tmp_path, capture_output=True, text=True, check=True).stdout
        for more in ([], ["again"])
    ]
    assert printed[0] == printed[1]
