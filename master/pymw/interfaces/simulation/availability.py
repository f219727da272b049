"""When a simulated worker is available, also from traces of real computers (Failure Trace Archive)."""

from __future__ import annotations

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from itertools import accumulate
from math import ceil, inf
from operator import mul
from os import PathLike

from pymw_packager.user_path import user_path

_NODE, _TYPE, _START, _STOP = 2, 5, 6, 7
_AVAILABLE = 1.0

TraceSource = str | PathLike[str] | Iterable[str]
Intervals = tuple[list[float], list[float]]
# Two times are equal if they differ by less than this fraction. Sums of floating-point numbers have errors
# some hundred times smaller; without it, 1e-15 s of work could be left over at the start of a long gap.
_SLACK = 1e-13


@dataclass
class _Events:
    starts: array[float] = field(default_factory=lambda: array("d"))
    stops: array[float] = field(default_factory=lambda: array("d"))


def read_traces(source: TraceSource, most: int | None = None) -> dict[str, Intervals]:
    """Return the intervals' lengths and fractions for the first `most` nodes of an event_trace.tab.

    After a header, each line is an event, in columns separated by tabs or blanks: the node in the third, the
    type in the sixth (1 for available), then start and stop in seconds. All nodes begin with the first event
    and end with the last. Raises ValueError, which names the line; OSError.
    """
    if isinstance(source, str | PathLike):
        with user_path(source).open(encoding="utf-8-sig", errors="replace") as file:
            return read_traces(file, most)
    nodes: dict[str, _Events] = {}
    first, last = float("inf"), float("-inf")
    for number, line in enumerate(source, 1):
        if number == 1 or not line.strip() or line.startswith("#"):
            continue
        node, available, start, stop = _event(line, number)
        if node not in nodes and most is not None and len(nodes) >= most:
            continue
        events = nodes.setdefault(node, _Events())
        first, last = min(first, start), max(last, stop)
        if available:
            events.starts.append(start)
            events.stops.append(stop)
    return {node: _intervals(events, first, last) for node, events in nodes.items()}


def _event(line: str, number: int) -> tuple[str, bool, float, float]:
    """Return the node, whether it is available, start and stop."""
    fields = line.rstrip("\r\n").split("\t") if "\t" in line else line.split()
    try:
        start, stop = float(fields[_START]), float(fields[_STOP])
        if not -float("inf") < start <= stop < float("inf"):
            raise ValueError
    except (IndexError, ValueError):
        raise ValueError(
            f"line {number} of the trace is not an event: it needs a start time in column 7, "
            "and a stop time that is not earlier in column 8"
        ) from None
    try:
        available = float(fields[_TYPE]) == _AVAILABLE
    except ValueError:
        available = True  # traces that list only availability may omit the number
    return fields[_NODE].strip(), available, start, stop


def _intervals(events: _Events, first: float, last: float) -> Intervals:
    """Return the intervals between the first and the last time. Events may overlap, and be in any order."""
    lengths: list[float] = []
    fractions: list[float] = []

    def add(length: float, fraction: float) -> None:
        if length > 0:
            lengths.append(length)
            fractions.append(fraction)

    current = first
    begun = first
    for start, stop in sorted(zip(events.starts, events.stops, strict=True)):
        if start > current:
            add(current - begun, 1.0)
            add(start - current, 0.0)
            begun = start
        current = max(current, stop)
    add(current - begun, 1.0)
    add(last - current, 0.0)
    return lengths, fractions


class Availability:
    """Intervals of time, each with the fraction of the processor that a task gets in it.

    Stored as cumulative sums of time and of processor time, so that a task that lasts for a thousand
    intervals costs two binary searches.
    """

    __slots__ = ("_gaps", "_sums", "_times", "period", "steady", "wrap")

    def __init__(self, lengths: Sequence[float], fractions: Sequence[float], wrap: bool = True) -> None:
        """Take the intervals' lengths in seconds, and their fractions from 0 to 1. Raises ValueError.

        With `wrap` they repeat; otherwise the worker is gone after the last.
        """
        if len(lengths) != len(fractions):
            raise ValueError(f"there are {len(lengths)} intervals, but {len(fractions)} fractions")
        self._times: array[float] = array("d", accumulate(lengths))
        self._sums: array[float] = array("d", accumulate(map(mul, lengths, fractions)))
        # The sums reveal inf or nan among the values.
        if not len(lengths) or min(lengths) < 0 or not 0 < self._times[-1] < inf:
            raise ValueError("intervals must be 0 s or longer, and at least one of them longer")
        if min(fractions) < 0 or max(fractions) > 1 or not self._sums[-1] >= 0:
            raise ValueError("the fraction of an interval must be a number from 0 to 1")
        self._gaps: array[int] | None = None
        self.wrap = wrap
        self.period = self._times[-1]
        self.steady = float(fractions[0]) if wrap and len(set(fractions)) == 1 else 0.0

    @property
    def last(self) -> float:
        """Return the end of the last interval whose fraction is not 0, in seconds since the last wrap."""
        return self._times[bisect_left(self._sums, self._sums[-1])]

    def finish(self, start: float, need: float) -> float:
        """Return when a task that begins at `start` has had `need` CPU seconds; inf for never."""
        if self.steady:
            return start + need / self.steady
        if need <= 0:
            return start
        cycle, index, offset = self._locate(start)
        if index == len(self._times):
            return inf
        time, done = self._before(index)
        share = (self._sums[index] - done) / (self._times[index] - time)
        target = done + (offset - time) * share + need
        if share and target <= self._sums[index]:  # most tasks are shorter than most intervals
            return start + need / share
        whole = self._sums[-1]
        slack = _SLACK * max(self.period, start)
        if target > whole + slack:
            if not self.wrap or whole <= 0 or target == inf:
                return inf
            more = ceil((target - slack) / whole) - 1
            cycle, target = cycle + more, target - more * whole
        return max(start, cycle * self.period + self._moment_of(target, slack))

    def next_available(self, moment: float) -> float:
        """Return `moment`, or the end of the gap around it; inf if the gap never ends."""
        if self.steady or moment == inf:
            return moment
        cycle, index, _ = self._locate(moment)
        last = len(self._times)
        if index == last or self._sums[-1] <= 0:
            return inf
        before = self._sums[index - 1] if index else 0.0
        if self._sums[index] > before:
            return moment
        index = bisect_right(self._sums, before)
        if index == last:
            if not self.wrap:
                return inf
            cycle, index = cycle + 1, bisect_right(self._sums, 0.0)
        return cycle * self.period + (self._times[index - 1] if index else 0.0)

    def next_gap(self, moment: float) -> float:
        """Return the start of the first interval with fraction 0 that ends after `moment`; inf: none.

        The end of availability that does not wrap around is such a gap.
        """
        if self.steady or moment == inf:
            return inf
        cycle, index, _ = self._locate(moment)
        gaps = self._all_gaps()
        position = bisect_left(gaps, index)
        if position == len(gaps):
            if not self.wrap:
                return self.period
            if not gaps:
                return inf
            cycle, position = cycle + 1, 0
        gap = gaps[position]
        return cycle * self.period + (self._times[gap - 1] if gap else 0.0)

    def _locate(self, moment: float) -> tuple[float, int, float]:
        """Return the number of wraps until then, the interval, and the time since the last wrap.

        The interval is one past the last if no more intervals follow.
        """
        cycle, offset = divmod(moment, self.period) if self.wrap else (0.0, moment)
        index = bisect_right(self._times, offset + _SLACK * max(self.period, moment))
        if index == len(self._times) and self.wrap:
            cycle, offset = cycle + 1, 0.0
            index = bisect_right(self._times, 0.0)
        return cycle, index, max(offset, self._times[index - 1]) if index else offset

    def _moment_of(self, target: float, slack: float) -> float:
        """Return the first time since the last wrap when the sum is `target`."""
        # Not 0, because the first intervals may be gaps: the sum must grow in the interval that is found.
        index = min(bisect_left(self._sums, max(target - slack, 5e-324)), len(self._sums) - 1)
        time, done = self._before(index)
        length = self._times[index] - time
        return min(self._times[index], time + (target - done) * length / (self._sums[index] - done))

    def _before(self, index: int) -> tuple[float, float]:
        """Return the sums at the start of an interval."""
        return (self._times[index - 1], self._sums[index - 1]) if index else (0.0, 0.0)

    def _all_gaps(self) -> array[int]:
        """Return the intervals with fraction 0. Calculated on first use: few simulations need them."""
        if self._gaps is None:
            befores = zip((0.0, *self._sums), (0.0, *self._times), strict=False)
            ends = zip(self._sums, self._times, strict=True)
            self._gaps = array(
                "q",
                [
                    index
                    for index, ((done, time), (sum_, end)) in enumerate(zip(befores, ends, strict=False))
                    if sum_ == done and end > time
                ],
            )
        return self._gaps
