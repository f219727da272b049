"""The project's database: SQLite, one file, opened by the server and by masters at the same time.

The log mode (WAL) lets others read while one writes. With synchronous=NORMAL a killed program loses nothing
that was committed. A power failure may lose the last commits, but does not damage the rest: clients report
their tasks, so that lost ones are sent again, and a master submits missing workunits again.
"""

from __future__ import annotations

import sqlite3
import time
import weakref
from collections.abc import Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from pathlib import Path

from pymw.errors import ProjectError
from pymw.system import files
from pymw.system.files import PRIVATE

from pymw_server.embedded.claims import Claim
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import accounts, schema
from pymw_server.embedded.records.schema import APPLICATION, OLDEST, SCHEMA

BUSY_SECONDS = 30.0  # for another program's transaction
_PAGE_BYTES = 4096
# From this size on the log is copied into the database. Its file keeps its size, or is cut to this one by the
# first write after that.
LOG_BYTES = 4000 * _PAGE_BYTES


class _Connection(sqlite3.Connection):
    """A connection that keeps other computers from the database while it is open."""

    claim: Claim

    def close(self) -> None:
        super().close()
        self.claim.release()


def create(path: Path) -> None:
    """Create the database. Raises ProjectError if there is one."""
    try:
        path.touch(mode=PRIVATE, exist_ok=False)  # SQLite gives the files beside it the same mode
    except FileExistsError:
        raise ProjectError(f"{path} already exists") from None
    with closing(_open(path)) as connection:
        connection.executescript(schema.TABLES)


def connect(path: Path) -> sqlite3.Connection:
    """Open the database. Any thread may use it, one at a time.

    Raises ProjectError, also if another computer has it open.
    """
    if not path.is_file():
        raise ProjectError(f"{path.parent} is not a PyMW project: it has no {path.name}")
    with error_context("opened", path):
        connection = _open(path)
        try:
            _check(connection, path)
            schema.complete(connection)
        except BaseException:
            connection.close()
            raise
    return connection


def layout_of(connection: sqlite3.Connection) -> Layout:
    """Return the folder of the project whose database this is."""
    return Layout(Path(connection.execute("PRAGMA database_list").fetchone()["file"]).parent)


def schema_of(connection: sqlite3.Connection) -> int:
    """Return the version of the tables, from OLDEST to SCHEMA."""
    return int(connection.execute("PRAGMA user_version").fetchone()[0])


def _check(connection: sqlite3.Connection, path: Path) -> None:
    application = connection.execute("PRAGMA application_id").fetchone()[0]
    schema = schema_of(connection)
    if application == APPLICATION and OLDEST <= schema <= SCHEMA:
        return
    if application == APPLICATION and schema > SCHEMA:
        raise ProjectError(f"{path} was made by a newer PyMW: upgrade this one")
    raise ProjectError(f"{path} is not the database of a PyMW project")


def _open(path: Path) -> sqlite3.Connection:
    claim = Claim(Layout(path.parent.absolute()))
    try:
        connection = _Connection(
            path, timeout=BUSY_SECONDS, isolation_level=None, check_same_thread=False, cached_statements=256
        )
    except BaseException:
        claim.release()
        raise
    connection.claim = claim
    # For a connection that is dropped unclosed. Not at exit, when other exit handlers may still write.
    weakref.finalize(connection, claim.release).atexit = False
    try:
        connection.row_factory = sqlite3.Row
        connection.execute("PRAGMA journal_mode = WAL")
        connection.execute("PRAGMA synchronous = NORMAL")
        connection.execute(f"PRAGMA wal_autocheckpoint = {LOG_BYTES // _PAGE_BYTES}")
        connection.execute(f"PRAGMA journal_size_limit = {LOG_BYTES}")
        connection.execute("PRAGMA cache_size = -65536")
        connection.execute("PRAGMA temp_store = MEMORY")
    except BaseException:
        connection.close()
        raise
    return connection


@contextmanager
def transaction(connection: sqlite3.Connection) -> Iterator[sqlite3.Connection]:
    """Commit what is written in this block, or undo all of it after an exception. Raises ProjectError."""
    with error_context("written"), files.transaction(connection):
        yield connection


def error_context(action: str, database: object = "the project's database") -> AbstractContextManager[None]:
    """Turn SQLite's errors in this block into a ProjectError: "DATABASE cannot be ACTION: reason"."""
    return files.database_context(database, action, ProjectError)


def upgrade(layout: Layout) -> None:
    """Replace the plain account keys of version 1 with hashes. Raises ProjectError; then nothing changes.

    All other changes are additions, which `connect` makes (schema.py). This one waits for the start of a new
    server, because a running server of version 1 still needs the plain keys.
    """
    with closing(connect(layout.database)) as connection:
        if schema_of(connection) == schema.SCHEMA:
            return
        connection.execute("PRAGMA secure_delete = ON")  # or the keys stay in the file's free pages
        with transaction(connection) as db:
            layout.write_key("owner_key", accounts.hash_keys(db))
            layout.write_key("volunteer_key", accounts.create_shared(db, accounts.VOLUNTEERS, time.time()))
            db.execute(f"PRAGMA user_version = {schema.SCHEMA}")
        connection.execute("PRAGMA wal_checkpoint(TRUNCATE)")  # the log has the keys, too
