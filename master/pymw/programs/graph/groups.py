"""Pickles those variables together that share an object.

    ROWS = [[0], [0]]
    FIRST = ROWS[0]
    def change():
        FIRST[0] = 1; return ROWS
    master.submit(change)  # [[1], [0]] only if FIRST and ROWS arrive in one pickle

One pickle of all variables would do that, too. But a worker loads groups separately: one that it cannot load
does not take the others with it, and a call's arguments bring only the group that they share an object with.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterable
from pathlib import PurePath
from types import FunctionType
from typing import Any, NamedTuple

from pymw_worker.task_process import program_state

from pymw.programs.changes.immutable import ATOMS
from pymw.programs.graph import os_functions, slices, task_checks
from pymw.programs.graph.definitions import has_identity
from pymw.programs.graph.pickler import GraphPickler, Replacement
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.graph.variables import PickledValue, Variable
from pymw.programs.large_data import shared_memory
from pymw.programs.notices import Workers
from pymw.programs.own_modules import imported
from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.pickles import plain_classes
from pymw.programs.pickles.pickled_call import PickledCall


class Group(NamedTuple):
    """Variables that share objects, and their common pickle.

    Attributes:
        variables: The variables.
        values: Their values in the program, in the same order.
        data: The pickle of that list.
        objects: The objects in it that have an identity, by id.
        replacements: The pickle's substitutes for unpicklable and shared parts, and for paths and
            functions that differ between computers.
        stored: The large data that the pickle refers to.
        checks: The checks that tasks run on its objects; see task_checks.py.
        trim: The pickler's attribute of that name.
    """

    variables: tuple[Variable, ...]
    values: list[Any]
    data: bytes
    objects: dict[int, Any]
    replacements: dict[int, Replacement]
    stored: list[Any]
    checks: list[PickledCall]
    trim: Callable[[Any], Any] | None = None


class _Component(NamedTuple):
    """Variables that are connected by shared objects, and all their objects with an identity, by id."""

    values: dict[Variable, PickledValue]
    objects: dict[int, Any]


def make_groups(
    values: dict[Variable, PickledValue],
    snapshot: Snapshot,
    workers: Workers,
    cache: dict[tuple[Variable, ...], Group],
) -> list[Group]:
    """Return variables in groups that share no object, in the order in which a worker loads them.

    Args:
        values: The variables to send.
        snapshot: The snapshot that has them.
        workers: The workers.
        cache: Groups to use instead of pickling their variables again. New ones are added to it.
    """
    groups = []
    for component in _connected_components(values):
        variables = tuple(component.values)
        if variables not in cache:
            cache[variables] = _pickle_group(component, snapshot, workers)
        groups.append(cache[variables])
    # Loading an object may run its __setstate__ or __hash__, which may need plain values and functions.
    # Its __init__ may need the class in the cell of `super()`. Each group has one list around its values.
    groups.sort(key=lambda group: (len(group.objects) > 1, not _has_only_functions(group)))
    return groups


def _connected_components(values: dict[Variable, PickledValue]) -> Iterable[_Component]:
    components: dict[Variable, _Component] = {}  # by the variable that was added to each last
    component_with: dict[int, Variable] = {}  # by id of an object: the key of its component
    for variable, pickled in values.items():
        component = _Component({variable: pickled}, _objects_with_identity(pickled))
        touched = [component_with[key] for key in component.objects if key in component_with]
        for other in dict.fromkeys(touched):
            earlier = components.pop(other)
            component = _Component(earlier.values | component.values, earlier.objects | component.objects)
        components[variable] = component
        component_with.update(dict.fromkeys(component.objects, variable))
    return components.values()


def _objects_with_identity(pickled: PickledValue) -> dict[int, Any]:
    # For these the type decides, which saves most of the time for a large table.
    mutable = {list, dict, set, *filter(plain_classes.is_plain, pickled.references.types)}
    immutable = {*ATOMS, tuple}
    objects = {
        object_id: obj
        for object_id, obj in pickled.objects.items()
        if type(obj) in mutable or (type(obj) not in immutable and has_identity(obj, obj is pickled.value))
    }
    if type(pickled.value) is tuple and id(pickled.value) in pickled.objects:
        objects[id(pickled.value)] = pickled.value
    return objects


def _pickle_group(component: _Component, snapshot: Snapshot, workers: Workers) -> Group:
    replacements = {
        key: Replacement(component.objects[key], PickledCall(shared_memory.inherited_object, key))
        for key in workers.inherited
        if key in component.objects
    }
    checks: list[PickledCall] = []
    trim = None
    for variable, pickled in component.values.items():
        copied = pickled.objects
        if workers.inherited:
            copied = {key: obj for key, obj in copied.items() if key not in workers.inherited}
        checks += task_checks.of_variable(variable.display_name(), copied, pickled.references)
        if variable.module in snapshot.modules.imported:
            replacements |= _moving_paths(pickled.objects.values(), variable.module, workers.sees_program)
        if not workers.is_private:
            replacements |= os_functions.replacements(pickled.objects, variable.module)
        if workers.gets_only_named and trim is None:
            trim = slices.trimmer(pickled.objects.values(), pickled.references, snapshot.code.names)
    has_other_pickle = bool(replacements or trim)
    for pickled in component.values.values():
        replacements |= pickled.stand_ins
    values = [pickled.value for pickled in component.values.values()]
    if len(values) == 1 and not has_other_pickle and not checks:  # the variable's own pickle will do
        (pickled,) = component.values.values()
        data, references = pickled.data, pickled.references
    else:
        pickler = GraphPickler(as_text=snapshot.as_text)
        pickler.trim = trim
        data = pickler.dumps(task_checks.after(values, checks), replacements=replacements)
        references = pickler.references
    variables = tuple(component.values)
    return Group(variables, values, data, component.objects, replacements, references.stored, checks, trim)


def _moving_paths(objects: Iterable[Any], module_name: str, is_local: bool) -> dict[int, Replacement]:
    """Return replacements for the paths into a module's folder, which is elsewhere on a worker.

    That is for a global such as `DATA = Path(__file__).parent / "data"`. A path that the module's source
    spells out stays as it is.
    """
    record = imported.of(module_name)
    if record is None or not record.root:
        return {}
    replacements = {}
    for obj in objects:
        is_path_object = issubclass(type(obj), PurePath)
        if not is_path_object and type(obj) is not str:
            continue
        path = str(obj)
        if (path + os.sep).startswith(record.root + os.sep) and os.fsencode(path) not in record.source:
            path_copy = path[:1] + path[1:]  # the original object is what is being replaced
            moved = PickledCall(
                program_state.moved, path_copy, record.root, module_name, is_path_object, is_local
            )
            replacements[id(obj)] = Replacement(obj, moved)
    return replacements


def _has_only_functions(group: Group) -> bool:
    """Return whether its values are functions, without any instance of the program's classes in them."""
    if not all(type(value) is FunctionType for value in group.values):
        return False
    return not any(is_own(type(obj).__module__) for obj in group.objects.values())
