"""A worker process with the methods of multiprocessing's: programs stop a pool's workers through them."""

from __future__ import annotations

import time

from pymw.errors import InterfaceError
from pymw.interfaces.multicore import MulticoreInterface
from pymw.interfaces.multicore.process import Process

_PAUSE = 0.01  # seconds between checks whether it has ended


class WorkerHandle:
    """A value of `Executor._processes`, or an item of `Pool._pool`."""

    def __init__(self, interface: MulticoreInterface, process: Process) -> None:
        self._interface = interface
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
        """Stop all tasks: programs rely on that, as a ProcessPoolExecutor is broken without one worker."""
        self._interface.fail(InterfaceError("the program has ended a worker process (SIGTERM or SIGKILL)"))

    kill = terminate

    def join(self, timeout: float | None = None) -> None:
        """Wait until it has ended, at most `timeout` seconds."""
        began = time.monotonic()
        while self.is_alive() and (timeout is None or time.monotonic() - began < timeout):
            time.sleep(_PAUSE)


class RemoteWorker:
    """An item of `Pool._pool` on another interface: programs count them."""

    pid = exitcode = None

    def is_alive(self) -> bool:
        """Return True: nothing is known about it."""
        return True
