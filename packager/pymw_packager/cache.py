"""The user's cache: downloads by name and hash, built files by the hash of their inputs, and layers.

Each kind of file has a folder. All are written by `new_file` and renamed, and their hash is checked by `use`:
two simultaneous builds, a killed build and a damaged disk do no harm.
"""

import glob
import hashlib
import os
import shutil
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from pymw_worker.system import durable

from pymw_packager import hashing
from pymw_packager.errors import FetchError
from pymw_packager.files import cache_root, error_context, sha256_of
from pymw_packager.locks import locked
from pymw_packager.temporary_folder import work_folder

BUILT = "wasi"  # the folder of all built files, named after its first use
MOST_KEPT = 3


def root() -> Path:
    """Return PyMW's folder in the user's cache."""
    return cache_root()


def folder(kind: str) -> Path:
    """Return the cache's folder for one kind of file, and create it if it does not exist."""
    path = root() / kind
    path.mkdir(parents=True, exist_ok=True)
    return path


def kinds() -> list[str]:
    """Return the kinds of files that the cache has. Raises StorageError.

    Names that begin with pymw_ are the launcher's: if this computer is a volunteer's, tasks run in them.
    """
    with error_context(root(), "read"):
        folders = [path.name for path in root().glob("*") if path.is_dir()]
    return sorted(name for name in folders if not name.startswith((".", "pymw_")))


def size(kind: str) -> int:
    """Return the bytes of the files of one kind."""
    nbytes = 0
    for place, _, names in os.walk(root() / kind):
        for name in names:
            with suppress(OSError):  # another program has just removed it
                nbytes += Path(place, name).lstat().st_size
    return nbytes


def clear(kind: str) -> None:
    """Remove all files of one kind. Raises StorageError."""
    # Renamed first: a half-removed tool would be taken for a whole one.
    with error_context(root() / kind, "removed"), work_folder(root()) as work:
        durable.rename(root() / kind, work / kind)


@contextmanager
def new_file(place: Path) -> Iterator[Path]:
    """Yield a path to be written, and then renamed into a folder of the cache. Raises OSError."""
    place.mkdir(parents=True, exist_ok=True)
    with work_folder(place) as work:
        yield work / "file"


def use(file: Path, sha256: str) -> bool:
    """Return whether a cached file has this hash, and mark it as just used. A damaged one is removed."""
    try:
        if hashing.sha256(file) != sha256:
            file.unlink()
            return False
    except OSError:
        return False
    with suppress(OSError):  # the cache is read-only
        os.utime(file)
    return True


def find(kind: str, name: str, sha256: str | None = None) -> Path | None:
    """Return the cached file ``name``, with this hash if one is given, or None; remove a damaged one."""
    for file in sorted(folder(kind).glob(f"{sha256 or '*'}/{glob.escape(name)}")):
        if use(file, file.parent.name):
            return file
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
    with new_file(folder(kind)) as copy:
        shutil.copyfile(file, copy)
        durable.rename(copy, path)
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
    with locked(folder(kind)), work_folder() as work:
        if kept := find(kind, name):
            return kept
        file = work / name
        make(file)
        return keep(file, kind, sha256_of(file))


def settle(new: Path, place: Path) -> None:
    """Rename a complete folder to its place in the cache, unless another build has been faster."""
    try:
        durable.rename(new, place)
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
