"""Counts the outcomes of checks, and puts them into words."""

from __future__ import annotations

import math
import re
from collections import Counter, defaultdict
from collections.abc import Sequence
from numbers import Integral
from typing import Any
from weakref import WeakKeyDictionary

from pymw_packager.plurals import counted

from pymw import terminal
from pymw.results.closeness import Comparison, Difference, shown
from pymw.results.untrusted.numpy_values import numpy
from pymw.spot_checks.first_calls import FirstCalls
from pymw.spot_checks.reasons import NO_SANDBOX, NO_VALUE, STATELESS, STOPPED, UNDECIDED, UNSTEADY
from pymw.spot_checks.sampling import Function, Sample, Sampler, Source
from pymw.spot_checks.verdicts import Check

_MAX_VALUE, _MAX_PLACE, _MAX_NAME = 80, 200, 64  # characters
_MAX_LISTED = 8
_MAX_REORDERED, _MAX_LEVELS, _MAX_ITEM = 100_000, 6, 300  # items, containers and characters to look at
_VERSION = re.compile(r"\d{1,2}\.\d{1,2}(\.\d{1,3})?")  # the rest of that fact is a volunteer's text

_RARE = (
    "The call also draws random numbers without a seed, which changed nothing in its repetitions: "
    "if the difference may be a rare outcome, pass each call a seed"
)
_LACKS_STATE = "The task lacks some of the program's state, and no computer is at fault"
_REMEDY_FOR_STATE = (
    "Look for a setting, a parsed flag or an added attribute that the function uses, and pass it as an "
    "argument, or set it inside the function"
)

# What is said at once, for the reasons that end all checks of a function.
FINAL_REASONS = {
    UNSTEADY: f"{{function}} cannot be spot-checked, because {UNSTEADY} on this computer: pass each call a "
    "seed for its random numbers, and return no times",
    NO_SANDBOX: f"spot_check checks nothing, because {NO_SANDBOX}: it needs a Linux that allows user "
    "namespaces, or Linux 6.2 with Landlock",
}


class Report:
    """The outcomes of one master's checks."""

    def __init__(self, sampler: Sampler, first_calls: FirstCalls) -> None:
        self._sampler, self._first_calls = sampler, first_calls
        self._agreed = Counter[Source]()
        self._differed = Counter[Source]()
        self._partly = Counter[Source]()
        self._left_out: defaultdict[Function, set[str]] = defaultdict(set)  # the names of varying fields
        self._undecided: set[Function] = set()
        self._agreeing: dict[Source, str] = {}  # the last computer with a right value
        # Where the values of a first call are counted, by their positions: it may be checked twice.
        self._counted: WeakKeyDictionary[Sample, dict[int, Counter[Source]]] = WeakKeyDictionary()

    def count(self, sample: Sample, check: Check) -> None:
        """Count the values of a finished check."""
        source, has_differences = sample.source, bool(check.differences())
        sample.is_checked = True
        for position, outcome in check.outcomes.items():
            if outcome.difference:
                self._count_in(self._differed, sample, position)
            elif outcome.left_out or outcome.is_undecided:
                self._count_in(self._partly, sample, position)
                self._left_out[source.function].update(".".join(field) for field in outcome.left_out)
                if outcome.is_undecided:
                    self._undecided.add(source.function)
            else:
                self._count_in(self._agreed, sample, position)
                if not has_differences:
                    self._agreeing[source] = sample.computer
        if check.has_empty_values:
            self._sampler.reasons[source.function] = NO_VALUE

    def _count_in(self, counts: Counter[Source], sample: Sample, position: int) -> None:
        counted_in = self._counted.setdefault(sample, {})
        if position in counted_in:
            counted_in[position][sample.source] -= 1
        counted_in[position] = counts
        counts[sample.source] += 1

    def note_reason(self, sample: Sample, check: Check, reason: str) -> None:
        """Note why a check has ended without a verdict."""
        reasons = self._first_calls.reasons if check.is_of_program else self._sampler.reasons
        reasons[sample.source.function] = reason

    def has_differed(self, sample: Sample) -> bool:
        """Return whether the first value of a sample is counted as different."""
        return self._counted.get(sample, {}).get(0) is self._differed

    def doubt(self, sample: Sample, check: Check) -> str:
        """Return the message about the first difference of a check."""
        position, difference = next(iter(check.differences().items()))
        chance = f". {_RARE}" if check.reply.has_drawn else ""
        if check.is_of_program:
            finding = f"{_call(sample, check, position)} differs from the same call in your program"
            advice = _remedy_for_order(check.outcomes[position]) or _REMEDY_FOR_STATE
            return _message(finding, check, difference, f"{_LACKS_STATE}. {advice}{chance}")
        computer = f"computer {sample.computer[:_MAX_NAME]}" if sample.computer else "a worker"
        version = _VERSION.search(sample.python)
        system = sample.source.platform[:_MAX_NAME] + (f", Python {version[0]}" if version else "")
        remedy = _remedy_for_order(check.outcomes[position]) or self._remedy(sample, difference)
        remedy += chance
        return _message(
            f"{_call(sample, check, position)} differs on {computer} ({system})",
            check,
            difference,
            f"This platform has returned {self._sampler.returned[sample.source]:,} of its values. {remedy}",
        )

    def unconfirmed(self, sample: Sample, check: Check) -> str:
        """Return the message about a difference that may be the function's own; "" if none is left."""
        other = "the same call in your program" if check.is_of_program else "its worker's value"
        chance = ". It draws random numbers without a seed, which may be why" if check.reply.has_drawn else ""
        for position, difference in check.differences().items():
            return _message(
                f"{_call(sample, check, position)} has an unconfirmed difference from {other}",
                check,
                difference,
                "The master was closed before the check could tell whether that varies here, too. "
                f"Call the function directly to find out{chance}",
            )
        return ""

    def _remedy(self, sample: Sample, difference: Difference) -> str:
        _, there, here = difference
        if isinstance(there, Integral) and isinstance(here, Integral):
            has_wrapped = abs(int(there)) < 2**32 and (int(there) - int(here)) % 2**32 == 0
            if has_wrapped and there != here:
                return 'An integer seems to have overflowed: use dtype=numpy.int64, or platforms="64-bit"'
        are_fractions = (
            isinstance(there, float) and isinstance(here, float) and not (there - here).is_integer()
        )
        if are_fractions and math.isclose(there, here, rel_tol=1e-3):
            return "If that is close enough, set agreement=pymw.Close(rel=1e-3, abs=1e-9)"
        if self._agreeing.get(sample.source, sample.computer) != sample.computer:
            return (
                "Another computer of this platform was right, so ask the project's owner to exclude this one"
            )
        if any(other.function == sample.source.function for other in self._agreeing.keys() - {sample.source}):
            return "Another platform was right, so keep the tasks from this one with platforms="
        return (
            "If the function uses this computer's modules, files, time zone or variables, send them with "
            "modules=, packages=, files= or as arguments. Otherwise that computer may be faulty"
        )

    def summary(self) -> str:
        """Return one line about all checks so far."""
        returned = self._sampler.returned
        agreed, differed, partly = self._agreed.total(), self._differed.total(), self._partly.total()
        line = f"Spot checks: {counted(agreed, 'value')} agreed{_by_platform(self._agreed)}"
        line += f", {differed:,} differed{_by_platform(self._differed)}"
        if partly:
            line += f", {partly:,} {'was' if partly == 1 else 'were'} partly compared"
        line += f", and {returned.total() - agreed - differed - partly:,} stayed unchecked."
        if partly:
            line += f" Partly compared: {_listed([self._why_partly(each) for each in self._left_out])}."
        if gaps := self._not_checked():
            line += f" Not checked: {_listed(gaps)}."
        if gaps := self._not_compared_with_program():
            line += f" Not compared with the program: {_listed(gaps)}."
        return terminal.in_a_line(line)

    def _not_checked(self) -> list[str]:
        missed: dict[Function, list[str]] = {function: [] for function in self._sampler.reasons}
        for source in self._sampler.returned:
            if not (self._agreed[source] or self._differed[source] or self._partly[source]):
                missed.setdefault(source.function, []).append(source.platform[:_MAX_NAME])
        gaps = []
        for function, platforms in missed.items():
            calls = f"{function.name} on {_listed(platforms)}" if platforms else f"some of {function.name}"
            gaps.append(f"{calls} ({self._sampler.reasons.get(function, STOPPED)})")
        return gaps

    def _not_compared_with_program(self) -> list[str]:
        """Return these functions with their reasons, unless `_not_checked` has just said the same."""
        first_calls = self._first_calls
        functions = [source.function for source in self._sampler.returned]
        # The original's submit_task asks for no fork.
        reasons = {function: STATELESS for function in functions if not first_calls.is_chosen(function)}
        reasons |= first_calls.reasons
        checked = {source.function for source in self._agreed + self._differed + self._partly}
        reasons_of_unchecked = dict.fromkeys(set(functions) - checked, STOPPED) | self._sampler.reasons
        return [
            f"{each.name} ({why})"
            for each, why in reasons.items()
            if why and why != reasons_of_unchecked.get(each)
        ]

    def _why_partly(self, function: Function) -> str:
        causes = []
        if fields := sorted(name[:_MAX_NAME] for name in self._left_out[function]):
            causes.append(f"without the fields that vary here: {_listed(fields)}")
        if function in self._undecided:
            causes.append(UNDECIDED)
        return f"{function.name} ({'; '.join(causes)})"


def _call(sample: Sample, check: Check, position: int) -> str:
    arguments = dict(enumerate(check.reply.arguments)).get(position, "...")
    return f"{sample.source.function.name}({arguments})"


def _message(finding: str, check: Check, difference: Difference, advice: str) -> str:
    place, *values = _narrowed(difference)
    other, repeated = (shown(value, _MAX_VALUE) for value in values)
    if check.is_of_program:  # the repetition has agreed with the task
        both = f"{repeated} in the task, and {other} in your program"
    else:
        both = f"{other} there, and {repeated} here"
    message = f"{terminal.in_a_line(finding)}: value{place[:_MAX_PLACE]} is {both}. {advice}"
    return terminal.visible(message).replace("\n", r"\n")


def _remedy_for_order(outcome: Comparison) -> str:
    """Return the advice for a difference within the same items in another order; otherwise ""."""
    for pair in outcome.enclosing()[:_MAX_LEVELS]:
        there, here = map(_items, pair)
        if there != here and sorted(there) == sorted(here):
            return "Both have the same items in another order, as from os.listdir or glob: use sorted()"
    return ""


def _items(value: Any) -> list[int]:
    """Return a hash for each item of a sequence, or each word of a string; nothing for other values."""
    is_array = numpy is not None and isinstance(value, numpy.ndarray) and value.ndim > 0
    is_sequence = isinstance(value, str | bytes | list | tuple) or is_array
    if not is_sequence or len(value) > _MAX_REORDERED:
        return []
    if isinstance(value, str | bytes):
        return [hash(word) for word in value.split()]
    if is_array:  # without the code of a subclass
        value = numpy.asarray(value)
    return [hash(shown(item, _MAX_ITEM)) for item in value]


def _narrowed(difference: Difference) -> Difference:
    """Skip the equal beginning of two long strings or lists, which would look the same when shortened."""
    place, there, here = difference
    is_sequence = type(there) is type(here) and isinstance(here, str | bytes | list | tuple)
    if not is_sequence or shown(there, _MAX_VALUE) != shown(here, _MAX_VALUE):
        return difference
    start = min(len(there), len(here))
    if isinstance(here, str | bytes):
        start = next((index for index in range(start) if there[index] != here[index]), start)
    return Difference(f"{place}[{start}:]", there[start:], here[start:])


def _by_platform(counts: Counter[Source]) -> str:
    platforms = Counter[str]()
    for source, count in counts.items():
        platforms[source.platform[:_MAX_NAME]] += count
    shares = [f"{count:,} from {platform}" for platform, count in platforms.most_common() if count]
    return f" ({_listed(shares)})" if shares else ""


def _listed(items: Sequence[str]) -> str:
    rest = len(items) - _MAX_LISTED
    return ", ".join(items[:_MAX_LISTED]) + (f" and {rest:,} more" if rest > 0 else "")
