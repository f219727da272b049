"""Compares the tests that are written with those that pytest has collected, to find any that never run.

Nothing else notices a folder that pytest ignores, a suite without a subclass, or a missing mark `soak`.
"""

import ast
import inspect
from collections import defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.support.selection import calls_rounds, is_promised

_COLLECTED = pytest.StashKey[list[pytest.Item]]()  # also those that are deselected afterwards
_SOAK_SETTINGS = frozenset({"SOAKING", "rounds"})  # of soak.py


class Written(NamedTuple):
    """A test in the source; `differs_in_soak` if it has other cases or more rounds there."""

    qualified_name: str
    differs_in_soak: bool


def pytest_itemcollected(item: pytest.Item) -> None:
    item.config.stash.setdefault(_COLLECTED, []).append(item)


def has_collected_all(config: pytest.Config) -> bool:
    """Return whether this run has imported every file of tests."""
    names_paths = config.args_source == pytest.Config.ArgsSource.ARGS
    return not names_paths and not any(map(config.getoption, ("gate", "part", "quick", "ignore", "lf")))


def never_run(config: pytest.Config, files: Iterable[Path]) -> list[str]:
    """Return a sentence for each test in these files of which some case is in no gate and not in the soak."""
    cases = defaultdict(list)
    for item in filter(is_promised, config.stash[_COLLECTED]):
        cases[definition_of(item)].append(item)
    faults = []
    for path in files:
        for test in _written_in(path.read_text(encoding="utf-8")):
            items = cases[path, test.qualified_name]
            name = f"{path.relative_to(config.rootpath)}: {test.qualified_name}"
            if not items:
                faults.append(f"{name} is not collected, or applies to no class")
            elif test.differs_in_soak and not any(map(_is_in_soak, items)):
                faults.append(f"{name} differs in the soak, but lacks the mark soak")
    return faults


def definition_of(item: pytest.Item) -> tuple[Path, str]:
    """Return a test's file and qualified name in the source. Decorators may hide the function's own."""
    if item.cls is None:
        return item.path, item.originalname
    owner = next(cls for cls in item.cls.__mro__ if item.originalname in vars(cls))
    path = item.path if owner.__module__ == item.module.__name__ else Path(inspect.getfile(owner))
    return path, f"{owner.__name__}.{item.originalname}"


def _is_in_soak(item: pytest.Item) -> bool:
    return item.get_closest_marker("soak") is not None or calls_rounds(item)


def _written_in(source: str) -> Iterator[Written]:
    if "def test_" not in source:
        return
    statements = ast.parse(source).body
    settings = _settings_of(source, statements)
    for statement in statements:
        is_class = isinstance(statement, ast.ClassDef)
        prefix, around = (f"{statement.name}.", statement.decorator_list) if is_class else ("", [])
        for member in statement.body if is_class else [statement]:
            if isinstance(member, ast.FunctionDef) and member.name.startswith("test_"):
                differs = "pytestmark" in settings or _uses(settings, [member, *around])
                yield Written(prefix + member.name, differs)


def _settings_of(source: str, statements: list[ast.stmt]) -> set[str]:
    """Return the names that depend on the soak in a module: those of soak.py, and constants made of them."""
    if "soak" not in source:
        return set()
    settings = set(_SOAK_SETTINGS)
    for statement in statements:
        if isinstance(statement, ast.Assign) and _uses(settings, [statement.value]):
            settings.update(_names_read_or_set(statement.targets))
    return settings


def _uses(settings: set[str], nodes: list[ast.AST]) -> bool:
    if not settings:
        return False
    parts = [part for node in nodes for part in ast.walk(node)]
    # A test may have its own variable `rounds`.
    own = {part.id for part in parts if isinstance(part, ast.Name) and isinstance(part.ctx, ast.Store)}
    own.update(part.arg for part in parts if isinstance(part, ast.arg))
    return not (settings - own).isdisjoint(_names_read_or_set(nodes))


def _names_read_or_set(nodes: Iterable[ast.AST]) -> Iterator[str]:
    """Yield the names in some code; `soak.rounds` counts as `rounds`."""
    for node in nodes:
        for part in ast.walk(node):
            if isinstance(part, ast.Name):
                yield part.id
            elif isinstance(part, ast.Attribute) and getattr(part.value, "id", "") == "soak":
                yield part.attr
