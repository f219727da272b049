"""Reads a form with files while it arrives, a piece at a time.

Starlette's own reader would store the whole form first, before its key has been checked.
"""

from __future__ import annotations

import asyncio
import logging
import re
from collections import deque
from collections.abc import AsyncIterator
from dataclasses import dataclass
from enum import Enum, auto

from pymw.boinc.protocol.markup import BadRequest
from python_multipart import MultipartParser
from python_multipart.exceptions import FormParserError
from python_multipart.multipart import parse_options_header

from pymw_server.embedded.http.request_limits import Broken

_BOUNDARY = re.compile(rb"[A-Za-z0-9'()+_,./:=?-]{1,70}")  # RFC 2046, 5.1.1
_MOST_HEADERS, _LONGEST_HEADER = 8, 4096  # of a part; bytes

# It warns of each malformed form, with which a stranger could fill the log. It also raises an exception.
logging.getLogger("python_multipart").setLevel(logging.ERROR)


@dataclass(frozen=True)
class Part:
    """A field of a form. Read its content before asking for the next part."""

    name: str
    content: AsyncIterator[bytes]


class _End(Enum):
    OF_PART = auto()
    OF_FORM = auto()


def boundary_of(content_type: str) -> bytes:
    """Return the boundary between the parts of a form; b"" if it is not a form with files."""
    media_type, options = parse_options_header(content_type)
    boundary = options.get(b"boundary", b"")
    is_form = media_type.lower() == b"multipart/form-data"
    return boundary if is_form and _BOUNDARY.fullmatch(boundary) else b""


async def parts(pieces: AsyncIterator[bytes], boundary: bytes) -> AsyncIterator[Part]:
    """Yield the parts of a form. Raises BadRequest, Broken."""
    form = _Form(pieces, boundary)
    while isinstance(name := await form.next_event(), str):
        content = form.content()
        yield Part(name, content)
        async for _ in content:  # the rest, which the caller has not read
            pass


class _Form:
    """Turns the parser's callbacks into events: a part's name, the pieces of its content, and ends."""

    def __init__(self, pieces: AsyncIterator[bytes], boundary: bytes) -> None:
        self._pieces = pieces
        self._events = deque[str | bytes | _End]()
        self._is_malformed = False
        self._headers: list[tuple[bytearray, bytearray]] = []  # the names and values of the current part's
        self._parser = MultipartParser(
            boundary,
            {
                "on_part_begin": self._headers.clear,
                "on_header_begin": lambda: self._headers.append((bytearray(), bytearray())),
                "on_header_field": lambda data, start, end: self._headers[-1][0].extend(data[start:end]),
                "on_header_value": lambda data, start, end: self._headers[-1][1].extend(data[start:end]),
                "on_headers_finished": lambda: self._events.append(self._name()),
                "on_part_data": lambda data, start, end: self._events.append(data[start:end]),
                "on_part_end": lambda: self._events.append(_End.OF_PART),
                "on_end": lambda: self._events.append(_End.OF_FORM),
            },
            max_header_count=_MOST_HEADERS,
            max_header_size=_LONGEST_HEADER,
        )

    async def content(self) -> AsyncIterator[bytes]:
        """Yield the pieces of the current part."""
        while isinstance(piece := await self.next_event(), bytes):
            yield piece

    async def next_event(self) -> str | bytes | _End:
        """Return the next event. Raises BadRequest or Broken, after all events that precede the fault."""
        while not self._events:
            if self._is_malformed:
                raise BadRequest("the form is malformed, or a part of it has no name")
            piece = await anext(self._pieces, None)
            if piece is None:
                raise Broken("the form has no end")
            try:
                # Anyone may send a piece with thousands of parts, which would hold up the event loop.
                await asyncio.to_thread(self._parser.write, piece)
            except FormParserError:
                self._is_malformed = True
        return self._events.popleft()

    def _name(self) -> str:
        for header, value in self._headers:
            if header.lower() == b"content-disposition":
                disposition, options = parse_options_header(bytes(value))
                if disposition.lower() == b"form-data" and b"name" in options:
                    return options[b"name"].decode("latin-1")
        raise FormParserError("a part has no name")
