"""Recognizes code that lists directories only to find modules, as many packages find their plug-ins.

    for name in os.listdir(HERE):
        if name.endswith(".py"):
            import_module(f"lab.{name[:-3]}")

Such code gets the same value although the directory lacks the data files that package_data.py keeps here.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable
from functools import lru_cache

from pymw.programs import syntax

LISTING = frozenset(["listdir", "scandir", "iterdir", "walk"])
_HAS_LISTING = re.compile("|".join(LISTING).encode())
_KEEPING_ENTRIES = ("sorted", "list", "tuple")
# What follows an entry's variable in a test, as `ast.unparse` writes it.
_ENDS_IN_PY = r"(\.name)?\.endswith\('\.py'\)"
_SUFFIX = r"(\.suffix|(\.name)?\[-3:\])"


def finds_only_modules(sources: Iterable[bytes]) -> bool:
    """Return whether some sources list a directory, and skip all but modules wherever they do."""
    verdicts = [verdict for source in sources if _HAS_LISTING.search(source) for verdict in _verdicts(source)]
    return bool(verdicts) and all(verdicts)


@lru_cache(maxsize=256)
def _verdicts(source: bytes) -> list[bool]:
    """Return for each mention of a function that lists whether only modules get past its loop."""
    nodes = syntax.all_nodes(syntax.parse_or_empty(source))
    loops = [node for node in nodes if isinstance(node, ast.For | ast.comprehension)]
    filtered = {_function_in(loop.iter) for loop in loops if _skips_data(loop)}
    names = [node for node in nodes if isinstance(node, ast.expr) and syntax.last_name(node) in LISTING]
    renamed = [node for node in nodes if isinstance(node, ast.alias) and node.name in LISTING and node.asname]
    return [node in filtered for node in (*names, *renamed)]


def _function_in(entries: ast.expr) -> ast.expr | None:
    """Return the function whose value a loop goes through."""
    if not isinstance(entries, ast.Call):
        return None
    if syntax.last_name(entries.func) in _KEEPING_ENTRIES and entries.args:
        return _function_in(entries.args[0])
    return entries.func


def _skips_data(loop: ast.For | ast.comprehension) -> bool:
    """Return whether a loop does nothing with an entry whose name does not end in .py."""
    if not isinstance(loop.target, ast.Name):
        return False
    entry = loop.target.id
    is_module = rf"{entry}{_ENDS_IN_PY}|{entry}{_SUFFIX} == '\.py'"
    is_other = rf"not {entry}{_ENDS_IN_PY}|{entry}{_SUFFIX} != '\.py'"
    if isinstance(loop, ast.comprehension):
        return any(_has_part(test, ast.And, is_module) for test in loop.ifs)
    match loop.body:
        case [ast.If(test=test, body=[ast.Continue()]), _, *_]:
            return _has_part(test, ast.Or, is_other)
        case [ast.If(test=test, orelse=[])]:
            return _has_part(test, ast.And, is_module)
    return False


def _has_part(test: ast.expr, operator: type[ast.boolop], pattern: str) -> bool:
    """Return whether a test matches a pattern, or joins one that does with this operator."""
    parts = test.values if isinstance(test, ast.BoolOp) and isinstance(test.op, operator) else [test]
    return any(re.fullmatch(pattern, ast.unparse(part)) for part in parts)
