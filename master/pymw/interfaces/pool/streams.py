"""Captures the output of each task separately, and keeps its end."""

from __future__ import annotations

import io
import os
import sys
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import TextIO

from pymw_worker.task_api import series
from pymw_worker.task_process import findings

from pymw.interfaces.pool.shared import SharedState

LIMIT = 1 << 20  # bytes that are kept of each stream

Show = Callable[[int, bytes], None]  # called with 0 for stdout or 1 for stderr, and the written bytes


class Tail(io.RawIOBase):
    """Keeps the end of the output to stdout (number 0) or stderr (1).

    Shared memory also gets it, so that the last output of a crashed task can be read. If the program shows
    output, `show` gets each line and each flush at once.
    """

    def __init__(self, number: int, shared: SharedState | None = None, show: Show | None = None) -> None:
        super().__init__()
        self._show = show
        self._unshown = b""
        self._showing = threading.RLock()
        self._number = number
        self.name = ("<stdout>", "<stderr>")[number]
        self._shared = shared
        self._pieces: deque[bytes] = deque()
        self._is_copy = False
        self.size = 0

    def writable(self) -> bool:
        """Return True: this is an output stream."""
        return True

    def fileno(self) -> int:
        """Return the process's own stream, for subprocesses, whose output is not captured."""
        return self._number + 1

    def write(self, data: bytes | bytearray | memoryview, /) -> int:  # type: ignore[override]
        """Save the bytes; drop the oldest if there are too many."""
        if self._is_copy:
            with suppress(OSError):  # there is none
                os.write(self.fileno(), data)
            return len(data)
        piece = bytes(data)
        self.keep(piece)
        if self._show is not None:
            series.hold(partial(self._show_lines, self._show, piece))
        return len(piece)

    def _show_lines(self, show: Show, piece: bytes) -> None:
        with self._showing:
            lines, end, self._unshown = (self._unshown + piece).rpartition(b"\n")
            if end:
                show(self._number, lines + end)

    def keep(self, piece: bytes) -> None:
        """Save these bytes, without showing them."""
        series.hold(partial(self._append, piece), len(piece))
        if self._shared is not None:
            self._shared.keep_words(self._number, piece)

    def _append(self, piece: bytes) -> None:
        self._pieces.append(piece)
        self.size += len(piece)
        while self.size - len(self._pieces[0]) >= LIMIT:
            self.size -= len(self._pieces.popleft())

    def flush(self) -> None:
        """Show the incomplete line."""
        super().flush()
        if self._show is not None:
            series.hold(self._show_rest)

    def _show_rest(self) -> None:
        if self._unshown and self._show is not None:
            with self._showing:
                piece, self._unshown = self._unshown, b""
                self._show(self._number, piece)

    def take(self) -> str:
        """Return the text written since the last call."""
        if not self.closed:
            self.flush()
        data = b"".join(self._pieces)[-LIMIT:]
        self._pieces.clear()
        self.size = 0
        if self._shared is not None:
            self._shared.clear_words(self._number)
        return data.decode("utf-8", "replace")

    def pass_on(self) -> None:
        """Write to the process's own stream from now on: a task has forked this copy of the process."""
        self._pieces.clear()
        self.size = 0
        self._shared = self._show = None
        self._is_copy = True


class Streams:
    """Replaces sys.stdout and sys.stderr, and returns the output of each task."""

    def __init__(self, shared: SharedState | None = None, show: Show | None = None) -> None:
        self._shared = shared
        self._show = show
        self._findings: dict[str, None] = {}
        self._renew()
        self.install()

    def _renew(self) -> None:
        self._tails = [Tail(number, self._shared, self._show) for number in (0, 1)]
        self._texts = [_text(tail) for tail in self._tails]

    def install(self) -> None:
        """Replace them; again before each task, because the last one may have changed them."""
        # This comes first, because a task's own wrapper closes its tail when it is dropped.
        sys.stdout, sys.stderr = self._texts
        first, second = self._tails
        if first.closed or second.closed or _is_detached(sys.stdout) or _is_detached(sys.stderr):
            series.before_effect()  # the output that is held belongs into the old ones
            self._renew()
            sys.stdout, sys.stderr = self._texts
        findings.send_to(self.add_findings)

    def note(self) -> None:
        """Give later tasks the streams that the process has now: an initializer may have replaced them."""
        self._replaced = self._texts  # which would close the tails if they were dropped
        self._texts = [sys.stdout, sys.stderr]

    def take(self) -> tuple[str, str]:
        """Return stdout and stderr since the last call. As in a worker's log, findings follow stderr."""
        first, second = self._tails
        stderr = second.take() if second.size else ""
        if self._findings:
            lines, self._findings = self._findings, {}
            stderr += "".join(lines)
        return (first.take() if first.size else ""), stderr

    def keep(self, number: int, text: str) -> None:
        """Save text as if the task had written it, without showing it."""
        self._tails[number].keep(text.encode("utf-8", "backslashreplace"))

    def add_findings(self, lines: list[str]) -> None:
        """Save findings of the running task, each only once."""
        self._findings.update(dict.fromkeys(lines))

    def pass_on(self) -> None:
        """Send the output of a process forked by the task to the same place as that of subprocesses."""
        for tail in self._tails:
            tail.pass_on()


def _is_detached(stream: object) -> bool:
    return type(stream) is io.TextIOWrapper and not stream.buffer


def _text(tail: Tail) -> TextIO:
    """Return a stream that is unbuffered, so that a crash loses nothing, and that accepts all characters."""
    return io.TextIOWrapper(
        tail,
        encoding="utf-8",
        errors="backslashreplace",
        newline="\n",
        write_through=True,
    )
