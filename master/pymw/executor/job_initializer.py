"""An Executor's initializer on interfaces whose workers start the processes, such as volunteers' computers.

    def load(path):
        global model
        model = read_model(path)

    with Pool(initializer=load, initargs=("model.h5",), interface="boinc", project="lab") as pool:
        pool.map(predict, samples)      # predict reads `model`

The initializer is sent as part of each function. So both share the program's variables, and workers of any
age can run it. A worker loads a function's closure anew for each call, but the variables of modules only
once. So the initializer and its arguments are variables of a small module, which is sent by value.
The keys of stored runs cover that module's text. pymw_worker/task_process/pool_state.py calls it.
"""

from __future__ import annotations

import itertools
import linecache
import sys
from collections.abc import Callable
from operator import is_not
from types import MethodType, ModuleType
from typing import Any
from weakref import WeakValueDictionary, finalize

from pymw_worker.task_process.pool_state import PENDING

from pymw.executor.initargs import FirstValues
from pymw.programs.bundles import partials
from pymw.programs.graph.program import name_of
from pymw.programs.graph.variables import INITIALIZER_MODULE

_FILE = "<pymw initializer>"
_SOURCE = """
def initialize_once():
    if pending:
        initializer, initargs = pending[0]
        initializer(*initargs)
        del pending[0]

def combine(function):
    def combined(*args, **kwargs):
        initialize_once()
        return function(*args, **kwargs)
    return combined
"""


class JobInitializer:
    """Puts an initializer before the functions of an Executor.

    Attributes:
        close: Removes its module. The next Executor then gets the same name, and so the same keys in a run.
    """

    def __init__(self, initializer: Callable[..., object], initargs: tuple[Any, ...]) -> None:
        self._module = _new_module()
        vars(self._module)[PENDING] = [(initializer, initargs)]
        self._first_values = FirstValues([initializer, *initargs])  # a method or a partial has data, too
        self.close = finalize(self, sys.modules.pop, self._module.__name__, None)
        # By the identity of the function, which the value keeps alive. The same value has the same bundle.
        self._combined: WeakValueDictionary[tuple[int, ...], Callable[..., Any]] = WeakValueDictionary()

    def undo_changes(self) -> None:
        """Let later bundles have the initializer's arguments as they were when the pool was created."""
        pending = vars(self._module)[PENDING]
        initializer, initargs = pending[0]
        values = self._first_values.now()
        if any(map(is_not, values, (initializer, *initargs))):
            pending[0] = values[0], tuple(values[1:])

    def before(self, function: Callable[..., Any]) -> Callable[..., Any]:
        """Return a function that calls the initializer once in each process, and then `function`."""
        key: tuple[int, ...] = (id(function),)
        if isinstance(function, MethodType):  # Python creates it anew on each access
            key = id(function.__func__), id(function.__self__)
        combined = self._combined.get(key)
        if combined is None:
            combined = self._combined[key] = self._module.combine(function)
            combined.__name__ = name_of(function)  # for messages, runs and the project's pages
            partials.wrapped[combined] = function
        return combined


def _new_module() -> ModuleType:
    for number in itertools.count(1):
        module = ModuleType(f"{INITIALIZER_MODULE}{number}")
        if sys.modules.setdefault(module.__name__, module) is module:
            break
    # Tracebacks show this text, and the wasi runtime compiles it.
    linecache.cache[_FILE] = len(_SOURCE), None, _SOURCE.splitlines(keepends=True), _FILE
    exec(compile(_SOURCE, _FILE, "exec", dont_inherit=True), vars(module))
    return module
