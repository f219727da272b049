"""Writes a backup of a project while its server runs, and restores a project from one.

The file is a tar archive. It begins with the database as it was at one moment; every file that this database
names existed then, and is copied afterwards. The settings come last: they make a folder a project.
"""

from __future__ import annotations

import os
import re
import shutil
import sqlite3
import tarfile
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from pymw.errors import ProjectConflict, ProjectError
from pymw.system import files

from pymw_server.embedded import settings
from pymw_server.embedded.layout import Layout, held
from pymw_server.embedded.records import bans, database
from pymw_server.embedded.records.bans import COMPUTER

_CHUNK = 1 << 20
# Names of files in an archive; nothing else is unpacked.
_MEMBER = re.compile(
    r"project\.sqlite|pymw_project\.toml|(keys|download/[0-9a-f]{2}|upload/[0-9a-f]{2})/[^/\\:]+|apps/[^\\:]+"
)
_UNFINISHED = (".part", ".tmp")
# Ids that were assigned after the backup must not be reused: a client may still know its host id, and a
# program the last sequence number that it read. The same backup may be restored twice, so the new ids depend
# on the time. Clients store a host id in 31 bits.
_SKIPPED = 1_000_000
_SINCE = 1_700_000_000  # unix time
_NUMBERED = "SELECT name FROM sqlite_master WHERE sql LIKE '%AUTOINCREMENT%' UNION SELECT 'account'"
_FOR_CLIENTS = ("host", "account")


def write(layout: Layout, archive: Path) -> None:
    """Write a backup that only its owner can read, because it contains all keys. Raises ProjectError."""
    with files.error_context(archive, "written"):
        if archive.is_dir():
            raise ProjectError(f"{archive} is a directory: name a file")
        new = files.NewFile(archive)
        try:
            is_small = archive.suffix in (".gz", ".tgz")
            with (
                held(
                    layout.backup_lock,
                    f"another backup of {layout.folder} is being written, or a key replaced",
                ),
                tempfile.TemporaryDirectory(dir=archive.parent, prefix=f".{archive.name}.") as temporary,
                tarfile.open(fileobj=new.file, mode="w:gz" if is_small else "w:") as tar,
            ):
                snapshot = Path(temporary) / layout.database.name
                _copy_database(layout.database, snapshot)
                tar.add(snapshot, layout.database.name)
                snapshot.unlink()
                for path in _files(layout):
                    _add(tar, path, path.relative_to(layout.folder).as_posix())
            new.keep()
        finally:
            new.discard()


def restore(archive: Path, folder: Path, url: str = "", *, is_copy: bool = False) -> None:
    """Restore a project from a backup, in a new or empty folder. Raises ProjectError.

    Args:
        url: Where clients will reach it; "" for the URL that it had.
        is_copy: The original project keeps running, so its computers are left out, and their tasks go to
            others.
    """
    url = url and settings.normal_url(url)
    layout = Layout(folder)
    with files.error_context(folder, "made"):
        if folder.exists() and any(folder.iterdir()):
            raise ProjectConflict(f"{folder} is not empty: restore a backup into a new directory")
    try:
        with files.error_context(folder, "made"):
            layout.make()
        _unpack(archive, folder)
        if not layout.settings.is_file() or not layout.database.is_file():
            raise ProjectError(f"{archive} is not a complete backup of a project")
        with closing(database.connect(layout.database)) as connection, database.transaction(connection) as db:
            _skip_numbers(db)
            if is_copy:
                for host in db.execute("SELECT id FROM host").fetchall():
                    bans.remove(db, COMPUTER, host["id"], time.time())
        if url:
            change_url(layout, url)
    except BaseException:
        shutil.rmtree(folder, ignore_errors=True)
        raise


def _skip_numbers(db: sqlite3.Connection) -> None:
    start = max(0, int(time.time()) - _SINCE)
    for (name,) in db.execute(_NUMBERED).fetchall():
        last = db.execute("SELECT seq FROM sqlite_sequence WHERE name = ?", (name,)).fetchone()
        least = start if name in _FOR_CLIENTS else 1000 * start
        db.execute("DELETE FROM sqlite_sequence WHERE name = ?", (name,))
        number = max(_SKIPPED + (last[0] if last else 0), least)
        db.execute("INSERT INTO sqlite_sequence VALUES (?, ?)", (name, number))


def change_url(layout: Layout, url: str) -> None:
    """Change the URL in the settings, and keep their other lines. Raises ProjectError.

    `files_url` is cleared, because it points to the original project.
    """
    text = files.read_text(layout.settings)
    lines = text.split("\n")
    lines[settings.line_of(text, "url") - 1] = f'url = "{url}"'
    if number := settings.line_of(text, "files_url"):
        lines[number - 1] = 'files_url = ""'
    with files.error_context(layout.settings, "written"):
        files.write(layout.settings, ["\n".join(lines).encode()])


def _copy_database(source: Path, target: Path) -> None:
    with (
        database.error_context("copied"),
        closing(database.connect(source)) as connection,
        closing(sqlite3.connect(target)) as copy,
    ):
        connection.backup(copy)
        copy.execute("PRAGMA journal_mode = DELETE")  # all in one file


def _files(layout: Layout) -> Iterator[Path]:
    for name in ("keys", "download", "upload", "apps"):
        for parent, _, names in os.walk(layout.folder / name, followlinks=True):
            yield from (Path(parent, name) for name in sorted(names) if not name.endswith(_UNFINISHED))
    yield layout.settings


def _add(tar: tarfile.TarFile, path: Path, name: str) -> None:
    """Add a file, unless it has been removed in the meantime: then no job needs it any more."""
    try:
        file = path.open("rb")
    except FileNotFoundError:
        return
    with file:
        tar.addfile(tar.gettarinfo(arcname=name, fileobj=file), file)


def _unpack(archive: Path, folder: Path) -> None:
    with files.error_context(archive, "read"):
        try:
            with tarfile.open(archive, "r|*") as tar:
                for member in tar:
                    content = tar.extractfile(member) if member.isreg() else None
                    if (
                        content is None
                        or not _MEMBER.fullmatch(member.name)
                        or ".." in member.name.split("/")
                    ):
                        raise ProjectError(f"{archive} is not a backup of a project: it has {member.name!r}")
                    path = folder / member.name
                    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
                    pieces = iter(lambda content=content: content.read(_CHUNK), b"")  # type: ignore[misc]
                    files.write(path, pieces, member.mode & 0o700, sync=False)
        except (tarfile.TarError, EOFError, ValueError) as error:
            raise ProjectError(f"{archive} is damaged, or not a backup of a project: {error}") from error
