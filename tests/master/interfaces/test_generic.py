"""The generic interface keeps the promises of all interfaces, and its own."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import pymw
import pytest
from pymw.interfaces.base import Interface
from pymw.interfaces.generic import GenericInterface
from pymw.system import forks

from tests.master.interfaces import ends
from tests.master.interfaces.conformance import Conformance, Shared
from tests.master.interfaces.tasks import SOON, announce_and_sleep
from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


class TestGeneric(Shared, Conformance):
    returns_code = False  # as on a volunteer's computer, a value holds none
    many = 18

    def make(self, workers: int) -> Interface:
        return GenericInterface(workers)


def where() -> tuple[int, str, list[str]]:
    return os.getppid(), str(Path.cwd().parent), [path.name for path in Path().iterdir()]


def name_of_python():  # type: ignore[no-untyped-def]
    return "%d.%d" % sys.version_info[:2]  # noqa: UP031


def test_a_task_that_is_cancelled_as_it_starts_leaves_the_worker_free() -> None:
    with pymw.Master(GenericInterface(1)) as master:
        for number in range(20):
            task = master.submit(time.sleep, 1000)
            while not task.running():
                pass
            assert task.cancel()
            assert master.submit(abs, -number).result(SOON) == number


@pytest.mark.parametrize("version", ["2.7", "3.13", *more("3.6")])
def test_portable_functions_run_under_another_python(
    find_python: Callable[[str], Path], version: str
) -> None:
    interface = GenericInterface(1, python_loc=str(find_python(version)))
    with pymw.Master(interface, portable=True, python="2.7-") as master:
        assert master.submit(name_of_python).result(SOON) == version


def test_a_pickled_function_under_another_python_says_what_to_do(find_python: Callable[[str], Path]) -> None:
    interface = GenericInterface(1, python_loc=str(find_python("3.8")))
    with pymw.Master(interface) as master:
        error = master.submit(where).exception(SOON)
    assert isinstance(error, pymw.VersionMismatch)
    assert "this is Python 3.8" in str(error) and "portable=True" in str(error)


def test_a_module_that_the_worker_lacks_is_named(find_python: Callable[[str], Path]) -> None:
    def uses() -> None:
        import cloudpickle  # noqa: F401
        import loky

        loky.cpu_count()

    # The Python that made this environment has none of its packages.
    interface = GenericInterface(1, python_loc=str(find_python("{}.{}".format(*sys.version_info[:2]))))
    with pymw.Master(interface) as master:
        error = master.submit(uses).exception(SOON)
    assert isinstance(error, pymw.ModuleMissing) and "loky" in str(error)


def test_a_module_that_is_sent_by_value_is_not_reported_as_lacking() -> None:
    with pymw.Master(GenericInterface(1), doubts="warn") as master:
        future = master.submit(where)
        future.result(SOON)
    assert "lacks" not in future.log


def test_a_worker_that_starts_late_has_no_variable_that_was_set_after_a_submit(monkeypatch):
    def rate():
        return os.getenv("RATE")

    with pymw.Master(GenericInterface(1), doubts="warn") as master:
        with forks.delayed:  # no worker can start
            futures = [master.submit(rate)]
            monkeypatch.setenv("RATE", "later")
            futures.append(master.submit(rate))
            command = master.submit(pymw.command("printenv RATE"))
        assert [future.result(SOON) for future in futures] == [None, "later"]
        assert command.result(SOON).stdout == "later\n"


@pytest.mark.slow
@pytest.mark.parametrize("has_run", [False, True])
def test_commands_and_the_calls_between_them_have_the_variables_of_their_submits(
    monkeypatch, tmp_path, has_run
):
    def in_shell(number):
        return subprocess.getoutput("echo $RATE")

    run = {"run": tmp_path / "run"} if has_run else {}
    with pymw.Master(GenericInterface(1), **run) as master:
        master.submit(abs, 0).result(SOON)  # the worker is older than the variable
        commands, calls = [], []
        for number in range(3):
            with monkeypatch.context() as patch:
                patch.setenv("RATE", str(number))
                commands.append(master.submit(pymw.command(f"env NUMBER={number} printenv RATE")))
            calls.append(master.submit(in_shell, number))
        monkeypatch.setenv("RATE", "later")
        assert [command.result(SOON).stdout for command in commands] == ["0\n", "1\n", "2\n"]
        assert [call.result(SOON) for call in calls] == ["", "", ""]


class LoadsOnlyHere:
    def __call__(self, number: int) -> int:
        return number

    def __reduce__(self):
        return int, ("no number",)


def test_a_chunk_whose_function_cannot_be_loaded_is_not_repeated_call_by_call() -> None:
    with pymw.Master(GenericInterface(1)) as master:
        with pytest.raises(pymw.LoadError, match="no number"):
            list(master.map(LoadsOnlyHere(), range(40), chunksize=40))
        assert master.status()["submitted"] == 1


def test_each_task_gets_an_empty_folder() -> None:
    with pymw.Master(GenericInterface(1), doubts="warn") as master:
        (worker, folder, found), (same_worker, _, _) = (master.submit(where).result(SOON) for _ in range(2))
    assert found == ["pymw_main.py"] and worker == same_worker
    assert not Path(folder).exists()


def test_a_killed_worker_fails_only_its_task_and_is_replaced(tmp_path: Path) -> None:
    with pymw.Master(GenericInterface(1)) as master:
        future = master.submit(announce_and_sleep, tmp_path / "pid")
        wait_for((tmp_path / "pid").exists)
        worker = master.submit  # the next task shows that the worker was replaced
        wait_for(lambda: bool(_children()))
        for pid in _children():
            os.kill(pid, signal.SIGKILL)
        assert isinstance(future.exception(SOON), pymw.WorkerDied)
        assert worker(pow, 2, 3).result(SOON) == 8


def test_a_python_that_cannot_be_started_is_an_error_of_one_sentence() -> None:
    with pymw.Master(GenericInterface(1, python_loc="/nowhere/python")) as master:
        error = master.submit(where).exception(SOON)
    assert isinstance(error, pymw.InterfaceError) and "/nowhere/python" in str(error)


def test_less_than_one_worker_is_refused() -> None:
    with pytest.raises(pymw.InterfaceError, match="at least one worker"):
        GenericInterface(0)


def _children() -> list[int]:
    """Return our child processes that are resident workers."""
    found = []
    for entry in Path("/proc").iterdir():
        if entry.name.isdigit():
            try:
                stat = (entry / "stat").read_text()
                command = (entry / "cmdline").read_bytes()
            except OSError:
                continue
            if int(stat.rpartition(")")[2].split()[1]) == os.getpid() and b"supervisor.serve" in command:
                found.append(int(entry.name))
    return found


def test_a_program_that_ignores_sigchld(tmp_path):
    source = """
import os, signal
import pymw
from pymw.interfaces.generic import GenericInterface
signal.signal(signal.SIGCHLD, signal.SIG_IGN)
with pymw.Master(GenericInterface(2)) as master:
    print([master.submit(abs, -number).result() for number in range(3)])
    print(type(master.submit(os._exit, 3).exception()).__name__)
"""
    done = ends.run(tmp_path, source)
    assert (done.status, done.out, done.err, done.left) == (0, "[0, 1, 2]\nWorkerDied\n", "", [])


class Ordinary:
    """A value that volunteers may not return."""

    def __del__(self) -> None:
        """Would run although the program does not call it."""


def test_a_value_that_volunteers_could_not_return_warns_once(caplog: pytest.LogCaptureFixture) -> None:
    with pymw.Master(GenericInterface(1)) as master:
        values = [master.submit(Ordinary).result(SOON) for _ in range(3)]
    assert [type(value) for value in values] == [Ordinary] * 3
    assert [record.message.count("allow=[Ordinary]") for record in caplog.records] == [1]
    caplog.clear()
    with pymw.Master(GenericInterface(1), allow=[Ordinary]) as master:
        assert type(master.submit(Ordinary).result(SOON)) is Ordinary
    assert caplog.records == []
