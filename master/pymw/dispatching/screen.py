"""Writes all that displays show, from one thread, so that a program computes the same with and without them.

    say(text) ───────► texts ──────┐
    show(display) ───► statuses ───┴──► the thread "pymw screen" ───► terminal, notebook or log
    the program's print ───► ProgramOutput ───► waits until the footer is erased

A terminal may stop taking text at any time, as after Ctrl-S, and other libraries hold their own locks while
they write. The rules:

* Only this thread writes. The others leave their text here, and go back to their work.
* Nothing waits for this thread longer than `_PATIENCE`, and nothing waits again while it is stuck.
* The lock guards only the start and the end of the thread. No stream is touched while it is held.
"""

from __future__ import annotations

import itertools
import os
import queue
import sys
import threading
import time
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress
from contextvars import Context
from dataclasses import dataclass
from typing import IO, NamedTuple

from pymw import terminal
from pymw.dispatching import notebook
from pymw.dispatching.footer import Footer
from pymw.dispatching.program_output import ProgramOutput
from pymw.dispatching.terminal_device import Device
from pymw.system import interrupts

_PATIENCE = 2.0  # seconds
_POLL = 0.001  # seconds; a signal handler that prints would deadlock on the lock inside an Event
_MAX_TEXTS = 10_000  # that wait for a paused terminal
_FIRST_PAUSE, _LONGEST_PAUSE = 5.0, 60.0  # seconds between plain lines that stand in for a bar


class _Text(NamedTuple):
    """Whole lines that wait to be written, with the notebook's cell that they belong below."""

    lines: str
    stream: IO[str] | None
    cell: Context | None


@dataclass
class _Status:
    """What a display shows: rows for the footer, or else a plain line now and then."""

    stream: IO[str]
    rows: Sequence[str] = ()
    line: str = ""
    last_line: str = ""
    next_line_at: float = 0.0
    pause: float = _FIRST_PAUSE


class _Screen:
    """The output of all displays of this process. Any thread may use it."""

    def __init__(self) -> None:
        self._output = ProgramOutput(self._make_way)
        self.forget()

    def forget(self) -> None:
        """Begin with nothing to show. In a fork, all belongs to the parent."""
        self._output.unwatch()
        self._lock = threading.RLock()
        self._thread: threading.Thread | None = None
        self._wakeups: queue.SimpleQueue[None] = queue.SimpleQueue()
        self._texts: deque[_Text] = deque()
        self._statuses: dict[object, _Status] = {}  # by their display
        self._footer: Footer | None = None  # set before it is drawn, and until it is erased
        self._has_news = False
        self._busy_since: float | None = None

    def say(self, lines: str, stream: IO[str] | None = None) -> None:
        """Write whole lines soon, by default to sys.stderr."""
        if len(self._texts) < _MAX_TEXTS:
            self._texts.append(_Text(lines, stream, notebook.running_cell()))
            self._wake()

    def show(self, display: object, rows: Sequence[str], line: str, stream: IO[str]) -> None:
        """Keep a display's rows below the program's output, or if that is not safe, say its plain line.

        Call it regularly, because the program's output erases the rows.
        """
        status = self._statuses.setdefault(display, _Status(stream))
        status.rows, status.line = rows, line
        self._wake()

    def remove(self, display: object) -> None:
        """Erase a display's rows soon."""
        if self._statuses.pop(display, None) is not None:
            self._wake()

    def catch_up(self, patience: float = _PATIENCE) -> None:
        """Wait until all is written, unless the terminal has taken nothing for this many seconds."""
        self._wait_while(lambda: self._has_news or self._busy_since is not None, patience)

    def _make_way(self) -> None:
        """Have the footer erased, because the program is about to write."""
        if self._footer is not None:
            self._wakeups.put(None)
            self._wait_while(lambda: self._footer is not None, _PATIENCE)

    def _wait_while(self, condition: Callable[[], bool], patience: float) -> None:
        thread = self._thread
        if thread is None or thread.ident == threading.get_ident():
            return
        end = (self._busy_since or time.monotonic()) + patience
        while condition() and time.monotonic() < end:
            time.sleep(_POLL)

    def _wake(self) -> None:
        """Make the thread look at what there is to show."""
        with interrupts.delayed, self._lock:
            if not self._has_news:
                self._has_news = True
                self._wakeups.put(None)
            if self._thread is None:
                thread = threading.Thread(target=self._serve, name="pymw screen", daemon=True)
                with suppress(RuntimeError):  # the program is ending
                    thread.start()
                    self._thread = thread

    # Called in the thread.

    def _serve(self) -> None:
        while True:
            self._wakeups.get()
            self._busy_since = time.monotonic()
            self._has_news = False
            try:
                self._turn()
            except Exception:  # the program's streams may be any objects
                self._erase()
            with self._lock:
                self._busy_since = None
                if not (self._has_news or self._statuses):
                    self._thread = None
                    return

    def _turn(self) -> None:
        statuses = list(self._statuses.copy().values())
        device = Device.of(statuses[0].stream) if statuses else None
        wants_footer = self._choose_form(statuses, device)
        has_texts = bool(self._texts)
        if has_texts or not wants_footer or not self._output.is_quiet():
            self._erase()
        if not statuses:
            self._output.unwatch()
        if has_texts:
            self._write_texts()
        # A draw that is stuck would come out just before the program's next lines, too late to be erased.
        if wants_footer and device is not None and not terminal.is_paused(device.descriptor):
            self._draw([row for status in statuses for row in status.rows], device)

    def _choose_form(self, statuses: list[_Status], device: Device | None) -> bool:
        """Return whether there should be a footer. Where others draw, queue the plain lines that are due."""
        if device is not None and not device.is_free():
            self._output.forget_drawing()  # a line editor redraws its prompt, and is done when it lets go
            return False
        if device is not None and device.can_move and Device.of(_present(device.stream)):
            sees_all = self._output.watch(device.stream)
            if sees_all and not self._output.is_drawing():
                return True
        now = time.monotonic()
        for status in statuses:
            if status.line != status.last_line and now >= status.next_line_at:
                self._texts.append(_Text(f"{status.line}\n", status.stream, None))
                status.last_line, status.next_line_at = status.line, now + status.pause
                status.pause = min(2 * status.pause, _LONGEST_PAUSE)
        return False

    def _draw(self, rows: list[str], device: Device) -> None:
        # We set `_footer` and then look for writers. They do it in the opposite order, so one sees the other.
        footer = self._footer = self._footer or Footer(device)
        if self._output.is_quiet():
            footer.draw(rows)
        else:
            self._erase()

    def _erase(self) -> None:
        try:
            if self._footer is not None:
                self._footer.draw([])
        finally:
            self._footer = None

    def _write_texts(self) -> None:
        self._output.wait_for_gap()
        texts = [self._texts.popleft() for _ in range(len(self._texts))]
        for (stream, _), group in itertools.groupby(texts, lambda text: (text.stream, id(text.cell))):
            same = list(group)
            with suppress(Exception):  # from a library's stream
                notebook.in_cell(same[0].cell, _write, "".join(text.lines for text in same), _present(stream))


def _present(stream: IO[str] | None) -> IO[str] | None:
    """Return what stands for a stream now.

    Libraries such as rich replace sys.stderr, to keep all text above their bars. But a file or a buffer that
    the program has put in a terminal's place gets nothing of ours.
    """
    if stream is None or (terminal.is_terminal(stream) and terminal.is_terminal(sys.stderr)):
        return sys.stderr
    return stream


def _write(lines: str, stream: IO[str] | None) -> None:
    if device := Device.of(stream):
        device.insert(lines)
    else:
        terminal.show(stream, lines)


screen = _Screen()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=screen.forget)
