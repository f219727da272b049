"""Notices when the program imports or reloads its own modules, so that imported.py can take a snapshot.

    import pymw
    import model                   # the snapshot is taken here
    model.step = faster_step
    master.submit(model.run)

Only the snapshot shows that `step` is not the function that a worker's import defines. The hook begins with
`import pymw`, and costs almost nothing without such modules: this file imports little.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from functools import partial
from importlib.machinery import ModuleSpec, SourceFileLoader
from types import ModuleType
from typing import TYPE_CHECKING

from pymw_packager.layers import importers

from pymw.programs.own_modules import import_precisions, read_by_import, replaced
from pymw.programs.own_modules.own_files import is_installed_library, may_be_own

if TYPE_CHECKING:
    from importlib.abc import Loader  # loads much that `import pymw` does not need

Callback = Callable[[ModuleType], object]


class Finder:
    """A finder on sys.meta_path that lets the others find a module, and then wraps its loader.

    Attributes:
        takes_snapshots: Whether it watches the program's own modules. In a worker process it does not.
        callbacks: What to call when a library is imported, by the name of its module.
    """

    def __init__(self) -> None:
        self.takes_snapshots = True
        self.callbacks: dict[str, Callback] = {}

    def find_spec(
        self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Return the spec that the finders after this one find."""
        if not (self.takes_snapshots or name in self.callbacks):
            return None
        if path is None and name not in sys.modules:
            importers.note(name, sys._getframe(1))
            import_precisions.note(name)
        later_finders = sys.meta_path[sys.meta_path.index(self) + 1 :]
        for other in later_finders:
            if not hasattr(other, "find_spec"):
                continue
            spec = other.find_spec(name, path, target)
            if spec is not None:
                if name not in sys.modules and is_installed_library(name, spec.origin or ""):
                    replaced.note(name, str(spec.origin))
                self._wrap(name, spec.loader)
                return spec
        return None

    def _wrap(self, name: str, loader: Loader | None) -> None:
        if name in self.callbacks and loader is not None:
            loader.exec_module = partial(self._execute_and_call_back, loader)  # type: ignore[method-assign]
        elif type(loader) is SourceFileLoader and may_be_own(name, loader.path):
            loader.exec_module = partial(_execute_and_take_snapshot, loader)  # type: ignore[method-assign]

    def _execute_and_call_back(self, loader: Loader, module: ModuleType) -> None:
        _unwrap(loader)
        loader.exec_module(module)
        # It may be another module: those of a zip file share their loader, and a search need not import.
        callback = self.callbacks.pop(module.__name__, None)
        if callback is not None:
            callback(module)


finder = Finder()


def begin() -> None:
    """Watch all imports from now on, and take snapshots of the modules that are already imported."""
    if finder in sys.meta_path:
        if finder.takes_snapshots:
            return
        sys.meta_path.remove(finder)
    finder.takes_snapshots = True
    sys.meta_path.insert(0, finder)
    import_precisions.begin()
    for name, module in sys.modules.copy().items():
        spec = getattr(module, "__spec__", None)
        path = getattr(spec, "origin", None)
        if isinstance(path, str) and is_installed_library(name, path):
            replaced.note(name, path, is_late=True)
        elif isinstance(path, str) and path.endswith(".py") and may_be_own(name, path):
            from pymw.programs.own_modules import imported  # noqa: PLC0415

            imported.of(name)


def end() -> None:
    """Stop watching the program's modules: this is a worker process."""
    finder.takes_snapshots = False


def when_imported(name: str, callback: Callback) -> None:
    """Call a function with a library's module as soon as the program has imported it."""
    if name in sys.modules:
        callback(sys.modules[name])
    else:
        finder.callbacks[name] = callback


def _unwrap(loader: Loader) -> None:
    vars(loader).pop("exec_module", None)


def _execute_and_take_snapshot(loader: SourceFileLoader, module: ModuleType) -> None:
    _unwrap(loader)
    try:
        source = loader.get_data(loader.path)  # now: the file may be edited while the module runs
    except OSError:  # the loader reports the error
        source = None
    if module.__package__:
        name = module.__name__  # the module may change it
        read_by_import.begin(name)
        try:
            loader.exec_module(module)
        finally:
            read_by_import.end(name)
    else:
        loader.exec_module(module)
    if source is not None:
        from pymw.programs.own_modules import imported  # noqa: PLC0415

        imported.take_snapshot(module, str(loader.path), source)


# Python removes its own import machinery from tracebacks, which it recognizes by these names.
_execute_and_take_snapshot.__code__ = _execute_and_take_snapshot.__code__.replace(
    co_filename="<frozen importlib._bootstrap>", co_name="_call_with_frames_removed"
)
