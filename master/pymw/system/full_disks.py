"""Recognises a disk without room: for bytes or for files, in itself or under a quota.

Only a failed write tells. `statvfs` misses quotas, and some file systems always report no free files.
"""

from __future__ import annotations

import sqlite3
import tempfile
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from pymw_worker.system import disk_space

_FEW = 4  # files; a database that has failed to open has already removed those that it had made
_SQLITE_FULL = "database or disk is full"
_SQLITE_VAGUE = ("disk I/O error", "unable to open database file", "attempt to write a readonly database")


def is_cause(error: BaseException | None) -> bool:
    """Return whether an error, or one that it was raised from, is a lack of room on a disk."""
    while error is not None:
        if disk_space.is_refusal(error):
            return True
        if error.args == (_SQLITE_FULL,):
            return True
        error = error.__cause__
    return False


def probe(folder: Path) -> OSError | None:
    """Return the error with which a folder's disk refuses a few small files; None unless it lacks room."""
    try:
        with ExitStack() as stack:
            for _ in range(_FEW):
                file = stack.enter_context(tempfile.TemporaryFile(dir=folder, prefix="room", buffering=0))
                file.write(b"\n")
    except OSError as error:
        if is_cause(error):
            return error
    return None


@contextmanager
def behind_sqlite(folder: Path) -> Iterator[None]:
    """Raise OSError in place of SQLite's error in this block, if the folder's disk lacks room.

    SQLite reports a quota as an I/O error, and a lack of files like a lack of permission.
    """
    try:
        yield
    except sqlite3.OperationalError as error:
        if str(error) in _SQLITE_VAGUE and (refusal := probe(folder)):
            raise refusal from error
        raise
