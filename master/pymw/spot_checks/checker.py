"""The thread that checks one master's samples, and its end."""

from __future__ import annotations

import logging
import sys
import threading
from collections import defaultdict
from contextlib import suppress
from typing import Any

from pymw_packager.warn_once import WarnOnce

from pymw import results
from pymw.dispatching.dispatcher import Dispatcher, Settled
from pymw.errors import RunError
from pymw.interfaces.base import Interface, Task
from pymw.runs.store import SPOT_CHECKS
from pymw.spot_checks import reasons
from pymw.spot_checks.reasons import UncheckedError
from pymw.spot_checks.repeating import Repeater
from pymw.spot_checks.report import FINAL_REASONS, Report
from pymw.spot_checks.sampling import Rank, Sample, Sampler, Source
from pymw.spot_checks.verdicts import Check
from pymw.system import doubts, interrupts

log = logging.getLogger("pymw")

_QUIET_WAIT = 3.0  # seconds for which closing waits without a word, and also for unchecked computers
_END_TIMEOUT = 2.0  # seconds for the thread to remove its files
_LONG_CALL = 60.0  # seconds here, after which closing waits for no further run of that function
_MAX_NAMED = 3  # computers for a function and platform: if all differ, further messages add nothing


class Checker:
    """Checks some of a dispatcher's values. Any thread may use it."""

    def __init__(self, share: float, interface: Interface, dispatcher: Dispatcher) -> None:
        """Start the thread. `share` is the largest part of the values that it checks after the first ones."""
        self._interface, self._dispatcher = interface, dispatcher
        # The reader of generic also warns, and has done so for the same value.
        self._read = interface.read if interface.on_volunteers else results.read_trusted
        self._sampler = Sampler(share, "an unnamed platform" if interface.on_volunteers else "generic")
        self._report = Report(self._sampler)
        self._repeater = Repeater()
        self._warnings = WarnOnce()
        self._named: defaultdict[Source, dict[str, str]] = defaultdict(dict)  # shown doubts, by computer
        self._lock = threading.RLock()
        self._change = interrupts.Condition(self._lock)
        self._running: Rank | None = None
        self._unconfirmed: tuple[Sample, Check] | None = None  # while a call that differs is repeated
        self._is_stopped = self._has_reported = False
        self._thread = threading.Thread(target=self._work, name="pymw spot checks", daemon=True)
        self._thread.start()

    def note_submission(self, task: Task, args: tuple[Any, ...]) -> None:
        """Note a task that the program is about to submit."""
        with self._lock:
            self._sampler.note_submission(task, args)

    def offer(self, settled: list[Settled]) -> None:
        """Look at tasks that have ended, before the program gets their values."""
        with self._lock:
            if self._is_stopped:
                return
            try:
                self._sampler.offer(settled)
            except Exception:  # as for a task that is cancelled just now; the values must still arrive
                log.info("a value could not be kept for a spot check", exc_info=True)
            if self._running is None and self._sampler.due() is not None:
                self._change.notify_all()

    def stop(self) -> None:
        """End the running check, and begin no other."""
        with self._lock:
            self._is_stopped = True
            self._sampler.clear()
            self._change.notify_all()
        self._repeater.stop()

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
            self._report_unconfirmed()
            self._report_once()

    def _wait(self, rank: Rank, timeout: float | None) -> bool:
        """Wait until no check up to this rank runs or is due; return False if the timeout ends first."""

        def is_done() -> bool:
            pending = self._running, self._sampler.due()
            return self._is_stopped or all(other is None or other > rank for other in pending)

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

    def _report_unconfirmed(self) -> None:
        """Show the difference whose repetitions were stopped, if there is one."""
        with self._lock:
            if self._unconfirmed is None:
                return
            sample, check = self._unconfirmed
            self._unconfirmed = None
            if check.reply.has_drawn:
                self._sampler.reasons[sample.source.function] = reasons.UNSEEDED
                return
            message = self._report.unconfirmed(sample, check)
            if not message:
                return
            self._sampler.reasons[sample.source.function] = reasons.UNCONFIRMED
            doubts.log(message)
        with suppress(RunError):
            self._dispatcher.keep_doubt(sample.record, message)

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

    def _check_next(self) -> bool:
        """Wait for a sample, and check it; return False at the end."""
        with self._lock:
            self._running = None
            self._change.notify_all()
            self._change.wait_for(lambda: self._is_stopped or self._sampler.due() is not None)
            rank = self._running = self._sampler.due()
            if rank is None:
                return False
            sample = self._sampler.take(rank)
        try:
            self._check(sample)
        except UncheckedError as error:
            self._note_unchecked(sample, rank, str(error))
        except (Exception, SystemExit) as error:  # such as a full disk, or the user's own `agreement`
            log.info("a spot check has failed", exc_info=True)
            self._note_unchecked(sample, rank, f"its check has failed with {type(error).__name__}")
        return not self._is_stopped

    def _check(self, sample: Sample) -> None:
        agreement = sample.options.agreement or self._interface.default_agreement
        check = Check(sample, self._repeater, self._read, agreement)
        named = self._named[sample.source]
        if check.differences():
            if not named:  # closing must not drop the only sign of wrong values
                self._running = Rank.FIRST
            if not self._confirm(sample, check):
                return
        with self._lock:
            self._report.count(sample, check)
        if not check.differences():
            return
        if sample.computer not in named and len(named) < _MAX_NAMED:
            named[sample.computer] = self._report.doubt(sample, check)
            doubts.log(named[sample.computer])
        # Further values share a message, or `pymw status` and each later start would list them all.
        message = named.get(sample.computer) or next(iter(named.values()))
        with suppress(RunError):
            self._dispatcher.keep_doubt(sample.record, message)

    def _confirm(self, sample: Sample, check: Check) -> bool:
        """Repeat a call that differs; return False if that is stopped. Raises UncheckedError."""
        if not self._named[sample.source]:  # beside a confirmed difference, it would add nothing
            self._unconfirmed = sample, check
        try:
            check.confirm(is_optional=self._repeater.seconds > _LONG_CALL)
        except UncheckedError as error:
            if str(error) != reasons.STOPPED:
                raise
            self._report_unconfirmed()
            return False
        finally:
            with self._lock:
                self._unconfirmed = None
        return True

    def _note_unchecked(self, sample: Sample, rank: Rank, reason: str) -> None:
        function = sample.source.function
        with self._lock:
            if self._is_stopped:
                return
            if reason not in FINAL_REASONS:
                if self._repeater.seconds > _LONG_CALL:  # closing would wait for a substitute, too
                    rank = Rank.RANDOM
                self._sampler.note_unchecked(sample, rank, reason)
                return
            self._sampler.give_up(function, reason)
        self._warnings.warn(FINAL_REASONS[reason].format(function=function.name), show=doubts.log)
