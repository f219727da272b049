"""How many tasks of a function were submitted, and how they have ended."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass


@dataclass(slots=True)
class FunctionCounts:
    """The numbers of one function's tasks. A task that raised an exception has failed.

    `is_open` says whether a map has more calls than it has submitted, so that `submitted` is not the total.
    """

    submitted: int = 0
    finished: int = 0
    failed: int = 0
    cancelled: int = 0
    is_open: bool = False

    def add(self, outcome: str, number: int) -> None:
        """Count tasks that are "finished", "failed" or "cancelled"."""
        setattr(self, outcome, getattr(self, outcome) + number)

    @property
    def ended(self) -> int:
        """The number of tasks that have ended in any way."""
        return self.finished + self.failed + self.cancelled


def total(functions: Iterable[FunctionCounts]) -> FunctionCounts:
    """Return the sums of several functions' counts."""
    sums = FunctionCounts()
    for counts in functions:
        sums.submitted += counts.submitted
        sums.finished += counts.finished
        sums.failed += counts.failed
        sums.cancelled += counts.cancelled
    return sums
