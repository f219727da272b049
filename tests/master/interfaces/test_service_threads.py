"""No exception ends a thread that serves tasks without ending the tasks, with its cause."""

import sys
from concurrent.futures import wait

import pymw
import pytest
from pymw import errors
from pymw.dispatching.task_queue import Limits
from pymw.interfaces.base import Interface
from pymw.interfaces.multicore import MulticoreInterface
from pymw.interfaces.multicore.worker_pool import WorkerPool

from tests.master.interfaces.tasks import SOON, nap
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


class Odd:
    """Ends the thread that unpickles it."""

    def __reduce__(self):
        return sys.exit, (3,)


class Failing(Interface):
    """Has an error in `room`."""

    def room(self):
        return 1 // 0

    def start(self, tasks):
        raise AssertionError

    def cancel(self, task):
        pass

    def close(self):
        pass


def test_an_odd_value_is_its_own_task_s_failure():
    with pymw.Master() as master:
        futures = [master.submit(lambda x: Odd() if x == 50 else x, number) for number in range(200)]
        assert not wait(futures, SOON).not_done
        error = futures.pop(50).exception()
        assert isinstance(error, errors.ResultLost) and "SystemExit" in str(error)
        assert sum(future.result() for future in futures) == sum(range(200)) - 50


def test_a_callback_that_exits_stops_nothing():
    with pymw.Master() as master:
        futures = [master.submit(nap, 0.1) for _ in range(4)]
        for future in futures:
            future.add_done_callback(lambda _: sys.exit(3))
        assert not wait(futures, SOON).not_done
        assert master.submit(abs, -1).result(SOON) == 1
        assert master.wait(SOON)


def test_an_interface_that_fails_ends_its_tasks():
    with pymw.Master(Failing()) as master:
        for _ in range(2):
            error = master.submit(abs, 1).exception(SOON)
            assert isinstance(error, errors.InterfaceError) and isinstance(error.__cause__, ZeroDivisionError)


def test_a_fault_in_the_dispatcher_ends_its_tasks(monkeypatch):
    with pymw.Master() as master:
        running = master.submit(nap, 600)
        wait_for(running.running)
        monkeypatch.setattr(Limits, "expired", lambda self: 1 // 0)
        futures = [running, *[master.submit(abs, 1) for _ in range(10)]]
        for future in futures:
            error = future.exception(SOON)
            assert error is None or isinstance(error.__cause__, ZeroDivisionError)
        assert running.exception() is not None
        monkeypatch.undo()
        wait_for(lambda: master.submit(abs, -1).exception(SOON) is None)  # the thread may be at its fault


@pytest.mark.parametrize("method", ["feed", "take_death", "_take_reports"])
def test_a_fault_in_the_loop_ends_its_tasks(monkeypatch, method):
    with pymw.Master(MulticoreInterface(2)) as master:
        master.submit(abs, 1).result(SOON)
        futures = [master.submit(nap, 600), master.submit(nap, 0.5), master.submit(sys.exit)]
        wait_for(futures[0].running)
        monkeypatch.setattr(WorkerPool, method, lambda *_: 1 // 0)
        futures.append(master.submit(abs, 1))
        if method == "take_death":
            futures.append(master.submit(nap, 600))  # the others may end before the fault
            futures[0].cancel()
        assert not wait(futures, SOON).not_done
        assert isinstance(master.submit(abs, 1).exception(SOON), errors.InterfaceError)


def test_a_task_ends_if_the_interface_fails_while_it_is_handed_over(monkeypatch):
    interface = MulticoreInterface(1)
    start = interface.start

    def fail_and_start(tasks):
        interface.fail(errors.InterfaceError("just now"))
        start(tasks)

    monkeypatch.setattr(interface, "start", fail_and_start)
    with pymw.Master(interface) as master:
        assert "just now" in str(master.submit(abs, 1).exception(SOON))
