"""The server's one writer: a thread that runs each request's changes in a transaction.

SQLite allows one writer at a time, and programs write too. So the event loop must never wait for the lock
itself. Clients are answered after the commit.
"""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

from pymw.errors import ProjectError

from pymw_server.embedded.http.news import Marks, News, marks
from pymw_server.embedded.records import database

T = TypeVar("T")


class Writer:
    """Runs functions that write to the database, in the order of the calls."""

    def __init__(
        self, connection: sqlite3.Connection, undone: Callable[[], None], news: News | None = None
    ) -> None:
        """Take over a connection.

        Args:
            connection: Only the writer's thread uses it from now on.
            undone: Called after the database has failed a transaction, as on a full disk.
            news: Learns after each transaction how far the database is, whoever has changed it.
        """
        self._db = connection
        self._undone = undone
        self._news = news or News()
        self._thread = ThreadPoolExecutor(1, "pymw-project-writer")

    async def run(self, work: Callable[[sqlite3.Connection], T]) -> T:
        """Call work(connection) in a transaction. Raises its exceptions, and ProjectError."""
        loop = asyncio.get_running_loop()
        result, new_marks = await loop.run_in_executor(self._thread, self._write, work)
        self._news.note(new_marks)
        return result

    def close(self) -> None:
        """Finish the queued work, and close the database."""
        self._thread.shutdown()
        self._db.close()

    def _write(self, work: Callable[[sqlite3.Connection], T]) -> tuple[T, Marks]:
        try:
            with database.transaction(self._db):
                return work(self._db), marks(self._db)
        except ProjectError:
            self._undone()
            raise
