"""Pickles a function with its program's state, and the arguments of its calls so that they fit into it.

pymw_worker/task_process/program_state.py loads both, and describes the groups of variables.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Iterable
from types import CellType, FunctionType
from typing import Any, NamedTuple

from pymw_worker.task_process import program_state
from pymw_worker.task_process.program_state import CALLED, describe

from pymw.errors import FunctionError
from pymw.programs import notices
from pymw.programs.changes import immutable, versions
from pymw.programs.graph import call_arguments, references
from pymw.programs.graph.parts import arrays_in, overlapping
from pymw.programs.graph.parts import of as parts_of
from pymw.programs.graph.reach import Reach, Reading
from pymw.programs.graph.references import Pickler, Variable
from pymw.programs.large_data import mapped_data
from pymw.programs.notices import Audience
from pymw.programs.own_modules import imported
from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.own_modules.module_origin import is_own, top_of
from pymw.programs.own_modules.source_imports import Import
from pymw.programs.pickles import cloudpickle_layout, pickling, rebuilding
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.settings import handles

_MAX_CARRIED = 1 << 17  # bytes of variables that each call may carry, besides its arguments
_PLAIN = (list, dict, set)


class Group(NamedTuple):
    """Variables that share objects, and are therefore pickled together.

    Attributes:
        parts: The objects in them that have an identity, by id.
        moved: Their paths into a module's folder, as Pickler.dumps replaces them.
        stored: The large data that their pickle refers to.
    """

    variables: tuple[Variable, ...]
    values: list[Any]
    data: bytes
    parts: dict[int, Any]
    moved: dict[int, tuple[Any, Any]]
    stored: list[Any]


class Program:
    """What a Reach has found, as it is sent.

    Attributes:
        sent: The variables in the groups, with their values.
        imports: The imports that loading them causes.
        versions: Tell the worker when to replace what its tasks have changed.
    """

    def __init__(self, reach: Reach, audience: Audience, known: dict[Any, Any]) -> None:
        """Pickle the groups that are not known yet. Raises FunctionError if a variable cannot be sent."""
        self.reach, self._audience = reach, audience
        readings = self._sendable()
        self.sent = {variable: reading.value for variable, reading in readings.items()}
        self._groups = [
            known.get(tuple(found)) or known.setdefault(tuple(found), self._group(found, parts))
            for found, parts in _connected(readings)
        ]
        # Loading an object may run code, which needs plain values, methods, and what was found through it.
        self._groups.sort(key=lambda group: (bool(group.parts), not _has_only_functions(group)))
        self._group_of = {key: group for group in self._groups for key in group.parts}
        self.imports: list[Import] = [Import(name, (), False) for name in reach.modules]
        self.packages: set[str] = set()
        for variable, reading in reach.readings.items():
            if variable in readings or variable in reach.fixed:
                met = reading.pickler.met
                is_needed = variable in reach.needed and variable not in reach.fixed
                self.imports += [*(Import(name, (), is_needed) for name in met.modules), *met.imports()]
                self.packages |= met.packages() if variable in reach.used else set()
        certain = {one.module for one in self.imports if one.certain}
        self.imports += [Import(name, (), top_of(name) in certain) for name in reach.imports]
        contents = {one: reading.data for one, reading in reach.readings.items() if one not in reach.fixed}
        del contents[CALLED]
        # `sim.history = []` is another state, even if the program's last list was empty as well.
        ids = {one: id(value) for one, value in self.sent.items() if references.has_identity(value, False)}
        self.versions = versions.Versions(contents | reach.listings, ids, reach.modules, audience.is_local)
        for home in sorted(reach.computed - reach.guessed):
            audience.say(
                f"the function may look up names of {home} that it computes, by eval, globals() or the like, "
                "but these tasks have only the variables that its code names: keep the others in a dictionary"
            )
        self._say_of_objects(reach.objects())
        used = [one for one in readings.items() if one[0] in reach.used and _has_arrays(one[1].pickler)]
        self._arrays = arrays_in((_name(one), reading.value) for one, reading in used if reach.may_write)
        self._say_of_views(self._arrays.values())
        reach.readings = {}  # they hold copies that pickling has made

    def _sendable(self) -> dict[Variable, Reading]:
        """Return the readings to send, the last found first. Say which others the function may miss."""
        reach = self.reach
        readings = {one: reading for one, reading in reach.readings.items() if one not in reach.fixed}
        withheld = set() if self._audience.is_private else _secret(readings, reach.needed)
        found = {}
        for variable, reading in reversed(readings.items()):
            if reading.error is not None and variable in reach.needed:
                raise _explained(variable, reading) from reading.error
            if variable in reach.used:
                self._say_of(variable, reading, variable in withheld)
            if reading.error is None and variable not in withheld:
                found[variable] = reading
        return found

    def _say_of(self, variable: Variable, reading: Reading, is_withheld: bool) -> None:
        say, name, home = self._audience.say, _name(variable), variable[0]
        is_changed = variable in self.reach.changed
        if is_withheld:
            if is_changed or not self._audience.is_local:  # on this computer the import finds the same
                self._audience.say_withheld(name)
        elif handles.is_opened(reading.value) and not is_changed:
            if handles.is_used_by_program(reading.value, home, variable[2], self.reach.names):
                say(
                    f"each task opens {name} again, without what the program has done with it since, such as "
                    "settings and temporary tables: do that in the function that the task calls"
                )
        elif reading.error is not None:
            if home in self.reach.modules:
                say(
                    f"{name} cannot be sent ({call_arguments.reason(reading.error)}), so tasks have the "
                    f"value that importing {home} gives it, which may be another: pass plain values instead"
                )
        elif any(map(pickling.is_random, reading.pickler.met.kinds)):
            user = name if variable == CALLED else f"through {name}, the function"
            say(
                f"{user} uses a random generator that the program created. Each task starts with the same "
                "copy and draws the same numbers: pass each task a seed, or one of rng.spawn(number_of_tasks)"
            )

    def _say_of_objects(self, objects: Iterable[Any]) -> None:
        """Warn of objects whose copies behave differently."""
        for obj in objects:
            if type(obj) is rebuilding.CACHED and is_own(obj.__module__) and obj.cache_info().currsize:
                name = getattr(obj, "__qualname__", "a function")
                self._audience.say(
                    f"tasks compute again what the program has cached of {name}, and get other values if "
                    "these or their inputs have changed since: call its cache_clear() before you submit"
                )
            elif "id" in self.reach.read and issubclass(type(obj), dict | set) and any(map(_is_id, obj)):
                self._audience.say(
                    f"the function calls id(), and has a {type(obj).__name__} whose keys look like ids. In a "
                    "task, objects have other ids: use the objects themselves as keys, or their names"
                )

    def _say_of_views(self, groups: Iterable[list[tuple[str, Any]]]) -> None:
        """Warn if arrays overlap. Sending views as views would mean sending all of the array behind each."""
        for names in filter(None, (overlapping(arrays) for arrays in groups if len(arrays) > 1)):
            self._audience.say(
                f"arrays in {' and '.join(sorted(set(names)))} share memory, but are separate copies in the "
                "task, and changing one does not change the other: make the view in the task, or a copy here"
            )

    def _group(self, readings: dict[Variable, Reading], parts: dict[int, Any]) -> Group:
        moved: dict[int, tuple[Any, Any]] = {}
        for (home, _, _), reading in readings.items():
            if home in self.reach.modules:
                moved |= references.moving_paths(reading.objects.values(), home, self._audience.is_local)
        values = [reading.value for reading in readings.values()]
        if len(readings) == 1 and not moved:
            (reading,) = readings.values()
            return Group(tuple(readings), values, reading.data, parts, moved, reading.pickler.met.stored)
        pickler = Pickler(as_text=self.reach.as_text)
        data = pickler.dumps(values, replaced=moved)
        return Group(tuple(readings), values, data, parts, moved, pickler.met.stored)

    def dumps(self, function: Any, settings: list[tuple[str, bytes]]) -> tuple[bytes, tuple[Any, ...]]:
        """Return the pickle of the function with its settings, and the stored data that it refers to."""
        reach, pickler = self.reach, Definitions(None, self.reach, self.reach.as_text)
        names = name_of(function), getattr(function, "__module__", None)
        groups = [
            (
                one.variables,
                one.data,
                not reach.needed.isdisjoint(one.variables),
                not reach.used.isdisjoint(one.variables),
            )
            for one in self._groups
        ]
        # The worker takes the first globals of that name for its own __main__.
        homes = {home: pickler.function_in(home) for home in sorted(reach.homes, key="__main__".__ne__)}
        modules = sorted(reach.modules), self.versions.of_modules, self.versions.of_others
        imports = reach.imports, sorted(reach.views)
        arguments = names, homes, reach.named, modules, imports, groups, reach.is_anew, settings
        data = pickler.dumps(PickledCall(program_state.State, *arguments, self._audience.folder()))
        self.imports += [*(Import(name, (), False) for name in pickler.met.modules), *pickler.met.imports()]
        self.packages |= pickler.met.packages()
        return data, (*pickler.met.stored, *(one for group in self._groups for one in group.stored))

    def carrying(self, call: Any, data: bytes, pickler: Pickler) -> bytes:
        """Return the pickle of a call's arguments, with the variables that share an object with them.

        Args:
            call: The pair (args, kwargs).
            data: Its pickle without any variables.
            pickler: The one that has written that.
        """
        data = mapped_data.pickled(data, pickler.met.stored)
        if self.reach.may_write and _has_arrays(pickler):
            given_arrays = arrays_in([("the arguments", call)]).items()
            self._say_of_views(arrays + self._arrays.get(owner, []) for owner, arrays in given_arrays)
        written = pickler.memo.copy()
        if "id" in self.reach.read:
            self._say_of_objects(obj for _, obj in written.values())
        # Each worker makes these with their class or module, and only a name could lead to them there.
        for _, obj in map(written.__getitem__, self.reach.owners & written.keys()):
            if type(obj) is FunctionType and not references.is_named(obj):
                self._audience.say(
                    f"an argument is the function {obj.__qualname__}, which has no name of its own. The task "
                    "gets a copy, for which `is` and `==` are false: define it with def"
                )
        shared = self._group_of.keys() & written.keys()
        groups = {id(group): group for group in map(self._group_of.__getitem__, shared)}.values()
        if not groups:
            return data
        variables = [variable for group in groups for variable in group.variables]
        if sum(len(group.data) for group in groups) > len(data) + _MAX_CARRIED:
            given = set(map(id, parts_of(call, with_closures=True)))
            # Not for parts that a library shares between its objects, such as the columns of two tables.
            if any(key in given or type(self._group_of[key].parts[key]) in _PLAIN for key in shared):
                self._audience.say(
                    f"an argument is also a part of {_name(variables[0])}, "
                    "which is too large to send with each call. The task gets a copy, and changing one "
                    "does not change the other: pass its index or key instead"
                )
            return data
        values = [value for group in groups for value in group.values]
        moved = {key: one for group in groups for key, one in group.moved.items()}
        carrier = Pickler(as_text=self.reach.as_text, is_of_call=True)
        carrier.remakes_locks = True  # those of the arguments were refused before
        data = carrier.dumps(PickledCall(program_state.carry, variables, values), call, replaced=moved)
        return mapped_data.pickled(data, carrier.met.stored)


def name_of(function: Any) -> str:
    """Return the name of any callable."""
    return str(getattr(function, "__name__", type(function).__name__))


class Definitions(Pickler):
    """Writes the named functions and classes that are sent by value, without their variables."""

    def __init__(self, file: Any, reach: Reach, as_text: bool) -> None:
        super().__init__(file, as_text)
        self._reach = reach
        self._namespaces: dict[str, dict[str, Any]] = {}

    def function_in(self, home: str) -> PickledCall:
        """Return what is unpickled as a function that has the globals of a module."""
        make, names = self.namespace(home)
        return PickledCall(make, PickledCall(compile, "", "", "exec"), names, None, None, None)

    def reference(self, obj: Any) -> Any:
        return None if is_by_value(obj.__module__) else super().reference(obj)

    def module(self, name: str) -> Any:
        return cloudpickle_layout.import_module, (name,)

    def namespace(self, home: str) -> tuple[Any, Any]:
        if not is_by_value(home):
            return super().namespace(home)
        if home not in self._namespaces:
            values = vars(sys.modules[home])
            names = ("__package__", "__name__", "__path__", "__file__")
            self._namespaces[home] = {name: values[name] for name in names if name in values}
        return cloudpickle_layout.make_function, self._namespaces[home]

    def cell_contents(self, cell: CellType) -> list[Any]:
        return [] if id(cell) in self._reach.owners else super().cell_contents(cell)

    def attributes(self, function: FunctionType) -> dict[str, Any]:
        found = super().attributes(function)
        if id(function) in self._reach.owners:
            found |= {"__defaults__": None, "__kwdefaults__": function.__kwdefaults__ and {}, "__dict__": {}}
        return found

    def completed(self, obj: Any, reduced: Any) -> Any:
        if (variables := self._reach.of_classes.get(id(obj))) and len(reduced) == 6:
            for name in variables:
                cloudpickle_layout.class_attributes(reduced).pop(name, None)
        return self.whole(obj, reduced)

    def whole(self, obj: Any, reduced: Any) -> Any:
        """Return how to pickle what has been stripped of its variables."""
        return super().completed(obj, reduced)


def _connected(readings: dict[Variable, Reading]) -> Iterable[tuple[dict[Variable, Reading], dict[int, Any]]]:
    """Return the readings in groups that share no object, each with its objects."""
    groups: dict[Variable, tuple[dict[Variable, Reading], dict[int, Any]]] = {}  # by their first variable
    first: dict[int, Variable] = {}  # by id of an object
    for variable, reading in readings.items():
        parts = {
            key: obj
            for key, obj in reading.objects.items()
            if type(obj) not in immutable.ATOMS and references.has_identity(obj, obj is reading.value)
        }
        found = {variable: reading}
        for other in dict.fromkeys(first[key] for key in parts if key in first):
            earlier = groups.pop(other)
            found, parts = earlier[0] | found, earlier[1] | parts
        groups[variable] = found, parts
        first.update(dict.fromkeys(parts, variable))
    return groups.values()


def _has_only_functions(group: Group) -> bool:
    """Return whether its values are functions, without any instance of the program's classes in them."""
    are_functions = all(type(value) is FunctionType for value in group.values)
    return are_functions and not any(is_own(type(part).__module__) for part in group.parts.values())


def _secret(readings: dict[Variable, Reading], needed: set[Variable]) -> set[Variable]:
    """Return the variables with secrets, except those that the function names, or that are in a sent text."""
    optional = {variable: reading for variable, reading in readings.items() if variable not in needed}
    sources = [record.source for home in {one[0] for one in optional} if (record := imported.of(home))]

    def is_in_text(text: str | bytes) -> bool:
        data = os.fsencode(text)
        return any(b'"%b"' % data in source or b"'%b'" % data in source for source in sources)

    secrets = {
        variable: [
            text
            for text in notices.secrets_in(variable[2], reading.value, reading.objects.values())
            if not is_in_text(text)
        ]
        for variable, reading in optional.items()
    }
    texts = notices.recognizable(text for found in secrets.values() for text in found) if optional else ()
    known = [text for text in texts if not is_in_text(text)]
    return {
        one for one, reading in optional.items() if secrets[one] or any(map(reading.data.__contains__, known))
    }


def _explained(variable: Variable, reading: Reading) -> BaseException:
    assert reading.error is not None
    reason = call_arguments.reason(reading.error)
    try:
        reading.pickler.met.explain()  # more helpful than an error about some lock
    except FunctionError as error:
        reason = str(error)
    if variable != CALLED:
        name = _name(variable)
        reason += f"; this is the variable {name}: make it in the function, or pass plain values"
    return FunctionError(reason)


def _is_id(key: Any) -> bool:
    return type(key) is int and key > 1 << 22 and key % 8 == 0  # an aligned address


def _has_arrays(pickler: Pickler) -> bool:
    array = getattr(sys.modules.get("numpy"), "ndarray", ())
    return any(issubclass(kind, array) for kind in pickler.met.kinds)


def _name(variable: Variable) -> str:
    return str(describe(variable)).removeprefix("__main__.")
