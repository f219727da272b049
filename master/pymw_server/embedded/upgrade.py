"""Replaces the database of an earlier PyMW with one in today's format, and keeps a copy of it.

It needs the database for itself. Every connection to a database with a log (WAL) holds a shared lock on it
until it is closed, so an exclusive lock proves that no earlier server or program is still at work. Afterwards
they refuse the database. A database of today's version only learns the server's release.
"""

from __future__ import annotations

import logging
import sqlite3
import time
from contextlib import closing
from pathlib import Path

from pymw.errors import ProjectError
from pymw.system import files
from pymw.terminal import typed
from pymw_packager import releases
from pymw_worker.system import durable

from pymw_server.embedded import earlier_toml
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import accounts, database, earlier_releases
from pymw_server.embedded.records.schema import SCHEMA

_PATIENCE_MILLISECONDS = 2000  # for a command that has the database open for a moment

log = logging.getLogger("pymw.server")


def upgrade(layout: Layout) -> Path | None:
    """Upgrade a project; return the copy of its earlier database, or None if that one's version stays.

    Raises ProjectError. After an error or a kill, the database is either as it was, or wholly upgraded.
    """
    earlier_toml.upgrade(layout.settings)
    with (
        closing(database.connect(layout.database, accept_earlier=True)) as db,
        database.error_context("upgraded", layout.database),
    ):
        if database.schema_of(db) == SCHEMA:
            _name_release(db, layout)
            _enable_shrinking(db, layout)
            return None
        _lock(db, layout)
        version = database.schema_of(db)
        if version == SCHEMA:  # another server was faster
            return None
        log.info("upgrading %s, which is from an earlier PyMW", layout.database)
        kept = layout.earlier_database(version)
        _keep_copy(db, kept)
        with database.in_current_format(db, layout) as new:
            if version == 1:
                _write_keys(db, new, layout)
            new.execute(f"PRAGMA user_version = {SCHEMA}")
            database.note_release(new)
            db.execute("PRAGMA synchronous = FULL")
            new.backup(db)  # replaces all pages in one transaction, so none keeps a plain key
    return kept


def _name_release(db: sqlite3.Connection, layout: Layout) -> None:
    """Record this PyMW's release in a database of today's version. Programs may keep it open meanwhile."""
    release = database.release_of(db)
    if release == releases.CURRENT:
        return
    if layout.is_served():
        raise ProjectError(
            f"a server of {release.title} serves {layout.folder}: stop it, and run "
            f"`pymw project serve {typed(layout.folder)}` again"
        )
    with database.transaction(db):
        if not earlier_releases.has_releases(db):
            earlier_releases.add_releases(db)
        database.note_release(db)


def _enable_shrinking(db: sqlite3.Connection, layout: Layout) -> None:
    try:
        database.enable_shrinking(db)
    except sqlite3.OperationalError as error:  # the project works without it, as on a full disk
        log.warning("%s keeps its unused space until the server's next start: %s", layout.database, error)


def _lock(db: sqlite3.Connection, layout: Layout) -> None:
    """Keep all others from the database until this connection is closed."""
    db.execute(f"PRAGMA busy_timeout = {_PATIENCE_MILLISECONDS}")
    db.execute("PRAGMA locking_mode = EXCLUSIVE")
    try:
        db.execute("BEGIN EXCLUSIVE")
    except sqlite3.OperationalError as error:
        if "locked" not in str(error):
            raise
        raise ProjectError(
            f"{layout.database} cannot be upgraded while a server or a program of an earlier PyMW has it "
            f"open. Stop them, also any `serve --files`, and run `pymw project serve {typed(layout.folder)}` "
            "again"
        ) from error
    db.execute("COMMIT")


def _keep_copy(db: sqlite3.Connection, path: Path) -> None:
    """Write a copy of the database that survives a power failure."""
    temporary = path.with_name(f"{path.name}.tmp")  # always the same, so that kills leave only one
    temporary.unlink(missing_ok=True)
    temporary.touch(mode=files.PRIVATE)
    try:
        with closing(sqlite3.connect(temporary)) as copy:
            copy.execute("PRAGMA journal_mode = OFF")
            db.backup(copy)
        with temporary.open("r+b") as file:
            durable.sync_descriptor(file.fileno())
        durable.rename(temporary, path)
        files.sync_folder(path.parent)
    finally:
        temporary.unlink(missing_ok=True)


def _write_keys(earlier: sqlite3.Connection, new: sqlite3.Connection, layout: Layout) -> None:
    """Write the account keys: version 1 has the owner's in the database, and none for volunteers."""
    owner = earlier.execute("SELECT authenticator FROM account WHERE email = ?", (accounts.OWNER,)).fetchone()
    layout.write_key("owner_key", owner["authenticator"])
    layout.write_key("volunteer_key", accounts.create_shared(new, accounts.VOLUNTEERS, time.time()))
