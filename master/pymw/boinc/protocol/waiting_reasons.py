"""The reasons why tasks wait, as a program counts and shows them.

A project's reasons come from its server (`pymw_server/protocol/waiting_causes.py`).
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import TypeVar

from pymw_packager.plurals import noun
from pymw_packager.sizes import size
from pymw_packager.warn_once import WarnOnce
from pymw_worker.gpu.cards import TITLES

from pymw.errors import PyMWError

T = TypeVar("T")

# Kinds of reasons that other modules look for.
BUILDING = "building"
NEW = "new"
RESTING = "resting"
_WITHOUT_COMPUTER = ("needs", "tried", "failed", "absent", "killer", "rejected")


_CHECK_PERIOD = 10.0  # seconds between checks, and until the first: a server may still be starting
_CHECKED_JOBS = 100  # jobs that are checked
_FRESH = 2.0  # seconds for which a reason is reused, so that a program may ask for each of its tasks


@dataclass(frozen=True, slots=True)
class Reason:
    """Why a task waits, or who has it.

    Attributes:
        kind: one word, the same for all reasons of this kind.
        text: for people; it continues the words "the task waits: ".
        is_fixable: whether the user or the project's owner should fix it.
        fraction: how much of this step is done, from 0 to 1; None if that is not measured.
        is_running: whether a computer is computing the task now; None if that is so whenever one has it.
    """

    kind: str
    text: str
    is_fixable: bool = False
    fraction: float | None = None
    is_running: bool | None = None

    @property
    def needs_other_computers(self) -> bool:
        """Whether none of the known computers is computing the task, or is going to."""
        return self.kind.removeprefix("agreement-") in _WITHOUT_COMPUTER and not self.is_running


# All that a stock server tells a program by URL about a job that a computer has, or has had.
SENT = Reason("computing", "a volunteer has it")


@dataclass(frozen=True, slots=True)
class Share:
    """The tasks that have one kind of reason.

    Attributes:
        reason: that of one of them.
        is_estimate: whether `count` comes from a sample.
        is_example: whether the others' reasons have other texts, as with other computers.
    """

    reason: Reason
    count: int
    is_estimate: bool = False
    is_example: bool = False

    @property
    def line(self) -> str:
        """The number of tasks and their reason, for people."""
        tasks = f"{'about ' * self.is_estimate}{self.count} {noun(self.count, 'task')}"
        return f"{tasks}: {'for example, ' * self.is_example}{self.reason.text}"


class Census:
    """Counts tasks by their kind of reason. Finding a reason costs time, so large groups are sampled."""

    def __init__(self) -> None:
        self._shares: dict[tuple[str, bool], Share] = {}

    def add(self, sample: Sequence[tuple[Reason, int]], total: int) -> None:
        """Count a group of `total` tasks, given some of its reasons, each with its number of tasks."""
        sampled = sum(count for _, count in sample)
        is_estimate = sampled != total and len({reason.kind for reason, _ in sample}) > 1
        seen = counted = 0
        for reason, count in sample:
            seen += count
            # Rounding the sum so far, and not each part, keeps the total.
            part = round(seen * total / sampled) - counted
            counted += part
            self._add(Share(reason, part, is_estimate))

    def _add(self, new: Share) -> None:
        key = new.reason.kind, bool(new.reason.is_running)
        known = self._shares.get(key)
        if known is not None:
            is_example = known.is_example or known.reason.text != new.reason.text
            new = Share(
                known.reason, known.count + new.count, known.is_estimate or new.is_estimate, is_example
            )
        self._shares[key] = new

    def shares(self) -> list[Share]:
        """Return the counts: fixable reasons first, then frequent ones."""
        shares = [share for share in self._shares.values() if share.count]
        return sorted(shares, key=lambda share: (not share.reason.is_fixable, -share.count))


def spread(items: Sequence[T], most: int) -> Sequence[T]:
    """Return at most `most` of the items, at even distances."""
    return items[:: -(-len(items) // most) or 1]


def card(gpu: str, memory: int) -> str:
    """Describe the graphics card that the options gpu and gpu_memory ask for."""
    return f"a GPU for {TITLES.get(gpu, gpu)}" + (f" with {size(memory)} of memory" if memory else "")


def with_card(reason: Reason, needed: tuple[str, int] | None) -> Reason:
    """Explain why a queued task with this Options.card waits. Clients don't say why they don't ask."""
    if not needed or reason.kind != "queue":
        return reason
    text = (
        f"it goes to the next computer that asks for work for {card(*needed)}; clients don't ask while "
        "their GPUs are busy, excluded, or suspended, as they are by default while the computer is in use"
    )
    return replace(reason, kind="card", text=text)


class Delays:
    """Finds out why a program's jobs are waiting, and warns once of each fixable reason.

    Attributes:
        fixable: The fixable reasons as of the last check, a line for each kind; "" if there are none.
    """

    def __init__(self, ask: Callable[[Sequence[str]], dict[str, Reason]]) -> None:
        """Use `ask` to get the project's reasons for jobs by name."""
        self._ask = ask
        self._warnings = WarnOnce()
        self._next = time.monotonic() + _CHECK_PERIOD
        self._known: dict[str, Reason] = {}
        self._until = 0.0
        self.fixable = ""

    def look(self, names: Sequence[str]) -> dict[str, Reason]:
        """Check some unfinished jobs, if the last check is old enough, and return their reasons."""
        now, checked = time.monotonic(), {}
        if not names:
            self._next = now + _CHECK_PERIOD
            self.fixable = ""
        elif now >= self._next:
            self._next = now + _CHECK_PERIOD
            checked = self.of(names[:_CHECKED_JOBS])
            reasons = checked.values()
            texts_by_kind = {reason.kind: reason.text for reason in reasons if reason.is_fixable}
            self.fixable = "\n".join(texts_by_kind.values())
            for reason in reasons:
                # A program that seems to hang must say why, even if waiting is all that helps.
                if reason.is_fixable or reason.kind in (BUILDING, RESTING):
                    self._warnings.warn(f"tasks are waiting: {reason.text}", topic=reason.kind)
        return checked

    def of(self, names: Sequence[str]) -> dict[str, Reason]:
        """Return why these jobs are waiting, as far as the project knows."""
        now = time.monotonic()
        if now > self._until:
            self._known, self._until = {}, now + _FRESH
        known = self._known
        if new := [name for name in names if name not in known]:
            try:
                known.update(self._ask(new))
            except PyMWError as error:
                known.update(dict.fromkeys(new, Reason("unreachable", str(error), True, is_running=False)))
        return {name: known[name] for name in names if name in known}
