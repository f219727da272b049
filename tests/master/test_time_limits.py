"""Time limits cost no memory, and count only the time in which this program runs."""

import os
import signal
import subprocess
import sys
import time
import weakref
from types import SimpleNamespace

import psutil
import pymw
import pytest
from pymw.dispatching import task_queue
from pymw.dispatching.task_queue import Limits

from tests.master.interfaces.tasks import wait_for_file
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


class Task(SimpleNamespace):
    """A minimal task for Limits."""

    __hash__ = object.__hash__

    def __init__(self):
        super().__init__(attempts=1, ended=False)

    def done(self):
        return self.ended


@pytest.mark.usual
def test_ended_tasks_do_not_wait_for_their_limits():
    limits = Limits()
    running = Task()
    limits.watch(running, 86400)
    ended = weakref.WeakSet()
    for _ in range(10_000):
        task = Task()
        ended.add(task)
        limits.watch(task, 86400)
        task.ended = True
    del task
    assert not ended
    assert len(limits._heap) <= task_queue._FEW


def test_the_time_in_which_the_program_was_stopped_does_not_count(monkeypatch):
    moment = [0.0]
    monkeypatch.setattr(task_queue, "time", SimpleNamespace(monotonic=lambda: moment[0]))
    limits, task = Limits(), Task()
    limits.watch(task, 2)
    moment[0] += 1000
    assert limits.expired() == []
    looks = 0
    while not (expired := limits.expired()):
        assert 0 < limits.next() < 1
        moment[0] += limits.next()
        looks += 1
    assert expired == [task]
    assert moment[0] == 1001
    assert looks > 1


def test_a_huge_limit_does_not_overflow_the_wait():
    limits, task = Limits(), Task()
    limits.watch(task, 2e9)
    assert 0 < limits.next() < 1e6


@pytest.mark.skipif(os.name == "nt", reason="there is no SIGSTOP")
@pytest.mark.parametrize("also_workers", [False, True])
@pytest.mark.parametrize("interface", ["multicore", "generic"])
def test_a_program_that_was_stopped_gives_its_tasks_their_time(interface, also_workers, tmp_path):
    """Ctrl-Z stops only the program, a paused container all of its processes.

    Of a pause, up to a second counts, and so does the start of the task's process.
    """
    with pymw.Master(interface, max_workers=1) as master:
        master.submit(wait_for_file, tmp_path).result()
        task = master.options(timeout=4).submit(wait_for_file, tmp_path / "go")
        wait_for(task.running)
        others = psutil.Process().children(recursive=True) if also_workers else []
        numbers = " ".join(str(process.pid) for process in [*others, psutil.Process()])
        pause = f"kill -STOP {numbers}; touch go; sleep 5; kill -CONT {numbers}"
        with subprocess.Popen(["sh", "-c", pause], cwd=tmp_path, start_new_session=True):
            assert task.result() == "went"


def print_and_hang(handler):
    if handler is None:
        return
    signal.signal(signal.SIGTERM, handler)
    child = subprocess.Popen(["timeout", "600", "sleep", "600"])  # which leaves the process group
    orphan = subprocess.check_output("timeout 600 sleep 600 > /dev/null & echo $!", shell=True, text=True)
    print(child.pid, orphan, end="")
    time.sleep(600)


def say_goodbye(*_):
    print("goodbye", file=sys.stderr)
    sys.exit()


def is_alive(pid):
    try:
        return psutil.Process(pid).status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


if os.name == "posix":

    @pytest.mark.timeout(120)
    def test_a_late_task_on_multicore_is_asked_to_end_keeps_its_output_and_leaves_no_process():
        handlers = {signal.SIG_DFL: "", signal.SIG_IGN: "", say_goodbye: "goodbye\n"}
        with pymw.Master(1) as master:
            for handler, stderr in handlers.items():
                master.submit(print_and_hang, None).result()  # loading the function would count for the limit
                future = master.options(timeout=3).submit(print_and_hang, handler)
                assert isinstance(future.exception(), pymw.TimeLimitExceeded)
                child, orphan = map(int, future.stdout.split())
                assert future.stderr.startswith(stderr)
                wait_for(lambda processes=(child, orphan): not any(map(is_alive, processes)))
            assert master.submit(abs, -1).result() == 1
