"""Finds what libraries have loaded by themselves, although no metadata says so: joblib takes lz4, if it can.

There are two traces. A library that imports such a module at its start keeps it in a variable. One that
imports it later, perhaps by a computed name, is seen by the master's import hook, which calls `note`.
"""

import sys
from collections.abc import Iterator, Set
from types import BuiltinFunctionType, FrameType, FunctionType, ModuleType

_importer_of: dict[str, str] = {}  # both are top-level names


def note(module: str, frame: FrameType | None) -> None:
    """Record which package is importing a top-level module: the first caller that is not Python's own."""
    while frame is not None:
        importer = str(frame.f_globals.get("__name__")).partition(".")[0]
        if importer not in sys.stdlib_module_names:
            _importer_of[module] = importer
            return
        frame = frame.f_back


def loaded_by(packages: Set[str]) -> set[str]:
    """Return the top-level names of the loaded modules that these top-level packages have imported."""
    names = {module for module, importer in _importer_of.copy().items() if importer in packages}
    for name, module in sys.modules.copy().items():
        if name.partition(".")[0] in packages and issubclass(type(module), ModuleType):
            names.update(home.partition(".")[0] for home in _homes(module) if type(home) is str)
    return names & sys.modules.keys()


def _homes(module: ModuleType) -> Iterator[object]:
    """Yield the names of the modules that a module's modules, functions and classes are from."""
    for value in _variables(module).values():
        kind = type(value)  # not isinstance, which asks proxies
        if issubclass(kind, ModuleType):
            yield _variables(value).get("__name__")
        elif kind in (FunctionType, BuiltinFunctionType, type):
            yield getattr(value, "__module__", None)


def _variables(module: object) -> dict[str, object]:
    """Return a module's variables; `vars` would make a lazy module load."""
    return dict(object.__getattribute__(module, "__dict__"))
