"""Starts worker processes with multiprocessing, so that they inherit its locks and queues."""

from __future__ import annotations

import os
import signal
import socket
import subprocess
import sys
from collections.abc import Callable
from contextlib import suppress
from multiprocessing import reduction
from multiprocessing.context import BaseContext, get_spawning_popen
from typing import IO, Any

from pymw.interfaces.pool import process

if sys.platform == "win32":
    import msvcrt


class Descriptor:
    """A file descriptor that is passed to a new process among its arguments.

    On Windows it arrives as `pool.process.main` expects it there: as a handle, or as a shared socket.
    """

    def __init__(self, number: Any, is_socket: bool = False) -> None:
        self.number, self._is_socket = number, is_socket

    def __reduce__(self) -> tuple[Callable[[Any], Descriptor], tuple[Any]]:
        if sys.platform == "win32":
            child = get_spawning_popen()
            if not self._is_socket:
                return Descriptor, (child.duplicate_for_child(msvcrt.get_osfhandle(self.number)),)
            connection = socket.socket(fileno=self.number)
            try:
                return Descriptor, (connection.share(child.pid),)
            finally:
                connection.detach()
        return _received, (reduction.DupFd(self.number),)


def _received(sent: Any) -> Descriptor:
    return Descriptor(sent.detach())


class MasterFiles:
    """Files that a fork must close. Otherwise it could not detect the end of its master."""

    def __init__(self, *files: Any) -> None:
        self.files = files

    def __reduce__(self) -> tuple[type[MasterFiles], tuple[()]]:
        return MasterFiles, ()


class Inheriting:
    """A process of multiprocessing, with the methods of subprocess.Popen that multicore.Process uses."""

    def __init__(
        self,
        context: BaseContext,
        descriptors: dict[str, int],
        setup: dict[str, Any],
        initargs: tuple[Any, ...],
        ours: tuple[Any, ...],
    ) -> None:
        """Start it. Raises OSError, and any exception from pickling `initargs` if they are not inherited."""
        life, mine = os.pipe()
        self.stdin: IO[bytes] = os.fdopen(mine, "wb", buffering=0)
        given = {
            name: Descriptor(fd, name == "connection") for name, fd in {**descriptors, "life": life}.items()
        }
        maker: Any = context
        try:
            self._process = maker.Process(
                target=_begin,
                args=(given, setup, initargs, MasterFiles(self.stdin, *ours)),
                name="pymw worker",
            )
            self._process.start()
        except BaseException:
            self.stdin.close()
            raise
        finally:
            os.close(life)
        self.pid: int = self._process.pid

    def poll(self) -> int | None:
        """Return the exit status, like Popen; None while it runs."""
        status: int | None = self._process.exitcode
        return status

    def wait(self, timeout: float | None = None) -> int:
        """Wait until it ends, and return the exit status. Raises subprocess.TimeoutExpired."""
        self._process.join(timeout)
        status = self.poll()
        if status is None:
            raise subprocess.TimeoutExpired("a worker", timeout or 0.0)
        return status

    def kill(self) -> None:
        """Kill it. Not by the process's own method, which loky's have not got."""
        if self.poll() is None:
            with suppress(OSError):  # it has just ended
                os.kill(self.pid, getattr(signal, "SIGKILL", signal.SIGTERM))


def _begin(
    given: dict[str, Descriptor], setup: dict[str, Any], initargs: tuple[Any, ...], ours: MasterFiles
) -> None:
    if sys.platform == "win32":
        signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C is for the master
        given["life"].number = msvcrt.open_osfhandle(given["life"].number, os.O_RDONLY)
    else:
        os.setsid()  # the master kills a worker with all processes that its task has started
    for file in ours.files:
        file.close()
    os.environ.update(setup.pop("environment"))
    process.main({**setup, **{name: descriptor.number for name, descriptor in given.items()}}, initargs)
