"""Length-prefixed messages on the socket between a worker process and its master."""

from __future__ import annotations

import os
import socket
import struct
import threading
from collections import deque
from collections.abc import Iterator
from contextlib import suppress

_LENGTH = struct.Struct("<Q")
_PIECE = 1 << 18  # bytes to read at once while the length is unknown


class WorkerEnd:
    """The worker's side. Any thread of a task may use it, and a task may do anything to its descriptor."""

    def __init__(self, connection: socket.socket) -> None:
        self._socket = connection
        self._number = connection.fileno()
        self._identity = _identity(self._number)
        self._lock = threading.Lock()

    def send(self, *parts: bytes) -> None:
        """Send one message made of these parts, and wait until the master accepts it. Raises OSError."""
        size = sum(map(len, parts))
        pieces = (_LENGTH.pack(size), *parts)
        if size < _PIECE:  # one call of the system; large ones are not copied
            pieces = (b"".join(pieces),)
        with self._lock:
            for piece in pieces:
                self._socket.sendall(piece)

    def receive(self) -> bytearray | None:
        """Wait for the next message; return None if the master has closed the socket. Raises OSError."""
        head = self._exactly(_LENGTH.size)
        return None if head is None else self._exactly(_LENGTH.unpack(head)[0])

    def _exactly(self, size: int) -> bytearray | None:
        data = bytearray(size)
        rest = memoryview(data)
        while rest and (count := self._socket.recv_into(rest)):
            rest = rest[count:]
        return None if rest else data

    @property
    def is_open(self) -> bool:
        """Return whether it is still open."""
        try:
            self._socket.get_inheritable()
        except OSError:
            return False
        return True

    @property
    def is_intact(self) -> bool:
        """Return whether its descriptor still refers to the same socket."""
        return _identity(self._number) == self._identity

    def close(self) -> None:
        """Close the socket."""
        self._socket.close()


class MasterEnd:
    """The master's side, which never waits: the socket must be non-blocking."""

    def __init__(self, connection: socket.socket) -> None:
        self._socket = connection
        self._out: deque[memoryview] = deque()
        self._head = bytearray()
        self._body: bytearray | None = None
        self._got = 0

    def fileno(self) -> int:
        """Return the socket's number."""
        return self._socket.fileno()

    @property
    def is_sending(self) -> bool:
        """Return whether data is waiting to be sent."""
        return bool(self._out)

    def send(self, message: bytes) -> None:
        """Send as much of a message as the other side accepts now; `push` sends the rest."""
        head = _LENGTH.pack(len(message))
        if len(message) < _PIECE:
            self._out.append(memoryview(head + message))
        else:
            self._out += (memoryview(head), memoryview(message))
        self.push()

    def push(self) -> None:
        """Send waiting data. Ignores a broken connection, which `receive` reports."""
        try:
            while self._out:
                sent = self._socket.send(self._out[0])
                if sent == len(self._out[0]):
                    self._out.popleft()
                else:
                    self._out[0] = self._out[0][sent:]
        except BlockingIOError:
            pass
        except OSError:
            self._out.clear()

    def receive(self) -> Iterator[bytearray | None]:
        """Yield the messages that have arrived; None at the end if the connection is broken."""
        while True:
            try:
                if self._body is not None:
                    count = self._socket.recv_into(memoryview(self._body)[self._got :])
                    self._got += count
                else:
                    piece = self._socket.recv(_PIECE)
                    count = len(piece)
                    self._head += piece
            except BlockingIOError:
                return
            except OSError:
                count = 0
            if not count:
                yield None
                return
            yield from self._complete()

    def _complete(self) -> Iterator[bytearray]:
        """Yield the messages that are complete now."""
        if self._body is not None:
            if self._got == len(self._body):
                body, self._body = self._body, None
                yield body
            return
        start = 0
        while len(self._head) - start >= _LENGTH.size:
            size = _LENGTH.unpack_from(self._head, start)[0]
            start += _LENGTH.size
            part = self._head[start : start + size]
            start += len(part)
            if len(part) < size:
                self._body, self._got = bytearray(size), len(part)
                self._body[: self._got] = part
                break
            yield part
        del self._head[:start]

    def finish(self) -> None:
        """Tell the other side that no more messages will follow."""
        with suppress(OSError):
            self._socket.shutdown(socket.SHUT_WR)

    def close(self) -> None:
        """Close the socket."""
        self._out.clear()
        self._socket.close()


def _identity(descriptor: int) -> tuple[int, int] | None:
    """Return data that identifies the file of a descriptor; None if it is closed."""
    try:
        status = os.fstat(descriptor)
    except OSError:
        return None
    return status.st_dev, status.st_ino
