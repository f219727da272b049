"""Shows the user what calls have printed. They may print without end, or run on a hostile computer."""

from __future__ import annotations

import threading
import time
from typing import IO

from pymw_packager.plurals import counted

from pymw import terminal
from pymw.dispatching import printed_lines
from pymw.dispatching.screen import screen
from pymw.tasks.ending import Ending

_LINES_OF_STREAM = 40  # of one job; the last ones, as they tell how it ended
_LONGEST_LINE = 500  # characters
_LINES_PER_PERIOD = 400  # of all jobs
_PERIOD = 60.0  # seconds
_PATIENCE = 0.1  # seconds for which a job's value waits for its lines
_SHARE_OF_WAITING = 0.05  # of the time, at most
_TOO_MUCH = (
    "pymw: calls print a lot, so some of their output is left out here; future.stdout and future.stderr have "
    "it, and progress=False shows none\n"
)


class PrintedOutput:
    """Writes the output of one master's jobs to a terminal, or else to stderr. Any thread may use it."""

    def __init__(self, stream: IO[str] | None = None) -> None:
        self._stream = stream
        self._lock = threading.Lock()
        self._room = 0  # lines, until the period ends
        self._period_end = 0.0
        self._next_wait = 0.0
        self._has_left_out = False
        self._last: Ending | None = None

    def show(self, function: str, end: Ending) -> None:
        """Show what a job has printed, with the name of its function before each line."""
        if not (end.stdout or end.stderr):
            return
        with self._lock:
            if end is self._last:  # all calls of a job that has failed have the same ending
                return
            self._last = end
            if time.monotonic() >= self._period_end:
                self._room, self._period_end = _LINES_PER_PERIOD, time.monotonic() + _PERIOD
            if self._room > 0:
                lines = [*_last_lines(end.stdout), *_last_lines(end.printed_stderr)]
                self._room -= len(lines)
                name = terminal.in_a_line(function)
                text = "".join(f"[{name}] {line}\n" for line in lines)
            else:
                text = "" if self._has_left_out else _TOO_MUCH
                self._has_left_out = True
        if text:
            screen.say(text, self._stream)
            self._let_lines_go_first()

    def _let_lines_go_first(self) -> None:
        """Wait a moment, so that the lines come before whatever the program prints about the value."""
        began = time.monotonic()
        if began >= self._next_wait:
            screen.catch_up(_PATIENCE)
            self._next_wait = began + (time.monotonic() - began) / _SHARE_OF_WAITING


def show_whole(stream: IO[str] | None, printed: str) -> None:
    """Write a task's output as the program's own, as a pool does. A file gets its codes spelled out."""
    text = terminal.visible(printed)
    if text != printed and (terminal.is_terminal(stream) or terminal.notebook_display()):
        text = "".join(f"{_safe(line)}\n" for line in printed_lines.of(printed, _LONGEST_LINE + 1))
    terminal.show(stream, text)


def _last_lines(printed: str) -> list[str]:
    """Return the end of a stream's output, in lines that are safe for a terminal."""
    lines = printed_lines.of(printed, _LONGEST_LINE + 1)
    shown = [_safe(line) for line in lines[-_LINES_OF_STREAM:]]
    if left_out := len(lines) - len(shown):
        shown.insert(0, f"... ({counted(left_out, 'earlier line is', 'earlier lines are')} left out)")
    return shown


def _safe(line: str) -> str:
    cut = "..." if len(line) > _LONGEST_LINE else ""
    return terminal.visible(line[:_LONGEST_LINE]) + cut
