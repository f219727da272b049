"""Runs a program in a pseudo-terminal, and shows what its user would see."""

import os
import select
import signal
import subprocess
import sys
import time

import pyte

PATIENCE = 60  # seconds
_NOT_INHERITED = ("COLUMNS", "LINES", "PYTHONUNBUFFERED", "PYTHONWARNINGS", "NO_COLOR", "FORCE_COLOR")
# A session's leader gets the first terminal that it opens as its own, with Ctrl-C and job control.
_LOGIN = """
import os, signal, sys
os.close(os.open(os.ttyname(0), os.O_RDWR))
signal.signal(signal.SIGINT, signal.SIG_DFL)
os.execvp(sys.argv[1], sys.argv[1:])
"""


class Emulator:
    """A terminal's screen, with the lines that have scrolled off it."""

    def __init__(self, columns=100, rows=12):
        self.screen = pyte.HistoryScreen(columns, rows, history=10_000)
        self.feed = pyte.ByteStream(self.screen).feed

    def lines(self):
        """Return all lines, without the empty ones at the end."""
        columns = range(self.screen.columns)
        scrolled = ["".join(row[column].data for column in columns) for row in self.screen.history.top]
        return "\n".join(line.rstrip() for line in [*scrolled, *self.screen.display]).rstrip().splitlines()


class Terminal(Emulator):
    """An emulator behind a pseudo-terminal."""

    def __init__(self, columns=100, rows=12):
        import fcntl
        import struct
        import termios

        super().__init__(columns, rows)
        self.user, self.device = os.openpty()
        fcntl.ioctl(self.device, termios.TIOCSWINSZ, struct.pack("4H", rows, columns, 0, 0))
        self.received = b""
        self.process = None

    def __enter__(self):
        return self

    def __exit__(self, *exception):
        if self.process is not None and self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()
        os.close(self.user)
        os.close(self.device)

    def start(self, *command, **options):
        environment = {name: value for name, value in os.environ.items() if name not in _NOT_INHERITED}
        environment.update(TERM="xterm", PYTHONIOENCODING="utf-8")
        streams = dict.fromkeys(("stdin", "stdout", "stderr"), self.device)
        self.process = subprocess.Popen(
            [sys.executable, "-S", "-c", _LOGIN, *map(str, command)],
            start_new_session=True,
            **{**streams, "env": environment, **options},
        )

    def type(self, keys):
        os.write(self.user, keys.encode())

    def read(self, seconds=0.0):
        """Take what has arrived, or what arrives first within this time."""
        while select.select([self.user], [], [], seconds)[0]:
            data = os.read(self.user, 65536)
            self.received += data
            self.feed(data)
            seconds = 0.0

    def until(self, condition):
        end = time.monotonic() + PATIENCE
        while not condition():
            assert time.monotonic() < end, "\n".join(["the terminal still shows:", *self.lines()])
            self.read(0.05)

    def until_it_shows(self, text):
        seen = 0

        def has_it():
            nonlocal seen
            is_new, seen = len(self.received) > seen, len(self.received)
            return is_new and any(text in line for line in self.lines())

        self.until(has_it)

    def finish(self):
        """Return the program's exit status."""
        self.until(lambda: self.process.poll() is not None)
        self.read()
        return self.process.returncode
