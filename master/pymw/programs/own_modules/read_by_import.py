"""Notes the files that the program's own packages open while they are imported: workers import them, too.

    # lab/__init__.py
    TABLES = [(HERE / name).read_text() for name in (HERE / "index.txt").read_text().split()]

Python's `open` is replaced only during such an import. An audit hook could not be removed again, and would
slow down each `id()` of the program.
"""

from __future__ import annotations

import _thread
import builtins
import io
import os
import sys
from collections.abc import Iterable
from typing import Any

_paths: dict[str, set[str]] = {}  # without links, by the name of the module


class _Noting:
    """Stands for the function `open` of a module."""

    def __init__(self, module: Any, name: str) -> None:
        self.module, self.name = module, name
        self.original = getattr(module, name)

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        stream = self.original(*args, **kwargs)
        if _imports.running and isinstance(stream.name, str | bytes | os.PathLike) and stream.readable():
            path = os.path.realpath(os.fsdecode(stream.name))
            for module in _imports.running.copy():  # the outer imports need what the inner one reads
                _paths.setdefault(module, set()).add(path)
        return stream

    def __getattr__(self, name: str) -> Any:
        return getattr(self.original, name)

    def __reduce__(self) -> Any:  # a module may have kept it, as by `from io import open`
        return getattr, (self.module, self.name)


class _Imports:
    """The imports of such modules that have not ended. Imports nest, and several threads may import."""

    def __init__(self) -> None:
        self.running: list[str] = []  # the names of their modules
        self._lock = _thread.RLock()
        self._replaced: list[_Noting] = []

    def begin(self, name: str) -> None:
        """Note that a module is about to be executed."""
        with self._lock:
            self.running.append(name)
            if len(self.running) == 1:
                self._replaced = [_Noting(module, "open") for module in (builtins, io) if _is_plain(module)]
                for ours in self._replaced:
                    setattr(ours.module, ours.name, ours)

    def end(self, name: str) -> None:
        """Note that a module has been executed, or has raised."""
        with self._lock:
            self.running.remove(name)
            for ours in () if self.running else self._replaced:
                if getattr(ours.module, ours.name) is ours:
                    setattr(ours.module, ours.name, ours.original)


def paths_of(modules: Iterable[str]) -> set[str]:
    """Return the files that the imports of these modules have opened."""
    return set().union(*(_paths.get(name, ()) for name in modules))


def _is_plain(module: Any) -> bool:
    """Return whether a module has Python's own `open`, and not a mock, which may return anything."""
    return module.open is sys.modules["_io"].open


_imports = _Imports()
begin, end = _imports.begin, _imports.end
