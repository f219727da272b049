"""Counts the outcomes of checks, and puts them into words."""

from __future__ import annotations

import math
import re
from collections import Counter
from collections.abc import Sequence
from numbers import Integral

from pymw_packager.plurals import counted

from pymw import terminal
from pymw.results.closeness import Difference, shown
from pymw.spot_checks.process import NO_SANDBOX
from pymw.spot_checks.repeating import STOPPED
from pymw.spot_checks.sampling import Function, Sample, Sampler, Source
from pymw.spot_checks.verdicts import UNSTEADY, Check

_MAX_VALUE, _MAX_PLACE, _MAX_NAME = 80, 200, 64  # characters
_MAX_LISTED = 8
_VERSION = re.compile(r"\d{1,2}\.\d{1,2}(\.\d{1,3})?")  # the rest of that fact is a volunteer's text

# What is said at once, for the reasons that end all checks of a function.
FINAL_REASONS = {
    UNSTEADY: f"{{function}} cannot be spot-checked, because {UNSTEADY} on this computer: pass each call a "
    "seed for its random numbers, and return no times",
    NO_SANDBOX: f"spot_check checks nothing, because {NO_SANDBOX}: it needs Linux 6.2 with Landlock",
}


class Report:
    """The outcomes of one master's checks."""

    def __init__(self, sampler: Sampler) -> None:
        self._sampler = sampler
        self._agreed = Counter[Source]()
        self._differed = Counter[Source]()
        self._agreeing: dict[Source, str] = {}  # the last computer with a right value

    def count(self, sample: Sample, check: Check) -> None:
        """Count the values of a finished check."""
        self._agreed[sample.source] += check.agreed
        self._differed[sample.source] += len(check.differences)
        if not check.differences:
            self._agreeing[sample.source] = sample.computer

    def doubt(self, sample: Sample, check: Check) -> str:
        """Return the message about the first difference of a check."""
        function, platform = sample.source
        position, difference = next(iter(check.differences.items()))
        arguments = dict(enumerate(check.here.reply.arguments)).get(position, "...")
        computer = f"computer {sample.computer[:_MAX_NAME]}" if sample.computer else "a worker"
        version = _VERSION.search(sample.python)
        system = platform[:_MAX_NAME] + (f", Python {version[0]}" if version else "")
        place, there, here = _narrowed(difference)
        call = terminal.in_a_line(f"{function.name}({arguments}) differs on {computer} ({system})")
        return terminal.visible(
            f"{call}: value{place[:_MAX_PLACE]} is {shown(there, _MAX_VALUE)} there, and "
            f"{shown(here, _MAX_VALUE)} here. This platform has returned "
            f"{self._sampler.returned[sample.source]:,} of its values. {self._remedy(sample, difference)}"
        ).replace("\n", r"\n")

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
        agreed, differed = self._agreed.total(), self._differed.total()
        line = f"Spot checks: {counted(agreed, 'value')} agreed{_by_platform(self._agreed)}"
        line += f", {differed:,} differed{_by_platform(self._differed)}"
        line += f", and {returned.total() - agreed - differed:,} stayed unchecked."
        missed: dict[Function, list[str]] = {function: [] for function in self._sampler.reasons}
        for source in returned:
            if not (self._agreed[source] or self._differed[source]):
                missed.setdefault(source.function, []).append(source.platform[:_MAX_NAME])
        gaps = []
        for function, platforms in missed.items():
            calls = f"{function.name} on {_listed(platforms)}" if platforms else f"some of {function.name}"
            gaps.append(f"{calls} ({self._sampler.reasons.get(function, STOPPED)})")
        return terminal.in_a_line(f"{line} Not checked: {_listed(gaps)}." if gaps else line)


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
