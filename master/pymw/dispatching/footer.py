"""Draws some rows, such as a progress bar, below everything that the program has written to its terminal.

The user has not asked for these rows, so they must not change or erase any output. rich.live does both: it
sends stdout to its own console, wraps the lines, and moves the cursor up over whatever it has not seen. A
footer is drawn below the cursor instead, which stays where the program has left it: at a prompt, or in an
unfinished line.
"""

from __future__ import annotations

from collections.abc import Sequence

from pymw.dispatching.terminal_device import RESTORE_CURSOR, SAVE_CURSOR, Device, room_below

_ERASE_BELOW, _ERASE_RIGHT = "\x1b[J", "\x1b[K"
_NO_WRAP, _WRAP = "\x1b[?7l", "\x1b[?7h"  # a row that is too wide would scroll the screen
_FREE_ROWS = 2  # of the screen, for the cursor and the last output


class Footer:
    """The rows below a terminal's cursor. Only the screen's thread uses it."""

    def __init__(self, device: Device) -> None:
        self._device = device
        self._drawn: Sequence[str] = ()

    def draw(self, rows: Sequence[str]) -> None:
        """Replace the rows."""
        rows = tuple(rows[: max(0, self._device.size().lines - _FREE_ROWS)])
        if rows == self._drawn:
            return
        text = ""
        if self._drawn:
            # The user's Enter, or another process's output, may have moved the cursor into an old row.
            # Old rows that new ones cover stay: a terminal that gets the text in pieces would flicker.
            text = _ERASE_RIGHT if len(rows) == len(self._drawn) else _ERASE_BELOW
        if rows:
            below = "".join(f"\r\n{_ERASE_RIGHT}{row}" for row in rows)
            text += f"{room_below(len(rows))}{SAVE_CURSOR}{_NO_WRAP}{below}{_WRAP}{RESTORE_CURSOR}"
        self._drawn = rows
        self._device.write(text)
