"""Chooses what a task checks after each call, so that a warning needs evidence.

    model = RandomForestRegressor(random_state=numpy.random.RandomState(1)).fit(x, y)
    master.submit(model.predict, x)                # holds a generator, but draws nothing: no warning
    master.submit(model.fit, x, y)                 # draws from its copy: a doubt

pymw_worker/task_process/call_checks.py makes the checks, and pymw/dispatching/task_findings.py warns. The
checks are pickled together with their objects, so that they refer to the task's copies.

The checks have known gaps. A function that appears to seed generators itself gets no warning about those with
a `seed` method. Settings that a call leaves are found by names in the program's code, so one that only a
library's function makes is missed. So are the class attributes of a module that is imported by a computed
name. Tasks with portable=True make no checks.
"""

from __future__ import annotations

import pickle
from collections.abc import Hashable, Iterable, Iterator
from functools import partial
from typing import Any

from pymw_worker.task_process import call_checks

from pymw.programs import notices
from pymw.programs.graph.definitions import is_definition
from pymw.programs.graph.instructions import Lookup
from pymw.programs.graph.snapshot import Modules, Snapshot
from pymw.programs.graph.visit_modules import import_record
from pymw.programs.large_data.shared_memory import is_array_type, is_shared_array
from pymw.programs.notices import Workers
from pymw.programs.own_modules import imported, module_origin
from pymw.programs.own_modules.module_origin import is_own, top_of
from pymw.programs.pickles import library_objects
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.pickles.rebuilding import CACHED_FUNCTION
from pymw.programs.pickles.references import References
from pymw.programs.settings import seeds, values

_MAX_COMPARED_ENTRIES = 10_000  # of a cache
_MAX_REMEMBERED_GENERATORS = 1000


def of_variable(name: str, objects: dict[int, Any], references: References) -> list[PickledCall]:
    """Return the checks of the objects in a variable's pickle."""
    checks = []
    for array in _shared_arrays(objects, references):
        checks.append(PickledCall(call_checks.SharedArray, name, array))
    for generator in _generators(objects, references):
        checks.append(PickledCall(call_checks.CopiedGenerator, name, generator))
    for function in _filled_caches(objects.values()):
        if not is_definition(function):  # as in `fast = functools.cache(slow)`
            digests = _digests_of(function) or {}
            checks.append(PickledCall(call_checks.CachedValues, name, function, digests))
    return checks


def after(variable_values: list[Any], checks: list[PickledCall]) -> list[Any]:
    """Return the values of variables, followed by what begins checks. A worker ignores that extra value."""
    if not checks:
        return variable_values
    return [*variable_values, PickledCall(call_checks.watch, checks)]


def generators_in(checks: list[PickledCall]) -> dict[str, dict[Hashable, Any]]:
    """Return the generators that these checks watch: by their variable's name, and then by id and state."""
    generators: dict[str, dict[Hashable, Any]] = {}
    for check in checks:
        kind, arguments = check.__reduce__()
        if kind is call_checks.CopiedGenerator:
            name, generator = arguments
            generators.setdefault(name, {})[_identity_of(generator)] = generator
    return generators


def _identity_of(generator: Any) -> tuple[int, int]:
    return id(generator), hash(pickle.dumps(generator))


class TaskChecks:
    """Chooses the checks for one snapshot of the program, and for the arguments of its calls."""

    def __init__(self, snapshot: Snapshot, workers: Workers) -> None:
        self._snapshot = snapshot
        self._workers = workers
        # As in `numpy.random.seed(n)`, `rng.seed(n)` and `seed_everything(n)`, but not the constant SEED.
        lower_case_names = filter(str.islower, snapshot.code.names)
        self._seeds_itself = any("seed" in notices.words(name) for name in lower_case_names)
        self._caches = list(self._of_caches(snapshot.readable_objects()))
        snapshot.watch.result(seeds.is_numpy_seeded)
        self._unsent_modules: list[str] = []
        # pydoc.locate imports by name, but its own name is too common to send values for.
        if Lookup.MODULE in snapshot.code.lookups or "locate" in snapshot.code.names:
            find_unsent = partial(_modules_with_unsent_changes, snapshot.modules, workers.is_local)
            snapshot.watch.result(find_unsent)
            self._unsent_modules = find_unsent()

    def added_to(self, state: PickledCall, settings: list[PickledCall]) -> PickledCall:
        """Return a program_state.State with the checks that concern its function, and those of settings."""
        seeded = [] if self._seeds_itself else _seeded_modules()
        folders = self._folders_of_unknown_modules()
        if not (self._caches or seeded or self._seeds_itself or folders or self._unsent_modules or settings):
            return state
        libraries = set(map(top_of, self._snapshot.modules.libraries))
        packages = sorted(libraries.intersection(map(top_of, seeded)))
        arguments = self._caches, seeded, packages, self._seeds_itself, folders, self._unsent_modules
        checks = PickledCall(call_checks.FunctionChecks, *arguments, settings)
        return PickledCall(call_checks.with_checks, state, checks)

    def _folders_of_unknown_modules(self) -> tuple[str, ...]:
        """Return where a task of a run may find modules by a computed name, which its key does not cover."""
        if not (self._workers.sees_program and self._workers.is_stored):
            return ()
        if not self._snapshot.code.imports_by_name:
            return ()
        return tuple(module_origin.own_folders())

    def of_arguments(self, objects: dict[int, Any], references: References) -> list[PickledCall]:
        """Return the checks of a call's arguments, given the objects in their pickle."""
        if not references.types:  # built-in containers are neither arrays nor generators
            return []
        name = call_checks.ARGUMENT
        checks = []
        for array in _shared_arrays(objects, references):
            checks.append(PickledCall(call_checks.SharedArray, name, array))
        for generator in _generators(objects, references):
            is_seeded_again = self._seeds_itself and hasattr(generator, "seed")
            # A generator for each task is what we recommend.
            if self._was_sent_before(generator) and not is_seeded_again:
                checks.append(PickledCall(call_checks.CopiedGenerator, name, generator))
        return checks

    def _was_sent_before(self, generator: Any) -> bool:
        """Return whether an earlier call has had the same generator in the same state."""
        sent = self._workers.sent_generators
        key = _identity_of(generator)
        if key in sent:
            return True
        if len(sent) >= _MAX_REMEMBERED_GENERATORS:
            sent.clear()
        sent[key] = generator  # so that no other one gets its id
        return False

    def _of_caches(self, objects: Iterable[Any]) -> Iterator[PickledCall]:
        """Yield the checks of the program's cached functions. Warn at once of those that cannot have one."""
        for function in _filled_caches(objects):
            name = getattr(function, "__qualname__", "a function")
            digests = _digests_of(function)
            if digests is None:
                self._workers.warn(
                    f"tasks compute again what the program has cached of {name}, and get other values if "
                    "these or their inputs have changed since: call its cache_clear() before you submit"
                )
            elif is_definition(function):  # the others are checked with their variables
                yield PickledCall(call_checks.CachedValues, name, function, digests)


def _filled_caches(objects: Iterable[Any]) -> Iterator[Any]:
    """Yield the program's functions whose functools.cache has values. In a task it starts empty."""
    functions = {id(obj): obj for obj in objects if type(obj) is CACHED_FUNCTION}
    for function in functions.values():
        if is_own(function.__module__) and function.cache_info().currsize:
            yield function


def _digests_of(function: Any) -> dict[int, int] | None:
    """Return what a task compares its cache with; None if there is too much, or a value cannot be pickled."""
    if function.cache_info().currsize > _MAX_COMPARED_ENTRIES:
        return None
    try:
        digests: dict[int, int] = call_checks.digests_of_cache(function)
    except Exception:
        return None
    return digests


def _modules_with_unsent_changes(modules: Modules, is_local: bool) -> list[str]:
    """Return the modules that the program has changed, and that a task could import without these values.

    Nothing shows that the task needs them, so their values must not reach strangers. Other computers
    can import only those whose package travels.
    """
    sent_packages = set(map(top_of, (*modules.imported, *modules.late)))
    names = []
    for name, module in imported.own_modules():
        can_be_imported = is_local or top_of(name) in sent_packages
        if can_be_imported and name not in modules.imported:
            record = import_record(name)
            if record is not None and record.reassigned(module):
                names.append(name)
    return sorted(names)


def _seeded_modules() -> list[str]:
    modules = []
    if values.reader.search.seeds_random:
        modules.append("random")
    if seeds.is_numpy_seeded():
        modules.append("numpy.random")
    return modules


def _generators(objects: dict[int, Any], references: References) -> list[Any]:
    """Return the generators of which a task gets a copy. A library's own one is sent by its name."""
    types = set(filter(library_objects.is_random_generator, references.types))
    if not types:  # the usual case, in which millions of objects need not be looked at
        return []
    generators = [obj for obj in objects.values() if type(obj) in types]
    return [generator for generator in generators if library_objects.global_name_of(generator) is None]


def _shared_arrays(objects: dict[int, Any], references: References) -> list[Any]:
    """Return the arrays whose changes other processes would see in the program."""
    types = set(filter(is_array_type, references.types))
    if not types:
        return []
    arrays = [obj for obj in objects.values() if type(obj) in types and is_shared_array(obj)]
    return [array for array in arrays if getattr(array, "mode", None) != "c"]  # a memmap with private changes
