"""Finds the functions and classes that a module's import hands to a library, which may call them in any task.

@pandas.api.extensions.register_dataframe_accessor("geo")
class Geo: ...
yaml.add_constructor("!unit", read_unit)
pandas.DataFrame.rescale = rescale

No code of the task needs to name these, yet they need their variables.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator
from functools import lru_cache

from pymw.programs import syntax
from pymw.programs.own_modules import imported
from pymw.programs.own_modules.module_origin import is_own, top_of


def names_in(module: str) -> frozenset[str]:
    """Return the names in those statements of an imported module."""
    record = imported.of(module)
    return _names_in_source(record.source) if record else frozenset()


@lru_cache(maxsize=256)
def _names_in_source(source: bytes) -> frozenset[str]:
    statements = list(_run_by_import(syntax.parse_or_empty(source)))
    libraries = _names_of_libraries(statements)
    classes = {statement.name for statement in statements if isinstance(statement, ast.ClassDef)}
    names: set[str] = set()
    for statement in statements:
        if isinstance(statement, ast.FunctionDef | ast.ClassDef):
            # Most decorators, such as lru_cache, only return something.
            registering = [each for each in statement.decorator_list if "regist" in ast.unparse(each).lower()]
            if not libraries.isdisjoint(map(_first_name, registering)):
                names.add(statement.name)
        elif not libraries.isdisjoint(map(_first_name, _receivers(statement))):
            names |= _handed_over(statement, classes)
    return frozenset(names)


def _handed_over(statement: ast.AST, classes: set[str]) -> set[str]:
    """Return a statement's names, without the functions that it only calls, as in `logging.info(count())`."""
    nodes = list(syntax.all_nodes(statement))
    called = {node.func for node in nodes if isinstance(node, ast.Call)}
    names = [node for node in nodes if isinstance(node, ast.Name)]
    return {name.id for name in names if name not in called or name.id in classes}


def _run_by_import(block: ast.AST) -> Iterator[ast.AST]:
    """Yield the statements outside of functions, classes and `if __name__ == "__main__"`."""
    for node in syntax.children(block):
        if isinstance(node, ast.expr) or (isinstance(node, ast.If) and "__main__" in ast.unparse(node.test)):
            continue
        yield node
        if not isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            yield from _run_by_import(node)


def _names_of_libraries(statements: list[ast.AST]) -> set[str]:
    """Return the names that these statements import from libraries."""
    names: set[str] = set()
    for statement in statements:
        if isinstance(statement, ast.Import):
            aliases = [alias for alias in statement.names if not is_own(alias.name)]
        elif isinstance(statement, ast.ImportFrom) and not (statement.level or is_own(statement.module)):
            aliases = statement.names
        else:
            continue
        names.update(alias.asname or top_of(alias.name) for alias in aliases)
    return names


def _receivers(statement: ast.AST) -> list[ast.expr]:
    """Return what a statement calls for its effect, or what it assigns."""
    if isinstance(statement, ast.Expr):
        return [statement.value]
    return statement.targets if isinstance(statement, ast.Assign) else []


def _first_name(expression: ast.expr) -> str | None:
    """Return "logging" for `logging.getLogger().addFilter(keep)`."""
    while isinstance(expression, ast.Call | ast.Attribute | ast.Subscript):
        expression = expression.func if isinstance(expression, ast.Call) else expression.value
    return expression.id if isinstance(expression, ast.Name) else None
