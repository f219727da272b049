"""Writes files atomically: after a power failure a file is either complete or missing.

Explains failures, also those of SQLite.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import re
import shutil
import sqlite3
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from pymw_packager import files as packager_files
from pymw_packager import locks
from pymw_worker.system import durable

from pymw.errors import ProjectError, PyMWError

PRIVATE = 0o600  # only for the owner
PUBLIC = 0o644  # readable by all users, such as that of a web server

error_context = partial(packager_files.error_context, kind=ProjectError)
read_text = partial(packager_files.read_text, kind=ProjectError)


def sync(folder: Path) -> None:
    """Wait until everything written or renamed on this folder's file system would survive a power failure.

    Raises OSError.
    """
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        if ctypes.CDLL(None, use_errno=True).syncfs(handle) != 0:
            number = ctypes.get_errno()
            raise OSError(number, os.strerror(number), str(folder))
    finally:
        os.close(handle)


def sync_folder(folder: Path | str) -> None:
    """Wait until the names in this folder would survive a power failure. Raises OSError.

    Windows can't open folders; its NTFS keeps a journal of names.
    """
    if os.name == "nt":
        return
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        durable.sync_descriptor(handle)
    finally:
        os.close(handle)


def has_something(folder: Path) -> bool:
    """Return whether a folder exists and has content. The mount point of a missing file system is empty."""
    try:
        with os.scandir(folder) as entries:
            return any(entries)
    except OSError:
        return False


class NewFile:
    """A file with a temporary name, which gets its final name when it is complete.

    Its methods raise OSError.
    """

    def __init__(self, path: Path) -> None:
        """Open the file for writing, in the folder of `path`, its final name."""
        self._path = path
        # Not with the module secrets, because many programs have their own secrets.py.
        self._temporary = path.with_name(f"{path.name}.{os.urandom(4).hex()}.tmp")
        # No other user can read a secret, not even at first.
        self.file = open(self._temporary, "xb", opener=lambda name, flags: os.open(name, flags, PRIVATE))  # noqa: SIM115

    def keep(self, mode: int = PRIVATE, owner: tuple[int, int] | None = None, sync: bool = True) -> None:
        """Give the file its final name. For the arguments see `write`."""
        self.file.flush()
        if owner is not None:
            os.chown(self.file.fileno(), *owner)
        if mode != PRIVATE:
            self._temporary.chmod(mode)
        if sync:
            durable.sync_descriptor(self.file.fileno())
        self.file.close()  # Windows can't rename an open file
        durable.rename(self._temporary, self._path)

    def discard(self) -> None:
        """Remove the file, unless it has its final name already."""
        try:
            self.file.close()
        finally:
            self._temporary.unlink(missing_ok=True)


def write(
    path: Path,
    pieces: Iterable[bytes],
    mode: int = PRIVATE,
    *,
    owner: tuple[int, int] | None = None,
    sync: bool = True,
) -> None:
    """Write a file under a temporary name beside it, and rename it. Raises OSError.

    Args:
        path: the file, which may exist.
        pieces: its new content.
        mode: its permissions, whatever the umask is.
        owner: numbers of the user and the group that will own it; None for this process's.
        sync: whether the content is on the disk before the file gets its name. The name itself survives a
            power failure after `sync_folder`.
    """
    new = NewFile(path)
    try:
        for piece in pieces:
            new.file.write(piece)
        new.keep(mode, owner, sync)
    finally:
        new.discard()


def write_durably(path: Path, data: bytes, mode: int) -> None:
    """Write a file that survives a power failure under its name. Raises OSError."""
    write(path, [data], mode)
    sync_folder(path.parent)


@contextmanager
def database_context(database: object, action: str, kind: type[PyMWError]) -> Iterator[None]:
    """Turn errors of SQLite and the system in this block into one that a user understands.

    Args:
        database: its name for users, such as "the run sweep-7".
        action: what fails: "opened", "read", "written".
        kind: class of the error that is raised.
    """
    try:
        yield
    except sqlite3.Error as error:
        text = str(error)
        if "malformed" in text or "not a database" in text:
            raise kind(f"{database} is damaged ({text}): restore it, or use another one") from error
        reason = text
        if "full" in text:
            reason = "the disk is full"
        elif "readonly" in text or "unable to open" in text:
            reason = f"no permission ({text})"
        raise kind(f"{database} cannot be {action}: {reason}") from error
    except OSError as error:
        raise kind(f"{database} cannot be {action}: {error.strerror or error}") from error


def sync_fully(connection: sqlite3.Connection) -> None:
    """Make SQLite sync as `durable.sync_descriptor` does. Raises sqlite3.Error.

    On macOS, a power failure could otherwise damage the database. Each connection that may write needs it,
    and so does one that only reads but is not read-only: the last to close moves the log into the database.
    """
    connection.execute("PRAGMA fullfsync = ON")


@contextmanager
def transaction(connection: sqlite3.Connection) -> Iterator[sqlite3.Connection]:
    """Commit what this block writes, or roll it back after an exception. Raises sqlite3.Error."""
    with connection:
        # A deferred one fails at once, without the busy timeout, if another process writes first.
        connection.execute("BEGIN IMMEDIATE")
        yield connection


def require_locks(folder: Path, name: str, kind: type[PyMWError]) -> None:
    """Raise an error of this kind if the disk of a database's folder has no locks.

    SQLite would report that as another program's lock, or as an I/O error.

    Args:
        name: the database's name for users, such as "the run sweep-7".
    """
    if not locks.are_supported(folder):
        raise kind(
            f"{name} is on a disk without file locks, which its database needs: put it on another disk, or "
            "ask your administrator to turn locks on (for Lustre, the mount option flock)"
        )


def is_locked(database: Path) -> bool:
    """Return whether a process holds SQLite's exclusive lock on a file."""
    try:
        probe = sqlite3.connect(f"{sqlite_address(database)}?mode=ro", uri=True, timeout=0)
        with contextlib.closing(probe):
            probe.execute("SELECT 1 FROM sqlite_master")
    except sqlite3.Error as error:
        return "locked" in str(error)
    return False


def free_bytes(folder: Path, reserve: float = 0.0) -> int:
    """Return the room on a folder's disk beyond `reserve` bytes; 0 if the disk cannot be asked."""
    try:
        return max(0, int(shutil.disk_usage(folder).free - reserve))
    except OSError:
        return 0


def sqlite_address(path: Path) -> str:
    """Return a database's URI. SQLite refuses a host in it, so a server's share is part of the path."""
    return re.sub(r"^file://(?!/)", "file:////", path.absolute().as_uri())
