"""Interfaces that users wrote for the original PyMW keep working."""

import os
import queue
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path
from typing import Any

import pytest
from pymw import Master, pymw

from tests.master.interfaces.tasks import SOON
from tests.master.original.conftest import Make
from tests.master.original.late import exceed_limit
from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


def null_worker(data):  # type: ignore[no-untyped-def]
    return data


def print_and_fail(data):  # type: ignore[no-untyped-def]
    print("printed")
    raise LookupError(data)


class Local:
    """Starts the task's program as the original's generic interface did."""

    def __init__(self, python: str = sys.executable, workers: int = 2) -> None:
        self._python = python
        self._free = list(range(workers))
        self.log: list[Any] = []

    def get_available_workers(self) -> list[int]:
        return list(self._free)

    def reserve_worker(self, worker: int) -> None:
        self._free.remove(worker)
        self.log.append(("reserve", worker))

    def worker_finished(self, worker: int) -> None:
        self._free.append(worker)
        self.log.append(("finished", worker))

    def execute_task(self, task: Any, worker: int) -> None:
        with tempfile.TemporaryDirectory() as folder:
            command = [self._python, task._executable_name, task._input_arg, task._output_arg]
            done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise Exception(f"Executable failed with error {done.returncode}\n{done.stderr}")
        task.task_finished()

    def get_status(self) -> dict[str, int]:
        return {"free": len(self._free)}

    def _cleanup(self) -> None:
        self.log.append("cleanup")


class Bad:
    """Fails where it is told to."""

    status_err = execute_err = worker_err = 0

    def get_available_workers(self) -> Any:
        return 5 if self.worker_err else None

    def reserve_worker(self, worker: Any) -> None:
        if self.worker_err:
            raise Exception("reserve")

    def worker_finished(self, worker: Any) -> None:
        if self.worker_err:
            raise Exception("finished")

    def execute_task(self, task: Any, worker: Any) -> None:
        if self.execute_err:
            raise Exception("execution error")
        task.task_finished(Exception("no problem"))

    def get_status(self) -> Any:
        if self.status_err == 2:
            raise Exception("status")
        return 1


def test_it_starts_the_program_with_input_and_output(make_master: Make) -> None:
    interface = Local()
    master = make_master(interface)
    tasks = [master.submit_task(null_worker, ({"n": number},)) for number in range(6)]
    assert [master.get_result(task)[1]["n"] for task in tasks] == list(range(6))
    assert sorted(interface.get_available_workers()) == [0, 1]
    assert interface.log.count(("reserve", 0)) == interface.log.count(("finished", 0)) > 0
    assert master.get_status()["free"] == 2


def test_exception_stdout_and_traceback_come_through_the_files(make_master: Make) -> None:
    master = make_master(Local())
    task = master.submit_task(print_and_fail, ("odd",))
    with pytest.raises(pymw.TaskException, match="odd") as caught:
        master.get_result(task)
    assert "in print_and_fail" in str(caught.value)
    assert task._stdout == "printed\n"


def test_the_program_runs_standalone_under_another_python(make_master: Make, find_python: Any) -> None:
    master = make_master(Local(str(find_python("3.8"))))
    task = master.submit_task(null_worker, ([1, 2],), modules=("math",))
    assert master.get_result(task) == (task, [1, 2])


class Queue:
    """Starts tasks as Condor did: with streams, in a folder with only the program; results come later."""

    def __init__(self, python: str) -> None:
        self._python = python
        self.said: list[str] = []

    def execute_task(self, task: Any, worker: Any) -> None:
        threading.Thread(target=self._run, args=(task,)).start()

    def _run(self, task: Any) -> None:
        with tempfile.TemporaryDirectory() as folder:
            program = shutil.copy(task._executable_name, folder)
            command = [self._python, Path(program).name]
            with open(task._input_arg, "rb") as given, open(task._output_arg, "wb") as output:  # noqa: PTH123
                done = subprocess.run(
                    command, cwd=folder, stdin=given, stdout=output, stderr=subprocess.PIPE, check=False
                )
        self.said.append(done.stderr.decode())
        task.task_finished(None)


@pytest.mark.parametrize("version", [None, "2.7"])
def test_the_program_reads_and_writes_streams_if_it_gets_no_names(
    make_master: Make, find_python: Any, version: str | None
) -> None:
    interface = Queue(str(find_python(version)) if version else sys.executable)
    master = make_master(interface)
    tasks = [master.submit_task(null_worker, (number,)) for number in range(3)]
    assert [master.get_result(task)[1] for task in tasks] == [0, 1, 2]
    task = master.submit_task(print_and_fail, ("odd",))
    with pytest.raises(pymw.TaskException, match="odd") as caught:
        master.get_result(task)
    assert "in print_and_fail" in str(caught.value) and task._stdout == "printed\n"
    assert interface.said == [""] * 4


def run(folder: Path, program: str) -> str:
    """Return the output of a program that has the names of this module."""
    (folder / "program.py").write_text(f"from {__name__} import *\n{program}")
    environment = {**os.environ, "PYTHONPATH": str(Path(__file__).parents[3])}
    done = subprocess.run(
        [sys.executable, "program.py"],
        cwd=folder,
        env=environment,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.stderr == ""
    return done.stdout


def test_a_program_that_never_closes_its_master_leaves_no_files(tmp_path: Path) -> None:
    program = """
def main():
    master = pymw.PyMW_Master(Local())
    print(master.get_result(master.submit_task(null_worker, (5,)))[1])
main()
"""
    assert run(tmp_path, program) == "5\n"
    assert [path.name for path in tmp_path.iterdir()] == ["program.py"]


def test_the_end_of_a_fork_leaves_the_files(tmp_path: Path) -> None:
    program = """
forked = threading.Event()
class Later(Local):
    def execute_task(self, task, worker):
        forked.wait(60)
        super().execute_task(task, worker)
master = pymw.PyMW_Master(Later())
task = master.submit_task(null_worker, (5,))
name = task._executable_name
import warnings
warnings.simplefilter("ignore")  # from Python 3.12 on, about threads beside a fork
child = os.fork()
if child == 0:
    sys.exit()
os.waitpid(child, 0)
forked.set()
print(Path(name).exists(), master.get_result(task)[1])
"""
    assert run(tmp_path, program) == "True 5\n"


def test_cleanup_is_called_and_the_files_are_removed_at_the_end(make_master: Make, tmp_path: Path) -> None:
    interface = Local()
    master = make_master(interface)
    master.get_result(master.submit_task(null_worker, (1,)))
    assert len(list((tmp_path / "tasks").iterdir())) >= 3
    master.shutdown()
    assert interface.log[-1] == "cleanup"
    assert not (tmp_path / "tasks").exists()


@pytest.mark.parametrize("kind", [Master, *more(pymw.PyMW_Master)])
def test_a_master_removes_the_files_of_its_futures_and_no_others(
    make_master: Make, tmp_path: Path, kind: Any
) -> None:
    other = make_master(Local())
    kept = other.submit(null_worker, 1)
    assert kept.result(SOON) == 1
    before = sorted((tmp_path / "tasks").iterdir())
    with kind(Local()) as master:
        assert list(master.map(null_worker, [1, 2])) == [1, 2]
    assert sorted((tmp_path / "tasks").iterdir()) == before
    other.shutdown()
    assert not (tmp_path / "tasks").exists()


def test_files_stay_if_that_is_wanted(make_master: Make, tmp_path: Path) -> None:
    master = make_master(Local(), delete_files=False)
    master.get_result(master.submit_task(null_worker, (1,)))
    master.shutdown()
    assert any(path.name.startswith("out_") for path in (tmp_path / "tasks").iterdir())


@pytest.mark.parametrize("status", [1, 2])
def test_a_bad_status_is_an_error_in_the_status(make_master: Make, status: int) -> None:
    interface = Bad()
    interface.status_err = status
    master = make_master(interface)
    assert master.get_status() == {"interface_status": "error", "tasks": []}


def test_an_exception_of_execute_task_is_raised_by_get_result(make_master: Make) -> None:
    interface = Bad()
    interface.execute_err = 1
    master = make_master(interface)
    with pytest.raises(Exception, match="execution error"):
        master.get_result(master.submit_task(null_worker, (1,)))


def test_the_error_passed_to_task_finished_is_raised_despite_other_failures(make_master: Make) -> None:
    interface = Bad()
    interface.worker_err = 1
    master = make_master(interface)
    with pytest.raises(Exception, match="no problem"):
        master.get_result(master.submit_task(null_worker, (1,)))


@pytest.mark.parametrize("wrong", [object(), type("NoFunction", (), {"execute_task": 5})()])
def test_an_interface_without_execute_task_is_refused(make_master: Make, wrong: Any) -> None:
    with pytest.raises(pymw.InterfaceException, match="execute_task"):
        make_master(wrong)


def test_an_interface_may_make_the_call_itself_and_name_no_workers(make_master: Make) -> None:
    class Here:
        def execute_task(self, task: Any, worker: Any) -> None:
            assert worker is None
            task.task_finished(result=task._raw_exec(*task.input_data))

    master = make_master(Here())
    tasks = [master.submit_task(lambda n: n + 1, (number,)) for number in range(300)]
    assert sorted(master.get_result()[1] for _ in tasks) == list(range(1, 301))


def test_it_gets_no_more_tasks_at_once_than_it_has_workers(make_master: Make) -> None:
    running, most, lock = [0], [0], threading.Lock()
    all_are_busy = threading.Event()

    class Counting(Local):
        def execute_task(self, task: Any, worker: int) -> None:
            with lock:
                running[0] += 1
                most[0] = max(most[0], running[0])
                if running[0] == 3:
                    all_are_busy.set()
            assert all_are_busy.wait(60)
            time.sleep(0.01)
            with lock:
                running[0] -= 1
            task.task_finished(result=1)

    master = make_master(Counting(workers=3))
    for _ in range(20):
        master.submit_task(null_worker, (1,))
    for _ in range(20):
        master.get_result()
    assert most[0] == 3


def test_an_interface_may_wait_for_its_worker_itself(make_master: Make) -> None:
    class First:
        """An interface in the style of PyMW 0.1 and 0.2."""

        def __init__(self) -> None:
            self._free: queue.Queue[int] = queue.Queue()
            self._free.put(1)
            self.running = self.most = 0

        def reserve_worker(self) -> int:
            return self._free.get(timeout=60)

        def execute_task(self, task: Any, worker: int) -> None:
            self.running += worker
            self.most = max(self.most, self.running)
            task.task_finished(result=task.input_data)
            self.running -= worker
            self._free.put(worker)

    interface = First()
    master = make_master(interface)
    tasks = [master.submit_task(null_worker, (number,)) for number in range(10)]
    assert [master.get_result(task)[1] for task in tasks] == [(number,) for number in range(10)]
    assert interface.most == 1


def test_futures_work_on_it_as_well(make_master: Make) -> None:
    with pymw.PyMW_Master(Local()) as master:
        assert master.submit(pow, 2, 5).result(60) == 32


def test_tasks_with_the_same_name_get_their_own_values(make_master: Make) -> None:
    written = threading.Barrier(2)

    class Together(Local):
        def execute_task(self, task: Any, worker: int) -> None:
            assert Path(task._input_arg).exists()
            written.wait(SOON)
            super().execute_task(task, worker)

    master = make_master(Together())
    tasks = [master.submit(pow, 2, exponent) for exponent in (3, 5)]
    assert [task.result(SOON) for task in tasks] == [8, 32]


def test_a_task_ends_if_execute_task_exits(make_master: Make) -> None:
    class Exiting:
        def execute_task(self, task: Any, worker: Any) -> None:
            sys.exit("no such host")

    assert "no such host" in str(make_master(Exiting()).submit(null_worker, 1).exception(SOON))


def test_a_task_that_is_cancelled_as_it_starts_does_not_fail_the_others(make_master: Make) -> None:
    tasks: list[Any] = []

    class Cancelling:
        def get_available_workers(self) -> list[int]:
            return [0, 1, 2] if len(tasks) == 3 else []  # so that all three start together

        def reserve_worker(self, worker: int) -> None:
            tasks[1].cancel()

        def execute_task(self, task: Any, worker: int) -> None:
            task.task_finished(result=task.input_data[0])

    master = make_master(Cancelling())
    tasks.extend(master.submit(null_worker, number) for number in (1, 2, 3))
    assert [tasks[0].result(SOON), tasks[2].result(SOON)] == [1, 3]


def test_each_attempt_releases_its_own_worker(make_master: Make) -> None:
    may_end = threading.Event()

    class Stuck(Local):
        def execute_task(self, task: Any, worker: int) -> None:
            if worker == 0:
                may_end.wait()
            task.task_finished(result="done")

    interface = Stuck()
    master = make_master(interface)
    try:
        task = master.options(timeout=1000, retries=1).submit(null_worker, 1)
        wait_for(task.running)
        exceed_limit(task)
        assert task.result(SOON) == "done"
        assert 0 not in interface.get_available_workers()
    finally:
        may_end.set()
    wait_for(lambda: sorted(interface.get_available_workers()) == [0, 1], "both workers", SOON)
