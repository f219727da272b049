"""Input files. Their names depend on their content: equal files are stored once, and names stay unique."""

from __future__ import annotations

import hashlib
import re
import sqlite3
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from pymw.boinc.embedded.layout import Layout
from pymw.errors import ProjectError
from pymw.system import files

_DIGITS = 32  # of the SHA-256
# Seconds for which an input stays after it was staged, without a workunit that uses it: a master may be about
# to submit one.
GRACE = 3600.0
_UNUSED = "created < ? AND NOT EXISTS (SELECT 1 FROM input_use WHERE file = name)"


@dataclass(frozen=True, slots=True)
class Staged:
    """An input file: its name, its size in bytes and its MD5, which clients check."""

    name: str
    nbytes: int
    md5: str


def store(layout: Layout, data: bytes | Path, kind: str) -> Staged:
    """Put a file where clients can get it. kind: the first part of its name. Raises ProjectError."""
    if not re.fullmatch(r"[a-z][a-z_]{0,31}", kind):
        raise ProjectError(f"{kind!r} is not a kind of file: it has at most 32 lower-case letters and _")
    with files.error_context(layout.folder, "staged"):
        sha256, md5, nbytes = hashlib.sha256(), hashlib.md5(usedforsecurity=False), 0
        for piece in files.pieces(data):
            sha256.update(piece)
            md5.update(piece)
            nbytes += len(piece)
        staged = Staged(f"{kind}_{sha256.hexdigest()[:_DIGITS]}", nbytes, md5.hexdigest())
        path = layout.download(staged.name)
        if not path.is_file() or path.stat().st_size != nbytes:
            files.write(path, files.pieces(data))
    return staged


def record(db: sqlite3.Connection, staged: Sequence[Staged], now: float) -> None:
    """Record that these files are staged. Call it in a transaction."""
    db.executemany(
        "INSERT INTO input_file (name, nbytes, md5, created) VALUES (?, ?, ?, ?)"
        " ON CONFLICT (name) DO UPDATE SET created = excluded.created",
        [(file.name, file.nbytes, file.md5, now) for file in staged],
    )


def unused(db: sqlite3.Connection, now: float) -> list[str]:
    """Return inputs that no workunit uses any more. It reads all, and needs no transaction."""
    rows = db.execute(f"SELECT name FROM input_file WHERE {_UNUSED}", (now - GRACE,))
    return [row["name"] for row in rows]


def drop(db: sqlite3.Connection, layout: Layout, names: Sequence[str], now: float) -> None:
    """Remove those of these inputs that are still unused, with their files. Raises OSError.

    Call it in a transaction. Project.stage_all stores a file again if this has just removed it.
    """
    if layout.is_copied():  # a backup has the jobs that use them
        return
    query = f"SELECT name FROM input_file WHERE name = ? AND {_UNUSED}"
    dropped = [name for name in names if db.execute(query, (name, now - GRACE)).fetchone() is not None]
    db.executemany("DELETE FROM input_file WHERE name = ?", [(name,) for name in dropped])
    for name in dropped:
        layout.download(name).unlink(missing_ok=True)
