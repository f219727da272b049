"""Finds the modules that no worker can import. Their functions and classes are pickled by value.

    # analysis.py, which the main program imports
    import pymw                    # volunteers don't have PyMW's master
    def score(x): return x * x
    def run(): return pymw.Master("boinc").submit(score, 3)

Pickled by reference, `score` would make a volunteer import analysis.py, and fail at its first line.
"""

from __future__ import annotations

import inspect
import sys
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any, NamedTuple

from pymw.programs.own_modules import module_origin
from pymw.programs.own_modules.shipped_modules import always_imported, can_travel


def is_by_value(name: str) -> bool:
    """Return whether a module is __main__, imports PyMW, or was created by the program itself."""
    return name == "__main__" or is_handmade(name) or is_of_master(name)


def is_handmade(name: str) -> bool:
    """Return whether a module cannot be imported, although Python code has run in it.

    The program created it without a file, or loaded a file under a name such as "tasks.py", which would mean
    the module `py` of a package `tasks`.
    """
    module = sys.modules.get(name)
    if not isinstance(module, ModuleType):
        return False
    spec = getattr(module, "__spec__", None)
    # What is written in C cannot be sent by value. Cython creates modules with nothing but a name, and
    # `math.integer` of Python 3.15 has no package.
    if "__builtins__" not in vars(module):
        return False
    if spec is None:
        return module_origin.spec_of(name) is None
    parent = name.rpartition(".")[0]
    if not parent or not spec.has_location:
        return False
    parent_is_package = hasattr(sys.modules.get(parent), "__path__") or module_origin.locations(parent)
    return not parent_is_package


class _Verdict(NamedTuple):
    """Whether a module imports PyMW, and its spec at that time: a reload makes a new spec."""

    spec: ModuleSpec | None
    imports_pymw: bool


class _ImportersOfPymw:
    """Finds out which of the user's modules import PyMW, directly or through others, and remembers it."""

    def __init__(self) -> None:
        self._verdicts: dict[str, _Verdict] = {}

    def includes(self, name: str) -> bool:
        verdict = self._recall(name)
        if verdict is not None:
            return verdict
        if module_origin.is_of_pymw(name):
            return False
        visited = []
        for module in always_imported(name, self._needs_search):
            if self._recall(module) or module_origin.is_of_pymw(module):
                self._remember(name, True)
                return True
            visited.append(module)
        for module in visited:
            self._remember(module, False)
        return False

    def _needs_search(self, name: str) -> bool:
        return self._recall(name) is None and can_travel(name)

    def _remember(self, name: str, imports_pymw: bool) -> None:
        self._verdicts[name] = _Verdict(_loaded_spec(name), imports_pymw)

    def _recall(self, name: str) -> bool | None:
        verdict = self._verdicts.get(name)
        if verdict is None or verdict.spec is not _loaded_spec(name):
            return None
        return verdict.imports_pymw


_importers_of_pymw = _ImportersOfPymw()


def is_of_master(name: str) -> bool:
    """Return whether importing this user's module imports PyMW, so that volunteers cannot import it."""
    return _importers_of_pymw.includes(name)


def _loaded_spec(name: str) -> ModuleSpec | None:
    return getattr(sys.modules.get(name), "__spec__", None)


def make_main_findable() -> None:
    """Make attributes of the calling program available in __main__, if that is another program's module.

    Before Python 3.12, `python -m cProfile program.py` runs the program in a separate namespace and leaves
    itself in sys.modules["__main__"], and so does `-m trace`. But pickle looks for classes there.
    """
    main = sys.modules["__main__"]
    program_globals = _globals_of_hidden_main(main)
    if program_globals is None or "__getattr__" in vars(main):
        return

    def find(name: str) -> Any:
        try:
            return program_globals[name]
        except KeyError:
            raise AttributeError(f"module '__main__' has no attribute {name!r}") from None

    vars(main)["__getattr__"] = find


def _globals_of_hidden_main(main: ModuleType) -> dict[str, Any] | None:
    """Return the globals of the outermost caller that is named __main__, but is not that module."""
    program_globals = None
    frame = inspect.currentframe()
    while frame is not None:
        if frame.f_globals.get("__name__") == "__main__" and frame.f_globals is not vars(main):
            program_globals = frame.f_globals
        frame = frame.f_back
    return program_globals
