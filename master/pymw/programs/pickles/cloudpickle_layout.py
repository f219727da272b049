"""All that the master knows of cloudpickle's private parts. test_cloudpickle_layout.py checks it.

cloudpickle reduces a function or class to (make, arguments, state, None, None, set_state). The worker's
task_process/loading.py knows the names of the functions that these call.
"""

from __future__ import annotations

import re
from types import CodeType, FunctionType
from typing import Any

import cloudpickle

_private = cloudpickle.cloudpickle
MODULE = cloudpickle.Pickler.__module__
make_function = _private._make_function  # takes the arguments of types.FunctionType
make_module = _private.dynamic_subimport  # takes a name and the variables
import_module = _private.subimport
CLASS_NUMBER = re.compile("[0-9a-f]{32}")  # among a class's arguments: tells those of one name apart
_UNNAMED = "<dynamic-code>"  # cloudpickle 3.1.3 replaces every file name with this


def of_function(pickler: Any, function: FunctionType) -> Any:
    """Return how a pickler sends a function by value, with a copy of the global variables that it names."""
    return cloudpickle.Pickler._dynamic_function_reduce(pickler, function)


def of_class(cls: type) -> Any:
    """Return how cloudpickle sends a class by value."""
    return _private._dynamic_class_reduce(cls)


def forget_class_number(cls: type) -> None:
    """Give a class a new number in its next pickle. Values that come back with the old one still find it."""
    _private._DYNAMIC_CLASS_TRACKER_BY_CLASS.pop(cls, None)


def of_type_variable(variable: Any, by_value: bool) -> Any:
    """Return how cloudpickle reduces a TypeVar; with `by_value` even one that its module has."""
    if by_value:
        return _private._make_typevar, _private._decompose_typevar(variable)
    return _private._typevar_reduce(variable)


def has_attributes(reduction: Any) -> bool:
    """Return whether a reduction has that form, in which a function or class is taken apart."""
    return len(reduction) == 6


def has_class_attributes(reduction: Any) -> bool:
    """Return whether a class's reduction is cloudpickle's own, from which `class_attributes` can read."""
    if not has_attributes(reduction):
        return False
    _, _, state, *_ = reduction
    return type(state) is tuple


def function_attributes(reduction: Any) -> dict[str, Any]:
    """Return the attributes that a reduced function gets; "__globals__" has its variables."""
    _, _, state, *_ = reduction
    attributes: dict[str, Any] = state[1]
    return attributes


def class_attributes(reduction: Any) -> dict[str, Any]:
    """Return the attributes that a reduced class gets after it is made."""
    _, _, state, *_ = reduction
    attributes: dict[str, Any] = state[0]
    return attributes


def class_body(reduction: Any) -> dict[str, Any]:
    """Return the attributes with which a reduced class is made; not for an Enum."""
    _, arguments, *_ = reduction
    body: dict[str, Any] = arguments[3]  # after the metaclass, the name and the bases
    return body


def with_class_attributes(reduction: Any, attributes: dict[str, Any]) -> Any:
    """Return a reduced class that gets other attributes."""
    make, arguments, _, *rest = reduction
    return make, arguments, (attributes, {}), *rest


def of_code(code: CodeType) -> Any:
    """Return how cloudpickle reduces a code object, with its file's name for tracebacks."""
    make, parts = cloudpickle.Pickler.dispatch_table[CodeType](code)
    return make, tuple(code.co_filename if part == _UNNAMED else part for part in parts)
