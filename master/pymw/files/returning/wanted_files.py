"""Finds the files on this computer that a failed task has probably wanted, for file_hints.py.

    def thumbnail(path):
        return cv2.imread(path).shape       # AttributeError: 'NoneType' object has no attribute 'shape'
    def words():
        return stopwords.words("english")   # LookupError, as the task's home has no nltk_data

Neither exception says which file was missing. The first call names it itself. For the second, the worker
reports the paths that it has tried. Such a report may come from a stranger, so it only ever leads to a note.
"""

from __future__ import annotations

import os
import re
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path, PurePosixPath
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from pymw_packager import private_files
from pymw_packager.private_files import secret_rules

from pymw.files import parcels, strings
from pymw.files.file_names import name_in_home
from pymw.files.search import Search, endings_among
from pymw.future import Future
from pymw.programs.command import Command
from pymw.programs.own_modules.module_origin import Owner, is_owned_by
from pymw.programs.user_function import UserFunction

# A volunteer's worker makes the task's home stand for all of these.
_BASES = ("", ".cache", ".config", ".local/share")
_CACHES = ((".cache",), (".local", "share"), ("Library", "Caches"))
_SYSTEM_FOLDERS = ("/bin/", "/dev/", "/etc/", "/lib/", "/proc/", "/sys/", "/usr/")
_LEAST_MODEL = 1_000_000  # bytes of a folder in a cache that is worth sending by itself
_MAX_COUNTED = 1000  # files
_MAX_SEARCHED_FILES = 20
_SEARCHED_BYTES = 1 << 20  # at the start of each
_MAX_MENTIONS = 1000  # in each
_FILE_NAME = re.compile(rb"(?<![\w./-])[\w./-]{1,200}\.[A-Za-z]\w{0,9}")


class Named(NamedTuple):
    """The existing paths that a call names.

    Attributes:
        inside: Those that `files=True` sends.
        certain: Those of them that are plainly paths, unlike a word such as "data".
        outside: The files that are not in the program's folder.
        words: The parts of all its strings, between slashes.
        written: The paths outside of the program's folder that it writes, which need not exist.
    """

    inside: tuple[Path, ...] = ()
    certain: tuple[Path, ...] = ()
    outside: tuple[Path, ...] = ()
    words: frozenset[str] = frozenset()
    written: tuple[str, ...] = ()


class NamedByTasks:
    """Looks up what the failed tasks of one master name."""

    def __init__(self) -> None:
        self._of_functions: WeakKeyDictionary[UserFunction, set[str]] = WeakKeyDictionary()

    def of(self, task: Future[Any], on_volunteers: bool) -> Named:
        """Return the paths that a task names. Absolute ones outside count only `on_volunteers`."""
        if task.bundle is None or not isinstance(task.call, bytes) or isinstance(task.work.function, Command):
            return Named()
        if task.work not in self._of_functions:
            self._of_functions[task.work] = strings.of_function(task.bundle.without_arguments or task.bundle)
        of_function = self._of_functions[task.work]
        of_call = strings.in_pickle(parcels.plain(task.call))
        search = Search()
        inside = search.of_call(of_call, (), endings_among(of_function)) + search.of_function(of_function)
        certain = search.of_call(of_call, (), set())
        certain += search.of_function(filter(strings.looks_like_path, of_function))
        inside_paths = tuple(named.path for named in inside if not named.is_behind_link)
        elsewhere = _files_outside(of_call | of_function, on_volunteers)
        outside = tuple(path for path in elsewhere if path not in inside_paths)
        words = frozenset("/".join(of_call | of_function).split("/"))
        written = task.writes.elsewhere if task.writes else ()
        return Named(inside_paths, tuple(named.path for named in certain), outside, words, written)


def _files_outside(named: Iterable[str], on_volunteers: bool) -> Iterator[Path]:
    """Yield the user's files that these strings name with "..", or by an absolute path `on_volunteers`."""
    for string in sorted(named):
        is_absolute = string.startswith("~/") or os.path.isabs(string)  # noqa: PTH117
        if string.startswith("..") or (is_absolute and on_volunteers):
            path = Path(string).expanduser()
            if _is_users_file(path):
                yield path


def mentioned_in(paths: Iterable[Path]) -> list[Path]:
    """Return the existing files whose names are in these files, as an index has those of its parts."""
    files = [path for path in paths if path.is_file()]
    mentioned: list[Path] = []
    for file in files[:_MAX_SEARCHED_FILES]:
        with file.open("rb") as stream:
            names = _FILE_NAME.findall(stream.read(_SEARCHED_BYTES))
        for name in map(os.fsdecode, names[:_MAX_MENTIONS]):
            mentioned += filter(_is_users_file, [file.parent / name, Path(name)])
    return [path for path in mentioned if path.absolute() not in files]


def in_home(names: Iterable[str], listed: list[Path], words: frozenset[str]) -> list[Path]:
    """Return what to send for the paths that a task has missed in its home, such as a model.

    Args:
        names: Those paths, without "~/".
        listed: The paths that the task gets already.
        words: Named.words.
    """
    paths = list(dict.fromkeys(filter(None, (_to_send_for(name, words) for name in names))))
    # A library that looks for one model also misses its own small files beside all of them.
    wider = {parent for path in (*paths, *listed) for parent in path.parents}
    return [path for path in paths if path not in wider]


def places_in_home(name: str) -> list[Path]:
    """Return the paths that a name in a volunteer's home may stand for."""
    parts = PurePosixPath(name).parts
    if ".." in parts or "\\" in name or PurePosixPath(name).is_absolute() or not parts:
        return []
    return [Path.home().joinpath(base, *parts) for base in _BASES]


def is_of_library(path: Path, words: frozenset[str]) -> bool:
    """Return whether a file is in a library's own folder in the home.

    Args:
        path: As a task has looked for it; a relative one is in the program's folder.
        words: Named.words.
    """
    in_home = name_in_home(path) if path.is_absolute() else None
    folders = PurePosixPath(in_home or "").parts[:-1]
    if any(folders[: len(cache)] == cache for cache in _CACHES):
        return True
    # If the program names the folder, the file is the program's own.
    return bool(folders) and folders[0].startswith(".") and folders[-1] not in words


def _to_send_for(name: str, words: frozenset[str]) -> Path | None:
    for path in places_in_home(name):
        depth = _depth_of_folder(path.relative_to(Path.home()).parts, words)
        if depth and path.exists() and not _may_be_secret(path):
            return _part_to_send(path, depth)
    return None


def _may_be_secret(path: Path) -> bool:
    file = path / "any_file" if path.is_dir() else path
    return private_files.is_secret(file.as_posix(), b"") or secret_rules.is_login(file.name)


def _depth_of_folder(parts: tuple[str, ...], words: frozenset[str]) -> int:
    """Return how many parts of a path in the home name the widest folder to suggest; 0 for none."""
    for cache in _CACHES:
        if parts[: len(cache)] == cache:
            return len(cache) + 1 if len(parts) > len(cache) else 0
    if not parts or not parts[0].startswith("."):  # the user's own folders may hold anything else
        return len(parts)
    if parts[0] == ".config":  # other programs keep their passwords there
        return 2 if words.intersection(parts[1:2]) else 0
    is_of_library = parts[0][1:].isidentifier() and is_owned_by(parts[0][1:], Owner.INSTALLED)  # as .astropy
    return 1 if is_of_library or parts[0] in words else 0


def _part_to_send(path: Path, depth: int) -> Path:
    """Return the smallest part of a library's folder that has this path and some data: not all its models."""
    library_folder = Path.home().joinpath(*path.relative_to(Path.home()).parts[:depth])
    while path != library_folder and not _has_data(path):
        path = path.parent
    return path


def _has_data(path: Path) -> bool:
    files: Iterable[Path] = path.rglob("*") if path.is_dir() else [path]
    total = 0
    for count, file in enumerate(files):
        total += file.lstat().st_size  # a link's target is elsewhere, and the library may need that place
        if total >= _LEAST_MODEL or count > _MAX_COUNTED:
            return True
    return False


def _is_users_file(path: Path) -> bool:
    return os.path.isfile(path) and not is_of_system(path)  # noqa: PTH113


def is_of_system(path: Path) -> bool:
    """Return whether a path is one of the operating system or of Python."""
    return path.as_posix().startswith(_SYSTEM_FOLDERS) or path.is_relative_to(sys.prefix)
