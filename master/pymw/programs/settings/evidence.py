"""Decides whether a statement that is named like a registration is one.

    yaml.add_representer(Point, as_text)           # yaml keeps its arguments: tasks repeat it
    mne.simulation.add_noise(raw, covariance)      # it works on the program's data
    contextily.add_basemap(axes)                   # it downloads a map, and changes nothing in the library
    master.submit(task)

A name only makes a statement a candidate. Repeating the last two would cost each worker time, or do harm. So
the values of the arguments and the source of the function decide.
"""

from __future__ import annotations

import ast
import inspect
from collections.abc import Iterator
from enum import Enum
from itertools import islice
from types import ModuleType
from typing import Any

from pymw_worker.task_process.library_settings.place import find

from pymw.programs.own_modules.module_origin import is_own
from pymw.programs.settings import library_code
from pymw.programs.settings.library_code import UNKNOWN, Findings, Value
from pymw.programs.settings.program_text import Dotted

_MAX_INSPECTED = 100  # elements of a list or dictionary
_MAX_NESTING = 3


class Verdict(Enum):
    """The kind of a statement, which decides what becomes of it."""

    REGISTRATION = "tasks repeat it"
    WORK = "it concerns only the program"
    UNCLEAR = "tasks do not repeat it, and those that use its library get a warning"


def verdict_on(called: Dotted, call: ast.Call, namespace: dict[str, Any]) -> Verdict:
    """Judge a call that the program has made.

    Args:
        called: The path of the library's function.
        call: The call. For a decorator it is `function(...)(definition)` or `function(definition)`.
        namespace: The globals of the program's module.
    """
    arguments = _all_arguments(call)
    values = [value for argument in arguments for value in _values_in(argument, namespace)]
    has_data = any(_is_data(value.obj) for value in values if not value.in_library)
    is_named_register = "regist" in called[-1].lower()
    looks_like_work = has_data and not is_named_register
    findings = _findings_for(called, call, namespace)
    # Options such as `tqdm.pandas(desc="rows")` need not be kept; anything else that it is given must be.
    if findings.keeps_arguments or (findings.changes_library and _has_only_options(call)):
        return Verdict.UNCLEAR if looks_like_work else Verdict.REGISTRATION
    if findings.is_complete or looks_like_work:
        return Verdict.WORK
    # Its compiled code cannot be read. `sqlite3.register_adapter(Point, adapt)` has nothing to work on.
    if is_named_register and not has_data and (_has_behaviour(values) or not arguments):
        return Verdict.REGISTRATION
    return Verdict.UNCLEAR


def _has_only_options(call: ast.Call) -> bool:
    """Return whether a call has nothing but keywords with constants."""
    return not call.args and all(isinstance(argument, ast.Constant) for argument in _all_arguments(call))


def _all_arguments(call: ast.expr) -> list[ast.expr]:
    """Return the arguments of `function(...)`, and of both calls in `function(...)(...)`."""
    arguments: list[ast.expr] = []
    while isinstance(call, ast.Call):
        arguments += call.args
        arguments += [keyword.value for keyword in call.keywords]
        call = call.func
    return arguments


def _findings_for(called: Dotted, call: ast.Call, namespace: dict[str, Any]) -> Findings:
    while isinstance(call.func, ast.Call):
        call = call.func
    args = [_argument(node, namespace) for node in call.args]
    kwargs = {keyword.arg or "*": _argument(keyword.value, namespace) for keyword in call.keywords}
    if any(isinstance(node, ast.Starred) for node in call.args):
        kwargs["*"] = Value(from_arguments=True)
    try:
        return library_code.findings_for(find(called), args, kwargs)
    except Exception:  # a library's objects may raise anything when they are inspected
        return Findings(is_complete=False)


def _argument(node: ast.expr, namespace: dict[str, Any]) -> Value:
    """Return an argument. The program's own objects stay unknown, so that their methods are not read."""
    value = _value_of(node, namespace)
    if value is not None and value.in_library:  # as `Dumper=yaml.SafeDumper`
        return Value(value.obj, from_arguments=True, in_library=True)
    return Value(from_arguments=True)


def _value_of(node: ast.AST, namespace: dict[str, Any]) -> Value | None:
    """Return the present value of `name` or `name.attribute`; None for other expressions."""
    if isinstance(node, ast.Name):
        obj = namespace.get(node.id, UNKNOWN)
        return Value(obj, in_library=_belongs_to_library(obj))
    if not isinstance(node, ast.Attribute):
        return None
    owner = _value_of(node.value, namespace)
    if owner is None:
        return None
    attribute = library_code.attribute_of(owner, node.attr)
    is_part_of_owner = attribute.obj is UNKNOWN or inspect.isroutine(attribute.obj)
    if is_part_of_owner and not isinstance(owner.obj, ModuleType | type):  # as `table.values` or `table.copy`
        return owner
    return attribute


def _belongs_to_library(obj: Any) -> bool:
    if isinstance(obj, ModuleType):
        return not is_own(obj.__name__)
    return isinstance(obj, type) and not is_own(obj.__module__)


def _values_in(node: ast.AST, namespace: dict[str, Any]) -> Iterator[Value]:
    """Yield the values that an expression is computed from. A lambda does not use its variables yet."""
    value = Value() if isinstance(node, ast.Lambda) else _value_of(node, namespace)
    if value is not None:
        yield value
        return
    for child in ast.iter_child_nodes(node):
        yield from _values_in(child, namespace)


def _has_behaviour(values: list[Value]) -> bool:
    """Return whether one may be a function, a class, or an instance that has the program's methods."""
    objects = (value.obj for value in values)
    return any(obj is UNKNOWN or callable(obj) or is_own(type(obj).__module__) for obj in objects)


def _is_data(obj: Any, depth: int = 0) -> bool:
    """Return whether it is or holds a collection such as an array, a table, a graph or a recording."""
    if isinstance(obj, str | bytes | type | Enum):
        return False
    if type(obj) in (list, tuple, set, frozenset, dict):
        elements = obj.values() if type(obj) is dict else obj
        inspected = islice(elements, _MAX_INSPECTED)
        return depth >= _MAX_NESTING or any(_is_data(element, depth + 1) for element in inspected)
    return hasattr(type(obj), "__len__")
