"""Turns each call of a user's function into what a worker gets: a code bundle, and pickled arguments."""

from __future__ import annotations

import os
import pickle
import threading
from collections import OrderedDict
from collections.abc import Callable, Mapping
from functools import cache, partial
from types import MethodType
from typing import Any, NamedTuple
from weakref import WeakValueDictionary

from pymw.programs.bundle_cache import BundleCache, CachedBundle
from pymw.programs.bundles.several_calls import SeveralCalls
from pymw.programs.changes.check_cost import CheckCost
from pymw.programs.changes.immutable import ATOMS
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.graph import call_arguments, dependencies
from pymw.programs.graph.call_arguments import has_only_atoms
from pymw.programs.graph.dependencies import NO_DEPENDENCIES, Dependencies
from pymw.programs.graph.pickler import GraphPickler
from pymw.programs.graph.program import name_of, without_partials
from pymw.programs.large_data import blobs, mapped_data
from pymw.programs.large_data.blobs import Blob, Named
from pymw.programs.map_bundles import MapBundles, RecentMaps
from pymw.programs.notices import Workers
from pymw.programs.pickles.qualified_names import is_found_as
from pymw.system import current_variables, doubts
from pymw.tasks.options import HERE, Options

_MAX_FUNCTIONS = 128  # of a master, whose bundles are kept; a program may create a lambda for each task
_MAX_BYTES = 1 << 25  # of these bundles
_MAX_RECENT_CALLS = 16  # whose arguments are kept, because the next call may have the same ones

_ReadVariables = Callable[[], Mapping[str, str]]


class PackedCall(NamedTuple):
    """The arguments of one call, as they were when they were packed.

    A run's key of a chunk covers this tuple, so a new field would make it compute its saved chunks again.

    Attributes:
        item: Their pickle; from `pack_one`, the argument of pymw_worker.wrappers.calls.load.
        modules: The modules that they need and the bundle lacks.
        dependencies: The functions and classes that they need, if the function does not reach them all.
    """

    item: Any
    modules: frozenset[str]
    dependencies: Dependencies


class _RecentCall(NamedTuple):
    """Packed arguments, with the objects themselves, so that no others get their ids."""

    objects: tuple[Any, ...]
    packed: PackedCall


class UserFunction:
    """A function that tasks call. Its code bundle is built for the first task.

    Attributes:
        function: The callable; a SeveralCalls for the tasks of a `map`.
        name: Its name, for messages.
        shares_jobs: Whether an interface may put several of its tasks into one job.
        map_name: Tells the map that it is for from all others; "" if it is for single calls.
        calls: How many of its calls have been submitted.
        doubts: Why any of its values may be wrong.
    """

    def __init__(
        self,
        function: Callable[..., Any],
        options: Options,
        shares_jobs: bool = False,
        workers: Workers | None = None,
        bundles: BundleCache | None = None,
        read_variables: _ReadVariables | None = None,
    ) -> None:
        """Without `bundles`, it has a new cache for these `workers`."""
        self.function = function
        self.name = shown_name(function)
        self.shares_jobs = shares_jobs
        self.map_name = os.urandom(8).hex() if isinstance(bundles, MapBundles) else ""
        self.calls = 0
        self.doubts: list[str] = []
        self._bundles = bundles or BundleCache(function, options, workers or Workers())
        self._read_variables = read_variables if self._bundles.is_source else None
        self._recent_calls: dict[tuple[int, ...], _RecentCall] = {}  # by the ids of their objects
        self._named_by_arguments = NO_DEPENDENCIES  # see _bundle_for

    @property
    def size(self) -> int:
        """Return approximately how many bytes it keeps in memory."""
        return self._bundles.size

    def variables_for_task(self) -> Mapping[str, str] | None:
        """Return the environment variables that a new task of source should get; a pickle has its own."""
        return None if self._read_variables is None else self._read_variables()

    def matches_program(self) -> bool:
        """Return whether its last task has the program's present state. Raises FunctionError."""
        return self._bundles.matches_program()

    def pack(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[CodeBundle, bytes]:
        """Return the code bundle and the pickled arguments of one call. Raises FunctionError.

        For SeveralCalls the one argument is a list of calls: results of `pack_one`, or immutable arguments.
        """
        with doubts.Collecting(self.doubts):
            return self._pack(args, kwargs)

    def _pack(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[CodeBundle, bytes]:
        if isinstance(self.function, SeveralCalls):
            return self._pack_several(self.function.stops, *args)
        if not self._bundles.is_source and has_only_atoms(args, kwargs):  # the quick way for most calls
            return self._bundles.current(NO_DEPENDENCIES).bundle, pickle.dumps((args, kwargs), 5)
        cached, call = self._pack_call(args, kwargs)
        return cached.with_modules(call.modules), call.item

    def pack_with_blobs(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[CodeBundle, bytes]:
        """Do what `pack` does, but the arguments only name their large data."""
        of_calls: list[Blob] = []
        if isinstance(self.function, SeveralCalls):
            calls, of_calls = _naming_blobs(*args)
            args = (calls,)
        code, pickled = self.pack(args, kwargs)
        named = blobs.named(pickled)
        call = blobs.naming(named.pickle, [*of_calls, *named.blobs])
        blobs.count_call(blobs.of(call))
        return code, call

    def pack_one(self, args: tuple[Any, ...]) -> PackedCall:
        """Return the present arguments of one of several calls. Raises ArgumentError.

        Later changes by the program or by another call do not affect this call.
        """
        # Many calls may have the same table and different numbers. The numbers stay outside of the pickle, so
        # that the calls have the same bytes object, which the task then gets only once.
        objects = tuple([value for value in args if type(value) not in ATOMS])
        atoms_and_gaps = tuple([value if type(value) in ATOMS else ... for value in args])
        with doubts.Collecting(self.doubts):
            _, call = self._pack_call(objects, {})
        call = self._reuse_if_equal(objects, call)
        return PackedCall([atoms_and_gaps, call.item], call.modules, call.dependencies)

    def _reuse_if_equal(self, objects: tuple[Any, ...], call: PackedCall) -> PackedCall:
        ids = tuple(map(id, objects))
        recent = self._recent_calls.get(ids)
        if recent is not None and recent.packed.item == call.item:
            return recent.packed
        if len(self._recent_calls) >= _MAX_RECENT_CALLS:
            self._recent_calls.clear()
        self._recent_calls[ids] = _RecentCall(objects, call)
        return call

    def _pack_call(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[CachedBundle, PackedCall]:
        if self._bundles.is_source:
            self.variables_for_task()  # a map keeps those of its first call, not of its first chunk's last
            cached = self._bundles.current(NO_DEPENDENCIES)
            plain = cached.bundle.pack(args, kwargs)
            return cached, PackedCall(plain.pickle, plain.modules, NO_DEPENDENCIES)
        # An error of the function itself comes before one of its arguments.
        last_built = self._bundles.last_built()
        call = args, dict(kwargs)
        as_text = self._bundles.python != HERE
        pickler = GraphPickler(as_text=as_text, for_arguments=True)
        try:
            data = pickler.dumps(call)
        except (Exception, SystemExit) as error:  # a value's own code may call sys.exit()
            raise call_arguments.argument_error(self.name, args, kwargs, False, as_text, error) from error
        cached, extra = self._bundle_for(pickler.dependencies(), last_built)
        assert cached.bundle.program is not None
        data = cached.bundle.program.pickle_call(call, data, pickler)
        modules = call_arguments.missing_modules(pickler.references, cached.bundle.modules)
        return cached, PackedCall(data, modules, extra)

    def _bundle_for(
        self, needed: Dependencies, last_built: CachedBundle
    ) -> tuple[CachedBundle, Dependencies]:
        """Return a current bundle that has what arguments need, and what it has beyond the function's own."""
        if needed == NO_DEPENDENCIES:
            return self._bundles.current(NO_DEPENDENCIES), NO_DEPENDENCIES
        if not last_built.has_in_key(needed):
            return self._bundles.covering(needed)
        cached = self._bundles.current(NO_DEPENDENCIES)
        if cached.covers(needed):  # a changed program may reach less
            return cached, NO_DEPENDENCIES
        if not cached.has_in_key(needed):
            return self._bundles.covering(needed)
        # Only strangers need another bundle. No call says so: a chunk's key is the same on all workers.
        if isinstance(self.function, SeveralCalls):
            self._named_by_arguments = dependencies.union([self._named_by_arguments, needed])
        return self._bundles.covering(needed)[0], NO_DEPENDENCIES

    def _pack_several(
        self, stops: bool, calls: list[tuple[Any, ...] | PackedCall]
    ) -> tuple[CodeBundle, bytes]:
        items = [call.item if type(call) is PackedCall else call for call in calls]
        packed_calls = [call for call in calls if type(call) is PackedCall]
        stored: list[Any] = []
        modules: set[str] = set()
        for call in packed_calls:
            _, call_data = call.item
            stored += getattr(call_data, "stored", ())
            modules |= call.modules
        args = items, None, stops  # of the function that several_calls.making_calls adds
        data = mapped_data.pickled(pickle.dumps((args, {}), pickle.HIGHEST_PROTOCOL), stored)
        needs = [self._named_by_arguments, *(call.dependencies for call in packed_calls)]
        cached, _ = self._bundles.covering(dependencies.union(needs))
        return cached.with_modules(frozenset(modules)), data


def _naming_blobs(calls: list[Any]) -> tuple[list[Any], list[Blob]]:
    """Return the calls of a SeveralCalls without their large data, and these."""
    by_id: dict[int, Named] = {}  # calls with the same objects have the same pickle
    shorter = []
    for call in calls:
        if not isinstance(call, PackedCall):
            shorter.append(call)
            continue
        atoms, pickled = call.item
        if id(pickled) not in by_id:
            by_id[id(pickled)] = blobs.named(pickled)
        shorter.append(call._replace(item=[atoms, by_id[id(pickled)].pickle]))
    return shorter, [blob for named in by_id.values() for blob in named.blobs]


class UserFunctions:
    """The functions of one master, so that each is bundled only once for all tasks that call it."""

    def __init__(
        self, workers: Workers | None = None, read_variables: _ReadVariables = current_variables.read
    ) -> None:
        self.workers = workers or Workers()
        self._read_variables = read_variables if self.workers.follows_environment else None
        self._check_cost = CheckCost()
        self._recent_maps = RecentMaps()
        self._kept: OrderedDict[tuple[Any, ...], UserFunction] = OrderedDict()
        # A callable without a name in its module, such as a bound method or a partial, may hold much data. It
        # is known only for as long as a task has it.
        self._in_use: WeakValueDictionary[tuple[Any, ...], UserFunction] = WeakValueDictionary()
        self._lock = threading.Lock()

    def get(self, function: Callable[..., Any], options: Options) -> UserFunction:
        """Return the UserFunction of a function with these options."""
        key = _identity(function), options.code
        known = self._kept.get(key) or self._in_use.get(key)
        if known is not None:
            return known
        with self._lock:
            new = self._create(function, options)
            if self._is_worth_keeping(new):
                self._kept[key] = new
                self._drop_oldest()
            else:
                self._in_use[key] = new
        return new

    def for_many_calls(self, shares_jobs: bool) -> UserFunctions:
        """Return the functions of one `map`. See UserFunction for `shares_jobs`."""
        return _FunctionsOfMap(self.workers, self._recent_maps, shares_jobs)

    def _create(self, function: Callable[..., Any], options: Options) -> UserFunction:
        add_cost = partial(self._check_cost.add, shown_name(function))
        bundles = BundleCache(function, options, self.workers, add_cost)
        return UserFunction(function, options, bundles=bundles, read_variables=self._read_variables)

    def _is_worth_keeping(self, new: UserFunction) -> bool:
        module_name = getattr(new.function, "__module__", None) or "builtins"
        return is_found_as(module_name, new.name, new.function)

    def clear(self) -> None:
        """Forget all functions. Unfinished tasks keep what they need."""
        with self._lock:
            self._kept.clear()
            self._recent_maps.clear()
            self.workers.latest_blobs = ()

    def _drop_oldest(self) -> None:
        size = sum(function.size for function in self._kept.values())
        while len(self._kept) > _MAX_FUNCTIONS or (size > _MAX_BYTES and len(self._kept) > 1):
            _, dropped = self._kept.popitem(last=False)
            size -= dropped.size


def shown_name(function: Callable[..., Any]) -> str:
    """Return the name by which people know a task: `fit` for partial(fit, n=3), also in a map."""
    if isinstance(function, SeveralCalls):
        return shown_name(function.function)
    return name_of(without_partials(function))


class _FunctionsOfMap(UserFunctions):
    """Functions whose tasks all get the program as it is at the first one, even if it changes."""

    def __init__(self, workers: Workers, recent_maps: RecentMaps, shares_jobs: bool) -> None:
        super().__init__(workers, cache(current_variables.read))
        self._recent_maps = recent_maps
        self._shares_jobs = shares_jobs
        self._first_forms: dict[tuple[int, ...], MapBundles] = {}  # by the identity of the function

    def _create(self, function: Callable[..., Any], options: Options) -> UserFunction:
        # Each map wraps its function anew.
        identity = _identity(function.function if isinstance(function, SeveralCalls) else function)
        key = identity, isinstance(function, SeveralCalls), options.code
        first_form = self._first_forms.get(identity)
        bundles = MapBundles(function, options, self.workers, self._recent_maps, key, first_form)
        self._first_forms.setdefault(identity, bundles)
        return UserFunction(
            function, options, self._shares_jobs, bundles=bundles, read_variables=self._read_variables
        )

    def _is_worth_keeping(self, new: UserFunction) -> bool:
        return True


def _identity(function: Callable[..., Any]) -> tuple[int, ...]:
    """Return what tells a callable from others, for as long as a BundleCache keeps it alive."""
    if type(function) is MethodType:  # Python creates a new one on each access
        return id(function.__func__), id(function.__self__)
    return (id(function),)
