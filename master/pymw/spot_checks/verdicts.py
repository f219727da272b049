"""Decides whether a sample's values agree with this computer's, and whether a difference means anything."""

from __future__ import annotations

from contextlib import suppress
from typing import Any

from pymw_worker.pickling import values

from pymw.results import Reader
from pymw.results.closeness import Difference, first_difference
from pymw.results.untrusted import stand_ins
from pymw.spot_checks import process
from pymw.spot_checks.repeating import Repeater, Repetition, UncheckedError
from pymw.spot_checks.sampling import Sample, values_in
from pymw.tasks.agreement import BITWISE, Agreement, Close

UNSTEADY = "it returns different values for the same call"

_MOST_REPETITIONS, _FEWEST_REPETITIONS = 20, 2
_REPEATING_SECONDS = 20.0  # that the repetitions of a call should compute together
_EXACT = Close(rel=0.0)


class Check:
    """The check of one sample.

    Attributes:
        here: The first repetition.
        agreed: How many values agree with it.
        differences: The others, by the positions of their calls.
    """

    def __init__(self, sample: Sample, repeater: Repeater, read: Reader, agreement: Agreement | None) -> None:
        """Repeat the call once, and compare. Raises UncheckedError, and whatever reading a value raises."""
        self._sample, self._repeater, self._read = sample, repeater, read
        # "alike" and "portable" make volunteers agree with each other, but not with this computer.
        self._agreement = None if agreement != BITWISE and isinstance(agreement, str) else agreement
        self.here: Repetition = repeater.repeat(sample)
        self.agreed = sample.count
        self.differences: dict[int, Difference] = {}
        if self.here.data != sample.data:
            outcomes = self._compare(sample.data, self._agreement)
            if not outcomes:
                raise UncheckedError(self.here.reply.obstacle or "it raises an exception here")
            self.differences = {position: each for position, each in outcomes.items() if each}
            self.agreed = len(outcomes) - len(self.differences)

    def confirm(self) -> None:
        """Raise UncheckedError unless this computer's value can be relied on."""
        if obstacle := self.here.reply.obstacle or self._probe_writing():
            raise UncheckedError(obstacle)
        affordable = int(_REPEATING_SECONDS / max(self.here.reply.seconds, 0.001))
        for _ in range(max(_FEWEST_REPETITIONS, min(_MOST_REPETITIONS, affordable))):
            again = self._repeater.repeat(self._sample)
            # Rounding does not pass here: two readings of a clock differ only in their last digits.
            if again.data != self.here.data and any(
                self._compare(again.data, self._agreement or BITWISE).values()
            ):
                raise UncheckedError(UNSTEADY)

    def _probe_writing(self) -> str:
        """Return WRITES if compiled code or another program writes in the current directory; otherwise "".

        The sandbox refuses that without telling anyone.
        """
        if not self._sample.is_in_place:
            return ""
        try:
            reason = self._repeater.repeat(self._sample, probes_writing=True).reply.obstacle
        except UncheckedError as error:
            reason = str(error)
        return reason if reason == process.WRITES else ""

    def _compare(self, data: bytes, agreement: Agreement | None) -> dict[int, Difference | None]:
        """Compare a task's pickled value with the first repetition, for the calls that both have."""
        own = values_in(self._sample.form, self._read(self.here.data))
        others = dict.fromkeys(own, ...)
        with suppress(Exception):
            others = values_in(self._sample.form, self._read(data))
        return {
            position: difference(others[position], value, agreement)
            for position, value in own.items()
            if position in others
        }


def difference(there: Any, here: Any, agreement: Agreement | None) -> Difference | None:
    """Return where a volunteer's value differs from ours. Only our value can make it raise an exception."""
    # Pickled by one Python, and read as stand-ins, any objects can be compared without their own code.
    own_pickle = values.dumps(here, restore=False)
    own = stand_ins.describe(own_pickle, {})
    close = agreement if agreement is None or isinstance(agreement, Close) else _EXACT
    other: Any = ...
    if callable(agreement):
        agreement(here, here)  # a fault of that function is not the volunteer's
    try:
        if callable(agreement) and agreement(there, here):
            return None
        pickled = values.dumps(there, restore=False)
        other = stand_ins.describe(pickled, {})
        return first_difference(other, own, close, len(pickled) + len(own_pickle))
    except MemoryError:
        raise
    except Exception:
        return Difference("", other, own)
