"""A worker process with the methods of multiprocessing's: programs stop a pool's workers through them."""

from __future__ import annotations

import os
import signal
import time
from contextlib import suppress

from pymw.interfaces.multicore.process import Process

_PAUSE = 0.01  # seconds between checks whether it has ended


class WorkerHandle:
    """A value of `Executor._processes`. pid: the process's number."""

    def __init__(self, process: Process) -> None:
        self._process = process
        self.pid = process.pid

    @property
    def exitcode(self) -> int | None:
        """Its exit status; None while it runs."""
        return self._process.status

    def is_alive(self) -> bool:
        """Return whether it runs."""
        return self.exitcode is None

    def terminate(self) -> None:
        """Ask it to end."""
        if self.is_alive():
            with suppress(ProcessLookupError):
                os.kill(self.pid, signal.SIGTERM)

    def kill(self) -> None:
        """Kill it, and the processes that its task has started."""
        if self.is_alive():
            self._process.kill()

    def join(self, timeout: float | None = None) -> None:
        """Wait until it has ended, at most `timeout` seconds."""
        began = time.monotonic()
        while self.is_alive() and (timeout is None or time.monotonic() - began < timeout):
            time.sleep(_PAUSE)
