"""Parses Python source, one thread at a time.

Some releases of CPython 3.11 and 3.12 count the depth of the tree in a variable that all threads share, and
raise SystemError if two parse at once (CPython issue 106905). The dispatcher's thread parses, too. The lock
cannot cover the program's own threads: if they parse while it submits, it needs a newer Python.
"""

from __future__ import annotations

import ast
import os
import threading


class _Parser:
    """Owns the lock, and replaces it in a fork: the thread that held it does not exist there."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=self._replace_lock)

    def _replace_lock(self) -> None:
        self.lock = threading.RLock()


_parser = _Parser()


def lock() -> threading.RLock:
    """Return the lock to hold while a library parses."""
    return _parser.lock


def parse(source: str | bytes) -> ast.Module:
    """Return the tree of a module's text. Raises as `ast.parse`."""
    with lock():
        return ast.parse(source)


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
