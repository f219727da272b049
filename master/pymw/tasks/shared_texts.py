"""Joins some of a job's findings for each of its calls, within a limit.

A job has up to 100,000 calls, and a volunteer can send megabytes of findings that hold for each of them.
"""

from __future__ import annotations

ROOM = 1 << 27  # bytes for one job

_REFERENCE = 8  # bytes that each line takes in a key


class SharedTexts:
    """The texts of one job's calls. Calls with equal lines get the same object."""

    def __init__(self, separator: str) -> None:
        self._separator = separator
        self._texts: dict[tuple[str, ...], str] = {}
        self._room = ROOM

    def of(self, lines: tuple[str, ...]) -> str | None:
        """Return these lines as one text; None if there is no room for a further one."""
        text = self._texts.get(lines)
        if text is None and self._room > 0:
            text = self._texts[lines] = self._separator.join(lines)
            self._room -= len(text) + _REFERENCE * len(lines)
        return text
