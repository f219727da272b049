"""Notices the uploads that fail or take long, and records them (records/undelivered.py).

Before all but the smallest uploads, a client asks how much of the file the project has. That question also
passes a proxy that refuses the upload itself, and is then the only sign that the job has ended. An upload
that arrives soon after it writes nothing to the database.
"""

from __future__ import annotations

import asyncio
import logging
import sqlite3
import time
from contextlib import closing
from functools import partial

from pymw.errors import ProjectError

from pymw_server.embedded.http.disk import Disk
from pymw_server.embedded.http.uploads import Uploads
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import database, removal, undelivered

log = logging.getLogger("pymw.server")

LOOK_SECONDS = 10.0  # from a client's question to the look at its file


class UploadWatch:
    """Watches the uploads of one process. Only its event loop may use it."""

    def __init__(self, files: Uploads, reader: sqlite3.Connection, layout: Layout, disk: Disk) -> None:
        self._files = files
        self._reader = reader
        self._layout = layout
        self._disk = disk
        self._looks: dict[str, asyncio.Task[None]] = {}  # by the names of files

    def expect(self, name: str) -> None:
        """Note that a client is about to upload a file."""
        if name not in self._looks and removal.is_output(self._reader, name):
            self._looks[name] = asyncio.create_task(self._look(name, time.time()))

    async def end(self, name: str, error: str = "", warns: bool = True) -> None:
        """Note that the upload of a file has ended; without an error, the file has arrived."""
        if look := self._looks.pop(name, None):
            look.cancel()
        if removal.is_output(self._reader, name) if error else undelivered.is_noted(self._reader, name):
            await self._disk.run(partial(self._record, name, error, time.time(), warns))

    async def _look(self, name: str, asked: float) -> None:
        await asyncio.sleep(LOOK_SECONDS)
        del self._looks[name]
        # Only the disk knows: a proxy may have passed the upload to another process.
        if not self._layout.upload(name).is_file():
            error = "" if self._files.has_grown(name, asked) else undelivered.NOT_ARRIVED
            await self._disk.run(partial(self._record, name, error, asked))

    def _record(self, name: str, error: str, since: float, warns: bool = True) -> None:
        """Write to the database. That is rare, and a process that only serves files has no writer."""
        if error and warns:
            log.warning("the output %s is not delivered: %s", name, error)
        try:
            with closing(database.connect(self._layout.database)) as db, database.transaction(db):
                undelivered.note_upload(db, name, error, since)
        except ProjectError as problem:
            log.error("the project's status will not show a late upload: %s", problem)
