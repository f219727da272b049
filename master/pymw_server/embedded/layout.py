"""The project's folder, which has all files of a project.

    pymw_project.toml      settings, for the owner to edit
    settings.strict        empty; without it the settings are from before 2.0.0: see earlier_toml.py
    project.sqlite         accounts, computers, jobs (with -wal and -shm while it is open)
    project.sqlite.version2
                           the database of an earlier PyMW, as it was before its upgrade (2 is its format)
    server.lock            held by the one server
    backup.lock            held while a backup is written, or a key is replaced
    server.bell            the port on loopback at which the server and programs wake each other
    open/                  an empty file for each connection to the database, which names its computer
    keys/                  code_sign_private, upload_secret, task.pem, code_sign_public, task.pub; and the
                           account keys owner_key and volunteer_key; later also upload_secrets_replaced
    apps/                  app versions, as `pymw-package --output DIR/apps` builds them
    spare/                 small files whose room results may use when the disk takes no more
    client/                the data folder of the BOINC client that `serve --compute` runs
    join/                  the archives of BOINC's client that the scripts of `join-script` download
    download/XX/NAME       input files and files of app versions; immutable
    upload/XX/NAME         uploaded files; NAME.part until they are complete

XX are two digits of the name's MD5, so that no folder grows too large. Only the project's owner has access:
clients get their files from the server.
"""

from __future__ import annotations

import contextlib
import getpass
import hashlib
import logging
import os
import shutil
import sqlite3
import stat
from collections.abc import Iterable, Iterator
from contextlib import closing
from dataclasses import dataclass
from pathlib import Path

from pymw.boinc.protocol.backend import DiskFull
from pymw.boinc.protocol.job_names import is_name
from pymw.errors import ProjectError
from pymw.system import files, full_disks
from pymw.terminal import typed
from pymw_packager.project_paths import APPS, DATABASE, DOWNLOAD, KEYS, SETTINGS, TASK_KEY
from pymw_packager.sizes import size

PRIVATE_FOLDER = 0o700
_OTHERS = 0o077
_LOCK_SECONDS = 0.5

log = logging.getLogger("pymw.server")


@dataclass(frozen=True)
class Layout:
    """The folder of a project."""

    folder: Path

    @property
    def settings(self) -> Path:
        """The file that makes a folder a project."""
        return self.folder / SETTINGS

    @property
    def database(self) -> Path:
        """The SQLite database."""
        return self.folder / DATABASE

    def earlier_database(self, version: int) -> Path:
        """Return the path of the copy that the upgrade of a database of this version keeps."""
        return self.folder / f"{DATABASE}.version{version}"

    def database_identity(self) -> tuple[int, int] | None:
        """Return the device and inode of the database, which a restore changes; None if it is missing."""
        try:
            status = self.database.stat()
        except OSError:
            return None
        return status.st_dev, status.st_ino

    @property
    def lock(self) -> Path:
        """Held by the server."""
        return self.folder / "server.lock"

    @property
    def backup_lock(self) -> Path:
        """Held while a backup is written, and while a key is replaced: it must not copy half of that."""
        return self.folder / "backup.lock"

    @property
    def bell(self) -> Path:
        """Names the port at which the server and programs wake each other."""
        return self.folder / "server.bell"

    @property
    def claims(self) -> Path:
        """Says which computer has the database open: see claims.py."""
        return self.folder / "open"

    @property
    def spare(self) -> Path:
        """The reserve of files: see spare_files.py."""
        return self.folder / "spare"

    @property
    def apps(self) -> Path:
        """App versions, as pymw-package builds them."""
        return self.folder / APPS

    @property
    def join(self) -> Path:
        """The archives of BOINC's client for join scripts."""
        return self.folder / "join"

    @property
    def keys(self) -> Path:
        """The folder of the project's secret and public keys."""
        return self.folder / KEYS

    def key(self, name: str) -> Path:
        """Return the path of a key, such as `code_sign_private` or `owner_key`."""
        return self.keys / name

    def read_key(self, name: str) -> str:
        """Return the text of a key. Raises ProjectError."""
        return files.read_text(self.key(name)).strip()

    def write_key(self, name: str, text: str) -> None:
        """Write a key that only the project's owner can read. Raises ProjectError."""
        with files.error_context(self.key(name), "written"):
            files.write_durably(self.key(name), text.encode(), files.PRIVATE)

    def remove_temporary_keys(self) -> None:
        """Remove the secrets that a killed replacement has left. Hold `backup_lock`. Raises ProjectError."""
        for path in self.keys.glob("*.????????.tmp"):
            with files.error_context(path, "removed"):
                if path.is_dir():
                    shutil.rmtree(path)
                else:
                    path.unlink()

    @property
    def task_key(self) -> Path:
        """The key that signs tasks; it may be elsewhere, with only its public half (task.pub) here."""
        return self.key(TASK_KEY)

    def download(self, name: str) -> Path:
        """Return the path of a file for clients."""
        return self._file(DOWNLOAD, name)

    def upload(self, name: str) -> Path:
        """Return the path of a file from a client."""
        return self._file("upload", name)

    def make(self) -> None:
        """Make the folders. Raises OSError, ProjectError."""
        self.folder.mkdir(mode=PRIVATE_FOLDER, parents=True, exist_ok=True)
        self.require_locks()
        self.close_to_others()
        for name in (APPS, KEYS, DOWNLOAD, "upload"):
            (self.folder / name).mkdir(mode=PRIVATE_FOLDER, exist_ok=True)
        for kind in (DOWNLOAD, "upload"):
            for number in range(256):
                (self.folder / kind / f"{number:02x}").mkdir(mode=PRIVATE_FOLDER, exist_ok=True)

    def is_served(self) -> bool:
        """Return whether a server holds the lock."""
        return files.is_locked(self.lock)

    def is_copied(self) -> bool:
        """Return whether a backup is being written: until it is complete, no file may be removed."""
        return files.is_locked(self.backup_lock)

    def require_locks(self) -> None:
        """Raise ProjectError if the project's disk has no file locks."""
        files.require_locks(self.folder, f"the project {self.folder}", ProjectError)

    def require_writable(self) -> None:
        """Raise ProjectError if nothing can be written, for example after a disk error."""
        if os.name == "posix" and os.statvfs(self.folder).f_flag & os.ST_RDONLY:
            raise ProjectError(f"{self.folder} is on a read-only file system: find the cause, and remount it")

    def require_access(self) -> None:
        """Raise ProjectError if this user cannot serve it, for example because another user restored it."""
        self.require_writable()
        self._require(os.R_OK | os.W_OK, [self.folder])
        for name in (f"{DATABASE}*", self.lock.name, DOWNLOAD, "upload", f"{DOWNLOAD}/??", "upload/??"):
            self._require(os.R_OK | os.W_OK, self.folder.glob(name))
        keys = [self.key(name) for name in ("upload_secret", "code_sign_public", "owner_key")]
        self._require(os.R_OK, [self.settings, self.keys, *keys])

    def _require(self, rights: int, paths: Iterable[Path]) -> None:
        for path in paths:
            if not os.access(path, rights | (os.X_OK if path.is_dir() else 0)) and path.exists():
                user = getpass.getuser()
                raise ProjectError(
                    f"{path} belongs to {_owner(path)}, and {user} has no right to use it: run `sudo chown "
                    f"-R {user} {typed(self.folder)}`, or serve the project as that user"
                )

    def require_room(self, nbytes: int, reserve: float) -> None:
        """Raise DiskFull if a file of this size would leave less than `reserve` megabytes of free disk.

        Without room for the database, the server cannot answer any client.
        """
        with files.error_context(self.folder, "written"):
            free = shutil.disk_usage(self.folder).free
        if free - nbytes < reserve * 1e6:
            needed = f"a file needs {size(nbytes)}, " if nbytes >= 1e6 else ""
            raise DiskFull(
                f"the project's disk has {size(free)} left, {needed}and disk_reserve keeps "
                f"{size(reserve * 1e6)} free: remove something there"
            )

    @contextlib.contextmanager
    def room_context(self) -> Iterator[None]:
        """Turn the block's OSError into DiskFull if the disk lacks room, which `require_room` may not see."""
        try:
            yield
        except OSError as error:
            if full_disks.is_cause(error):
                raise no_room(error) from error
            raise

    def close_to_others(self) -> None:
        """Make the folder and its files private. Earlier versions let other users read them."""
        if os.name != "posix":
            return
        try:
            for path in (self.folder, self.keys, *self.folder.glob("*.*")):
                with contextlib.suppress(FileNotFoundError):  # SQLite removes its logs when it closes
                    mode = stat.S_IMODE(path.stat().st_mode)
                    if mode & _OTHERS:
                        path.chmod(mode & ~_OTHERS)
        except OSError as error:
            log.warning(
                "other users may read %s, which has keys: chmod 700 it (%s)", self.folder, error.strerror
            )

    def _file(self, kind: str, name: str) -> Path:
        if not is_name(name):
            raise ProjectError(f"{name!r} is not a file name")
        bucket = hashlib.md5(name.encode("latin-1"), usedforsecurity=False).hexdigest()[:2]
        return self.folder.joinpath(kind, bucket, name)


def no_room(cause: OSError) -> DiskFull:
    """Return the error for a project whose disk has refused a file for lack of room."""
    return DiskFull(
        f"the project's disk takes no more files ({cause.strerror}): remove something there, or ask for a "
        "larger quota"
    )


@contextlib.contextmanager
def held(lock: Path, problem: str) -> Iterator[None]:
    """Hold a lock while this block runs. Raises ProjectError(problem) if another process holds it.

    It is an SQLite lock: that works on every system, and is released when the process dies.
    """
    with files.error_context(lock, "made"):
        lock.touch(mode=files.PRIVATE)
    # A timeout, because programs that test the lock hold it for an instant.
    with closing(sqlite3.connect(lock, timeout=_LOCK_SECONDS, isolation_level=None)) as connection:
        try:
            connection.execute("BEGIN EXCLUSIVE")
        except sqlite3.Error as error:
            Layout(lock.parent).require_locks()
            raise ProjectError(problem) from error
        yield


def _owner(path: Path) -> str:
    try:
        return f"the user {path.owner()}"
    except (KeyError, NotImplementedError, OSError):  # one without a name; Windows
        return "another user"
