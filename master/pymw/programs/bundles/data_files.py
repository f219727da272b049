"""The data files of a function: small ones are sent in its code bundle, large ones beside it."""

from __future__ import annotations

import functools
import os
import stat
import time
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from os import PathLike
from pathlib import Path

from pymw_packager import hashing
from pymw_worker import bundle

from pymw.errors import FunctionError

Files = Mapping[str, str | PathLike[str]] | Iterable[str | PathLike[str]]

# Files of at least this many bytes are not copied for each function and task: tasks read the original.
LARGE = 100_000_000

PATHS = "paths"  # a fact of bundles that stay on this computer: the paths of the large files, in order

_CACHE = "__pycache__"
_TICK, _COARSE_TICK = 50_000_000, 2_000_000_000  # nanoseconds between the times that file systems can note


@dataclass(frozen=True)
class LargeFile:
    """A file that is sent beside the bundle, with its name in the task's folder."""

    name: str
    path: Path
    nbytes: int
    sha256: str


@dataclass
class DataFiles:
    """Data files.

    Attributes:
        contents: of the small files, by name.
        large: the other files.
        facts: what the bundle's manifest says about them (bundle.pack).
    """

    contents: dict[str, bytes] = field(default_factory=dict)
    large: tuple[LargeFile, ...] = ()
    facts: dict[str, str] = field(default_factory=dict)


def read(files: Files) -> DataFiles:
    """Read data files, and all files in given folders. Raises FunctionError."""
    named = files if isinstance(files, Mapping) else {Path(path).name: path for path in files}
    found = DataFiles()
    executable, times = [], []
    for name, path in all_files(named):
        try:
            status = path.stat()
            if status.st_size >= LARGE:
                found.large += (LargeFile(name, path.absolute(), status.st_size, sha256(path)),)
            else:
                found.contents[name] = path.read_bytes()
                times.append(f"{int(status.st_mtime)} {name}")
                if status.st_mode & stat.S_IXUSR and os.name != "nt":
                    executable.append(name)
        except OSError as error:
            raise FunctionError(f"the data file {path} cannot be read: {error.strerror}") from error
    large = [f"{file.sha256} {file.nbytes} {file.name}" for file in found.large]
    facts = {bundle.EXECUTABLE: executable, bundle.TIMES: times, bundle.LARGE: large}
    found.facts = {name: "\n".join(lines) for name, lines in facts.items() if lines}
    return found


def all_files(named: Mapping[str, str | PathLike[str]]) -> Iterator[tuple[str, Path]]:
    """Yield the name and path of each file, and of each file in the folders."""
    for name, given in named.items():
        path = Path(given)
        if not path.is_dir():
            yield name, path
            continue
        for folder, folders, names in os.walk(path):
            folders[:] = sorted(set(folders) - {_CACHE})
            for below in sorted(names):
                file = Path(folder, below)
                yield f"{name}/{file.relative_to(path).as_posix()}", file


def stamps(paths: Iterable[str | os.PathLike[str]]) -> object:
    """Return what differs after a change of these files, or of those in these folders.

    A file that was written just now may be written again without getting another time. Its stamp equals none.
    """
    found = []
    now = time.time_ns()
    for given in paths:
        inside = (Path(folder, name) for folder, _, names in os.walk(given) for name in names)
        for path in sorted(inside) if os.path.isdir(given) else [given]:  # noqa: PTH112  for each task
            try:
                status = os.stat(path)  # noqa: PTH116
            except OSError:
                return object()
            tick = _TICK if status.st_ctime_ns % 1_000_000_000 else _COARSE_TICK
            if abs(now - max(status.st_mtime_ns, status.st_ctime_ns)) < tick:
                return object()
            found.append((path, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns))
    return tuple(found)


def sha256(path: Path) -> str:
    """Return the SHA-256 of a file, which is read only once unless it may have changed. Raises OSError."""
    return _sha256(path, stamps([path]))


@functools.lru_cache(maxsize=1000)
def _sha256(path: Path, stamp: object) -> str:
    return hashing.sha256(path)
