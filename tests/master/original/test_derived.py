"""Subclasses of our interfaces that override the original's methods, and interfaces that use ours."""

from __future__ import annotations

import subprocess
import time
from pathlib import Path
from typing import Any

import pytest
from pymw import Master, errors, interfaces, pymw
from pymw.interfaces.environments import NotReadyError
from pymw_packager.layers.plan import Plan
from pymw_server.embedded.project import Project

from tests.master.interfaces.tasks import SOON
from tests.master.original.conftest import Make
from tests.master.original.late import exceed_limit
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


def double(number):  # type: ignore[no-untyped-def]
    return 2 * number


def sleep_long():  # type: ignore[no-untyped-def]
    time.sleep(1000)


def noted(base: Any) -> Any:
    class Noted(base):  # type: ignore[misc]
        def __init__(self, *args: Any) -> None:
            super().__init__(*args)
            self.log: list[Any] = []

        def execute_task(self, task: Any, worker: Any) -> None:
            self.log.append((task.input_data, worker))
            super().execute_task(task, worker)

        def worker_finished(self, worker: Any) -> None:
            self.log.append(worker)
            super().worker_finished(worker)

    return Noted


@pytest.mark.parametrize("base", [interfaces.GenericInterface, interfaces.MulticoreInterface])
def test_overridden_methods_are_called_and_may_call_super(make_master: Make, base: Any) -> None:
    interface = noted(base)(2)
    master = make_master(interface)
    tasks = [master.submit_task(double, (number,)) for number in range(12)]
    assert [master.get_result(task)[1] for task in tasks] == [2 * number for number in range(12)]
    executed = [entry for entry in interface.log if isinstance(entry, tuple)]
    assert sorted(given for given, _ in executed) == [(number,) for number in range(12)]
    workers = {worker for _, worker in executed}
    assert len(workers) == 2
    assert {entry for entry in interface.log if not isinstance(entry, tuple)} == workers


def test_a_subclass_of_the_boinc_interface_still_withholds_secrets(make_master: Make, tmp_path: Path) -> None:
    Project.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1:8080/lab/", unsigned=True).close()
    workers = make_master(noted(interfaces.BOINCInterface)(tmp_path / "lab"))._functions.workers
    assert not workers.is_private and not workers.gets_environment


def test_tasks_are_stopped_and_their_worker_continues(make_master: Make) -> None:
    master = make_master(noted(interfaces.GenericInterface)(1))
    late, cancelled = master.options(timeout=0.3).submit(sleep_long), master.submit(sleep_long)
    assert isinstance(late.exception(SOON), errors.TimeLimitExceeded)
    wait_for(cancelled.running)
    assert cancelled.cancel()
    assert master.submit(double, 4).result(SOON) == 8


def test_a_task_that_fails_is_tried_again(make_master: Make, tmp_path: Path) -> None:
    def second_time(path: str) -> str:
        if Path(path).exists():
            return "done"
        Path(path).touch()
        raise LookupError("not yet")

    master = make_master(noted(interfaces.GenericInterface)(1))
    assert master.options(retries=1).submit(second_time, str(tmp_path / "mark")).result(SOON) == "done"


def test_a_task_starts_when_its_postponed_packages_are_ready(make_master: Make) -> None:
    failures = [NotReadyError("the network is down")]

    class Offline(noted(interfaces.GenericInterface)):
        def plan(self, bundle, options):
            if failures:
                raise failures.pop()
            return Plan()

    master = make_master(Offline(1))
    assert master.options(packages=["six"]).submit(double, 4).result(SOON) == 8
    assert not failures


def test_an_overridden_execute_task_finds_the_original_s_attributes(make_master: Make) -> None:
    said = []

    class Nice(interfaces.GenericInterface):
        def execute_task(self, task: Any, worker: Any) -> None:
            command = [self._python_loc, task._executable_name, task._input_arg, task._output_arg]
            done = subprocess.run(command, cwd=self._worker_dirs[worker], capture_output=True, check=True)
            said.append((done.stdout, done.stderr))
            task.task_finished()

    master = make_master(Nice(2))
    tasks = [master.submit_task(double, (number,)) for number in range(4)]
    assert [master.get_result(task)[1] for task in tasks] == [0, 2, 4, 6]
    assert said == [(b"", b"")] * 4


def test_a_subclass_of_the_simulator_controls_its_workers(make_master: Make) -> None:
    interface = noted(interfaces.GridSimulatorInterface)()
    interface.generate_workers(2, lambda number: 1.0, lambda number: ([1000.0], [1.0]))
    master = make_master(interface)
    tasks = [master.submit_task(lambda worker: 5 / worker._speed) for _ in range(6)]
    for task in tasks:
        master.get_result(task)
    assert len([entry for entry in interface.log if isinstance(entry, tuple)]) == 6


@pytest.mark.parametrize("base", [interfaces.GenericInterface, interfaces.MulticoreInterface])
def test_an_interface_may_pass_tasks_on_to_ours(make_master: Make, base: Any) -> None:
    passed_on, opened = [], []

    class SlowToOpen(base):
        def open(self, listener):
            opened.append(listener)
            wait_for(lambda: len(passed_on) == 8, "the threads of all tasks")
            super().open(listener)

    class Front:
        def __init__(self) -> None:
            self.behind = SlowToOpen(2)

        def execute_task(self, task: Any, worker: Any) -> None:
            passed_on.append(task)
            self.behind.execute_task(task, worker)

        def _cleanup(self) -> None:
            self.behind.close()

    master = make_master(Front())
    tasks = [master.submit_task(double, (number,)) for number in range(8)]
    assert [task.result(SOON) for task in tasks] == [2 * number for number in range(8)]
    assert len(opened) == 1


def test_an_interface_that_serves_a_master_refuses_execute_task(make_master: Make) -> None:
    busy = interfaces.GenericInterface(1)
    make_master(busy)

    class Front:
        execute_task = busy.execute_task

    master = make_master(Front())
    with pytest.raises(pymw.InterfaceException, match="already serves a master"):
        master.get_result(master.submit_task(double, (1,)))


class FrontWithWorkers:
    """Has its own workers, and passes their tasks on."""

    def __init__(self, behind: Any) -> None:
        self.behind = behind
        self.free = ["left", "right"]

    def get_available_workers(self) -> list[str]:
        return list(self.free)

    def reserve_worker(self, worker: str) -> None:
        self.free.remove(worker)

    def worker_finished(self, worker: str) -> None:
        self.free.append(worker)

    def execute_task(self, task: Any, worker: str) -> None:
        self.behind.execute_task(task, worker)

    def _cleanup(self) -> None:
        self.behind.close()


def test_a_task_for_a_worker_that_ours_does_not_have_runs_on_any(make_master: Make) -> None:
    master = make_master(FrontWithWorkers(interfaces.MulticoreInterface(1)))
    assert master.submit(double, 4).result(SOON) == 8


def slow_at_first(path):  # type: ignore[no-untyped-def]
    if not Path(path).exists():
        Path(path).touch()
        time.sleep(1000)
    return "done"


@pytest.mark.parametrize("base", [interfaces.GenericInterface, interfaces.MulticoreInterface])
@pytest.mark.parametrize("is_subclass", [True, False])
def test_a_late_task_is_tried_again(make_master: Make, tmp_path: Path, base: Any, is_subclass: bool) -> None:
    master = make_master(noted(base)(1) if is_subclass else FrontWithWorkers(base(1)))
    task = master.options(timeout=1000, retries=1).submit(slow_at_first, str(tmp_path / "mark"))
    wait_for((tmp_path / "mark").exists)
    exceed_limit(task)
    assert task.result(SOON) == "done"


@pytest.mark.parametrize("base", [interfaces.GenericInterface, interfaces.MulticoreInterface])
def test_cancelled_tasks_that_were_passed_on_free_all_workers(
    make_master: Make, tmp_path: Path, base: Any
) -> None:
    front = FrontWithWorkers(base(1))
    master = make_master(front)
    running = master.submit(slow_at_first, str(tmp_path / "mark"))
    wait_for((tmp_path / "mark").exists)
    waiting = master.submit(sleep_long)
    wait_for(waiting.running)
    assert waiting.cancel() and running.cancel()
    assert master.submit(double, 4).result(SOON) == 8
    wait_for(lambda: len(front.free) == 2, "both workers")


def test_a_task_that_is_cancelled_before_it_is_passed_on_frees_its_worker(make_master: Make) -> None:
    class Cancelling(FrontWithWorkers):
        def execute_task(self, task: Any, worker: str) -> None:
            if task.input_data != (4,):
                task.cancel()
            super().execute_task(task, worker)

    master = make_master(Cancelling(interfaces.MulticoreInterface(1)))
    tasks = [master.submit(double, number) for number in range(5)]
    assert tasks[4].result(SOON) == 8


def test_a_task_runs_on_the_worker_that_a_subclass_has_reserved(make_master: Make) -> None:
    class OnlySecond(FrontWithWorkers, interfaces.MulticoreInterface):
        def __init__(self) -> None:
            interfaces.MulticoreInterface.__init__(self, 2)
            self.behind = super(FrontWithWorkers, self)
            self.free = ["worker 2"]

    task = make_master(OnlySecond()).submit(double, 4)
    assert (task.result(SOON), task.worker) == (8, "worker 2")


def test_a_subclass_is_closed_although_its_cleanup_fails() -> None:
    closed = []

    class Untidy(interfaces.GenericInterface):
        def _cleanup(self) -> None:
            raise LookupError("cannot tidy up")

        def close(self) -> None:
            closed.append(True)
            super().close()

    with pytest.raises(LookupError, match="cannot tidy up"):
        Master(Untidy(1)).shutdown()
    assert closed


def test_tasks_end_and_nothing_is_repeated_if_the_cleanup_fails() -> None:
    cleanups = []

    class Untidy(interfaces.GenericInterface):
        def _cleanup(self) -> None:
            cleanups.append(True)
            raise LookupError("cannot tidy up")

    with pytest.raises(LookupError, match="cannot tidy up"), Master(Untidy(1)) as master:
        futures = [master.submit(sleep_long) for _ in range(3)]
        raise KeyError
    assert all(future.done() for future in futures)
    master.shutdown()  # as the program's end does
    assert len(cleanups) == 1
