"""Writes to the terminal or file behind one of Python's own streams, without using that stream.

A write to a paused terminal blocks. Inside sys.stderr it would hold the lock of the stream's buffer, which
the program needs for its own output, and Python for its exit.
"""

from __future__ import annotations

import io
import os
import re
import sys
import unicodedata
from contextlib import suppress
from dataclasses import dataclass
from typing import IO

SAVE_CURSOR, RESTORE_CURSOR = "\x1b7", "\x1b8"
_DOWN = "\x1bD"  # scrolls if necessary, and unlike a newline keeps the column
_COLOUR = re.compile(r"\x1b\[[0-9;]*m")
_VIRTUAL_TERMINAL = 4  # ENABLE_VIRTUAL_TERMINAL_PROCESSING, a mode of Windows' consoles
USUAL_SIZE = os.terminal_size((80, 24))


@dataclass(frozen=True, slots=True)
class Device:
    """The descriptor of a stream.

    Attributes:
        can_move: Whether it is a terminal that can move its cursor.
    """

    stream: io.TextIOWrapper
    descriptor: int
    can_move: bool

    @classmethod
    def of(cls, stream: IO[str] | None) -> Device | None:
        """Return a stream's device; None if it has none, or is a library's object that must see all text."""
        if type(stream) is not io.TextIOWrapper:
            return None
        try:
            descriptor = stream.fileno()
        except (OSError, ValueError):
            return None
        # A compressed file or an encrypted socket has a descriptor too, but changes the bytes on their way.
        raw = getattr(stream.buffer, "raw", stream.buffer)
        if type(raw) is not io.FileIO and not os.isatty(descriptor):
            return None
        return cls(stream, descriptor, os.isatty(descriptor) and _knows_escape_codes(descriptor))

    def size(self) -> os.terminal_size:
        """Return the terminal's columns and lines."""
        with suppress(OSError):
            if all(size := os.get_terminal_size(self.descriptor)):
                return size
        return USUAL_SIZE

    def is_free(self) -> bool:
        """Return False in a background job, and while a line editor, pager or debugger has the terminal."""
        return not (self._is_in_background() or self._has_mode("ICANON") is False)

    def insert(self, lines: str) -> None:
        """Write whole lines above the cursor's row, which stays whole: it may hold a prompt or a bar."""
        if not self.can_move:
            self.write(lines.replace("\n", os.linesep))
            return
        size = self.size()
        encoding = self.stream.encoding
        as_written = lines.encode(encoding, "backslashreplace").decode(encoding)
        self.write("".join(_inserted(line, size) for line in as_written.removesuffix("\n").split("\n")))

    def write(self, text: str) -> None:
        """Write in one piece, which a terminal does not mix with the output of other threads or processes."""
        if self._has_mode("TOSTOP") and self._is_in_background():  # the system would stop the program
            return
        data = text.encode(self.stream.encoding, "backslashreplace")
        # Unlike os.write, this file also knows how a console of Windows takes Unicode.
        with suppress(OSError), open(self.descriptor, "wb", buffering=0, closefd=False) as raw:
            while data and (written := raw.write(data)):
                data = data[written:]

    def _is_in_background(self) -> bool:
        if sys.platform != "win32":
            with suppress(OSError):  # it is not the terminal that controls the program
                return os.tcgetpgrp(self.descriptor) != os.getpgrp()
        return False

    def _has_mode(self, name: str) -> bool | None:
        """Return whether the terminal has one of termios's local modes; None if that is not known."""
        if sys.platform != "win32":
            import termios  # noqa: PLC0415  Windows lacks it

            with suppress(OSError, termios.error):
                _, _, _, local_modes, *_ = termios.tcgetattr(self.descriptor)
                return bool(local_modes & getattr(termios, name))
        return None


def room_below(rows: int) -> str:
    """Return the text that scrolls until the screen has this many rows below the cursor."""
    return f"{_DOWN * rows}\x1b[{rows}A"


def _inserted(line: str, size: os.terminal_size) -> str:
    """Return the text that moves the cursor's row down, cursor and all, and puts a line in its place."""
    rows = _rows_of(line, size.columns)
    if rows >= size.lines:
        return f"{line}\n"
    insert_rows, follow_row = f"\x1b[{rows}L", f"\x1b[{rows}B"
    return f"{room_below(rows)}{SAVE_CURSOR}{insert_rows}\r{line}\n{RESTORE_CURSOR}{follow_row}"


def _rows_of(line: str, columns: int) -> int:
    """Return how many rows a line takes when the terminal wraps it."""
    rows, column = 1, 0
    for character in _COLOUR.sub("", line).expandtabs():
        if unicodedata.category(character) in ("Mn", "Me", "Cf"):  # it joins the character before it
            continue
        width = 2 if unicodedata.east_asian_width(character) in "WF" else 1
        if column + width > columns:
            rows, column = rows + 1, 0
        column += width
    return rows


def _knows_escape_codes(descriptor: int) -> bool:
    if sys.platform == "win32":
        import ctypes  # noqa: PLC0415
        import msvcrt  # noqa: PLC0415

        mode = ctypes.c_ulong()
        handle = ctypes.c_void_p(msvcrt.get_osfhandle(descriptor))
        ctypes.WinDLL("kernel32").GetConsoleMode(handle, ctypes.byref(mode))
        if not mode.value & _VIRTUAL_TERMINAL:
            return False
    return os.environ.get("TERM", "").lower() not in ("dumb", "unknown")
