"""When two results of a task agree: the option `agreement`, and its text form in a task's files."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from math import inf
from typing import Any

from pymw_worker.formats import outcome

from pymw.tasks import checks

BITWISE, ALIKE, CLOSE, FUNCTION = "bitwise", "alike", "close", "function"
PORTABLE: str = outcome.PORTABLE


@dataclass(frozen=True)
class Close:
    """Results agree if their numbers are close and everything else in them is equal.

    Floats, complex numbers and arrays are compared this way at any depth of the value: a and b are close
    if abs(a - b) <= max(rel * max(abs(a), abs(b)), abs), as in math.isclose, or if both are nan.

    Attributes:
        rel: the largest relative difference, as a fraction of the larger number.
        abs: the largest absolute difference that is always accepted; for numbers that should be 0.

    Raises:
        TypeError, ValueError: rel or abs is not a number of at least 0.
    """

    rel: float = 1e-9
    abs: float = 0.0

    def __post_init__(self) -> None:
        for name in ("rel", "abs"):
            value = getattr(self, name)
            if not 0 <= checks.number(name, value) < inf:
                raise ValueError(f"{name} is {value!r}: it must be 0 or more")
            object.__setattr__(self, name, float(value))


Function = Callable[[Any, Any], bool]
Agreement = str | Close | Function


def checked(name: str, value: Any) -> Agreement | None:
    """Return the agreement, or None to use the interface's default. Raises TypeError, ValueError."""
    if value is None or isinstance(value, Close) or (callable(value) and not isinstance(value, type)):
        return value
    expected = f'"{BITWISE}", "{ALIKE}", "{PORTABLE}", pymw.Close(...) or a function'
    if not isinstance(value, str):
        raise TypeError(f"{name} is {value!r}: it must be {expected}")
    if value not in (BITWISE, ALIKE, PORTABLE):
        raise ValueError(f"{name} is {value!r}: it must be {expected}")
    return value


def kind_of(agreement: Agreement) -> str:
    """Return BITWISE, ALIKE, PORTABLE, CLOSE or FUNCTION."""
    if isinstance(agreement, Close):
        return CLOSE
    return agreement if isinstance(agreement, str) else FUNCTION


def to_text(agreement: Agreement) -> str:
    """Write the agreement for a task's files; "" for those that workers need not know."""
    if isinstance(agreement, Close):
        return f"{CLOSE} {agreement.rel!r} {agreement.abs!r}"
    return PORTABLE if agreement == PORTABLE else ""


def from_text(text: str) -> Close | None:
    """Read what `to_text` wrote. None if results must be equal, or if this version does not know the text."""
    word, *numbers = text.split(" ")
    if word != CLOSE or len(numbers) != 2:
        return None
    try:
        return Close(float(numbers[0]), float(numbers[1]))
    except ValueError:
        return None
