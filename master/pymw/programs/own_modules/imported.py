"""The program's own modules as they were when it imported them.

A worker imports the text that the program has imported, even if the file was edited since. That gives it the
module's functions and classes. Everything else is a variable, whose value the program sends.
"""

from __future__ import annotations

import ast
import os
import sys
from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from types import FunctionType, ModuleType
from typing import Any

from pymw.programs import syntax
from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.own_modules.own_files import may_be_own

_sources: dict[str, bytes] = {}  # by path
_imported: dict[str, Imported] = {}  # by name


class Imported:
    """The state of a module and its definitions after its import, or at `import pymw` if that came later.

    Attributes:
        root: The folder that has the module, or its outermost package.
    """

    def __init__(self, module: ModuleType, path: str, source: bytes) -> None:
        self.spec = module.__spec__  # a reload makes a new one
        self.source = source if path.endswith(".py") else b""
        depth = module.__name__.count(".") + 1 + Path(path).name.startswith("__init__.")
        self.root = path.rsplit(os.sep, depth)[0]
        self._ids: dict[int, dict[str, int]] = {}  # by id of each of these: of its values, by name
        self._code: dict[int, tuple[Any, Any]] = {}  # by id: keeps them alive; data may be large
        self._note(module, module.__name__)

    def _note(self, owner: Any, home: str) -> None:
        values = vars(owner).copy()
        self._ids[id(owner)] = {name: id(value) for name, value in values.items()}
        for value in values.values():
            # Not isinstance: a proxy would load the object that it represents.
            is_class = issubclass(type(value), type) and value.__module__ == home
            if is_class or is_code(value):
                self._code[id(value)] = value, value.__code__ if type(value) is FunctionType else None
            if (is_class or type(value) is FunctionType) and id(value) not in self._ids:
                self._note(value, home)

    def names(self, owner: Any) -> list[str]:
        """Return the names that the module, or one of its classes or functions, had."""
        return list(self._ids.get(id(owner), ()))

    def had(self, owner: Any, name: str, value: Any) -> bool:
        """Return whether the module or one of its classes had this same object under a name."""
        return self._ids.get(id(owner), {}).get(name) == id(value)

    def makes(self, value: Any) -> bool:
        """Return whether each import of the module makes this function or class."""
        if id(value) not in self._code:
            return False
        code = self._code[id(value)][1]  # IPython's %autoreload replaces it
        return code is None or (code is value.__code__ and value.__qualname__ not in self._conditional)

    @cached_property
    def _conditional(self) -> set[str]:
        """Return the functions that are defined under `if` or the like: a worker's import may differ."""
        blocks: list[Any] = syntax.parse_or_empty(self.source).body
        found = set()
        blocks = [one for one in blocks if not isinstance(one, ast.FunctionDef | ast.ClassDef)]
        for block in blocks:  # the list grows meanwhile
            if isinstance(block, ast.FunctionDef):
                found.add(block.name)
            elif not isinstance(block, ast.ClassDef | ast.expr):
                blocks += ast.iter_child_nodes(block)
        return found


def is_code(value: Any) -> bool:
    """Return whether it is a function, or what Python or a library makes of one, such as a property."""
    kind = type(value)
    if issubclass(kind, type | ModuleType):
        return False
    with suppress(AttributeError, TypeError):
        if hasattr(kind, "__get__") or "__wrapped__" in object.__getattribute__(value, "__dict__"):
            return not is_own(kind.__module__)
    return False


def own_modules() -> Iterator[tuple[str, ModuleType]]:
    """Yield the program's loaded modules that have a file, with their names."""
    for name, module in sys.modules.copy().items():
        # Not getattr: what libraries put there to import others later may raise anything.
        file = vars(module).get("__file__") if isinstance(module, ModuleType) else None
        if isinstance(file, str) and may_be_own(name, file) and is_own(name):
            yield name, module


def of(name: str) -> Imported | None:
    """Return how a loaded module of the program was imported; None for other modules."""
    module = sys.modules.get(name)
    spec = vars(module).get("__spec__") if isinstance(module, ModuleType) else None
    known, path = _imported.get(name), getattr(spec, "origin", None)
    if known is not None and known.spec is spec:
        return known
    if module is None or name == "__main__" or not isinstance(path, str) or not is_own(name):
        return None
    source = None
    with suppress(OSError):  # it is in a zip file
        source = Path(path).read_bytes()
    keep(module, path, source)
    return _imported.get(name)


def keep(module: ModuleType, path: str, source: bytes | None) -> None:
    """Save the state of a module that has just been imported from this file."""
    if is_own(module.__name__):
        if source is not None and path.endswith(".py"):
            _sources[path] = source
        _imported[module.__name__] = Imported(module, path, source or b"")


def read(path: Path) -> bytes:
    """Return the bytes of a file; for a module, those that the program imported. Raises OSError."""
    source = _sources.get(str(path))
    return path.read_bytes() if source is None else source
