"""Replaces the parts of a variable that cannot be pickled by stand-ins, which raise an error when used.

    CONFIG = {"steps": 100, "log": open("run.log", "w")}
    def simulate():
        return run(CONFIG["steps"])

    master.submit(simulate)  # the task never touches the file, so that must not stop it

An object that the function names itself is not replaced, such as a global that is an open file. The task is
expected to need it, and `submit` can say so at once. pymw_worker/task_process/unsent.py has the stand-ins.
"""

from __future__ import annotations

import functools
import pickle
from concurrent.futures import Executor
from types import BuiltinFunctionType, CodeType, FunctionType, MethodType, MethodWrapperType
from typing import Any, NamedTuple

from pymw_worker.task_process import unsent

from pymw.programs.changes.digests import Hash
from pymw.programs.graph import call_arguments
from pymw.programs.graph.names import names_of
from pymw.programs.graph.pickler import GraphPickler, Replacement
from pymw.programs.pickles.cells import cell_contents
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.pickles.qualified_names import is_found_as, module_name_of, module_with
from pymw.programs.settings import handles

_BOUND_METHODS = (MethodType, BuiltinFunctionType, MethodWrapperType)
# Special methods that Python calls by itself, to create, inspect or remove an object.
_NOT_A_USE = {
    *("__new__", "__init__", "__del__", "__init_subclass__", "__class_getitem__", "__subclasshook__"),
    *("__class__", "__set_name__", "__repr__"),
}


def for_parts_of(value: Any, variable_name: str, is_named: bool, as_text: bool) -> dict[int, Replacement]:
    """Return stand-ins for the unpicklable parts of a value, by their ids; {} if none would help.

    Args:
        value: The value of a variable.
        variable_name: The variable's name, for the error.
        is_named: Whether the task's code names the variable, so that the value itself must stay.
        as_text: Whether functions are sent as source, for another version of Python.
    """
    finder = _UnpicklableFinder(as_text)
    try:
        finder.dump(value)
    except (Exception, SystemExit):
        return {}
    if is_named and any(id(obj) in finder.unpicklable for obj in _named_with(value)):
        return {}
    return {
        object_id: Replacement(obj, stand_in(obj, variable_name, reason))
        for object_id, (obj, reason) in finder.unpicklable.items()
    }


def _named_with(value: Any) -> list[Any]:
    """Return a value, and the objects that a call of it names or gets as arguments."""
    objects = [value]
    if type(value) is FunctionType:
        for cell in value.__closure__ or ():
            objects += cell_contents(cell)
        objects += map(value.__globals__.get, names_of(value.__code__).read)
    elif type(value) is functools.partial:
        objects += value.func, *value.args, *value.keywords.values()
    return objects


def stand_in(obj: Any, variable_name: str, reason: str) -> PickledCall:
    """Return what is unpickled as the stand-in for an object."""
    kind = type(obj)
    message = (
        f"the task uses an object of type {kind.__name__} in {variable_name}, which cannot be sent "
        f"({reason}): make it in the function, or pass plain values"
    )
    return PickledCall(unsent.stand_in, message, special_methods(kind), lineage(kind))


def lineage(kind: type) -> list[tuple[str, str]]:
    """Return the module and the qualified name of a class, and of each of its bases."""
    return [(module_name_of(base), base.__qualname__) for base in kind.__mro__]


def special_methods(kind: type) -> list[str]:
    """Return the special methods through which code can use an instance of a class."""
    names = set()
    for base in kind.__mro__[:-1]:  # without `object`
        for name, attribute in vars(base).copy().items():
            if name.startswith("__") and name.endswith("__") and callable(attribute):
                names.add(name)
    return sorted(names - _NOT_A_USE)


class _Unpicklable(NamedTuple):
    obj: Any
    reason: str


class _UnpicklableFinder(GraphPickler):
    """Goes through a value as pickle does, but notes the objects that fail and continues without them.

    Attributes:
        unpicklable: Those objects, by id.
    """

    refuses_pymw = True

    def __init__(self, as_text: bool) -> None:
        super().__init__(Hash(), as_text)
        self.unpicklable: dict[int, _Unpicklable] = {}

    def reducer_override(self, obj: Any) -> Any:
        try:
            if type(obj) in _BOUND_METHODS:  # loading `pool.map` would already use the pool's stand-in
                self._checked_reduction(obj.__self__)
            return self._checked_reduction(obj)
        except (MemoryError, RecursionError):
            raise
        except (Exception, SystemExit) as error:
            if type(obj) is CodeType:  # no function can be made of a stand-in
                raise
            self.unpicklable[id(obj)] = _Unpicklable(obj, call_arguments.reason(error))
            return object, ()

    def _checked_reduction(self, obj: Any) -> Any:
        """Return how to pickle an object. Raise an exception if that fails, or is sure to fail later."""
        reduction = super().reducer_override(obj)
        # A copy of a connection or an executor would be useless without the socket or thread deep inside it.
        is_indivisible = handles.is_opened(obj) or issubclass(type(obj), Executor)
        if is_indivisible and not handles.reduced(obj) and Hash().of(obj) is None:
            raise pickle.PicklingError("it works only in the program's process")
        if isinstance(reduction, str) and not is_found_as(module_with(obj, reduction), reduction, obj):
            raise pickle.PicklingError(f"no module has it under its name {reduction}")
        return reduction
