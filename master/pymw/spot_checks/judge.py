"""Carries out one check, finds out whose fault a difference is, and shows its doubt."""

from __future__ import annotations

import threading
from collections import defaultdict
from contextlib import suppress
from pathlib import Path

from pymw import results
from pymw.dispatching.dispatcher import Dispatcher
from pymw.errors import RunError
from pymw.interfaces.base import Interface
from pymw.spot_checks import reasons, repeating
from pymw.spot_checks.reasons import UncheckedError
from pymw.spot_checks.repeating import Repeater, Repetition
from pymw.spot_checks.report import Report
from pymw.spot_checks.sampling import Sample, Source
from pymw.spot_checks.verdicts import Check
from pymw.system import doubts

_LONG_CALL = 60.0  # seconds here, after which closing waits for no further run of that function
_MAX_NAMED = 3  # computers for a function and platform: if all differ, further messages add nothing


class Judge:
    """Judges one master's samples, one at a time. Only `report_unconfirmed` is for other threads.

    Attributes:
        has_new_difference: Whether the last check has found the only sign of wrong values of its function and
            platform, which closing must not drop.
    """

    def __init__(
        self,
        interface: Interface,
        dispatcher: Dispatcher,
        repeater: Repeater,
        report: Report,
        lock: threading.RLock,
    ) -> None:
        """`lock` guards the report."""
        self.has_new_difference = False
        self._interface, self._dispatcher = interface, dispatcher
        self._repeater, self._report, self._lock = repeater, report, lock
        # The reader of generic also warns, and has done so for the same value.
        self._read = interface.read if interface.on_volunteers else results.read_trusted
        self._named: defaultdict[Source, dict[str, str]] = defaultdict(dict)  # shown doubts, by computer
        self._unconfirmed: tuple[Sample, Check] | None = None  # while a call that differs is repeated

    @property
    def is_call_long(self) -> bool:
        """Whether the last repetition has taken so long that closing waits for no further one."""
        return self._repeater.seconds > _LONG_CALL

    def check(self, sample: Sample) -> Check:
        """Repeat a call as it was sent, and report how its values compare. Raises UncheckedError."""
        check = self._compared(sample, self._repeater.repeat(sample))
        named = self._named[sample.source]
        if check.differences():
            self.has_new_difference = not named
            self._confirm(sample, check)
        with self._lock:
            self._report.count(sample, check)
        if not check.differences():
            return check
        if sample.computer not in named and len(named) < _MAX_NAMED:
            named[sample.computer] = self._report.doubt(sample, check)
            doubts.log(named[sample.computer])
        # Further values share a message, or `pymw status` and each later start would list them all.
        message = named.get(sample.computer) or next(iter(named.values()))
        with suppress(RunError):
            self._dispatcher.keep_doubt(sample.record, message)
        return check

    def compare_with_program(self, sample: Sample, slot: Path) -> None:
        """Compare a worker's value with a fork's, and explain a difference. Raises UncheckedError."""
        of_program = repeating.read_fork(sample, slot)
        # An agreement does not count, because a volunteer can tell which call is the first.
        check = self._compared(sample, of_program)
        if not check.differences():
            if any(outcome.is_undecided for outcome in check.outcomes.values()):
                raise UncheckedError(reasons.UNDECIDED)
            return
        if self._report.has_differed(sample):
            return
        check = self.check(sample)
        if 0 in check.differences():  # the computer is named, or the platform
            return
        check.turn_to_program(of_program.data)
        if check.differences():
            self._confirm_lack_of_state(sample, check)

    def _confirm_lack_of_state(self, sample: Sample, check: Check) -> None:
        """Report that the program's value differs from the repetition's. Raises UncheckedError."""
        try:
            self._confirm(sample, check)
        except UncheckedError as error:
            if str(error) != reasons.UNSTEADY:
                raise
        else:
            if check.differences():
                with self._lock:
                    self._report.count(sample, check)
                message = self._report.doubt(sample, check)
                doubts.log(message)
                with suppress(RunError):
                    self._dispatcher.keep_doubt(sample.record, message)
                return
        # The repetition as it was sent has agreed with the worker, so chance is hardly the cause.
        raise UncheckedError(reasons.UNSEEDED if check.reply.has_drawn else reasons.SEED_OR_THREADS)

    def _compared(self, sample: Sample, repetition: Repetition) -> Check:
        agreement = sample.options.agreement or self._interface.default_agreement
        return Check(sample, repetition, self._read, agreement)

    def _confirm(self, sample: Sample, check: Check) -> None:
        """Repeat a call that differs. Raises UncheckedError, also if that is stopped."""
        # Beside a confirmed difference, it would add nothing.
        if check.is_of_program or not self._named[sample.source]:
            self._unconfirmed = sample, check
        try:
            check.confirm(self._repeater, is_optional=self.is_call_long)
        except UncheckedError as error:
            if str(error) == reasons.STOPPED:
                sample.is_checked = True
                self.report_unconfirmed()
            raise
        finally:
            with self._lock:
                self._unconfirmed = None

    def report_unconfirmed(self) -> None:
        """Show the difference whose repetitions were stopped, if there is one."""
        with self._lock:
            if self._unconfirmed is None:
                return
            sample, check = self._unconfirmed
            self._unconfirmed = None
            message = self._report.unconfirmed(sample, check)
            if not message:
                return
            self._report.note_reason(sample, check, reasons.UNCONFIRMED)
            doubts.log(message)
        with suppress(RunError):
            self._dispatcher.keep_doubt(sample.record, message)
