"""Rule 5 for variables and arguments: warns where a task's copy will behave differently from the original.

SIZES = {id(cell): 3}
def size_of(cell):
    return SIZES.get(id(cell), 0)

master.submit(size_of, cell)  # 0 instead of 3, because the copy has another id
"""

from __future__ import annotations

from collections.abc import Iterable
from types import FunctionType
from typing import Any

from pymw.programs.graph import array_views, call_arguments
from pymw.programs.graph.array_views import NamedArray
from pymw.programs.graph.definitions import is_definition
from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.graph.variables import CALLED, PickledValue, Variable
from pymw.programs.notices import Workers
from pymw.programs.pickles.references import References
from pymw.programs.settings import handle_changes, handles

_LOWEST_ADDRESS = 1 << 22  # smaller numbers are not taken for ids


class Differences:
    """Warns of the differences between one snapshot of the program and what its tasks get."""

    def __init__(self, snapshot: Snapshot, workers: Workers) -> None:
        self._snapshot = snapshot
        self._workers = workers
        self._arrays: dict[int, list[NamedArray]] = {}  # of the variables, by the id of their memory's owner

    def check_withheld(self, variable: Variable) -> None:
        """Warn of a readable variable that is not sent because it looks like a secret."""
        # On this computer, the worker's import finds the same value as the program's did.
        if variable in self._snapshot.variables.reassigned or not self._workers.is_local:
            self._workers.warn_withheld(variable.display_name())

    def check_variable(self, variable: Variable, pickled: PickledValue) -> None:
        """Warn if the task will not have the present value of a readable variable."""
        snapshot = self._snapshot
        name = variable.display_name()
        self._check_classes(pickled.references)
        if handles.is_opened(pickled.value) and variable not in snapshot.variables.reassigned:
            self._check_handle(variable, pickled)
        elif pickled.error is not None and variable.module in snapshot.modules.imported:
            self._workers.warn(
                f"{name} cannot be sent ({call_arguments.reason(pickled.error)}), so tasks have the "
                f"value that importing {variable.module} gives it, which may be another: "
                "pass plain values instead"
            )

    def check_program(self, sent: dict[Variable, PickledValue]) -> None:
        """Warn of computed names, and of objects in the sent variables whose copies differ."""
        snapshot = self._snapshot
        for module_name in sorted(snapshot.code.computes_names_in - snapshot.code.guessed_modules):
            self._workers.warn(
                f"the function may look up names of {module_name} that it computes, by eval, globals() or "
                "the like, but these tasks have only the variables that its code names: "
                "keep the others in a dictionary"
            )
        self._check_ids(snapshot.readable_objects())
        if snapshot.code.may_write:
            self._arrays = array_views.arrays_in(
                (variable.display_name(), pickled.value)
                for variable, pickled in sent.items()
                if variable in snapshot.variables.readable and array_views.has_arrays(pickled.references)
            )
            for arrays in self._arrays.values():
                self._check_overlap(arrays)

    def check_arguments(self, call: Any, references: References, objects: dict[int, Any]) -> None:
        """Warn of a call's arguments, given the references of their pickle and its objects by id."""
        snapshot = self._snapshot
        if snapshot.code.may_write and array_views.has_arrays(references):
            for owner_id, arrays in array_views.arrays_in([("the arguments", call)]).items():
                self._check_overlap(arrays + self._arrays.get(owner_id, []))
        self._check_ids(objects.values())
        self._check_classes(references)
        # Each worker creates these with their class or module, and only a name could lead to them there.
        for function_id in objects.keys() & snapshot.definitions.function_ids:
            function = objects[function_id]
            if type(function) is FunctionType and not is_definition(function):
                self._workers.warn(
                    f"an argument is the function {function.__qualname__}, which has no name of its own. The "
                    "task gets a copy, for which `is` and `==` are false: define it with def",
                    topic="functions without names",
                )

    def warn_of_copied_argument(self, variable: Variable) -> None:
        """Warn that an argument is no longer a part of a variable in the task."""
        self._workers.warn(
            f"an argument is also a part of {variable.display_name()}, "
            "which is too large to send with each call. The task gets a copy, and changing one "
            "does not change the other: pass its index or key instead"
        )

    def _check_handle(self, variable: Variable, pickled: PickledValue) -> None:
        """Warn if opening a database, file or connection again may not give what the program has now."""
        name, handle = variable.display_name(), pickled.value
        if handles.is_used_by_program(handle, variable.module, variable.name, self._snapshot.code.names):
            self._workers.warn(
                f"each task opens {name} again, without what the program has done with it since, such as "
                "settings and temporary tables: do that in the function that the task calls"
            )
            return
        is_opened_again = pickled.error is not None or handles.reduced(handle) is not None
        is_global = not variable.path and variable != CALLED
        if not (is_opened_again and is_global) or isinstance(handle, type):
            return
        if changed := handle_changes.possibly_changed(variable.module, variable.name):
            self._workers.warn(
                f"each task opens {name} as the program did at first, but {changed} may have changed since, "
                "so it may open something else: pass the path as an argument, and open it in the function"
            )

    def _check_classes(self, references: References) -> None:
        for kind in references.lost_classes:
            self._workers.warn(
                f"tasks get each {kind.__name__} as an instance of its base class, whose library does not "
                f"pickle subclasses: give {kind.__name__} a method __reduce__, or pass plain values"
            )

    def _check_ids(self, objects: Iterable[Any]) -> None:
        if "id" not in self._snapshot.code.read:
            return
        for obj in objects:
            if issubclass(type(obj), dict | set) and any(map(_looks_like_id, obj)):
                self._workers.warn(
                    f"the function calls id(), and has a {type(obj).__name__} whose keys look like ids. In a "
                    "task, objects have other ids: use the objects themselves as keys, or their names"
                )

    def _check_overlap(self, arrays: list[NamedArray]) -> None:
        if len(arrays) > 1 and (names := array_views.overlapping(arrays)):
            self._workers.warn(
                f"arrays in {' and '.join(sorted(set(names)))} share memory, but are separate copies in the "
                "task, and changing one does not change the other: make the view in the task, or a copy here"
            )


def _looks_like_id(key: Any) -> bool:
    return type(key) is int and key > _LOWEST_ADDRESS and key % 8 == 0  # an aligned address
