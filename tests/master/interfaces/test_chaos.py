"""Whatever happens to worker processes, at whatever moment: each task ends, as it has to, and in time."""

import os
import random
import signal
import threading
import time
from concurrent.futures import CancelledError, wait
from contextlib import suppress

import pymw
import pytest
from pymw import errors
from pymw.interfaces.multicore import MulticoreInterface
from pymw.interfaces.multicore.worker_pool import WorkerPool

from tests.master.interfaces.tasks import SOON, die_if
from tests.support.soak import more, rounds

pytestmark = pytest.mark.slow

TIMEOUT = 4 * SOON


def act(kind, number):
    if kind == "dies":
        os._exit(3)
    if kind == "long":
        time.sleep(0.12)
    if kind == "late":
        time.sleep(600)
    return bytes(number) if kind == "large" else number


def check(kind, number, future):
    """Whether a task that was not cancelled ended as it had to."""
    error = future.exception()
    if kind == "dies":
        assert isinstance(error, errors.WorkerDied), repr(error)
    elif kind == "late":
        assert isinstance(error, errors.TimeLimitExceeded), repr(error)
    else:
        assert error is None, repr(error)
        assert future.result() == (bytes(number) if kind == "large" else number)


@pytest.mark.soak
@pytest.mark.parametrize("workers", [3, *more(1)])
@pytest.mark.parametrize("seed", range(rounds(1, 20)))
def test_each_task_ends_with_its_expected_outcome(workers, seed):
    chance = random.Random(seed)
    kinds = ["quick"] * 60 + ["dies", "long", "large", "late", "cancelled", "cancelled long", "fresh"]
    futures = []
    with pymw.Master(MulticoreInterface(workers)) as master:
        limited, fresh = master.options(timeout=0.3), master.options(fresh=True)
        for _ in range(200):
            kind, number = chance.choice(kinds), chance.randrange(2_000_000)
            place = {"late": limited, "fresh": fresh}.get(kind, master)
            futures.append((kind, number, place.submit(act, kind.removeprefix("cancelled "), number)))
            if "cancelled" in kind:
                threading.Timer(chance.random() * 0.3, futures[-1][2].cancel).start()
            if chance.random() < 0.02:
                time.sleep(chance.random() * 0.2)
        late = [future for *_, future in futures if future not in wait([future], 0).done]
        assert not wait(late, TIMEOUT).not_done
    for kind, number, future in futures:
        if "cancelled" not in kind:
            check(kind, number, future)
        elif not future.cancelled():
            assert future.result() == number


@pytest.mark.soak
def test_processes_that_are_killed_from_outside_cost_one_task_each():
    count = rounds(1200, 5000)
    with pymw.Master(MulticoreInterface(2), retries=50) as master:
        futures = [
            master.submit(act, "long" if number % 50 == 0 else "quick", number) for number in range(count)
        ]
        for future in futures[:: rounds(300, 100)]:
            wait([future], TIMEOUT)  # so that tasks make progress however slowly processes start
            for pid in master.status()["interface"]["processes"]:
                with suppress(ProcessLookupError):
                    os.kill(pid, signal.SIGKILL)
        assert not wait(futures, TIMEOUT).not_done
        assert [future.result() for future in futures] == list(range(count))


def test_a_death_that_is_noticed_late(monkeypatch):
    """This once took all memory: tasks were sent again and again to a process that was dead."""
    died = WorkerPool.take_death
    has_died = threading.Event()

    def late(self, *arguments):
        has_died.set()
        time.sleep(0.3)
        return died(self, *arguments)

    monkeypatch.setattr(WorkerPool, "take_death", late)
    with pymw.Master(MulticoreInterface(1)) as master:
        for number in range(300):
            master.submit(die_if, False, number).result(SOON)
        guilty = master.submit(die_if, True, 0)
        assert has_died.wait(SOON)
        others = [master.submit(die_if, False, number) for number in range(50)]
        assert [future.result(SOON) for future in others] == list(range(50))
        assert isinstance(guilty.exception(SOON), errors.WorkerDied)


@pytest.mark.parametrize("pause", [0.01, *more(0, 0.001, 0.1, 0.3)])
def test_cancelling_everything_at_any_moment(pause):
    with pymw.Master(MulticoreInterface(2)) as master:
        futures = [master.submit(act, "quick", number) for number in range(rounds(600, 2000))]
        time.sleep(pause)
        master.cancel()
        assert not wait(futures, TIMEOUT).not_done
        for number, future in enumerate(futures):
            with suppress(CancelledError):
                assert future.result() == number
        assert master.submit(act, "quick", 5).result(SOON) == 5
