"""A connection between a server and the programs that share its folder: each rings when it has news.

SQLite cannot wake another process. So the server listens on loopback, and names the port in a file. A ring is
one byte without any meaning: the other side then looks into the database. A program that cannot connect,
as in another container, polls instead, and so does the server once a second.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import math
import secrets
import socket
import threading
import time
from collections.abc import Awaitable, Callable
from typing import cast

from pymw.system import files

from pymw_server.embedded.layout import Layout

log = logging.getLogger(__name__)

_POLL_SECONDS = 0.05  # without a connection
_LOOPBACK = "127.0.0.1"
_RING = b"\n"
_RETRY_SECONDS = 1.0  # between attempts to connect
_CONNECT_SECONDS = 0.5
_MAX_PROGRAMS = 200  # any user of the computer can connect


class ProgramBell:
    """A program's end. One thread may wait, and any may ring."""

    def __init__(self, layout: Layout) -> None:
        self._layout = layout
        self._lock = threading.Lock()
        self._socket: socket.socket | None = None
        self._next_try = 0.0

    def ring(self) -> None:
        """Make the server look into the database, if it runs."""
        if (connection := self._connection()) is not None:
            try:
                connection.send(_RING)
            except OSError:
                self._drop(connection)

    def wait(self, seconds: float) -> None:
        """Wait at most `seconds` until a workunit may have ended."""
        connection = self._connection()
        if connection is None:
            time.sleep(min(_POLL_SECONDS, seconds))
            return
        try:
            connection.settimeout(seconds)
            if not connection.recv(4096):
                self._drop(connection)
        except TimeoutError:
            pass
        except OSError:
            self._drop(connection)

    def close(self) -> None:
        """End the connection for good."""
        self._next_try = math.inf
        if self._socket is not None:
            self._drop(self._socket)

    def _connection(self) -> socket.socket | None:
        with self._lock:
            if self._socket is None and time.monotonic() >= self._next_try:
                with contextlib.suppress(OSError, ValueError, OverflowError):
                    self._socket = self._connect()
                self._next_try = time.monotonic() + _RETRY_SECONDS
            return self._socket

    def _connect(self) -> socket.socket | None:
        port, greeting = self._layout.bell.read_bytes().split()
        if not self._layout.is_served():  # a killed server has left the file
            return None
        with contextlib.ExitStack() as on_failure:
            connection = socket.create_connection((_LOOPBACK, int(port)), _CONNECT_SECONDS)
            on_failure.enter_context(connection)
            # In another network namespace the port may be a stranger's, who must get no byte from us.
            if connection.recv(len(greeting)) != greeting:
                return None
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            on_failure.pop_all()
        return connection

    def _drop(self, connection: socket.socket) -> None:
        with self._lock:
            if self._socket is connection:
                self._socket = None
        connection.close()


class ServerBell:
    """The server's end. Only its event loop may use it."""

    def __init__(self, layout: Layout, look: Callable[[], Awaitable[object]]) -> None:
        """Call `look` after a program has rung."""
        self._layout = layout
        self._look = look
        self._greeting = secrets.token_hex(8).encode()
        self._programs: set[asyncio.WriteTransport] = set()
        self._has_rung = asyncio.Event()

    def ring(self) -> None:
        """Make all programs look into the database."""
        for program in self._programs:
            if not program.get_write_buffer_size():  # else it has rings that it does not read
                program.write(_RING)

    async def run(self) -> None:
        """Listen until this is cancelled."""
        with contextlib.ExitStack() as stack:
            try:
                await self._listen(stack)
            except OSError as error:
                log.info("programs on this computer will poll for their values: %s", error)
                return
            while True:
                await self._has_rung.wait()
                self._has_rung.clear()
                await self._look()

    async def _listen(self, stack: contextlib.ExitStack) -> None:
        server = await asyncio.get_running_loop().create_server(lambda: _Program(self), _LOOPBACK, 0)
        stack.callback(self._close, server)
        port = server.sockets[0].getsockname()[1]
        files.write(self._layout.bell, [b"%d %s\n" % (port, self._greeting)], sync=False)

    def _close(self, server: asyncio.Server) -> None:
        server.close()
        for program in list(self._programs):
            program.abort()
        with contextlib.suppress(OSError):
            self._layout.bell.unlink()

    def admit(self, program: asyncio.WriteTransport) -> None:
        """Greet a new connection, unless there are too many."""
        if len(self._programs) >= _MAX_PROGRAMS:
            program.abort()
            return
        self._programs.add(program)
        program.write(self._greeting + _RING)  # it may have missed a ring while it connected

    def note_ring(self) -> None:
        """Note that a program has rung."""
        self._has_rung.set()

    def remove(self, program: asyncio.WriteTransport) -> None:
        """Forget a connection that has ended."""
        self._programs.discard(program)


class _Program(asyncio.Protocol):
    """The connection of one program."""

    def __init__(self, bell: ServerBell) -> None:
        self._bell = bell

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.WriteTransport, transport)
        self._bell.admit(self._transport)

    def data_received(self, data: bytes) -> None:
        self._bell.note_ring()

    def connection_lost(self, exc: Exception | None) -> None:
        self._bell.remove(self._transport)
