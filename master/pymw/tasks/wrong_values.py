"""Turns the doubts that are proven into a DoubtError, for a task that has just ended and for a saved one.

    rng = numpy.random.default_rng(1)
    list(master.map(lambda _: rng.normal(), range(200)))    # must not return 200 equal numbers

Only the kinds in `Cause` raise. Honest programs often give cause for the other doubts, which stay warnings.
The reasons are a fact of the task's log, so a run saves them with the value, whatever the option `doubts` is.
"""

from __future__ import annotations

from collections.abc import Container, Iterable
from typing import Any

from pymw import terminal
from pymw.errors import DoubtError
from pymw.tasks import ending, log_facts
from pymw.tasks.ending import Ending
from pymw.tasks.reasons import Cause, Reason

RAISE, WARN = "raise", "warn"  # the values of the option `doubts`
_MAX_REASONS = 5  # of one task: a volunteer can give any number


def note(end: Ending, reasons: Iterable[Reason], calls: list[int] | None) -> list[Reason]:
    """Put the first few reasons into an ending's facts, and return them. In a chunk, they fail `calls`."""
    kept = list(dict.fromkeys(reasons))[:_MAX_REASONS]
    lines = [f"{reason.cause.value} {terminal.in_a_line(reason.message)}" for reason in kept]
    end.facts = {**end.facts, log_facts.WRONG: "\n".join(lines)}
    if calls is not None:
        end.facts[log_facts.WRONG_CALLS] = " ".join(map(str, calls))
    return kept


def wrong_calls(end: Ending, count: int) -> Container[int]:
    """Return the positions of the calls that fail in a chunk of `count`, which has raised DoubtError."""
    positions = end.facts.get(log_facts.WRONG_CALLS)
    return set(map(int, positions.split())) if positions else range(count)


def reasons_of(end: Ending) -> list[Reason]:
    """Return what `note` has put into an ending, except causes that only later releases know."""
    causes = {cause.value: cause for cause in Cause}
    lines = [line.partition(" ") for line in end.facts.get(log_facts.WRONG, "").splitlines()]
    return [Reason(causes[word], message) for word, _, message in lines if word in causes]


def error_for(reasons: Iterable[Reason], value: Any) -> DoubtError:
    """Return the exception for a call that has returned this value."""
    return DoubtError(". ".join(reason.message for reason in reasons), value)


def has_value(error: BaseException | None, end: Ending) -> bool:
    """Return whether a task that has ended with this error, or with none, has returned a value."""
    return error is None or (type(error) is DoubtError and end.status == ending.VALUE)
