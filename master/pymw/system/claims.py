"""Lets only one computer open the database of a project or a run at a time.

SQLite's log (WAL) needs shared memory. Two computers that reach the database through a network file system
each have their own, and damage it. So each connection first leaves a claim, an empty file in a folder beside
it, and then looks for the claims of other computers. Of two that come at once, at least one gives way.

A claim counts while its file is locked, or was renewed lately. Neither is enough: many network file systems
keep locks to one computer, and a stopped process renews nothing.
"""

from __future__ import annotations

import contextlib
import functools
import hashlib
import logging
import os
import re
import socket
import sqlite3
import subprocess
import sys
import threading
import time
import weakref
from dataclasses import dataclass
from pathlib import Path

from pymw_packager import locks

log = logging.getLogger("pymw")

RENEWAL_SECONDS = 2.0
LEASE_SECONDS = 30.0
_POLL_SECONDS = 0.1
_BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
# LXC and systemd-nspawn announce themselves with this file. Unlike Docker, they invent a boot id.
_SYSTEM_CONTAINER = Path("/run/systemd/container")
_LOCAL_FILE_SYSTEMS = ("ext2", "ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs", "bcachefs", "tmpfs", "overlay")
# The name has all facts, because a file with content could not be made on a full disk.
_NAME = re.compile(r"([0-9a-f]{16})-([01])([01])-[0-9a-f]{8}-(.*)")


@dataclass(frozen=True, slots=True)
class Computer:
    """A computer that opens a database.

    Attributes:
        boot: Identifies its running kernel, which containers share. Their host names differ.
        is_boot_invented: Whether `boot` identifies only a container.
        has_local_disk: Whether the database is on one of its own disks.
        name: Its host name, for people.
    """

    boot: str
    is_boot_invented: bool
    has_local_disk: bool
    name: str

    def shares_memory_with(self, other: Computer) -> bool:
        """Return whether both run on the same kernel."""
        if self.boot == other.boot:
            return True
        is_uncertain = self.is_boot_invented or other.is_boot_invented
        return is_uncertain and self.has_local_disk and other.has_local_disk


class HeldElsewhere(Exception):
    """Another computer has the database open."""

    def __init__(self, computer: Computer) -> None:
        super().__init__(computer)
        self.computer = computer


class Claim:
    """This computer's claim to a database, until `release` or the end of the process."""

    def __init__(self, folder: Path, is_private: bool = True) -> None:
        """Leave a claim in this folder; other users see it unless it is private. Raises HeldElsewhere."""
        computer = this_computer(folder.parent)
        flags = f"{computer.is_boot_invented:d}{computer.has_local_disk:d}"
        self._path = folder / f"{computer.boot}-{flags}-{os.urandom(4).hex()}-{computer.name}"
        self._handle: int | None = None
        self._process = os.getpid()
        # Not an Event: the garbage collector may call `release` in a thread that is inside its `wait`.
        self._until_release = threading.Lock()
        self._until_release.acquire()
        self._renewer = threading.Thread(target=self._renew, name="pymw claim", daemon=True)
        # On a full disk the owner must still be able to open the database, in order to make room.
        with contextlib.suppress(OSError):
            self._make(folder, 0o700 if is_private else 0o777)
        now = time.time()
        with contextlib.suppress(OSError):  # the file server's clock, which has dated the others too
            now = self._path.stat().st_mtime
        try:
            require_no_other(folder, computer, now)
        except BaseException:
            self.release()
            raise

    def release(self) -> None:
        """Give the claim up. May be called twice."""
        handle, self._handle = self._handle, None
        if handle is None or os.getpid() != self._process:  # a fork must leave it to its parent
            return
        self._until_release.release()
        with contextlib.suppress(RuntimeError):  # it has not started, or is this thread
            self._renewer.join(RENEWAL_SECONDS)
        os.close(handle)
        with contextlib.suppress(OSError):
            self._path.unlink()

    def _make(self, folder: Path, mode: int) -> None:
        with contextlib.suppress(FileExistsError):
            folder.mkdir(mode=mode)
            if sys.platform != "win32" and os.geteuid() == 0:  # root may look at another user's database
                owner = folder.parent.stat()
                os.chown(folder, owner.st_uid, owner.st_gid)
        self._handle = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_EXCL, mode & 0o666)
        with contextlib.suppress(RuntimeError):  # a program that is ending gets no threads any more
            self._renewer.start()
        if sys.platform != "win32":
            locks.lock(self._handle)

    def _renew(self) -> None:
        while not self._until_release.acquire(timeout=RENEWAL_SECONDS):
            with contextlib.suppress(OSError):  # the folder may be away for a while
                os.utime(self._path)


class ClaimedConnection(sqlite3.Connection):
    """A connection that keeps other computers from its database while it is open."""

    _claim: Claim | None = None

    def hold(self, claim: Claim) -> None:
        """Release this claim when the connection is closed."""
        self._claim = claim
        # For a connection that is dropped unclosed. Not at exit, when other exit handlers may still write.
        weakref.finalize(self, claim.release).atexit = False

    def close(self) -> None:
        super().close()
        if self._claim is not None:
            self._claim.release()


def require_no_other(folder: Path, computer: Computer, now: float) -> None:
    """Raise HeldElsewhere if a claim of another computer in this folder counts at the unix time `now`."""
    started = time.monotonic()
    for path in folder.glob("*"):
        match = _NAME.fullmatch(path.name)
        if match is None:
            continue
        other = Computer(match[1], match[2] == "1", match[3] == "1", match[4])
        if other.shares_memory_with(computer):
            _remove_if_expired(path, now)
        elif _is_held(path, other, now + time.monotonic() - started):
            raise HeldElsewhere(other)


def this_computer(folder: Path) -> Computer:
    """Describe this computer, as it sees a database's folder."""
    name = re.sub(r"[^A-Za-z0-9._-]", "_", socket.gethostname())[:64]
    boot = hashlib.sha256((_boot_id() or name).encode()).hexdigest()[:16]
    return Computer(boot, _SYSTEM_CONTAINER.exists(), _is_local(folder), name)


@functools.cache
def _boot_id() -> str:
    """Return the id of the running kernel; "" on systems that have none."""
    with contextlib.suppress(OSError, subprocess.SubprocessError):
        if sys.platform == "darwin":  # a Mac's host name changes with its network
            command = ["/usr/sbin/sysctl", "-n", "kern.bootsessionuuid"]
            return subprocess.check_output(command, text=True, timeout=10).strip()
        return _BOOT_ID.read_text(encoding="ascii").strip()
    return ""


def _is_local(folder: Path) -> bool:
    """Return whether Linux has a folder on a file system that no other computer can mount."""
    try:
        mounts = os.fsdecode(Path("/proc/self/mounts").read_bytes()).splitlines()
    except OSError:
        return False
    kinds = {}
    for mount in mounts:
        _, point, kind = mount.split(" ")[:3]
        kinds[point.replace("\\040", " ")] = kind
    folder = folder.resolve()
    nearest = next((str(path) for path in (folder, *folder.parents) if str(path) in kinds), "")
    return kinds.get(nearest) in _LOCAL_FILE_SYSTEMS


def _is_held(path: Path, computer: Computer, now: float) -> bool:
    """Return whether another computer's claim counts; if that is not clear yet, wait until it is."""
    first = _renewal(path)
    if first is None:
        return False
    left = min(LEASE_SECONDS, first + LEASE_SECONDS - now)
    deadline = time.monotonic() + left
    if _is_locked(path):
        return True
    if left > 0:
        log.warning(
            "%s had %s open a moment ago: checking whether it still has", computer.name, path.parents[1]
        )
    while time.monotonic() < deadline:
        time.sleep(_POLL_SECONDS)
        if (latest := _renewal(path)) != first:
            return latest is not None
    with contextlib.suppress(OSError):
        path.unlink()
    return False


def _remove_if_expired(path: Path, now: float) -> None:
    """Remove the claim of a killed process."""
    with contextlib.suppress(OSError):
        if path.stat().st_mtime + LEASE_SECONDS < now and not _is_locked(path):
            path.unlink()  # Windows refuses that while the file is open


def _renewal(path: Path) -> float | None:
    """Return the unix time at which a claim was last renewed; None if it is gone."""
    with contextlib.suppress(OSError):
        path.open("rb").close()  # NFS caches a file's times until the file is opened
    try:
        return path.stat().st_mtime
    except OSError:
        return None


def _is_locked(path: Path) -> bool:
    if sys.platform == "win32":
        return False
    try:
        with path.open("r+b") as file:
            return not locks.lock(file.fileno(), wait=False)
    except OSError:
        return False
