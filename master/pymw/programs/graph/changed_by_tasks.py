"""Chooses the variables that a worker watches, so that one call's changes do not reach the next unnoticed.

    SEEN, MODEL = [], None
    def record(x):
        SEEN.append(x)                             # the next call starts with an empty list again
    def predict(x):
        global MODEL
        if MODEL is None: MODEL = load()           # a cache: it stays in its process

A *cache* is a name that the task's code tests before it fills it, and that the main program never empties.
pymw_worker/task_process/task_changes.py compares the variables after each call.
"""

from __future__ import annotations

import ast
import builtins
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from enum import Enum, EnumMeta
from functools import cache, cached_property, lru_cache, partial
from typing import NamedTuple

from pymw_worker.task_process import pool_state, task_changes
from pymw_worker.task_process.contents import KEYS

from pymw.programs import syntax
from pymw.programs.graph import call_parts, local_writes, read_only
from pymw.programs.graph.change_signs import DEFINING_NAMES, changes_when_read, may_change_objects
from pymw.programs.graph.definitions import imported_static_method, is_definition
from pymw.programs.graph.dependencies import FunctionCode
from pymw.programs.graph.groups import Group
from pymw.programs.graph.names import names_of
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.graph.variables import CALLED, INITIALIZER_MODULE, OwnerPath, Variable
from pymw.programs.large_data.stored_data import Stored
from pymw.programs.notices import ReplacedPool, Workers
from pymw.programs.own_modules.module_origin import top_of
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.pickles.rebuilding import CACHED_FUNCTION
from pymw.programs.settings import program_text

_MAX_RELOADED = 1 << 14  # bytes of a pickle that is loaded for each call, without its mapped arrays
_MAPPED_WITHOUT_COPY = {"builtins", "numpy", "pandas", "pickle", "pymw", "types", "__main__"}
_OF_PROCESS = {"chdir", "environ"}


class _ChosenGroups(NamedTuple):
    """The arguments `groups`, `reloaded` and `reported` of task_changes.Plan, which describes them."""

    watched: list[tuple[int, tuple[tuple[object, ...], ...], bool, bool]]
    reloaded: list[int]
    reported: list[tuple[object, ...]]


def with_watch(
    state: PickledCall, groups: list[Group], snapshot: Snapshot, workers: Workers, is_bound: bool
) -> PickledCall:
    """Return a program_state.State that watches what its calls can change.

    With `is_bound`, the jobs bring the values of the function's partial.
    """
    restores = not workers.keeps_changes
    assigned_first = {name for each in snapshot.reached.codes for name in names_of(each.code).assigned_first}
    may_change = may_change_objects(snapshot) or any(map(changes_when_read, groups))
    chosen = _choose_groups(groups, snapshot, workers, may_change, assigned_first)
    owners = _owners_to_watch(snapshot, workers)
    restores_process = restores and may_change and _needs_process_restored(snapshot)
    called = _number_of_called_group(groups, snapshot)
    if workers.restarts_pool and (workers.keeps_changes or chosen.watched or owners):
        state = _with_pool(state, snapshot)
    if not (chosen.watched or owners or restores_process) and called is None:
        return state
    # A pool's processes keep their caches, whatever the program empties.
    caches = sorted(_tested_names(snapshot) if workers.keeps_changes else _names_of_caches(snapshot))
    read_names = sorted(snapshot.code.names - assigned_first) if owners else []
    arguments = (
        chosen.watched,
        chosen.reloaded,
        caches,
        restores,
        chosen.reported,
        owners,
        read_names,
        may_change,
        restores_process,
        called,
        _copy_sizes(groups, chosen, called, restores, is_bound),
    )
    return PickledCall(task_changes.with_plan, state, PickledCall(task_changes.Plan, *arguments))


def _number_of_called_group(groups: list[Group], snapshot: Snapshot) -> int | None:
    """Return which group is loaded for each call, because a call could change the callable itself."""
    numbers = [number for number, group in enumerate(groups) if CALLED in group.variables]
    return numbers[0] if numbers and snapshot.function_has_state else None


def _copy_sizes(
    groups: list[Group], chosen: _ChosenGroups, called: int | None, restores: bool, is_bound: bool
) -> list[tuple[int, int]]:
    """Return the number and the bytes of each group that may be copied again after a call."""
    sizes = {number: _bytes_of(groups[number]) for number, *_ in chosen.watched if restores}
    if called is not None:
        # Partials with other values must share their bundle, so the worker measures these itself.
        is_measured = is_bound and groups[called].variables == (CALLED,)
        sizes[called] = 0 if is_measured else _bytes_of(groups[called])
    return sorted(sizes.items())


def _bytes_of(group: Group) -> int:
    return len(group.data) + sum(data.size for data in group.stored if isinstance(data, Stored))


def _needs_process_restored(snapshot: Snapshot) -> bool:
    """Return whether code names the environment or the directory, and has no cache that may rely on them."""
    return bool(snapshot.code.names & _OF_PROCESS) and not has_caches(snapshot)


def _with_pool(state: PickledCall, snapshot: Snapshot) -> PickledCall:
    """Return a State that stands in for a process of the replaced pool."""
    module = next((name for name in snapshot.modules.by_value if name.startswith(INITIALIZER_MODULE)), "")
    return PickledCall(pool_state.with_pool, state, module, _unread_names(snapshot, module))


def _choose_groups(
    groups: list[Group], snapshot: Snapshot, workers: Workers, may_change: bool, assigned_first: set[str]
) -> _ChosenGroups:
    """Choose the groups whose changes the worker undoes, or reports for a warning."""
    chosen = _ChosenGroups([], [], [])
    # Few functions have a variable for which this matters.
    has_only_local_writes = cache(partial(local_writes.has_only_local_writes, snapshot, groups))
    for number, group in enumerate(groups):
        variables = _variables_to_watch(group, snapshot)
        is_imported = any(variable.module in snapshot.modules.imported for variable in variables)
        is_restored = _is_restored(workers, is_imported)
        is_reported = _needs_warning(workers.replaces, is_imported)
        if not variables or not (is_restored or is_reported or workers.restarts_pool):
            continue
        may_need_undoing = is_restored and may_change
        if may_need_undoing and _is_mapped(group) and _loads_quickly(group):
            chosen.reloaded.append(number)
            reads_large_arrays = False
        else:
            reads_large_arrays = _needs_arrays_compared(group, workers, may_change)
        is_only_read = may_need_undoing and _is_only_read(group, snapshot, has_only_local_writes)
        chosen.watched.append((number, tuple(map(tuple, variables)), reads_large_arrays, is_only_read))
        if is_reported:  # a task that sets a variable for itself does not read what another has left
            chosen.reported.extend(tuple(each) for each in variables if each.name not in assigned_first)
    return chosen


def _is_only_read(group: Group, snapshot: Snapshot, has_only_local_writes: Callable[[], bool]) -> bool:
    """Return whether none of the signs of change in the task's code concerns a group's objects."""
    if not group.objects or changes_when_read(group):
        return False
    return read_only.is_only_read(group, snapshot) or has_only_local_writes()


def _unread_names(snapshot: Snapshot, initializer_module: str) -> list[str]:
    """Return the names that only a pool's initializer reads, or that the function first sets for itself."""
    initializer = None
    if initializer_module:
        ((initializer, _),) = getattr(sys.modules[initializer_module], pool_state.PENDING)
    all_codes = {each.code for each in snapshot.reached.codes if each.module != initializer_module}
    codes = [code for code in all_codes if code is not getattr(initializer, "__code__", None)]
    read = {name for code in codes for name in names_of(code).all - names_of(code).assigned_first}
    return sorted((snapshot.code.names - read) | call_parts.assigned_by_opening(codes, all_codes))


def _is_mapped(group: Group) -> bool:
    return any(isinstance(data, Stored) for data in group.stored)


def _needs_arrays_compared(group: Group, workers: Workers, may_change: bool) -> bool:
    """Return whether the worker reads a group's large arrays to find changes in them."""
    has_shared_part = any(key in group.objects for key in workers.inherited)
    return (may_change or not _is_mapped(group)) and not has_shared_part


def _owners_to_watch(snapshot: Snapshot, workers: Workers) -> list[tuple[str, OwnerPath, bool]]:
    """Return the owners whose new names are undone or reported: module, path, and whether reported."""
    owners = []
    for module, path in sorted(_owners_of_new_names(snapshot)):
        is_imported = module in snapshot.modules.imported
        is_reported = _needs_warning(workers.replaces, is_imported)
        if is_reported or _is_restored(workers, is_imported) or workers.restarts_pool:
            owners.append((module, path, is_reported))
    return owners


def _owners_of_new_names(snapshot: Snapshot) -> set[tuple[str, OwnerPath]]:
    """Return the modules, definitions and enumerations' members in which calls may define new names."""
    functions = list(filter(_may_have_new_names, snapshot.reached.codes))
    if not functions:
        return set()
    modules = {function.module for function in functions} | snapshot.modules.as_objects
    own_modules = snapshot.modules.imported.keys() | snapshot.modules.by_value.keys()
    owners: set[tuple[str, OwnerPath]] = {(module, ()) for module in modules & own_modules}
    # Code need not name them, as in `def run(rule): rule.last = 1`.
    for obj in filter(is_definition, snapshot.reached.definitions.values()):
        unwrapping = ("__func__",) if imported_static_method(obj) else ()
        owners.add((obj.__module__, (obj.__qualname__, *unwrapping)))
        if isinstance(obj, EnumMeta):
            members: Mapping[str, Enum] = obj.__members__
            names = [name for name, member in members.items() if member._name_ == name]  # without aliases
            owners.update((obj.__module__, (obj.__qualname__, name)) for name in names)
    return owners


def _may_have_new_names(function: FunctionCode) -> bool:
    """Return whether code may define a name, or reads a global that only another task can have defined."""
    names = names_of(function.code)
    if names.assigned_globals or names.assigned_attributes or not names.all.isdisjoint(DEFINING_NAMES):
        return True
    defined = vars(sys.modules[function.module])
    return any(name not in defined and name not in vars(builtins) for name in names.read)


def has_caches(snapshot: Snapshot) -> bool:
    """Return whether a part of the task's code may run only in the first call of each process."""
    if any(type(definition) is CACHED_FUNCTION for definition in snapshot.reached.definitions.values()):
        return True
    caches = _names_of_caches(snapshot)
    if caches & snapshot.code.assigned:
        return True
    return any(variable.name + KEYS in caches for variable in snapshot.variables.readable)


def _tested_names(snapshot: Snapshot) -> set[str]:
    tested = {name for function in snapshot.reached.codes for name in names_of(function.code).tested}
    return tested.union(_cached_properties(snapshot))


def _names_of_caches(snapshot: Snapshot) -> set[str]:
    tested = _tested_names(snapshot)
    emptied = _emptied_by_program() if tested else set()
    return {name for name in tested if name.removesuffix(KEYS) not in emptied}


def _variables_to_watch(group: Group, snapshot: Snapshot) -> list[Variable]:
    if snapshot.variables.readable.isdisjoint(group.variables):
        return []
    if snapshot.function_has_state and CALLED in group.variables:  # it is loaded for each call anyway
        return []
    return [variable for variable in group.variables if variable != CALLED and "()" not in variable.name]


def _is_restored(workers: Workers, is_imported: bool) -> bool:
    return not workers.keeps_changes and not is_imported


def _needs_warning(replaced: ReplacedPool, is_imported: bool) -> bool:
    return replaced is ReplacedPool.NONE or (replaced is ReplacedPool.LOKY and not is_imported)


def _loads_quickly(group: Group) -> bool:
    """Return whether loading a group only maps its large arrays. A fitted model, for one, copies them."""
    packages = {top_of(str(type(obj).__module__)) for obj in group.objects.values()}
    return len(group.data) <= _MAX_RELOADED and packages <= _MAPPED_WITHOUT_COPY


def _cached_properties(snapshot: Snapshot) -> Iterator[str]:
    for definition in snapshot.reached.definitions.values():
        if type(definition) is cached_property:
            yield str(definition.attrname)


def _emptied_by_program() -> set[str]:
    """Return the names that the main program empties again. Its own value is empty, so nothing else tells."""
    counts: Counter[str] = Counter()
    for source in program_text.main_sources():
        counts += _times_emptied(source)
    return {name for name, count in counts.items() if count > 1}


@lru_cache(maxsize=1024)
def _times_emptied(source: bytes) -> Counter[str]:
    """Count the statements that leave a name empty. One that may be its definition counts once."""
    counts: Counter[str] = Counter()
    for node in ast.walk(syntax.parse_or_empty(source)):
        if isinstance(node, ast.Attribute) and node.attr == "clear":
            counts[syntax.last_name(node.value)] += 2
        elif isinstance(node, ast.For | ast.While):  # its assignments count once more
            counts.update(name for inner in ast.walk(node) for name in _emptied_by(inner))
        counts.update(_emptied_by(node))
    return counts


def _emptied_by(node: ast.AST) -> Iterator[str]:
    """Yield the names to which a statement assigns an empty value; twice those that it cannot define."""
    if not isinstance(node, ast.Assign | ast.AnnAssign) or not _is_empty(node.value):
        return
    targets = node.targets if isinstance(node, ast.Assign) else [node.target]
    for target in targets:
        yield syntax.last_name(target)
        if isinstance(target, ast.Attribute) and syntax.last_name(target.value) != "self":
            yield target.attr


def _is_empty(value: ast.expr | None) -> bool:
    match value:
        case ast.Constant(value=None | False) | ast.Dict(keys=[]) | ast.List(elts=[]):
            return True
        case ast.Call(func=ast.Name(id="dict" | "list"), args=[], keywords=[]):
            return True
    return False
