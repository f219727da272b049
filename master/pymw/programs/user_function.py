"""A user's function, and its cached code bundle."""

from __future__ import annotations

import inspect
import pickle
import threading
from collections import OrderedDict
from collections.abc import Callable
from types import MethodType
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

from pymw_packager.wasi.facts import PYTHON as WASI_PYTHON
from pymw_worker import container
from pymw_worker.bundle import KIND

from pymw.errors import FunctionError
from pymw.programs import code_bundle
from pymw.programs.bundles import data_files, several_calls
from pymw.programs.bundles.several_calls import SeveralCalls
from pymw.programs.changes.immutable import ATOMS
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.command import Command, is_file
from pymw.programs.graph import call_arguments
from pymw.programs.graph.call_arguments import are_atoms
from pymw.programs.graph.program import name_of
from pymw.programs.graph.reach import Reach, Roots
from pymw.programs.graph.references import Pickler
from pymw.programs.large_data import mapped_data
from pymw.programs.notices import Audience
from pymw.programs.pickles import pickling
from pymw.programs.settings import values
from pymw.programs.settings.values import Settings
from pymw.tasks.options import HERE, Options

_MANY = 128  # functions of a master whose bundles are kept; a program may create a lambda for each task
_LARGE = 1 << 25  # bytes of their contents
_WIDER = 16  # bundles of a function that are kept for arguments that need more
_NO_ROOTS = Roots()
_REPEATED = 16  # arguments that are kept, because the next call may have the same ones
# Modules of locks, queues and the like: what calls their methods wants to share them.
_SHARED = {"_contextvars", "_queue", "_thread", "queue", "threading"}


class _Built(NamedTuple):
    """A bundle, and how to tell whether it still matches the program.

    Attributes:
        reach: The function's dependencies; None for a command.
        settings: The program's settings at that time.
        files: The program's current folder, and the stamps of the data files.
        size: Its bytes before compression.
        wider: The same bundle with more modules, which some calls need.
    """

    bundle: CodeBundle
    reach: Reach | None
    settings: Settings
    files: object
    size: int
    wider: dict[frozenset[str], CodeBundle]

    def covers(self, roots: Roots) -> bool:
        return self.reach is None or self.reach.covers(roots)


class PackedCall(NamedTuple):
    """The arguments of one of several calls, as they were when they were packed.

    Attributes:
        item: The argument of pymw_worker.calls.load.
        modules: The modules that they need and the bundle lacks.
        roots: The functions and classes that they need and the function does not reach.
    """

    item: Any
    modules: frozenset[str]
    roots: Roots


class UserFunction:
    """A function that tasks call. Its code bundle is created for the first task.

    With `once`, all tasks use that bundle, even if the program changes. With `shares_jobs`, an interface may
    put several of the tasks into one job.
    """

    def __init__(
        self,
        function: Callable[..., Any],
        options: Options,
        once: bool = False,
        shares_jobs: bool = False,
        audience: Audience | None = None,
    ) -> None:
        self.function, self.name = function, name_of(function)
        self._called = function.function if isinstance(function, SeveralCalls) else function
        self.shares_jobs = shares_jobs
        self._options = options
        self._once = once
        self._audience = audience or Audience()
        self._python = WASI_PYTHON if options.runtime else HERE
        self._is_source = options.portable or isinstance(function, Command)
        self._known: dict[Any, Any] | None = {} if once else None
        self._built: dict[Roots, _Built] = {}  # replaced as a whole: several threads may submit
        self._repeated: dict[tuple[int, ...], tuple[Any, PackedCall]] = {}

    @property
    def size(self) -> int:
        """Return approximately how many bytes it keeps in memory."""
        return sum(built.size * (1 + len(built.wider)) for built in self._built.values())

    def pack(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[CodeBundle, bytes]:
        """Return the code bundle and the pickled arguments of one call. Raises FunctionError.

        For SeveralCalls the one argument is a list of results of `pack_one`.
        """
        if isinstance(self.function, SeveralCalls):
            return self._pack_several(self.function.stops, *args)
        if are_atoms(args) and (not kwargs or are_atoms(kwargs.values())):
            bundle = self._current(_NO_ROOTS).bundle
            data = bundle.pack(args, kwargs).pickle if self._is_source else pickle.dumps((args, kwargs), 5)
            return bundle, data
        built, call = self._pack(args, kwargs)
        return self._wider(built, call.modules), call.item

    def _pack(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[_Built, PackedCall]:
        if self._is_source:
            built = self._current(_NO_ROOTS)
            return built, PackedCall(*built.bundle.pack(args, kwargs), _NO_ROOTS)
        call, as_text = (args, dict(kwargs)), self._python != HERE
        first = self._built.get(_NO_ROOTS) or self._current(_NO_ROOTS)  # its own errors come first
        pickler = Pickler(as_text=as_text, is_of_call=True)
        try:
            data = pickler.dumps(call)
        except (Exception, SystemExit) as error:  # a value's own code may call sys.exit()
            raise call_arguments.explained(self.name, args, kwargs, False, as_text, error) from error
        needed = Roots.of(pickler)
        roots = _NO_ROOTS if first.covers(needed) else needed
        built = self._current(roots)
        if roots is _NO_ROOTS and built is not first and not built.covers(needed):  # the program has changed
            built = self._current(roots := needed)
        assert built.bundle.program is not None
        data = built.bundle.program.carrying(call, data, pickler)
        return built, PackedCall(data, call_arguments.missing(pickler.met, built.bundle.modules), roots)

    def pack_one(self, args: tuple[Any, ...]) -> PackedCall:
        """Return the current arguments of one of several calls. Raises ArgumentError.

        Later changes by the program or another call do not affect this call. Immutable arguments need not be
        packed.
        """
        others = tuple(value for value in args if type(value) not in ATOMS)
        places = tuple(value if type(value) in ATOMS else ... for value in args)
        _, call = self._pack(others, {})
        # Many calls may have the same table: the task gets it only once if it has not changed.
        key = tuple(map(id, others))
        _, known = self._repeated.get(key, (None, None))
        if known is None or known.item != call.item:
            if len(self._repeated) >= _REPEATED:
                self._repeated.clear()
            known = call
            self._repeated[key] = others, known  # keeps them alive, so that no others get the same ids
        return known._replace(item=[places, known.item])

    def _pack_several(
        self, stops: bool, calls: list[tuple[Any, ...] | PackedCall]
    ) -> tuple[CodeBundle, bytes]:
        packed = [call for call in calls if isinstance(call, PackedCall)]
        items = [call.item if isinstance(call, PackedCall) else call for call in calls]
        stored = [one for call in packed for one in getattr(call.item[1], "stored", ())]
        data = mapped_data.pickled(pickle.dumps(((items, None, stops), {}), pickle.HIGHEST_PROTOCOL), stored)
        built = self._current(Roots.joined(call.roots for call in packed))
        return self._wider(built, frozenset().union(*(call.modules for call in packed))), data

    def _wider(self, built: _Built, modules: frozenset[str]) -> CodeBundle:
        """Return the bundle with the additional modules that the arguments need."""
        if not modules:
            return built.bundle
        if modules not in built.wider:
            built.wider[modules] = built.bundle.with_modules(modules)
        return built.wider[modules]

    def _current(self, roots: Roots) -> _Built:
        """Return the bundle of the function in its current state, for arguments with these roots."""
        before = self._built.get(roots)
        if before is not None and (self._once or self._is_current(before)):
            return before
        first = self._built.get(_NO_ROOTS)
        # These come first: if another thread changes something meanwhile, they will be out of date.
        settings = first.settings if first and self._once else () if self._is_source else values.current()
        files = self._stamps()
        bundle, reach = self._build(roots, settings)
        if before is not None and before.bundle.digest == bundle.digest:
            if before.bundle.program is not None and bundle.program is not None:
                # Equal objects may have replaced those that it knows by identity.
                vars(before.bundle.program).update(vars(bundle.program))
            built = before._replace(reach=reach, settings=settings, files=files)
        else:
            size = sum(member.size for member in container.read(bundle.data, KIND).members.values())
            built = _Built(bundle, reach, settings, files, size, {})
        others = [one for one in self._built.items() if one[0] != roots][-_WIDER:]
        self._built = {**({_NO_ROOTS: first} if first else {}), **dict(others), roots: built}
        return built

    def _is_current(self, built: _Built) -> bool:
        if built.files != self._stamps():
            return False
        if built.reach is not None and not built.reach.watch.is_unchanged():
            return False
        sent = built.bundle.program
        return sent is None or (sent.versions.are_last() and values.current() is built.settings)

    def _stamps(self) -> object:
        paths = [path for _, path in self._options.files]
        if isinstance(self.function, Command) and (paths or not self._audience.is_local):
            paths += filter(is_file, self.function.named())
        return self._audience.folder(), paths and not self._once and data_files.stamps(paths)

    def _build(self, roots: Roots, settings: Settings) -> tuple[CodeBundle, Reach | None]:
        options, files = self._options, dict(self._options.files)
        _refuse_unusable(self._called)
        if isinstance(self.function, Command):
            return self.function.bundle(files), None
        if options.portable:
            reach = Reach((self._called, *options.dep_funcs))
            bundle = code_bundle.from_source(
                self._called, options.dep_funcs, options.modules, files, options.python
            )
        else:
            bundle = code_bundle.pickled(
                self._called,
                options.modules,
                files,
                self._python,
                bool(options.runtime),
                settings,
                self._audience,
                roots,
                self._known,
            )
            assert bundle.program is not None
            reach = bundle.program.reach
        if isinstance(self.function, SeveralCalls):
            bundle = several_calls.making_calls(bundle)
        return bundle, reach


def _refuse_unusable(function: Callable[..., Any]) -> None:
    """Raise FunctionError for a function whose return value or object another process cannot have."""
    name, owner = name_of(function), type(getattr(function, "__self__", None))
    if owner.__module__ in _SHARED:
        raise FunctionError(
            f"{name} belongs to a {owner.__name__}, which tasks cannot share with the program"
        )
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        kind, remedy = "a generator", "return a list of what it yields"
    elif inspect.iscoroutinefunction(function):
        kind, remedy = "a coroutine", "submit a function that runs it by asyncio.run"
    else:
        return
    raise FunctionError(f"{name} returns {kind}, which cannot be sent back: {remedy}")


class UserFunctions:
    """The functions of one master, so that each is bundled only once for all tasks that call it.

    A function that its module does not name, such as a bound method or a partial, may refer to much data: it
    is kept only as long as a task needs it.
    """

    def __init__(
        self, once: bool = False, shares_jobs: bool = False, audience: Audience | None = None
    ) -> None:
        self.audience = audience or Audience()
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
                work = UserFunction(function, options, self._once, self._shares_jobs, self.audience)
                home = getattr(function, "__module__", None) or "builtins"
                if not (self._once or pickling.has(home, work.name, function)):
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
