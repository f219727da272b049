"""Limits the request rate of each address, and the size and duration of bodies, so no client blocks others.

A connection that falls silent within a body ends by itself: see connections.py.
"""

from __future__ import annotations

import logging
import sqlite3
import time
from collections import Counter, OrderedDict
from collections.abc import AsyncIterator, Callable, Sequence
from typing import Any

from pymw.errors import ProjectError
from pymw_packager import gzip_transfer
from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import Route, Router
from starlette.types import Lifespan, Receive, Scope, Send

from pymw_server.embedded.records.reached_limits import Refusal
from pymw_server.embedded.settings import Settings

# A client reports each finished task, with up to 64 KiB of stderr, in every request until it is acknowledged.
# So a request may be much longer than what is read of it at once.
SCHEDULER_BODY = 4_000_000
SCHEDULER_LONGEST = 1_000_000_000
FORM_BODY = 10_000
FIRST_SECONDS = 60.0  # in which a body may arrive at any speed
BYTES_PER_SECOND = 500  # the least average speed of a body after the first minute
HELD_BYTES_PER_SECOND = 5000  # the same for a body that is held in memory until it is complete
_ADDRESSES = 100_000  # whose requests are counted
_MOST_REFUSALS = 1000  # different ones that are kept until they are taken
_RATE = "pymw.rate"  # the key of the Rate in a request's scope

log = logging.getLogger("pymw.server")
_CLOSE = {"Connection": "close"}  # the rest of the body is not waited for


class TooLarge(Exception):
    """A body is larger than it may be."""


class Broken(Exception):
    """A body is incomplete, or arrives too slowly."""


async def pieces(request: Request, most: int, slowest: float = BYTES_PER_SECOND) -> AsyncIterator[bytes]:
    """Yield the pieces of a body of at most `most` bytes. Raises TooLarge, Broken.

    After the first minute, they must average `slowest` bytes a second.
    """
    started, size, more = time.monotonic(), 0, True
    while more:
        message = await request.receive()
        if message["type"] != "http.request":
            raise Broken("the connection ended within a body")
        piece, more = message.get("body", b""), message.get("more_body", False)
        size += len(piece)
        if size > most:
            raise TooLarge(f"a body is larger than {most} bytes")
        if time.monotonic() - started > FIRST_SECONDS + size / slowest:
            raise Broken("a body arrives too slowly")
        if piece:
            yield piece


async def body(request: Request, most: int) -> bytes:
    """Return a whole body of at most `most` bytes. Raises TooLarge, Broken."""
    announced = request.headers.get("content-length", "0")
    if announced.isdecimal() and int(announced[:20]) > most:
        raise TooLarge(f"a body is larger than {most} bytes")
    return b"".join([piece async for piece in pieces(request, most, HELD_BYTES_PER_SECOND)])


async def beginning(request: Request, most: int, longest: int) -> tuple[bytes, bool]:
    """Return the first `most` bytes of a body, and whether that is all of it. The rest is read and dropped.

    Raises TooLarge for more than `longest` bytes, Broken.
    """
    kept, size = list[bytes](), 0
    async for piece in pieces(request, longest, HELD_BYTES_PER_SECOND):
        if size < most:
            kept.append(piece[: most - size])
        size += len(piece)
    return b"".join(kept), size <= most


class Rate:
    """A token bucket for each address: a minute's requests may come in one burst."""

    def __init__(self, per_minute: float) -> None:
        self._per_minute = per_minute
        self._buckets = OrderedDict[str, tuple[float, float]]()  # tokens and their time; the latest last

    def allows(self, address: str, count: int = 1) -> bool:
        """Count a request as `count` requests; return whether it is within the limit."""
        now = time.monotonic()
        tokens, then = self._buckets.pop(address, (self._per_minute, now))
        tokens = min(self._per_minute, tokens + (now - then) * self._per_minute / 60)
        self._buckets[address] = tokens - count * (tokens >= 1), now
        if len(self._buckets) > _ADDRESSES:  # the one that has been quiet longest starts anew
            self._buckets.popitem(last=False)
        return tokens >= 1

    def give_back(self, address: str) -> None:
        """Stop counting one request."""
        if address in self._buckets:
            tokens, then = self._buckets[address]
            self._buckets[address] = tokens + 1, then


class Refusals:
    """The recent refusals by the limits of an address. Only the event loop may use it."""

    def __init__(self) -> None:
        self._recent = set[Refusal]()

    def add(self, setting: str, address: str) -> None:
        """Note that a setting has refused an address."""
        if len(self._recent) < _MOST_REFUSALS:
            self._recent.add(Refusal(setting, address))

    def take(self) -> set[Refusal]:
        """Return the refusals since the last call."""
        recent, self._recent = self._recent, set()
        return recent


class RateLimiter:
    """Rejects addresses that send too many requests, and turns errors into short answers.

    A client tries again later after 5xx only: to it, any 4xx means that the file does not exist.
    """

    def __init__(
        self,
        routes: Sequence[Route],
        settings: Settings,
        lifespan: Lifespan[Any],
        on_refusal: Callable[[str, str], None] = lambda setting, address: None,
    ) -> None:
        # Not a Starlette application, which would answer every exception with status 500 before we see it.
        # With redirect_slashes it would redirect to whichever host the request names.
        self._app = Router(routes, redirect_slashes=False, lifespan=lifespan)
        self._rate = Rate(settings.requests_per_minute)
        self._at_once = settings.connections_per_address  # behind a proxy, connections.py can't enforce it
        self._open = Counter[str]()
        self._on_refusal = on_refusal

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Answer a request (ASGI)."""
        if scope["type"] != "http":
            await self._app(scope, receive, send)
            return
        address = (scope.get("client") or ("",))[0]
        if not self._rate.allows(address):
            log.warning("%s must wait: it exceeds requests_per_minute of pymw_project.toml", address)
            self._on_refusal("requests_per_minute", address)
            await busy(scope["path"])(scope, receive, send)
            return
        if self._open[address] >= self._at_once:
            log.warning("%s exceeds connections_per_address of pymw_project.toml", address)
            self._on_refusal("connections_per_address", address)
            await busy(scope["path"])(scope, receive, send)
            return
        # Ranges of other units must be ignored (RFC 9110, 14.2), but Starlette rejects them.
        scope["headers"] = [
            (name, value)
            for name, value in scope["headers"]
            if name != b"range" or value.lower().startswith(b"bytes=")
        ]
        scope[_RATE] = self._rate
        self._open[address] += 1
        try:
            await self._app(scope, receive, send)
        except TooLarge as error:
            log.warning("%s: %s", address, error)
            await PlainTextResponse("too large\n", 413, _CLOSE)(scope, receive, send)
        except Broken as error:
            log.info("%s: %s", address, error)
            await PlainTextResponse("too slow\n", 408, _CLOSE)(scope, receive, send)
        except (ProjectError, sqlite3.Error, OSError) as error:
            log.error("%s: %s", address, error)
            await busy(scope["path"])(scope, receive, send)
        finally:
            self._open[address] -= 1
            if not self._open[address]:
                del self._open[address]


def address_of(request: Request) -> str:
    """Return the client's IP address; "" if it is unknown."""
    return request.client.host if request.client else ""


def exempt(request: Request) -> None:
    """Stop counting a request that has proved to come from a stay or the owner, who may ask without pause.

    Else they would use up the requests of the clients at their address.
    """
    if (rate := request.scope.pop(_RATE, None)) is not None:
        rate.give_back(address_of(request))


def busy(path: str = "") -> Response:
    """Return the answer that makes a client try again later."""
    # A client appends any body to its download, and takes it off again only if that is not a compressed one.
    text = "" if path.endswith(gzip_transfer.SUFFIX) else "busy, try again later\n"
    return PlainTextResponse(text, 503, {"Retry-After": "60"})
