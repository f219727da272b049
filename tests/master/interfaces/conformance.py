"""The conformance suite for all interfaces. A module for each interface runs it with a few lines:

class TestThis(Conformance):
    stops_tasks = False

    def make(self, workers: int) -> Interface:
        return ThisInterface(workers)
"""

from __future__ import annotations

import gc
import itertools
import operator
import os
import platform
import sys
import tempfile
import threading
import time
import weakref
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from typing import Any

import pymw
import pytest
from pymw import errors
from pymw.interfaces.base import Interface
from pymw_worker.formats import arguments

from tests.master.interfaces.apart import Apart
from tests.master.interfaces.files import Files
from tests.master.interfaces.hard_ends import HardEnds
from tests.master.interfaces.long_tasks import LongTasks
from tests.master.interfaces.options import EachOption, shows
from tests.master.interfaces.returned import Returned
from tests.master.interfaces.same_as_here import SameAsHere
from tests.master.interfaces.tasks import (
    SOON,
    announce_and_sleep,
    combine,
    contents,
    fail,
    fail_unpicklably,
    is_alive,
    main_class,
    moment,
    note_down,
    raise_it,
    read_and_spoil,
    returns_a_lock,
    same,
    say,
    set_of,
    square,
    sum_of_squares,
    use_helper,
    wait_for_file,
    wait_if,
)
from tests.support.waiting import wait_for


class Transport(HardEnds, LongTasks, Files, EachOption):
    """How tasks get to their workers, and values back. Its flags say what an interface cannot do.

    This is enough for interfaces whose volunteers have the worker that `generic` starts, too.
    """

    takes_files = True  # data files, modules and source of functions are sent
    trusts = True  # what comes back is unpickled, whatever it is
    in_order = True  # tasks start in the order of their priorities
    has_workers = True  # there is a number of workers, and it is known

    def make(self, workers: int) -> Interface:
        """An interface with this many workers."""
        raise NotImplementedError

    def release(self, interface: Interface) -> None:
        """Called after the interface has been closed."""

    @pytest.fixture
    def master(self) -> Iterator[pymw.Master]:
        interface = self.make(2)
        with tempfile.TemporaryDirectory() as folder:
            master = pymw.Master(interface, files_to=folder)
            yield master
            master.shutdown(cancel_futures=True)
        self.release(interface)

    @pytest.fixture
    def narrow(self) -> Iterator[pymw.Master]:
        interface = self.make(1)
        master = pymw.Master(interface)
        yield master
        master.shutdown(cancel_futures=True)
        self.release(interface)

    # Values.

    @pytest.mark.sample
    def test_values_of_many_kinds_come_back_equal(self, master: pymw.Master) -> None:
        values: list[Any] = [
            None, False, 0, 1 << 100, 2.5, 1j, "", "ä\N{SNOWMAN}", b"\0\xff", (), [1, [2]], {"a": {1, 2}},
            frozenset({3}), range(3),
        ]  # fmt: skip
        if self.trusts:
            values += [Path("a"), ValueError, same]
        futures = [master.submit(same, value) for value in values]
        assert [future.result(SOON) for future in futures] == values

    @pytest.mark.sample
    def test_a_large_value_and_argument_travel(self, master: pymw.Master) -> None:
        data = os.urandom(1 << 20) * 24
        assert master.submit(same, data).result(10 * SOON) == data  # seconds of real work

    def test_keyword_arguments_travel(self, master: pymw.Master) -> None:
        assert master.submit(combine, 1, b=2).result(SOON) == (1, 2)

    def test_lambdas_closures_and_partial_results_travel(self, master: pymw.Master) -> None:
        y = 5
        assert master.submit(lambda x: x + y, 1).result(SOON) == 6
        if self.returns_code:
            assert master.submit(lambda: lambda x: x + y).result(SOON)(2) == 7

    @pytest.mark.needs("trusts")
    def test_classes_of_the_program_s_main_travel_both_ways(
        self, master: pymw.Master, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        Point = main_class()
        monkeypatch.setattr(sys.modules["__main__"], "Point", Point, raising=False)
        found = master.submit(lambda p: Point(p.x + 1), Point(1)).result(SOON)
        assert type(found) is Point and found.x == 2

    @pytest.mark.needs("own_processes")
    def test_what_cannot_be_returned_says_so(self, master: pymw.Master) -> None:
        error = master.submit(returns_a_lock).exception(SOON)
        assert isinstance(error, errors.ValueLost)
        assert "lock" in str(error)

    @pytest.mark.needs("own_processes")
    def test_arguments_that_cannot_be_pickled_are_refused_at_once(self, master: pymw.Master) -> None:
        with pytest.raises(errors.ArgumentError, match="same"):
            master.submit(same, threading.Lock())

    # Exceptions.

    @pytest.mark.sample
    def test_an_exception_has_its_type_message_and_remote_traceback(self, master: pymw.Master) -> None:
        error = master.submit(fail, "the reason").exception(SOON)
        assert type(error) is KeyError and error.args == ("the reason",)
        future = master.submit(fail, "the reason")
        future.exception(SOON)
        assert "in fail" in future.traceback and "KeyError" in future.traceback
        assert "pymw/interfaces/pool" not in future.traceback

    @pytest.mark.parametrize("kind", [SystemExit, KeyboardInterrupt])
    @pytest.mark.needs("trusts")
    def test_exits_that_the_function_raises_come_back_as_exceptions(
        self, master: pymw.Master, kind: type[BaseException]
    ) -> None:
        assert type(master.submit(raise_it, kind).exception(SOON)) is kind
        assert master.submit(same, 1).result(SOON) == 1

    @pytest.mark.needs("own_processes")
    def test_an_exception_comes_without_what_cannot_be_pickled(self, master: pymw.Master) -> None:
        error = master.submit(fail_unpicklably).exception(SOON)
        assert (type(error), str(error)) == (ValueError, "deep down")

    # What a task prints.

    @pytest.mark.needs("own_streams")
    @pytest.mark.sample
    def test_each_task_has_its_own_stdout_and_stderr(self, master: pymw.Master) -> None:
        futures = [master.submit(say, number) for number in range(min(50, self.many))]
        for number, future in enumerate(futures):
            future.result(SOON)
            assert future.stdout == f"out {number} ä\n"
            assert future.stderr == f"err {number}\n"

    # Order.

    @pytest.mark.needs("in_order")
    @shows("priority")
    def test_higher_priorities_go_first(self, tmp_path: Path) -> None:
        # A new master: one that has seen quick tasks hands more of them to a worker in advance.
        interface = self.make(1)
        with pymw.Master(interface) as narrow:
            blocker = narrow.submit(wait_for_file, tmp_path / "go")
            wait_for(blocker.running)
            low = [narrow.submit(moment) for _ in range(20)]
            high = [narrow.options(priority=5).submit(moment) for _ in range(20)]
            (tmp_path / "go").touch()
        self.release(interface)
        began = sorted(future.result(SOON) for future in low)
        assert sorted(future.result(SOON) for future in high)[10] < began[10]

    @pytest.mark.slow
    def test_a_long_task_does_not_hold_up_short_ones(self, master: pymw.Master, tmp_path: Path) -> None:
        for future in [master.submit(wait_if, tmp_path / "go", False) for _ in range(self.many)]:
            future.result(SOON)
        long = min(20, self.many // 2)
        futures = [master.submit(wait_if, tmp_path / "go", number == long) for number in range(self.many)]
        for number, future in enumerate(futures):
            if number != long:
                future.result(SOON)
        assert not futures[long].done()
        (tmp_path / "go").touch()
        futures[long].result(SOON)

    @pytest.mark.sample
    def test_many_tasks_run_exactly_once_each(self, master: pymw.Master, tmp_path: Path) -> None:
        log = tmp_path / "log"
        log.touch()
        futures = [master.submit(note_down, log, number) for number in range(self.many)]
        assert [future.result(SOON) for future in futures] == list(range(self.many))
        assert sorted(map(int, log.read_text().split())) == list(range(self.many))

    @pytest.mark.sample
    def test_map_gives_values_in_order(self, master: pymw.Master) -> None:
        assert list(master.map(same, range(self.many), timeout=SOON)) == list(range(self.many))

    @pytest.mark.sample
    def test_rounds_get_their_own_large_data_in_a_partial_and_in_arguments(self, master: pymw.Master) -> None:
        tables = [bytes([1, 2]) * 600_000, bytes([1, 2]) * 600_001]
        for weights in (bytes([3]) * 100_000, bytes([4]) * 100_000):
            joined = master.map(partial(operator.add, weights), tables, timeout=SOON)
            assert list(joined) == [weights + table for table in tables]

    def test_a_map_may_have_no_end_and_keeps_no_value_that_was_handed_out(self, master: pymw.Master) -> None:
        numbers = itertools.count()
        watched = []
        for value in master.map(set_of, numbers):
            watched.append(weakref.ref(value))
            if len(watched) == 20:
                break
            del value
        assert next(numbers) <= 20_000
        wait_for(lambda: gc.collect() >= 0 and not any(one() for one in watched[:-1]))

    # What comes along.

    @pytest.mark.needs("takes_files", "own_processes")
    @shows("files")
    def test_data_files_are_in_the_current_folder(self, master: pymw.Master, tmp_path: Path) -> None:
        (tmp_path / "table.txt").write_text("7")
        with_file = master.options(files={"data/table.txt": tmp_path / "table.txt"}, outputs=False)
        futures = [with_file.submit(read_and_spoil, "data/table.txt") for _ in range(6)]
        assert [future.result(SOON) for future in futures] == ["7"] * 6
        assert master.submit(Path("data").exists).result(SOON) is False

    def test_programs_are_called_like_functions(self, master: pymw.Master, tmp_path: Path) -> None:
        program, table = tmp_path / "sim ulate", tmp_path / "in put.csv"
        program.write_text('#!/bin/sh\necho "$1" $#; cat "$2"; echo careful >&2; exit $3\n', encoding="utf-8")
        program.chmod(0o755)
        table.write_text("1;2\n", encoding="utf-8")
        simulate = pymw.command([program, "--x={x}", "{table}", "{status}"])
        value = master.submit(simulate, x="$(ls) 'a' \"*", table=table, status=0).result(SOON)
        assert (value.stdout, value.stderr) == ("--x=$(ls) 'a' \"* 3\n1;2\n", "careful\n")
        with pytest.raises(pymw.CommandFailed, match="has ended with exit status 7: careful") as caught:
            master.submit(simulate, x=1, table=table, status=7).result(SOON)
        assert (caught.value.returncode, caught.value.stderr) == (7, "careful\n")
        assert table.exists()
        lines = master.map(pymw.command("echo {1}-{2:.2f}"), "ab", [1, 2.345])
        assert [value.stdout for value in lines] == ["a-1.00\n", "b-2.35\n"]

    @pytest.mark.needs("takes_files", "own_processes")
    @pytest.mark.sample
    @shows("modules")
    def test_the_user_s_own_modules_are_sent(self, master: pymw.Master, tmp_path: Path) -> None:
        (tmp_path / "pymw_test_helper.py").write_text("def twice(x):\n    return 2 * x\n")
        with_module = master.options(modules=[tmp_path / "pymw_test_helper.py"])
        assert with_module.submit(use_helper, 4).result(SOON) == 8

    @pytest.mark.needs("takes_files")
    @shows("portable", "dep_funcs")
    def test_portable_functions_run(self, master: pymw.Master) -> None:
        portable = master.options(portable=True, dep_funcs=[square])
        assert portable.submit(sum_of_squares, 3).result(SOON) == 14

    @pytest.mark.needs("takes_files", "own_processes")
    @shows("python")
    def test_a_function_for_another_python_is_refused(self, master: pymw.Master) -> None:
        other = master.options(portable=True, python="2.5-2.7")
        assert isinstance(other.submit(square, 3).exception(SOON), errors.VersionMismatch)

    # Status and end.

    @pytest.mark.needs("own_processes")
    def test_the_log_tells_where_a_task_ran(self, master: pymw.Master) -> None:
        future = master.submit(platform.python_version)
        assert future.result(SOON) == future.log["python"]
        assert future.execution_time is not None and future.execution_time < SOON

    @pytest.mark.needs("has_workers")
    def test_the_status_counts_workers(self, master: pymw.Master, tmp_path: Path) -> None:
        running = master.submit(wait_for_file, tmp_path / "go")
        wait_for(running.running)
        status = master.status()["interface"]
        assert status["num_total_workers"] == 2
        assert status["num_active_workers"] == 1
        (tmp_path / "go").touch()
        running.result(SOON)
        wait_for(lambda: master.status()["interface"]["num_active_workers"] == 0)

    @pytest.mark.needs("stops_tasks")
    @pytest.mark.sample
    def test_closing_during_work_leaves_no_process(self, tmp_path: Path) -> None:
        interface = self.make(2)
        master = pymw.Master(interface)
        for number in range(8):
            master.submit(announce_and_sleep, tmp_path / str(number))
        texts = wait_for(lambda: len(found := contents(tmp_path)) == 2 and found)
        pids = [int(text) for text in texts]
        started = time.monotonic()
        master.shutdown(cancel_futures=True)
        assert time.monotonic() - started < SOON
        if self.has_workers:
            assert [pid for pid in pids if is_alive(pid)] == []
        wait_for(lambda: not any(is_alive(pid) for pid in pids))
        interface.close()
        self.release(interface)


class OnProject(Transport):
    """For the interface boinc."""

    returns_code = False
    trusts = False
    has_workers = False

    def wait_for_cancellations(self, master: pymw.Master, later: pymw.Future[int]) -> None:
        """Another thread tells the project."""
        table = master._interface.job_table
        wait_for(lambda: (job := table.job_of(later)) and job.name and not table.cancelled())

    @pytest.mark.sample
    @shows("seconds", "memory", "disk", "deadline", "max_result", "max_error_results", "cores")
    @shows("network", "agreement")
    def test_the_project_is_told_what_a_task_needs(
        self, master: pymw.Master, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        backend, jobs = master._interface._backend, []

        def refuse(submitted: list[Any], batch: str) -> None:
            jobs.extend(submitted)
            raise errors.ProjectError("no volunteer of the test has such a computer")

        monkeypatch.setattr(backend, "submit", refuse)
        monkeypatch.setattr(backend, "offers_cores", lambda cores: True)
        sizes = {"seconds": 77, "memory": 3e8, "disk": 2e9, "max_error_results": 5, "cores": 2}
        others = {"deadline": 9000, "max_result": "12345B", "network": True, "agreement": pymw.Close(0.5)}
        assert master.options(**sizes, **others).submit(same, 1).exception(SOON)
        (job,) = jobs
        assert {name: getattr(job.demand, name) for name in sizes} == sizes
        assert job.demand.delay_bound == 9000 and "--max-result 12345 " in job.command_line
        told = arguments.read(job.arguments)
        assert told.network and told.agreement == "close 0.5 0.0"


class Conformance(Transport, Returned, SameAsHere, Apart):
    """All promises: also that a function computes in a task what it computes here."""


class Shared:
    """For interfaces that survive every test, and take long to start: one for all tests of a class."""

    @pytest.fixture(scope="class")
    @classmethod
    def master(cls) -> Iterator[pymw.Master]:
        self = cls()
        interface = self.make(2)
        with tempfile.TemporaryDirectory() as folder:
            master = pymw.Master(interface, files_to=folder)
            yield master
            master.shutdown(cancel_futures=True)
        self.release(interface)

    @pytest.fixture(scope="class")
    @classmethod
    def narrow(cls) -> Iterator[pymw.Master]:
        self = cls()
        interface = self.make(1)
        master = pymw.Master(interface)
        yield master
        master.shutdown(cancel_futures=True)
        self.release(interface)
