"""Validates users' arguments immediately: a wrong value would otherwise fail much later, and elsewhere."""

from __future__ import annotations

import operator
import re
from collections.abc import Mapping
from numbers import Real
from typing import Any

from pymw.system import thread_warnings

_FOREVER = 3e9  # seconds, a century: the system's clocks and waits accept little more
_LONGEST = 1e9  # seconds: the longest run time or deadline of a task
_LARGEST = 1e15  # bytes
_SIZE = re.compile(r"\s*(?P<number>[0-9]+(\.[0-9]+)?)\s*(?P<unit>[a-z]+)\s*", re.IGNORECASE)
# A single letter is a power of 1024, as for Slurm and HTCondor.
_UNITS = {"b": 1} | {
    letter + ending: base**power
    for power, letter in enumerate("kmgt", 1)
    for ending, base in (("b", 1000), ("ib", 1024), ("", 1024))
}
MEGABYTE = 10**6


def whole(name: str, value: Any, least: int | None = 1) -> int:
    """Return a whole number, such as an int or a numpy integer.

    Raises TypeError, or ValueError below `least`.
    """
    try:
        number = operator.index(value)
    except TypeError:
        number = None
    if number is None or isinstance(value, bool):
        raise TypeError(f"{name} is {value!r}: it must be a whole number")
    if least is not None and number < least:
        raise ValueError(f"{name} is {value!r}: it must be {least} or more")
    return number


def number(name: str, value: Any, what: str = "a number") -> float:
    """Return a number other than nan.

    Raises TypeError or ValueError.

    Args:
        what: describes a valid value, for the message.
    """
    comparable: Any = value  # Real does not promise comparisons
    if not isinstance(value, Real) or isinstance(value, bool):
        raise TypeError(f"{name} is {value!r}: it must be {what}")
    if not (comparable < 0 or comparable >= 0):  # nan; math.isnan rejects large integers
        raise ValueError(f"{name} is {value!r}: it must be {what}")
    return comparable  # type: ignore[no-any-return]  # unchanged: a numpy number is fine


def time_limit(name: str, value: Any) -> float | None:
    """Return seconds above 0.

    None means no limit, and so does infinity. Raises TypeError, ValueError.
    """
    if value is None:
        return None
    expected = "a number of seconds above 0, or None"
    if number(name, value, expected) <= 0:
        raise ValueError(f"{name} is {value!r}: it must be {expected}")
    return None if value > _FOREVER else value


def seconds(name: str, value: Any) -> float:
    """Return a duration: seconds above 0. Raises TypeError, ValueError."""
    expected = f"a number of seconds above 0, and at most {_LONGEST:g}"
    if not 0 < number(name, value, expected) <= _LONGEST:
        raise ValueError(f"{name} is {value!r}: it must be {expected}")
    return float(value)


def nbytes(name: str, value: Any) -> int:
    """Return the bytes of a size such as 2e9 or "2GB". Raises TypeError, ValueError."""
    expected = f'a number of bytes from 1 to {_LARGEST:g}, or a size with a unit, such as "4GB"'
    size = value
    typed = _SIZE.fullmatch(value) if isinstance(value, str) else None
    if typed and typed["unit"].lower() in _UNITS:
        size = float(typed["number"]) * _UNITS[typed["unit"].lower()]
    if not 1 <= number(name, size, expected) <= _LARGEST:
        raise ValueError(f"{name} is {value!r}: it must be {expected}")
    return round(size) if typed else int(size)


def new_sizes(given: Mapping[str, Any]) -> None:
    """Check the valid options that a program gives for sizes that are meant as MB or GB, as for Slurm.

    Options that a run has stored never come here. Raises ValueError.
    """
    for name in ("memory", "disk"):
        value = given.get(name)
        if value is not None and (size := nbytes(name, value)) < MEGABYTE:
            raise ValueError(
                f"{name}={value!r} means {size} bytes, but it must be 1 MB or more: "
                f"write a larger unit, as in {_in_larger_units(name, size)}"
            )
    value = given.get("max_result")  # a small result is usual
    if value is not None and not isinstance(value, str) and value < MEGABYTE:
        size = int(value)
        thread_warnings.warn(
            f"max_result={size} means {size} bytes: write the unit, as in "
            f'{_in_larger_units("max_result", size)}, or "{size}B" to confirm'
        )


def _in_larger_units(name: str, size: int) -> str:
    return f'{name}="{size}MB"' + (f' or {name}="{size}GB"' if size < 1000 else "")


def waiting_time(name: str, value: Any) -> float | None:
    """Return how many seconds to wait; None means forever, and so does infinity.

    As in concurrent.futures, a negative number means not to wait at all. Raises TypeError, ValueError.
    """
    if value is None:
        return None
    seconds = number(name, value, "a number of seconds, or None")
    return None if seconds > _FOREVER else max(0.0, seconds)


def share(name: str, value: Any, usual: float) -> float:
    """Return a number from 0 to 1; `usual` for True. Raises TypeError, ValueError."""
    if value is None or isinstance(value, bool):
        return usual if value else 0.0
    expected = "True, False or a share from 0 to 1, such as 0.1"
    if not 0 <= number(name, value, expected) <= 1:
        raise ValueError(f"{name} is {value!r}: it must be {expected}")
    return float(value)


def flag(name: str, value: Any) -> bool:
    """Return True or False. Raises TypeError for everything else."""
    if value is True or value is False or (isinstance(value, int) and value in (0, 1)):
        return bool(value)
    raise TypeError(f"{name} is {value!r}: it must be True or False")
