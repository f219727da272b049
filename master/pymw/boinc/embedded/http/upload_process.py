"""Lets a separate process write the small files that clients upload.

A busy server takes thousands of them a second, and each has to be on the disk before its client hears of it.
That is half of the server's work, and Python does the work of one process on one processor only.
Without this process a server on two cores carried 500 to 560 jobs a second, with it 630 to 820.
"""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import itertools
import logging
import marshal
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

from pymw.boinc.embedded.http.uploads import LATER, Digest, Upload, UploadHead, UploadRefused, Uploads
from pymw.boinc.embedded.http.work_queue import Disk
from pymw.boinc.embedded.layout import Layout

log = logging.getLogger(__name__)
_END_SECONDS = 10.0  # for what has come to be written
_LENGTH = 4  # bytes that say how long a portion is
_READY = -1  # instead of an upload's number


class Portions(asyncio.Protocol):
    """A connection between two of PyMW's processes. It carries tuples, all waiting ones together."""

    def __init__(self, take: Callable[..., None], lost: Callable[[], None]) -> None:
        """take: called with each tuple that comes. lost: called when the other process has ended."""
        self._take = take
        self._lost = lost
        self._new = list[tuple[Any, ...]]()
        self._received = bytearray()

    def connection_made(self, transport: Any) -> None:  # uvloop's are of no class that asyncio has
        """Keep it."""
        self.transport = transport

    def send(self, *values: Any) -> None:
        """Send a tuple, when the event loop has nothing else to do."""
        if not self._new:
            asyncio.get_running_loop().call_soon(self._flush)
        self._new.append(values)

    def _flush(self) -> None:
        new, self._new = self._new, []
        data = marshal.dumps(new)
        self.transport.write(len(data).to_bytes(_LENGTH, "little") + data)

    def data_received(self, data: bytes) -> None:
        """Take all whole portions."""
        self._received += data
        while len(self._received) >= _LENGTH:
            end = _LENGTH + int.from_bytes(self._received[:_LENGTH], "little")
            if len(self._received) < end:
                return
            portion = marshal.loads(self._received[_LENGTH:end])
            del self._received[:end]
            for values in portion:
                self._take(*values)

    def connection_lost(self, exc: Exception | None) -> None:
        """Report that the other process has ended."""
        self._lost()


class UploadProcess:
    """The process, as the server sees it. Only its event loop may use it."""

    def __init__(self, layout: Layout) -> None:
        self._folder = layout.folder
        self._process: subprocess.Popen[bytes] | None = None
        self._starting: asyncio.Task[None] | None = None
        self._connection: socket.socket | None = None
        self._portions: Portions | None = None
        self._numbers = itertools.count()
        self._waiting = dict[int, asyncio.Future[Digest | None]]()
        self.is_ready = False
        self._is_over = False

    def start(self) -> None:
        """Start it, unless it runs or this system has no such connections; `is_ready` says when it works."""
        if self._starting is None and os.name == "posix":
            self._starting = asyncio.get_running_loop().create_task(self._start())

    async def _start(self) -> None:
        ours, theirs = socket.socketpair()
        command = [sys.executable, "-m", __name__, str(self._folder), str(theirs.fileno())]
        try:
            with theirs:
                self._process = subprocess.Popen(
                    command, pass_fds=[theirs.fileno()], stdin=subprocess.DEVNULL
                )
        except OSError as error:
            log.warning("uploads are written by the server itself: %s", error)
            ours.close()
            return
        self._connection = ours
        make = partial(Portions, self._ended, self._lost)
        _, self._portions = await asyncio.get_running_loop().create_connection(make, sock=ours)

    def take(self, head: UploadHead, data: bytes) -> asyncio.Future[Digest | None]:
        """Have a whole file written; return a future for its digest, or None if it was here already.

        The future raises Refused if the file is not taken, OSError.
        """
        assert self._portions is not None
        number = next(self._numbers)
        future = self._waiting[number] = asyncio.get_running_loop().create_future()
        self._portions.send(number, head.name, head.nbytes, head.md5, head.offset, data)
        return future

    def close(self) -> None:
        """End it, after what it has been given."""
        self._is_over = True
        if self._connection is not None:
            with contextlib.suppress(OSError):  # the process has ended
                self._connection.shutdown(socket.SHUT_RDWR)  # at once: the event loop waits here
        if self._process is not None:
            with contextlib.suppress(subprocess.TimeoutExpired):
                self._process.wait(_END_SECONDS)
            self._process.kill()
            self._process.wait()

    def _ended(
        self, number: int, digest: tuple[Any, ...] | None, refusal: tuple[Any, ...], error: tuple[Any, ...]
    ) -> None:
        if number == _READY:
            self.is_ready = True
            return
        future = self._waiting.pop(number)
        if future.done():  # the request was cancelled
            return
        if refusal:
            future.set_exception(UploadRefused(*refusal))
        elif error:
            future.set_exception(OSError(*error))
        else:
            future.set_result(Digest(*digest) if digest else None)

    def _lost(self) -> None:
        """Let clients try again, and a new process start, unless this one has never worked."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()
        if not self._is_over:
            log.warning("the process that writes uploads has ended")
        if self.is_ready:
            self._starting = None
        self.is_ready = False
        waiting, self._waiting = self._waiting, {}
        for future in waiting.values():
            if not future.done():
                future.set_exception(UploadRefused(LATER, "the server was interrupted"))


class _Writing:
    """The other side: writes what comes, until the server is gone."""

    def __init__(self, layout: Layout) -> None:
        self._uploads = Uploads(layout)
        self._disk = Disk()
        self._over = asyncio.Event()

    async def run(self, connection: socket.socket) -> None:
        make = partial(Portions, self._take, self._over.set)
        _, self._portions = await asyncio.get_running_loop().create_connection(make, sock=connection)
        self._portions.send(_READY, None, (), ())
        await self._over.wait()
        self._disk.close()

    def _take(self, number: int, name: str, nbytes: int, md5: str, offset: int, data: bytes) -> None:
        upload = self._uploads.begin(UploadHead(name, nbytes, md5, offset))
        writing = self._disk.order(partial(_write, upload, data))
        writing.add_done_callback(lambda done: self._portions.send(number, *done.result()))


def _write(upload: Upload, data: bytes) -> tuple[tuple[Any, ...] | None, tuple[Any, ...], tuple[Any, ...]]:
    """Write a file; return its digest, or how it was refused, or why it cannot be written."""
    try:
        digest = upload.finish(data) if upload.is_wanted() else None
    except UploadRefused as refused:
        return None, (refused.status, str(refused)), ()
    except OSError as error:
        return None, (), (error.errno, error.strerror)
    finally:
        upload.end()
    return None if digest is None else dataclasses.astuple(digest), (), ()


def main() -> None:
    """Write for a server. Arguments: the project's folder, and the number of the open connection."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # the server ends at Ctrl-C, and then this process
    folder, connection = sys.argv[1:]
    asyncio.run(_Writing(Layout(Path(folder))).run(socket.socket(fileno=int(connection))))


if __name__ == "__main__":
    main()
