"""Input files. Their names depend on their content: equal files are stored once, and names stay unique."""

from __future__ import annotations

import hashlib
import re
import shutil
import sqlite3
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from pymw.boinc.protocol import job_names, jobs
from pymw.boinc.protocol.statuses import State
from pymw.errors import ProjectError
from pymw.system import files
from pymw_packager import hashing
from pymw_worker.errors import FormatError
from pymw_worker.formats import bundle, container

from pymw_server.embedded.layout import Layout

_DIGITS = 32  # of the SHA-256
# Seconds for which an input stays after it was staged, without a workunit that uses it: a master may be about
# to submit one.
GRACE = 3600.0
BLOBS = "data"  # the kind of the files with large data that a program on this computer releases itself
# Layers and large data files stay for the next program: clients delete what the project no longer has.
_IS_LARGE = "name GLOB 'large_*'"
_UNUSED = f"""created + ({_IS_LARGE}) * {jobs.STICKY_SECONDS} < ?
AND NOT EXISTS (SELECT 1 FROM input_use WHERE file = name)"""
# A computer may still be about to download the file for a copy of a workunit that has ended.
_IS_NEEDED = f"""
SELECT 1 FROM input_use JOIN workunit ON workunit.id = input_use.workunit
WHERE file = ? AND (
    (canonical IS NULL AND error_mask = 0)
    OR EXISTS (SELECT 1 FROM result WHERE result.workunit = workunit.id AND state = {State.IN_PROGRESS:d})
) LIMIT 1"""

HEADROOM = 64 << 20  # bytes that cached files leave free besides the reserve: a result of the default limit
SUBMISSION = 120.0  # seconds between the staging of a file and the submission of its job, at most
_WORTH_REMOVING = 1 << 16  # bytes
_LAST_USE = """(
SELECT created FROM workunit WHERE id = (SELECT max(workunit) FROM input_use WHERE file = input_file.name))"""
# The files that a program stages again if it needs them, the least recently used first.
_CACHED = f"""
SELECT name FROM input_file
WHERE ({_IS_LARGE} OR name GLOB '{BLOBS}_*' OR name GLOB '{job_names.REMOTE_PREFIX}bundle_*')
    AND nbytes >= {_WORTH_REMOVING} AND (created < ? OR created <= {_LAST_USE})
ORDER BY max(created, coalesce({_LAST_USE}, 0))"""


@dataclass(frozen=True, slots=True)
class Staged:
    """An input file: its name, its size in bytes and its MD5, which clients check."""

    name: str
    nbytes: int
    md5: str


class LargeFiles(NamedTuple):
    """The number and the bytes of a project's layers and large data files."""

    files: int
    nbytes: int


def store(layout: Layout, data: bytes | Path, kind: str, reserve: float = 0) -> Staged:
    """Put a file where clients can get it, under a name that begins with `kind`; replace a damaged copy.

    Raises ProjectError; DiskFull if less than `reserve` megabytes would stay free.
    """
    if not re.fullmatch(r"[a-z][a-z_]{0,31}", kind):
        raise ProjectError(f"{kind!r} is not a kind of file: it has at most 32 lower-case letters and _")
    with files.error_context(layout.folder, "staged"):
        staged = _described(data, kind)
        if not is_intact(layout, staged):
            layout.require_room(staged.nbytes, reserve)
            with layout.room_context():
                files.write(layout.download(staged.name), hashing.pieces(data))
    return staged


def is_stored(layout: Layout, path: Path, kind: str) -> bool:
    """Return whether `store` has stored a file with this content. Raises OSError."""
    return layout.download(f"{kind}_{hashing.sha256(path)[:_DIGITS]}").is_file()


def _described(data: bytes | Path, kind: str) -> Staged:
    """Return the name, the size and the MD5 that a file has when it is staged. Raises OSError."""
    if kind == BLOBS and isinstance(data, bytes):
        with suppress(FormatError):  # Project.stage takes any bytes
            # The manifest has the SHA-256 of each blob already. The MD5 tells compressed forms apart.
            manifest_digest = container.read(data, bundle.KIND).digest
            md5 = hashlib.md5(data, usedforsecurity=False).hexdigest()
            sha256 = hashing.sha256(f"{manifest_digest} {md5}".encode())
            return Staged(f"{kind}_{sha256[:_DIGITS]}", len(data), md5)
    nbytes, md5, sha256 = hashing.hashes(data)
    return Staged(f"{kind}_{sha256[:_DIGITS]}", nbytes, md5)


def is_intact(layout: Layout, staged: Staged) -> bool:
    """Return whether the project has a file with the content that clients expect. Raises OSError."""
    try:
        actual = hashing.hashes(layout.download(staged.name))
    except FileNotFoundError:
        return False
    return (actual.nbytes, actual.md5) == (staged.nbytes, staged.md5)


def is_blob_file(name: str) -> bool:
    """Return whether a staged file is of the kind BLOBS."""
    return name.startswith(f"{BLOBS}_")


def large(db: sqlite3.Connection) -> LargeFiles:
    """Count the layers and large data files that the project keeps."""
    count, nbytes = db.execute(f"SELECT count(*), total(nbytes) FROM input_file WHERE {_IS_LARGE}").fetchone()
    return LargeFiles(count, int(nbytes))


def record(db: sqlite3.Connection, staged: Sequence[Staged], now: float) -> None:
    """Record that these files are staged. Call it in a transaction."""
    db.executemany(
        "INSERT INTO input_file (name, nbytes, md5, created) VALUES (?, ?, ?, ?)"
        " ON CONFLICT (name) DO UPDATE SET created = excluded.created",
        [(file.name, file.nbytes, file.md5, now) for file in staged],
    )


def release(db: sqlite3.Connection, workunits: str, now: float) -> None:
    """Record the last use of the inputs of these workunits, a JSON list. Call it in a transaction."""
    used = "SELECT file FROM input_use WHERE workunit IN (SELECT value FROM json_each(?))"
    db.execute(f"UPDATE input_file SET created = ? WHERE name IN ({used}) AND +{_IS_LARGE}", (now, workunits))


def unused(db: sqlite3.Connection, now: float, grace: float = GRACE) -> list[str]:
    """Return inputs that no workunit uses any more. It reads all, and needs no transaction."""
    rows = db.execute(f"SELECT name FROM input_file WHERE {_UNUSED}", (now - grace,))
    return [row["name"] for row in rows]


def drop(
    db: sqlite3.Connection, layout: Layout, names: Sequence[str], now: float, grace: float = GRACE
) -> None:
    """Remove those of these inputs that are still unused, with their files. Raises OSError.

    Call it in a transaction. Project.stage_all stores a file again if this has just removed it.
    """
    if layout.is_copied():  # a backup has the jobs that use them
        return
    query = f"SELECT name FROM input_file WHERE name = ? AND {_UNUSED}"
    dropped = [name for name in names if db.execute(query, (name, now - grace)).fetchone() is not None]
    _remove(db, layout, dropped)


def discard(db: sqlite3.Connection, layout: Layout, stored: Sequence[Staged]) -> None:
    """Remove the files of a staging that has failed, except those that were staged before. Raises OSError.

    Call it in a transaction.
    """
    query = "SELECT 1 FROM input_file WHERE name = ?"
    _remove(db, layout, [file.name for file in stored if db.execute(query, (file.name,)).fetchone() is None])


def drop_finished(db: sqlite3.Connection, layout: Layout, names: Sequence[str]) -> list[str]:
    """Remove those of these inputs whose workunits have all ended; return their names. Raises OSError.

    Call it in a transaction. A program that has just staged one of them gets NotStaged, and stages it again.
    """
    if layout.is_copied():
        return []
    dropped = [name for name in names if db.execute(_IS_NEEDED, (name,)).fetchone() is None]
    db.executemany("DELETE FROM input_use WHERE file = ?", [(name,) for name in dropped])
    _remove(db, layout, dropped)
    return dropped


def give_way(db: sqlite3.Connection, layout: Layout, nbytes: int, reserve: float, now: float) -> None:
    """Remove layers and data that no unfinished workunit names, until the disk has room. Raises OSError.

    Call it in a transaction. See `has_room` for `nbytes` and `reserve`.
    """
    if has_room(layout, nbytes, reserve):
        return
    for row in db.execute(_CACHED, (now - SUBMISSION,)).fetchall():
        if drop_finished(db, layout, [row["name"]]) and has_room(layout, nbytes, reserve):
            return


def has_room(layout: Layout, nbytes: int, reserve: float) -> bool:
    """Return whether a file of this size would leave `reserve` megabytes free. Raises OSError."""
    return shutil.disk_usage(layout.folder).free - nbytes >= reserve * 1e6


def _remove(db: sqlite3.Connection, layout: Layout, names: Sequence[str]) -> None:
    db.executemany("DELETE FROM input_file WHERE name = ?", [(name,) for name in names])
    for name in names:
        layout.download(name).unlink(missing_ok=True)
