"""Keeps files in the user's cache: downloads by name and hash, built files by the hash of their inputs.

Files are written under a temporary name and renamed, and their hash is checked at each use: two simultaneous
builds, a killed build and a damaged disk do no harm.
"""

import glob
import hashlib
import os
import platform
import shutil
import sys
import tempfile
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import platformdirs

from pymw_packager.errors import FetchError
from pymw_packager.files import sha256_of

if sys.platform != "win32":
    import fcntl

BUILT = "wasi"  # the folder of all built files, named after its first use
MOST_KEPT = 3


def root() -> Path:
    """Return PyMW's folder in the user's cache."""
    return Path(platformdirs.user_cache_dir("pymw", appauthor=False))


def folder(kind: str) -> Path:
    """Return the cache's folder for one kind of file, and create it if it does not exist."""
    path = root() / kind
    path.mkdir(parents=True, exist_ok=True)
    return path


def find(kind: str, name: str, sha256: str | None = None) -> Path | None:
    """Return the cached file ``name``, with this hash if one is given, or None; remove a damaged one."""
    for file in sorted(folder(kind).glob(f"{sha256 or '*'}/{glob.escape(name)}")):
        if sha256_of(file) == file.parent.name:
            return file
        file.unlink(missing_ok=True)
    return None


def keep(file: Path, kind: str, sha256: str) -> Path:
    """Copy a file into the cache and return its path there.

    Raises:
        FetchError: it has the wrong hash.
    """
    actual = sha256_of(file)
    if actual != sha256:
        raise FetchError(f"{file.name} has SHA-256 {actual} instead of {sha256}; try again.")
    path = folder(kind) / sha256 / file.name
    path.parent.mkdir(parents=True, exist_ok=True)
    handle, temporary = tempfile.mkstemp(prefix=f".{file.name}.", dir=path.parent)
    os.close(handle)
    try:
        shutil.copyfile(file, temporary)
        Path(temporary).replace(path)
    finally:
        Path(temporary).unlink(missing_ok=True)
    return path


def digest(parts: Iterable[str | bytes]) -> str:
    """Return one hash of many things, each of which counts with its length."""
    total = hashlib.sha256()
    for part in parts:
        content = part.encode() if isinstance(part, str) else part
        total.update(b"%d:" % len(content) + content)
    return total.hexdigest()


def digest_of_files(root: Path, files: Iterable[Path]) -> str:
    """Return one hash of the names below a folder and the contents of files."""
    return digest(
        part for file in sorted(files) for part in (file.relative_to(root).as_posix(), file.read_bytes())
    )


def made(name: str, key: str, make: Callable[[Path], None]) -> Path:
    """Return a file, kept from before or made now.

    Args:
        name: the file's.
        key: the `digest` of all that it is made of.
        make: writes it under the name that it gets.
    """
    kind = f"{BUILT}/{key}"
    if kept := find(kind, name):
        return kept
    with locked(folder(kind)), work_folder(Path(tempfile.gettempdir()), "pymw-build-") as work:
        if kept := find(kind, name):
            return kept
        file = work / name
        make(file)
        return keep(file, kind, sha256_of(file))


def settle(new: Path, place: Path) -> None:
    """Rename a complete folder to its place in the cache, unless another build has been faster."""
    try:
        new.rename(place)
    except OSError:
        if not place.is_dir():
            raise


def forget_older(name: str, newest: Path) -> None:
    """Mark a built file as just used, and keep only the `MOST_KEPT` most recently used ones of its name."""
    with suppress(OSError):  # another build is removing them, or the cache is read-only
        newest.touch()
        files = sorted(folder(BUILT).glob(f"*/*/{glob.escape(name)}"), key=lambda file: -file.stat().st_mtime)
        for file in files[MOST_KEPT:]:
            shutil.rmtree(file.parents[1])


@contextmanager
def locked(place: Path) -> Iterator[None]:
    """Wait until no other process writes into a folder, so that two builds at once share the work.

    On Windows, and on file systems without locks, both do all of it.
    """
    if sys.platform == "win32":
        yield
        return
    handle = os.open(place, os.O_RDONLY)
    try:
        with suppress(OSError):
            fcntl.flock(handle, fcntl.LOCK_EX)
        yield
    finally:
        os.close(handle)


@contextmanager
def work_folder(parent: Path, prefix: str = ".") -> Iterator[Path]:
    """Yield a temporary folder in `parent`, after removing those that killed builds have left there."""
    # Locks need not work across computers that share a folder, so each computer removes only its own.
    prefix += f"{digest([platform.node()])[:8]}-"
    for other in parent.glob(f"{prefix}*.tmp"):
        with suppress(OSError):  # it is in use, gone, or another user's
            _remove_if_left(other)
    temporary = tempfile.TemporaryDirectory(".tmp", prefix, parent, ignore_cleanup_errors=True)
    with temporary as work, locked(Path(work)):
        yield Path(work)


def _remove_if_left(work: Path) -> None:
    if sys.platform == "win32":  # without locks, it may be in use
        return
    handle = os.open(work, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
        # An empty one may be new, and about to be locked.
        if os.fstat(handle).st_uid == os.getuid() and any(work.iterdir()):
            shutil.rmtree(work)
    finally:
        os.close(handle)
