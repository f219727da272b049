"""Decides which of a function's modules are sent with it, and which must exist at the worker.

The user's own modules do not exist on volunteers' computers: they are sent, with everything that they may
import. An installed package belongs to a Python: it is required if the function cannot be loaded without it.
The standard library is part of every Python. If anything else is missing, an error appears where it is used.
"""

from __future__ import annotations

import pkgutil
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import lru_cache
from importlib.machinery import ModuleSpec
from os import PathLike, fspath
from pathlib import Path
from types import ModuleType

from pymw_packager.wasi.facts import PACKAGES

from pymw.errors import FunctionError
from pymw.programs.own_modules import module_files, module_origin, source_imports
from pymw.programs.own_modules.module_origin import Origin, Owner
from pymw.programs.own_modules.source_imports import Import

# Compiled parts of the standard library that some builds of Python lack, by the modules that need them.
_COMPILED = {
    "bz2": "_bz2",
    "ctypes": "_ctypes",
    "curses": "_curses",
    "lzma": "_lzma",
    "readline": "readline",
    "sqlite3": "_sqlite3",
    "ssl": "_ssl",
    "tkinter": "_tkinter",
}
_answers: dict[str, tuple[ModuleSpec | None, bool]] = {}  # cached results of is_of_master


def imports_of(name: str, spec: ModuleSpec | None = None) -> tuple[Import, ...]:
    """Return the imports of a module, found by its name unless a spec is given; empty without source."""
    spec = spec or module_origin.spec_of(name)
    source = spec and module_files.source_of(name, spec)
    if spec is None or not source or b"import" not in source:
        return ()
    package = name if spec.submodule_search_locations is not None else name.rpartition(".")[0]
    return source_imports.of_text(source, package)


def always_imported(name: str, is_followed: Callable[[str], bool]) -> Iterator[str]:
    """Yield a module, and all that each import of it imports through the modules that are followed."""
    found = dict.fromkeys(module_origin.prefixes(name))
    remaining = list(found)
    for module in remaining:  # the list grows meanwhile
        yield module
        for one in imports_of(module) if is_followed(module) else ():
            names = (*module_origin.prefixes(one.module), *one.taken()) if one.certain else ()
            remaining += [other for other in names if other not in found]
            found.update(dict.fromkeys(names))


@lru_cache(maxsize=1000)
def needs_compiled(name: str) -> bool:
    """Return whether importing a module of an installed package needs the package's compiled parts.

    Many packages, such as PyYAML, have such parts only for speed: they import them under `try`.
    """
    base = module_origin.top_of(name)

    def is_inside(module: str) -> bool:
        return module_origin.top_of(module) == base

    return module_origin.is_compiled(base) and any(
        module_origin.is_extension(spec) and module_files.source_of(module, spec) is None
        for module in filter(is_inside, always_imported(name, is_inside))
        if (spec := module_origin.spec_of(module))
    )


class Modules:
    """The modules that a function needs.

    Attributes:
        shipped: bytes by path relative to the task's folder.
        required: names that the volunteer's Python must have.
        followed: names of the user's modules whose own imports have been followed, and whether they are
            always imported. A package is sent as a whole, but not all of it is imported.
        compiled: parts of the standard library that may be imported, but that some Pythons lack.
    """

    def __init__(self, sends_installed: bool = False) -> None:
        """With `sends_installed`, send installed packages too, if they work without compiled parts."""
        self._sends_installed = sends_installed
        self.shipped: dict[str, bytes] = {}
        self.required: set[str] = set()
        self.followed: dict[str, bool] = {}
        self.compiled: set[str] = set()
        self._given: dict[str, Path] = {}
        self._sent: set[str] = set()
        self._folded: dict[str, str] = {}  # paths as compared by the least exact file system

    def add(self, module: str | PathLike[str] | ModuleType) -> str:
        """Add a module given by name, by the path of its file or folder, or as an object; return its name.

        Raises FunctionError if the module does not exist.
        """
        if isinstance(module, ModuleType):
            module = module.__name__
        path = Path(fspath(module))
        if isinstance(module, str) and path.suffix != ".py" and len(path.parts) == 1:
            origin = module_origin.origin_of(module)
            if origin is None or (origin.spec is not None and module_origin.spec_of(module) is None):
                raise FunctionError(f"no module named {module}: give its path, or install it")
            if origin.owner in (Owner.PYTHON, Owner.INSTALLED) and not self._is_sent(module, origin):
                self.required.add(module)  # the user named it explicitly to be sure that it exists
            self.need([module])
            return module
        path = path.resolve()
        if path.is_dir() and not (path / "__init__.py").exists():
            raise FunctionError(f"the folder {path} is not a package: it has no __init__.py")
        if not path.exists():
            raise FunctionError(f"the module {path} cannot be read: the file does not exist")
        self._given[path.stem] = path
        self.need([path.stem])
        return path.stem

    def need(self, names: Iterable[str]) -> None:
        """Add modules that are imported when the function is loaded, and what they import."""
        self.find(map(Import, names))

    def find(self, wanted: Iterable[Import]) -> None:
        """Add the modules that imports load, and their imports. Missing modules are skipped."""
        remaining = list(wanted)
        while remaining:
            imported = remaining.pop()
            remaining += self._settle(imported.module, imported.certain)
            if imported.module not in self.followed:
                continue
            for name in imported.taken():
                if module_origin.spec_of(name, self._given):  # a module, not an attribute
                    remaining += self._settle(name, imported.certain)
            if "*" in imported.names:
                for module in pkgutil.iter_modules(module_origin.locations(imported.module, self._given)):
                    remaining += self._settle(f"{imported.module}.{module.name}", False)

    def _settle(self, name: str, certain: bool) -> Iterable[Import]:
        """Send, require or skip one module; return the imports that must be followed for it."""
        if self.followed.get(name, -1) >= certain:
            return []
        origin = module_origin.origin_of(name, self._given)
        if origin is None:
            return []
        if origin.owner is Owner.PYTHON and (part := _COMPILED.get(module_origin.top_of(name))):
            self.compiled.add(part)
        if not self._is_sent(name, origin):
            if origin.owner is Owner.INSTALLED and certain and origin.base.isascii():
                self.required.add(origin.base)
            return []
        if origin.spec is not None and origin.base not in self._sent:
            self._sent.add(origin.base)
            self._ship(module_files.files_of(origin.base, origin.spec, origin.owner is Owner.USER))
        imports: list[Import] = []
        for prefix in module_origin.prefixes(name):
            if self.followed.get(prefix, -1) < certain:
                self.followed[prefix] = certain
                spec = module_origin.spec_of(prefix, self._given)
                imports += imports_of(prefix, spec) if spec else ()
        return imports if certain else [imported._replace(certain=False) for imported in imports]

    def _is_sent(self, name: str, origin: Origin) -> bool:
        if origin.owner is Owner.INSTALLED and self._sends_installed:
            return module_origin.top_of(name) not in PACKAGES and not needs_compiled(name)
        return origin.owner is Owner.USER

    def _ship(self, files: Mapping[str, bytes]) -> None:
        """Send files, but not two whose names are equal on many volunteers' computers."""
        for path, data in files.items():
            if self._folded.setdefault(path.lower(), path) == path:
                self.shipped[path] = data


def needed(name: str) -> str | None:
    """Return what must be sent or required so that this module can be imported; None if nothing.

    A user's module returns its own name; an installed one that of the whole package ("numpy" of
    "numpy.linalg").
    """
    return _needed_of_loaded(name) if name in sys.modules else _needed(name)


def _needed(name: str) -> str | None:
    origin = module_origin.origin_of(name)
    if origin is None or origin.owner in (Owner.PYTHON, Owner.MASTER):
        return None
    return origin.base if origin.owner is Owner.INSTALLED else name


_needed_of_loaded = lru_cache(maxsize=4096)(_needed)  # a module's location does not change after its import


def can_travel(name: str) -> bool:
    """Return whether a module is the user's own, and has a file to send."""
    return module_origin.is_owned_by(name, Owner.USER) and module_origin.spec_of(name) is not None


def is_of_master(name: str) -> bool:
    """Return whether importing this user's module imports PyMW, so that volunteers cannot import it.

    It is a part of the program that runs on this computer, like __main__, and its definitions are sent by
    value.
    """
    if (answer := _known_answer(name)) is not None or module_origin.is_of_pymw(name):
        return bool(answer)
    seen = []
    for module in always_imported(name, lambda one: _known_answer(one) is None and can_travel(one)):
        if _known_answer(module) or module_origin.is_of_pymw(module):
            _answers[name] = _loaded_spec(name), True
            return True
        seen.append(module)
    _answers.update((module, (_loaded_spec(module), False)) for module in seen)
    return False


def _known_answer(name: str) -> bool | None:
    """Return the cached result of is_of_master, unless the module has been imported again since."""
    spec, answer = _answers.get(name, (None, None))
    return answer if spec is _loaded_spec(name) else None


def _loaded_spec(name: str) -> ModuleSpec | None:
    return getattr(sys.modules.get(name), "__spec__", None)
