"""Finds the definition of a function in its source, and the values that come with it."""

from __future__ import annotations

import ast
import functools
import inspect
import linecache
import sys
from collections.abc import Iterator
from types import BuiltinFunctionType, CellType, CodeType, FunctionType, MethodType

from pymw.programs import syntax

Definition = ast.FunctionDef | ast.AsyncFunctionDef | ast.Lambda


def definitions_of(code: CodeType) -> list[Definition]:
    """Return a function's definition; none without source, and several for lambdas on one line."""
    return _definitions_of(code, code.co_filename)  # equal code may come from different files


@functools.lru_cache(maxsize=4096)
def _definitions_of(code: CodeType, file: str) -> list[Definition]:
    linecache.checkcache(file)
    text = "".join(linecache.getlines(file))
    if file == "<string>":
        text = sys.orig_argv[2] if sys.orig_argv[1:2] == ["-c"] else ""
    parameters = list(code.co_varnames[: code.co_argcount])
    candidates = _by_place(text).get((code.co_name, code.co_firstlineno), [])
    return [each for each in candidates if positional_names(each) == parameters]


def positional_names(definition: Definition) -> list[str]:
    """Return the parameters that can be passed by position."""
    return [each.arg for each in (*definition.args.posonlyargs, *definition.args.args)]


@functools.lru_cache(maxsize=64)
def _by_place(text: str) -> dict[tuple[str, int], list[Definition]]:
    """Return the definitions in a text by their names and first lines."""
    definitions: dict[tuple[str, int], list[Definition]] = {}
    for node in ast.walk(syntax.parse_or_empty(text)):
        if isinstance(node, ast.Lambda):
            definitions.setdefault(("<lambda>", node.lineno), []).append(node)
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            line = min([node.lineno, *(each.lineno for each in node.decorator_list)])
            definitions.setdefault((node.name, line), []).append(node)
    return definitions


def default_nodes(definition: Definition) -> Iterator[tuple[str, ast.expr]]:
    """Yield each parameter that has a default, with the expression for that."""
    signature = definition.args
    yield from zip(reversed(positional_names(definition)), reversed(signature.defaults), strict=False)
    for parameter, node in zip(signature.kwonlyargs, signature.kw_defaults, strict=True):
        if node is not None:
            yield parameter.arg, node


def defaults_of(function: FunctionType) -> dict[str, object]:
    """Return the values of a function's defaults, by the names of their parameters."""
    names = function.__code__.co_varnames[: function.__code__.co_argcount]
    defaults = dict(zip(reversed(names), reversed(function.__defaults__ or ()), strict=False))
    return defaults | (function.__kwdefaults__ or {})


def closure_of(function: FunctionType) -> dict[str, object]:
    """Return the variables that a function has from the functions around it."""
    cells = zip(function.__code__.co_freevars, function.__closure__ or (), strict=True)
    return {name: cell.cell_contents for name, cell in cells if not _is_empty(cell)}


def _is_empty(cell: CellType) -> bool:
    try:
        _ = cell.cell_contents
    except ValueError:
        return True
    return False


def names_of(function: object) -> tuple[str, str]:
    """Return the module and the name of a function that is not the program's; "" for what it lacks."""
    is_plain = isinstance(function, (type, FunctionType, BuiltinFunctionType, MethodType))
    look_up = getattr if is_plain else inspect.getattr_static  # an object's `__getattr__` may do anything
    module, name = look_up(function, "__module__", ""), look_up(function, "__name__", "")
    return module if isinstance(module, str) else "", name if isinstance(name, str) else ""
