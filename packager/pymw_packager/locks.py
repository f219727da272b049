"""Locks that the system releases when their process ends, however it ends, on Unix and on Windows."""

from __future__ import annotations

import contextlib
import os
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

if sys.platform != "win32":
    import fcntl

# A file in the folder, so that it is not empty. On Windows it is open while in use, and renamed afterwards.
_IN_USE, _LEFT = "in_use", "left"


def lock(handle: int, *, wait: bool = True) -> bool:
    """Lock an open file or folder until it is closed; return whether that worked. Only on Unix.

    With `wait` it waits for other holders. Raises OSError.
    """
    assert sys.platform != "win32"
    try:
        fcntl.flock(handle, fcntl.LOCK_EX | (0 if wait else fcntl.LOCK_NB))
    except BlockingIOError:
        return False
    return True


def are_supported(folder: Path) -> bool:
    """Return False if a folder's disk refuses the locks that SQLite uses, as some network file systems do."""
    if sys.platform != "win32":
        # Not the database: closing it would release the locks that this process has on it.
        with contextlib.suppress(OSError), tempfile.TemporaryFile(dir=folder, prefix="lock") as probe:
            try:
                fcntl.lockf(probe, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except OSError:  # this file is private, and file systems refuse with many numbers
                return False
    return True


@contextlib.contextmanager
def locked(folder: Path) -> Iterator[None]:
    """Wait until no other process or thread has locked a folder, so that two builds at once share the work.

    On a file system without locks, both do all of it. Raises OSError if the folder is missing.
    """
    import filelock  # noqa: PLC0415  only builds need it

    if sys.platform == "win32":
        handle = os.open(folder / ".lock", os.O_CREAT | os.O_RDWR)
    else:
        handle = os.open(folder, os.O_RDONLY)
    try:
        with contextlib.suppress(OSError):
            # Not FileLock: it needs a writable folder, and adds an audit hook that slows the user's program.
            filelock.lock_descriptor(handle)
        yield
    finally:
        os.close(handle)


def hold(folder: Path) -> int:
    """Mark a new, empty folder as in use until this process closes the returned handle, or ends.

    Raises OSError. On Unix the folder itself is locked, which also keeps systemd-tmpfiles from removing old
    files in it.
    """
    if sys.platform == "win32":
        return os.open(folder / _IN_USE, os.O_CREAT | os.O_WRONLY)
    handle = os.open(folder, os.O_RDONLY)
    try:
        lock(handle)
        (folder / _IN_USE).touch()
    except OSError:
        os.close(handle)
        raise
    return handle


def is_left(folder: Path) -> bool:
    """Return whether a process of this user has marked a folder, and has ended since. Raises OSError.

    An empty folder counts as in use: its process may be about to mark it.
    """
    if sys.platform == "win32":
        with contextlib.suppress(FileNotFoundError):
            (folder / _IN_USE).rename(folder / _LEFT)  # an open file cannot be renamed
        return (folder / _LEFT).exists()
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        is_ours = os.fstat(handle).st_uid == os.getuid()
        return is_ours and lock(handle, wait=False) and any(folder.iterdir())
    finally:
        os.close(handle)
