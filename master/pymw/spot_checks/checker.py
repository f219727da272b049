"""The thread that checks one master's samples, and its end."""

from __future__ import annotations

import logging
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

from pymw_packager.warn_once import WarnOnce

from pymw.dispatching.dispatcher import Dispatcher, Settled
from pymw.errors import RunError
from pymw.interfaces.base import Interface, Task
from pymw.programs.user_function import PackedCall, UserFunction
from pymw.runs.store import SPOT_CHECKS
from pymw.spot_checks import reasons
from pymw.spot_checks.first_calls import FirstCall, FirstCalls, Submission
from pymw.spot_checks.judge import Judge
from pymw.spot_checks.own_arguments import KeptObjects
from pymw.spot_checks.reasons import UncheckedError
from pymw.spot_checks.repeating import Repeater
from pymw.spot_checks.report import FINAL_REASONS, Report
from pymw.spot_checks.sampling import Rank, Sample, Sampler
from pymw.system import doubts, interrupts

log = logging.getLogger("pymw")

_QUIET_WAIT = 3.0  # seconds for which closing waits without a word, and also for unchecked computers
_END_TIMEOUT = 2.0  # seconds for the thread to remove its files

_Pack = Callable[[tuple[Any, ...]], PackedCall]


class Checker:
    """Checks some of a dispatcher's values. Any thread may use it."""

    def __init__(self, share: float, interface: Interface, dispatcher: Dispatcher) -> None:
        """Start the thread. `share` is the largest part of the values that it checks after the first ones."""
        self._dispatcher = dispatcher
        self._sampler = Sampler(share, "an unnamed platform" if interface.on_volunteers else "generic")
        self._repeater = Repeater()
        self._warnings = WarnOnce()
        self._lock = threading.RLock()
        self._change = interrupts.Condition(self._lock)
        self._first_calls = FirstCalls(self._lock, self._wake)
        self._kept_objects = KeptObjects()
        self._report = Report(self._sampler, self._first_calls)
        self._judge = Judge(interface, dispatcher, self._repeater, self._report, self._lock)
        self._running: Rank | None = None
        self._is_stopped = self._has_reported = False
        self._thread = threading.Thread(target=self._work, name="pymw spot checks", daemon=True)
        self._thread.start()

    def note_submission(self, task: Task, args: tuple[Any, ...]) -> None:
        """Note a task that the program is about to submit."""
        with self._lock:
            self._sampler.note_submission(task, args)

    def keeping_objects(self, work: UserFunction, pack: _Pack) -> _Pack:
        """Return what packs calls for a chunk, so that a fork can make the first one with its own objects."""
        with self._lock:
            function, _ = self._sampler.identity(work)

        def pack_and_keep(args: tuple[Any, ...]) -> PackedCall:
            call = pack(args)
            if not self._first_calls.is_chosen(function):
                self._kept_objects.add(call, args)
            return call

        return pack_and_keep

    def ask_program(self, task: Task, args: tuple[Any, ...], kwargs: dict[str, Any]) -> None:
        """Make the call of a task that is about to be queued in a fork, if it is its function's first."""
        with self._lock:
            function, form = self._sampler.identity_of_task(task)
        objects = self._kept_objects.take(task, args)
        if not self._first_calls.is_chosen(function) and not self._dispatcher.has_saved(task):
            self._first_calls.begin(task, function, form, Submission(args, kwargs, objects))

    def note_cancelled(self, task: Task) -> None:
        """End the fork of a task that will not end with a value."""
        self._first_calls.abandon(task, "its first call was cancelled")

    def offer(self, settled: list[Settled]) -> None:
        """Look at tasks that have ended, before the program gets their values."""
        forked = [ended for ended in settled if self._first_calls.has(ended[0])]
        try:
            for ended in forked:
                with self._lock:
                    _, form = self._sampler.identity(ended[0].work)
                self._first_calls.explain_failure(ended, form)
            with self._lock:
                self._keep_samples(settled, [task for task, *_ in forked])
        except Exception:  # as for a task that is cancelled just now; the values must still arrive
            log.info("a value could not be kept for a spot check", exc_info=True)
        for task, *_ in forked:  # those without a sample
            self._first_calls.abandon(task, reasons.STOPPED)

    def _keep_samples(self, settled: list[Settled], forked: list[Task]) -> None:
        if self._is_stopped:
            return
        for task, sample in self._sampler.offer(settled, forked).items():
            if self._first_calls.has(task):
                self._first_calls.add_sample(task, sample)
        if self._running is None and self._has_work():
            self._change.notify_all()

    def _has_work(self) -> bool:
        return self._first_calls.due() is not None or self._sampler.due() is not None

    def _wake(self) -> None:
        with self._lock:
            self._change.notify_all()

    def stop(self) -> None:
        """End the running check, and begin no other."""
        with self._lock:
            self._is_stopped = True
            self._sampler.clear()
            self._change.notify_all()
        self._repeater.stop()
        self._first_calls.stop()

    def close(self) -> None:
        """Wait for the first checks, unless an exception is on its way; then report. May be called twice."""
        has_crashed = hasattr(sys, "last_type") and not hasattr(sys, "ps1")  # a prompt survives exceptions
        try:
            self._repeater.stop_optional()
            if (
                sys.exc_info()[1] is None
                and not has_crashed
                and not self._wait(Rank.NEW_COMPUTER, _QUIET_WAIT)
            ):
                if not self._wait(Rank.FIRST, 0):
                    self._warnings.warn(
                        "waiting for the first spot check of each function and platform: Ctrl-C skips that",
                        show=doubts.log,
                    )
                self._wait(Rank.FIRST, None)  # each check has a time limit
        finally:
            self.stop()
            self._thread.join(_END_TIMEOUT)
            self._judge.report_unconfirmed()
            self._report_once()

    def _wait(self, rank: Rank, timeout: float | None) -> bool:
        """Wait until no check up to this rank runs or is due; return False if the timeout ends first."""

        def is_done() -> bool:
            running = Rank.FIRST if self._judge.has_new_difference else self._running
            pending = running, self._sampler.due()
            is_idle = all(other is None or other > rank for other in pending)
            return self._is_stopped or (is_idle and not self._first_calls.is_awaited())

        with self._lock:
            return self._change.wait_for(is_done, timeout)

    def _report_once(self) -> None:
        """Show the summary, even if logging is muted: silence would look like agreement."""
        with self._lock:  # so that the program cannot end while another thread is still writing the line
            if self._has_reported:
                return
            self._has_reported = True
            if self._sampler.returned:
                doubts.log(self._save_summary())
            else:  # the run keeps the line of the start that has collected its values
                doubts.log("Spot checks: no new value has arrived, so none was checked.")

    def _save_summary(self) -> str:
        with self._lock:
            summary = self._report.summary()
        with suppress(RunError):  # the run reports that itself
            self._dispatcher.keep_text(SPOT_CHECKS, summary)
        return summary

    # The thread.

    def _work(self) -> None:
        try:
            while self._check_next():
                self._save_summary()
        finally:
            self.stop()
            self._repeater.close()
            self._first_calls.close()

    def _check_next(self) -> bool:
        """Wait for a sample, and check it; return False at the end."""
        with self._lock:
            self._running = None
            self._judge.has_new_difference = False
            self._change.notify_all()
            self._change.wait_for(lambda: self._is_stopped or self._has_work())
            first_call = self._first_calls.take()
            rank = self._running = Rank.FIRST if first_call else self._sampler.due()
            if rank is None:
                return False
            sample = first_call.sample if first_call else self._sampler.take(rank)
        assert sample is not None
        if first_call:
            self._finish_first_call(first_call, sample)
        elif not sample.is_checked and (reason := _why_unchecked(partial(self._judge.check, sample))):
            self._note_unchecked(sample, rank, reason)
        return not self._is_stopped

    def _finish_first_call(self, call: FirstCall, sample: Sample) -> None:
        if self._sampler.has_given_up(call.function):
            reason = self._sampler.reasons[call.function]
        elif call.fork.is_late:
            reason = reasons.TOO_LONG
        else:
            reason = _why_unchecked(partial(self._judge.compare_with_program, sample, call.fork.slot))
        call.fork.discard()
        with self._lock:
            if reason != reasons.STOPPED:  # otherwise it has that reason, or an unconfirmed difference
                self._first_calls.reasons[call.function] = reason
        if reason in FINAL_REASONS and not self._sampler.has_given_up(call.function):
            self._note_unchecked(sample, Rank.FIRST, reason)

    def _note_unchecked(self, sample: Sample, rank: Rank, reason: str) -> None:
        function = sample.source.function
        with self._lock:
            if self._is_stopped or reason == reasons.STOPPED:
                return
            if reason not in FINAL_REASONS:
                if self._judge.is_call_long:  # closing would wait for a substitute, too
                    rank = Rank.RANDOM
                self._sampler.note_unchecked(sample, rank, reason)
                return
            self._sampler.give_up(function, reason)
        self._warnings.warn(FINAL_REASONS[reason].format(function=function.name), show=doubts.log)


def _why_unchecked(check: Callable[[], object]) -> str:
    """Run a check; return why it has no verdict, or "" if it has one."""
    try:
        check()
    except UncheckedError as error:
        return str(error)
    except (Exception, SystemExit) as error:  # such as a full disk, or the user's own `agreement`
        log.info("a spot check has failed", exc_info=True)
        return f"its check has failed with {type(error).__name__}"
    return ""
