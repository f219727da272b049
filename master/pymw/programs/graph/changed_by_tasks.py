"""Chooses the variables that a worker watches, so that one call's changes do not reach the next unnoticed.

    SEEN, MODEL = [], None
    def record(x):
        SEEN.append(x)                             # the next call starts with an empty list again
    def predict(x):
        global MODEL
        if MODEL is None: MODEL = load()           # a cache: it stays in its process

A *cache* is a name that the task's code tests before it fills it, and that the main program never empties.
That is the only guess here, and it is frozen. Nothing predicts what a call writes: all variables that it can
read are watched, and pymw_worker/task_process/task_changes.py compares them.
"""

from __future__ import annotations

import ast
import sys
from collections import Counter
from collections.abc import Iterator, Mapping
from enum import Enum, EnumMeta
from functools import cached_property, lru_cache
from types import FunctionType
from typing import NamedTuple

from pymw_worker.task_process import pool_state, task_changes
from pymw_worker.task_process.contents import KEYS

from pymw.programs import syntax
from pymw.programs.graph import call_parts
from pymw.programs.graph.definitions import imported_static_method, is_definition
from pymw.programs.graph.groups import Group
from pymw.programs.graph.names import names_of
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.graph.variables import CALLED, INITIALIZER_MODULE, OwnerPath, Variable
from pymw.programs.large_data.stored_data import Stored
from pymw.programs.notices import Workers
from pymw.programs.own_modules.module_origin import is_own, top_of
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.pickles.rebuilding import CACHED_FUNCTION
from pymw.programs.settings import program_text

_MAX_RELOADED = 1 << 14  # bytes of a pickle that may be loaded for each call, without its mapped arrays
_MAPPED_WITHOUT_COPY = {"builtins", "numpy", "pandas", "pickle", "pymw", "types", "__main__"}
_OF_PROCESS = {"chdir", "environ"}

_WatchedGroup = tuple[int, tuple[tuple[object, ...], ...], bool]
_Owner = tuple[str, OwnerPath, bool]


class _ChosenGroups(NamedTuple):
    """The arguments `groups`, `mapped`, `reported` and `guarded_groups` of task_changes.Plan."""

    watched: list[_WatchedGroup]
    mapped: list[int]
    reported: list[tuple[object, ...]]
    guarded: list[_WatchedGroup]


class _CalledGroup(NamedTuple):
    """The argument `called` of task_changes.Plan, and the bytes of a copy."""

    number: int
    watched: tuple[tuple[object, ...], ...]
    is_large: bool
    size: int


def with_watch(
    state: PickledCall, groups: list[Group], snapshot: Snapshot, workers: Workers, is_bound: bool
) -> PickledCall:
    """Return a program_state.State that watches all that its calls can read.

    With `is_bound`, the jobs bring the values of the function's partial.
    """
    rule = workers.what_stays.script
    assigned_first = {name for each in snapshot.reached.codes for name in names_of(each.code).assigned_first}
    chosen = _choose_groups(groups, snapshot, workers, assigned_first)
    owners, guarded_owners = _owners_to_watch(snapshot, workers)
    restores_process = rule.is_undone and _needs_process_restored(snapshot)
    called = _called_group(groups, snapshot, workers, is_bound)
    if rule.is_tracked:
        state = _with_pool(state, snapshot)
    if not (chosen.watched or owners or restores_process or called):
        return state
    # A pool's processes keep their caches, whatever the program empties.
    caches = sorted(_names_of_caches(snapshot) if rule.is_undone else _tested_names(snapshot))
    read_names = sorted(snapshot.code.names - assigned_first) if owners else []
    sizes = {number: _bytes_of(groups[number]) for number, *_ in chosen.watched if rule.is_undone}
    if called is not None:
        sizes[called.number] = called.size
    arguments = (
        chosen.watched,
        chosen.mapped,
        caches,
        rule.is_undone,
        chosen.reported,
        owners,
        read_names,
        restores_process,
        called and (called.number, called.watched, called.is_large),
        sorted(sizes.items()),
        chosen.guarded,
        guarded_owners,
    )
    return PickledCall(task_changes.with_plan, state, PickledCall(task_changes.Plan, *arguments))


def _called_group(
    groups: list[Group], snapshot: Snapshot, workers: Workers, is_bound: bool
) -> _CalledGroup | None:
    """Return the group of the callable; None if no call can change that."""
    numbers = [number for number, group in enumerate(groups) if CALLED in group.variables]
    if not (numbers and snapshot.function_has_state):
        return None
    group = groups[numbers[0]]
    watched = tuple(map(tuple, group.variables)) if _can_compare(group, snapshot, workers) else ()
    # Partials with other values must share their bundle, so the worker measures these itself.
    if is_bound and group.variables == (CALLED,):
        return _CalledGroup(numbers[0], watched, is_large=False, size=0)
    return _CalledGroup(numbers[0], watched, len(group.data) > task_changes.MOST_COPIED, _bytes_of(group))


def _can_compare(group: Group, snapshot: Snapshot, workers: Workers) -> bool:
    """Return whether a comparison of the callable's group finds all that a new copy would undo."""
    if group.checks or not workers.inherited.keys().isdisjoint(group.objects):  # as for a random generator
        return False
    if any(each.module in snapshot.modules.imported or "()" in each.name for each in group.variables):
        return False
    # Contents looks only into those of the program's closures that have not taken another function's name.
    functions = [obj for obj in group.objects.values() if type(obj) is FunctionType]
    return all("<" in function.__qualname__ and is_own(function.__module__) for function in functions)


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
    groups: list[Group], snapshot: Snapshot, workers: Workers, assigned_first: set[str]
) -> _ChosenGroups:
    """Choose the groups whose changes the worker undoes, or reports."""
    chosen = _ChosenGroups([], [], [], [])
    for number, group in enumerate(groups):
        variables = _variables_to_watch(group, snapshot)
        is_imported = any(variable.module in snapshot.modules.imported for variable in variables)
        rule = workers.what_stays.of_variables(is_imported)
        if not variables:
            continue
        has_shared_part = any(key in group.objects for key in workers.inherited)  # writing is meant to last
        watched = (number, tuple(map(tuple, variables)), not has_shared_part)
        if rule.needs_watching:
            chosen.watched.append(watched)
        elif is_imported:
            chosen.guarded.append(watched)
        if rule.is_undone and _is_mapped(group) and _loads_quickly(group):
            chosen.mapped.append(number)
        if rule.warns:  # a task that sets a variable for itself does not read what another has left
            chosen.reported.extend(tuple(each) for each in variables if each.name not in assigned_first)
    return chosen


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


def _owners_to_watch(snapshot: Snapshot, workers: Workers) -> tuple[list[_Owner], list[_Owner]]:
    """Return the arguments `owners` and `guarded_owners` of task_changes.Plan."""
    owners, guarded = [], []
    for module, path in sorted(_owners_of_new_names(snapshot)):
        is_imported = module in snapshot.modules.imported
        rule = workers.what_stays.of_variables(is_imported)
        if rule.needs_watching:
            owners.append((module, path, rule.warns))
        elif is_imported:
            guarded.append((module, path, False))
    return owners, guarded


def _owners_of_new_names(snapshot: Snapshot) -> set[tuple[str, OwnerPath]]:
    """Return the modules, definitions and enumerations' members in which calls may define new names."""
    modules = {function.module for function in snapshot.reached.codes} | snapshot.modules.as_objects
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
    if snapshot.function_has_state and CALLED in group.variables:  # see `_called_group`
        return []
    return [variable for variable in group.variables if variable != CALLED and "()" not in variable.name]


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
