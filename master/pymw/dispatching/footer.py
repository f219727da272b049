"""Keeps some lines, such as a progress bar, below everything that the program writes to its terminal.

The user has not asked for these lines, so they must not change or erase any output. rich.live does both: it
sends stdout to its own console, wraps the lines, and moves the cursor up over whatever it has not seen. A
footer is drawn below the cursor instead, which stays where the program has left it: at a prompt, in an
unfinished line, or in another library's bar.
"""

from __future__ import annotations

import os
import stat
import sys
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import IO, Any

from pymw import terminal

_ERASE_BELOW, _ERASE_RIGHT = "\x1b[J", "\x1b[K"
_DOWN = "\x1bD"  # scrolls if necessary, and unlike a newline keeps the column
_SAVE_CURSOR, _RESTORE_CURSOR = "\x1b7", "\x1b8"
_FREE_ROWS = 2  # of the screen, for the cursor and the last output


class _Footer:
    """The lines of all displays of this process. Any thread may use it."""

    def __init__(self) -> None:
        self.forget()

    def forget(self) -> None:
        """Begin without lines. In a fork they belong to the parent, whose thread may have held the lock."""
        self._lock = threading.RLock()
        self._lines: dict[object, Sequence[str]] = {}  # by their display
        self._drawn: list[str] = []
        self._screen: IO[str] | None = None
        self._has_text_ahead = False  # of the cursor, in its row, as after print(count, end="\r")
        self._unwatch: list[Callable[[], None]] = []

    def show(self, display: object, lines: Sequence[str], screen: IO[str], height: int) -> None:
        """Replace a display's lines. Call it regularly, because the program's output erases them."""
        with self._lock:
            if not self._lines:
                self._screen = screen
                self._has_text_ahead = False
                for stream in {sys.stdout, sys.stderr, screen}:
                    self._watch(stream)
            self._lines[display] = lines
            wanted = [line for each in self._lines.values() for line in each]
            self._draw(wanted[: max(0, height - _FREE_ROWS)] if _is_free(screen) else [])

    def remove(self, display: object) -> None:
        """Erase a display's lines."""
        with self._lock:
            self._lines.pop(display, None)
            self._draw([])
            while not self._lines and self._unwatch:
                self._unwatch.pop()()

    def _draw(self, lines: list[str]) -> None:
        if lines == self._drawn:
            return
        # Old lines that new ones cover stay: a terminal that gets the text in pieces would flicker.
        is_covered = len(lines) == len(self._drawn)
        if self._has_text_ahead:
            text = "" if is_covered else _below([_ERASE_BELOW])
        else:  # another process's output may have moved the cursor into an old line
            text = _ERASE_RIGHT if is_covered else _ERASE_BELOW
        if lines:
            text += _below([_ERASE_RIGHT + line for line in lines])
        self._drawn = []  # or `_write` would erase them first
        has_text_ahead = self._has_text_ahead  # `_write` takes our text for the program's
        terminal.show(self._screen, text)
        self._has_text_ahead = has_text_ahead
        self._drawn = lines

    def _watch(self, stream: Any) -> None:
        """Erase the lines before each write to a stream, if that may reach the terminal.

        The stream gets another `write`, and is not replaced: logging's handlers keep the object.
        """
        if not (terminal.is_terminal(stream) or _is_pipe(stream)):
            return
        with suppress(AttributeError, TypeError):  # it takes no attributes
            if "write" not in vars(stream):
                stream.write = partial(self._write, stream.write)
                self._unwatch.append(partial(vars(stream).pop, "write", None))

    def _write(self, write: Callable[[str], int], text: str) -> int:
        with self._lock:
            self._draw([])
            written = write(text)
            if text:
                self._has_text_ahead = text.endswith(("\r", "\b"))
            return written


def _below(rows: Sequence[str]) -> str:
    """Return the text that writes rows below the cursor, and leaves the cursor where it is."""
    make_room = f"{_DOWN * len(rows)}\x1b[{len(rows)}A"
    text = "".join(f"\r\n{row}" for row in rows)
    return f"{make_room}{_SAVE_CURSOR}{text}{_RESTORE_CURSOR}"


def _is_pipe(stream: Any) -> bool:
    """Return whether a stream goes to another program, such as tee."""
    with suppress(AttributeError, OSError, ValueError):
        return stat.S_ISFIFO(os.fstat(stream.fileno()).st_mode)
    return False


def _is_free(screen: IO[str]) -> bool:
    """Return False in a background job, and while a line editor, a pager or a debugger has the terminal."""
    if sys.platform == "win32":
        return True
    import termios  # noqa: PLC0415  Windows lacks it

    with suppress(OSError, ValueError, termios.error):  # it is not the terminal that controls the program
        _, _, _, local_modes, *_ = termios.tcgetattr(screen.fileno())
        if not local_modes & termios.ICANON:
            return False
        return os.tcgetpgrp(screen.fileno()) == os.getpgrp()
    return True


footer = _Footer()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=footer.forget)
