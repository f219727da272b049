"""Reads the program's modules that it has not imported, but that a task may import.

    import config                  # config.py says: STEPS = 10
    config.STEPS = 500
    def task():
        import model               # only its source shows that it reads config.STEPS
        return model.steps()

Such a module has no values to send. But it leads to modules that have some.
"""

from __future__ import annotations

import ast
import pkgutil
import sys
from collections.abc import Iterable, Iterator
from functools import lru_cache
from types import CodeType
from typing import NamedTuple

from pymw.programs import syntax
from pymw.programs.own_modules import module_files, module_origin, source_imports
from pymw.programs.own_modules.shipped_modules import can_travel, imports_of
from pymw.programs.own_modules.source_imports import Import


def is_unloaded(name: str) -> bool:
    """Return whether a module is the user's own, and the program has not imported it."""
    return name not in sys.modules and can_travel(name)


def modules_of(statement: Import) -> Iterator[str]:
    """Yield the modules that an import statement may load, and names that may be modules."""
    yield from module_origin.prefixes(statement.module)
    yield from statement.taken()
    if "*" in statement.names and can_travel(statement.module):  # as for import_module("models." + name)
        for module in pkgutil.iter_modules(module_origin.locations(statement.module)):
            yield f"{statement.module}.{module.name}"


def reached_from(name: str) -> list[str]:
    """Return the unloaded modules that an import of this name may load, directly or through each other."""
    reached = list(filter(is_unloaded, module_origin.prefixes(name)))
    for module in reached:  # the list grows meanwhile
        imported = dict.fromkeys(_imported_by(module))
        reached += [other for other in imported if other not in reached and is_unloaded(other)]
    return reached


def leads_to_values(name: str) -> bool:
    """Return whether the import of a module may use one of the user's that the program has loaded."""
    names = module_origin.prefixes(name)
    for module in reached_from(name):
        names += _imported_by(module)
    return any(other in sys.modules and can_travel(other) for other in names)


def _imported_by(name: str) -> Iterable[str]:
    return (module for statement in imports_of(name) for module in modules_of(statement))


class Source(NamedTuple):
    """A module's compiled text, and the names that its imports bind, each with the full name of its value."""

    code: CodeType
    bindings: list[tuple[str, str]]


def source_of(name: str) -> Source | None:
    """Return what a module's text says; None if it has none that compiles."""
    spec = module_origin.spec_of(name)
    text = module_files.source_of(name, spec) if spec else None
    return _compiled(text, spec.origin or name, spec.parent or "") if spec and text else None


@lru_cache(maxsize=256)
def _compiled(text: bytes, path: str, package: str) -> Source | None:
    tree = syntax.parse_or_empty(text)
    try:
        code = compile(tree, path, "exec", dont_inherit=True)
    except (SyntaxError, ValueError, RecursionError):
        return None
    bindings = source_imports.bindings(ast.walk(tree), package)
    return Source(code, [(name, ".".join(steps)) for name, steps in bindings])
