"""A task, and the promise of its value: a concurrent.futures.Future that knows more and weighs less.

A stock Future takes 1.3 KB, nearly all of it for a lock, a condition and two lists that most futures never
use. Here they are created when they are first used, so that a million waiting tasks fit into memory.
"""

from __future__ import annotations

import concurrent.futures
import logging
import os
import sys
import threading
import time
from collections.abc import Callable, Container, Mapping
from concurrent.futures import CancelledError
from dataclasses import replace
from enum import Enum, auto
from functools import partial
from pathlib import Path
from types import FrameType
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar

from pymw_worker import text
from pymw_worker.task_api import reports

from pymw.errors import NotFinished
from pymw.system import doubts, interrupts, thread_state, thread_warnings, unmuted, unread
from pymw.tasks import checks, ending
from pymw.tasks.ending import Ending

if TYPE_CHECKING:
    from pymw.programs.code_bundle import CodeBundle
    from pymw.programs.user_function import UserFunction
    from pymw.tasks.options import Options


T = TypeVar("T")

_callback_log = logging.getLogger("concurrent.futures")
_CALLBACK_FAILED = "exception calling callback"

PENDING, RUNNING, FINISHED = "PENDING", "RUNNING", "FINISHED"
CANCELLED = "CANCELLED_AND_NOTIFIED"  # concurrent.futures' name for "cancelled, and all who wait know it"

# One lock for all futures guards their states and the creation of their conditions. Never wait while holding
# it, and take a future's condition first.
_making = threading.Lock()
_nothing = Ending(ending.LOST)
_OPEN = (PENDING, RUNNING)


class Chunk(NamedTuple):
    """The name of a function, and the number of its calls that one task of a map makes."""

    function: str
    calls: int


class Future(concurrent.futures.Future[T]):
    """The result of a task that was submitted to a Master, once there is one.

    Works with concurrent.futures' wait and as_completed.

    Attributes:
        work: The function, as it was given.
        bundle: The code bundle that is sent to workers; None if the interface calls the function itself.
        call: The pickled arguments, or the pair (args, kwargs) if nothing is sent; None after the end.
        options: The task's options, such as its time limit.
        key: 16 bytes that identify the task in its run; None outside a run.
        record: The run's record of the task; None outside a run.
        checkpoints: With the option shared_disk, the name of the directory with its checkpoints.
        submitted: Unix time of submission.
        started: Unix time at which a worker began with the last attempt; None before.
        attempts: How often the task was given to the interface.
        repairs: How many of these attempts lacked a package that PyMW then added. They cost no retry.
        worker: The worker that has the task, as the interface names it.
        end: How the task ended; an empty Ending before.
        carried: For each parcel of the call, the SHA-256 of its files by their names.
        skipped: With `files=True`, the entries of listed folders that the call does nothing with.
        file_digests: The SHA-256 of the files that its call names, as dictionaries by their names.
        originals: In a run, the pymw.files.originals.Originals of the files that the task reads in place.
        variables: For source, the environment variables of its submit, or of its map's first call.
        writes: With files=True, the places in which the call says that it writes; otherwise None.
    """

    is_of_original = False
    """Whether it comes from `submit_task`, whose functions may import the volunteer's own packages."""

    __slots__ = (
        "__made_callbacks",
        "__made_condition",
        "__made_waiters",
        "_exception",
        "_reports",
        "_result",
        "_state",
        "attempts",
        "bundle",
        "call",
        "carried",
        "checkpoints",
        "chunk",
        "end",
        "file_digests",
        "key",
        "options",
        "originals",
        "owner",
        "record",
        "skipped",
        "started",
        "submitted",
        "variables",
        "work",
        "worker",
        "writes",
    )

    repairs = 0  # few tasks have any, and a slot would enlarge all
    # Whether volunteers may run it under any Python, although its program has not asked for that.
    _has_unchosen_python = False
    _is_script = False  # whether it runs a script of the original PyMW, which is like a command

    def __init__(
        self, work: UserFunction, bundle: CodeBundle | None, call: Any, options: Options, owner: Owner
    ) -> None:
        self._state = PENDING
        self._result = None
        self._exception = None
        self.__made_condition: threading.Condition | None = None
        self.__made_waiters: list[Any] | None = None
        self.__made_callbacks: list[Callable[[Future[T]], object]] | None = None
        self.work = work
        self.bundle = bundle
        self.call = call
        self.options = options
        self.owner = owner
        self.variables: Mapping[str, str] | None = None
        self.key: bytes | None = None
        self.record: Any = None
        self.checkpoints = ""
        self.chunk: Chunk | None = None
        self.submitted = time.time()
        self.started: float | None = None
        self.attempts = 0
        self.worker: Any = None
        self.end = _nothing
        self.carried: tuple[Mapping[str, str], ...] = ()
        self.originals: tuple[Any, ...] = ()
        self.file_digests: tuple[dict[str, str], ...] = ()
        self.writes: Any = None
        self.skipped: Container[str] = ()
        self._reports: Reports | None = None

    # The base class finds these instead of its attributes.

    if not TYPE_CHECKING:  # where they are attributes that can be assigned

        @property
        def _condition(self) -> threading.Condition:
            condition = self.__made_condition
            if condition is None:
                with _making:
                    condition = self.__made_condition
                    if condition is None:
                        condition = self.__made_condition = interrupts.Condition()
            return condition

        @property
        def _waiters(self) -> list[Any]:
            if self.__made_waiters is None:
                self.__made_waiters = []
            return self.__made_waiters

        @property
        def _done_callbacks(self) -> list[Callable[[Future[T]], object]]:
            if self.__made_callbacks is None:
                self.__made_callbacks = []
            return self.__made_callbacks

    # The state of the task.

    @property
    def stdout(self) -> str:
        """The end of what the task has printed; "" until it has ended, except with live_output."""
        return self.end.stdout or self._live_output()[0]

    @property
    def stderr(self) -> str:
        """The end of the task's output to stderr, as for stdout."""
        return self.end.stderr or self._live_output()[1]

    def _live_output(self) -> tuple[str, str]:
        is_wanted = self._state == RUNNING and self.options.live_output
        return self.owner.output(self) if is_wanted else ("", "")

    @property
    def log(self) -> dict[str, str]:
        """Facts from the worker: python, platform, elapsed, cpu and so on (docs/contributors/formats.md)."""
        return self.end.log

    @property
    def traceback(self) -> str:
        """The worker's traceback; "" without an exception."""
        return self.end.traceback

    @property
    def files(self) -> dict[str, Path]:
        """Paths of the output files (the option outputs) by their names in the task.

        They belong to the program, which may move or remove them. {} until the task has ended.
        """
        return dict(self.end.files or {})

    @property
    def state(self) -> str:
        """The task's state: "finished", "failed", "cancelled", "running" or "waiting".

        The last two are followed by a colon and the reason, if the interface knows it. A task that a
        volunteer's computer downloads or has queued is still waiting, although `running()` is true.
        """
        if self._state == CANCELLED:
            return "cancelled"
        if self._state == FINISHED:
            return "finished" if self._exception is None else "failed"
        is_running, reason = self.owner.where(self)
        return ("running" if is_running else "waiting") + (reason and f": {reason}")

    @property
    def progress(self) -> float:
        """The finished part of the task, from 0 to 1, if it reports that (pymw_worker.progress)."""
        if self._state == FINISHED:
            return 1.0
        return self.owner.progress(self) if self._state == RUNNING else 0.0

    @property
    def reports(self) -> list[Any]:
        """The values that the task has reported so far, in order (pymw_worker.report).

        Each arrives once, even if the task repeats steps or runs on several computers. A task that dies on a
        volunteer's computer loses its last ones. A run does not save those of tasks that have ended.
        """
        with _making:
            if self._reports is None or self._reports.attempt != self.attempts:
                self._reports = Reports(self.attempts)
        return self.owner.reports(self, self._reports)

    @property
    def finished(self) -> float | None:
        """The unix time at which this program learned of the task's end; None before."""
        return self.end.finished

    @property
    def total_time(self) -> float | None:
        """Seconds from submission to the end; None before the end."""
        return None if self.finished is None else max(0.0, self.finished - self.submitted)

    @property
    def execution_time(self) -> float | None:
        """Seconds from its (last) start to the end; None before the end, or if it never started."""
        if self.finished is None or self.started is None:
            return None
        return max(0.0, self.finished - self.started)

    def running(self) -> bool:
        """Return whether a worker has the task, unless it is known to wait behind others of its group."""
        return self._state == RUNNING and not self.owner.is_behind(self)

    def done(self) -> bool:
        """Return whether the task has ended, was cancelled, or failed."""
        return self._state in (FINISHED, CANCELLED)

    def cancelled(self) -> bool:
        """Return whether the task was cancelled."""
        return self._state == CANCELLED

    def add_done_callback(self, fn: Callable[[Future[T]], object]) -> None:
        """Call fn(future) when the task has ended, in whatever thread that is; now, if it has.

        As in asyncio, it has the present context variables, such as the precision of `decimal`.
        """
        if not self._postpone(thread_state.with_context(fn)):
            self._run_callback(fn)

    def _postpone(self, callback: Callable[[Future[T]], object]) -> bool:
        """Keep a callback for the task's end; return False if it has ended."""
        with _making:
            if self._state in (FINISHED, CANCELLED):
                return False
            self._done_callbacks.append(callback)  # type: ignore[attr-defined]
        return True

    def _run_callback(self, callback: Callable[[Future[T]], object]) -> None:
        """Call it, and log its Exception as concurrent.futures does."""
        try:
            callback(self)
        except Exception as error:
            log_it = partial(_callback_log.error, f"{_CALLBACK_FAILED} for %r", self, exc_info=error)
            if error is self._exception and unread.is_ours(error):
                # `result` has counted it as read, but only a log that may be muted has it.
                thread_warnings.give(partial(unmuted.show, _CALLBACK_FAILED, log_it, error))
            else:
                log_it()

    def result(self, timeout: float | None = None) -> T:
        """Return the value of the function; wait for it, at most `timeout` seconds (None: forever).

        Raises NotFinished, a TimeoutError, if it is not there by then; CancelledError; the exception that the
        function raised; a TaskError (pymw.errors) if the worker could not do its part.
        """
        if self._state == FINISHED and self._exception is None:
            return self._result  # type: ignore[return-value]
        try:
            self.exception(timeout)  # waits; only there can a timeout be told from a task's own TimeoutError
            return super().result()
        except BaseException as error:
            self.owner.note_exception(error)
            raise

    def exception(self, timeout: float | None = None) -> BaseException | None:
        """Wait like `result`, and return the exception that it would raise; None if there is a value."""
        if self._state != FINISHED:
            try:
                super().exception(checks.waiting_time("timeout", timeout))
            except TimeoutError:
                raise NotFinished(f"the task has not ended after {timeout:g} s") from None
        if self._exception is not None:
            unread.note_read(self._exception)
        return self._exception

    def cancel(self) -> bool:
        """Stop the task, even while it runs; returns False if it has ended already."""
        return self._cancel(_OPEN)

    def _cancel(self, states: tuple[str, ...]) -> bool:
        """Do what the caller of `cancel` asks for, if the task is in one of these states."""
        # asyncio cancels whatever it no longer awaits, and does not say whether Ctrl-C was the reason.
        is_asyncio = self.owner.is_promised(self) and _is_in_asyncio(sys._getframe(1).f_back)
        if is_asyncio and self._state in states:
            self.owner.mark(self)
            return False
        return self.stop(states)

    def stop(self, states: tuple[str, ...] = _OPEN) -> bool:
        """Cancel the task if it is in one of these states; returns whether it is cancelled now."""
        is_new = False
        try:
            with interrupts.delayed:  # or it would be cancelled, but count as open for ever
                is_new = self._end(CANCELLED, None, None, Ending(ending.LOST, finished=time.time()), states)
                if is_new:
                    self.owner.note_cancelled(self)
        finally:
            if is_new:
                self._call_back()
        unread.dismiss(self._exception)
        return self._state == CANCELLED

    # For the code that runs the task.

    def cancel_soon(self, waits: bool = False) -> None:
        """Cancel the task now or later. Unless it `waits`, a project hears of many tasks together."""
        self.cancel()

    @property
    def attempt(self) -> Attempt:
        """The attempt that the interface has now, or had last."""
        return Attempt(self, self.attempts)

    def run(self, worker: Any = None) -> bool:
        """Mark the task as running on a worker; return False if it has ended already."""
        with _making:
            if self._state not in (PENDING, RUNNING):
                return False
            self._state = RUNNING
        self.worker = worker
        self.started = time.time()
        return True

    def wait_again(self) -> bool:
        """Mark the task as waiting for another attempt; return False if it has ended already."""
        with _making:
            if self._state not in (PENDING, RUNNING):
                return False
            self._state = PENDING
        self.worker = None  # otherwise the interface would pin the next attempt to this worker
        return True

    def settle(self, value: T | None, error: BaseException | None, end: Ending) -> bool:
        """Set the value or exception, and wake all waiters; return False if the task has ended already."""
        if error is not None and not self.done():
            self.owner.note_failure(self, error, end)
        if not self._end(FINISHED, value, error, end):
            return False
        self._call_back()
        return True

    def _end(
        self,
        state: str,
        value: T | None,
        error: BaseException | None,
        end: Ending,
        states: tuple[str, ...] = _OPEN,
    ) -> bool:
        """Set the outcome and wake all waiting threads; return False if the task is in none of `states`."""
        with _making:
            condition = self.__made_condition
            if condition is None:  # no thread waits, and none can begin to while we hold the lock
                return self._put(state, value, error, end, states)
        # concurrent.futures.wait reads the state and adds its waiter under the condition: if the state
        # changed outside it, a waiter could count this task twice.
        with condition:
            with _making:
                if not self._put(state, value, error, end, states):
                    return False
            for waiter in self._waiters:
                tell = waiter.add_result if error is None else waiter.add_exception
                (waiter.add_cancelled if state == CANCELLED else tell)(self)
            condition.notify_all()
        return True

    def _call_back(self) -> None:
        """Run the callbacks. Their Exceptions are logged, but KeyboardInterrupt and the like propagate."""
        try:
            for callback in self.__made_callbacks or ():
                self._run_callback(callback)
        finally:
            self.__made_callbacks = None  # they may refer to the future, and would keep it in memory
            if self._exception is None:
                self.end.data = None  # the value is there

    def _put(
        self,
        state: str,
        value: T | None,
        error: BaseException | None,
        end: Ending,
        states: tuple[str, ...],
    ) -> bool:
        if self._state not in states:
            return False
        self._result, self._exception, self.end = value, error, end
        self._state = state
        self.call = None  # arguments may be large
        # Not on cancelling: an interface may be handing the task over just now.
        if state != CANCELLED:
            self.variables = None
            if self.bundle is not None and self.bundle.without_arguments:
                self.bundle = self.bundle.without_arguments
        return True


class Attempt(NamedTuple):
    """One try to run a task. An attempt that was given up may still be running beside the next one.

    Attributes:
        number: 1 for the task's first attempt.
    """

    task: Future[Any]
    number: int

    def report(self, end: Ending) -> tuple[Future[Any], Ending]:
        """Return the pair for Listener.ended, which can end this attempt and no later one."""
        return self.task, replace(end, attempt=self.number)


def peek_error(future: concurrent.futures.Future[Any]) -> BaseException | None:
    """Return `exception()` of a future that has ended, without counting it as read by the program."""
    error = future._exception
    return future.exception() if error is None else error


def _is_in_asyncio(frame: FrameType | None) -> bool:
    """Return whether this is the code with which asyncio wraps a future."""
    return frame is not None and frame.f_globals.get("__name__") == "asyncio.futures"


def _renew_lock() -> None:
    """Replace the lock in a fork: another thread of the parent may have held it."""
    global _making  # noqa: PLW0603
    _making = threading.Lock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_renew_lock)


class Recall(Enum):
    """When a task is cancelled that a computer may have."""

    SOON = auto()  # as soon as it is certain never to begin
    NOW_OR_SOON = auto()  # the same, and the project is asked at once
    NOW_OR_NEVER = auto()  # only if the project's answer makes that certain


class Owner:
    """The methods that a future needs from its dispatcher.

    Attributes:
        shows_output: Whether the program shows a task's output when the task ends.
    """

    shows_output = False

    def note_cancelled(self, task: Future[Any]) -> None:
        """Stop working on a task that was cancelled."""

    def note_repeated(self, task: Future[Any]) -> None:
        """Note that other tasks make the calls for which a finished chunk has no value."""

    def recall(self, task: Future[Any], when: Recall) -> bool:
        """Cancel a task if it is certain never to begin; return False if no project can tell that."""
        return False

    def is_behind(self, task: Future[Any]) -> bool:
        """Return whether a task's worker is still busy with an earlier call of the same job."""
        return False

    def note_failure(self, task: Future[Any], error: BaseException, end: Ending) -> None:
        """Note the error that a task is about to get."""

    def is_promised(self, task: Future[Any]) -> bool:
        """Return whether only the user may cancel a task, because its project was to finish it."""
        return False

    def overtakes(self, task: Future[Any]) -> bool:
        """Return whether a task must go before earlier ones, because the program had left their loop."""
        return False

    def note_exception(self, error: BaseException) -> None:
        """Note that an exception passes through PyMW on its way to the program."""

    def mark(self, task: Future[Any]) -> None:
        """Treat a promised task like the call of a loop that the program has left."""

    def progress(self, task: Future[Any]) -> float:
        """Return how much of a running task is done, 0 to 1."""
        return 0.0

    def where(self, task: Future[Any]) -> tuple[bool, str]:
        """Return whether an unfinished task is being computed, and where or why not; "" if unknown."""
        return task.running(), ""

    def output(self, task: Future[Any]) -> tuple[str, str]:
        """Return the end of what a running task has written to stdout and stderr."""
        return "", ""

    def reports(self, task: Future[Any], known: Reports) -> list[Any]:
        """Return a task's reports, reusing those that are `known`."""
        return []

    def reader(self, end: Ending) -> Callable[[bytes], Any]:
        """Return the function that reads the pickles of a task's ending, also those inside its value."""
        raise NotImplementedError

    def place(self, task: Future[Any]) -> Path:
        """Return a folder for an attempt at a task with the option outputs.

        Its output files must be in `files` there when the interface reports its end.
        """
        raise NotImplementedError


class Reports:
    """The known reports of an attempt at a task. Any thread may use it."""

    def __init__(self, attempt: int = 1) -> None:
        self.attempt = attempt
        self._lock = threading.Lock()
        self._values: list[Any] = []
        self._last = 0  # number of the last report that was read
        self._is_complete = False

    def more(self, records: bytes, read: Callable[[bytes], Any]) -> list[Any]:
        """Add the new reports in `records` (pymw_worker/task_api/reports.py), and return all values."""
        with self._lock:
            if records and not self._is_complete:
                for number, data in reports.unpack(records, self._last):
                    self._last = number
                    self._add(data, read)
            return list(self._values)

    def all(self, records: bytes, read: Callable[[bytes], Any]) -> list[Any]:
        """Return the values of these reports, which are all reports of an ended task."""
        with self._lock:
            if not self._is_complete:
                self._values, self._last = [], 0
        self.more(records, read)
        with self._lock:
            self._is_complete = True
            return list(self._values)

    def _add(self, data: bytes, read: Callable[[bytes], Any]) -> None:
        """Add a value. An unreadable one is skipped: a stranger may have sent it."""
        try:
            self._values.append(read(data))
        except Exception as error:
            doubts.log(f"skipped an unreadable report of a task: {text.message_of(error)}")


__all__ = ["Attempt", "CancelledError", "Future", "Owner"]
