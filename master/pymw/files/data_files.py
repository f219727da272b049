"""The data files of a function: small ones are sent in its code bundle, large ones beside it.

    def count(word):
        return Path("corpus.txt").read_text().count(word)
    master.submit(count, "whale", files=["corpus.txt"])
    Path("corpus.txt").write_text(next_book)
    master.submit(count, "whale", files=["corpus.txt"])

The second task must get the new text, but reading all files for each task would be slow: see `stamps`.

If the small files are too much for memory, they are *spooled*: copied into a temporary file. In this process,
a bundle then lists them among its large files. They become members when it is written: CodeBundle.streamed.
That takes temporary space of about twice their size. On mpi and other libraries' executors, the program and
each worker still hold the files in memory.
"""

from __future__ import annotations

import functools
import os
import re
import shutil
import stat
import tempfile
import time
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from os import PathLike
from pathlib import Path
from typing import NamedTuple
from weakref import WeakValueDictionary

from pymw_packager import hashing, private_files
from pymw_packager.files import PROGRAM_STARTS
from pymw_packager.private_files import own_keys, secret_rules
from pymw_worker.formats import bundle, file_times

from pymw.errors import ArgumentError, FunctionError
from pymw.files import listed_patterns, sent_links
from pymw.files.file_names import name_in_home, relative_name
from pymw.files.spool import PIECE, Content, Spool

AnyPath = str | PathLike[str]
Files = Mapping[str, AnyPath] | Iterable[AnyPath]

# Files of at least this many bytes are not copied for each function and task: tasks read the original.
LARGE = 100_000_000
_MAX_SMALL_FILES = 1_000_000_000  # bytes that `files=True` sends for a function or an argument
_MAX_IN_MEMORY = 64 << 20  # bytes of a bundle's small files; a run saves bundles up to this size

# The largest files of a library's cache are sent like that too, if they have this many bytes. Then volunteers
# keep a model when the function changes.
_LARGE_IN_CACHE, _MAX_LARGE_IN_CACHE = 4_000_000, 8
_LIBRARY = re.compile(r"\.(so(\.\d+)*|dylib)$")

# A data file with a line for each file that has the contents of another one: both names, with a tab between.
LINKS = "__pycache__/pymw_links"
# An empty data file: a process pool gives a task a separate folder only if its bundle has a file.
FOLDER_MARK = "__pycache__/pymw_folder"

# By the stamps of their files: a function gets a new bundle whenever one of its variables changes.
_copies: WeakValueDictionary[object, Content] = WeakValueDictionary()


@dataclass(frozen=True)
class LargeFile:
    """A file whose contents are not in the bundle's bytes, with its name in the task's folder.

    It is sent beside the bundle, unless it has a `copy`: then it is a small file that has been spooled.
    """

    name: str
    path: Path
    nbytes: int
    sha256: str
    copy: Content | None = None

    @property
    def line(self) -> str:
        """Its line in a bundle's fact about such files."""
        return f"{self.sha256} {self.nbytes} {self.name}"


class _Entry(NamedTuple):
    """A file to send.

    Attributes:
        name: Its name in the task's folder.
        path: Its path here.
        same_as: The name of the file that it is a link to, if that is sent too; otherwise "".
        is_cached: Whether it is one of the largest in a library's cache.
    """

    name: str
    path: Path
    same_as: str
    is_cached: bool


@dataclass
class DataFiles:
    """The data files of one bundle.

    Attributes:
        contents: The bytes of the small files, by name, unless they are spooled.
        large: The other files.
        facts: The lines about them in the bundle's manifest (bundle.pack).
    """

    contents: dict[str, bytes] = field(default_factory=dict)
    large: tuple[LargeFile, ...] = ()
    facts: dict[str, str] = field(default_factory=dict)

    def small(self) -> Iterator[tuple[str, bytes]]:
        """Yield the name and the bytes of each small file, spooled or not, in the order of their names."""
        copies = {file.name: file.copy for file in self.large if file.copy}
        for name in sorted([*self.contents, *copies]):
            yield name, copies[name].read() if name in copies else self.contents[name]

    def large_data(self) -> set[str]:
        """Return the names of the files that are sent beside the bundle, except programs."""
        programs = self.facts.get(bundle.EXECUTABLE, "").split("\n")
        return {file.name for file in self.large if not file.copy}.difference(programs)

    def beside(self, modules: Mapping[str, bytes]) -> tuple[DataFiles, dict[str, bytes]]:
        """Return these files and a bundle's modules, without having any file in both.

        A listed folder may hold modules, and a package may hold listed data. A task's folder has them once.
        """
        in_both = self._equal_to(modules)
        code = {name for name in in_both if name.endswith((".py", ".so", ".pyd"))}
        other_modules = {name: data for name, data in modules.items() if name not in in_both - code}
        return (self._without(code) if code else self), other_modules

    def _equal_to(self, others: Mapping[str, bytes]) -> set[str]:
        """Return the names of the files that `others` has too, with the same contents."""
        digests = {file.name: file.sha256 for file in self.large if file.name in others}
        digests |= {name: hashing.sha256(self.contents[name]) for name in others.keys() & self.contents}
        return {name for name, digest in digests.items() if digest == hashing.sha256(others[name])}

    def _without(self, names: set[str]) -> DataFiles:
        contents = {name: data for name, data in self.contents.items() if name not in names}
        large = tuple(file for file in self.large if file.name not in names)
        facts = self.facts | {bundle.LARGE: "\n".join(file.line for file in large)}
        return DataFiles(contents, large, {fact: text for fact, text in facts.items() if text})


def read(files: Files) -> DataFiles:
    """Read data files, and all files in given folders. Raises FunctionError."""
    contents = {}
    large = {}  # by name, like the others: a file may be given by itself, and again within its folder
    executables = {}
    times = []
    links = []
    entries = _all_entries(files)
    spool = _spool_for(entries)
    for name, path, same_as, is_cached in entries:
        if same_as:
            links.append(f"{same_as}\t{name}")
            continue
        try:
            status = path.stat()
            is_executable = bool(status.st_mode & stat.S_IXUSR) and os.name != "nt"
            if status.st_size >= LARGE or is_cached:
                large[name] = LargeFile(name, path.absolute(), status.st_size, sha256(path))
                is_executable = _is_program(path)
            elif spool is None:
                contents[name] = path.read_bytes()
            else:
                copy = _copy(path, spool)
                large[name] = LargeFile(name, path.absolute(), copy.nbytes, copy.sha256, copy)
        except OSError as error:
            if listed_patterns.is_pattern(str(path)):
                raise FunctionError(f"files holds the pattern {path}, which matches no file") from None
            raise _cannot_read(path, error) from error
        times.append(f"{file_times.of(status)} {name}")
        if is_executable:
            executables[name] = path
    if links:
        contents[LINKS] = os.fsencode("\n".join(links))
    lines_by_fact = {
        bundle.EXECUTABLE: list(executables),
        bundle.FIRST_IN_PATH: [name for name, path in executables.items() if _is_first_in_path(name, path)],
        bundle.TIMES: times,
        bundle.SYMLINKS: _symlinks(entries),
        bundle.LARGE: [file.line for file in large.values()],
    }
    facts = {fact: "\n".join(lines) for fact, lines in lines_by_fact.items() if lines}
    return DataFiles(contents, tuple(large.values()), facts)


def _symlinks(entries: list[_Entry]) -> list[str]:
    """Return the lines of the fact about the files that are links to other ones among them."""
    pairs = sent_links.within({entry.name: entry.path for entry in entries})
    return [f"{target}\t{link}" for target, link in pairs]


def _is_program(path: Path) -> bool:
    """Return whether a large file is a program, of which a volunteer's task needs a copy. Raises OSError.

    Its permissions cannot tell: Windows has no execute bit, and on its disks Linux shows one for all data.
    """
    if _LIBRARY.search(path.name):  # it can be loaded through a link
        return False
    with path.open("rb") as file:
        return file.read(max(map(len, PROGRAM_STARTS))).startswith(PROGRAM_STARTS)


def _is_first_in_path(name: str, path: Path) -> bool:
    """Return whether this process starts that very file by this bare name."""
    started = None if "/" in name else shutil.which(name)
    return started is not None and Path(started).resolve() == path.resolve()


def _all_entries(files: Files) -> list[_Entry]:
    """Return the given files, and those of the given folders. Raises FunctionError."""
    paths_by_name = files if isinstance(files, Mapping) else {Path(path).name: path for path in files}
    try:
        return [entry for name, path in paths_by_name.items() for entry in _entries(name, Path(path))]
    except OSError as error:
        raise _cannot_read(error.filename, error) from error


def _spool_for(entries: list[_Entry]) -> Spool | None:
    """Return a spool if the small ones of these files are too much for memory. Raises FunctionError."""
    nbytes = 0
    for entry in entries:
        if not (entry.same_as or entry.is_cached):
            with suppress(OSError):  # reading it reports that
                size = entry.path.stat().st_size
                nbytes += size if size < LARGE else 0
    try:
        return Spool() if nbytes > _MAX_IN_MEMORY else None
    except OSError as error:
        raise _cannot_spool(error) from error


def _copy(path: Path, spool: Spool) -> Content:
    """Return a copy of a file as it is now. Raises FunctionError."""
    key = stamp(path), os.getpid()  # a fork would share the position in the spool with its parent
    copy = _copies.get(key)
    if copy is None:
        try:
            copy = _copies[key] = spool.add(_pieces_of(path))
        except OSError as error:
            raise _cannot_spool(error) from error
    return copy


def _pieces_of(path: Path) -> Iterator[bytes]:
    """Yield a file's bytes. Raises FunctionError, which tells its errors from those of the spool."""
    try:
        with path.open("rb") as file:
            while piece := file.read(PIECE):
                yield piece
    except OSError as error:
        raise _cannot_read(path, error) from error


def _cannot_read(path: AnyPath, error: OSError) -> FunctionError:
    return FunctionError(f"the data file {path} cannot be read: {error.strerror}")


def _cannot_spool(error: OSError) -> FunctionError:
    return FunctionError(
        f"the data files cannot be copied to {tempfile.gettempdir()}: {error.strerror}. "
        "Set the variable TMPDIR to a directory with enough space"
    )


def _entries(name: str, path: Path) -> list[_Entry]:
    """Return a file, or those of a folder. Raises OSError."""
    files = {name: path}
    if path.is_dir():
        files = {f"{name}/{file.relative_to(path).as_posix()}": file for file in _walk(path)}
    # Hugging Face's cache has each file in `blobs`, and a link to it in `snapshots`.
    real_paths = {each: file.resolve() for each, file in files.items()}
    first_names: dict[Path, str] = {}
    for each in sorted(files, key=lambda each: files[each].is_symlink()):
        first_names.setdefault(real_paths[each], each)
    cached = _largest(first_names) if _is_cache(path) else []
    entries = []
    for each, file in files.items():
        first_name = first_names[real_paths[each]]
        entries.append(_Entry(each, file, "" if first_name == each else first_name, each in cached))
    return entries


def _is_cache(path: Path) -> bool:
    """Return whether a path is where libraries keep data: directly in the home folder, or in a hidden one."""
    name = name_in_home(path)
    if name is None or relative_name(str(path)):
        return False
    return name.startswith(".") or ("/" not in name and path.is_dir())


def _largest(names_by_path: Mapping[Path, str]) -> list[str]:
    sizes = {name: path.stat().st_size for path, name in names_by_path.items()}
    names = sorted(sizes, key=sizes.__getitem__, reverse=True)[:_MAX_LARGE_IN_CACHE]
    return [name for name in names if sizes[name] >= _LARGE_IN_CACHE]


def _walk(folder: AnyPath) -> Iterator[Path]:
    """Yield the files below a folder, also by the names that links to its subfolders give them."""
    for parent, subfolders, file_names in os.walk(folder, followlinks=True):
        subfolders[:] = [name for name in sorted(subfolders) if _is_followed(Path(parent, name), folder)]
        yield from (Path(parent, name) for name in sorted(file_names))


def _is_followed(subfolder: Path, listed_folder: AnyPath) -> bool:
    if not subfolder.is_symlink():
        return subfolder.name != "__pycache__"
    target = subfolder.resolve()
    if not target.is_relative_to(Path(listed_folder).resolve()):  # the user has not agreed to publish that
        return False
    is_circle = any(above.resolve().is_relative_to(target) for above in subfolder.absolute().parents)
    return not is_circle


def by_size(files: Mapping[str, Path]) -> tuple[dict[str, Path], dict[str, Path]]:
    """Return the files that are sent in a parcel or a bundle, and the large ones that are sent beside it.

    Raises ArgumentError if the first ones are too much.
    """
    sizes = {name: size_of(path) for name, path in files.items()}
    small = {name: path for name, path in files.items() if sizes[name] < LARGE}
    if sum(sizes[name] for name in small) > _MAX_SMALL_FILES:
        folder = max(small, key=sizes.__getitem__).rpartition("/")[0] or "."
        raise ArgumentError(
            f"a task has more than 1 GB of files to send, as in the directory {folder}: give each call the "
            "paths of its own files as arguments, and keep the directory's name out of the function"
        )
    return small, {name: path for name, path in files.items() if name not in small}


def size_of(path: Path) -> int:
    """Return the bytes of a file. Raises ArgumentError."""
    try:
        return path.stat().st_size
    except OSError as error:
        raise ArgumentError(f"the file {path} cannot be sent: {error.strerror}") from error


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
    return tuple(map(stamp, _files_in(paths)))


def stamp(path: AnyPath) -> object:
    """Return such a value for one file, or for the names in a folder."""
    now = time.time_ns()
    try:
        status = os.stat(path)  # noqa: PTH116
    except (OSError, ValueError):
        return object()
    if file_times.may_change_unnoticed(status, now):
        return object()
    return path, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns


def _files_in(paths: Iterable[AnyPath]) -> Iterator[AnyPath]:
    for path in paths:
        if os.path.isdir(path):  # noqa: PTH112
            yield from _walk(path)
        else:
            yield path


def sha256(path: Path) -> str:
    """Return the SHA-256 of a file, which is read only once unless it may have changed. Raises OSError."""
    return _sha256(path, stamps([path]))


@functools.lru_cache(maxsize=1000)
def _sha256(path: Path, stamp: object) -> str:
    return hashing.sha256(path)


def reason_to_keep(name: str, path: Path, is_listed: bool = False) -> str:
    """Ask the gate, which reads a file only once unless it may have changed. Raises ArgumentError."""
    try:
        reason = private_files.reason_by_place(name, path, is_listed)
        return reason or _reason_by_content(name, path, is_listed, (stamp(path), own_keys.count()))
    except private_files.IgnoreFileError as error:
        raise ArgumentError(str(error)) from None
    except OSError as error:
        raise ArgumentError(f"the file {path} cannot be sent: {error.strerror}") from error


@functools.lru_cache(maxsize=1 << 15)
def _reason_by_content(name: str, path: Path, is_listed: bool, stamp: object) -> str:
    with path.open("rb") as stream:
        reason = private_files.reason_by_content(name, stream, is_listed)
        if reason or is_listed or not name.endswith(".py"):
            return reason
        stream.seek(0)
        return private_files.reason_to_keep_script(name, stream.read(secret_rules.HEAD))
