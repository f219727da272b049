"""Decides whether a sample's values agree with this computer's, and whether a difference means anything."""

from __future__ import annotations

import hashlib
from collections.abc import Collection

from pymw.interfaces.original.task import script_output
from pymw.results import Reader
from pymw.results.closeness import Comparison, Difference, Field
from pymw.spot_checks import process, reasons
from pymw.spot_checks.comparable import Comparable
from pymw.spot_checks.reasons import UncheckedError
from pymw.spot_checks.repeating import Repeater, Repetition
from pymw.spot_checks.sampling import Sample, values_in
from pymw.tasks.agreement import BITWISE, Agreement, Close

_MOST_REPETITIONS, _FEWEST_REPETITIONS = 20, 2
_REPEATING_SECONDS = 20.0  # that the repetitions of a call should compute together
_MAX_VARYING = 32  # fields; each costs another comparison
_EXACT = Close(rel=0.0)

_Values = dict[int, Comparable]  # by the positions of their calls


class Check:
    """The check of one sample.

    Attributes:
        reply: That of the first repetition.
        outcomes: The comparisons with its values, by the positions of their calls.
        has_empty_values: Whether some calls have no outcome, because they return None on both computers.
        is_of_program: Whether the program's own value has taken the place of the worker's.
    """

    def __init__(self, sample: Sample, first: Repetition, read: Reader, agreement: Agreement | None) -> None:
        """Compare a sample with a first repetition. Raises UncheckedError, and whatever reading it raises."""
        self._sample, self._read = sample, read
        self.is_of_program = False
        # "alike" and "portable" make volunteers agree with each other, but not with this computer.
        self._agreement = None if agreement != BITWISE and isinstance(agreement, str) else agreement
        self._varying: set[Field] = set()
        self.reply = first.reply
        self._digest = hashlib.sha256(first.data).digest()
        self._here = self._values(first.data)
        del first  # it may be large
        self._compare_with(sample.data)

    def turn_to_program(self, data: bytes) -> None:
        """Compare the repetition with the value of the program's fork instead. Raises UncheckedError."""
        self.is_of_program = True
        self._compare_with(data)

    def _compare_with(self, data: bytes) -> None:
        self._there = self._other_values(data)
        self.outcomes: dict[int, Comparison] = {}
        self.has_empty_values = False
        for position, there in self._there.items():
            outcome = compare(there, self._here[position], self._agreement, self._varying)
            if outcome.difference or not self._here[position].is_empty():
                self.outcomes[position] = outcome
            else:
                self.has_empty_values = True
        if self.reply.writes and (self.differences() or not self._there):
            raise UncheckedError(reasons.WRITES)
        if not self.outcomes:
            raise UncheckedError(reasons.NO_VALUE if self._there else "it raises an exception here")

    def differences(self) -> dict[int, Difference]:
        """Return the first difference of each call that has one, by its position."""
        return {position: each.difference for position, each in self.outcomes.items() if each.difference}

    def confirm(self, repeater: Repeater, is_optional: bool) -> None:
        """Repeat the call, and drop the differences in fields that vary here.

        Raises UncheckedError unless the others can be relied on. `is_optional` is for Repeater.repeat.
        """
        affordable = int(_REPEATING_SECONDS / max(self.reply.seconds, 0.001))
        for number in range(1, 1 + max(_FEWEST_REPETITIONS, min(_MOST_REPETITIONS, affordable))):
            # The program's hash seed is secret, so we can only try whether the value depends on it.
            reply, data = repeater.repeat(self._sample, is_optional, number if self.is_of_program else 0)
            known = len(self._varying)
            self._find_varying(self._other_values(data))
            del data
            if len(self._varying) > known:
                self._compare_steady_fields()
            if not self.differences():
                return
            # A draw alone is no excuse: jax's start and many estimators draw numbers that change no value.
            self.reply.has_drawn |= reply.has_drawn
            if self.reply.has_drawn and self._varying:
                raise UncheckedError(reasons.UNSEEDED)

    def _find_varying(self, again: _Values) -> None:
        """Add the fields in which a repetition differs. Raises UncheckedError if anything else does."""
        # Rounding does not pass here: two readings of a clock differ only in their last digits.
        agreement = self._agreement or BITWISE
        for position, value in again.items():
            while (outcome := compare(value, self._here[position], agreement, self._varying)).difference:
                field = outcome.field()
                # The user's function needs whole values.
                if not field or callable(agreement) or len(self._varying) >= _MAX_VARYING:
                    raise UncheckedError(reasons.UNSTEADY)
                self._varying.add(field)

    def _compare_steady_fields(self) -> None:
        for position in self.differences():
            outcome = compare(self._there[position], self._here[position], self._agreement, self._varying)
            if not (outcome.difference or outcome.has_evidence):
                raise UncheckedError(reasons.UNSTEADY)
            self.outcomes[position] = outcome

    def _values(self, data: bytes) -> _Values:
        value = self._read(data)
        if self._sample.form == process.SCRIPT:
            value, _ = script_output(value, self._read)
        return {position: Comparable(each) for position, each in values_in(self._sample.form, value).items()}

    def _other_values(self, data: bytes) -> _Values:
        """Return the values in a pickle, for the calls that also have one in the first repetition."""
        if hashlib.sha256(data).digest() == self._digest:
            return self._here
        try:
            return {position: each for position, each in self._values(data).items() if position in self._here}
        except MemoryError:
            raise
        except Exception:  # an unreadable value must not escape its check
            return dict.fromkeys(self._here, Comparable(...))


def compare(
    there: Comparable, here: Comparable, agreement: Agreement | None, varying: Collection[Field] = ()
) -> Comparison:
    """Compare a volunteer's value with ours. Only our value can make it raise an exception."""
    close = agreement if agreement is None or isinstance(agreement, Close) else _EXACT
    comparison = Comparison(close, varying)
    if there is here:
        return comparison
    own = here.description
    other = own._replace(data=...)
    if callable(agreement):
        agreement(here.value, here.value)  # a fault of that function is not the volunteer's
    try:
        if callable(agreement) and agreement(there.value, here.value):
            return comparison
        other = there.description
        comparison.run(other.data, own.data, other.size + own.size)
    except MemoryError:
        raise
    except Exception:
        comparison = Comparison(close)
        comparison.difference = Difference("", other.data, own.data)
    return comparison
