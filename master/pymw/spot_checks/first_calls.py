"""Makes the first call of each function in a fork of the program, and keeps it until its task has ended.

A repetition lacks whatever its task lacks. Only the program itself can show that some state was not sent.
"""

from __future__ import annotations

import logging
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple

from pymw_packager.temporary_folder import TemporaryFolder

from pymw.dispatching.dispatcher import Settled
from pymw.interfaces.base import Task
from pymw.programs.bundles.several_calls import SeveralCalls
from pymw.programs.command import Command
from pymw.spot_checks import own_arguments, process, reasons, repeating, sampling, treatments
from pymw.spot_checks.reasons import UncheckedError
from pymw.spot_checks.sampling import Function, Sample
from pymw.system import interrupts
from pymw.tasks import ending

if TYPE_CHECKING:
    from pymw.spot_checks.program_fork import ProgramFork

log = logging.getLogger("pymw")

_MAX_RUNNING, _MAX_KEPT = 32, 256  # forks; another call of the function then gets the next chance
_NOTE_WAIT = 5.0  # seconds from a fork's start, until which the failure of its task waits for it
_END_TIMEOUT = 2.0  # seconds for all forks
_FAILURES = (ending.EXCEPTION, ending.UNLOADABLE, ending.DIED)  # those that a lack of state can cause
_WORKS_HERE = (
    "The first call of {function} works in your program, so its task probably lacks a file or some of the "
    "program's state, such as parsed flags. Pass that as an argument, or set it up inside the function"
)


class Submission(NamedTuple):
    """The arguments of a new task. For a chunk, `objects` has those that its first call has pickled."""

    args: tuple[Any, ...]
    kwargs: dict[str, Any]
    objects: tuple[Any, ...] | None


@dataclass
class FirstCall:
    """A call that a fork makes. It gets its sample when the task's value arrives."""

    function: Function
    fork: ProgramFork
    sample: Sample | None = None


class FirstCalls:
    """The first calls of one master. Any thread may use it.

    Attributes:
        reasons: Why a function has not been compared with the program; "" if it has.
    """

    def __init__(self, lock: threading.RLock, on_end: Callable[[], None]) -> None:
        """`lock` guards the attributes. Another thread calls `on_end` when a fork has ended."""
        self.reasons: dict[Function, str] = {}
        self._lock, self._on_end = lock, on_end
        self._chosen: dict[str, set[object]] = {}  # the functions that get no further fork: codes by names
        self._of_tasks: dict[Task, FirstCall] = {}  # until the task has ended
        self._sampled: list[FirstCall] = []
        self._forks: list[ProgramFork] = []  # at least the running ones
        self._folder = TemporaryFolder()
        self._is_stopped = False

    def is_chosen(self, function: Function) -> bool:
        """Return whether it is decided which call of a function is its first."""
        codes = self._chosen.get(function.name, set())
        # A chunk of joblib knows its function only by name.
        return bool(codes) and (function.code is None or None in codes or function.code in codes)

    def begin(self, task: Task, function: Function, form: str, submission: Submission) -> None:
        """Make the call of a task that is about to be queued, unless the function has had its first call."""
        with self._lock:
            if self._is_stopped or self.is_chosen(function):
                return
            self._forks = [fork for fork in self._forks if not fork.ended.is_set()]
            if len(self._forks) >= _MAX_RUNNING or len(self._of_tasks) + len(self._sampled) >= _MAX_KEPT:
                self.reasons[function] = "too many functions were submitted at once"
                return
            self._chosen.setdefault(function.name, set()).add(function.code)
            self.reasons[function] = reasons.STOPPED
        try:
            self._start(task, function, _first_call(task, form, submission))
        except UncheckedError as error:
            self.abandon(task, str(error))
            self.reasons[function] = str(error)
        except Exception:  # such as a lack of memory or of processes
            log.info("the program could not be forked for a spot check", exc_info=True)
            self.abandon(task, reasons.NO_FORK)
            self.reasons[function] = reasons.NO_FORK

    def _start(self, task: Task, function: Function, call: Callable[[], object]) -> None:
        """Raises UncheckedError, OSError."""
        if sys.platform != "linux" or not interrupts.import_module("pymw.spot_checks.forking").is_possible():
            raise UncheckedError("that needs Linux with glibc 2.34 or newer, and a Python with a GIL")
        program_fork = interrupts.import_module("pymw.spot_checks.program_fork")
        with interrupts.delayed:
            with self._lock:
                slot = repeating.new_slot(self._folder)
            fork = program_fork.ProgramFork(slot, sampling.longest_time_limit(task))
            try:
                fork.start(call, self._on_end)
            except BaseException:
                fork.discard()
                raise
            with self._lock:
                self._forks.append(fork)
                self._of_tasks[task] = FirstCall(function, fork)
                if self._is_stopped:
                    self.abandon(task, reasons.STOPPED)
        # A map may submit its first call long after it has read the variables, and other threads run, too.
        if not task.work.matches_program():
            raise UncheckedError(reasons.MOVED_ON)

    def has(self, task: Task) -> bool:
        """Return whether a fork has made this task's first call, and waits for its end."""
        return task in self._of_tasks

    def abandon(self, task: Task, reason: str) -> None:
        """End the fork of a task, if it has one."""
        if not self.has(task):  # as for nearly all
            return
        with self._lock:
            call = self._of_tasks.pop(task, None)
            if call is None:
                return
            self.reasons[call.function] = reason
        call.fork.discard()

    def explain_failure(self, ended: Settled, form: str) -> None:
        """If a first call has failed in its task, end its fork, and say whether it has worked there."""
        task, value, error, end = ended
        call = self._of_tasks.get(task)
        if call is None or (error is None and 0 in sampling.values_in(form, value)):
            return
        reason = "its first call has failed"
        if error is None or end.status in _FAILURES:
            # On this computer, the task may well be quicker than the fork's guard.
            call.fork.ended.wait(call.fork.began + _NOTE_WAIT - time.monotonic())
            if call.fork.ended.is_set() and repeating.has_worked(call.fork.slot):
                reason += ", although it works in the program"
                note = _WORKS_HERE.format(function=call.function.name)
                replace(end, advice=note).advise(error)
                end.advice = f"{end.advice}\n{note}".strip()  # for the exceptions of a chunk
        self.abandon(task, reason)

    def add_sample(self, task: Task, sample: Sample) -> None:
        """Take the value of a task that has a fork. Call it with the lock held."""
        call = self._of_tasks.pop(task)
        call.sample, call.fork.time_limit = sample, sample.time_limit_of_fork
        self._sampled.append(call)

    def is_awaited(self) -> bool:
        """Return whether the value of a first call has arrived, and is not compared yet."""
        return bool(self._sampled)

    def due(self) -> FirstCall | None:
        """Return a call that has ended both in its task and in its fork. Call it with the lock held."""
        return next((call for call in self._sampled if call.fork.ended.is_set()), None)

    def take(self) -> FirstCall | None:
        """Remove and return the call that is due. The caller discards its fork."""
        call = self.due()
        if call is not None:
            self._sampled.remove(call)
        return call

    def stop(self) -> None:
        """End all forks without waiting, and begin no other."""
        with self._lock:
            self._is_stopped = True
            calls = [*self._of_tasks.values(), *self._sampled]
            self._of_tasks.clear()
            self._sampled.clear()
        for call in calls:
            call.fork.discard()

    def close(self) -> None:
        """After `stop`: wait for the forks, and remove the temporary files."""
        end = time.monotonic() + _END_TIMEOUT
        for fork in list(self._forks):
            fork.ended.wait(end - time.monotonic())
        with self._lock:
            self._folder.remove()


def _first_call(task: Task, form: str, submission: Submission) -> Callable[[], object]:
    """Return what makes a task's first call, with a value in the task's form. Raises UncheckedError."""
    called = task.work.function
    args, kwargs, objects = submission
    if isinstance(called, Command) or task.options.portable:
        raise UncheckedError(reasons.STATELESS)
    if reason := treatments.refusal(treatments.FORK, task.options):
        raise UncheckedError(reason)
    if isinstance(called, SeveralCalls):
        first_args = own_arguments.restored(task, args[0][0], objects)
        return lambda: ([called.function(*first_args)], {})
    if form == process.BATCH:
        return partial(_first_of_batch, called, args[0])
    return partial(called, *args, **kwargs)


def _first_of_batch(called: Callable[[Any], object], batch: Any) -> object:
    batch.items = batch.items[:1]  # only in the fork
    return called(batch)
