"""Input files that the owner uploads in a form (forms.py).

Each file gets its name when it is complete, and never changes.
"""

from __future__ import annotations

import hashlib
import html
import sqlite3
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from functools import partial
from pathlib import Path

from pymw.boinc.protocol import job_names
from pymw.boinc.protocol.backend import DiskFull
from pymw.boinc.protocol.markup import Fields, block, element, elements
from pymw.system import files
from pymw.system.files import NewFile
from pymw_packager import hashing

from pymw_server.embedded import spare_files
from pymw_server.embedded.http.disk import Disk
from pymw_server.embedded.http.request_limits import TooLarge
from pymw_server.embedded.http.writer import Writer
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import input_files
from pymw_server.embedded.records.input_files import Staged
from pymw_server.embedded.rpc.forms import Part
from pymw_server.embedded.rpc.queries import Refusal

_FILE_BYTES = 1 << 31  # bytes of a file


class InputFiles:
    """Receives the input files that programs upload."""

    def __init__(
        self,
        layout: Layout,
        reserve: float,
        writer: Writer,
        disk: Disk,
        give_way: Callable[[], Awaitable[None]],
    ) -> None:
        """Store files only while `reserve` megabytes of the disk stay free.

        Args:
            give_way: Removes what no program needs, when the disk refuses a file.
        """
        self._give_way = give_way
        self._layout = layout
        self._reserve = reserve
        self._writer = writer
        self._disk = disk

    async def query(self, request: str) -> str:
        """Return the files that are missing, and keep the others for longer. Raises Refusal."""
        names = _names(request)
        absent = await self._writer.run(lambda db: self._keep(db, names))
        return block("absent_files", *(element("file", number) for number in absent))

    async def release(self, request: str) -> str:
        """Remove those of these files that no unfinished job names, and return them. Raises Refusal."""
        names = _names(request)
        if not all(map(job_names.REMOTE_FILE.fullmatch, names)):
            raise Refusal("only files that programs have uploaded can be released")
        removed = await self._writer.run(partial(input_files.drop_finished, layout=self._layout, names=names))
        return block("released_files", *(element("phys_name", name) for name in removed))

    async def upload(self, request: str, parts: AsyncIterator[Part]) -> str:
        """Store these files; after an error, the complete ones stay.

        Raises Refusal, BadRequest, Broken, TooLarge, ProjectError if the disk is full.
        """
        await self.make_room()
        self._layout.require_room(0, self._reserve)
        await self._disk.run(partial(spare_files.restore, self._layout))
        names, number = _names(request), 0
        async for part in parts:
            if number < len(names):
                try:
                    with self._layout.room_context():
                        staged = await self._take(names[number], part.content)
                except DiskFull:
                    await self._give_way()  # for the program's next try
                    raise
                await self._writer.run(partial(input_files.record, staged=[staged], now=time.time()))
            number += 1
        if number != len(names):
            raise Refusal(f"# of uploaded files ({number}) doesn't agree with request ({len(names)})")
        return "<success/>\n"

    async def make_room(self) -> None:
        """Remove what can be spared while the disk is nearly full, so that no result or job waits for it."""
        try:
            await self._disk.run(partial(spare_files.restore, self._layout))
        except DiskFull:
            await self._give_way()
        room = (self._layout, input_files.HEADROOM, self._reserve)
        if not await self._disk.run(lambda: input_files.has_room(*room)):
            await self._writer.run(lambda db: input_files.give_way(db, *room, time.time()))

    def _keep(self, db: sqlite3.Connection, names: Sequence[str]) -> list[int]:
        absent = []
        for number, name in enumerate(names):
            renewed = db.execute("UPDATE input_file SET created = ? WHERE name = ?", (time.time(), name))
            if not renewed.rowcount or not self._layout.download(name).is_file():
                absent.append(number)
        return absent

    async def _take(self, name: str, pieces: AsyncIterator[bytes]) -> Staged:
        path, md5, nbytes = self._layout.download(name), hashlib.md5(usedforsecurity=False), 0
        new = await self._disk.run(lambda: files.NewFile(path))
        try:
            async for piece in pieces:
                md5.update(piece)
                nbytes += len(piece)
                if nbytes > _FILE_BYTES:
                    raise TooLarge(f"an input file is larger than {_FILE_BYTES} bytes")
                try:
                    await self._disk.run(partial(self._write, new, piece))
                except DiskFull:
                    await self.make_room()
                    await self._disk.run(partial(self._write, new, piece))
            staged = Staged(name, nbytes, md5.hexdigest())
            await self._disk.run(lambda: _keep(new, path, staged))
        finally:
            new.discard()
        return staged

    def _write(self, new: NewFile, piece: bytes) -> None:
        """Write a piece of a file, whose whole size is unknown. Raises DiskFull, OSError."""
        self._layout.require_room(len(piece), self._reserve / 2)
        new.file.write(piece)


def _keep(new: NewFile, path: Path, staged: Staged) -> None:
    """Give an upload its final name, unless that name has other content. Raises Refusal, OSError."""
    if path.is_file():
        existing = hashing.hashes(path)
        if (existing.nbytes, existing.md5) != (staged.nbytes, staged.md5):
            raise Refusal(f"file immutability violation for {staged.name}")
        return
    new.keep()


def _names(request: str) -> list[str]:
    texts = [name for tag, name in elements(request) if tag == "phys_name"]
    names = [Fields(element("name", text)).name() for text in texts]
    if not all(names):
        raise Refusal(f"bad filename {html.escape(texts[names.index('')][:100])}")
    return names
