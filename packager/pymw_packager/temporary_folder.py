"""Temporary folders of masters and builds. If a program was killed, this user's next one removes its folders.

    TMPDIR/pymw-COMPUTER-RANDOM     marked as in use by `locks`, which the system releases with the process
    FOLDER/.pymw-COMPUTER-RANDOM    the same, if it must be on the same disk as another folder

Locks need not work across computers that share a folder; so the name says which computer made it.
"""

from __future__ import annotations

import contextlib
import functools
import os
import platform
import subprocess
import sys
import tempfile
import zlib
from collections.abc import Iterator
from pathlib import Path

from pymw_worker.posix import short_path
from pymw_worker.supervisor import workspace

from pymw_packager import locks

# Removes a folder when its stdin ends, which happens when the program that started it is gone.
_JANITOR = "import sys,shutil;sys.stdin.read();shutil.rmtree(sys.argv[1],True)"


class TemporaryFolder:
    """A new folder, which is created on first use."""

    def __init__(self, where: Path | None = None, at_once: bool = False) -> None:
        """Choose the parent folder; None for the system's temporary folder.

        With `at_once`, an extra process removes it as soon as this program is killed. That is for large data.
        """
        self._where = where
        self._at_once = at_once
        self._janitor: subprocess.Popen[bytes] | None = None
        self._path: Path | None = None
        self._mark = -1

    @property
    def path(self) -> Path:
        """Return its path, and create it on first use. Raises OSError."""
        if self._path is None:
            self._path = _new_folder(self._where)
            with contextlib.suppress(OSError):  # a file system without locks: only `remove` removes it
                self._mark = locks.hold(self._path)
            if self._at_once:
                self._janitor = subprocess.Popen(
                    [sys.executable, "-I", "-S", "-c", _JANITOR, str(self._path)],
                    stdin=subprocess.PIPE,
                    stdout=subprocess.DEVNULL,
                    stderr=subprocess.DEVNULL,
                    start_new_session=True,
                )
        return self._path

    def remove(self) -> None:
        """Remove it with all its contents; may be called twice."""
        self.forget()
        if self._path is not None:
            with contextlib.suppress(OSError):  # a file is still open: the next program removes the rest
                workspace.remove(str(self._path))
            self._path = None
        if self._janitor is not None:
            self._janitor.wait()
            self._janitor = None

    def forget(self) -> None:
        """Leave it to the parent process, in a fork of the program."""
        if self._mark >= 0:
            os.close(self._mark)
            self._mark = -1
        if self._janitor is not None and self._janitor.stdin is not None:
            with contextlib.suppress(OSError):
                self._janitor.stdin.close()


@contextlib.contextmanager
def work_folder(parent: Path | None = None) -> Iterator[Path]:
    """Yield an empty folder, and remove it afterwards. Raises OSError.

    Args:
        parent: a folder on the disk where it must be; None for the system's temporary folder.
    """
    temporary = TemporaryFolder(parent)
    try:
        work = temporary.path / "w"  # beside the mark of `locks`; short, for Windows' limit on paths
        work.mkdir()
        yield work
    finally:
        temporary.remove()


def _new_folder(parent: Path | None) -> Path:
    """Remove what killed programs have left in a folder, and make a new folder there."""
    prefix = f"pymw-{zlib.crc32(platform.node().encode()):08x}-"
    if parent is None:
        parent = Path(tempfile.gettempdir())
        _clean_system_folder(parent, prefix)
        return Path(tempfile.mkdtemp(prefix=prefix, dir=parent))
    prefix = f".{prefix}"
    _remove_left(parent, prefix)
    folder = parent.absolute() / f"{prefix}{os.urandom(4).hex()}"
    # Its files will be moved into the parent. On Windows they inherit this folder's permissions and keep
    # them, and since Python 3.12.4 the mode 0o700, which mkdtemp uses, makes those private.
    folder.mkdir(0o777 if sys.platform == "win32" else 0o700)
    return folder


@functools.cache
def _clean_system_folder(parent: Path, prefix: str) -> None:
    """Remove folders and broken short links, only once in a process: this folder can have many files."""
    _remove_left(parent, prefix)
    if sys.platform != "win32":
        short_path.remove_broken()


def _remove_left(parent: Path, prefix: str) -> None:
    """Remove this user's folders of killed programs."""
    for folder in parent.glob(f"{prefix}*"):
        with contextlib.suppress(OSError):  # it belongs to another user, or is gone already
            if locks.is_left(folder):
                workspace.remove(str(folder))
