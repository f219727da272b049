"""Reads from one of the program's texts what it does to the modules that it imports.

This looks only at syntax, so it is done once for each text. in_text.py compares it with the running program.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator
from functools import lru_cache
from typing import NamedTuple

from pymw.programs import syntax
from pymw.programs.settings import plug_ins, registrations
from pymw.programs.settings.program_text import Dotted, ImportedNames
from pymw.programs.settings.registrations import Registration, Unrepeated

Imports = tuple[tuple[str, Dotted], ...]  # the items of ImportedNames.paths
_TARGETS = ast.Attribute, ast.Subscript
_MOCK_PATCH = ("mock", "patch"), ("unittest.mock", "patch")


class LibraryCall(NamedTuple):
    """A call of something imported, with its first argument if that is a string: it may name an option."""

    function: Dotted
    key: str | None


class Effects(NamedTuple):
    """A text's effects on the modules that it imports.

    Attributes:
        assigned: The targets of its assignments, such as ("matplotlib", "rcParams", "[]").
        calls: The calls whose value it does not use, and those of functions whose names begin with "set".
        registrations: The registrations that tasks can repeat.
        unrepeated: The other registrations.
        imports: The names that it, or an earlier cell of its notebook, imports.
        names_read: All names that it reads.
        last_assignments: For each name, the last line that assigns it.
    """

    assigned: frozenset[Dotted]
    calls: frozenset[LibraryCall]
    registrations: tuple[Registration, ...]
    unrepeated: tuple[Unrepeated, ...]
    imports: Imports
    names_read: frozenset[str]
    last_assignments: dict[str, int]


@lru_cache(maxsize=4096)
def of_text(source: bytes, package: str, earlier_imports: Imports = ()) -> Effects:
    """Return the effects of a text in a package, given the imports of a notebook's earlier cells."""
    tree = syntax.parse_or_empty(source)
    nodes = syntax.all_nodes(tree)
    names = ImportedNames(nodes, package, dict(earlier_imports))
    targets = (_assigned_by(node, names) for node in nodes)
    variables = [node for node in nodes if isinstance(node, ast.Name)]
    variables.sort(key=lambda node: node.lineno)
    return Effects(
        assigned=frozenset(filter(None, targets)),
        calls=frozenset(_calls_for_effect(nodes, names)),
        registrations=(*plug_ins.imports_in(tree), *registrations.repeatable_in(tree, names)),
        unrepeated=tuple(registrations.unrepeated_in(tree, names)),
        imports=tuple(names.paths.items()),
        names_read=frozenset(node.id for node in variables if isinstance(node.ctx, ast.Load)),
        last_assignments={node.id: node.lineno for node in variables if isinstance(node.ctx, ast.Store)},
    )


def _assigned_by(node: ast.AST, names: ImportedNames) -> Dotted:
    """Return what a node assigns or deletes in an imported module; () for nothing."""
    if isinstance(node, _TARGETS) and not isinstance(node.ctx, ast.Load):
        return names.path_of(node)
    if not isinstance(node, ast.Call):
        return ()
    # setattr(library, "name", value) and mock.patch.object(library, "name", value)
    if syntax.last_name(node.func) in ("setattr", "object"):
        attribute = _string_argument(node, 1)
        if attribute is not None:
            return names.path_of(ast.Attribute(node.args[0], attribute))
    # mock.patch("library.name", value)
    target = _string_argument(node, 0)
    if target is not None and names.path_of(node.func)[-2:] in _MOCK_PATCH:
        return tuple(target.split("."))
    return ()


def _calls_for_effect(nodes: list[ast.AST], names: ImportedNames) -> Iterator[LibraryCall]:
    for node in nodes:
        call = _call_for_effect(node)
        if call is None:
            continue
        function = names.path_of(call.func)
        if function:
            yield LibraryCall(function, _string_argument(call, 0))


def _call_for_effect(node: ast.AST) -> ast.Call | None:
    """Return the call in `f(...)` as a statement, in `with f(...)`, or in any `set...(...)`."""
    if isinstance(node, ast.Expr) and isinstance(node.value, ast.Call):
        return node.value
    if isinstance(node, ast.withitem) and isinstance(node.context_expr, ast.Call):
        return node.context_expr
    if isinstance(node, ast.Call) and syntax.last_name(node.func).startswith("set"):
        return node
    return None


def _string_argument(call: ast.Call, position: int) -> str | None:
    """Return a call's argument if it is a string literal."""
    if position >= len(call.args):
        return None
    argument = call.args[position]
    if isinstance(argument, ast.Constant) and isinstance(argument.value, str):
        return argument.value
    return None
