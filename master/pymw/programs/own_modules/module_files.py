"""Reads the files of a user's module or package, to send them.

    # models/__init__.py
    TABLE = (Path(__file__).parent / "table.csv").read_text()
    def load(name):
        return importlib.import_module(name, "models")

A package may read data files and import modules by computed names, so its whole folder is bundled.
files/package_data.py says which of its data files stay on this computer.
"""

from __future__ import annotations

import os
import sys
import zipfile
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from importlib.machinery import EXTENSION_SUFFIXES, SOURCE_SUFFIXES, ModuleSpec, all_suffixes
from pathlib import Path
from typing import NamedTuple
from zipimport import zipimporter

from pymw_worker.errors import FormatError
from pymw_worker.formats import member_names

from pymw.programs.own_modules import imported
from pymw.programs.own_modules.module_origin import is_extension
from pymw.programs.own_modules.sources import Sources

MAX_DATA = 1 << 26  # bytes of all data files of a package


class _File(NamedTuple):
    """A file to send: its path in the task's folder, and its contents or the path to read them from."""

    name: str
    source: Path | bytes


def files_of(name: str, spec: ModuleSpec, with_compiled: bool, sources: Sources) -> dict[str, bytes]:
    """Return the files of a module by their paths in the task's folder: a.b is a/b.py or a/b/__init__.py.

    A namespace package has no files. Files that cannot be read, or whose names cannot be sent, are skipped:
    importing them fails in the task. So are all data files of a package if they exceed MAX_DATA.
    `sources` gets all that is read.
    """
    contents: dict[str, bytes] = {}
    for file in _list_files(name, spec, with_compiled, sources):
        if file.name in contents or not _is_valid_name(file.name):
            continue
        if isinstance(file.source, bytes):
            contents[file.name] = file.source
            continue
        sources.add(file.source)
        with suppress(OSError):
            contents[file.name] = imported.read(file.source)
    return contents


def source_of(name: str, spec: ModuleSpec) -> bytes | None:
    """Return the source text of a module; None if there is none to read."""
    if spec.origin is None or not spec.has_location or isinstance(spec.loader, zipimporter):
        return _source_from_loader(name, spec)
    path = Path(spec.origin)
    if is_extension(spec):  # mypyc leaves the text beside it
        path = path.with_name(path.name.partition(".")[0] + ".py")
    elif _is_module_file(path.name) and not path.name.endswith(tuple(SOURCE_SUFFIXES)):
        return None  # only bytecode
    try:
        return imported.read(path)
    except OSError:
        return None


def _list_files(name: str, spec: ModuleSpec, with_compiled: bool, sources: Sources) -> Iterable[_File]:
    stem = name.replace(".", "/")
    folders = spec.submodule_search_locations
    if isinstance(spec.loader, zipimporter):
        sources.add(spec.loader.archive)
        return _files_in_archive(stem, spec, spec.loader)
    if spec.origin is None or not spec.has_location:
        source = _source_from_loader(name, spec)
        if source is None:
            return []
        suffix = ".py" if folders is None else "/__init__.py"
        return [_File(stem + suffix, source)]
    if folders is None:
        return [_File(stem + _suffix(spec.origin), Path(spec.origin))]
    return _files_in_package(stem, folders, with_compiled, sources)


def _files_in_package(
    stem: str, folders: Iterable[str], with_compiled: bool, sources: Sources
) -> Iterator[_File]:
    files = [(Path(folder), path) for folder in folders for path in _walk(Path(folder), sources)]
    if not with_compiled:
        files = [(folder, path) for folder, path in files if path.suffix not in (".so", ".pyd")]
    with_data = not _has_too_much_data(path for _, path in files)
    for folder, path in files:
        name = f"{stem}/{path.relative_to(folder).as_posix()}"
        if (with_data or _is_module_file(path.name)) and not _hides_imported_source(name):
            yield _File(name, path)


def _hides_imported_source(path: str) -> bool:
    """Return whether a file was compiled after the program had imported that module from its source."""
    if not path.endswith(tuple(EXTENSION_SUFFIXES)):
        return False
    name = path.removesuffix(_suffix(path)).removesuffix("/__init__").replace("/", ".")
    origin = getattr(getattr(sys.modules.get(name), "__spec__", None), "origin", None)
    return str(origin).endswith(f"{Path(path).name.partition('.')[0]}.py")


def _walk(top: Path, sources: Sources) -> Iterator[Path]:
    """Yield all files below a folder, except hidden ones, Python's caches and virtual environments."""
    visited = set()  # links may form a circle
    for folder, subfolders, names in os.walk(top, followlinks=True):
        real_folder = os.path.realpath(folder)
        if real_folder in visited or "pyvenv.cfg" in names:
            subfolders.clear()
            continue
        visited.add(real_folder)
        sources.add(folder)
        visible = [name for name in subfolders if not name.startswith(".") and name != "__pycache__"]
        subfolders[:] = sorted(visible)
        for name in sorted(names):
            # Python 2 leaves a.pyc beside a.py.
            is_leftover = name.endswith(".pyc") and name.removesuffix("c") in names
            path = Path(folder, name)
            if not name.startswith(".") and not is_leftover and path.is_file():
                yield path


def _has_too_much_data(paths: Iterable[Path]) -> bool:
    size = 0
    for path in paths:
        if _is_module_file(path.name):
            continue
        with suppress(OSError):
            size += path.stat().st_size
        if size > MAX_DATA:
            return True
    return False


def _is_module_file(name: str) -> bool:
    return name.endswith(tuple(all_suffixes()))


def _files_in_archive(stem: str, spec: ModuleSpec, loader: zipimporter) -> Iterator[_File]:
    """Yield the files of a module in a zip file on sys.path."""
    origin = Path(spec.origin or "").relative_to(loader.archive)
    with zipfile.ZipFile(loader.archive) as archive:
        if spec.submodule_search_locations is None:
            yield _File(stem + _suffix(origin.name), archive.read(origin.as_posix()))
            return
        folder = origin.parent.as_posix() + "/"
        for member in archive.namelist():
            if member.startswith(folder) and not member.endswith("/") and "__pycache__/" not in member:
                yield _File(f"{stem}/{member.removeprefix(folder)}", archive.read(member))


def _source_from_loader(name: str, spec: ModuleSpec) -> bytes | None:
    """Return the source text that a module's loader offers, if any: a namespace package has none."""
    get_source = getattr(spec.loader, "get_source", None)
    if get_source is None:
        return None
    try:
        source: str | None = get_source(name)
    except ImportError:
        return None
    return source.encode() if source else None


def _suffix(file: str) -> str:
    """Return the suffix of a module's file; an imported script may have none."""
    suffixes = [suffix for suffix in all_suffixes() if file.endswith(suffix)]
    return max(suffixes, key=len, default=".py")


@lru_cache(maxsize=1 << 16)
def _is_valid_name(path: str) -> bool:
    """Return whether every volunteer's system can have a file with this name."""
    try:
        member_names.check([path], "the module")
    except FormatError:
        return False
    return True
