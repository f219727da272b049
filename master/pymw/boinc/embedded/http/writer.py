"""The server's one writer: a thread that makes the changes of many requests in one transaction.

A transaction costs more than what most requests write. So all waiting requests share one, each in a
savepoint: one that fails undoes only itself. Clients are answered after the commit.

Another thread copies the database's log into the database. SQLite would do so in a transaction when the log
has become long, and wait for the disk: on a busy one all clients would wait for seconds.
"""

from __future__ import annotations

import asyncio
import logging
import queue
import sqlite3
import threading
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, TypeVar

from pymw.boinc.embedded.http.rounds import log_error
from pymw.boinc.embedded.records import database

log = logging.getLogger(__name__)

_SECONDS = 1.0  # between checks of the log
# Pages of 4 KB after which a transaction copies the log anyway: it restarts only when fully copied.
_MAX_LOG_PAGES = 100_000
_MAX_REQUESTS = 100  # in one transaction, for which other programs wait

T = TypeVar("T")
_Work = Callable[[sqlite3.Connection], Any]
_Outcome = tuple[Any, Exception | None]  # what a piece of work returned, or raised


class Checkpoints:
    """Keeps the log of a database short."""

    def __init__(self, path: Path, writer: sqlite3.Connection) -> None:
        """Take over the checkpoints of the writer's connection. Raises ProjectError."""
        writer.execute(f"PRAGMA wal_autocheckpoint = {_MAX_LOG_PAGES}")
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


class Writer:
    """Runs functions that write into the database, in the order of the calls."""

    def __init__(self, connection: sqlite3.Connection, undone: Callable[[], None]) -> None:
        """Start the thread.

        Args:
            connection: belongs to the thread from now on.
            undone: called after a transaction that requests had written in has failed, as on a full disk.
        """
        self._db = connection
        self._undone = undone
        self._queue: queue.SimpleQueue[tuple[_Work, asyncio.Future[Any]] | None] = queue.SimpleQueue()
        self._thread = threading.Thread(target=self._run, name="pymw-project-writer", daemon=True)
        self._thread.start()

    async def run(self, work: Callable[[sqlite3.Connection], T]) -> T:
        """Let work(connection) write, in a transaction. Raises what it raises, and ProjectError."""
        future: asyncio.Future[T] = asyncio.get_running_loop().create_future()
        self._queue.put((work, future))
        return await future

    def close(self) -> None:
        """Finish the queued work, and close the database."""
        self._queue.put(None)
        self._thread.join()
        self._db.close()

    def _run(self) -> None:
        while True:
            # Only this thread takes from the queue, so what qsize() has counted is there.
            taken = [self._queue.get() for _ in range(max(1, min(self._queue.qsize(), _MAX_REQUESTS)))]
            if requests := [request for request in taken if request is not None]:
                works, futures = zip(*requests, strict=True)
                futures[0].get_loop().call_soon_threadsafe(_settle, futures, self._write(works))
            if None in taken:
                return

    def _write(self, works: Sequence[_Work]) -> list[_Outcome]:
        try:
            with database.transaction(self._db):
                return [_outcome(self._db, work) for work in works]
        except Exception as error:  # of any kind: this thread must live on for the next requests
            log_error("requests were not written", error)
            self._undone()
            return [(None, error)] * len(works)


def _settle(futures: Sequence[asyncio.Future[Any]], outcomes: Sequence[_Outcome]) -> None:
    """Give futures their outcomes, in the event loop."""
    for future, (result, error) in zip(futures, outcomes, strict=True):
        if future.done():  # the request was cancelled
            continue
        if error is None:
            future.set_result(result)
        else:
            future.set_exception(error)


def _outcome(db: sqlite3.Connection, work: _Work) -> _Outcome:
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
