"""Limits the rate of requests, and answers the most frequent ones without the web application's routes.

Nearly all requests are small: to the scheduler, uploads of results and logs, downloads of arguments. If they
have no other headers than clients send, `Direct` reads them before uvicorn does, whose steps cost more than
most answers. All others are recognized only by their path, or passed to the web application, which answers
the same requests through proxies, and also long, slow and wrong ones.
"""

from __future__ import annotations

import asyncio
import re
import sqlite3
from collections.abc import Callable, Mapping
from typing import NamedTuple

from pymw.boinc.embedded.http.request_limits import Rate
from pymw.errors import ProjectError

_HEAD_BYTES = 4096
_BODY_BYTES = 262_144
_PLAIN = (
    rb"(?:(?i:Host|User-Agent|Accept|Accept-Encoding|Accept-Language|Content-Type): [\x20-\x7e]*\r\n"
    rb"|(?i:Connection: keep-alive\r\n))*"
)
_HEAD = re.compile(
    rb"(?:GET (/[\w.+/-]*/)([\w.+-]+) HTTP/1\.1\r\n%b"
    rb"|POST (/[\w.+/-]*) HTTP/1\.1\r\n%b(?i:Content-Length): ([0-9]{1,6})\r\n%b)\r\n"
    % (_PLAIN, _PLAIN, _PLAIN)
)
Answer = bytes | asyncio.Future[bytes] | None  # see `answer`; None: uvicorn gets the request
DirectHandler = Callable[[bytes, str], Answer]


class Small(NamedTuple):
    """A request whose head has arrived.

    handler: gets the file's name if it is a GET request, or the body; and the client's address. head, length:
    bytes of the head, and of all.
    """

    handler: DirectHandler
    name: bytes
    head: int
    length: int


class Direct:
    """The small requests that a server answers directly."""

    def __init__(
        self, rate: Rate, posts: Mapping[str, DirectHandler], gets: Mapping[str, DirectHandler]
    ) -> None:
        """posts: handlers of POST requests, by path. gets: handlers of GET requests for files, by folder."""
        self._rate = rate
        self._posts = {path.encode(): handler for path, handler in posts.items()}
        self._gets = {path.encode(): handler for path, handler in gets.items()}

    def read(self, data: bytes) -> Small | None:
        """Read the head of a request; None if uvicorn must handle it."""
        match = _HEAD.match(data, 0, _HEAD_BYTES)
        if match is None:
            return None
        folder, name, path, length = match.groups()
        if path is None:
            handler, size = self._gets.get(folder), 0
        else:
            handler, size = self._posts.get(path), int(length)
        if handler is None or size > _BODY_BYTES:
            return None
        return Small(handler, name or b"", match.end(), match.end() + size)

    def answer(self, small: Small, data: bytes, address: str) -> Answer:
        """Answer a complete request with the bytes from `reply`, or with a future for them."""
        if not self._rate.allows(address):
            return None
        try:
            return small.handler(small.name or data[small.head :], address)
        except (ProjectError, sqlite3.Error):  # the web application reports the error
            return None


def reply(body: bytes, kind: str = "text/plain; charset=utf-8", headers: str = "") -> bytes:
    """Return an answer, from the second line on. kind: the body's media type."""
    return f"content-length: {len(body)}\r\ncontent-type: {kind}\r\n{headers}\r\n".encode() + body
