"""Logs and stops like BOINC's own daemons, so that bin/stop and the administrator's tools work.

A line of the log is `2026-11-25 04:00:00.1234 [CRITICAL] text`. A daemon stops after a signal, or when
bin/stop has created the file stop_daemons.
"""

from __future__ import annotations

import contextlib
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager
from enum import IntEnum
from pathlib import Path
from typing import TextIO

# By name, because Windows lacks one; there, the program only reports that no server can run.
_SIGNALS = [number for number in signal.Signals if number.name in ("SIGTERM", "SIGHUP", "SIGINT")]
_POLL = 1.0  # seconds between checks for the file


class Level(IntEnum):
    """The importance of a message. The option -d selects the levels that a daemon writes."""

    CRITICAL = 1
    WARNING = 2
    NORMAL = 3
    DEBUG = 4


_LABELS = {
    Level.CRITICAL: "[CRITICAL]",
    Level.WARNING: "[warning]",
    Level.NORMAL: "",
    Level.DEBUG: "[debug]",
}


class Log:
    """Writes the messages of a level and all more important ones."""

    def __init__(self, stream: TextIO, level: int = Level.NORMAL) -> None:
        self._stream = stream
        self._level = level
        self._faults: dict[str, str] = {}

    def write(self, level: Level, text: str) -> None:
        """Write a message on one line, without control characters."""
        if level > self._level:
            return
        now = time.time()
        timestamp = (
            f"{time.strftime('%Y-%m-%d %H:%M:%S', time.localtime(now))}.{int(now * 10_000) % 10_000:04d}"
        )
        text = "".join(character if character.isprintable() else "?" for character in text)
        # A full disk must not stop the daemon.
        with contextlib.suppress(OSError):
            print(f"{timestamp} {_LABELS[level]} {text}", file=self._stream, flush=True)

    def fault(self, subject: str, message: str) -> None:
        """Log a problem with something, unless the last message about it was the same."""
        if self._faults.get(subject) != message:
            self._faults[subject] = message
            self.write(Level.CRITICAL, message)

    def recovered(self, subject: str) -> None:
        """Log that a problem is solved, if there was one."""
        if self._faults.pop(subject, None) is not None:
            self.write(Level.NORMAL, f"{subject}: all right again")


class Stop:
    """Tells the daemon between two steps whether to stop; `reason` then says why."""

    def __init__(self, file: Path) -> None:
        """Watch for signals, and for the file PROJECT/stop_daemons."""
        self._file = file
        self.reason = ""

    @contextmanager
    def signals_blocked(self) -> Iterator[None]:
        """Delay signals in this block until `requested` checks for them: they must not interrupt work."""
        handlers = {number: signal.signal(number, signal.SIG_DFL) for number in _SIGNALS}
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS)
        try:
            yield
        finally:
            while signal.sigtimedwait(_SIGNALS, 0):
                pass
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
            for number, handler in handlers.items():
                signal.signal(number, handler)

    def requested(self, seconds: float = 0) -> bool:
        """Return whether to stop, after waiting at most `seconds` for a request."""
        deadline = time.monotonic() + seconds
        while not self.reason:
            left = max(0.0, deadline - time.monotonic())
            if self._file.exists():
                self.reason = f"trigger file '{self._file}' is present"
            elif (received := signal.sigtimedwait(_SIGNALS, min(left, _POLL))) is not None:
                self.reason = signal.Signals(received.si_signo).name
            elif not left:
                return False
        return True
