"""Pickles the program's functions and classes for another version of Python, by their source text.

    def square(x):
        return x * x

    master.options(runtime="wasi").submit(square, 3)  # that Python cannot run this one's bytecode

`pymw_worker.task_process.other_python` compiles the function's file there, and picks its code object.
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

WORKER_MODULE = other_python.__name__
_INLINES_COMPREHENSIONS = sys.version_info >= (3, 12)
_COMPREHENSIONS = ("<listcomp>", "<setcomp>", "<dictcomp>")
_DATACLASS_OPTIONS = ("init", "repr", "eq", "order", "unsafe_hash", "frozen")  # each field has its kw_only
_GENERATED = "<string>"  # the file name of methods that dataclasses and named tuples generate


def reduce_code(code: CodeType) -> Any:
    """Return how to pickle a code object. Raises FunctionError if its source is missing."""
    path = code.co_filename
    text = "".join(linecache.getlines(path))
    marks = other_python.marks(code)
    try:
        module_code, *_ = other_python.compiled(text, path)
        codes = _in_order(module_code)
        candidates = [other for other in codes if other_python.marks(other) == marks]
    except SyntaxError:
        candidates = []
    if code not in candidates:
        raise FunctionError(
            f"the source of {code.co_name} is needed, because the task's Python is not {HERE}, and "
            f"{path} does not have it: keep functions in a file, and restart the program after changes"
        )
    if len(candidates) > 1 and _is_order_unknown(text, code.co_firstlineno):
        raise FunctionError(
            f"line {code.co_firstlineno} of {path} has several lambdas, which a Python other than {HERE} "
            "may confuse: write them on separate lines"
        )
    return other_python.code_of, (text, path, marks, candidates.index(code))


def _in_order(module: CodeType) -> list[CodeType]:
    """Return all code objects of a module in the order in which Python 3.12 and newer compile them.

    These versions have no code objects for comprehensions: a function defined in one belongs to the function
    around it.
    """
    codes = [module]
    for code in codes:  # the list grows meanwhile
        codes.extend(_defined_in(code))
    return codes


def _defined_in(code: CodeType) -> Iterator[CodeType]:
    for constant in code.co_consts:
        if not isinstance(constant, CodeType):
            continue
        if constant.co_name in _COMPREHENSIONS:
            yield from _defined_in(constant)
        else:
            yield constant


def _is_order_unknown(text: str, line: int) -> bool:
    """Return whether a comprehension iterates over a lambda's result: older Pythons compile that last."""
    if _INLINES_COMPREHENSIONS:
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


def reduce_class(cls: type, reduction: Any) -> Any:
    """Return how to pickle a class whose methods Python has generated; `reduction` for other classes."""
    if _is_named_tuple(cls):
        return _reduce_named_tuple(cls, reduction)
    if "__dataclass_params__" in vars(cls):
        return _reduce_dataclass(cls, reduction)
    return reduction


def _reduce_named_tuple(cls: Any, reduction: Any) -> Any:
    """Let the worker create a plain named tuple, and give it what the program has added."""
    arguments = (cls.__name__, cls._fields, tuple(cls._field_defaults.values()), cls.__module__)
    # Not only its dictionary, which the garbage collector empties when the class goes.
    plain_class = other_python.named_tuple(*arguments)
    attributes = cloudpickle_layout.class_attributes(reduction)
    added = {name: value for name, value in attributes.items() if name not in vars(plain_class)}
    for name in ("__doc__", "__qualname__"):
        if value := getattr(cls, name, None):
            added[name] = value
    _, _, *state_and_setter = cloudpickle_layout.with_class_attributes(reduction, added)
    return other_python.named_tuple, arguments, *state_and_setter


def _reduce_dataclass(cls: type, reduction: Any) -> Any:
    """Let the worker create a plain class, and apply its own `dataclass` to it."""
    all_attributes = cloudpickle_layout.class_attributes(reduction)
    attributes = {name: value for name, value in all_attributes.items() if not is_generated(value)}
    if type(attributes.get("__doc__")).__module__ == "dataclasses":  # Python 3.15 writes it on demand
        del attributes["__doc__"]
    annotations = own_annotations.of(cls)
    all_fields = attributes.pop("__dataclass_fields__")
    own_fields = {name: field for name, field in all_fields.items() if name in annotations}  # not inherited
    # `dataclass` tells the kinds of fields by their annotations, whose names may not be defined yet.
    attributes["__annotations__"] = {
        name: _hint(field, annotations[name]) for name, field in own_fields.items()
    }
    fields = {
        name: _field_arguments(field) for name, field in own_fields.items() if not _is_class_variable(field)
    }
    parameters = attributes.pop("__dataclass_params__")
    options = {name: getattr(parameters, name) for name in _DATACLASS_OPTIONS}
    *without_setter, set_state = cloudpickle_layout.with_class_attributes(reduction, attributes)
    return *without_setter, functools.partial(other_python.finish_dataclass, set_state, options, fields)


def is_generated(value: Any) -> bool:
    """Return whether it is a method without a source text, which the other Python makes again."""
    function = getattr(value, "__wrapped__", value)  # __repr__ is protected from recursion
    return isinstance(function, FunctionType) and function.__code__.co_filename == _GENERATED


def _is_class_variable(field: Any) -> bool:
    return field._field_type is dataclasses._FIELD_CLASSVAR  # type: ignore[attr-defined]


def _hint(field: Any, annotation: Any) -> Any:
    """Return an annotation for the kind of field, without any name of the program's module."""
    if _is_class_variable(field):
        return ClassVar[Any]
    is_argument = field._field_type is dataclasses._FIELD_INITVAR  # type: ignore[attr-defined]
    return dataclasses.InitVar(object) if is_argument else annotation


def _field_arguments(field: Any) -> dict[str, Any]:
    """Return the arguments that create a field again; without MISSING, which pickles do not preserve."""
    names = ("default", "default_factory", "init", "repr", "hash", "compare", "kw_only")
    given = {name: getattr(field, name) for name in names}
    given = {name: value for name, value in given.items() if value is not dataclasses.MISSING}
    return {**given, "metadata": dict(field.metadata)}


def _is_named_tuple(cls: type) -> bool:
    return cls.__bases__ == (tuple,) and hasattr(cls, "_field_defaults") and hasattr(cls, "_fields")
