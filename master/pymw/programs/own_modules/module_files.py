"""Reads the files of a user's module to send them. No other module reads their bytes."""

from __future__ import annotations

import os
import zipfile
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from importlib.machinery import SOURCE_SUFFIXES, ModuleSpec, all_suffixes
from pathlib import Path
from zipimport import zipimporter

from pymw_worker import member_names
from pymw_worker.errors import FormatError

from pymw.programs.own_modules import imported
from pymw.programs.own_modules.module_origin import is_extension


def files_of(name: str, spec: ModuleSpec, with_compiled: bool = True) -> dict[str, bytes]:
    """Return the files of a module by their paths in the task's folder: a.b is a/b.py or a/b/__init__.py.

    A package is its whole folder, because it may read data files and import modules by computed names; a
    namespace package has no files. Files that cannot be read, or whose names cannot be sent, are skipped:
    importing them fails in the task. So are all data files of a package if they exceed MAX_DATA.
    """
    target = name.replace(".", "/")
    folders = spec.submodule_search_locations
    sources: Iterator[tuple[str, Path]] | Iterator[tuple[str, bytes]]
    if isinstance(spec.loader, zipimporter):
        sources = _of_archive(target, spec, spec.loader)
    elif spec.origin is None or not spec.has_location:
        sources = _of_loader(target, name, spec)
    elif folders is None:
        sources = iter([(target + _suffix(spec.origin), Path(spec.origin))])
    else:
        files = [(inside, path) for folder in folders for inside, path in _of_folder(Path(folder))]
        if not with_compiled:
            files = [(inside, path) for inside, path in files if path.suffix not in (".so", ".pyd")]
        sources = ((f"{target}/{inside}", path) for inside, path in _without_much_data(files))
    contents: dict[str, bytes] = {}
    for path, source in sources:
        if path in contents or not _can_travel(path):
            continue
        try:
            contents[path] = source if isinstance(source, bytes) else imported.read(source)
        except OSError:
            continue
    return contents


def source_of(name: str, spec: ModuleSpec) -> bytes | None:
    """Return the source text of a module; None if there is none to read."""
    if spec.origin is not None and spec.has_location and not isinstance(spec.loader, zipimporter):
        path = Path(spec.origin)
        if is_extension(spec):  # mypyc leaves the text beside it
            path = path.with_name(path.name.partition(".")[0] + ".py")
        elif not spec.origin.endswith(tuple(SOURCE_SUFFIXES)) and spec.origin.endswith(tuple(all_suffixes())):
            return None
        try:
            return imported.read(path)
        except OSError:
            return None
    return next((source for _, source in _of_loader("", name, spec)), None)


def _of_folder(folder: Path) -> Iterator[tuple[str, Path]]:
    """Yield all files of a folder, except hidden ones, Python's caches and virtual environments."""
    seen = set()
    for current, folders, files in os.walk(folder, followlinks=True):
        real = os.path.realpath(current)
        if real in seen or "pyvenv.cfg" in files:
            folders.clear()
            continue
        seen.add(real)
        folders[:] = sorted(name for name in folders if name[0] != "." and name != "__pycache__")
        inside = Path(current).relative_to(folder)
        for name in sorted(files):
            path = Path(current, name)
            if name[0] != "." and _is_of_use(name, files) and path.is_file():
                yield (inside / name).as_posix(), path


MAX_DATA = 1 << 26  # bytes of all data files of a package


def _without_much_data(files: list[tuple[str, Path]]) -> list[tuple[str, Path]]:
    """Return the files of a package, or only its modules if its data files are too large."""
    suffixes = tuple(all_suffixes())
    data = [path for _, path in files if not path.name.endswith(suffixes)]
    size = 0
    for path in data:
        with suppress(OSError):
            size += path.stat().st_size
        if size > MAX_DATA:
            return [(inside, path) for inside, path in files if path.name.endswith(suffixes)]
    return files


def _is_of_use(name: str, siblings: list[str]) -> bool:
    """Return False for the compiled form of a file beside it, as left by Python 2."""
    return not name.endswith(".pyc") or name[:-1] not in siblings


def _of_archive(target: str, spec: ModuleSpec, loader: zipimporter) -> Iterator[tuple[str, bytes]]:
    """Yield the files of a module in a zip file on sys.path."""
    inside = Path(spec.origin or "").relative_to(loader.archive)
    with zipfile.ZipFile(loader.archive) as archive:
        if spec.submodule_search_locations is None:
            yield target + _suffix(inside.name), archive.read(inside.as_posix())
            return
        folder = inside.parent.as_posix() + "/"
        for member in archive.namelist():
            if member.startswith(folder) and not member.endswith("/") and "__pycache__/" not in member:
                yield f"{target}/{member.removeprefix(folder)}", archive.read(member)


def _of_loader(target: str, name: str, spec: ModuleSpec) -> Iterator[tuple[str, bytes]]:
    """Yield the source text of a module from another importer, if it offers one."""
    get_source = getattr(spec.loader, "get_source", None)
    try:
        source = get_source(name) if get_source else None
    except ImportError:
        return
    if source:  # a namespace package has none
        is_package = spec.submodule_search_locations is not None
        yield target + ("/__init__.py" if is_package else ".py"), source.encode()


def _suffix(file: str) -> str:
    """Return the suffix of a module's file; an imported script may have none."""
    suffixes = [suffix for suffix in all_suffixes() if file.endswith(suffix)]
    return max(suffixes, key=len, default=".py")


@lru_cache(maxsize=1 << 16)
def _can_travel(path: str) -> bool:
    try:
        member_names.check([path], "the module")
    except FormatError:
        return False
    return True
