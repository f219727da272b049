"""Saves what a table of a run must say about its functions, and only the program knows.

Descriptions are JSON in the run's settings. They count for no key, and runs of earlier releases lack them:

    description of function ID      the fields of a Description
    parameters from NUMBER of NAME  the parameters of a function that joblib calls, from this task on
"""

from __future__ import annotations

import bisect
import functools
import inspect
import json
import sqlite3
from collections import defaultdict
from collections.abc import Iterable
from contextlib import suppress
from types import FunctionType
from typing import Any, NamedTuple

from pymw_packager.parsing import undisturbed

from pymw.programs import notices
from pymw.programs.changes import traits
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.graph.program import name_of, without_partials
from pymw.programs.graph.variables import CALLED, INITIALIZER_MODULE
from pymw.runs import small_values, store

_OF_FUNCTION = "description of function "
_OF_JOBLIB = "parameters from "
_PLACEHOLDER = getattr(functools, "Placeholder", object())  # since Python 3.14, a partial may leave gaps
_BY_POSITION = (inspect.Parameter.POSITIONAL_ONLY, inspect.Parameter.POSITIONAL_OR_KEYWORD)


class Description(NamedTuple):
    """A version of a function.

    Attributes:
        name: The name by which people know it: `fit` for partial(fit, n=3).
        makes_calls: Whether its tasks are chunks; None if that is unknown.
        parameters: The names of a call's arguments by position.
        bound: The arguments of its partial, by name.
        variables: The small global and enclosed variables that it reads, by name.
    """

    name: str
    makes_calls: bool | None = None
    parameters: tuple[str, ...] = ()
    bound: dict[str, Any] = {}  # noqa: RUF012  never changed
    variables: dict[str, Any] = {}  # noqa: RUF012


def row_of(number: int, bundle: CodeBundle, called: Any) -> store.Row:
    """Return the setting that describes the function with this number, given what its tasks call."""
    try:
        description = _describe(bundle, called)
    except Exception:  # for example from the attributes of a proxy: a table must never stop a program
        description = Description(bundle.entry, bundle.makes_calls)
    return f"{_OF_FUNCTION}{number}", json.dumps(description._asdict())


def _describe(bundle: CodeBundle, called: Any) -> Description:
    function, args, keywords = traits.without_wrappers(called)
    parameters = _parameters(function)
    by_position = named(parameters, args)
    gaps = tuple(name for name, value in by_position.items() if value is _PLACEHOLDER)
    bound = {name: value for name, value in by_position.items() if name not in gaps} | keywords
    small = small_values.of(bound)
    variables = small_values.of(_enclosed(function) | _variables(bundle))
    secrets = small_values.secrets_among({f"{name}=": each for name, each in small.items()} | variables)
    return Description(
        name_of(function),
        bundle.makes_calls,
        gaps + parameters[len(args) :],
        {
            name: small.get(name, f"<{type(value).__name__}>")
            for name, value in bound.items()
            if f"{name}=" not in secrets
        },
        {
            name: each
            for name, each in variables.items()
            if not (name in secrets or notices.names_secret(name))
        },
    )


def _parameters(function: Any) -> tuple[str, ...]:
    try:
        signature = undisturbed(inspect.signature, function)  # it parses those of compiled functions
    except Exception:  # many compiled functions have none
        return ()
    return tuple(name for name, each in signature.parameters.items() if each.kind in _BY_POSITION)


def _variables(bundle: CodeBundle) -> dict[str, Any]:
    """Return the globals that count for the function's key: so all its tasks have had these values."""
    if bundle.program is None:
        return {}
    readable = bundle.program.snapshot.variables.readable
    return {
        variable.display_name(): value
        for variable, value in bundle.program.sent.items()
        if variable in readable and variable != CALLED and not variable.path
        if not variable.module.startswith(INITIALIZER_MODULE)
    }


def _enclosed(function: Any) -> dict[str, Any]:
    """Return the data that a function takes from an enclosing one, as a lambda in a loop of `main` does."""
    if type(function) is not FunctionType:
        return {}
    values = {}
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # the variable has no value yet
            values[name] = cell.cell_contents
    return {name: value for name, value in values.items() if not callable(value)}


def named(parameters: tuple[str, ...], args: Iterable[Any], skipped: int = 0) -> dict[str, Any]:
    """Return arguments by their names, or else as arg1, arg2 and so on, after `skipped` such names."""
    return {
        parameters[position] if position < len(parameters) else f"arg{skipped + position + 1}": value
        for position, value in enumerate(args)
    }


class JoblibParameters:
    """Notices the parameters of the functions in joblib's batches, which are arguments of their tasks."""

    def __init__(self) -> None:
        self._last: dict[str, tuple[str, ...]] = {}  # by the function's name

    def new_rows(self, functions: Iterable[Any], next_task: int) -> list[store.Row]:
        """Return the settings for the functions of a batch that is about to be submitted."""
        found: dict[str, tuple[str, ...]] = {}
        for each in {id(function): function for function in functions}.values():
            function = without_partials(getattr(each, "function", each))  # scikit-learn wraps its functions
            name, parameters = name_of(function), _parameters(function)
            # Two lambdas have the same name, and wrong parameters are worse than none.
            found[name] = parameters if found.get(name, parameters) == parameters else ()
        new = {name: parameters for name, parameters in found.items() if self._last.get(name) != parameters}
        self._last.update(new)
        return [
            (store.sqlite_text(f"{_OF_JOBLIB}{next_task} of {name}"), json.dumps(parameters))
            for name, parameters in new.items()
        ]


class Descriptions:
    """The descriptions that a run has."""

    def __init__(self, connection: sqlite3.Connection) -> None:
        """Read them all. Raises sqlite3.Error."""
        self._of_functions: dict[int, Description] = {}
        self._of_joblib: defaultdict[str, list[tuple[int, tuple[str, ...]]]] = defaultdict(list)
        query = "SELECT name, value FROM settings WHERE name LIKE ? ORDER BY rowid"
        for setting, text in connection.execute(query, (f"{_OF_FUNCTION}%",)):
            fields = json.loads(text)
            description = Description(*(fields[name] for name in Description._fields))
            self._of_functions[int(setting.removeprefix(_OF_FUNCTION))] = description
        for setting, text in connection.execute(query, (f"{_OF_JOBLIB}%",)):
            first, _, name = setting.removeprefix(_OF_JOBLIB).partition(" of ")
            periods = self._of_joblib[name]
            while periods and periods[-1][0] >= int(first):  # the numbers of removed tasks are used again
                periods.pop()
            periods.append((int(first), tuple(json.loads(text))))

    def has(self, function: int) -> bool:
        """Return whether the function with this number is described."""
        return function in self._of_functions

    def of(self, function: int, entry: str) -> Description:
        """Return the description of a function, given its number and its name in the run."""
        return self._of_functions.get(function) or Description(entry)

    def of_joblib(self, name: str, task: int) -> tuple[str, ...]:
        """Return the parameters of a function that joblib has called in a task."""
        periods = self._of_joblib.get(name, [])
        count = bisect.bisect_right(periods, task, key=lambda period: period[0])
        return periods[count - 1][1] if count else ()
