"""The user's modules in a process that runs many functions: each function imports the modules sent with it.

The program may have edited and reloaded a module between two functions. So a process may have several
versions of a module, of which one at a time is in sys.modules; versions are never mixed.
"""

from __future__ import annotations

import linecache
import sys
import tempfile
import weakref
from collections.abc import Iterable, Mapping, Sequence
from importlib.machinery import EXTENSION_SUFFIXES, ModuleSpec, PathFinder, SourceFileLoader
from importlib.util import spec_from_file_location
from pathlib import Path
from types import ModuleType
from typing import Any

from pymw_worker.formats.bundle import MODULES, Bundle

_sets: list[weakref.ref[UserModules]] = []
_current: list[UserModules] = []  # the one whose modules are in sys.modules
_SUFFIXES = [*EXTENSION_SUFFIXES, ".py"]  # in the order in which `import` tries them


class UserModules:
    """Modules that were sent with one or more functions, in one version each."""

    def __init__(self) -> None:
        self._digests: dict[str, str] = {}  # by path in the bundles
        self._sources: dict[str, bytes] = {}  # by module
        self._paths: dict[str, str] = {}  # in the bundles, by module
        self._files: dict[str, Path] = {}  # where a module's file is, or was when it was sent
        self._folders: dict[str, list[str]] = {}  # of packages, by module
        self._loaded: dict[str, ModuleType] = {}  # while others are in sys.modules
        self._covered: dict[str, ModuleType] = {}  # other modules of the same names, while ours are there
        self._tops: set[str] = set()

    def takes(self, members: Mapping[str, Any]) -> bool:
        """Return whether it has no other version of any of these files, nor of their packages."""
        for path in members:
            package, _, name = path.rpartition("/")
            was_namespace = package.replace("/", ".") in self._folders and path not in self._digests
            if name == "__init__.py" and was_namespace:
                return False
        # The program may have compiled a module since, or gone back to its source.
        if any(self._paths.get(name, path) != path for name, path in _paths_by_module(members).items()):
            return False
        return all(
            self._digests.get(path, member.digest) == member.digest for path, member in members.items()
        )

    def add(self, bundle: Bundle, members: Mapping[str, Any], scratch: str) -> None:
        """Add the modules of a bundle; unpack those that this computer lacks into a scratch folder."""
        new = {path: member for path, member in members.items() if path not in self._digests}
        if not new:
            return
        unpacked: Path | None = None
        modules = {path: name for name, path in _paths_by_module(members).items()}
        for top in sorted({_top(path) for path in new}):
            members_of_top = {path: member for path, member in members.items() if _top(path) == top}
            root = _root(top, members_of_top, bundle)
            if root is None:
                if unpacked is None:
                    unpacked = Path(tempfile.mkdtemp(prefix="modules-", dir=scratch))
                    bundle.unpack(str(unpacked), MODULES)
                root = unpacked
            for path, member in members_of_top.items():
                self._digests[path] = member.digest
                self._add_folders(path, root)
                if path in modules:
                    self._add_module(modules[path], path, root, bundle)
            # The others stay in sys.modules, because a task may be using them in another thread.
            if _current == [self] and top not in self._tops:
                self._covered.update(_take({top}))
            self._tops.add(top)

    def _add_folders(self, path: str, root: Path) -> None:
        parts = path.split("/")
        for depth in range(1, len(parts)):
            folder = str(root.joinpath(*parts[:depth]))
            folders = self._folders.setdefault(".".join(parts[:depth]), [])
            if folder not in folders:
                folders.append(folder)

    def _add_module(self, name: str, path: str, root: Path, bundle: Bundle) -> None:
        self._paths[name] = path
        self._files[name] = root / path
        if path.endswith(".py"):
            self._sources[name] = bundle.module(path)

    def put_in(self) -> None:
        """Put these modules into sys.modules, and make `import` find them first."""
        self._covered = _take(self._tops)
        sys.modules.update(self._loaded)
        sys.meta_path.insert(0, self)

    def take_out(self) -> None:
        """Restore sys.modules and `import`."""
        sys.meta_path.remove(self)
        self._loaded = _take(self._tops)
        sys.modules.update(self._covered)

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Find a module, as a finder on sys.meta_path."""
        folders = self._folders.get(name)
        file = self._files.get(name)
        if file is not None:
            source = self._sources.get(name)  # a compiled module has none
            loader = None if source is None or _reads(file, source) else _AsSent(name, str(file), source)
            locations = folders if file.name.startswith("__init__.") else None
            return spec_from_file_location(name, file, loader=loader, submodule_search_locations=locations)
        if folders is None:
            return None
        spec = PathFinder.find_spec(name, path)  # other parts of a namespace package
        locations = list(spec.submodule_search_locations or ()) if spec is not None else []
        spec = ModuleSpec(name, None, is_package=True)
        spec.submodule_search_locations = locations + [
            folder for folder in folders if folder not in locations
        ]
        return spec


class _AsSent(SourceFileLoader):
    """Loads a module from the sent text, because its file has changed since."""

    def __init__(self, name: str, path: str, source: bytes) -> None:
        super().__init__(name, path)
        self._source = source

    def get_data(self, path: str) -> bytes:
        """Return the text instead of the file's."""
        if path != self.path:
            return super().get_data(path)
        lines = self._source.decode("utf-8", "replace").splitlines(keepends=True)
        linecache.cache[path] = (len(self._source), None, lines, path)  # so that tracebacks show them
        return self._source

    def path_stats(self, path: str) -> Mapping[str, float]:
        """Raise an error, so that bytecode of another text is not used."""
        raise OSError


def of(bundle: Bundle, scratch: str) -> UserModules:
    """Return the UserModules for a bundle, which other functions may share."""
    members = bundle.modules()
    _sets[:] = [reference for reference in _sets if reference() is not None]
    for reference in reversed(_sets):
        user_modules = reference()
        if user_modules is not None and user_modules.takes(members):
            user_modules.add(bundle, members, scratch)
            return user_modules
    new_modules = UserModules()
    _sets.append(weakref.ref(new_modules))
    new_modules.add(bundle, members, scratch)
    return new_modules


def enter(modules: UserModules | None) -> None:
    """Make these modules the current ones of the process; None for none."""
    if _current == [modules] or (modules is None and not _current):
        return
    if _current:
        _current.pop().take_out()
    if modules is not None:
        modules.put_in()
        _current.append(modules)


def _take(tops: set[str]) -> dict[str, ModuleType]:
    """Remove these packages and their modules from sys.modules, and return them."""
    names = [name for name in sys.modules.copy() if name.partition(".")[0] in tops]
    return {name: sys.modules.pop(name) for name in names}


def _paths_by_module(paths: Iterable[str]) -> dict[str, str]:
    """Return the file that `import` takes for each module: a package first, and then a compiled file."""
    candidates = []
    for path in paths:
        folder, _, file = path.rpartition("/")
        stem, dot, suffix = file.partition(".")
        if dot + suffix in _SUFFIXES:
            is_package = stem == "__init__" and bool(folder)
            name = folder if is_package else path.removesuffix(dot + suffix)
            candidates.append((not is_package, _SUFFIXES.index(dot + suffix), name.replace("/", "."), path))
    return {name: path for _, _, name, path in sorted(candidates, reverse=True)}


def _top(path: str) -> str:
    """Return the package or module of a file, to take it out of sys.modules.

    A compiled module outside of packages keeps its suffix, and so stays: many cannot be imported twice.
    """
    return path.partition("/")[0].removesuffix(".py")


def _root(top: str, members: Mapping[str, Any], bundle: Bundle) -> Path | None:
    """Return the folder of these files in the program, if it is on this computer, otherwise None.

    Modules may look for their data beside their file.
    """
    spec = PathFinder.find_spec(top.partition(".")[0])
    if spec is None:
        return None
    locations = list(spec.submodule_search_locations or ())
    if not locations and spec.origin is not None:
        locations = [spec.origin]
    for root in {Path(location).parent for location in locations}:
        if all(_is_there(root, path, member.size, bundle) for path, member in members.items()):
            return root
    return None


def _is_there(root: Path, path: str, size: int, bundle: Bundle) -> bool:
    """Return whether the file exists: a source that may have been edited, or another one of this size."""
    file = root / path
    if path.endswith(tuple(EXTENSION_SUFFIXES)):  # compiling it again often gives the same size
        return _reads(file, bundle.module(path))
    try:
        return file.is_file() and (file.suffix == ".py" or file.stat().st_size == size)
    except OSError:
        return False


def _reads(file: Path, source: bytes) -> bool:
    """Return whether a file contains these bytes."""
    try:
        return file.read_bytes() == source
    except OSError:
        return False
