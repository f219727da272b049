"""Finds the imports that a program has only for what they register.

    import rioxarray               # never used by name: it gives xarray's arrays the attribute `rio`
    def bounds(array):
        return array.rio.bounds()
    master.submit(bounds, array)

Nothing that the function reaches leads to rioxarray, so tasks repeat that import.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator
from functools import lru_cache
from itertools import islice
from pathlib import Path

from pymw.programs import syntax
from pymw.programs.own_modules import module_origin, source_imports
from pymw.programs.own_modules.module_origin import Owner, is_owned_by, top_of
from pymw.programs.settings import blocks, statements
from pymw.programs.settings.registrations import Registration

_MAX_FILES = 60  # of a plug-in; the unused import of a larger package is more likely a leftover


def imports_in(tree: ast.Module) -> Iterator[Registration]:
    """Yield a registration for each unused import of a plug-in, and each library that the plug-in extends."""
    for statement, enclosing in blocks.top_level(tree.body):
        if not isinstance(statement, ast.Import):
            continue
        if not all(isinstance(block, ast.Try) for block in enclosing):
            continue
        for alias in statement.names:
            package = top_of(alias.name)
            if alias.asname or not _extended_by(package) or _uses_name(tree, package):
                continue
            for library in _extended_by(package):
                yield Registration(
                    called=(library,),
                    text=statements.importing(alias.name),
                    is_for_others=library == package,
                    last_line=statement.lineno,
                )


def _uses_name(tree: ast.Module, name: str) -> bool:
    return any(isinstance(node, ast.Name) and node.id == name for node in ast.walk(tree))


@lru_cache(maxsize=1024)
def _extended_by(package: str) -> list[str]:
    """Return the libraries in which a small installed package registers something; itself if unknown."""
    if not is_owned_by(package, Owner.INSTALLED):
        return []
    libraries: set[str] = set()
    for file in _files_if_small(package):
        try:
            source = file.read_bytes()
        except OSError:
            continue
        if b"regist" in source:
            libraries.update(_extended_in(syntax.parse_or_empty(source), package))
    return sorted(libraries)


def _files_if_small(package: str) -> list[Path]:
    spec = module_origin.spec_of(package)
    if spec is None:
        return []
    all_files = (file for folder in module_origin.locations(package) for file in Path(folder).rglob("*.py"))
    files = list(islice(all_files, _MAX_FILES + 1))
    if len(files) > _MAX_FILES:
        return []
    return files or [Path(spec.origin or "")]


def _extended_in(tree: ast.Module, package: str) -> Iterator[str]:
    """Yield the libraries whose `register` functions one of a package's modules calls when it is imported."""
    paths = dict(source_imports.bindings(ast.walk(tree), package))
    for statement, _ in blocks.top_level(tree.body):
        for invocation in blocks.invocations(statement):
            dotted_name = ast.unparse(invocation.function).split(".")
            if "regist" not in dotted_name[-1]:
                continue
            module, *_ = paths.get(dotted_name[0], (package,))
            library = top_of(module)
            if library == package:
                if isinstance(statement, ast.Expr):  # its own decorators only fill its own tables
                    yield library
            elif is_owned_by(library, Owner.INSTALLED):
                yield library
