"""On a user's interface, an attempt that has ended or was given up has no effect on the next one."""

import queue
import subprocess
import sys
import threading
from pathlib import Path

import pytest
from pymw import interfaces, pymw

from tests.master.interfaces.tasks import SOON
from tests.master.original.late import exceed_limit
from tests.support.waiting import wait_for


class Desk:
    """Leaves each attempt to the test's thread, as an interface does whose one thread polls a queue."""

    def __init__(self):
        self.given = queue.Queue()
        self.free = ["left", "right"]

    def get_available_workers(self):
        return list(self.free)

    def reserve_worker(self, worker):
        self.free.remove(worker)

    def worker_finished(self, worker):
        self.free.append(worker)

    def execute_task(self, task, worker):
        self.given.put(task)


@pytest.fixture
def desk():
    return Desk()


@pytest.fixture
def attempts(make_master, desk):
    """What the interface has got for a task's first attempt, which was late, and for its second."""
    task = make_master(desk).options(timeout=1000, retries=1).submit(abs, -4)
    assert desk.given.get(timeout=SOON) is task
    exceed_limit(task)
    return task, desk.given.get(timeout=SOON)


@pytest.mark.parametrize("report", [{"task_err": OSError("the host is gone")}, {"result": "stale"}, {}])
def test_an_attempt_that_was_given_up_ends_nothing_and_frees_its_own_worker(desk, attempts, report):
    task, second = attempts
    task.task_finished(**report)
    assert not task.done()
    assert desk.free == ["left"]
    second.task_finished(result="fresh")
    assert (task.result(SOON), task.attempts, desk.free) == ("fresh", 2, ["left", "right"])


def test_an_attempt_that_reports_twice_does_not_end_the_next(make_master, desk):
    task = make_master(desk).options(retries=2).submit(abs, -4)
    given = desk.given.get(timeout=SOON)
    for _ in range(2):
        earlier = given
        earlier.task_finished(OSError("the host is gone"))
        given = desk.given.get(timeout=SOON)
        earlier.task_finished()
        assert not task.done()
    given.task_finished(result=4)
    assert (task.result(SOON), task.attempts) == (4, 3)


def test_an_exception_of_an_attempt_that_was_given_up_is_dropped(make_master):
    may_raise = threading.Event()

    class Raising(Desk):
        def execute_task(self, task, worker):
            super().execute_task(threading.current_thread() if worker == "left" else task, worker)
            if worker == "left":
                may_raise.wait(SOON)
                raise OSError("the host is gone")

    desk = Raising()
    task = make_master(desk).options(timeout=1000, retries=1).submit(abs, -4)
    first_thread = desk.given.get(timeout=SOON)
    exceed_limit(task)
    second = desk.given.get(timeout=SOON)
    may_raise.set()
    first_thread.join(SOON)
    second.task_finished(result=4)
    assert task.result(SOON) == 4


def test_a_later_attempt_is_the_same_task_to_the_interface(attempts):
    task, second = attempts
    task.colour, second.size = "red", 5
    assert (second.colour, task.size, second.input_data, str(second)) == ("red", 5, (-4,), str(task))
    assert isinstance(second, pymw.PyMW_Task)
    assert {task: 1}[second] == {second: 1}[task] == 1
    assert (task._assigned_worker, second._assigned_worker) == ("left", "right")
    assert second.cancel() and task.cancelled()


@pytest.mark.slow
def test_each_attempt_has_its_own_output_file(attempts):
    task, second = attempts
    command = [sys.executable, second._executable_name, second._input_arg, second._output_arg]
    subprocess.run(command, check=True, timeout=SOON)
    Path(task._output_arg).write_bytes(b"the first half of a res")
    second.task_finished()
    assert task.result(SOON) == 4


@pytest.mark.slow
@pytest.mark.parametrize("is_subclass", [True, False])
def test_an_attempt_that_is_late_before_it_is_passed_on_never_runs(make_master, tmp_path, is_subclass):
    threads, may_pass_on = [], threading.Event()

    def delay_the_first():
        threads.append(threading.current_thread())
        if len(threads) == 1:
            may_pass_on.wait(SOON)

    class Subclass(interfaces.MulticoreInterface):
        def execute_task(self, task, worker):
            delay_the_first()
            super().execute_task(task, worker)

    class Front:
        def __init__(self):
            self.behind = interfaces.MulticoreInterface(2)
            self._cleanup = self.behind.close

        def execute_task(self, task, worker):
            delay_the_first()
            self.behind.execute_task(task, worker)

    master = make_master(Subclass(2) if is_subclass else Front())
    task = master.options(timeout=1000, retries=1).submit(note_and_wait, tmp_path)
    wait_for(lambda: threads, "the first attempt")
    exceed_limit(task)
    wait_for((tmp_path / "calls").exists)
    may_pass_on.set()
    threads[0].join(SOON)
    (tmp_path / "go").touch()
    assert task.result(SOON) == "x"


def note_and_wait(folder):
    with (folder / "calls").open("a") as calls:
        calls.write("x")
    wait_for((folder / "go").exists)
    return (folder / "calls").read_text()
