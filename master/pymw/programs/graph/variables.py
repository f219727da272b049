"""A variable of the program, and its pickled value."""

from __future__ import annotations

from typing import Any, NamedTuple

from pymw_worker.task_process import absent, program_state

from pymw.programs.graph.definitions import module_of_globals
from pymw.programs.graph.dependencies import Dependencies
from pymw.programs.graph.pickler import GraphPickler
from pymw.programs.pickles.pickled_call import PickledCall
from pymw.programs.pickles.references import References
from pymw.programs.settings import handles

OwnerPath = tuple[str | int, ...]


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
        error: Why the value cannot be pickled; `data` and `objects` are empty then.
    """

    value: Any
    data: bytes
    objects: dict[int, Any]
    references: References
    dependencies: Dependencies
    error: BaseException | None = None


def pickle_value(value: Any, as_text: bool, is_guess: bool = False) -> PickledValue:
    """Pickle the value of a variable. An exception becomes the result's `error`.

    Args:
        value: The value.
        as_text: Whether functions are sent as source, for another version of Python.
        is_guess: Whether the variable is sent only because the task may compute its name. If it cannot be
            pickled, the task then gets a stand-in that raises an error when it is used.
    """
    pickler = GraphPickler(as_text=as_text)
    pickler.refuses_pymw = is_guess
    try:
        data = pickler.dumps([value])
    except (Exception, SystemExit) as error:  # a value's own code may call sys.exit()
        if is_guess:
            cause = RuntimeError(f"it is in a variable of the program that cannot be sent: {error}")
            return pickle_value(PickledCall(absent.stand_in, f"a {type(value).__name__}", cause), as_text)
        if _finds_new_handles(pickler.references):
            return pickle_value(value, as_text)
        error.with_traceback(None)  # its frames would keep the pickler alive
        return PickledValue(value, b"", {}, pickler.references, pickler.dependencies(), error)
    objects = pickler.written_objects()
    pickler.clear_memo()
    return PickledValue(value, data, objects, pickler.references, pickler.dependencies())


def _finds_new_handles(references: References) -> bool:
    """Look for open databases and the like in the globals that are copied with a function, as from `exec`."""
    return handles.find(function for function in references.functions if module_of_globals(function) is None)
