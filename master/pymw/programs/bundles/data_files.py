"""The data files of a function: small ones are sent in its code bundle, large ones beside it.

    def count(word):
        return Path("corpus.txt").read_text().count(word)
    master.submit(count, "whale", files=["corpus.txt"])
    Path("corpus.txt").write_text(next_book)
    master.submit(count, "whale", files=["corpus.txt"])

The second task must get the new text, but reading all files for each task would be slow: see `stamps`.
"""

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

AnyPath = str | PathLike[str]
Files = Mapping[str, AnyPath] | Iterable[AnyPath]

# Files of at least this many bytes are not copied for each function and task: tasks read the original.
LARGE = 100_000_000

PATHS = "paths"  # a fact of bundles that stay on this computer: the paths of the large files, in order

# Nanoseconds between two times that a file system can tell apart. One that has only whole seconds may be FAT.
_SECOND = 1_000_000_000
_FINE_RESOLUTION = 50_000_000
_COARSE_RESOLUTION = 2 * _SECOND


@dataclass(frozen=True)
class LargeFile:
    """A file that is sent beside the bundle, with its name in the task's folder."""

    name: str
    path: Path
    nbytes: int
    sha256: str


@dataclass
class DataFiles:
    """The data files of one bundle.

    Attributes:
        contents: The bytes of the small files, by name.
        large: The other files.
        facts: What the bundle's manifest says about them (bundle.pack).
    """

    contents: dict[str, bytes] = field(default_factory=dict)
    large: tuple[LargeFile, ...] = ()
    facts: dict[str, str] = field(default_factory=dict)


def read(files: Files) -> DataFiles:
    """Read data files, and all files in given folders. Raises FunctionError."""
    paths_by_name = files if isinstance(files, Mapping) else {Path(path).name: path for path in files}
    contents = {}
    large = []
    executables = []
    times = []
    for name, path in all_files(paths_by_name):
        try:
            status = path.stat()
            if status.st_size >= LARGE:
                large.append(LargeFile(name, path.absolute(), status.st_size, sha256(path)))
                continue
            contents[name] = path.read_bytes()
        except OSError as error:
            raise FunctionError(f"the data file {path} cannot be read: {error.strerror}") from error
        times.append(f"{int(status.st_mtime)} {name}")
        if status.st_mode & stat.S_IXUSR and os.name != "nt":
            executables.append(name)
    lines_by_fact = {
        bundle.EXECUTABLE: executables,
        bundle.TIMES: times,
        bundle.LARGE: [f"{file.sha256} {file.nbytes} {file.name}" for file in large],
    }
    facts = {fact: "\n".join(lines) for fact, lines in lines_by_fact.items() if lines}
    return DataFiles(contents, tuple(large), facts)


def all_files(paths_by_name: Mapping[str, AnyPath]) -> Iterator[tuple[str, Path]]:
    """Yield the name and path of each file, and of each file in the folders."""
    for name, given_path in paths_by_name.items():
        path = Path(given_path)
        if not path.is_dir():
            yield name, path
            continue
        for folder, subfolders, file_names in os.walk(path):
            subfolders[:] = sorted(set(subfolders) - {"__pycache__"})
            for file_name in sorted(file_names):
                file = Path(folder, file_name)
                yield f"{name}/{file.relative_to(path).as_posix()}", file


def stamps(paths: Iterable[AnyPath]) -> object:
    """Return a value that differs after any change of these files, or of those in these folders.

    If that cannot be promised, the value equals no other. This runs for each task, so it avoids pathlib.
    """
    file_stamps = []
    now = time.time_ns()
    for path in _files_in(paths):
        try:
            status = os.stat(path)  # noqa: PTH116
        except OSError:
            return object()
        if _may_change_unnoticed(status, now):
            return object()
        file_stamps.append((path, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns))
    return tuple(file_stamps)


def _files_in(paths: Iterable[AnyPath]) -> Iterator[AnyPath]:
    for path in paths:
        if os.path.isdir(path):  # noqa: PTH112
            yield from sorted(Path(folder, name) for folder, _, names in os.walk(path) for name in names)
        else:
            yield path


def _may_change_unnoticed(status: os.stat_result, now: int) -> bool:
    """Return whether a file was written so recently that another write would get the same time."""
    has_whole_seconds = status.st_ctime_ns % _SECOND == 0
    resolution = _COARSE_RESOLUTION if has_whole_seconds else _FINE_RESOLUTION
    last_change = max(status.st_mtime_ns, status.st_ctime_ns)
    return abs(now - last_change) < resolution


def sha256(path: Path) -> str:
    """Return the SHA-256 of a file, which is read only once unless it may have changed. Raises OSError."""
    return _sha256(path, stamps([path]))


@functools.lru_cache(maxsize=1000)
def _sha256(path: Path, stamp: object) -> str:
    return hashing.sha256(path)
