"""With --beyond-ci, runs one case of each test function that has none in CI, for `make release-check`."""

from collections import Counter, defaultdict
from collections.abc import Iterator

import pytest

from tests.support.census import definition_of
from tests.support.selection import is_promised, unmet_conditions
from tests.support.soak import is_left_to_soak

_LEFT_OUT = pytest.StashKey[Counter[str]]()  # the number of functions for each file and reason


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--beyond-ci", action="store_true", help="one case of each test that CI never runs")


@pytest.hookimpl(wrapper=True)  # it needs the cases that others deselect
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> Iterator[None]:
    collected = list(items)
    yield
    if not config.getoption("--beyond-ci"):
        return
    functions = defaultdict(list)
    for item in filter(is_promised, collected):
        functions[definition_of(item)].append(item)
    chosen = set()
    left_out = config.stash[_LEFT_OUT] = Counter()
    for cases in functions.values():
        possible = [item for item in cases if not unmet_conditions(item)]
        if not possible:
            left_out[f"{cases[0].nodeid.partition('::')[0]} ({unmet_conditions(cases[0])[0]})"] += 1
        elif not any(map(_is_in_ci, possible)):
            chosen.add(possible[0])
    config.hook.pytest_deselected(items=[item for item in items if item not in chosen])
    items[:] = [item for item in items if item in chosen]
    if hasattr(config, "workeroutput"):  # with xdist, the process that reports has collected nothing
        config.workeroutput["left_out"] = dict(left_out)


def _is_in_ci(item: pytest.Item) -> bool:
    needs_real_parts = item.get_closest_marker("real_parts") or item.get_closest_marker("boinc_server")
    return not needs_real_parts and not is_left_to_soak(item)


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node) -> None:
    if left_out := getattr(node, "workeroutput", {}).get("left_out"):
        node.config.stash[_LEFT_OUT] = Counter(left_out)


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter, config: pytest.Config) -> None:
    for place, count in sorted(config.stash.get(_LEFT_OUT, {}).items()):
        terminalreporter.write_line(f"not run: {count} of {place}")
