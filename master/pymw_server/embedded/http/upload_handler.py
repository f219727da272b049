"""Answers upload requests: receives a file, or reports how many of its bytes have arrived."""

from __future__ import annotations

import contextlib
import logging
import sqlite3
from collections import OrderedDict
from collections.abc import AsyncIterator
from functools import partial

from pymw.boinc.protocol.backend import DiskFull
from pymw.errors import ProjectError
from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response

from pymw_server.embedded import upload_secrets
from pymw_server.embedded.http import request_limits, uploads
from pymw_server.embedded.http.disk import Disk
from pymw_server.embedded.http.request_limits import Broken, TooLarge
from pymw_server.embedded.http.upload_watch import UploadWatch
from pymw_server.embedded.http.uploads import (
    LATER,
    LONGEST_HEAD,
    NEVER,
    OK,
    Upload,
    UploadHead,
    UploadRefused,
    Uploads,
)
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import removal
from pymw_server.protocol.waiting_causes import REFUSED

log = logging.getLogger("pymw.server")

_DATA = b"<data>\n"
_BUFFER_BYTES = 262_144  # bytes that are collected before they are written
_TRAILING_BYTES = 65_536  # bytes after the end of a file that are ignored
_LARGER_THAN_ANY = 2**53  # bytes
_UNANNOUNCED_BYTES = 1_000_000  # that are read of an upload that is not taken and has no Content-Length
_REMEMBERED = 10_000  # uploads that were put off


class UploadHandler:
    """The upload handler of a project."""

    def __init__(self, files: Uploads, reader: sqlite3.Connection, layout: Layout, disk: Disk) -> None:
        self._files = files
        self._reader = reader
        self._secrets = partial(upload_secrets.accepted, layout, reader)
        self._disk = disk
        self._watch = UploadWatch(files, reader, layout, disk)
        self._put_off: OrderedDict[str, UploadHead] = OrderedDict()  # by name

    async def answer(self, http: Request) -> Response:
        """Receive an upload. A refusal also has the status 200: see _drain."""
        body = request_limits.pieces(http, 2**53)
        longest = int(http.headers.get("content-length", _UNANNOUNCED_BYTES))
        try:
            return PlainTextResponse(await self._answer(body, longest))
        except UploadRefused as error:
            with contextlib.suppress(Broken):
                await _drain(body, longest)
            log.info("%s: upload refused: %s", request_limits.address_of(http), error)
            return PlainTextResponse(uploads.reply(error.status, str(error)))
        except (OSError, ProjectError) as error:
            log.error("an upload cannot be written: %s", error)
            return PlainTextResponse(uploads.reply(LATER, "the server cannot write the file"))

    async def _answer(self, body: AsyncIterator[bytes], longest: int) -> str:
        head, rest, has_data = await _head(body)
        name = uploads.size_query(head)
        if name is not None:
            self._require_room_for(name)
            self._watch.expect(name)
            # A client skips a file that seems to be here. That of a removed job would only be dropped.
            is_wanted = removal.is_output(self._reader, name)
            return uploads.reply(OK, size=self._files.size(name) if is_wanted else _LARGER_THAN_ANY)
        upload = self._files.begin(self._announced(head, has_data))
        try:
            # The outputs of a removed job are dropped. A refusal would count as an error of the client's
            # task, which may have stayed long after it delivered them.
            if removal.is_output(self._reader, upload.head.name) and upload.is_wanted():
                await _receive(upload, rest, body, self._disk)
            else:
                await _drain(body, longest)
        except (UploadRefused, Broken, TooLarge, OSError) as error:
            if isinstance(error, UploadRefused):
                self._note_put_off(upload.head)
            is_full = isinstance(error.__cause__, DiskFull)  # that has one warning for all files
            await self._watch.end(upload.head.name, _in_words(error), warns=not is_full)
            raise
        finally:
            upload.end()
        self._put_off.pop(upload.head.name, None)
        await self._watch.end(upload.head.name)
        return uploads.reply(OK)

    def _note_put_off(self, head: UploadHead) -> None:
        self._put_off[head.name] = head
        if len(self._put_off) > _REMEMBERED:
            self._put_off.popitem(last=False)

    def _require_room_for(self, name: str) -> None:
        """Raise UploadRefused if a file that was put off has no room yet.

        Otherwise its sender would upload all of it only to hear that. BOINC's own handler, too, answers the
        question for a file's size with "later" on a full disk (sched/file_upload_handler.cpp).
        """
        if (head := self._put_off.get(name)) and removal.is_output(self._reader, name):
            self._files.require_room(head)

    def _announced(self, head: bytes, has_data: bool) -> UploadHead:
        """Return the head of an upload with a valid certificate. Raises UploadRefused."""
        announced = uploads.read_head(head, self._secrets)
        if not has_data:
            raise UploadRefused(NEVER, "Missing <data> tag")
        return announced


def _in_words(error: Exception) -> str:
    """Return why an upload has failed, for the project's owner."""
    if isinstance(error, Broken):
        return f"its upload has broken off ({error})"
    if isinstance(error, OSError):
        return f"{REFUSED}the server cannot write the file ({error.strerror})"
    return f"{REFUSED}{error}"


async def _head(body: AsyncIterator[bytes]) -> tuple[bytes, bytes, bool]:
    """Read up to `<data>`; return the head, the first bytes of the file, and whether the tag was found."""
    head = b""
    async for piece in body:
        start = max(0, len(head) - len(_DATA))
        head += piece
        end = head.find(_DATA, start)
        if end >= 0:
            return head[:end], head[end + len(_DATA) :], True
        if len(head) > LONGEST_HEAD:
            raise UploadRefused(NEVER, "Missing <data> tag")
    return head, b"", False


async def _receive(upload: Upload, rest: bytes, body: AsyncIterator[bytes], disk: Disk) -> None:
    """Write the body; if the connection breaks, keep what arrived. Raises UploadRefused, Broken, OSError."""
    buffer, size, total = [rest], len(rest), len(rest)
    try:
        async for piece in body:
            buffer.append(piece)
            size += len(piece)
            total += len(piece)
            if total > upload.head.nbytes - upload.head.offset + _TRAILING_BYTES:
                raise TooLarge(f"the upload of {upload.head.name} is longer than it said")
            if size >= _BUFFER_BYTES:
                data, buffer, size = b"".join(buffer), [], 0
                await disk.run(partial(upload.write, data))
    except (TooLarge, Broken):
        await disk.run(partial(upload.write, b"".join(buffer)))
        raise
    await disk.run(partial(upload.finish, b"".join(buffer)))


async def _drain(body: AsyncIterator[bytes], longest: int) -> None:
    """Read and discard the rest of a body. Raises Broken, TooLarge.

    A client reads the answer only after it has sent everything. Without one, or with any HTTP status but 200,
    it keeps sending the file again for 90 days.
    """
    size = 0
    async for piece in body:
        size += len(piece)
        if size > longest:
            raise TooLarge("an upload that is not taken does not end")
