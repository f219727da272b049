"""Lays out a bar and its words for a terminal.

It does not use rich, whose import draws from the generator of the module `random`. A program that has seeded
that would get other numbers with the display than without it.
"""

from __future__ import annotations

import os
import textwrap
from typing import IO

from pymw.dispatching.terminal_device import USUAL_SIZE, Device

_WIDEST_BAR, _NARROWEST_BAR = 40, 10  # characters
_GREEN, _GREY, _USUAL_COLOUR = "\x1b[32m", "\x1b[90m", "\x1b[0m"


class BarRows:
    """Makes rows that suit a stream's terminal as it is now."""

    def __init__(self, stream: IO[str] | None) -> None:
        device = Device.of(stream)
        size = device.size() if device else USUAL_SIZE
        self._width = max(1, size.columns - 1)  # some terminals wrap a full row
        self._has_colour = bool(device and device.can_move) and not os.environ.get("NO_COLOR")
        self._has_unicode = str(getattr(stream, "encoding", "")).lower().startswith("utf")

    def of(self, words: str, fraction: float | None, label: str = "") -> list[str]:
        """Return the rows with a label, a bar if `fraction` is known, and the words."""
        start = f"{label} " if label else ""
        room = self._width - len(start) - 1
        if fraction is None or room < 2 * _NARROWEST_BAR:
            return textwrap.wrap(start + words, self._width)
        # The bar's width does not follow the words, which change all the time.
        width = min(_WIDEST_BAR, max(_NARROWEST_BAR, self._width // 4))
        indent = " " * (len(start) + width + 1)  # only the first row has the bar
        first, *others = textwrap.wrap(words, self._width, initial_indent=indent) or [""]
        return [f"{start}{self._bar(fraction, width)} {first.lstrip()}", *others]

    def _bar(self, fraction: float, width: int) -> str:
        filled = int(width * min(1.0, max(0.0, fraction)))
        full, empty = "━─" if self._has_unicode else "#-"
        done, rest = full * filled, empty * (width - filled)
        return f"{_GREEN}{done}{_GREY}{rest}{_USUAL_COLOUR}" if self._has_colour else done + rest
