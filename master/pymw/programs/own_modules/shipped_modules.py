"""Decides which of a function's modules are sent with it, and which must exist at the worker.

    import geometry                # the user's geometry.py, which imports shapes.py and numpy
    def area(radius):
        return geometry.circle(radius).area
    master.submit(area, 2)

The user's own modules do not exist on volunteers' computers: they are sent, with everything that they may
import. An installed package belongs to a Python: it is required if the function cannot be loaded without it.
The standard library is part of every Python. If anything else is missing, an error appears where it is used.
"""

from __future__ import annotations

import pkgutil
import sys
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import lru_cache
from importlib.machinery import ModuleSpec
from os import PathLike, fspath
from pathlib import Path
from types import ModuleType

from pymw_packager.wasi.facts import PACKAGES as WASI_PACKAGES

from pymw.errors import FunctionError
from pymw.programs.own_modules import module_files, module_origin, source_imports
from pymw.programs.own_modules.module_origin import Origin, Owner, top_of
from pymw.programs.own_modules.named_modules import FoundModule
from pymw.programs.own_modules.source_imports import Import
from pymw.programs.own_modules.sources import Sources

# Extension modules of the standard library that some builds of Python lack, by the modules that need them.
_OPTIONAL_EXTENSIONS = {
    "bz2": "_bz2",
    "ctypes": "_ctypes",
    "curses": "_curses",
    "lzma": "_lzma",
    "readline": "readline",
    "sqlite3": "_sqlite3",
    "ssl": "_ssl",
    "tkinter": "_tkinter",
}


def imports_of(name: str, spec: ModuleSpec | None = None) -> tuple[Import, ...]:
    """Return the imports of a module, found by its name unless a spec is given; empty without source."""
    spec = spec or module_origin.spec_of(name)
    if spec is None:
        return ()
    source = module_files.source_of(name, spec)
    if not source or b"import" not in source:
        return ()
    is_package = spec.submodule_search_locations is not None
    package = name if is_package else name.rpartition(".")[0]
    return source_imports.of_text(source, package)


def always_imported(name: str, is_followed: Callable[[str], bool]) -> Iterator[str]:
    """Yield a module, and the modules that every import of it loads.

    Only the source of modules for which `is_followed` is true is searched for further imports.
    """
    waiting = deque(module_origin.prefixes(name))
    seen = set(waiting)
    while waiting:
        module = waiting.popleft()
        yield module
        if not is_followed(module):
            continue
        for statement in imports_of(module):
            if not statement.certain:
                continue
            for loaded in (*module_origin.prefixes(statement.module), *statement.taken()):
                if loaded not in seen:
                    seen.add(loaded)
                    waiting.append(loaded)


@lru_cache(maxsize=1000)
def needs_compiled(name: str) -> bool:
    """Return whether importing a module of an installed package needs the package's extension modules.

    Many packages, such as PyYAML, have those only for speed: they import them under `try`.
    """
    package = top_of(name)
    if not module_origin.is_compiled(package):
        return False

    def is_in_package(module: str) -> bool:
        return top_of(module) == package

    for module in filter(is_in_package, always_imported(name, is_in_package)):
        spec = module_origin.spec_of(module)
        if spec and module_origin.is_extension(spec) and module_files.source_of(module, spec) is None:
            return True
    return False


class Modules:
    """Collects the modules that a function needs.

    Attributes:
        shipped: The files to send: bytes by path relative to the task's folder.
        required: The installed packages that the volunteer's Python must have.
        followed: The sent modules whose own imports have been followed, and whether each is always imported.
            A package is sent as a whole, but not all of it is imported.
        compiled: Extension modules of the standard library that may be imported, but that some Pythons lack.
        asked: The paths in the task's folder of the modules that the user has named, with all their data.
        sources: Where the user's files among `shipped` were read.
    """

    def __init__(self, sends_installed: bool = False) -> None:
        """With `sends_installed`, send installed packages too, if they work without compiled parts."""
        self.shipped: dict[str, bytes] = {}
        self.required: set[str] = set()
        self.followed: dict[str, bool] = {}
        self.compiled: set[str] = set()
        self.asked: set[str] = set()
        self.sources = Sources()
        self._sends_installed = sends_installed
        self._user_paths: dict[str, Path] = {}  # of the modules that the user has named by their paths
        self._shipped_packages: set[str] = set()
        self._paths_by_lower_case: dict[str, str] = {}

    def add(self, module: str | PathLike[str] | ModuleType) -> str:
        """Add an entry of the option `modules`: a name, a path or a module. Return the module's name.

        Raises FunctionError if the module does not exist.
        """
        if isinstance(module, ModuleType):
            module = module.__name__
        path = Path(fspath(module))
        if isinstance(module, str) and path.suffix != ".py" and len(path.parts) == 1:
            name = self._add_by_name(module)
        else:
            name = self._add_by_path(path.resolve())
        if not isinstance(module, FoundModule):
            self.asked.add(name.replace(".", "/"))
        return name

    def _add_by_name(self, name: str) -> str:
        origin = module_origin.origin_of(name)
        if origin is None or (origin.spec is not None and module_origin.spec_of(name) is None):
            raise FunctionError(f"no module named {name}: give its path, or install it")
        if origin.owner in (Owner.PYTHON, Owner.INSTALLED) and not self._is_sent(name, origin):
            self.required.add(name)  # the user named it explicitly to be sure that it exists
        self.need([name])
        return name

    def _add_by_path(self, path: Path) -> str:
        if path.is_dir() and not (path / "__init__.py").exists():
            raise FunctionError(f"the directory {path} is not a package: it has no __init__.py")
        if not path.exists():
            raise FunctionError(f"the module {path} cannot be read: the file does not exist")
        self._user_paths[path.stem] = path
        self.need([path.stem])
        return path.stem

    def need(self, names: Iterable[str]) -> None:
        """Add modules that are imported when the function is loaded, and what they import."""
        self.find(map(Import, names))

    def find(self, imports: Iterable[Import]) -> None:
        """Add the modules that these imports load, and what they import. Missing modules are skipped."""
        waiting = list(imports)
        while waiting:
            statement = waiting.pop()
            waiting += self._include(statement.module, statement.certain)
            if statement.module in self.followed:
                for submodule in self._submodules_in(statement):
                    waiting += self._include(submodule.module, submodule.certain)

    def _submodules_in(self, statement: Import) -> Iterator[Import]:
        """Yield the modules that `from package import ...` loads; its other names are attributes."""
        for name in statement.taken():
            if module_origin.spec_of(name, self._user_paths):
                yield Import(name, certain=statement.certain)
        if "*" in statement.names:
            folders = module_origin.locations(statement.module, self._user_paths)
            for module in pkgutil.iter_modules(folders):
                yield Import(f"{statement.module}.{module.name}", certain=False)

    def _include(self, name: str, certain: bool) -> list[Import]:
        """Send, require or skip one module; return the imports that must be followed for it."""
        if self._is_followed(name, certain):
            return []
        origin = module_origin.origin_of(name, self._user_paths)
        if origin is None:
            return []
        if not self._is_sent(name, origin):
            self._expect_at_worker(name, origin, certain)
            return []
        if origin.spec is not None and origin.base not in self._shipped_packages:
            self._shipped_packages.add(origin.base)
            is_users = origin.owner is Owner.USER
            sources = self.sources if is_users else Sources()  # installed files stay, and are many
            self._ship(module_files.files_of(origin.base, origin.spec, is_users, sources))
        return self._follow(name, certain)

    def _is_followed(self, name: str, certain: bool) -> bool:
        """Return whether a module is done. One that turns out to be certain is followed a second time."""
        if name not in self.followed:
            return False
        return self.followed[name] or not certain

    def _is_sent(self, name: str, origin: Origin) -> bool:
        if origin.owner is Owner.INSTALLED and self._sends_installed:
            return top_of(name) not in WASI_PACKAGES and not needs_compiled(name)
        return origin.owner is Owner.USER

    def _expect_at_worker(self, name: str, origin: Origin, certain: bool) -> None:
        if origin.owner is Owner.PYTHON and top_of(name) in _OPTIONAL_EXTENSIONS:
            self.compiled.add(_OPTIONAL_EXTENSIONS[top_of(name)])
        elif origin.owner is Owner.INSTALLED and certain and origin.base.isascii():
            self.required.add(origin.base)

    def _follow(self, name: str, certain: bool) -> list[Import]:
        """Return the imports of a module and of the packages around it, unless they were returned before."""
        imports: list[Import] = []
        for module in module_origin.prefixes(name):
            if self._is_followed(module, certain):
                continue
            self.followed[module] = certain
            spec = module_origin.spec_of(module, self._user_paths)
            if spec:
                imports += imports_of(module, spec)
        if certain:
            return imports
        return [statement._replace(certain=False) for statement in imports]

    def _ship(self, files: Mapping[str, bytes]) -> None:
        """Send files, but not two whose names differ only in case: Windows and macOS would have one."""
        for path, data in files.items():
            first_spelling = self._paths_by_lower_case.setdefault(path.lower(), path)
            if path == first_spelling:
                self.shipped[path] = data


def needed(name: str) -> str | None:
    """Return what must be sent or required so that this module can be imported; None if nothing.

    A user's module returns its own name; an installed one that of the whole package ("numpy" of
    "numpy.linalg").
    """
    if name in sys.modules:
        return _needed_for_loaded(name)
    return _needed_for(name)


def _needed_for(name: str) -> str | None:
    origin = module_origin.origin_of(name)
    if origin is None or origin.owner in (Owner.PYTHON, Owner.MASTER):
        return None
    return origin.base if origin.owner is Owner.INSTALLED else name


# A module's location does not change after its import.
_needed_for_loaded = lru_cache(maxsize=4096)(_needed_for)


def can_travel(name: str) -> bool:
    """Return whether a module is the user's own, and has a file to send."""
    return module_origin.is_owned_by(name, Owner.USER) and module_origin.spec_of(name) is not None
