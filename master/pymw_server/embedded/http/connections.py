"""Uvicorn's HTTP protocol, with the limits that it lacks.

Uvicorn limits the number of all connections, the time of idle ones, and how much of a body waits for the
application; h11 limits heads, httptools does not. Added here are limits for the connections of an address,
for the size and time of heads, for silence, and for the memory of all requests together.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Container, Iterable
from dataclasses import dataclass, field
from itertools import chain
from operator import attrgetter
from typing import Any

from uvicorn.protocols.http.auto import AutoHTTPProtocol

log = logging.getLogger("pymw.server")
_Base: Any = AutoHTTPProtocol  # the fastest that is installed

HEAD_BYTES = 16_384  # of a request; clients send some hundred
# From a request's first byte to the end of its head. Silence within a body, or a reply that the client does
# not read, ends the connection after this time or twice as long.
HEAD_SECONDS = 30.0
# Between two requests. It outlasts the slowest heartbeat, because a TLS handshake costs several of them.
IDLE_SECONDS = 75.0
ALL_BYTES = 268_435_456  # of all requests that are not answered yet
_HEADER_BYTES = 100  # that a header takes in memory, besides its text
_REQUEST_BYTES = 10_000_000  # that are kept of a request
_STREAMS = ("file_upload_handler", "job_file.php")  # whose bodies go to the disk while they arrive
_STREAM_BYTES = 524_288  # that are kept of such a request


class Admission:
    """The open connections, by address.

    Clients keep their connections. When a limit is reached, an idle one is closed to make room for the new
    one.

    Attributes:
        on_refusal: Is called with the name of the setting and the address.
    """

    def __init__(self, per_address: int, max_total: int, is_proxy: Callable[[str], bool]) -> None:
        """Limit the connections of each address, except proxies, and their total."""
        self._per_address, self._max_total = per_address, max_total
        self._is_proxy = is_proxy
        self._open = dict[str, set[Any]]()
        self._count = 0
        self.on_refusal: Callable[[str, str], None] = lambda setting, address: None

    def admit(self, connection: Any, address: str) -> bool:
        """Count a connection, once; return False if there are too many."""
        same = self._open.get(address, ())
        if self._is_proxy(address) or connection in same:
            return True
        if len(same) >= self._per_address and not self._make_room(same):
            log.warning("%s exceeds connections_per_address of pymw_project.toml", address)
            self.on_refusal("connections_per_address", address)
            return False
        if self._count >= self._max_total:
            self._make_room(chain.from_iterable(self._open.values()))
        self._open.setdefault(address, set()).add(connection)
        self._count += 1
        return True

    def leave(self, connection: Any, address: str) -> None:
        """Note that a connection has ended."""
        same = self._open.get(address, set())
        if connection in same:
            same.remove(connection)
            self._count -= 1
            if not same:
                del self._open[address]

    def _make_room(self, connections: Iterable[Any]) -> bool:
        """Close the connection that has been idle longest; return False if none is idle."""
        idle = [each for each in connections if each.is_idle()]
        if idle:
            longest = min(idle, key=attrgetter("quiet"))
            longest.transport.close()
            self.leave(longest, longest.address)
        return bool(idle)


class Arriving:
    """Limits the memory of unanswered requests.

    Above the limit, the oldest is dropped: an honest request arrives within a moment, or is sent again.
    """

    def __init__(self) -> None:
        self._sizes: dict[Any, int] = {}  # of connections, in the order in which their requests began
        self._total = 0

    def hold(self, connection: Any, nbytes: int) -> None:
        """Record how many bytes a connection's request takes now."""
        self._total += nbytes - self._sizes.get(connection, 0)
        self._sizes[connection] = nbytes
        while self._total > ALL_BYTES:
            oldest = next(iter(self._sizes))
            log.warning("%s: dropped a request, because too many are arriving at once", oldest.address)
            oldest.transport.abort()
            self.release(oldest)

    def release(self, connection: Any) -> None:
        """Forget a request that is answered, or whose connection has ended."""
        self._total -= self._sizes.pop(connection, 0)


@dataclass
class _Limits:
    """The limits that all connections of a server share."""

    admission: Admission
    streams: Container[str]
    arriving: Arriving = field(default_factory=Arriving)


class _Limited(_Base):  # type: ignore[misc]
    limits: _Limits
    address = ""
    began: float | None = None  # when the first byte of a request came that is not answered yet
    received = 0  # bytes of that request
    is_rest = False  # whether what comes is the rest of a body, whose request was refused before
    headers_bytes = 0
    seen = 0  # what `received` was when we last looked
    unread = 0  # bytes of a reply that were not sent yet when we last looked
    quiet = 0.0  # since when no request has come

    def connection_made(self, transport: Any) -> None:
        super().connection_made(transport)
        address = self.client[0] if self.client else ""
        if not self.limits.admission.admit(self, address):
            transport.abort()
            return
        self.address = address
        self.began = self.loop.time()
        self.loop.call_later(HEAD_SECONDS, self._look)

    def connection_lost(self, exc: Exception | None) -> None:
        super().connection_lost(exc)
        self.limits.arriving.release(self)
        self.limits.admission.leave(self, self.address)

    def data_received(self, data: bytes) -> None:
        if self.began is None:
            self.began = self.loop.time()
        self.received += len(data)
        super().data_received(data)
        if self._is_in_head() and self.is_rest:  # it is not kept
            return
        if self._is_in_head() and self.received > HEAD_BYTES:
            log.warning("%s sends a request with a head of more than %d bytes", self.address, HEAD_BYTES)
            self.transport.abort()
            return
        is_stream = not self._is_in_head() and self.cycle.scope["path"] in self.limits.streams
        self.limits.arriving.hold(self, min(self.received, _STREAM_BYTES if is_stream else _REQUEST_BYTES))

    def on_response_complete(self) -> None:
        self.is_rest = self.cycle.more_body
        self.began, self.received, self.headers_bytes, self.seen = None, 0, 0, 0
        self.quiet = self.loop.time()
        self.limits.arriving.release(self)
        super().on_response_complete()

    def is_idle(self) -> bool:
        """Return whether it waits for its next request."""
        return self.quiet > 0 and self.began is None

    def timeout_keep_alive_handler(self) -> None:
        """Do nothing: `_look` ends idle connections, late enough for a client's next request."""

    # httptools calls these two, and ends the connection if they raise an exception.

    def on_message_begin(self) -> None:
        if not self._is_in_head():  # no client sends a request before the reply to the one before
            raise ValueError("a request that does not wait")
        if self.is_rest:
            self.began, self.received, self.is_rest = self.loop.time(), 0, False
        super().on_message_begin()

    def on_header(self, name: bytes, value: bytes) -> None:
        self.headers_bytes += len(name) + len(value) + _HEADER_BYTES
        if self.headers_bytes > HEAD_BYTES:
            raise ValueError("too many headers")
        super().on_header(name, value)

    def pause_writing(self) -> None:
        self.unread = 0  # the client has read something since
        super().pause_writing()

    def _is_in_head(self) -> bool:
        return self.cycle is None or self.cycle.response_complete

    def _look(self) -> None:
        """End the connection if it is silent, a head is late, or the client does not read the reply."""
        unread, left = self.transport.get_write_buffer_size(), HEAD_SECONDS
        if unread and unread == self.unread:
            self.transport.abort()
            return
        self.unread = unread
        if self.transport.is_closing() and not unread:
            return
        if not self._is_in_head():
            if self.cycle.more_body and self.received == self.seen and not self.flow.read_paused:
                self.transport.abort()
                return
            self.seen = self.received
        else:
            end = self.quiet + IDLE_SECONDS if self.began is None else self.began + HEAD_SECONDS
            left = min(end - self.loop.time(), HEAD_SECONDS)
            if left <= 0:
                self.transport.close()
        self.loop.call_later(max(left, 0.01), self._look)


def limited(admission: Admission, path: str) -> type[asyncio.Protocol]:
    """Return uvicorn's protocol with limits, for a project whose URL has this path."""
    limits = _Limits(admission, frozenset(path + name for name in _STREAMS))
    return type("Limited", (_Limited,), {"limits": limits})
