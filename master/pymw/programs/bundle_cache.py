"""Builds the code bundle of one function, and builds it again when the program has changed.

    for SCALE in (1, 2):
        for x in range(1000):
            master.submit(grow, x)

These 2,000 tasks need two bundles. Each `submit` checks whether the last one still matches the program.
A `map` checks only once (map_bundles.py).
"""

from __future__ import annotations

import inspect
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from pymw_packager.wasi.facts import PYTHON as WASI_PYTHON

from pymw.errors import FunctionError
from pymw.files import data_files
from pymw.programs import code_bundle
from pymw.programs.bundles import several_calls
from pymw.programs.bundles.several_calls import SeveralCalls
from pymw.programs.changes import check_cost
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.command import Command, is_file
from pymw.programs.graph.dependencies import NO_DEPENDENCIES, Dependencies, union
from pymw.programs.graph.program import PickleCache, name_of
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.graph.traversal import take_snapshot
from pymw.programs.notices import Workers
from pymw.programs.own_modules.sources import Sources
from pymw.programs.settings import values as setting_values
from pymw.programs.settings.values import Settings
from pymw.tasks.options import HERE, Options

MAX_VARIANTS = 16  # bundles that are kept for arguments whose classes the function itself does not reach
_MAX_COMBINED = 100  # classes and functions in a variant that grows: each step builds all of them again
_SMALL = 1 << 19  # bytes of a bundle
# The modules of locks, queues and the like. A program that submits one of their methods wants to share them.
_SHARED_BY_THREADS = {"_contextvars", "_queue", "_thread", "queue", "threading"}


class _Files(NamedTuple):
    """The program's current folder, and what changes with the function's data files."""

    folder: str | None
    stamps: object


@dataclass
class CachedBundle:
    """A bundle, and the state of the program from which it was built.

    Attributes:
        bundle: The bundle.
        snapshot: What the function reached; None for a command.
        settings: The settings of libraries.
        files: The data files.
        sources: The files of its modules, with the data of packages.
        size: The bundle's bytes before compression.
        with_more_modules: The same bundle with additional modules, by their names.
        is_quick_to_check: Whether its checks are not worth timing.
    """

    bundle: CodeBundle
    snapshot: Snapshot | None
    settings: Settings
    files: _Files
    sources: Sources
    size: int
    with_more_modules: dict[frozenset[str], CodeBundle] = field(default_factory=dict)
    is_quick_to_check: bool = field(default=False, init=False)

    @property
    def is_small(self) -> bool:
        """Whether it takes little time to check, and to build again."""
        return self.size <= _SMALL and not self.bundle.stored

    def matches_program(self, files_now: _Files) -> bool:
        """Return whether it is certain that nothing has changed since it was built."""
        if self.files != files_now or not self.sources.are_unchanged():
            return False
        for larger in list(self.with_more_modules.values()):
            if not larger.sources.are_unchanged():
                return False
        if self.snapshot is not None and not self.snapshot.watch.is_unchanged():
            return False
        program = self.bundle.program
        if program is None:  # source is sent without variables and settings
            return True
        return program.versions.are_latest() and setting_values.current() is self.settings

    def covers(self, dependencies: Dependencies) -> bool:
        """Return whether the bundle has all the functions and classes that some arguments need."""
        program = self.bundle.program
        return self.has_in_key(dependencies) and (program is None or program.names_all(dependencies))

    def has_in_key(self, dependencies: Dependencies) -> bool:
        """Return whether its key covers these functions and classes, even if their variables are withheld."""
        return self.snapshot is None or self.snapshot.covers(dependencies)

    def with_modules(self, modules: frozenset[str]) -> CodeBundle:
        """Return the bundle with the additional modules that some arguments need."""
        if not modules:
            return self.bundle
        if modules not in self.with_more_modules:
            self.with_more_modules[modules] = self.bundle.with_modules(modules)
        return self.with_more_modules[modules]


class BundleCache:
    """The bundles of one function: its own, and variants for arguments that need more of the program.

    Attributes:
        python: The workers' version of Python.
        is_source: Whether the bundles have the function's source instead of a pickle.
    """

    def __init__(
        self,
        function: Callable[..., Any],
        options: Options,
        workers: Workers,
        add_cost: Callable[[float, Snapshot], None] | None = None,
    ) -> None:
        """`add_cost` gets the seconds that each check and each new bundle have taken to read the program."""
        self.python = WASI_PYTHON if options.runtime else HERE
        self.is_source = options.portable or isinstance(function, Command)
        self._function = function
        self._options = options
        self._workers = workers.on_shared_disk if options.place else workers
        self._add_cost = add_cost
        self._first_pickles: PickleCache | None = None  # see MapBundles
        # Several threads may submit, so this is never changed in place.
        self._bundles: dict[Dependencies, CachedBundle] = {}

    @property
    def size(self) -> int:
        """Return approximately how many bytes the bundles keep in memory."""
        return sum(cached.size * (1 + len(cached.with_more_modules)) for cached in self._bundles.values())

    def last_built(self) -> CachedBundle:
        """Return the function's own bundle, which may be out of date. Raises FunctionError."""
        return self._bundles.get(NO_DEPENDENCIES) or self.current(NO_DEPENDENCIES)

    def current(self, dependencies: Dependencies) -> CachedBundle:
        """Return a bundle that matches the program, for arguments with these needs. Raises FunctionError."""
        previous = self._bundles.get(dependencies)
        if previous is not None and self._may_use(previous):
            return previous
        started = time.thread_time()
        cached = self._rebuild(dependencies, previous)
        self._keep(dependencies, cached)
        self._count_time(cached, started)
        return cached

    def matches_program(self) -> bool:
        """Return whether the last task would get the same bundle now. Raises FunctionError."""
        files = self._files_now()
        if any(cached.matches_program(files) for cached in self._bundles.values()):
            return True
        return self._is_current(next(reversed(self._bundles)))

    def _is_current(self, dependencies: Dependencies) -> bool:
        """Build a bundle again, because some programs always seem changed. Raises FunctionError."""
        anew = BundleCache(self._function, self._options, self._workers).current(dependencies)
        return anew.bundle.digest == self._bundles[dependencies].bundle.digest

    def covering(self, needed: Dependencies) -> tuple[CachedBundle, Dependencies]:
        """Return a current bundle for arguments with these needs, and the needs that it was built for.

        Calls with all pairs out of 30 classes would need 900 variants. So the newest one grows instead, for
        as long as the program does not change.
        """
        built_for, newest = next(reversed(self._bundles.items()), (NO_DEPENDENCIES, None))
        if newest and newest.is_small and self._may_combine(built_for, needed) and self._may_use(newest):
            if newest.covers(needed):
                return newest, built_for
            grown = union([built_for, needed])
            with suppress(FunctionError):  # the cause may be a class that this call does not need
                return self.current(grown), grown
        return self.current(needed), needed

    def _may_combine(self, first: Dependencies, second: Dependencies) -> bool:
        """Return whether one variant may serve two kinds of arguments."""
        if self._workers.is_stored:  # a task's key covers its bundle, and must not depend on earlier tasks
            return False
        if NO_DEPENDENCIES in (first, second):
            return False
        if len(first.definitions) + len(first.codes) > _MAX_COMBINED:
            return False
        # With a module as an argument, all its globals may be read, and so cause warnings.
        return not (first.module_objects or second.module_objects)

    def _may_use(self, cached: CachedBundle) -> bool:
        """Return whether a bundle that was built earlier is right for the next call."""
        if cached.is_quick_to_check:  # each look at the thread's clock is a system call
            return cached.matches_program(self._files_now())
        started = time.thread_time()
        if not cached.matches_program(self._files_now()):
            return False
        cached.is_quick_to_check = check_cost.is_negligible(time.thread_time() - started)
        self._count_time(cached, started)
        return True

    def _count_time(self, cached: CachedBundle, started: float) -> None:
        if self._add_cost is not None and cached.snapshot is not None:
            self._add_cost(time.thread_time() - started, cached.snapshot)

    def _rebuild(self, dependencies: Dependencies, previous: CachedBundle | None) -> CachedBundle:
        # These are read first: if another thread changes them meanwhile, the next check notices it.
        settings = self._settings_now()
        files = self._files_now()
        bundle, snapshot = self._build(dependencies, settings)
        if previous is None or previous.bundle.digest != bundle.digest:
            return CachedBundle(bundle, snapshot, settings, files, bundle.sources, bundle.unpacked_size)
        # The contents are equal, so interfaces can keep what they have made of the previous bundle. But its
        # Program knows the variables' objects by identity, and equal ones may have replaced them.
        if previous.bundle.program is not None and bundle.program is not None:
            vars(previous.bundle.program).update(vars(bundle.program))
        return CachedBundle(previous.bundle, snapshot, settings, files, bundle.sources, previous.size)

    def _keep(self, dependencies: Dependencies, cached: CachedBundle) -> None:
        """Add a bundle, and drop the oldest variant if there are too many."""
        bundles = dict(self._bundles)
        bundles.pop(dependencies, None)
        bundles[dependencies] = cached
        variants = [key for key in bundles if key != NO_DEPENDENCIES]
        for key in variants[:-MAX_VARIANTS]:
            del bundles[key]
        self._bundles = bundles

    def _settings_now(self) -> Settings:
        return () if self.is_source else setting_values.current()

    def _files_now(self) -> _Files:
        paths = [path for _, path in self._options.matched_files()]
        if isinstance(self._function, Command) and (paths or not self._workers.sees_program):
            paths += filter(is_file, self._function.named())
        return _Files(self._workers.folder(), data_files.stamps(paths) if paths else None)

    def _build(self, dependencies: Dependencies, settings: Settings) -> tuple[CodeBundle, Snapshot | None]:
        function = self._function
        if isinstance(function, Command):
            return function.bundle(dict(self._options.matched_files())), None
        if isinstance(function, SeveralCalls):
            bundle, snapshot = self._build_function(function.function, dependencies, settings)
            return several_calls.making_calls(bundle), snapshot
        return self._build_function(function, dependencies, settings)

    def _build_function(
        self, function: Callable[..., Any], dependencies: Dependencies, settings: Settings
    ) -> tuple[CodeBundle, Snapshot]:
        _refuse_unusable(function)
        options = self._options
        files = dict(options.matched_files())
        if options.portable:
            snapshot = take_snapshot((function, *options.dep_funcs))  # only to notice changes
            bundle = code_bundle.from_source(
                function, options.dep_funcs, options.modules, files, options.python
            )
            return bundle, snapshot
        bundle = code_bundle.pickled(
            function,
            options.modules,
            files,
            self.python,
            sends_installed=bool(options.runtime),
            settings=settings,
            workers=self._workers,
            dependencies=dependencies,
            cache=self._first_pickles,
        )
        assert bundle.program is not None
        return bundle, bundle.program.snapshot


def _refuse_unusable(function: Callable[..., Any]) -> None:
    """Raise FunctionError for a function whose object or return value another process cannot have."""
    name = name_of(function)
    owner = type(getattr(function, "__self__", None))
    if owner.__module__ in _SHARED_BY_THREADS:
        raise FunctionError(
            f"{name} belongs to a {owner.__name__}, which tasks cannot share with the program"
        )
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise FunctionError(
            f"{name} returns a generator, which cannot be sent back: return a list of what it yields"
        )
    if inspect.iscoroutinefunction(function):
        raise FunctionError(
            f"{name} returns a coroutine, which cannot be sent back: "
            "submit a function that runs it by asyncio.run"
        )
