"""Loads functions from code bundles, in a process that calls many functions."""

from __future__ import annotations

import atexit
import gc
import io
import multiprocessing
import os
import pickle
import shutil
import stat
import sys
import tempfile
import threading
from collections import OrderedDict
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from functools import cache, partial
from pathlib import Path
from types import FunctionType, ModuleType
from typing import Any, NamedTuple, NoReturn
from weakref import WeakValueDictionary

from pymw_worker import names, text
from pymw_worker.errors import FormatError, Unloadable
from pymw_worker.formats import bundle, container
from pymw_worker.supervisor import workspace
from pymw_worker.system import durable
from pymw_worker.task_process import function, large_files, library_settings, program_state
from pymw_worker.task_process.loading import Loader

from pymw.interfaces.pool import user_modules, variables
from pymw.interfaces.pool.variables import Owner

_KEPT = 200  # loaded functions that a process keeps
_KEPT_BYTES = 1 << 25  # of their bundles; the loaded objects take about the same again
ALWAYS_KEPT = 2  # regardless of their size: a program may call two functions in turn
_MAIN = ("__main__", "__mp_main__")  # multiprocessing has both for the same module
_moving = threading.RLock()  # held by the task that has changed the current folder
# Held to change sys.modules, and to load from it: some libraries run tasks in threads. Take `_moving` first.
_swapping = threading.RLock()

__all__ = [
    "ALWAYS_KEPT",
    "BundleFile",
    "Code",
    "Missing",
    "Source",
    "Unloadable",
    "leave",
    "load",
    "load_names",
]


class BundleFile(NamedTuple):
    """A code bundle in a file, which is only there while the process has a task of that bundle.

    Attributes:
        path: The file's absolute path.
        lean: The bundle without its spooled data files.
    """

    path: str
    lean: bytes


Source = bytes | BundleFile


class Missing(Exception):
    """The code bundle has not been sent to this process yet."""


class Code:
    """A loaded function. If it is portable, its values are written as by volunteers' workers."""

    def __init__(self, data: Source, digest: str, scratch: str | None) -> None:
        self.size = _size_of(data)
        whole, self._data = data if isinstance(data, BundleFile) else (data, data)
        self._digest = digest[:16]
        self._scratch = scratch
        self._bundle = bundle.read(whole)
        self.portable = self._bundle.form == bundle.SOURCE
        self._large = dict(zip(self._bundle.large(), _paths_of_large(whole), strict=True))
        self._has_files = self._bundle.has_files() or bool(self._large)
        self._folder: Path | None = None
        self._snapshot: set[tuple[str, int, int]] = set()
        self._call = b""  # the arguments, while the function runs
        self._is_written = False  # whether they are in the folder for multiprocessing
        self._main_folder: Path | None = None
        self._main = function.Main(self._write_main)
        self._loader = _Loader(self._main.__dict__)
        function.check(self._bundle)
        with _swapping:
            self._modules = _modules(self._bundle, scratch)
        with self.place(), _swapping, self:  # another thread may have entered its function meanwhile
            self.function = function.load_function(self._bundle, self._loader, self._main.__dict__)
        self._permanent = len(self.owners)
        self.handed_on = variables.HandedOn(self.owners if variables.process.hands_on else [])
        # Called with args and kwargs, it returns only here, not in processes that the function forks.
        self.call: Callable[..., Any] = partial(function.call, self.function)

    @property
    def owners(self) -> list[Owner]:
        """Return the functions and classes that were sent by value, and the functions' globals."""
        return self._loader.owners

    def put_settings(self) -> None:
        """Make the program's settings now, and not when the function is called."""
        if self._loader.state is not None:
            self._loader.state.settings.put_all()

    def place(self, own: Path | None = None) -> AbstractContextManager[None]:
        """Return a context in which the function finds its modules, its __main__ and its data files.

        Data files are in the current folder, unchanged: `own` if the task has one, otherwise one that it
        shares with others. Modules stay until another function is used.
        """
        return self if own is None and not self._has_files else self._in_folder(own)

    def __enter__(self) -> None:
        with _swapping:  # another thread may be halfway through entering it
            if sys.modules["__main__"] is not self._main:
                _in_place.enter(self._modules, self._main, self._loader)
        folder = variables.process.follows_folder and getattr(self._loader.state, "folder", None)
        if folder:  # Surroundings changes it back after the task
            try:  # noqa: SIM105  `suppress` is slow, and this runs for every task
                os.chdir(folder)
            except OSError:  # it was removed
                pass

    def __exit__(self, *error: object) -> None:
        self._call = b""

    @contextmanager
    def _in_folder(self, own: Path | None) -> Iterator[None]:
        """Run one task at a time: some libraries run several in threads, which share the current folder."""
        with _moving, self:
            folder = own or self._fresh_folder()
            if own is not None:
                self._fill(own)
            try:
                home = Path.cwd()
            except OSError:  # it was deleted; the master deletes the task's folders at any time, too
                home = Path(folder.anchor)
            large_files.protect(self._large.values())
            os.chdir(folder)
            try:
                yield
            finally:
                large_files.protect(())
                os.chdir(home)

    def arguments(self, call: bytes) -> tuple[tuple[Any, ...], dict[str, Any]]:
        """Load the arguments of a call. Raises Unloadable, MemoryError."""
        self._call = call
        del self.owners[self._permanent :]  # those of the last call's arguments
        self._is_written = False
        program_state.use(self._loader.state)
        try:
            args, kwargs = _PlainUnpickler(io.BytesIO(call)).load()
            return args, kwargs
        except Exception:
            pass  # the loader finds the program's names, replaces missing modules, and explains other errors
        args, kwargs = function.guarded("the arguments", self._loader.load_arguments, call)
        return args, kwargs

    def inputs(self) -> dict[str, Any]:
        """Return the manifest's entries of the files that were sent with the function, by path."""
        entries: dict[str, Any] = self._bundle.inputs()
        return entries

    def remove_files(self) -> None:
        """Remove the files that it has unpacked and written."""
        for folder in (self._folder, self._main_folder):
            if folder is not None:
                shutil.rmtree(folder, ignore_errors=True)
        self._folder = self._main_folder = None

    def _fresh_folder(self) -> Path:
        """Return the folder, unpacked again if the last task changed anything in it."""
        if self._folder is None or _snapshot(self._folder) != self._snapshot:
            if self._folder is not None:
                shutil.rmtree(self._folder, ignore_errors=True)
            self._folder = self._new_folder()
            self._fill(self._folder)
            self._snapshot = _snapshot(self._folder)
        return self._folder

    def _fill(self, folder: Path) -> None:
        """Put data files and modules into a folder; large ones as links."""
        self._bundle.unpack(str(folder))
        for name, path in self._large.items():
            workspace.place(path, str(folder), name)

    def _new_folder(self) -> Path:
        return Path(tempfile.mkdtemp(prefix=f"{self._digest}-", dir=_place(self._scratch)))

    def _write_main(self) -> str:
        """Write the data from which a new process of multiprocessing gets the same names."""
        if self._main_folder is None:
            folder = self._new_folder()
            (folder / "bundle").write_bytes(self._data)
            function.write_main(str(folder), __name__, str(folder))
            self._main_folder = folder
        if not self._is_written:
            new = self._main_folder / "arguments.new"
            new.write_bytes(self._call)
            # A process of the last call may be reading it.
            durable.rename(new, self._main_folder / "arguments")
            self._is_written = True
        return str(self._main_folder / names.MAIN)


class _PlainUnpickler(pickle.Unpickler):
    """Loads arguments of built-in types, which is much quicker than with a Loader. It runs no other code."""

    def find_class(self, module: str, name: str) -> NoReturn:
        raise pickle.UnpicklingError(f"the pickle names {module}.{name}")


class _Loader(Loader):
    """Knows what has variables, for those that belong to the process."""

    def __init__(self, main: dict[str, Any]) -> None:
        super().__init__(main)  # type: ignore[no-untyped-call]
        self.owners: list[Owner] = []

    def _globals(self, namespace: dict[str, Any]) -> dict[str, Any]:
        names: dict[str, Any] = super()._globals(namespace)  # type: ignore[no-untyped-call]
        if all(names is not known for _, known in self.owners):
            self.owners.append(((names.get("__name__", ""), ""), names))
        return names

    def _name_all(self) -> Any:
        for definition in self._definitions:
            if isinstance(definition, type | FunctionType) and "<" not in definition.__qualname__:
                self.owners.append(((definition.__module__, definition.__qualname__), definition))
        return super()._name_all()  # type: ignore[no-untyped-call]


def _size_of(data: Source) -> int:
    """Return the bytes of a bundle. Raises OSError."""
    return Path(data.path).stat().st_size if isinstance(data, BundleFile) else len(data)


def _paths_of_large(data: bytes | str) -> list[str]:
    """Return the paths of the data files beside a bundle (CodeBundle.local)."""
    paths = container.read(data, bundle.KIND).facts.get(bundle.PATHS, "")
    return paths.split("\n") if paths else []


class _ProgramInPlace:
    """Puts the modules of one function at a time into sys.modules."""

    def __init__(self) -> None:
        self._loader: Loader | None = None
        self._replaced: dict[str, Any] = {}  # the entries of sys.modules before the first function

    def enter(self, modules: user_modules.UserModules | None, main: ModuleType, loader: Loader) -> None:
        with _swapping:
            if not self._replaced:
                _allow_multiprocessing()
            self._leave_loader()
            # A task that runs in another thread may still import its modules.
            if modules is not None or threading.current_thread() is threading.main_thread():
                user_modules.enter(modules)
            for name in _MAIN:
                if name in sys.modules:
                    self._replaced.setdefault(name, sys.modules[name])
                    sys.modules[name] = main
            loader.enter()
            self._loader = loader

    def leave(self) -> None:
        with _swapping:
            self._leave_loader()
            library_settings.leave()
            user_modules.enter(None)
            sys.modules.update(self._replaced)

    def _leave_loader(self) -> None:
        loader, self._loader = self._loader, None
        if loader is not None:
            loader.leave()


_in_place = _ProgramInPlace()


class _LoadedFunctions:
    """The functions that this process keeps, by their bundles' digests; the least recently used is first."""

    def __init__(self) -> None:
        self.by_digest: OrderedDict[str, Code] = OrderedDict()
        self._lock = threading.RLock()
        self._loading: WeakValueDictionary[str, threading.RLock] = WeakValueDictionary()  # by digest
        self._dropped_bytes = 0  # since the last garbage collection

    def get(self, digest: str, data: Source | None, scratch: str | None) -> Code:
        """See `load`."""
        with self._lock:
            if digest in self.by_digest:
                self.by_digest.move_to_end(digest)
                return self.by_digest[digest]
            loading = self._loading.setdefault(digest, threading.RLock())
        # The threads of a Dask worker get their first tasks together. If each loaded the function, it would
        # undo the settings and variables of those that run already.
        with loading:
            return self.by_digest.get(digest) or self._load(digest, data, scratch)

    def _load(self, digest: str, data: Source | None, scratch: str | None) -> Code:
        if data is None:
            raise Missing(digest)
        try:
            with self._lock:
                self._make_room(_size_of(data))
            code = Code(data, digest, scratch)  # without the lock: it may wait for a task with files
        except (FormatError, OSError) as error:
            reason = text.reason(error)
            raise Unloadable(f"the function's code bundle cannot be used: {reason}") from error
        with self._lock:
            self.by_digest[digest] = code
        return code

    def _make_room(self, size: int) -> None:
        """Drop the least recently used functions."""
        kept = self.by_digest
        total = size + sum(code.size for code in kept.values())
        while len(kept) >= _KEPT or (total > _KEPT_BYTES and len(kept) >= ALWAYS_KEPT):
            dropped = kept.pop(next(iter(kept)))
            dropped.remove_files()
            total -= dropped.size
            self._dropped_bytes += dropped.size
        if self._dropped_bytes > _KEPT_BYTES // 4:
            self._dropped_bytes = 0
            gc.collect()  # a function and its globals refer to each other; Python counts objects, not bytes


_loaded = _LoadedFunctions()


def load(digest: str, data: Source | None, scratch: str | None = None) -> Code:
    """Return the function of a code bundle, which is loaded once in a process, and again if it was dropped.

    Args:
        digest: The bundle's digest.
        data: The bundle or its file; None if the process should know it.
        scratch: A folder for unpacking; None to create one.

    Raises:
        Missing: The process does not know it.
        Unloadable: It cannot be loaded.
    """
    return _loaded.get(digest, data, scratch)


def leave() -> None:
    """Restore sys.modules from before the first function: the process belongs to another library."""
    _in_place.leave()


def load_names(folder: str, namespace: dict[str, Any]) -> None:
    """Load a function into the __main__ of a process that multiprocessing started in a task."""
    code = bundle.read((Path(folder) / "bundle").read_bytes())
    user_modules.enter(_modules(code, folder))
    function.load_names_of(code, (Path(folder) / "arguments").read_bytes(), namespace)


def _allow_multiprocessing() -> None:
    """Let tasks start processes: loky's workers use loky's start method, which a child cannot find."""
    if multiprocessing.get_start_method(allow_none=True) not in multiprocessing.get_all_start_methods():
        multiprocessing.set_start_method(None, force=True)


def _modules(code: bundle.Bundle, scratch: str | None) -> user_modules.UserModules | None:
    return user_modules.of(code, _place(scratch)) if code.modules() else None


def _place(scratch: str | None) -> str:
    """Return a folder for unpacking; our own one is removed at the end of the process."""
    return _own_scratch() if scratch is None else scratch


@cache
def _own_scratch() -> str:
    from pymw_packager.temporary_folder import TemporaryFolder  # noqa: PLC0415  few processes need one

    folder = TemporaryFolder()
    atexit.register(folder.remove)
    return str(folder.path)


def _snapshot(folder: Path) -> set[tuple[str, int, int]]:
    """Return data that changes when something in the folder changes.

    This runs for each task, so it avoids pathlib.
    """
    files = set()
    folders = [str(folder)]
    while folders:
        # A task may have removed or locked a folder, whose files are then missing here.
        with suppress(OSError), os.scandir(folders.pop()) as entries:
            for entry in entries:
                status = os.lstat(entry.path)  # on Windows, the entry's own status may be out of date
                files.add((entry.path, status.st_size, status.st_mtime_ns))
                if stat.S_ISDIR(status.st_mode):
                    folders.append(entry.path)
    return files
