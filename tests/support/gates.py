"""Divides the tests between the two gates: `make test`, and what `make test-all` runs beside its tests.

The rule: a slow test belongs to the second gate, unless it is marked `usual`. All others belong to the first.
"""

from functools import cache
from pathlib import Path

import pytest

from tests.support.selection import is_slow, marks_of_file

FIRST = "first"
SECOND = "second"
# `make test` neither installs nor builds these.
SECOND_GATE_FIXTURES = frozenset({"browser", "mariadb", "wasi_guest", "wasi_runtime"})


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--gate", choices=[FIRST, SECOND], help="only this gate, unless you choose tests")


def pytest_configure(config: pytest.Config) -> None:
    meaning = "in make test although it is slow, because it shows what a user of Linux usually meets"
    config.addinivalue_line("markers", f"usual: {meaning}")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """Don't even import the files that have no test for the first gate."""
    is_first = config.getoption("--gate") == FIRST and not _has_chosen_tests(config)
    return True if is_first and _is_of_second_gate(collection_path) else None


@cache
def _is_of_second_gate(file: Path) -> bool:
    return "slow" in marks_of_file(file) and "mark.usual" not in file.read_text(encoding="utf-8")


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    gate = config.getoption("--gate")
    if gate is None or _has_chosen_tests(config):
        return
    left_out = {item for item in items if gate_of(item) != gate}
    config.hook.pytest_deselected(items=list(left_out))
    items[:] = [item for item in items if item not in left_out]


def gate_of(item: pytest.Item) -> str:
    """Return FIRST or SECOND."""
    if not is_slow(item):
        return FIRST
    if _is_of_second_gate(item.path):  # even if the test inherits the mark: the first gate has not seen it
        return SECOND
    is_provided_for = SECOND_GATE_FIXTURES.isdisjoint(getattr(item, "fixturenames", ()))
    return FIRST if item.get_closest_marker("usual") and is_provided_for else SECOND


def _has_chosen_tests(config: pytest.Config) -> bool:
    """Return whether the command names paths, a part, words or marks: it then gets all such tests."""
    if config.args_source == pytest.Config.ArgsSource.ARGS:
        return True
    return any(config.getoption(name, None) for name in ("part", "keyword", "markexpr"))
