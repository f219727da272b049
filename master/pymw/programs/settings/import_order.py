"""Finds the packages that the program may have imported under its settings.

    import constants                               # computes with decimal's usual 28 digits
    decimal.getcontext().prec = 6
    import tables                                  # computes with 6

A task imports the modules that its pickles name without the early settings, except for such later ones.
"""

from __future__ import annotations

import ast
from collections.abc import Collection
from functools import lru_cache

from pymw_worker.task_process.library_settings.in_force import OF_PROCESS

from pymw.programs import syntax
from pymw.programs.own_modules import source_imports
from pymw.programs.own_modules.module_origin import top_of
from pymw.programs.settings import program_text


def later_packages(modules_with_settings: Collection[str]) -> list[str]:
    """Return the packages that the main program first imports after it has used one of these libraries."""
    libraries = {top_of(module) for module in modules_with_settings if module not in OF_PROCESS}
    if not libraries:
        return []
    packages: dict[str, str] = {}  # by the names that imports have bound
    is_later: dict[str, bool] = {}
    has_used = False
    for source in program_text.main_sources():
        for name, imported_package in _imports_and_uses(source):
            if imported_package:
                packages[name] = imported_package
                is_later.setdefault(imported_package, has_used)
            elif packages.get(name) in libraries:
                has_used = True
    return sorted(filter(is_later.get, is_later))


@lru_cache(maxsize=1024)
def _imports_and_uses(source: bytes) -> list[tuple[str, str]]:
    """Return a text's names in their order, each with the package that it imports; "" for any other use."""
    nodes = syntax.all_nodes(syntax.parse_or_empty(source))
    named = [node for node in nodes if isinstance(node, ast.Name | ast.Import | ast.ImportFrom)]
    names = []
    for node in sorted(named, key=lambda node: (node.lineno, node.col_offset)):
        if isinstance(node, ast.Name):
            names.append((node.id, ""))
        else:
            names += [(name, top_of(path[0])) for name, path in source_imports.bindings([node], "")]
    return names
