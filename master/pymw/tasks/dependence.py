"""The reasons why the unfinished calls of a run still need their program.

Each part that keeps calls says so itself: a map, the dispatcher's queue, the packer, the interface.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

MOST_CALLS = 100_000  # unfinished ones that a program has as tasks, and that a project gets of it

TOO_MANY = f"a project gets at most {MOST_CALLS:,} calls at a time"
TOO_LARGE = "the arguments or the unread values of a map take too much memory to hand over all calls at once"
NO_LENGTH = "an iterable without a length is read only while the program runs (a list is handed over at once)"
BUFFERED = "buffersize= limits how many calls are handed over"
RETRIES = "retries= repeats a failed call only while the program runs"
COMPARES = "the function of agreement= compares results only while the program runs"
DISK_FULL = "the project's disk is full"
NO_ROOM = "the data of all calls may not fit on the project's disk at once"
PACKAGES = "the packages of some calls are not ready"


@dataclass(frozen=True, slots=True)
class Dependence:
    """The work that would not be finished if the program stopped now. Instances can be added.

    Attributes:
        calls: How many known calls the project does not have.
        reasons: Why the program is needed for more than a moment; each is a clause.
        platforms: The only ones for which the project's jobs have their packages; empty if any will do.
    """

    calls: int = 0
    reasons: tuple[str, ...] = ()
    platforms: tuple[str, ...] = ()

    def __add__(self, other: Dependence) -> Dependence:
        reasons = tuple(dict.fromkeys(self.reasons + other.reasons))
        return Dependence(self.calls + other.calls, reasons, self.platforms or other.platforms)


def only_for(platforms: Sequence[str]) -> str:
    """Return the sentence that says which computers can work while the program is away."""
    return f"Without the program, only computers for {', '.join(platforms)} get the calls' packages."
