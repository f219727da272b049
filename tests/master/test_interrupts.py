"""Ctrl-C stops a program at any moment, once, and never leaves the master's bookkeeping half done."""

from __future__ import annotations

import contextlib
import os
import queue
import signal
import subprocess
import sys
import threading
import time
from collections import deque
from pathlib import Path
from types import BuiltinMethodType
from typing import Any

import pymw
import pytest
from pymw.system.interrupts import Condition, delayed

from tests.faults.plugin import Held
from tests.master.runs.threads import Threads
from tests.support.soak import rounds

ROOT = Path(__file__).parents[2]
TRIALS = rounds(8, 40)


@pytest.mark.soak
@pytest.mark.skipif(os.name == "nt", reason="it forks")
def test_ctrl_c_at_any_moment_stops_any_program(held: Held) -> None:
    command = [sys.executable, "-m", "tests.master.interrupted", "1", str(TRIALS)]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.stdout == "0\n", done.stderr
    held("programs that Ctrl-C has stopped", TRIALS)


def interrupt() -> None:
    signal.raise_signal(signal.SIGINT)


def test_a_delayed_block_is_finished_before_it_is_interrupted() -> None:
    steps = []
    with pytest.raises(KeyboardInterrupt):
        with delayed:
            with delayed:
                interrupt()
                steps.append("inner")
            steps.append("outer")
        steps.append("behind")
    assert steps == ["inner", "outer"]
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler


def test_ctrl_c_twice_interrupts_even_a_delayed_block() -> None:
    with pytest.raises(KeyboardInterrupt), delayed:
        interrupt()
        interrupt()
        raise AssertionError
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler


def test_ctrl_c_in_a_finalizer_reaches_the_program() -> None:
    class Left:
        def __del__(self) -> None:
            with delayed:
                delayed.finalizer()
                interrupt()
            time.sleep(0.1)  # or a busy computer lets other threads run here

    with pytest.raises(KeyboardInterrupt):
        left = Left()
        del left
        threading.Event().wait(30)


FIRST_TASK = """
import signal, sys, threading
import pymw

class Watch:
    @staticmethod
    def find_spec(name, path=None, target=None):
        is_main = threading.current_thread() is threading.main_thread()
        if is_main and signal.getsignal(signal.SIGINT) is signal.default_int_handler:
            print(name)

def large(size):
    return bytes(size)

signal.signal(signal.SIGINT, signal.default_int_handler)
with pymw.Master("multicore", 1) as master:
    sys.meta_path.insert(0, Watch)
    master.submit(large, 100_000).result()
    sys.meta_path.remove(Watch)
"""


def test_the_first_task_imports_nothing_while_ctrl_c_can_interrupt(tmp_path: Path) -> None:
    """Python drops a KeyboardInterrupt that comes when an import ends, and the program would go on."""
    program = tmp_path / "program.py"
    program.write_text(FIRST_TASK, encoding="utf-8")
    command = [sys.executable, str(program)]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, ""), done.stderr


def test_a_condition_uses_its_lock_s_own_enter() -> None:
    """A method in Python could be interrupted between taking the lock and its return."""
    condition = Condition()
    assert isinstance(condition.__enter__, BuiltinMethodType)
    assert isinstance(condition.__exit__, BuiltinMethodType)


def test_a_condition_wakes_its_waiter_after_an_interrupted_notification() -> None:
    class Interrupted(deque[Any]):
        def remove(self, waiter: Any) -> None:
            self.remove = super().remove
            raise KeyboardInterrupt

    condition, turns = Condition(), queue.SimpleQueue()
    condition._waiters = Interrupted()

    def wait_twice() -> None:
        with condition:
            for _ in range(2):
                turns.put(None)
                was_woken = condition.wait(30)
        turns.put(was_woken)

    threading.Thread(target=wait_twice).start()
    turns.get(timeout=60)
    with condition, pytest.raises(KeyboardInterrupt):
        condition.notify()
    turns.get(timeout=60)
    with condition:
        condition.notify()
    assert turns.get(timeout=60)


@pytest.mark.parametrize("error", [SystemExit, KeyboardInterrupt])
def test_a_callback_may_end_the_program_while_tasks_are_cancelled(error: type[BaseException]) -> None:
    def stop(task: object) -> None:
        raise error

    with pytest.raises(error), pymw.Master(Threads(1, 1)) as master:
        tasks = [master.submit(time.sleep, 0.01) for _ in range(5)]
        for task in tasks:
            task.add_done_callback(stop)
        tasks[-1].cancel()
    assert all(task.done() for task in tasks)


def test_a_master_continues_after_a_callback_has_raised_while_all_were_cancelled() -> None:
    def stop(task: object) -> None:
        raise SystemExit

    with pymw.Master("multicore", 1) as master:
        tasks = [master.submit(pow, 2, x) for x in range(5)]
        master.wait()
        tasks = [master.submit(time.sleep, 5) for _ in range(5)]
        for task in tasks:
            task.add_done_callback(stop)
        with contextlib.suppress(SystemExit):
            master.cancel()
        assert all(task.done() for task in tasks)
        assert master.wait(30)
        assert master.submit(pow, 2, 5).result(30) == 32
