"""Detects when the program imports or reloads its own modules, so that their state can be saved.

This begins with `import pymw`, and costs almost nothing without such modules.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from functools import partial
from importlib.machinery import ModuleSpec, SourceFileLoader
from types import ModuleType
from typing import TYPE_CHECKING

from pymw_packager.layers import importers

from pymw.programs.own_modules.own_files import may_be_own

if TYPE_CHECKING:
    from importlib.abc import Loader  # loads much that `import pymw` does not need

_awaited: dict[str, Callable[[ModuleType], object]] = {}  # called when the module is imported


def begin() -> None:
    """Watch all imports from now on, and inspect the modules that are already imported."""
    if Finder in sys.meta_path and Finder.sees_own:
        return
    Finder.sees_own = True
    if Finder in sys.meta_path:
        sys.meta_path.remove(Finder)
    sys.meta_path.insert(0, Finder)
    for name, module in sys.modules.copy().items():
        path = getattr(getattr(module, "__spec__", None), "origin", None)
        if isinstance(path, str) and path.endswith(".py") and may_be_own(name, path):
            from pymw.programs.own_modules import imported  # noqa: PLC0415

            imported.of(name)


def end() -> None:
    """Stop watching the program's modules: this is a worker process."""
    Finder.sees_own = False


def when_imported(name: str, call: Callable[[ModuleType], object]) -> None:
    """Call a function with a library's module as soon as the program has imported it."""
    if name in sys.modules:
        call(sys.modules[name])
    else:
        _awaited[name] = call


class Finder:
    """Wraps the loaders of the program's modules, which the other finders find, to save their state."""

    sees_own = True

    @staticmethod
    def find_spec(
        name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Find a module, as a finder on sys.meta_path."""
        if not (Finder.sees_own or name in _awaited):
            return None
        if path is None and name not in sys.modules:
            importers.note(name, sys._getframe(1))
        for finder in sys.meta_path[sys.meta_path.index(Finder) + 1 :]:
            find = getattr(finder, "find_spec", None)
            spec: ModuleSpec | None = find(name, path, target) if find else None
            if spec is not None:
                loader = spec.loader
                if name in _awaited and loader is not None:
                    loader.exec_module = partial(_execute_awaited, loader)  # type: ignore[method-assign]
                elif type(loader) is SourceFileLoader and may_be_own(name, loader.path):
                    loader.exec_module = partial(_execute, loader)  # type: ignore[method-assign]
                return spec
        return None


def _execute_awaited(loader: Loader, module: ModuleType) -> None:
    vars(loader).pop("exec_module", None)
    loader.exec_module(module)
    _awaited.pop(module.__name__)(module)


def _execute(loader: SourceFileLoader, module: ModuleType) -> None:
    """Execute a module like its loader does, and save its state."""
    vars(loader).pop("exec_module", None)
    try:
        source = loader.get_data(loader.path)
    except OSError:  # the loader reports the error
        source = None
    loader.exec_module(module)
    if source is not None:
        from pymw.programs.own_modules import imported  # noqa: PLC0415

        imported.keep(module, str(loader.path), source)


# Python removes its own import machinery from tracebacks, which it recognizes by these names.
_execute.__code__ = _execute.__code__.replace(
    co_filename="<frozen importlib._bootstrap>", co_name="_call_with_frames_removed"
)
