"""Finds modules that exist only in this program: their contents are sent by value, like those of __main__."""

from __future__ import annotations

import inspect
import sys
from types import ModuleType
from typing import Any

from pymw.programs.own_modules import module_origin
from pymw.programs.own_modules.shipped_modules import is_of_master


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
    if spec is not None:
        parent = name.rpartition(".")[0]
        if not parent or not spec.has_location or hasattr(sys.modules.get(parent), "__path__"):
            return False
        return not module_origin.locations(parent)
    # Cython creates modules with nothing but a name; classes written in C cannot be sent by value.
    return "__builtins__" in vars(module) and module_origin.spec_of(name) is None


def make_main_findable() -> None:
    """Make attributes of the calling program available in __main__, if that is another program's module.

    Before Python 3.12, `python -m cProfile program.py` runs the program in a separate namespace and leaves
    itself in sys.modules["__main__"], and so does `-m trace`. But pickle looks for classes there.
    """
    main = sys.modules["__main__"]
    frame = inspect.currentframe()
    program: dict[str, Any] | None = None
    while frame is not None:
        if frame.f_globals.get("__name__") == "__main__" and frame.f_globals is not vars(main):
            program = frame.f_globals
        frame = frame.f_back
    if program is None or "__getattr__" in vars(main):
        return
    names = program

    def find(name: str) -> Any:
        try:
            return names[name]
        except KeyError:
            raise AttributeError(f"module '__main__' has no attribute {name!r}") from None

    vars(main)["__getattr__"] = find
