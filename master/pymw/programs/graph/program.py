"""Writes the pickles that workers get: one of a function with its program's state, and one for each call.

    CELLS = [Cell(), Cell()]
    def position(cell):
        return CELLS.index(cell)

    master.submit(position, CELLS[1])  # ValueError if the argument arrived as a copy

So a call's pickle carries those variables again that share an object with its arguments.
pymw_worker/task_process/program_state.py loads both kinds of pickle.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import partial
from operator import attrgetter
from typing import Any

from pymw_worker.task_process import program_state

from pymw.errors import FunctionError
from pymw.programs.changes.versions import Versions
from pymw.programs.graph import (
    call_arguments,
    changed_by_tasks,
    parts,
    secret_variables,
    slices,
    task_checks,
    withheld,
)
from pymw.programs.graph.definition_pickler import DefinitionPickler
from pymw.programs.graph.definitions import has_identity
from pymw.programs.graph.dependencies import Dependencies
from pymw.programs.graph.differences import Differences
from pymw.programs.graph.groups import Group, make_groups
from pymw.programs.graph.pickler import GraphPickler, Replacement
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.graph.task_checks import TaskChecks
from pymw.programs.graph.variables import CALLED, PickledValue, Variable
from pymw.programs.large_data import mapped_data
from pymw.programs.notices import Workers
from pymw.programs.own_modules import unloaded
from pymw.programs.own_modules.module_origin import top_of
from pymw.programs.own_modules.source_imports import Import
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.pickles.references import References
from pymw.programs.settings import left_by_calls
from pymw.programs.settings.early import SettingPickles

_MAX_CARRIED = 1 << 17  # bytes of variables that each call may carry, besides its arguments


@dataclass
class PickleCache:
    """The variables as an earlier bundle has pickled them, for a `map`, whose calls all see one state."""

    values: dict[Variable, PickledValue] = field(default_factory=dict)
    groups: dict[tuple[Variable, ...], Group] = field(default_factory=dict)

    def copy(self) -> PickleCache:
        """Return a cache with the same entries."""
        return PickleCache(self.values.copy(), self.groups.copy())


class Program:
    """A snapshot in the form in which it is sent.

    Attributes:
        snapshot: What the function reaches. It no longer has the pickles of single variables.
        sent: The variables that own workers get, with their values. A run's keys cover these on all workers.
        only_for_own_workers: Those that it has for a run on own workers, and would withhold from strangers.
        imports: The imports that loading and calling the function may cause.
        packages: The top-level names of the modules that the function can get at.
        generators: The random generators that tasks get copies of; see task_checks.generators_in.
        versions: Tell a worker when to replace what its tasks have changed in the variables.
        folder: The program's directory, if its tasks get that; otherwise None.
        environment: The same for the program's environment variables.
    """

    def __init__(
        self, snapshot: Snapshot, workers: Workers, cache: PickleCache, environment: Mapping[str, str] | None
    ) -> None:
        """Pickle the groups of variables, and warn. Raises FunctionError if a variable cannot be sent."""
        self.snapshot = snapshot
        self.folder = workers.folder()
        self.environment = environment if workers.follows_environment else None
        self._workers = workers
        self._differences = Differences(snapshot, workers)
        self._task_checks = TaskChecks(snapshot, workers)
        self.only_for_own_workers: set[Variable] = set()
        self._left_out: set[Variable] = set()
        self._refusals: list[withheld.Refusal] = []
        sendable = self._sendable_variables()
        self.sent = {variable: pickled.value for variable, pickled in sendable.items()}
        sendable = {variable: sendable[variable] for variable in sendable if variable not in self._left_out}
        self._refusals += withheld.refusals_in_script(snapshot.named or snapshot, sendable)
        self._groups = make_groups(sendable, snapshot, workers, cache.groups)
        self._group_with = {object_id: group for group in self._groups for object_id in group.objects}
        self.generators = task_checks.generators_in([check for each in self._groups for check in each.checks])
        self.imports: list[Import] = []
        self.packages: set[str] = set()
        self._note_imports_of_variables()
        self.versions = self._count_versions()
        self._differences.check_program(sendable)
        snapshot.variables.pickled = {}  # they hold the copies that reducers have made

    def _sendable_variables(self) -> dict[Variable, PickledValue]:
        """Return the variables to send, and warn of the others.

        The last one found comes first, because loading a value may need the variables that it has led to.
        """
        variables = self.snapshot.variables
        candidates = {
            variable: pickled
            for variable, pickled in variables.pickled.items()
            if variable not in variables.in_definitions
        }
        secrets: set[Variable] = set()
        if not self._workers.is_private:
            secrets = secret_variables.find(candidates, variables.required)
        if self.snapshot.named is not None:
            self._withhold(candidates, secrets, self.snapshot.named)
        checked = variables.readable - self._left_out
        sendable = {}
        for variable, pickled in reversed(candidates.items()):
            if pickled.error is not None and variable in variables.required:
                raise _unsendable_error(variable, pickled) from pickled.error
            if variable in secrets:
                if variable in checked:
                    self._differences.check_withheld(variable)
                continue
            if variable in checked:
                self._differences.check_variable(variable, pickled)
            if pickled.error is None:
                sendable[variable] = pickled
        return sendable

    def _withhold(
        self, values: dict[Variable, PickledValue], secrets: set[Variable], named: Snapshot
    ) -> None:
        """Find the variables that the task's code does not name, and leave them out for strangers."""
        unnamed = withheld.find(values, named)
        if not self._workers.gets_only_named:
            self.only_for_own_workers = {each for each in unnamed - secrets if values[each].error is None}
            return
        self._left_out = unnamed
        self._refusals = withheld.refusals(unnamed, secrets, self.snapshot, named)

    def _note_imports_of_variables(self) -> None:
        variables, modules = self.snapshot.variables, self.snapshot.modules
        self.imports += [Import(name, (), False) for name in modules.imported]
        for variable, pickled in variables.pickled.items():
            if variable in variables.in_definitions:
                self._note_imports(pickled.references, are_certain=False)
            elif variable in self.sent:
                self._note_imports(pickled.references, are_certain=variable in variables.required)
            else:
                continue
            if variable in variables.readable:
                self.packages |= pickled.references.packages()
        certain = {statement.module for statement in self.imports if statement.certain}
        self.imports += [Import(name, (), top_of(name) in certain) for name in modules.submodules]

    def _note_imports(self, references: References, are_certain: bool) -> None:
        """Add the imports of one pickle. A worker that lacks a certain one cannot run the task."""
        self.imports += [Import(name, (), are_certain) for name in references.modules]
        self.imports += references.imports()

    def _count_versions(self) -> Versions:
        variables = self.snapshot.variables
        pickles = {
            variable: pickled.data
            for variable, pickled in variables.pickled.items()
            if variable not in variables.in_definitions
            and variable != CALLED
            and variable not in self._left_out
        }
        # `sim.history = []` is another state, even if the program's last list was empty as well.
        object_ids = {
            variable: id(value)
            for variable, value in self.sent.items()
            if has_identity(value, is_variable=False)
        }
        imported_modules = self.snapshot.modules.imported
        return Versions(pickles | variables.listings, object_ids, imported_modules, self._workers.is_local)

    def names_all(self, dependencies: Dependencies) -> bool:
        """Return whether no variable is withheld that arguments with these dependencies may need."""
        named = self.snapshot.named
        return named is None or not self._workers.gets_only_named or named.covers(dependencies)

    def pickle_function(
        self,
        function: Any,
        settings: SettingPickles,
        pickle_of: Callable[[Group], bytes] = attrgetter("data"),
        is_bound: bool = False,
    ) -> tuple[bytes, tuple[Any, ...]]:
        """Return the pickle of the function with its state, and the large data that it refers to.

        `pickle_of` returns the bytes that the state has for a group. With `is_bound`, it leaves out the
        values of the function's partial.
        """
        snapshot, modules = self.snapshot, self.snapshot.modules
        pickler = DefinitionPickler(None, snapshot.definitions, snapshot.as_text)
        # __main__ comes first: the worker takes the first globals with that name for its own __main__.
        by_value = sorted(modules.by_value, key=lambda name: name != "__main__")
        state = PickledCall(
            program_state.State,  # its docstring explains the arguments
            (name_of(function), getattr(function, "__module__", None)),
            {name: pickler.empty_function_of(name) for name in by_value},
            self._definitions_to_send(),
            (sorted(modules.imported), self.versions.of_imported_modules, self.versions.of_others),
            (modules.submodules, sorted(modules.importable_by_value)),
            [self._group_for_worker(group, pickle_of(group)) for group in self._groups],
            snapshot.function_has_state,
            settings.all,
            self.folder,
            self._modules_to_import_anew(),
            settings.early,
            self._refusals,
            settings.of_imports,
        )
        state = changed_by_tasks.with_watch(state, self._groups, snapshot, self._workers, is_bound)
        state = self._task_checks.added_to(state, left_by_calls.checks(snapshot, self._workers))
        data = pickler.dumps(state)
        self._note_imports(pickler.references, are_certain=False)
        self.packages |= pickler.references.packages()
        stored = list(pickler.references.stored)
        for group in self._groups:
            stored += group.stored
        return data, tuple(stored)

    def _definitions_to_send(self) -> dict[tuple[str, str], Any]:
        """Return the script's functions and classes, without those that only withheld variables lead to."""
        snapshot = self.snapshot
        definitions = snapshot.definitions.by_name
        if snapshot.named is None or not self._workers.gets_only_named:
            return definitions
        named = snapshot.named.definitions.by_name
        if not definitions.keys() <= named.keys():  # a run's key covers the modules that all of them need
            pickler = DefinitionPickler(None, snapshot.definitions, snapshot.as_text)
            pickler.dumps(definitions)
            self._note_imports(pickler.references, are_certain=False)
        return {name: definition for name, definition in definitions.items() if name in named}

    def _modules_to_import_anew(self) -> list[str]:
        """Return the modules whose import in an earlier task may have copied the program's earlier values."""
        if not self._workers.what_stays.settings.is_undone:  # an initializer may have prepared them
            return []
        return sorted(filter(unloaded.leads_to_values, self.snapshot.modules.late))

    def _group_for_worker(self, group: Group, data: bytes) -> tuple[Any, ...]:
        """Return a group as plain tuples: a worker has none of the master's classes."""
        variables = self.snapshot.variables
        is_required = not variables.required.isdisjoint(group.variables)
        is_readable = not variables.readable.isdisjoint(group.variables)
        return tuple(map(tuple, group.variables)), data, is_required, is_readable

    def pickle_call(self, call: Any, data: bytes, pickler: GraphPickler) -> bytes:
        """Return the pickle of a call's arguments, with the variables that share an object with them.

        Args:
            call: The pair (args, kwargs).
            data: Its pickle without any variables.
            pickler: The pickler that has written `data`.
        """
        data = mapped_data.pickled(data, pickler.references.stored)
        objects = pickler.written_objects()
        self._differences.check_arguments(call, pickler.references, objects)
        groups = self._groups_to_carry(call, objects, len(data))
        checks = self._task_checks.of_arguments(objects, pickler.references)
        trim = None
        if self._workers.gets_only_named:
            trim = slices.trimmer(objects.values(), pickler.references, self.snapshot.code.names)
        if groups or checks or trim:
            return self._pickle_with_groups(call, groups, checks, trim)
        return data

    def _groups_to_carry(self, call: Any, objects: dict[int, Any], size: int) -> list[Group]:
        """Return the groups that share an object with a call, unless they are much larger than it."""
        shared_ids = self._group_with.keys() & objects.keys()
        if not shared_ids:
            return []
        touched = [self._group_with[object_id] for object_id in shared_ids]
        groups = list({id(group): group for group in touched}.values())
        if sum(len(group.data) for group in groups) <= size + _MAX_CARRIED:
            return groups
        if _can_program_notice(call, [objects[object_id] for object_id in shared_ids]):
            self._differences.warn_of_copied_argument(groups[0].variables[0])
        return []

    def _pickle_with_groups(
        self, call: Any, groups: list[Group], checks: list[PickledCall], trim: Callable[[Any], Any] | None
    ) -> bytes:
        variables: list[tuple[Any, ...]] = []
        values: list[Any] = []
        replacements: dict[int, Replacement] = {}
        for group in groups:
            variables += map(tuple, group.variables)
            values += group.values
            replacements |= group.replacements
            checks = checks + group.checks
            trim = trim or group.trim
        pickler = GraphPickler(as_text=self.snapshot.as_text, for_arguments=True)
        pickler.trim = trim
        pickler.remakes_locks = True  # locks in the arguments themselves were refused before
        assignment = PickledCall(program_state.carry, variables, task_checks.after(values, checks))
        data = pickler.dumps(assignment, call, replacements=replacements)
        return mapped_data.pickled(data, pickler.references.stored)


def name_of(function: Any) -> str:
    """Return the name of any callable."""
    return str(getattr(function, "__name__", type(function).__name__))


def without_partials(function: Any) -> Any:
    """Return the function by whose name people know a callable: `fit` for partial(fit, n=3)."""
    while isinstance(function, partial) and not hasattr(function, "__name__"):
        function = function.func
    return function


def _can_program_notice(call: Any, shared_objects: list[Any]) -> bool:
    """Return whether the program itself shares these objects. pandas, for one, shares columns unnoticed."""
    given_ids = set(map(id, parts.of(call, with_closures=True)))
    return any(id(obj) in given_ids or type(obj) in (list, dict, set) for obj in shared_objects)


def _unsendable_error(variable: Variable, pickled: PickledValue) -> FunctionError:
    assert pickled.error is not None
    # An object of PyMW says more than the error about some lock inside it.
    reason = pickled.references.refusal() or call_arguments.reason(pickled.error)
    if variable != CALLED:
        name = variable.display_name()
        reason += f"; this is the variable {name}: make it in the function, or pass plain values"
    return FunctionError(reason)
