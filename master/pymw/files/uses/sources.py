"""Finds the definition of a function in its source."""

from __future__ import annotations

import ast
import functools
import linecache
import sys
from types import CodeType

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
    found: dict[tuple[str, int], list[Definition]] = {}
    for node in ast.walk(syntax.parse_or_empty(text)):
        if isinstance(node, ast.Lambda):
            found.setdefault(("<lambda>", node.lineno), []).append(node)
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            line = min([node.lineno, *(each.lineno for each in node.decorator_list)])
            found.setdefault((node.name, line), []).append(node)
    return found
