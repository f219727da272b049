"""Rewrites a project's configuration files, keeping their mode, their owner and a backup."""

from __future__ import annotations

import itertools
import stat
from pathlib import Path

from pymw.system import files

BACKUP = ".pymw-backup"


def rewrite(path: Path, data: bytes) -> Path:
    """Replace the content of a file; return the backup of the old one. Raises ProjectError."""
    path = path.resolve()  # a link stays a link
    with files.error_context(path, "written"):
        old = path.read_bytes()
        backup = _backup_path(path, old)
        if not backup.exists():
            _write(backup, old, path)
        _write(path, data, path)
    return backup


def rewrite_again(path: Path, data: bytes) -> None:
    """Replace the content of a file that needs no further backup. Raises ProjectError."""
    path = path.resolve()
    with files.error_context(path, "written"):
        _write(path, data, path)


def _backup_path(path: Path, old: bytes) -> Path:
    """Return a path for the backup that is free, or that already has the same content."""
    for number in itertools.count(1):
        backup = path.with_name(path.name + BACKUP + (f"-{number}" if number > 1 else ""))
        if not backup.exists() or backup.read_bytes() == old:
            return backup
    raise AssertionError("there is always a next number")


def _write(path: Path, data: bytes, like: Path) -> None:
    """Write a file with the mode and owner of another. config.xml has a password: never expose it."""
    facts = like.stat()
    files.write(path, [data], stat.S_IMODE(facts.st_mode), owner=(facts.st_uid, facts.st_gid))
    files.sync_folder(path.parent)
