"""The project's database: SQLite, one file, opened by the server and by masters at the same time.

The log mode (WAL) lets others read while one writes. With synchronous=NORMAL a killed program loses nothing
that was committed. A power failure may lose the last commits, but does not damage the rest: clients report
their tasks, so that lost ones are sent again, and a master submits missing workunits again.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager, nullcontext, suppress
from pathlib import Path

from pymw.errors import ProjectError
from pymw.system import files, full_disks
from pymw.system.claims import ClaimedConnection
from pymw.system.files import PRIVATE
from pymw.terminal import typed
from pymw_packager import releases

from pymw_server.embedded import spare_files
from pymw_server.embedded.claims import claim_project
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import earlier_releases, migration, schema, triggers
from pymw_server.embedded.records.schema import APPLICATION, SCHEMA

BUSY_SECONDS = 30.0  # for another program's transaction
_PAGE_BYTES = 4096
_SPARE_BYTES = 1 << 20  # not worth a wait for the disk
# From this size on the log is copied into the database. Its file keeps its size, or is cut to this one by the
# first write after that.
LOG_BYTES = 4000 * _PAGE_BYTES


class _Connection(ClaimedConnection):
    """A connection that knows its project's files."""

    layout: Layout


def create(path: Path) -> None:
    """Create the database. Raises ProjectError if there is one."""
    try:
        path.touch(mode=PRIVATE, exist_ok=False)  # SQLite gives the files beside it the same mode
    except FileExistsError:
        raise ProjectError(f"{path} already exists") from None
    with closing(_open(path)) as connection:
        enable_shrinking(connection)
        connection.executescript(f"BEGIN IMMEDIATE; {schema.TABLES} {triggers.TRIGGERS} COMMIT;")
        note_release(connection)


def note_release(db: sqlite3.Connection) -> None:
    """Record that this PyMW serves the project, so that programs can compare it with theirs."""
    db.execute("INSERT OR REPLACE INTO server (rowid, release) VALUES (1, ?)", (str(releases.CURRENT),))


def release_of(db: sqlite3.Connection) -> releases.Release:
    """Return the release of the project's server; UNNAMED if `serve` must still upgrade the database."""
    has_table = schema_of(db) == SCHEMA and earlier_releases.has_releases(db)
    row = db.execute("SELECT release FROM server").fetchone() if has_table else None
    return releases.parse(row[0]) if row else releases.UNNAMED


def enable_shrinking(db: sqlite3.Connection) -> None:
    """Let the file return the space of deleted rows, since parts may take gigabytes. Raises sqlite3.Error.

    This rewrites a database that lacks the setting, in one transaction.
    """
    if not db.execute("PRAGMA auto_vacuum").fetchone()[0]:
        db.execute("PRAGMA temp_store = FILE")  # the copy may be larger than the memory
        db.execute("PRAGMA auto_vacuum = FULL")
        db.execute("VACUUM")


def shrink(path: Path) -> None:
    """Shorten the file now if many rows were deleted. Otherwise that waits until the log is full."""
    with suppress(sqlite3.Error, OSError), closing(_open(path)) as db:
        query = "SELECT page_count * page_size FROM pragma_page_count, pragma_page_size"
        (used,) = db.execute(query).fetchone()
        if path.stat().st_size > used + _SPARE_BYTES:
            db.execute("PRAGMA wal_checkpoint(PASSIVE)").fetchall()


def connect(path: Path, *, accept_earlier: bool = False) -> sqlite3.Connection:
    """Open the database. Any thread may use it, one at a time.

    Raises ProjectError, also if another computer has it open.

    Args:
        accept_earlier: Also open the database of an earlier PyMW, whose tables are not those of schema.py.
    """
    if not path.is_file():
        raise ProjectError(f"{path.parent} is not a PyMW project: it has no {path.name}")
    with error_context("opened", path):
        connection = _open(path)
        try:
            _check(connection, path)
            if release_of(connection) == releases.UNNAMED and not accept_earlier:
                raise ProjectError(needs_upgrade(Layout(path.parent)))
        except BaseException:
            connection.close()
            raise
    return connection


def needs_upgrade(layout: Layout) -> str:
    """Return the message for a database of an earlier PyMW, whose server may still be running."""
    return (
        f"{layout.database} is from an earlier PyMW. Stop its server if that is running, and upgrade it with "
        f"`pymw project serve {typed(layout.folder)}`"
    )


def connect_to_read(path: Path) -> sqlite3.Connection:
    """Open the database of this or an earlier PyMW for a short look. Raises ProjectError.

    An earlier one stays as it is: the connection reads a temporary copy in today's format.
    """
    with ExitStack() as stack, error_context("read", path):
        connection = stack.enter_context(closing(connect(path, accept_earlier=True)))
        if release_of(connection) == releases.UNNAMED:
            connection = _migrated(connection, layout_of(connection))
        else:
            stack.pop_all()
        connection.execute("PRAGMA query_only = ON")
        return connection


def in_current_format(db: sqlite3.Connection, layout: Layout) -> AbstractContextManager[sqlite3.Connection]:
    """Return the database for a block; for an earlier one, a temporary copy. Raises sqlite3.Error."""
    return nullcontext(db) if schema_of(db) == SCHEMA else closing(_migrated(db, layout))


def _migrated(earlier: sqlite3.Connection, layout: Layout) -> sqlite3.Connection:
    """Return a copy with today's tables, for which `schema_of` still gives the earlier version."""
    # Without a name, SQLite makes a private file in the system's temporary folder, which no kill can leave.
    copy = _Connection("", isolation_level=None, check_same_thread=False)
    try:
        copy.layout, copy.row_factory = layout, sqlite3.Row
        (page_bytes,) = earlier.execute("PRAGMA page_size").fetchone()
        copy.execute(f"PRAGMA page_size = {page_bytes}")  # or it could not replace the earlier one
        enable_shrinking(copy)
        migration.copy(earlier, copy)
        copy.execute(f"PRAGMA user_version = {schema_of(earlier)}")
    except BaseException:
        copy.close()
        raise
    return copy


def layout_of(connection: sqlite3.Connection) -> Layout:
    """Return the folder of the project whose database this is."""
    assert isinstance(connection, _Connection)
    return connection.layout


def schema_of(connection: sqlite3.Connection) -> int:
    """Return the version of the database, from 1 to SCHEMA."""
    return int(connection.execute("PRAGMA user_version").fetchone()[0])


def _check(connection: sqlite3.Connection, path: Path) -> None:
    application = connection.execute("PRAGMA application_id").fetchone()[0]
    version = schema_of(connection)
    if application != APPLICATION or version < 1:
        raise ProjectError(f"{path} is not the database of a PyMW project")
    if version > SCHEMA:
        raise ProjectError(f"{path} was made by a newer PyMW: upgrade this one")


def _open(path: Path) -> sqlite3.Connection:
    # A connection needs files too, and without one nothing could be removed from a full disk.
    return spare_files.drawing_on(Layout(path.parent), lambda: _new_connection(path))


def _new_connection(path: Path) -> sqlite3.Connection:
    claim = claim_project(Layout(path.parent.absolute()))
    try:
        connection = _Connection(
            path, timeout=BUSY_SECONDS, isolation_level=None, check_same_thread=False, cached_statements=256
        )
    except BaseException:
        claim.release()
        raise
    connection.layout = Layout(path.resolve().parent)
    connection.hold(claim)
    try:
        connection.row_factory = sqlite3.Row
        files.sync_fully(connection)
        with full_disks.behind_sqlite(path.parent):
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
    folder = layout_of(connection).folder
    with error_context("written"), full_disks.behind_sqlite(folder), files.transaction(connection):
        yield connection


@contextmanager
def snapshot(connection: sqlite3.Connection) -> Iterator[None]:
    """Let the queries in this block see the database as it is at one moment, while others write."""
    if connection.in_transaction:
        yield
        return
    connection.execute("BEGIN")
    try:
        yield
    finally:
        connection.commit()


def error_context(action: str, database: object = "the project's database") -> AbstractContextManager[None]:
    """Turn SQLite's errors in this block into a ProjectError: "DATABASE cannot be ACTION: reason"."""
    return files.database_context(database, action, ProjectError)
