"""The state of one traversal: what it has found, and what it has yet to visit."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from pymw.programs.graph.dependencies import Dependencies
from pymw.programs.graph.snapshot import Snapshot, Visited
from pymw.programs.graph.variables import (
    CALLED,
    OwnerPath,
    PickledValue,
    Variable,
    pickle_guess,
    pickle_value,
    pickle_with_stand_ins,
)
from pymw.programs.own_modules.by_value import is_by_value
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.settings import handles


class Owner(NamedTuple):
    """A module, class or function whose attributes may be variables. See Variable for `module` and `path`."""

    obj: Any
    module: str
    path: OwnerPath

    def variable(self, name: str) -> Variable:
        """Return the variable for one of its attributes."""
        return Variable(self.module, self.path, name)


class Attribute(NamedTuple):
    """What a module or class has under a name."""

    owner: Owner
    name: str
    value: Any

    @property
    def variable(self) -> Variable:
        """Return the place where a worker would assign it."""
        return self.owner.variable(self.name)


# Something to visit, or a function that visits something.
Step = Dependencies | Attribute | Callable[[], object]


class Postponed(NamedTuple):
    """A step that matters to the task only if its code has a certain name, such as that of an attribute."""

    name: str
    step: Step


class Search:
    """A traversal in progress.

    Attributes:
        snapshot: What it has found.
        visited: Where it has been.
        queue: Its next steps.
        postponed: The steps that wait until code with their name is found, or until the end.
        is_readable: Whether the task's code leads to the current step. It does not in the last phase, which
            visits the rest of the imported modules.
        is_by_name: Whether it follows only what the code names. Its snapshot then watches no contents.
        imported_variables: The globals of imported modules, and the attributes of their classes.
    """

    def __init__(
        self, snapshot: Snapshot, cache: dict[Variable, PickledValue], is_by_name: bool = False
    ) -> None:
        """Begin. Values in `cache` are used instead of the program's present ones; new ones are added."""
        self.snapshot = snapshot
        self.visited = Visited()
        self.queue: deque[Step] = deque()
        self.postponed: list[Postponed] = []
        self.is_readable = True
        self.is_by_name = is_by_name
        self.imported_variables: set[Variable] = set()
        self._cache = cache

    @property
    def is_guessing(self) -> bool:
        """Whether it has begun to add globals only because the task may compute their names."""
        return bool(self.snapshot.code.guessed_modules)

    def postpone(self, name: str, step: Step) -> None:
        """Take a step when code with this name is found, or else at the end."""
        self.postponed.append(Postponed(name, step))

    def require(self, variables: Iterable[Variable]) -> None:
        """Note that the function cannot run without these variables, if its code has led here."""
        if self.is_readable and not self.is_guessing:
            self.snapshot.variables.required.update(variables)

    def add_variable(self, variable: Variable, value: Any) -> bool:
        """Pickle and watch a variable, and queue its dependencies. Return whether it can change in place."""
        if variable in self.snapshot.variables.pickled:
            return False
        pickled = self._pickle(variable, value)
        if self.is_by_name:
            return False
        watch = self.snapshot.watch
        if pickled.error is not None:
            if self.is_readable and not handles.is_opened(value):  # the program may make it picklable
                watch.result(lambda: pickle_value(value, as_text=False).error is None)
            return False
        if type(pickled.value) is PickledCall:  # see pickle_guess
            return False
        return watch.contents(variable, value, pickled.stand_ins)

    def add_part_of_definition(self, variable: Variable, value: Any, is_constant: bool) -> None:
        """Add a value that is pickled inside its class or function.

        A constant one belongs to Python or a metaclass, and is not pickled again to look for changes.
        """
        self.snapshot.variables.in_definitions.add(variable)
        if not is_constant or self.is_by_name:
            self.add_variable(variable, value)
        elif variable not in self.snapshot.variables.pickled:
            self._pickle(variable, value)
            self.snapshot.watch.containers(value)

    def _pickle(self, variable: Variable, value: Any) -> PickledValue:
        pickled = self._cache.get(variable)
        if pickled is None:
            pickled = self._cache[variable] = self._pickle_now(variable, value)
        self.snapshot.variables.pickled[variable] = pickled
        self.snapshot.stand_ins |= pickled.stand_ins
        if pickled.error is None:
            self.queue.append(pickled.dependencies)
        return pickled

    def _pickle_now(self, variable: Variable, value: Any) -> PickledValue:
        as_text = self.snapshot.as_text
        if self.is_guessing and is_by_value(variable.module):
            return pickle_guess(variable, value, as_text)
        pickled = pickle_value(value, as_text)
        if pickled.error is not None and self._may_have_stand_ins(variable):
            return pickle_with_stand_ins(variable, pickled, as_text)
        return pickled

    def _may_have_stand_ins(self, variable: Variable) -> bool:
        """Return whether a variable with unpicklable parts is sent without them.

        An imported module's variable is not, unless the program has assigned it: the worker's own import
        gives it a value whose parts all work.
        """
        variables = self.snapshot.variables
        if variable in variables.in_definitions:
            return False
        return variable == CALLED or is_by_value(variable.module) or variable in variables.reassigned
