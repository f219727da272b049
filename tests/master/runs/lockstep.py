"""Runs a master on `boinc` in one thread and under a fake clock, so that a night takes milliseconds.

All of the master's code runs, with the settings that we ship. But its threads are never started: the test
gives each its turns, and so does the program whenever it would block. So equal steps give equal histories.
"""

from __future__ import annotations

import code
import importlib
import itertools
import logging
import sys
import threading
from contextlib import suppress
from functools import partial
from pathlib import Path
from types import SimpleNamespace

import pymw
import pytest
from pymw.dispatching.loop_exits import last_uncaught
from pymw.system import interrupts, program_end, unread

from tests.master.runs.memory_project import MemoryProject

PROMISE = "you may now stop this program"
REUSES = "reuses the values"
WITHDRAWN = "has withdrawn"
draw = abs  # the project runs no function, and this one is quick to pack

_WITH_THREADS = (
    *("dispatching.dispatcher", "interfaces.boinc.interface", "runs.recorder", "runs.live_account"),
    "executor.pool_results",
)
_WITH_CLOCKS = (
    *("future", "runs.run", "runs.promise", "interfaces.job_table", "interfaces.boinc.interface"),
    *("interfaces.packing.packer", "interfaces.packing.advance", "interfaces.packing.calls_per_job"),
)
_MOST_WAITS = 500  # of one statement


class _Idle(BaseException):
    """A thread has nothing to do, which ends its turn."""


class _Event(threading.Event):
    """Gives others their turns while the program waits, and skips pauses."""

    def __init__(self):
        super().__init__()
        self._cond = interrupts.Condition()

    def wait(self, timeout=None):
        with self._cond:
            return self._cond.wait_for(self.is_set) if timeout is None else self.is_set()


class Clock:
    """Takes the place of the module time."""

    def __init__(self):
        self._now = 1000.0

    def monotonic(self):
        return self._now

    def time(self):
        self._now += 1e-6
        return self._now

    def sleep(self, seconds):
        self._now += seconds


class Lockstep(logging.Handler):
    """A project, a run, and one program at a time. Call `end` afterwards.

    Attributes:
        messages: What the programs have said.
        on_message: Is called at the very moment of each.
        interruption: Is raised when the program would block the next time.
    """

    def __init__(self, folder: Path) -> None:
        super().__init__(logging.WARNING)
        self.project, self.clock, self.run = MemoryProject(folder), Clock(), folder / "sweep"
        self.options = {"project": folder, "run": self.run, "environment": False, "progress": False}
        self.messages: list[str] = []
        self.on_message = lambda message: None
        self.interruption: type[BaseException] | None = None
        self.patch = pytest.MonkeyPatch()
        self._owners = {}  # of the threads, by their names
        self._waits = 0
        self._replace_threads_and_clocks()
        self.patch.setattr("pymw.interfaces.boinc.backends.open_backend", self.project.connect)
        self.patch.setattr(program_end, "_cleanups", set())
        self.patch.setattr(unread, "_unread", {})
        forget_uncaught()
        logging.getLogger("pymw").addHandler(self)

    def _replace_threads_and_clocks(self):
        wait, test_thread = threading.Condition.wait, threading.current_thread()

        def idle_thread(target, name, daemon):
            self._owners[name] = target.__self__
            return SimpleNamespace(start=lambda: None, is_alive=lambda: False, join=lambda *_: self.record())

        def wait_or_take_turns(condition, timeout=None):
            if threading.current_thread() is not test_thread:
                return wait(condition, timeout)
            return timeout != 0 and self._wait(condition)

        self.patch.setattr(interrupts.Condition, "wait", wait_or_take_turns)
        without_threads = SimpleNamespace(**vars(threading) | {"Event": _Event, "Thread": idle_thread})
        for name in _WITH_THREADS:
            self.patch.setattr(importlib.import_module(f"pymw.{name}"), "threading", without_threads)
        for name in _WITH_CLOCKS:
            self.patch.setattr(importlib.import_module(f"pymw.{name}"), "time", self.clock)
        # Neither addresses nor random names may decide an order.
        self.patch.setattr(pymw.Future, "__hash__", _hash_of_task)
        batches = (SimpleNamespace(hex=f"{number:012}") for number in itertools.count())
        self.patch.setattr(
            "pymw.interfaces.boinc.interface.uuid", SimpleNamespace(uuid4=partial(next, batches))
        )

    def end(self):
        self.kill()
        logging.getLogger("pymw").removeHandler(self)
        self.patch.undo()

    def emit(self, record):
        self.messages.append(record.getMessage())
        self.on_message(record.getMessage())

    def said(self, words: str) -> int:
        return sum(words in message for message in self.messages)

    # The program.

    @property
    def dispatcher(self):
        return self._owners["pymw dispatcher"]

    @property
    def is_running(self) -> bool:
        return bool(self._owners) and not self.dispatcher._closing

    def at_prompt(self, statement) -> BaseException | None:
        """Call a function as a statement at Python's prompt; return the exception that reaches it."""
        self._waits, before = 0, last_uncaught()
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(sys, "excepthook", lambda *_: None)
            code.InteractiveInterpreter({"statement": statement}).runsource("_ = statement()")
        error = None if last_uncaught() is before else last_uncaught()
        if error is not None and type(error) not in (KeyboardInterrupt, NameError):
            raise error
        return error

    def exit(self):
        """End the program as Python does, without having closed its master."""
        forget_uncaught()
        for cleanup in list(program_end._cleanups):
            cleanup()
        self.dispatcher.close()

    def kill(self):
        """End the program without another write or request."""
        if self._owners:
            self.dispatcher._store.close()
            self.dispatcher.forget()
        self._owners.clear()
        program_end._cleanups.clear()
        forget_uncaught()

    # The threads' turns.

    def record(self):
        recorder = self._owners.get("pymw recorder")
        if recorder and (recorder.error is None or recorder._closing):
            with suppress(_Idle):
                recorder._work()

    def turn(self):
        with suppress(_Idle):
            self.dispatcher._turn()

    def dispatch(self):
        with suppress(_Idle):
            for _ in range(_MOST_WAITS):
                self.dispatcher._turn()
            raise AssertionError("the dispatcher never rests")

    def collect(self):
        """Let the interface poll once, for so long that it also follows all jobs."""
        poll, polls = self.project.poll, itertools.count()

        def poll_once(seconds):
            if next(polls):
                raise _Idle
            self.clock.sleep(2.0)
            return poll(seconds)

        self.project.poll = poll_once
        try:
            with suppress(_Idle):
                self._owners["pymw boinc"]._collect()
        finally:
            del self.project.poll

    def tick(self):
        if self.is_running:
            self.dispatch()
            self.collect()
            self.record()

    def settle(self):
        """Let some minutes pass, in which no volunteer does anything."""
        for _ in range(5):
            self.tick()
            self.clock.sleep(60)

    def block(self):
        """Pass the time in which the program waits: a volunteer finishes the next job."""
        if self.interruption is not None:
            interruption, self.interruption = self.interruption, None
            raise interruption
        self._waits += 1
        assert self._waits < _MOST_WAITS, "the program waits forever"
        ended = dict(self.dispatcher.counts)
        self.tick()
        self.tick()
        if self.dispatcher.counts == ended:
            self.project.finish_next()

    def _wait(self, condition):
        recorder = self._owners["pymw recorder"]
        if condition in (recorder._change, self.dispatcher._change):
            raise _Idle
        if condition is recorder._written:
            self.record()
            return True
        waiter = threading.Lock()  # `notify` releases it
        waiter.acquire()
        condition._waiters.append(waiter)
        while waiter.locked():
            self.block()
        return True


def forget_uncaught():
    for name in ("last_value", "last_type", "last_traceback", "last_exc"):
        vars(sys).pop(name, None)


def _hash_of_task(task):
    is_under_fake_clock = task.submitted < 1e9
    return hash(task.submitted) if is_under_fake_clock else object.__hash__(task)
