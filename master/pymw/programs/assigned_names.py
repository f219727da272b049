"""Sends along the program's assignments to names of its modules."""

from __future__ import annotations

import operator
import sys
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from pymw_worker import text
from pymw_worker.task_process import absent

from pymw.programs import pickling, synchronizers
from pymw.programs.by_value import is_by_value
from pymw.programs.changes import imported_modules
from pymw.programs.changes.imported_modules import Change
from pymw.programs.state import anew


def with_assignments(function: Callable[..., Any], used: Mapping[str, Iterable[str]]) -> Callable[..., Any]:
    """Return the function itself, or one whose pickle first repeats the program's changes to its modules.

    used: for each of the program's modules, the names that the function may use.
    """
    # In the same order in each process, for the keys of runs. Names of other modules are sent by value.
    modules = [sys.modules[name] for name in sorted(used) if name in sys.modules and not is_by_value(name)]
    changes = [
        _Assignment(_sendable(change))
        for module in modules
        for change in imported_modules.changes(module, used[module.__name__])
        if id(change.value) not in synchronizers.inherited  # an initializer assigns it in each process
    ]
    return _Prepared(function, [*modules, *changes]) if changes else function


def with_state(function: Callable[..., Any]) -> Callable[..., Any]:
    """Return a form of the function to send whose calls each see its current state."""
    return function.replaced(anew) if isinstance(function, _Prepared) else anew(function)


def _sendable(change: Change) -> Change:
    """Return the change itself, or if it can't be pickled, one that raises an error when it is used.

    The function may not use it: we only know that the name occurs in its code.
    """
    try:
        pickling.dumps(change.value)
    except Exception as error:
        if next(synchronizers.within(change.value), None) is change.value:
            return change._replace(value=synchronizers.Remade(change.value))
        owner = getattr(change.owner, "__name__", "")
        return change._replace(value=_Unsendable(f"{owner}.{change.name}", error))
    return change


class _Unsendable:
    """Unpickled as a stand-in that raises the reason whenever it is used."""

    def __init__(self, name: str, error: Exception) -> None:
        self._name = name
        self._reason = f"the program has changed it, and it cannot be sent: {text.reason(error)}"

    def __reduce__(self) -> Any:
        return absent.stand_in, (self._name, TypeError(self._reason))


class _Assignment:
    """Unpickled as None, after making the assignment."""

    def __init__(self, change: Change) -> None:
        self._change = change

    def __reduce__(self) -> Any:
        return setattr, tuple(self._change)


class _Prepared:
    """Unpickled as the function itself, after its preparations.

    First come the modules, because they may import names from each other, then the assignments.
    """

    def __init__(self, function: Callable[..., Any], before: list[Any]) -> None:
        self.__name__ = getattr(function, "__name__", type(function).__name__)
        self._all = (*before, function)

    def replaced(self, change: Callable[[Any], Any]) -> _Prepared:
        """Return a copy with `change(function)` instead of the function."""
        return _Prepared(change(self._all[-1]), [*self._all[:-1]])

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self._all[-1](*args, **kwargs)

    def __reduce__(self) -> Any:
        return operator.getitem, (self._all, -1)


# Not part of the pickle, so that volunteers do not need this module.
_Assignment.__module__ = _Unsendable.__module__ = _Prepared.__module__ = "builtins"
