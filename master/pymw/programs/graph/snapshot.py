"""All that a function can reach in its program at one moment. traversal.py takes such a snapshot."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from types import FunctionType
from typing import Any

from pymw.programs.changes.watch import Watch
from pymw.programs.graph.dependencies import Dependencies, FunctionCode
from pymw.programs.graph.instructions import Lookup
from pymw.programs.graph.pickler import Replacement
from pymw.programs.graph.variables import CALLED, PickledValue, Variable
from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.own_modules.named_modules import IMPORTERS


@dataclass
class Variables:
    """The variables that were found.

    Attributes:
        pickled: Their values, in the order in which they were found.
        readable: Those that the function can read by the names in its code; all if it computes names. Only
            these cause warnings and count for a run's key. The others are the rest of the imported modules.
        required: Those readable ones that a worker cannot get from an import. If one of them cannot be
            pickled, `submit` fails.
        in_definitions: Those that are pickled inside their class or function, such as methods and bases,
            because Python needs them to create it. They are here only for their dependencies.
        reassigned: Those of imported modules that the program has assigned since the import.
        listings: For each module, class and function, the names that it has, as bytes to compare. A name
            that comes or goes changes the program's state, too.
    """

    pickled: dict[Variable, PickledValue] = field(default_factory=dict)
    readable: set[Variable] = field(default_factory=set)
    required: set[Variable] = field(default_factory=lambda: {CALLED})
    in_definitions: set[Variable] = field(default_factory=set)
    reassigned: set[Variable] = field(default_factory=set)
    listings: dict[Variable, bytes] = field(default_factory=dict)


@dataclass
class Definitions:
    """The functions and classes that a worker creates once, and then gives their variables.

    Attributes:
        by_name: Those that are sent by value, by module and qualified name.
        function_ids: The ids of functions whose defaults and attributes are variables, and of their cells.
        functions: Those functions, by the place of their code.
        class_variables: By the id of a class that is sent by value, the attributes that are variables.
    """

    by_name: dict[tuple[str, str], Any] = field(default_factory=dict)
    function_ids: set[int] = field(default_factory=set)
    functions: dict[Variable, FunctionType] = field(default_factory=dict)
    class_variables: dict[int, list[str]] = field(default_factory=dict)


@dataclass
class Modules:
    """The names of the modules that were found. The dictionaries are sets that keep their order.

    Attributes:
        by_value: The program's modules that a worker cannot import, such as __main__.
        imported: The program's other modules.
        libraries: All modules that do not belong to the program.
        submodules: Those that code uses without importing them, as xml.dom after `import xml`.
        unloaded: Those that the task's code imports, and the program has not.
        late: The program's own modules that it has not imported, and that the task may; each with
            whether the task's code leads to it.
        importable_by_value: Those in `by_value` for which the task has an import statement.
        as_objects: Those that code has as objects, so that it can read their attributes.
        passed_on: Those that code passes to other code, which may read any attribute.
    """

    by_value: dict[str, None] = field(default_factory=dict)
    imported: dict[str, None] = field(default_factory=dict)
    libraries: set[str] = field(default_factory=set)
    submodules: list[str] = field(default_factory=list)
    unloaded: set[str] = field(default_factory=set)
    late: dict[str, bool] = field(default_factory=dict)
    importable_by_value: set[str] = field(default_factory=set)
    as_objects: set[str] = field(default_factory=set)
    passed_on: set[str] = field(default_factory=set)


@dataclass
class ReachedCode:
    """What the program's code does that the task can run.

    Attributes:
        names: All names in it: of globals, attributes and functions.
        late_names: The names in the modules that only the task imports.
        read: The globals and built-in names that it reads.
        assigned: The globals and attributes that it assigns.
        may_write: Whether it may write to an array.
        lookups: What it looks up by names that it computes.
        computes_names_in: The modules that are sent by value, and whose globals it may look up in that way.
        guessed_modules: Those of them whose globals are therefore all sent.
    """

    names: set[str] = field(default_factory=set)
    late_names: set[str] = field(default_factory=set)
    read: set[str] = field(default_factory=set)
    assigned: set[str] = field(default_factory=set)
    may_write: bool = False
    lookups: set[Lookup] = field(default_factory=set)
    computes_names_in: set[str] = field(default_factory=set)
    guessed_modules: set[str] = field(default_factory=set)

    @property
    def imports_by_name(self) -> bool:
        """Whether it may import a module whose name it computes."""
        return Lookup.MODULE in self.lookups or not self.names.isdisjoint(IMPORTERS)


@dataclass
class Visited:
    """The places where a traversal has been.

    Attributes:
        definitions: Classes, functions and their wrappers, by id. Keeping them reserves the ids.
        codes: The code of functions.
        modules: The names of the program's modules.
        globals: The globals of modules that are sent by value, whether they exist or not.
    """

    definitions: dict[int, Any] = field(default_factory=dict)
    codes: set[FunctionCode] = field(default_factory=set)
    modules: set[str] = field(default_factory=set)
    globals: set[Variable] = field(default_factory=set)

    def copy(self) -> Visited:
        """Return the places so far."""
        return Visited(self.definitions.copy(), self.codes.copy(), self.modules.copy(), self.globals.copy())


@dataclass
class Snapshot:
    """All that a function, and the classes and functions among some arguments, can reach at one moment.

    Attributes:
        as_text: Whether functions are sent as source, for another version of Python.
        reached: The places that the task's code leads to, without the rest of the imported modules.
        stand_ins: What is sent instead of the unpicklable parts of variables, by their ids.
        watch: Tells whether the snapshot still matches the program.
        function_has_state: Whether a call can change the callable itself, as a method can change `self`.
        named: The part of it that the task's code names, if the rest must not reach strangers.
    """

    as_text: bool
    variables: Variables = field(default_factory=Variables)
    definitions: Definitions = field(default_factory=Definitions)
    modules: Modules = field(default_factory=Modules)
    code: ReachedCode = field(default_factory=ReachedCode)
    reached: Visited = field(default_factory=Visited)
    stand_ins: dict[int, Replacement] = field(default_factory=dict)
    watch: Watch = field(default_factory=Watch)
    function_has_state: bool = False
    named: Snapshot | None = None

    def covers(self, dependencies: Dependencies) -> bool:
        """Return whether arguments with these dependencies need nothing that the snapshot lacks."""
        reached = self.reached
        if any(id(definition) not in reached.definitions for definition in dependencies.definitions):
            return False
        if not reached.codes.issuperset(dependencies.codes):
            return False
        if any(map(is_own, dependencies.modules - reached.modules)):
            return False
        # With a module as an argument, the task may read any of its globals.
        return not any(map(is_own, dependencies.module_objects))

    def readable_objects(self) -> Iterator[Any]:
        """Yield all objects that the function can get at, some of them several times."""
        yield from self.reached.definitions.values()
        for variable in self.variables.readable:
            yield from self.variables.pickled[variable].objects.values()

    def overwritten_values(self) -> Iterator[Any]:
        """Yield the values that the code assigns over, among unpicklable variables and their attributes."""
        for variable, pickled in self.variables.pickled.items():
            if pickled.error is None and not pickled.stand_ins:
                continue
            values = {**getattr(pickled.value, "__dict__", {}), variable.name: pickled.value}
            for name, value in values.items():
                if name in self.code.assigned:
                    yield value
