"""A variable of the program, and its pickled value."""

from __future__ import annotations

from typing import Any, NamedTuple

from pymw_worker.task_process import program_state

from pymw.programs.graph import call_arguments, stand_ins
from pymw.programs.graph.definitions import module_of_globals
from pymw.programs.graph.dependencies import Dependencies
from pymw.programs.graph.pickler import GraphPickler, Replacement
from pymw.programs.pickles.references import References
from pymw.programs.settings import handles

OwnerPath = tuple[str | int, ...]
INITIALIZER_MODULE = "pymw_initializer_"  # begins the name of the module that has a pool's initializer


class Variable(NamedTuple):
    """The place where a worker assigns a value.

        SCALE = 2                 Variable("__main__", (), "SCALE")
        model.Cell.size = 3       Variable("model", ("Cell",), "size")
        def f(*, n=4): ...        Variable("__main__", ("f", "__kwdefaults__"), "n")
        the first cell of f       Variable("__main__", ("f", 0), "cell_contents")

    A name that ends with "()", such as "register()", stands for calls of that method, which the worker makes.

    Attributes:
        module: The name of the module.
        path: The way from the module to the variable's owner: a qualified name, followed by attributes and
            numbers of cells. It is empty for a global.
        name: The name that the owner has for it.
    """

    module: str
    path: OwnerPath
    name: str

    def full_name(self) -> str:
        """Return the name with its module, such as "model.Cell.size"."""
        return str(program_state.describe(self))

    def display_name(self) -> str:
        """Return the name as the main program writes it, for messages."""
        if self.module.startswith(INITIALIZER_MODULE):
            return "initargs"
        return self.full_name().removeprefix("__main__.")


# The submitted callable is treated as one more variable: a bound method or a partial holds data, too.
CALLED = Variable(*program_state.CALLED)


class PickledValue(NamedTuple):
    """The value of a variable at one moment.

    Attributes:
        value: The program's own object.
        data: The pickle of a list that has the value as its only element, as for a group of one variable.
        objects: All objects in the pickle, by id.
        references: The modules, types and large data that the pickle needs.
        dependencies: The parts of the program that the pickle needs.
        stand_ins: The pickle's substitutes for the value's unpicklable parts, by their ids.
        error: Why the value cannot be pickled; `data` and `objects` are empty then.
    """

    value: Any
    data: bytes
    objects: dict[int, Any]
    references: References
    dependencies: Dependencies
    stand_ins: dict[int, Replacement]
    error: BaseException | None = None


def pickle_value(value: Any, as_text: bool) -> PickledValue:
    """Pickle the value of a variable. An exception becomes the result's `error`.

    With `as_text`, functions are sent as source, for another version of Python.
    """
    pickled = _pickle(value, GraphPickler(as_text=as_text), replacements={})
    if pickled.error is not None and _finds_new_handles(pickled.references):
        return pickle_value(value, as_text)
    return pickled


def pickle_with_stand_ins(variable: Variable, failed: PickledValue, as_text: bool) -> PickledValue:
    """Pickle a value again, with stand-ins for its unpicklable parts. Return `failed` if that fails too."""
    # An attribute or a default is sent with its class or function, whether or not any code names it.
    is_named = not variable.path or variable.name == "cell_contents"
    replacements = stand_ins.for_parts_of(failed.value, variable.display_name(), is_named, as_text)
    if not replacements:
        return failed
    pickled = _pickle(failed.value, GraphPickler(as_text=as_text), replacements)
    # It fails again if a reducer creates a new unpicklable object each time.
    return pickled if pickled.error is None else failed


def pickle_guess(variable: Variable, value: Any, as_text: bool) -> PickledValue:
    """Pickle a global that is sent only because the task may compute its name; if that fails, a stand-in.

    The whole value is replaced, so that a growing list of futures does not count as a change at each call.
    """
    pickler = GraphPickler(as_text=as_text)
    pickler.refuses_pymw = True
    pickled = _pickle(value, pickler, replacements={})
    if pickled.error is None:
        return pickled
    reason = call_arguments.reason(pickled.error)
    return pickle_value(stand_ins.stand_in(value, variable.display_name(), reason), as_text)


def _pickle(value: Any, pickler: GraphPickler, replacements: dict[int, Replacement]) -> PickledValue:
    try:
        data = pickler.dumps([value], replacements=replacements)
    except (Exception, SystemExit) as error:  # a value's own code may call sys.exit()
        error.with_traceback(None)  # its frames would keep the pickler alive
        return PickledValue(value, b"", {}, pickler.references, pickler.dependencies(), {}, error)
    objects = pickler.written_objects()
    pickler.clear_memo()
    return PickledValue(value, data, objects, pickler.references, pickler.dependencies(), replacements)


def _finds_new_handles(references: References) -> bool:
    """Look for open databases and the like in the globals that are copied with a function, as from `exec`."""
    return handles.find(function for function in references.functions if module_of_globals(function) is None)
