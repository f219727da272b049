"""Finds and parses Python source, and walks its trees."""

from __future__ import annotations

import ast
import inspect
from types import CellType, CodeType, FunctionType

from pymw_packager.parsing import undisturbed


def source_of(code: CodeType) -> str:
    """Return the text of a function's code. Raises as `inspect.getsource`.

    Given bare code, that function would resolve the path of every imported module to find the code's own.
    """
    cells = tuple(CellType() for _ in code.co_freevars)
    return inspect.getsource(FunctionType(code, {}, closure=cells))


def parse(source: str | bytes) -> ast.Module:
    """Return the tree of a module's text. Raises as `ast.parse`."""
    return undisturbed(ast.parse, source)


def parse_or_empty(source: str | bytes) -> ast.Module:
    """Return the tree of a text, or one without statements if it is not Python, as a notebook's `%time`."""
    try:
        return parse(source)
    except (SyntaxError, ValueError, RecursionError):
        return ast.Module([], [])


def children(node: ast.AST) -> list[ast.AST]:
    """Return what `ast.iter_child_nodes` yields, except the contexts `Load`, `Store` and `Del`.

    The first `submit` visits each node of all the program's modules, so Python's nested generators matter.
    """
    nodes = []
    for field in node._fields:
        value = getattr(node, field, None)
        if type(value) is list:
            nodes += [item for item in value if isinstance(item, ast.AST)]
        elif field != "ctx" and isinstance(value, ast.AST):
            nodes.append(value)
    return nodes


def all_nodes(tree: ast.AST) -> list[ast.AST]:
    """Return the nodes of a tree in the order of `ast.walk`, without those that `children` leaves out."""
    nodes = [tree]
    for node in nodes:  # the list grows meanwhile
        nodes += children(node)
    return nodes


def last_name(node: ast.expr) -> str:
    """Return "b" for the expressions `b` and `a.b`; "" for others."""
    if isinstance(node, ast.Name):
        return node.id
    if isinstance(node, ast.Attribute):
        return node.attr
    return ""
