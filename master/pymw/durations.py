"""Writes lengths of time for people, in the same way in messages, commands and web pages."""

from __future__ import annotations

_UNITS = ((86_400.0, "days"), (3600.0, "hours"), (60.0, "minutes"))


def duration(seconds: float) -> str:
    """Return a length of time in the largest unit of which it has two: "40 ms", "1.5 s", "90 s", "3 days"."""
    for size, unit in _UNITS:
        if seconds >= 2 * size:
            return f"{seconds / size:.0f} {unit}"
    if seconds >= 10:
        return f"{seconds:.0f} s"
    milliseconds = round(1000 * seconds)
    if milliseconds >= 1000:
        return f"{seconds:.2g} s"
    return f"{milliseconds} ms" if milliseconds > 0 else "0 s"


def ago(then: float, now: float) -> str:
    """Return a unix time relative to now, to the second at best: "3 hours ago", or "in 20 s"."""
    text = duration(round(abs(now - then)))
    return f"{text} ago" if now >= then else f"in {text}"
