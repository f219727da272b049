"""The folder of a run: finds it, checks it, and knows which program uses it."""

from __future__ import annotations

import contextlib
import json
import os
import socket
import sqlite3
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from os import PathLike
from pathlib import Path
from typing import Any

from pymw_packager import locks, project_paths
from pymw_packager.user_path import user_path
from pymw_worker.system import durable

from pymw.errors import RunError
from pymw.files.file_names import RUN_DATABASE, RUNS_FOLDER
from pymw.system import claims, files, full_disks
from pymw.terminal import typed

DATABASE, LOCK, OWNER = RUN_DATABASE, "lock", "owner.json"
CLAIMS = f"{LOCK}.claims"  # `check` of every release accepts the names that begin like the lock's
PARENT, PARENT_VARIABLE = RUNS_FOLDER, "PYMW_RUNS"
APPLICATION = int.from_bytes(b"PyMW", "big")  # SQLite's application_id, at byte 68 of a database
SCHEMA = 1  # SQLite's user_version, at byte 60

_LOCK_TIMEOUT = 0.5  # seconds for which another program's check of the lock may delay us
IF_NOT_FOUND = "change to the directory in which its program ran, where `pymw runs` lists the runs"
_CLOSING = (
    "close it with its `shutdown()`, which waits for its tasks, or with its `detach()`, which doesn't; the "
    "run keeps all finished tasks"
)


def parent() -> Path:
    """Return the folder for runs without a path."""
    return user_path(os.environ.get(PARENT_VARIABLE) or PARENT)


def find(run: str | PathLike[str]) -> Path:
    """Return a run's folder: a name is below parent(), unless it is a path. Raises RunError if invalid."""
    if not isinstance(run, str | PathLike):
        raise TypeError(f"run is {run!r}: it must be a name or a directory")
    name = os.fspath(run)
    if name in ("", ".", "..") or "\0" in name:
        raise RunError(f"a run cannot be named {name!r}")
    if not isinstance(run, str) or name == "~" or os.sep in name or (os.altsep and os.altsep in name):
        return user_path(name)
    return parent() / name


def is_run(folder: Path) -> bool:
    """Return whether this folder contains a run, in any state."""
    return (folder / DATABASE).is_file()


@contextmanager
def error_context(folder: Path, action: str) -> Iterator[None]:
    """Turn errors of SQLite and the system into a RunError: the run cannot be "read" or "written"."""
    with files.database_context(f"the run {folder}", action, RunError), full_disks.behind_sqlite(folder):
        yield


def check(folder: Path) -> None:
    """Check that a folder is a run or can become one; change nothing. Raises RunError."""
    with error_context(folder, "read"):
        if not folder.exists():
            return
        if not folder.is_dir():
            raise RunError(f"the run {folder} is a file: name a directory")
        if not is_run(folder):
            others = {entry.name for entry in folder.iterdir()} - {LOCK, OWNER}
            others = {name for name in others if not name.startswith((OWNER, LOCK))}
            if others:
                raise RunError(
                    f"the directory {folder} is not a run: it contains other files, such as {min(others)}"
                )
            return
        _check_head(folder)


def refuse_project(folder: Path) -> None:
    """Raise a RunError if the user has named a project instead of a run, as in `pymw cancel lab`."""
    named = Path(folder.name) if folder.parent == parent() else folder
    # Unlike Path's methods, these raise no error for a folder that we may not enter.
    if os.path.isfile(named / project_paths.SETTINGS) and not os.path.lexists(folder / DATABASE):  # noqa: PTH113
        raise RunError(
            f"{named} is a project, not a run: `pymw project status {typed(named)}` shows its programs, and "
            "`pymw project cancel --help` says how to cancel one. `pymw runs` lists the runs"
        )


def _check_head(folder: Path) -> None:
    """Check the header of the database, which exists before SQLite writes its log.

    SQLite must open the file. If a process closes a file that it opened directly, the system drops SQLite's
    locks on it in the same process, and then others remove the log with the last results.
    """
    path = folder / DATABASE
    if not path.stat().st_size or (folder / f"{DATABASE}-journal").exists():
        return  # its creation was interrupted: SQLite undoes it
    try:
        address = f"{files.sqlite_address(path)}?immutable=1"
        with contextlib.closing(sqlite3.connect(address, uri=True)) as connection:
            (application,) = connection.execute("PRAGMA application_id").fetchone()
            (version,) = connection.execute("PRAGMA user_version").fetchone()
    except sqlite3.DatabaseError as error:
        if "not a database" in str(error):
            raise RunError(f"the run {folder} is damaged: its {DATABASE} is not a database") from error
        return  # parts of it are only in the log, or missing: readers will notice
    if application != APPLICATION:
        raise RunError(f"the directory {folder} is not a run: its {DATABASE} was created by another program")
    if version > SCHEMA:
        raise RunError(f"the run {folder} was created by a newer PyMW: update this one")


@contextlib.contextmanager
def _only_computer(folder: Path) -> Iterator[None]:
    """Turn another computer's claim into a RunError."""
    try:
        yield
    except claims.HeldElsewhere as held:
        name = held.computer.name
        raise RunError(
            f"the run {folder} is in use on the computer {name}, and a second computer would damage it: run "
            f"this on {name}, or end the program there"
        ) from None


def claim_to_read(folder: Path) -> claims.Claim | None:
    """Raise RunError if another computer has a run open: readers write to its shared memory, too.

    On a shared disk, return a claim. Elsewhere a reader leaves no files, which would disturb a copy.
    """
    files.require_locks(folder, f"the run {folder}", RunError)
    computer = claims.this_computer(folder)
    with _only_computer(folder):
        if not computer.has_local_disk:
            return claims.Claim(folder.absolute() / CLAIMS, is_private=False)
        claims.require_no_other(folder / CLAIMS, computer, time.time())
    return None


class Lock:
    """Held by the one program that works on a run. The system releases it when the process ends in any way.

    It is an exclusive SQLite lock on an empty database: it works the same on all systems, and also between
    two masters in one process. On Unix a process loses it when it copies the run's folder, so the folder is
    locked, too. Many network file systems keep both locks to one computer, so it also leaves a claim.
    """

    def __init__(self, folder: Path) -> None:
        """Acquire it. Raises RunError that names the process that holds it."""
        self._folder_handle = -1
        self._held = contextlib.ExitStack()
        with error_context(folder, "written"), _only_computer(folder):
            folder.mkdir(parents=True, exist_ok=True)
            files.require_locks(folder, f"the run {folder}", RunError)
            try:
                self._held.callback(claims.Claim(folder.absolute() / CLAIMS, is_private=False).release)
                connection = sqlite3.connect(
                    folder / LOCK, timeout=_LOCK_TIMEOUT, isolation_level=None, check_same_thread=False
                )
                self._held.callback(connection.close)
                connection.execute("BEGIN EXCLUSIVE")
                self._lock_folder(folder)
                _write_owner(folder)
            except BaseException as error:
                self.release()
                if isinstance(error, sqlite3.OperationalError) and "locked" in str(error):
                    raise RunError(f"the run {folder} is in use by {_described(owner(folder))}") from error
                raise

    def _lock_folder(self, folder: Path) -> None:
        """Lock the folder. Raises sqlite3.OperationalError if another program has it."""
        if sys.platform == "win32":  # copying does not release locks there
            return
        self._folder_handle = os.open(folder, os.O_RDONLY)
        end = time.monotonic() + _LOCK_TIMEOUT
        with contextlib.suppress(OSError):  # a file system without such locks
            while not locks.lock(self._folder_handle, wait=False):
                if time.monotonic() > end:
                    raise sqlite3.OperationalError("the directory is locked")
                time.sleep(_LOCK_TIMEOUT / 50)

    def release(self) -> None:
        """Let other programs use the run. May be called twice."""
        self._held.close()
        self.forget()

    def forget(self) -> None:
        """Close this process's handle in a fork, and leave the lock to the parent."""
        if self._folder_handle >= 0:
            os.close(self._folder_handle)
            self._folder_handle = -1


def _write_owner(folder: Path) -> None:
    facts = {"pid": os.getpid(), "host": socket.gethostname(), "since": time.time(), "program": sys.argv[0]}
    temporary = folder / f"{OWNER}.new"
    temporary.write_text(json.dumps(facts), encoding="utf-8")
    durable.rename(temporary, folder / OWNER)


def owner(folder: Path) -> dict[str, Any]:
    """Return the last program that used the run: pid, host, since (unix time), program; {} if unknown."""
    try:
        facts = json.loads((folder / OWNER).read_text(encoding="utf-8"))
    except (OSError, ValueError):
        return {}
    return facts if isinstance(facts, dict) else {}


def in_use(folder: Path) -> bool:
    """Return whether a program is working on the run now."""
    if not (folder / LOCK).exists():
        return False
    if files.is_locked(folder / LOCK):
        return True
    if sys.platform == "win32":
        return False
    with contextlib.suppress(OSError):
        handle = os.open(folder, os.O_RDONLY)
        try:
            return not locks.lock(handle, wait=False)
        finally:
            os.close(handle)
    return False


def _described(facts: dict[str, Any]) -> str:
    """Return who uses a run, and how to free it."""
    if not {"pid", "host", "since"} <= facts.keys():
        return "another program"
    since = time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(facts["since"]))
    if (facts["pid"], facts["host"]) == (os.getpid(), socket.gethostname()):
        return (
            f"an earlier master of this program since {since}, as when a notebook's cell runs again: keep "
            f"using that master, or {_CLOSING}"
        )
    process = f"process {facts['pid']} on {facts['host']} since {since}"
    if "ipykernel" in str(facts.get("program")):  # it doesn't end by itself, and holds the user's variables
        return f"{process}, which is a notebook's kernel: go to that notebook's master, and {_CLOSING}"
    return f"{process}: wait for it, or end it"
