"""Writes a backup of a project while its server runs, and restores a project from one.

The file is a tar archive (backup_archive.py). It begins with the database as it was at one moment; every file
that this database names existed then, and is copied afterwards. The settings come last: they make a folder a
project. A copy is verified before it replaces an older backup, and before it becomes a project.
"""

from __future__ import annotations

import os
import shutil
import sqlite3
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

from pymw.errors import ProjectConflict, ProjectError
from pymw.system import files
from pymw.terminal import typed
from pymw_worker.system import durable

from pymw_server.embedded import backup_archive, earlier_toml, integrity, settings, signing_key
from pymw_server.embedded.integrity import Damage
from pymw_server.embedded.layout import Layout, held
from pymw_server.embedded.records import bans, database
from pymw_server.embedded.records.bans import COMPUTER
from pymw_server.embedded.upgrade import upgrade

_UNFINISHED = (".part", ".tmp")
_SECRET_HALVES = (f"keys/{signing_key.PRIVATE}", "keys/task.pem")  # a project may keep them elsewhere
# Ids that were assigned after the backup must not be reused: a client may still know its host id, and a
# program the last sequence number that it read. The same backup may be restored twice, so the new ids depend
# on the time. Clients store a host id in 31 bits.
_SKIPPED = 1_000_000
_SINCE = 1_700_000_000  # unix time
_NUMBERED = "SELECT name FROM sqlite_master WHERE sql LIKE '%AUTOINCREMENT%' UNION SELECT 'account'"
_FOR_CLIENTS = ("host", "account")


def write(layout: Layout, archive: Path, *, allow_damage: bool = False) -> list[Damage]:
    """Write a backup that only its owner can read, because it contains all keys.

    Raises ProjectError; an earlier file of that name is then unchanged.

    Args:
        allow_damage: Copy a damaged project too, unless that would replace a file, and return the damage.
    """
    with files.error_context(archive, "written"):
        if archive.is_dir():
            raise ProjectError(f"{archive} is a directory: name a file")
        new = files.NewFile(archive)
        try:
            with (
                held(
                    layout.backup_lock,
                    f"another backup of {layout.folder} is being written, or a key replaced",
                ),
                tempfile.TemporaryDirectory(dir=archive.parent, prefix=f".{archive.name}.") as temporary,
                backup_archive.writing(new.file, is_compressed=archive.suffix in (".gz", ".tgz")) as writer,
            ):
                snapshot = Path(temporary) / layout.database.name
                _copy_database(layout.database, snapshot)
                damage = [*_damage_of_snapshot(snapshot, layout), *_lost_secrets(layout, archive)]
                if damage and (archive.exists() or not allow_damage):
                    raise ProjectError(_refusal(layout, archive, damage))
                writer.add(snapshot, layout.database.name)
                snapshot.unlink()
                for path in _files(layout):
                    with suppress(FileNotFoundError):  # it was removed meanwhile: no job needs it any more
                        writer.add(path, path.relative_to(layout.folder).as_posix())
                writer.add_last(layout.settings, layout.settings.name)
            new.file.flush()
            durable.sync_descriptor(new.file.fileno())
            backup_archive.verify(Path(new.file.name))
            new.keep()
            files.sync_folder(archive.parent)
        finally:
            new.discard()
    return damage


def _damage_of_snapshot(snapshot: Path, layout: Layout) -> list[Damage]:
    with database.error_context("copied"), closing(sqlite3.connect(snapshot)) as db:
        db.row_factory = sqlite3.Row
        return integrity.find(db, layout)


def _lost_secrets(layout: Layout, older: Path) -> Iterator[Damage]:
    """Find the secret keys of which an older backup may have the last copy."""
    missing = [name for name in _SECRET_HALVES if not (layout.folder / name).exists()]
    if not missing or not older.is_file():
        return
    present = {path.read_bytes() for path in layout.keys.glob("*.pem")}  # replaced task keys
    with suppress(ProjectError):  # a damaged backup protects nothing
        for member in backup_archive.members(older):
            if member.name in missing and b"".join(member.pieces) not in present:
                text = f"{layout.folder / member.name} is missing, and the older backup has it"
                yield Damage(text, "copy it from there, or remove that backup if you keep the key elsewhere")
            if member.name.startswith(("download/", "upload/", "apps/")):  # the keys come before these
                return


def _refusal(layout: Layout, archive: Path, damage: list[Damage]) -> str:
    outcome = f"{archive} is left as it was" if archive.exists() else "no backup is written"
    return (
        f"the project is damaged, so {outcome}: {integrity.summary(damage)}. To repair it, "
        f"{damage[0].remedy}; `pymw doctor {typed(layout.folder)}` checks it again. To copy it as it is, "
        "give --allow-damage and the name of a new file"
    )


def restore(
    archive: Path, folder: Path, url: str = "", *, is_copy: bool = False, allow_damage: bool = False
) -> list[Damage]:
    """Restore a project from a backup, in a new or empty folder. Raises ProjectError.

    The database of an earlier PyMW is upgraded, so that the new project is ready for this one.

    Args:
        url: Where clients will reach it; "" for the URL that it had.
        is_copy: The original project keeps running, so its computers are left out, and their tasks go to
            others.
        allow_damage: Restore a project that was damaged when it was copied, and return the damage.
    """
    url = url and settings.normal_url(url)
    layout = Layout(folder)
    with files.error_context(folder, "made"):
        if folder.exists() and any(folder.iterdir()):
            raise ProjectConflict(f"{folder} is not empty: restore a backup into a new directory")
    # A waiting program takes the folder for its project as soon as the settings have their name.
    new_settings = layout.settings.with_suffix(".tmp")
    try:
        with files.error_context(folder, "made"):
            layout.make()
            _unpack(archive, layout, new_settings)
        with closing(database.connect(layout.database, accept_earlier=True)) as connection:
            damage = integrity.find(connection, layout, new_settings)
        if damage and not allow_damage:
            raise ProjectError(
                f"{archive} has a damaged project: {integrity.summary(damage)}. Restore another backup, "
                "or give --allow-damage to restore this one as it is"
            )
        earlier_toml.upgrade(new_settings)
        if earlier := upgrade(layout):
            with files.error_context(earlier, "removed"):
                earlier.unlink()  # the backup has it
        with closing(database.connect(layout.database)) as connection:
            _renumber(connection, is_copy)
        if url:
            change_url(new_settings, url)
        with files.error_context(folder, "written"):
            if sys.platform == "linux":
                files.sync(folder)
            durable.rename(new_settings, layout.settings)
            files.sync_folder(folder)
    except BaseException:
        shutil.rmtree(folder, ignore_errors=True)
        raise
    return damage


def _unpack(archive: Path, layout: Layout, new_settings: Path) -> None:
    for member in backup_archive.members(archive):
        path = new_settings if member.name == layout.settings.name else layout.folder / member.name
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        files.write(path, member.pieces, member.mode & 0o700, sync=sys.platform != "linux")
    if not new_settings.is_file() or not layout.database.is_file():
        raise ProjectError(f"{archive} is not a complete backup of a project")


def _renumber(connection: sqlite3.Connection, is_copy: bool) -> None:
    """Skip the ids that the original project may have used; a copy also forgets its computers."""
    with database.transaction(connection) as db:
        _skip_numbers(db)
        if is_copy:
            for host in db.execute("SELECT id FROM host").fetchall():
                bans.remove(db, COMPUTER, host["id"], time.time())


def _skip_numbers(db: sqlite3.Connection) -> None:
    start = max(0, int(time.time()) - _SINCE)
    for (name,) in db.execute(_NUMBERED).fetchall():
        last = db.execute("SELECT seq FROM sqlite_sequence WHERE name = ?", (name,)).fetchone()
        least = start if name in _FOR_CLIENTS else 1000 * start
        db.execute("DELETE FROM sqlite_sequence WHERE name = ?", (name,))
        number = max(_SKIPPED + (last[0] if last else 0), least)
        db.execute("INSERT INTO sqlite_sequence VALUES (?, ?)", (name, number))


def change_url(path: Path, url: str) -> None:
    """Change the URL in a settings file, and keep their other lines. Raises ProjectError.

    `files_url` is cleared, because it points to the original project.
    """
    text = files.read_text(path)
    lines = text.split("\n")
    lines[settings.line_of(text, "url") - 1] = f'url = "{url}"'
    if number := settings.line_of(text, "files_url"):
        lines[number - 1] = 'files_url = ""'
    with files.error_context(path, "written"):
        files.write(path, ["\n".join(lines).encode()])


def _copy_database(source: Path, target: Path) -> None:
    with (
        database.error_context("copied"),
        closing(database.connect(source, accept_earlier=True)) as connection,
        closing(sqlite3.connect(target)) as copy,
    ):
        # A transaction that began before the backup's lock may still remove files: wait for its end.
        with files.transaction(connection):
            pass
        connection.backup(copy)
        copy.execute("PRAGMA journal_mode = DELETE")  # all in one file


def _files(layout: Layout) -> Iterator[Path]:
    for name in ("keys", "download", "upload", "apps", "join"):
        for parent, _, names in os.walk(layout.folder / name, onerror=_raise_unless_gone, followlinks=True):
            yield from (Path(parent, name) for name in sorted(names) if not name.endswith(_UNFINISHED))


def _raise_unless_gone(error: OSError) -> None:
    """Stop at a folder that cannot be read, which os.walk would skip in silence."""
    if not isinstance(error, FileNotFoundError):
        raise error
