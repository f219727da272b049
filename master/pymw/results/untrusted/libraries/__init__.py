"""What is known of libraries whose objects are more than their attributes.

Most classes need no description: their instances are data, and are built without a line of the library being
run. A description is a module that is found by the library's name, here or among the entry points of the
group "pymw.values". docs/contributors/threats.md lists its tables; accounting.py runs their functions.

The functions get whatever a stranger sends. They must check it, and may only arrange data: no evaluation of
text, no files, no imports, and no more time and memory than their arguments take.
"""

from __future__ import annotations

import operator
import sys
from collections.abc import Callable
from functools import lru_cache
from importlib import import_module
from importlib.metadata import EntryPoint, entry_points
from pkgutil import iter_modules
from types import MappingProxyType
from typing import Any, NamedTuple

GROUP = "pymw.values"
_OWN = frozenset(module.name for module in iter_modules(__path__))

# Modules whose names do not begin with their library's: the workers' forms, and one of scikit-learn 1.7.
_LIBRARY_OF = {
    "pymw_worker.frames": "polars",
    "pymw_worker.molecules": "rdkit",
    "pymw_worker.zones": "dateutil",
    "_loss": "sklearn",
}

_TOOLS = ("conftest", "distutils", "f2py", "testing", "tests")  # parts of libraries that no value is of
_RENAMED = ("numpy.core",)  # of which nothing is left but warnings

Function = Callable[..., Any]

# Not by the attributes, for which a metaclass may have its own code.
bases_of: Callable[[type], tuple[type, ...]] = type.__dict__["__mro__"].__get__
_module_of: Callable[[type], Any] = type.__dict__["__module__"].__get__
_qualname_of: Callable[[type], str] = type.__dict__["__qualname__"].__get__


def rebuilds(*parts: str | int) -> Callable[[Function], Function]:
    """Mark the parts, by name or position, that a description's function makes anew or converts."""

    def mark(function: Function) -> Function:
        vars(function)["rebuilt"] = parts
        return function

    return mark


@lru_cache(maxsize=1)
def of_packages() -> dict[str, EntryPoint]:
    """Return the descriptions that installed packages bring, by library."""
    return {entry.name: entry for entry in entry_points(group=GROUP)}


class _Loaded(NamedTuple):
    """The description of a library, or None; and the reason if it exists but cannot be imported."""

    description: Any
    problem: str = ""


@lru_cache(maxsize=1024)
def _load(library: str) -> _Loaded:
    if library in sys.stdlib_module_names:
        library = "python"
    try:
        if library in _OWN:
            return _Loaded(import_module(f"{__name__}.{library}"))
        return _Loaded(of_packages()[library].load() if library in of_packages() else None)
    except Exception as error:  # a release of the library may lack what its description uses
        is_installed = not (isinstance(error, ModuleNotFoundError) and error.name == library)
        return _Loaded(None, f"{type(error).__name__}: {error}" if is_installed else "")


def _description(library: str) -> Any:
    """Import the description of a library; None if it has none, is not installed, or that fails."""
    return _load(library).description


def problem(name: str) -> str:
    """Return a sentence if a class or function is of a library whose description cannot be loaded; or ""."""
    library = _library_of(name.rpartition(".")[0] or name)
    if not (reason := _load(library).problem):
        return ""
    return f"PyMW's description of {library} cannot be loaded ({reason}): install or upgrade what it needs"


def _library_of(module: str) -> str:
    return _LIBRARY_OF.get(module) or module.partition(".")[0]


def _of(library: str, table: str) -> Any:
    return getattr(_description(library), table, MappingProxyType({}))


def prepare() -> None:
    """Read and import what every pickle may need, so that a stranger's bytes do not cause it."""
    of_packages()
    for library in ("sys", "numpy"):
        _description(library)


def import_described(module: str) -> None:
    """Import a described library if a module of it is missing."""
    library = module.partition(".")[0]
    if module not in sys.modules and library not in sys.stdlib_module_names and _description(library):
        import_part(module)


def import_part(module: str) -> None:
    """Import a library, and the public part of it that has a module; never the module that a pickle names."""
    parts = module.split(".")[:2]
    for length in range(1, len(parts) + 1):
        part, whole = parts[length - 1], ".".join(parts[:length])
        if part.startswith("_") or part in _TOOLS or whole in _RENAMED:
            return
        try:
            import_module(whole)
        except ImportError:
            return


def call(key: tuple[str, str]) -> Function | None:
    """Return what builds the value of a call of this module and name."""
    builder: Function | None = _of(_library_of(key[0]), "CALLS").get(".".join(key))
    return builder


def value(key: tuple[str, str]) -> Any:
    """Return the class or function that may itself be in a value by this name, or None."""
    return _of(key[0].partition(".")[0], "VALUES").get(".".join(key).rstrip("."))


def new(cls: type) -> Function | None:
    """Return what makes instances of a class with arguments."""
    return _by_class(cls, "NEW")


def state(cls: type) -> Function | None:
    """Return what completes instances of a class."""
    return _by_class(cls, "STATES")


def cost(name: str, *args: Any) -> int:
    """Return the bytes that a call of this function takes, or the state of an instance of this class."""
    cost_rule = _of(name.partition(".")[0], "COSTS").get(name, 0)
    return max(operator.index(cost_rule(*args) if callable(cost_rule) else cost_rule), 0)


def is_unique(base: type) -> bool:
    """Return whether a class's hashes differ for each instance."""
    return name_of(base) in _of(_top_of(base), "UNIQUE")


@lru_cache(maxsize=4096)
def _by_class(cls: type, table: str) -> Function | None:
    for base in bases_of(cls):
        if function := _of(_top_of(base), table).get(name_of(base)):
            return function  # type: ignore[no-any-return]
    return None


def is_data(base: type) -> bool:
    """Return whether a class's own methods do no harm."""
    return any(name_of(base) in _of(_top_of(base), table) for table in ("DATA", "NEW", "STATES"))


def is_kind_of_data(cls: type) -> bool:
    """Return whether it is such a class, or its library has made it of one."""
    return any(is_data(base) and _top_of(base) == _top_of(cls) for base in bases_of(cls))


def _top_of(cls: type) -> str:
    module = _module_of(cls)
    return module.partition(".")[0] if type(module) is str else ""  # it may have none


def name_of(cls: type) -> str:
    """Return the full name of a class."""
    return f"{_module_of(cls)}.{_qualname_of(cls)}"
