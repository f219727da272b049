"""Pickles the program's functions and classes for another version of Python, by their source text.

`pymw_worker.task_process.other_python` creates them again there.
"""

from __future__ import annotations

import ast
import dataclasses
import functools
import linecache
import sys
from collections.abc import Iterator
from types import CodeType, FunctionType
from typing import Any, ClassVar

from pymw_worker.task_process import other_python

from pymw.errors import FunctionError
from pymw.programs import syntax
from pymw.programs.pickles import cloudpickle_layout, own_annotations
from pymw.tasks.options import HERE

HOME = other_python.__name__
_IS_INLINED = sys.version_info >= (3, 12)
_COMPREHENSIONS = ("<listcomp>", "<setcomp>", "<dictcomp>")
_GENERATED = "<string>"  # the file name of methods that dataclasses and named tuples generate


def reduce_code(code: CodeType) -> Any:
    """Return how to pickle a code object. Raises FunctionError if its source is missing."""
    path = code.co_filename
    text = "".join(linecache.getlines(path))
    wanted = other_python.marks(code)
    try:
        codes = _in_order(other_python.compiled(text, path)[0])
        found = [one for one in codes if other_python.marks(one) == wanted]
    except SyntaxError:
        found = []
    if code not in found:
        raise FunctionError(
            f"the source of {code.co_name} is needed, because the task's Python is not {HERE}, and "
            f"{path} does not have it: keep functions in a file, and restart the program after changes"
        )
    if len(found) > 1 and _is_order_unknown(text, code.co_firstlineno):
        raise FunctionError(
            f"line {code.co_firstlineno} of {path} has several lambdas, which a Python other than {HERE} "
            "may confuse: write them on separate lines"
        )
    return other_python.code_of, (text, path, wanted, found.index(code))


def _in_order(module: CodeType) -> list[CodeType]:
    """Return all code objects of a module in the order in which Python 3.12 and newer compile them.

    These versions have no code objects for comprehensions: a function defined in one belongs to the function
    around it.
    """
    found = [module]
    for code in found:  # the list grows meanwhile
        found.extend(_defined_in(code))
    return found


def _defined_in(code: CodeType) -> Iterator[CodeType]:
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from _defined_in(constant) if constant.co_name in _COMPREHENSIONS else (constant,)


def _is_order_unknown(text: str, line: int) -> bool:
    """Return whether a comprehension iterates over a lambda's result: older Pythons compile that last."""
    if _IS_INLINED:
        return False
    comprehensions = [
        node
        for node in ast.walk(syntax.parse(text))
        if isinstance(node, ast.ListComp | ast.SetComp | ast.DictComp)
        and node.lineno <= line <= (node.end_lineno or 0)
    ]
    return any(
        isinstance(inner, ast.Lambda)
        for node in comprehensions
        for inner in ast.walk(node.generators[0].iter)
    )


def reduce_class(cls: type, reduced: Any) -> Any:
    """Return how to pickle a class whose methods Python generated; `reduced` for other classes."""
    if _is_named_tuple(cls):
        made: Any = cls
        arguments = (cls.__name__, made._fields, tuple(made._field_defaults.values()), cls.__module__)
        plain = other_python.named_tuple(*arguments)
        own = {
            name: value
            for name, value in cloudpickle_layout.class_attributes(reduced).items()
            if name not in vars(plain)
        }
        own |= {name: value for name in ("__doc__", "__qualname__") if (value := getattr(cls, name, None))}
        return (
            other_python.named_tuple,
            arguments,
            *cloudpickle_layout.with_class_attributes(reduced, own)[2:],
        )
    if "__dataclass_params__" not in vars(cls):
        return reduced
    attributes = cloudpickle_layout.class_attributes(reduced)
    attributes = {name: value for name, value in attributes.items() if not is_generated(value)}
    own = own_annotations.of(cls)
    found = {name: field for name, field in attributes.pop("__dataclass_fields__").items() if name in own}
    # `dataclass` recognizes these by their annotations, whose names may not be defined yet. KW_ONLY is in
    # the fields.
    attributes["__annotations__"] = {name: _hint(field, own[name]) for name, field in found.items()}
    fields = {name: _settings(field) for name, field in found.items() if not _is_of_class(field)}
    params = attributes.pop("__dataclass_params__")
    options = {
        name: getattr(params, name) for name in ("init", "repr", "eq", "order", "unsafe_hash", "frozen")
    }
    *made, set_state = cloudpickle_layout.with_class_attributes(reduced, attributes)
    return *made, functools.partial(other_python.finish_dataclass, set_state, options, fields)


def is_generated(value: Any) -> bool:
    """Return whether it is a method without a source text, which the other Python makes again."""
    function = getattr(value, "__wrapped__", value)  # __repr__ is protected from recursion
    return isinstance(function, FunctionType) and function.__code__.co_filename == _GENERATED


def _is_of_class(field: Any) -> bool:
    return field._field_type is dataclasses._FIELD_CLASSVAR  # type: ignore[attr-defined]


def _hint(field: Any, annotation: Any) -> Any:
    """Return an annotation for the kind of field, without any name of the program's module."""
    if _is_of_class(field):
        return ClassVar[Any]
    is_argument = field._field_type is dataclasses._FIELD_INITVAR  # type: ignore[attr-defined]
    return dataclasses.InitVar(object) if is_argument else annotation


def _settings(field: Any) -> dict[str, Any]:
    """Return the arguments that create a field again; without MISSING, which pickles do not preserve."""
    names = ("default", "default_factory", "init", "repr", "hash", "compare", "kw_only")
    given = {name: getattr(field, name) for name in names}
    given = {name: value for name, value in given.items() if value is not dataclasses.MISSING}
    return {**given, "metadata": dict(field.metadata)}


def _is_named_tuple(cls: type) -> bool:
    return cls.__bases__ == (tuple,) and hasattr(cls, "_field_defaults") and hasattr(cls, "_fields")
