"""Finds reasons to doubt that a task, which opens a handle again, gets what the program has now.

    archive = ZipFile("january.zip")
    def next_month():
        global archive; archive = ZipFile("february.zip")
    next_month()
    master.submit(lambda: archive.namelist())  # the task runs the first line, and lists January

A handle does not say how it was opened. So the program's text must show that neither its variable nor
anything that its statement reads has changed since. Whatever may have changed gets a warning.
"""

from __future__ import annotations

import ast
import os
import sys
from collections.abc import Iterator
from types import FunctionType
from typing import Any

from pymw.programs import syntax
from pymw.programs.graph.names import names_of
from pymw.programs.settings import blocks, handles, program_text

_CHANGING_METHODS = {
    *("__init__", "add", "append", "clear", "discard", "extend", "insert", "pop", "popitem", "popleft"),
    *("remove", "reverse", "setdefault", "sort", "update"),
}
_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)
_CURRENT_DIRECTORY = (
    "the current directory"  # counts as a global, which relative paths read and chdir changes
)


def possibly_changed(module: str, name: str) -> str | None:
    """Return a global that may have changed since a handle was opened; None if there is none.

    Args:
        module: The module that has the handle as a global.
        name: The name of that global. It is the result if the handle itself may have been replaced.
    """
    namespace = vars(sys.modules[module])
    # Without an opener, the worker's import opens the handle, and runs all other top-level statements, too.
    has_opener = handles.reduced(namespace[name]) is not None
    repeated = handles.opening_statements(module, [name]) if has_opener else []
    watched = {name, *_globals_read(repeated, namespace)}
    own_trees = []
    changed: set[str] = set()
    for text in program_text.texts():
        if text.module == module:
            own_trees.append(syntax.parse_or_empty(text.source))
        elif any(watched_name.encode() in text.source for watched_name in watched):
            changed.update(_assigned_from_outside(text, module))
    changed.update(_changed_in_module(own_trees, repeated))
    if name in changed:
        return name
    return min(watched & changed, default=None)


def _globals_read(statements: list[ast.stmt], namespace: dict[str, Any]) -> set[str]:
    """Return the globals that statements read, also through the module's functions that they call."""
    nodes = [node for statement in statements for node in ast.walk(statement)]
    names = {node.id for node in nodes if isinstance(node, ast.Name)}
    called = [syntax.last_name(node.func) for node in nodes if isinstance(node, ast.Call)]
    for name in called:  # the list grows meanwhile
        function = namespace.get(name)
        if type(function) is FunctionType and function.__globals__ is namespace:
            new_names = names_of(function.__code__).read - names
            names |= new_names
            called += new_names
    names &= namespace.keys()
    if any(_has_relative_path(statement, namespace) for statement in statements):
        names.add(_CURRENT_DIRECTORY)
    return names


def _has_relative_path(statement: ast.stmt, namespace: dict[str, Any]) -> bool:
    """Return whether a statement's first argument is a relative path. Later ones are modes and the like."""
    path = next(handles.simple_arguments(statement, namespace), None)
    return isinstance(path, str | os.PathLike) and not os.path.isabs(path)  # noqa: PTH117  it may be a string


def _changed_in_module(trees: list[ast.Module], repeated: list[ast.stmt]) -> Iterator[str]:
    """Yield the globals that a module may change during or after the statements that tasks repeat."""
    repeated_texts = set(map(ast.unparse, repeated))
    is_open = False
    for tree in trees:
        for statement in tree.body:
            own_targets = _repeated_within(statement, repeated_texts)
            is_open = is_open or bool(own_targets)
            for node in ast.walk(statement):
                if isinstance(node, _FUNCTIONS):  # it may be called at any time
                    yield from _changed_by_function(node)
            if is_open:
                yield from _changed_outside_functions(statement, except_for=own_targets)


def _repeated_within(outer: ast.stmt, repeated_texts: set[str]) -> set[ast.AST]:
    """Return the targets of those assignments in a top-level statement that tasks repeat."""
    targets: set[ast.AST] = set()
    for statement, _ in blocks.top_level([outer]):
        for assignment in handles.as_assignments(statement):
            if ast.unparse(assignment) in repeated_texts:
                targets.update(node for node in ast.walk(assignment) if _is_target(node))
    return targets


def _changed_outside_functions(statement: ast.stmt, except_for: set[ast.AST]) -> Iterator[str]:
    waiting: list[ast.AST] = [statement]
    while waiting:
        node = waiting.pop()
        if node not in except_for and (name := _changed_by(node)):
            yield name
        if isinstance(node, ast.comprehension):  # its target is a local variable
            waiting += node.iter, *node.ifs
        elif not isinstance(node, (*_FUNCTIONS, ast.ClassDef)):
            waiting += ast.iter_child_nodes(node)


def _changed_by_function(function: ast.AST) -> set[str]:
    nodes = list(ast.walk(function))
    declared = {name for node in nodes if isinstance(node, ast.Global) for name in node.names}
    assigned = {node.id for node in nodes if isinstance(node, ast.Name) and _is_target(node)}
    parameters = {node.arg for node in nodes if isinstance(node, ast.arg)}
    local_names = (assigned | parameters) - declared
    return {name for name in map(_changed_by, nodes) if name} - local_names


def _changed_by(node: ast.AST) -> str | None:
    """Return the variable that a node assigns, or whose object it changes in place."""
    if isinstance(node, ast.Subscript) and ast.unparse(node.value) == "globals()" and _is_target(node):
        return str(getattr(node.slice, "value", ""))
    if _is_target(node):
        return _root_of(node)
    if not isinstance(node, ast.Call):
        return None
    if isinstance(node.func, ast.Attribute) and node.func.attr in _CHANGING_METHODS:
        return _root_of(node.func)
    if syntax.last_name(node.func) == "chdir":
        return _CURRENT_DIRECTORY
    if syntax.last_name(node.func) in ("next", "setattr") and node.args:
        return _root_of(node.args[0])
    return None


def _assigned_from_outside(text: program_text.Text, module: str) -> Iterator[str]:
    """Yield the globals of a module that another text assigns, as by `data.archive = ...`."""
    text_globals = vars(sys.modules[text.module])
    for node in ast.walk(syntax.parse_or_empty(text.source)):
        if not (isinstance(node, ast.Attribute) and _is_target(node)):
            continue
        owner = syntax.last_name(node.value)
        if owner == module.rpartition(".")[2] or text_globals.get(owner) is sys.modules[module]:
            yield node.attr


def _is_target(node: ast.AST) -> bool:
    return isinstance(getattr(node, "ctx", None), ast.Store | ast.Del)


def _root_of(node: ast.AST) -> str | None:
    """Return the variable at the start of an expression such as `options.paths[0]`."""
    while isinstance(node, ast.Attribute | ast.Subscript):
        node = node.value
    return node.id if isinstance(node, ast.Name) else None
