"""How many calls of a function were submitted, and how they have ended."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field, replace

MOST_CAUSES = 100  # of a function's failures; those with further causes are only counted
LONGEST_CAUSE = 120  # characters


@dataclass(slots=True)
class FunctionCounts:
    """The numbers of one function's calls. A call that raised an exception has failed.

    Attributes:
        is_open: Whether a map has more calls than it has submitted, so that `submitted` is not the total.
        chunksize: The most calls that one task makes. A project takes such a task for a single call.
        causes: How many calls have failed, by a line about their error.
    """

    submitted: int = 0
    finished: int = 0
    failed: int = 0
    cancelled: int = 0
    is_open: bool = False
    chunksize: int = 1
    causes: dict[str, int] = field(default_factory=dict)

    def add(self, outcome: str, number: int, cause: str = "") -> None:
        """Count calls that are "finished", "failed" or "cancelled". A negative number takes that back."""
        setattr(self, outcome, getattr(self, outcome) + number)
        if cause in self.causes or (cause and len(self.causes) < MOST_CAUSES):
            self.causes[cause] = self.causes.get(cause, 0) + number
            if not self.causes[cause]:
                del self.causes[cause]

    def copy(self) -> FunctionCounts:
        """Return the counts as they are now."""
        return replace(self, causes=self.causes.copy())

    @property
    def ended(self) -> int:
        """The number of calls that have ended in any way."""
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
