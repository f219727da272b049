"""Estimates how long a master's tasks will still take."""

from __future__ import annotations

import time
import weakref
from collections import deque
from collections.abc import Iterator, Mapping, Sequence
from typing import Protocol

from pymw.boinc.protocol.waiting_reasons import Share
from pymw.tasks.dependence import Dependence

_RESOLUTION = 200  # the most samples that are kept
_LONGEST_STEP = 30.0  # seconds between two looks; in a longer gap the program was stopped, as by Ctrl+Z


class TaskSource(Protocol):
    """Submits tasks little by little, as a map does."""

    def tasks_to_come(self) -> int | None:
        """Return about how many tasks it will still submit; None if that is not known."""

    def dependence(self) -> Dependence:
        """Return the calls that it has not submitted, and why it does not submit them now."""

    def withdraw(self) -> None:
        """Submit no more, and cancel the tasks that no computer has taken, unless they are promised."""


class TaskSources:
    """The sources of a master's tasks, while they exist. Any thread may use it."""

    def __init__(self) -> None:
        # Unlike a WeakSet, this can be copied while another thread adds to it.
        self._references: set[weakref.ref[TaskSource]] = set()

    def add(self, source: TaskSource) -> None:
        """Add a source."""
        self._references.add(weakref.ref(source, self._references.discard))

    def __iter__(self) -> Iterator[TaskSource]:
        sources = [reference() for reference in self._references.copy()]
        return (source for source in sources if source is not None)

    def tasks_to_come(self) -> int | None:
        """Return about how many tasks will still be submitted; None if a source does not know it."""
        total = 0
        for source in self:
            tasks = source.tasks_to_come()
            if tasks is None:
                return None
            total += tasks
        return total


class TimeLeft:
    """Follows a master's counts. Only the time in which tasks run counts, and of that the later half.

    So neither the wait for the first computer nor a night without any distorts the estimate.
    """

    def __init__(self) -> None:
        self._last = time.monotonic()
        self._working = 0.0  # seconds
        self._samples: deque[tuple[float, int]] = deque()  # those seconds, and the tasks that had ended

    def seconds(self, state: Mapping[str, int], to_come: int | None, shares: Sequence[Share]) -> float | None:
        """Return the seconds of computing that are left; None if that is not known. Call it regularly.

        Args:
            state: The master's counts.
            to_come: The tasks that are not submitted yet; None if their number is not known.
            shares: Where the unfinished tasks are.
        """
        ended = state["finished"] + state["failed"]
        unfinished = state["submitted"] - ended - state["cancelled"]
        self._note(ended, any(share.reason.is_running for share in shares))
        then, ended_then = self._samples[0]
        if to_come is None or ended == ended_then or not unfinished + to_come:
            return None
        return (unfinished + to_come) * (self._working - then) / (ended - ended_then)

    def _note(self, ended: int, is_running: bool) -> None:
        now, samples = time.monotonic(), self._samples
        has_more = bool(samples) and ended > samples[-1][1]
        if is_running or has_more:  # short tasks may begin and end between two looks
            self._working += min(now - self._last, _LONGEST_STEP)
        self._last = now
        if not samples or (has_more and self._working - samples[-1][0] >= self._working / _RESOLUTION):
            samples.append((self._working, ended))
        elif has_more:
            samples[-1] = (samples[-1][0], ended)
        while len(samples) > 2 and samples[1][0] <= self._working / 2:
            samples.popleft()
