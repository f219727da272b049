"""Options: what makes no sense is refused at once, by its name, and what means no limit is none."""

import dataclasses
import json
import math
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from fractions import Fraction
from pathlib import Path

import pymw
import pytest
from pymw.interfaces.executor import ExecutorInterface
from pymw.interfaces.generic import GenericInterface
from pymw.interfaces.grid_simulator import GridSimulatorInterface
from pymw.interfaces.mpi import MPIInterface
from pymw.interfaces.multicore import MulticoreInterface
from pymw.original.mapreduce import PyMW_MapReduce
from pymw.tasks.declarations import Changes, Sharing, Support
from pymw.tasks.options import DECLARATIONS, Options, TaskOptions

from tests.master.inline import Inline
from tests.support.waiting import wait_for


def test_editors_and_type_checkers_know_every_option() -> None:
    assert [field.name for field in dataclasses.fields(Options)] == list(TaskOptions.__annotations__)


def test_an_option_that_changes_a_value_is_part_of_the_key(monkeypatch):
    assert Options(memory=1e9, timeout=5).value_key == ()
    assert Options(outputs=["a.csv", "plots"]).value_key == (b"a.csv", b"plots"), "as in stored runs"
    changing = dataclasses.replace(DECLARATIONS["memory"], changes=Changes.VALUE, elsewhere=Support.REFUSES)
    monkeypatch.setitem(DECLARATIONS, "memory", changing)
    assert len({Options(**given).value_key for given in ({}, {"memory": 1}, {"memory": 2})}) == 3


@pytest.mark.parametrize("fact", [{"sharing": Sharing.ANY}, {"elsewhere": Support.NEEDLESS}])
def test_an_option_that_changes_a_value_cannot_be_declared_as_harmless(fact):
    with pytest.raises(ValueError, match="changes"):
        dataclasses.replace(DECLARATIONS["outputs"], **fact)


NOT_A_LIMIT = [math.inf, 1e10, 10**400]


@pytest.mark.parametrize("timeout", NOT_A_LIMIT)
def test_an_endless_time_limit_is_none_and_tasks_run_and_end(timeout):
    with pymw.Master(Inline(), timeout=timeout) as master:
        assert master.submit(abs, -1).result(30) == 1
        assert master.submit(abs, -2).result(30) == 2
    assert Options(timeout=timeout) == Options()


@pytest.mark.parametrize(
    ("option", "value", "error"),
    [
        ("timeout", "5", TypeError),
        ("timeout", True, TypeError),
        ("timeout", math.nan, ValueError),
        ("timeout", 0, ValueError),
        ("timeout", -math.inf, ValueError),
        ("agreement", "equal", ValueError),
        ("agreement", 1e-9, TypeError),
        ("agreement", pymw.Close, TypeError),
        ("retries", 1.5, TypeError),
        ("retries", "3", TypeError),
        ("retries", True, TypeError),
        ("retries", -1, ValueError),
        ("priority", "a", TypeError),
        ("priority", None, TypeError),
        ("priority", math.nan, ValueError),
        ("portable", "no", TypeError),
        ("python", 3.9, TypeError),
        ("python", "three", ValueError),
        ("modules", 5, TypeError),
        ("modules", [5], TypeError),
        ("dep_funcs", ["square"], TypeError),
        ("files", 5, TypeError),
        ("files", {"table.csv": 5}, TypeError),
        ("seconds", "5", TypeError),
        ("seconds", 0, ValueError),
        ("seconds", math.inf, ValueError),
        ("memory", "2 heaps", TypeError),
        ("memory", 0, ValueError),
        ("disk", -1, ValueError),
        ("deadline", math.nan, ValueError),
        ("max_result", 1e30, ValueError),
        ("max_error_results", 1.5, TypeError),
    ],
)
def test_nonsense_is_refused_at_once_by_the_option_s_name(option, value, error):
    with pytest.raises(error, match=f"^{option}"):
        Options(**{option: value})
    with pymw.Master(Inline()) as master, pytest.raises(error, match=f"^{option}"):
        master.options(**{option: value})


def test_numbers_of_other_kinds_are_numbers():
    numpy = pytest.importorskip("numpy")
    options = Options(timeout=Fraction(1, 2), retries=numpy.int8(3), priority=numpy.float32(0.5))
    assert (options.timeout, options.retries, options.priority) == (0.5, 3, 0.5)
    assert type(options.retries) is int
    sizes = Options(memory=2e9, disk=numpy.int64(5), seconds=numpy.float32(0.5))
    assert (sizes.memory, sizes.disk, sizes.seconds) == (2_000_000_000, 5, 0.5)
    assert (type(sizes.memory), type(sizes.disk), type(sizes.seconds)) == (int, int, float)


def test_files_and_modules_are_found_in_the_home_folder(monkeypatch, tmp_path):
    monkeypatch.setenv("HOME", str(tmp_path))
    options = Options(files="~/a/table.csv", modules=["~/lib/own.py", "json", os])
    assert options.files == (("table.csv", str(tmp_path / "a/table.csv")),)
    assert options.modules == (str(tmp_path / "lib/own.py"), "json", os)
    assert Options(files={"x": Path("~/t")}).files == (("x", str(tmp_path / "t")),)
    assert Options().changed(files=options.files).files == options.files


@pytest.mark.parametrize("wrong", ["4", 1.5, True, math.nan])
def test_a_number_of_workers_is_a_whole_number_on_every_interface(wrong):
    grid = GridSimulatorInterface()
    for name, make in {
        "num_workers": MulticoreInterface,
        "num_workers is": GenericInterface,
        "num_workers i": MPIInterface,
        "width": lambda number: ExecutorInterface(ThreadPoolExecutor(1), number),
        "max_workers": pymw.Executor,
        "num_worker": lambda number: PyMW_MapReduce(None).submit_task_mapreduce(len, len, number),
        "num_workers ": lambda number: grid.generate_workers(number, abs, abs),
    }.items():
        with pytest.raises(TypeError, match=f"^{name}.* must be a whole number"):
            make(wrong)


def test_waiting_takes_any_number_of_seconds_and_infinity():
    with pymw.Master(Inline()) as master:
        future = master.submit(abs, -1)
        for forever in (math.inf, 1e10):
            assert master.wait(forever) is True
            assert future.result(forever) == 1 and future.exception(forever) is None
            assert list(master.as_completed([future], forever)) == [future]
            assert list(master.map(abs, [-1], timeout=forever)) == [1]
        with pytest.raises(TypeError, match="timeout"):
            master.wait("5")
    interface = Inline(hold=True)
    with pymw.Master(interface) as master:
        later = master.submit(abs, -2)
        wait_for(lambda: interface.held)
        threading.Timer(0.2, interface.go).start()
        assert later.result(math.inf) == 2


def test_a_run_keeps_options_as_they_are():
    for agreement in (None, "alike", "portable", pymw.Close(1e-6, 0.5)):
        options = Options(timeout=5, outputs=["*.csv"], agreement=agreement)
        assert Options.from_kept(json.loads(json.dumps(options.to_keep()))) == options
    kept = Options(agreement=math.isclose).to_keep()
    assert Options.from_kept(json.loads(json.dumps(kept))) == Options()
