"""Notices when the program writes to its terminal, and whether it draws there, as a progress bar does.

While there is a footer, the binary buffers of the standard streams have another `write` and `flush`. All that
Python prints passes there, also through a handler that has kept an earlier sys.stderr. The text streams are
not touched, because IPython, rich and others replace those, or their `write`, and put back what they found.

Nothing here takes a lock: the caller may hold its library's, or be a signal handler.
"""

from __future__ import annotations

import os
import re
import stat
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import IO, Any

_MOVE_BACK = re.compile(rb"\r(?!\r*\n)|\x08|\x1b\[[0-9;]*[ADFGH]")
_QUIET_SECONDS = 0.1  # `input` flushes the streams, and then writes its prompt past them
_DRAWING_SECONDS = 5.0  # after the cursor has moved back
_GAP_SECONDS, _LONGEST_WAIT = 0.02, 0.5  # for a gap in the program's drawing
_POLL = 0.005
_METHODS = ("write", "flush")


class ProgramOutput:
    """Watches the program's streams, and calls `make_way` in its thread before each write."""

    def __init__(self, make_way: Callable[[], None]) -> None:
        self._make_way = make_way
        self._buffers: list[Any] = []
        self._writers: set[int] = set()  # the threads that are writing
        self._last_write = -_QUIET_SECONDS
        self.forget_drawing()

    def watch(self, screen: IO[str]) -> bool:
        """Watch the streams that go to a terminal; return False if output may reach it in another way."""
        streams = (screen, sys.stdout, sys.stderr, sys.__stdout__, sys.__stderr__)
        for stream in streams:
            buffer = _terminal_buffer(stream)
            if buffer is None or buffer in self._buffers:
                continue
            if vars(buffer).keys() & _METHODS:  # another library watches it
                return False
            self._buffers.append(buffer)
            buffer.write = partial(self._pass_on, buffer.write)
            buffer.flush = partial(self._pass_on, buffer.flush)
            self._last_write = time.monotonic()  # a thread may be inside the old `write`
        return not any(map(_is_pipe, streams))  # to a program such as tee

    def unwatch(self) -> None:
        """Give the streams their own methods back."""
        while self._buffers:
            attributes = vars(self._buffers.pop())
            for name in _METHODS:
                if getattr(attributes.get(name), "func", None) == self._pass_on:
                    del attributes[name]
        self._writers.clear()
        self.forget_drawing()

    def is_quiet(self, seconds: float = _QUIET_SECONDS) -> bool:
        """Return whether the program has not been writing for this long."""
        return not self._writers and time.monotonic() - self._last_write >= seconds

    def wait_for_gap(self) -> None:
        """Wait a little if the program is in the middle of drawing.

        tqdm moves down, draws an inner bar, and moves up, in three writes. It would end up in our line.
        """
        end = time.monotonic() + _LONGEST_WAIT
        while self.is_drawing() and not self.is_quiet(_GAP_SECONDS) and time.monotonic() < end:
            time.sleep(_POLL)

    def is_drawing(self) -> bool:
        """Return whether the program has redrawn something lately, or the cursor is still in such a row."""
        return self._is_in_drawn_row or time.monotonic() < self._drawing_until

    def forget_drawing(self) -> None:
        """Disregard what the program has drawn so far."""
        self._is_in_drawn_row = False
        self._drawing_until = 0.0

    def _pass_on(self, method: Callable[..., Any], *data: Any) -> Any:
        thread = threading.get_ident()
        try:
            self._writers.add(thread)
            self._make_way()
            answer = method(*data)
            if data:
                self._note(bytes(*data))
            return answer
        finally:
            self._last_write = time.monotonic()
            self._writers.discard(thread)

    def _note(self, data: bytes) -> None:
        last_row = data.rfind(b"\n") + 1
        if last_row:
            self._is_in_drawn_row = False
        if _MOVE_BACK.search(data):
            self._drawing_until = time.monotonic() + _DRAWING_SECONDS
            self._is_in_drawn_row = self._is_in_drawn_row or bool(_MOVE_BACK.search(data, last_row))


def _terminal_buffer(stream: Any) -> Any:
    """Return the binary stream below a stream that goes to a terminal; None for other streams."""
    with suppress(AttributeError, OSError, ValueError):
        if os.isatty(stream.buffer.fileno()) and hasattr(stream.buffer, "__dict__"):
            return stream.buffer
    return None


def _is_pipe(stream: Any) -> bool:
    with suppress(AttributeError, OSError, ValueError):
        mode = os.fstat(stream.fileno()).st_mode
        return stat.S_ISFIFO(mode) or stat.S_ISSOCK(mode)  # ksh makes its pipes of sockets
    return False
