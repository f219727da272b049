"""The server's one writer: a thread that makes the changes of many requests in one transaction.

A transaction costs more than what most requests write. So all waiting requests share one, each in a
savepoint: one that fails undoes only itself. Clients are answered after the commit.

The event loop itself writes what takes only a moment: a thread would wait for its turn after each statement.
But if the disk is busy, or another program writes, the thread waits, and the event loop continues.

Another thread copies the database's log into the database. SQLite would do so in a transaction when the log
has become long, and wait for the disk: on a busy one all clients would wait for seconds.
"""

from __future__ import annotations

import asyncio
import logging
import sqlite3
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, TypeVar

from pymw.boinc.embedded.http.work_queue import Outcome, WorkQueue, settle
from pymw.boinc.embedded.records import database
from pymw.errors import ProjectError

log = logging.getLogger(__name__)

_SECONDS = 1.0  # between checks of the log
# Pages of 4 KB after which a transaction copies the log anyway: it restarts only when fully copied.
_MOST_PAGES = 100_000

T = TypeVar("T")
_MOST = 100  # requests in a transaction, for which other programs wait
_MOST_BRIEF = 8  # the same in the event loop, for which all clients wait
_SLOW = 0.1  # seconds; a brief transaction takes this long only if the disk is busy
_PAUSE = 10.0  # seconds after that in which the thread does all writing


class Checkpoints:
    """Keeps the log of a database short."""

    def __init__(self, path: Path, *writers: sqlite3.Connection) -> None:
        """Take over the checkpoints of these connections. Raises ProjectError."""
        for writer in writers:
            writer.execute(f"PRAGMA wal_autocheckpoint = {_MOST_PAGES}")
        self._log = path.with_name(path.name + "-wal")
        self._db = database.connect(path)
        self._end = threading.Event()
        self._thread = threading.Thread(target=self._run, name="pymw-project-checkpoints", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """End the thread."""
        self._end.set()
        self._thread.join()
        self._db.close()

    def _run(self) -> None:
        while not self._end.wait(_SECONDS):
            try:
                if self._log.stat().st_size > database.LOG_BYTES:
                    self._db.execute("PRAGMA wal_checkpoint(PASSIVE)").fetchall()
            except Exception as error:  # such as a full disk; the writer reports it
                log.info("the database's log stays long: %s", error)


class Writer(WorkQueue):
    """Runs functions that write into the database, in the order of the calls."""

    def __init__(
        self, connection: sqlite3.Connection, brief: sqlite3.Connection, undone: Callable[[], None]
    ) -> None:
        """Take two connections to the database: for the thread, and for the event loop.

        undone: called after a transaction has failed that requests had written in, as on a full disk.
        """
        self._db = connection
        self._brief_db = brief
        self._brief_db.execute("PRAGMA busy_timeout = 0")  # the event loop must not wait
        self._brief = list[tuple[Callable[..., Any], asyncio.Future[Any]]]()
        self._busy_until = 0.0
        self._undone = undone
        super().__init__("pymw-project-writer", 1, _MOST)

    async def run(self, work: Callable[[sqlite3.Connection], T]) -> T:
        """Let work(connection) write, in a transaction. Raises what it raises, and ProjectError."""
        result: T = await self.order(work)
        return result

    async def run_briefly(self, work: Callable[[sqlite3.Connection], T]) -> T:
        """Do the same with work that takes a moment."""
        loop = asyncio.get_running_loop()
        if not self._brief:
            loop.call_soon(self._write_brief)
        future: asyncio.Future[T] = loop.create_future()
        self._brief.append((work, future))
        return await future

    def close(self) -> None:
        """Finish the queued work, and close the database."""
        super().close()
        self._db.close()
        self._brief_db.close()

    def perform(self, works: Sequence[Callable[..., Any]]) -> list[Outcome]:
        """Run all of them in one transaction."""
        return self._perform(self._db, works, has_begun=False)

    def _perform(
        self, db: sqlite3.Connection, works: Sequence[Callable[..., Any]], has_begun: bool
    ) -> list[Outcome]:
        try:
            with database.transaction(db, has_begun):
                return [_outcome(db, work) for work in works]
        except ProjectError as error:
            log.error("%s", error)
            self._undone()
            return [(None, error)] * len(works)

    def _write_brief(self) -> None:
        """Run the brief work that has arrived since the event loop last waited."""
        orders, self._brief = self._brief[:_MOST_BRIEF], self._brief[_MOST_BRIEF:]
        if self._brief:
            asyncio.get_running_loop().call_soon(self._write_brief)
        began = time.monotonic()
        if began < self._busy_until or not self._begins():
            self.hand_over(orders)
            return
        outcomes = self._perform(self._brief_db, [work for work, _ in orders], has_begun=True)
        settle([future for _, future in orders], outcomes)
        if time.monotonic() - began > _SLOW:
            self._busy_until = time.monotonic() + _PAUSE

    def _begins(self) -> bool:
        """Begin a transaction in the event loop; return False if another connection has one."""
        try:
            self._brief_db.execute("BEGIN IMMEDIATE")
        except sqlite3.Error:
            return False
        return True


def _outcome(db: sqlite3.Connection, work: Callable[..., Any]) -> Outcome:
    """Return what work(db) returns or raises.

    Raises sqlite3.Error if SQLite has undone the whole transaction.
    """
    db.execute("SAVEPOINT one")
    try:
        result = work(db)
    except Exception as error:
        if isinstance(error, sqlite3.Error) and not db.in_transaction:  # as on a full disk
            raise
        db.execute("ROLLBACK TO one")
        db.execute("RELEASE one")
        return None, error
    db.execute("RELEASE one")
    return result, None
