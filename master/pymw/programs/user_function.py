"""A user's function, and its cached code bundle."""

from __future__ import annotations

import inspect
import pickle
import sys
import threading
from collections import OrderedDict
from collections.abc import Callable, Iterable
from types import MethodType
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

from pymw_packager.wasi.facts import PYTHON as WASI_PYTHON
from pymw_worker import container
from pymw_worker.bundle import KIND

from pymw.errors import FunctionError
from pymw.programs import assigned_names, code_bundle, mapped_data, program_settings, several_calls
from pymw.programs.call_arguments import are_atoms
from pymw.programs.changes import imported_modules, settings
from pymw.programs.changes.function_state import Snapshot, used_by
from pymw.programs.changes.immutable import ATOMS
from pymw.programs.changes.settings import Settings
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.command import Command
from pymw.programs.several_calls import SeveralCalls
from pymw.tasks.options import HERE, Options

_MANY = 128  # functions of a master whose bundles are kept; a program may create a lambda for each task
_LARGE = 1 << 25  # bytes of their contents
_REPEATED = 16  # arguments that are kept, because the next call may have the same ones
# Modules of locks, queues and the like: what calls their methods wants to share them.
_SHARED = {"_contextvars", "_queue", "_thread", "queue", "threading"}


class _Built(NamedTuple):
    """The state of a function when it was bundled, and its bundle.

    settings: the program's. size: bytes of the bundle, before compression. wider: the same with modules that
    some calls need.
    """

    snapshot: Snapshot
    settings: Settings
    bundle: CodeBundle
    size: int
    wider: dict[Any, CodeBundle]


class PackedCall(NamedTuple):
    """The arguments of one of several calls, as they were when they were packed.

    item: the argument of pymw_worker.calls.load. modules, used: what they need besides the function.
    """

    item: Any
    modules: frozenset[str]
    used: dict[str, set[str]]


class UserFunction:
    """A function that tasks call. Its code bundle is created for the first task.

    once: whether all tasks use that bundle, even if the program changes. shares_jobs: whether an interface
    may put several of the tasks into one job.
    """

    def __init__(
        self, function: Callable[..., Any], options: Options, once: bool = False, shares_jobs: bool = False
    ) -> None:
        self.function = function
        self._called = function.function if isinstance(function, SeveralCalls) else function
        self.shares_jobs = shares_jobs
        self._options = options
        self._once = once
        # Replaced as a whole: several threads may submit.
        self._built: _Built | None = None
        self._repeated: dict[tuple[int, ...], tuple[Any, PackedCall]] = {}

    @property
    def name(self) -> str:
        """The function's name."""
        return str(getattr(self.function, "__name__", type(self.function).__name__))

    @property
    def size(self) -> int:
        """Return approximately how many bytes it keeps in memory."""
        built = self._built
        return built.size * (1 + len(built.wider)) if built else 0

    def pack(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[CodeBundle, bytes]:
        """Return the code bundle and the pickled arguments of one call. Raises FunctionError.

        For SeveralCalls the one argument is a list of results of `pack_one`.
        """
        built = self._current()
        if isinstance(self.function, SeveralCalls):
            return self._pack_several(built, self.function.stops, *args)
        packed, modules = built.bundle.pack(args, kwargs)
        if are_atoms(args) and are_atoms(kwargs.values()):
            return built.bundle, packed
        return self._wider(built, modules, self._used_by((*args, *kwargs.values()))), packed

    def pack_one(self, args: tuple[Any, ...]) -> PackedCall:
        """Return the current arguments of one of several calls. Raises ArgumentError.

        Later changes by the program or another call do not affect this call. Immutable arguments need not be
        packed.
        """
        others = tuple(value for value in args if type(value) not in ATOMS)
        places = tuple(value if type(value) in ATOMS else ... for value in args)
        packed, modules = self._current().bundle.pack(others, {})
        # Many calls may have the same table: the task gets it only once if it has not changed.
        key = tuple(map(id, others))
        _, known = self._repeated.get(key, (None, None))
        if known is None or known.item[1] != packed:
            known = PackedCall([places, packed], modules, self._used_by(others))
            if len(self._repeated) >= _REPEATED:
                self._repeated.clear()
            self._repeated[key] = others, known  # keeps them alive, so that no others get the same ids
        return known._replace(item=[places, known.item[1]])

    def _pack_several(
        self, built: _Built, stops: bool, calls: list[tuple[Any, ...] | PackedCall]
    ) -> tuple[CodeBundle, bytes]:
        items, modules, used = [], set[str](), dict[str, set[str]]()
        for call in calls:
            if isinstance(call, PackedCall):
                modules |= call.modules
                for name, names in call.used.items():
                    used.setdefault(name, set()).update(names)
            items.append(call.item if isinstance(call, PackedCall) else call)
        stored = [one for item in items for part in item for one in getattr(part, "stored", ())]
        packed = pickle.dumps(((items, None, stops), {}), pickle.HIGHEST_PROTOCOL)
        packed = mapped_data.pickled(packed, stored)
        if not modules and not used:
            return built.bundle, packed
        return self._wider(built, frozenset(modules), used), packed

    def _current(self) -> _Built:
        """Return the bundle of the function in its current state."""
        built = self._built
        if built is None or not (self._once or _is_current(built)):
            built = self._built = self._make(built)
        return built

    def _used_by(self, arguments: Iterable[Any]) -> dict[str, set[str]]:
        return {} if self._options.portable else used_by(arguments)

    def _wider(self, built: _Built, modules: frozenset[str], used: dict[str, set[str]]) -> CodeBundle:
        """Return the bundle with the additional modules, and their changed names, that the arguments need."""
        if assigned_names.with_assignments(self._called, used) is not self._called:
            for name, names in built.snapshot.used.items():
                used.setdefault(name, set()).update(names)
            bundle = self._pickled(assigned_names.with_assignments(self._called, used), built.settings)
            bundle = bundle.with_modules(modules)
            return built.wider.setdefault(bundle.digest, bundle)
        if not modules:
            return built.bundle
        key = modules, *map(imported_modules.version, modules)
        if key not in built.wider:
            built.wider[key] = built.bundle.with_modules(modules)
        return built.wider[key]

    def _make(self, before: _Built | None) -> _Built:
        # The snapshot comes first: if another thread changes something meanwhile, it will be out of date.
        snapshot = Snapshot(self._called)
        made = settings.current()
        bundle = self._build(snapshot, made)
        if before is not None and before.bundle.digest == bundle.digest:
            return before._replace(snapshot=snapshot, settings=made)
        members = container.read(bundle.data, KIND).members.values()
        return _Built(snapshot, made, bundle, sum(member.size for member in members), {})

    def _build(self, snapshot: Snapshot, made: Settings) -> CodeBundle:
        options = self._options
        _refuse_unusable(self._called)
        if isinstance(self.function, Command):
            return self.function.bundle(dict(options.files))
        if options.portable:
            return self._making_calls(
                code_bundle.from_source(
                    self._called, options.dep_funcs, options.modules, dict(options.files), options.python
                )
            )
        return self._pickled(assigned_names.with_assignments(self._called, snapshot.used), made)

    def _pickled(self, function: Callable[..., Any], made: Settings) -> CodeBundle:
        return self._making_calls(
            code_bundle.pickled(
                function,
                self._options.modules,
                dict(self._options.files),
                WASI_PYTHON if self._options.runtime else HERE,
                bool(self._options.runtime),
                program_settings.sendable(made),
            )
        )

    def _making_calls(self, bundle: CodeBundle) -> CodeBundle:
        return several_calls.making_calls(bundle) if isinstance(self.function, SeveralCalls) else bundle


def _refuse_unusable(function: Callable[..., Any]) -> None:
    """Raise FunctionError for a function whose return value or object another process cannot have."""
    owner = type(getattr(function, "__self__", None))
    if owner.__module__ in _SHARED:
        name = getattr(function, "__name__", "it")
        raise FunctionError(
            f"{name} belongs to a {owner.__name__}, which tasks cannot share with the program"
        )
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        kind, remedy = "a generator", "return a list of what it yields"
    elif inspect.iscoroutinefunction(function):
        kind, remedy = "a coroutine", "submit a function that runs it by asyncio.run"
    else:
        return
    name = getattr(function, "__name__", type(function).__name__)
    raise FunctionError(f"{name} returns {kind}, which cannot be sent back: {remedy}")


def _is_current(built: _Built) -> bool:
    """Return whether the bundle still matches the program."""
    return built.snapshot.is_current() and settings.current(built.settings) is built.settings


class UserFunctions:
    """The functions of one master, so that each is bundled only once for all tasks that call it.

    once: whether functions keep the state of their first call. shares_jobs: see UserFunction.

    A function that its module does not name, such as a bound method or a partial, may refer to much data: it
    is kept only as long as a task needs it.
    """

    def __init__(self, once: bool = False, shares_jobs: bool = False) -> None:
        self._functions: OrderedDict[tuple[Any, ...], UserFunction] = OrderedDict()
        self._passing: WeakValueDictionary[tuple[Any, ...], UserFunction] = WeakValueDictionary()
        self._lock = threading.Lock()
        self._once = once
        self._shares_jobs = shares_jobs

    def get(self, function: Callable[..., Any], options: Options) -> UserFunction:
        """Return the UserFunction of a function with these options."""
        if type(function) is MethodType:  # Python creates it anew on each access
            key = (id(function.__func__), id(function.__self__), options.code)
        else:
            key = (id(function), 0, options.code)
        # Both keep the function alive, so that no other one has the same id.
        work = self._functions.get(key) or self._passing.get(key)
        if work is None:
            with self._lock:
                work = UserFunction(function, options, self._once, self._shares_jobs)
                if not (self._once or _is_named(function)):
                    self._passing[key] = work
                    return work
                self._functions[key] = work
                size = sum(other.size for other in self._functions.values())
                while len(self._functions) > _MANY or (size > _LARGE and len(self._functions) > 1):
                    size -= self._functions.popitem(last=False)[1].size
        return work

    def clear(self) -> None:
        """Forget all functions. Unfinished tasks keep what they need."""
        with self._lock:
            self._functions.clear()


def _is_named(function: Callable[..., Any]) -> bool:
    """Return whether the function's module has it under its own name, and so keeps it alive anyway."""
    names = vars(sys.modules.get(getattr(function, "__module__", None) or "builtins", sys))
    return names.get(getattr(function, "__name__", "")) is function
