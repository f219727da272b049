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
from typing import Any

paths: set[str] = set()  # without links


class _Noting:
    """Stands for the function `open` of a module."""

    def __init__(self, module: Any, name: str) -> None:
        self.module, self.name = module, name
        self.original = getattr(module, name)

    def __call__(self, *args: Any, **kwargs: Any) -> Any:
        stream = self.original(*args, **kwargs)
        if noting.depth and isinstance(stream.name, str | bytes | os.PathLike) and stream.readable():
            paths.add(os.path.realpath(os.fsdecode(stream.name)))
        return stream

    def __getattr__(self, name: str) -> Any:
        return getattr(self.original, name)

    def __reduce__(self) -> Any:  # a module may have kept it, as by `from io import open`
        return getattr, (self.module, self.name)


class _Imports:
    """The context in which such a module is executed. Imports nest, and several threads may import."""

    def __init__(self) -> None:
        self.depth = 0
        self._lock = _thread.RLock()
        self._replaced: list[_Noting] = []

    def __enter__(self) -> None:
        with self._lock:
            self.depth += 1
            if self.depth == 1:
                self._replaced = [_Noting(module, "open") for module in (builtins, io) if _is_plain(module)]
                for ours in self._replaced:
                    setattr(ours.module, ours.name, ours)

    def __exit__(self, *error: object) -> None:
        with self._lock:
            self.depth -= 1
            for ours in () if self.depth else self._replaced:
                if getattr(ours.module, ours.name) is ours:
                    setattr(ours.module, ours.name, ours.original)


def _is_plain(module: Any) -> bool:
    """Return whether a module has Python's own `open`, and not a mock, which may return anything."""
    return module.open is sys.modules["_io"].open


noting = _Imports()
