"""The fixture `reached`, and the option --reach, which writes docs/contributors/reach.md."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.reach import page

REACHED = "reached"  # name among a test's user properties
Reached = Callable[..., None]


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--reach", metavar="FILE", help="write into this file which systems tasks have run on")


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(Recorder(config), "reach")


@pytest.fixture
def reached(request: pytest.FixtureRequest) -> Reached:
    """Takes note of what a row of the page says; a later word for a column replaces an earlier one.

    reached(table="clients", system="Debian 11, x86_64"); reached(client="7.16.16")
    """

    def note(**columns: str) -> None:
        request.node.user_properties.append((REACHED, columns))

    return note


class Recorder:
    """Watches the session."""

    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._rows: dict[str, page.Row] = {}

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        notes = [value for name, value in report.user_properties if name == REACHED]
        if report.when != "call" or report.outcome == "skipped" or not notes:
            return
        row = {"result": "works"}
        for columns in notes:
            assert isinstance(columns, dict)
            row |= columns
        if report.outcome == "failed":
            row["result"] = "fails"
        # Without its folder, since a test may be run from another one.
        self._rows[report.nodeid.rpartition("/")[2]] = row

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        path = self._config.getoption("--reach")
        if path and self._rows:
            page.update(Path(path), self._rows)
            terminalreporter.write_line(f"written: {path}")
