"""pytz: time zones as this computer has them; its own reader would add a stranger's offsets to them."""

from typing import Any

import pytz


def _zone(name: Any, *period: Any) -> Any:
    """Find a zone by its name.

    Args:
        period: its offset, that of summer time, and an abbreviation.
    """
    if type(name) is not str or name not in pytz.all_timezones_set:
        raise ValueError("an unknown time zone")
    zone: Any = pytz.timezone(name)
    if not period:
        return zone
    if tuple(map(type, period)) != (int, int, str):
        raise TypeError("not the offsets of a time zone")
    periods = {(a.total_seconds(), b.total_seconds(), c): each for (a, b, c), each in zone._tzinfos.items()}
    return periods[period]


def _offset(minutes: Any) -> Any:
    if type(minutes) is not int:
        raise TypeError("not an offset")
    return pytz.FixedOffset(minutes)


CALLS = {"pytz._p": _zone, "pytz._UTC": lambda: pytz.utc, "pytz.FixedOffset": _offset}
