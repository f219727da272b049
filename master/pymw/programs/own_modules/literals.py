"""Recognizes the values that a module's source spells out.

    STEPS = 10 * 1000                  # anyone who has the source knows this value
    ROWS = []                          # and this one, until the program appends to the list
    HOST = os.environ["HOST"]

Sources travel, so sending such a value reveals nothing.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator
from contextlib import suppress
from functools import lru_cache
from typing import Any

from pymw_packager.parsing import undisturbed

from pymw.programs import syntax

DEFAULTS = "__defaults__"
_PARTS_OF_LITERALS = (
    *(ast.Constant, ast.Tuple, ast.List, ast.Set, ast.Dict),
    *(ast.UnaryOp, ast.unaryop, ast.BinOp, ast.operator),
)
_Expressions = dict[tuple[str, ...], list[ast.expr]]


def is_spelled_out(source: bytes, path: tuple[str, ...], value: Any) -> bool:
    """Return whether a source gives this value to a name, such as ("STEPS",) or ("Cell", "size").

    A function's defaults have the names DEFAULTS and ("__kwdefaults__", "size") inside it.
    """
    return any(_is_value_of(expression, value) for expression in _expressions_in(source).get(path, ()))


def has_text(value: Any) -> bool:
    """Return whether a literal is a string or bytes, or contains any."""
    if type(value) is dict:
        return any(map(has_text, value.items()))
    if type(value) in (tuple, list, set):
        return any(map(has_text, value))
    return type(value) in (str, bytes)


@lru_cache(maxsize=256)
def _expressions_in(source: bytes) -> _Expressions:
    expressions: _Expressions = {}
    for path, expression in _assignments(syntax.parse_or_empty(source), ()):
        if all(isinstance(node, _PARTS_OF_LITERALS) for node in syntax.all_nodes(expression)):
            expressions.setdefault(path, []).append(expression)
    return expressions


def _assignments(block: ast.AST, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], ast.expr]]:
    """Yield each name that a block assigns outside of functions, with its expression."""
    for node in syntax.children(block):
        if isinstance(node, ast.ClassDef):
            yield from _assignments(node, (*path, node.name))
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            yield from _defaults(node.args, (*path, node.name))
        elif isinstance(node, ast.Assign):
            for target in node.targets:
                yield from _unpacked(target, node.value, path)
        elif isinstance(node, ast.AnnAssign) and node.value is not None:
            yield from _unpacked(node.target, node.value, path)
        elif not isinstance(node, ast.expr):
            yield from _assignments(node, path)


def _defaults(arguments: ast.arguments, path: tuple[str, ...]) -> Iterator[tuple[tuple[str, ...], ast.expr]]:
    yield (*path, DEFAULTS), ast.Tuple(arguments.defaults, ast.Load())
    for argument, default in zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True):
        if default is not None:
            yield (*path, "__kwdefaults__", argument.arg), default


def _unpacked(
    target: ast.expr, value: ast.expr, path: tuple[str, ...]
) -> Iterator[tuple[tuple[str, ...], ast.expr]]:
    if isinstance(target, ast.Name):
        yield (*path, target.id), value
    elif isinstance(target, ast.Tuple) and isinstance(value, ast.Tuple):  # as in `LOW, HIGH = 0, 1`
        for inner_target, inner_value in zip(target.elts, value.elts, strict=False):
            yield from _unpacked(inner_target, inner_value, path)


def _is_value_of(expression: ast.expr, value: Any) -> bool:
    with suppress(Exception):  # as for `1 / 0` in a branch that has not run
        return _are_same(_evaluated(expression), value)
    return False


@lru_cache(maxsize=1 << 14)
def _evaluated(expression: ast.expr) -> Any:
    """Return the value of constants and operators. `ast.literal_eval` refuses `1 / 137`."""
    tree = ast.fix_missing_locations(ast.Expression(expression))
    return eval(undisturbed(compile, tree, "<literal>", "eval"), {})


def _are_same(literal: Any, value: Any) -> bool:
    """Return whether a value equals a literal, and has the same types. None of the value's code runs."""
    if type(literal) is not type(value):
        return False
    if type(literal) not in (tuple, list, dict, set):
        return bool(literal == value)
    if len(literal) != len(value):
        return False
    if type(literal) is dict:
        return _are_same(list(literal.items()), list(value.items()))
    if type(literal) is set:
        return set(map(type, literal)) == set(map(type, value)) and bool(literal == value)
    return all(map(_are_same, literal, value))
