"""Ends each reply with its last byte.

A client that has all announced bytes sends its next request at once. But the application may not know yet
that it is done: Starlette finds the end of an empty file, or of one that fills its last chunk, only by
another read. A request that arrives meanwhile looks like one that does not wait, and connections.py rejects
those.
"""

from __future__ import annotations

from starlette.datastructures import Headers
from starlette.types import ASGIApp, Message, Receive, Scope, Send


class EndsWithLastByte:
    """Wraps a web application, and tells the server as soon as a reply has its announced length."""

    def __init__(self, application: ASGIApp) -> None:
        self._application = application

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Answer a request (ASGI)."""
        if scope["type"] == "http":
            send = _Reply(send).send
        await self._application(scope, receive, send)


class _Reply:
    """Counts the bytes of one reply."""

    def __init__(self, send: Send) -> None:
        self._send = send
        self._bytes_left: int | None = None  # None: no length was announced

    async def send(self, message: Message) -> None:
        if message["type"] == "http.response.start":
            await self._start(message)
        elif self._bytes_left is None:
            await self._send(message)
        elif self._bytes_left > 0 or message.get("body"):  # the server rejects bytes beyond the length
            self._bytes_left -= len(message.get("body", b""))
            more_body = message.get("more_body", False) and self._bytes_left > 0
            await self._send({**message, "more_body": more_body})

    async def _start(self, message: Message) -> None:
        await self._send(message)
        length = Headers(raw=message["headers"]).get("content-length")
        if length is not None:
            self._bytes_left = int(length)
        if self._bytes_left == 0:
            await self._send({"type": "http.response.body"})
