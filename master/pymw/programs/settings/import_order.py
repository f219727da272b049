"""Finds the settings under which the program has imported each package.

    import constants                               # computes with decimal's usual 28 digits
    decimal.getcontext().prec = 6
    import tables                                  # computes with 6

A task imports the modules that its pickles name under the same settings. The import hook has seen the
precision of decimal and mpmath. Other settings have places that only a later search of the program's text
finds, and nothing has watched the time before `import pymw`. There, the order of the script's text decides.
"""

from __future__ import annotations

import ast
import pickle
import sys
from collections.abc import Mapping
from functools import lru_cache

from pymw_worker.task_process.library_settings import table
from pymw_worker.task_process.library_settings.in_force import OF_PROCESS

from pymw.programs import syntax
from pymw.programs.own_modules import import_precisions, source_imports
from pymw.programs.own_modules.import_precisions import Precisions
from pymw.programs.own_modules.module_origin import top_of
from pymw.programs.settings import program_text

# Pairs of a module's name and its settings' pickle, and the packages that were imported under these. They
# override those of an earlier entry. An entry without packages is for all.
ImportSettings = list[tuple[tuple[tuple[str, bytes], ...], list[str]]]

_PROTOCOL = 3


def settings_of_imports(early: Mapping[str, bytes]) -> ImportSettings:
    """Return the packages that the program has imported under settings, given its present early ones."""
    seen = {name: each for name, each in import_precisions.by_package.copy().items() if name in sys.modules}
    by_package = {package: dict(_pickles_of(precisions)) for package, precisions in seen.items()}
    set_before_start = dict(pair for each in import_precisions.at_start for pair in _pickles_of(each))
    for module, data in early.items():
        if module in OF_PROCESS:
            continue
        is_watched = module in import_precisions.LIBRARIES
        for package in _named_after(top_of(module)):
            if not is_watched or package not in sys.modules:
                by_package.setdefault(package, {})[module] = data
            elif package not in seen and module in set_before_start:
                by_package.setdefault(package, {})[module] = set_before_start[module]
    groups: dict[tuple[tuple[str, bytes], ...], list[str]] = {}
    # An own module that a task has imported before may have changed the precision of its process.
    if changed := [module for module in import_precisions.LIBRARIES if module in early]:
        groups[tuple((module, _pickle_of_defaults(module)) for module in changed)] = []
    for package, pickles in sorted(by_package.items()):
        if pickles:
            groups.setdefault(tuple(sorted(pickles.items())), []).append(package)
    return list(groups.items())


@lru_cache(maxsize=64)
def _pickles_of(precisions: Precisions) -> tuple[tuple[str, bytes], ...]:
    """Return each library whose precision is not that of a new process, with its settings' pickle."""
    entries: dict[str, list[object]] = {}
    for place, value in precisions:
        whole = (*value, table.DECIMAL_TRAPS) if place[0] == "decimal" else value
        if not table.is_default(place, whole):
            entries.setdefault(place[0], []).append((place, whole, False))
    return tuple((module, pickle.dumps(of_module, _PROTOCOL)) for module, of_module in entries.items())


def _pickle_of_defaults(module: str) -> bytes:
    entries = [(place, value, False) for place, value in table.DEFAULTS if place[0] == module]
    return pickle.dumps(entries, _PROTOCOL)


def _named_after(library: str) -> list[str]:
    """Return the packages that the script's text first imports after it has used a library."""
    packages: dict[str, str] = {}  # by the names that imports have bound
    is_later: dict[str, bool] = {}
    has_used = False
    for source in program_text.main_sources():
        for name, imported_package in _imports_and_uses(source):
            if imported_package:
                packages[name] = imported_package
                is_later.setdefault(imported_package, has_used)
            elif packages.get(name) == library:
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
