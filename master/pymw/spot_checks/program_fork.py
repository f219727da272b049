"""Starts a fork of the program that makes one call, and follows it from the program's side."""

from __future__ import annotations

import gc
import os
import select
import shutil
import signal
import socket
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path

from pymw.spot_checks import fork_process, forking, hangs, reasons
from pymw.spot_checks.hold import Hold
from pymw.spot_checks.reasons import UncheckedError
from pymw.system import forks

_START_TIMEOUT = 30.0  # seconds, for a program with very much memory on a busy computer
_END_TIMEOUT = 10.0  # seconds for the guard to end the call's processes
_PAUSE = 250  # milliseconds between two looks at the time limit


class ProgramFork:
    """A fork and its guard. Any thread may use it.

    Attributes:
        slot: The directory with its reply, its value and its uses of files.
        began: When it was started, by time.monotonic.
        time_limit: The seconds from then on, after which it is ended. It may be changed.
        is_late: Whether that has happened.
        ended: Is set when all its processes have ended.
    """

    def __init__(self, slot: Path, time_limit: float) -> None:
        self.slot, self.time_limit = slot, time_limit
        self.began = time.monotonic()
        self.is_late = False
        self.ended = threading.Event()
        self._lock = threading.RLock()  # the garbage collector may cancel its task in any thread
        self._connection: socket.socket | None = None
        self._guard = 0
        self._is_discarded = False

    def start(self, call: Callable[[], object], on_end: Callable[[], None]) -> None:
        """Make the call in a fork; another thread calls `on_end` after it. Raises OSError, UncheckedError."""
        connection = self._fork(call)
        try:
            self._wait_until_ready(connection)
            self._connection = connection
            follower = threading.Thread(target=self._follow, args=(connection, on_end), daemon=True)
            follower.name = "pymw fork"
            follower.start()
        except BaseException:
            self._end(connection)
            raise

    def discard(self) -> None:
        """End it without waiting, and remove its directory afterwards."""
        with self._lock:
            self._is_discarded = True
            is_running = self._connection is not None
        if is_running:
            self._ask_to_end()
        else:
            shutil.rmtree(self.slot, ignore_errors=True)

    def _fork(self, call: Callable[[], object]) -> socket.socket:
        """Return the connection to the fork, which its guard takes over."""
        with forks.delayed, closing(Hold()) as hold:  # another fork would keep the guard's end open
            own_end, guards_end = socket.socketpair()
            # The program's handlers must not run in the fork, which gets Ctrl-C until it has its own session.
            blocked = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
            program = fork_process.Program(guards_end, hold.descriptor, blocked, gc.isenabled())
            try:
                self._guard = forking.fork(hold)
                if not self._guard:
                    fork_process.main(call, self.slot, program)
            except BaseException:
                own_end.close()
                raise
            finally:
                guards_end.close()
                signal.pthread_sigmask(signal.SIG_SETMASK, blocked)
        return own_end

    def _wait_until_ready(self, connection: socket.socket) -> None:
        """Wait until the fork has a guard. Raises UncheckedError."""
        watch = hangs.Watch()
        while not _is_readable(connection):
            if watch.look([self._guard]) or time.monotonic() - self.began > _START_TIMEOUT:
                raise UncheckedError(reasons.HANGS)
        if connection.recv(1) != fork_process.READY:
            raise UncheckedError(reasons.NO_FORK)

    def _follow(self, connection: socket.socket, on_end: Callable[[], None]) -> None:
        """Wait for the guard, which sends nothing, and closes the connection by its end."""
        while not _is_readable(connection):
            overdue = time.monotonic() - self.began - self.time_limit
            if overdue > 0 and not self.is_late:
                self.is_late, self.time_limit = True, self.time_limit + overdue
                self._ask_to_end()
            elif overdue > _END_TIMEOUT:
                break
        self._end(connection)
        on_end()

    def _ask_to_end(self) -> None:
        """Closing the connection is not enough: the program's other forks have it."""
        with self._lock, suppress(OSError):  # it has ended just now
            if self._connection is not None:
                self._connection.send(b"\n", socket.MSG_NOSIGNAL | socket.MSG_DONTWAIT)

    def _end(self, connection: socket.socket) -> None:
        with suppress(OSError):  # the program has collected it, as by os.wait
            if os.waitpid(self._guard, os.WNOHANG) == (0, 0):
                os.kill(self._guard, signal.SIGKILL)
                os.waitpid(self._guard, 0)
        with self._lock:
            self._connection = None
            connection.close()
            is_discarded = self._is_discarded
        if is_discarded:
            shutil.rmtree(self.slot, ignore_errors=True)
        self.ended.set()


def _is_readable(connection: socket.socket) -> bool:
    poll = select.poll()  # select.select fails in a program with over a thousand open files
    poll.register(connection, select.POLLIN)
    return bool(poll.poll(_PAUSE))
