"""Records the processor time of each file of tests, with that of its child processes: `--times=FILE`.

The processors limit a whole run, and pytest's durations mostly show who has waited for them. A process that
outlives its parent, such as a daemon, counts only for the files that end while the parent still runs.
"""

import os
from collections import Counter
from collections.abc import Generator
from contextlib import suppress
from pathlib import Path

import pytest

_SHOWN = 40  # files in the summary
_OUTSIDE = "(collecting, and pytest's main process)"


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--times", type=Path, metavar="FILE", help="write each file's processor time there")


def pytest_configure(config: pytest.Config) -> None:
    if (path := config.getoption("--times")) is None:
        return
    config.pluginmanager.register(Meter())
    if not hasattr(config, "workerinput"):
        config.pluginmanager.register(Table(path))


def processor_seconds() -> float:
    """Return the processor time of this process and its descendants, whether they have ended or not."""
    import psutil

    seconds = sum(os.times()[:4])
    for process in psutil.Process().children(recursive=True):
        with suppress(psutil.Error):  # it has ended
            seconds += sum(process.cpu_times()[:4])
    return seconds


class Meter:
    """In the process that runs tests: adds `processor_seconds` to the last report of each file."""

    def __init__(self) -> None:
        self._last: float | None = None
        self._is_end_of_file = False

    @pytest.hookimpl(wrapper=True, tryfirst=True)  # builds for a test count, too
    def pytest_runtest_protocol(
        self, item: pytest.Item, nextitem: pytest.Item | None
    ) -> Generator[None, object, object]:
        if self._last is None:
            self._last = processor_seconds()
        self._is_end_of_file = nextitem is None or nextitem.path != item.path
        return (yield)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(self) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        report = yield
        if report.when == "teardown" and self._is_end_of_file:
            before, self._last = self._last, processor_seconds()
            report.processor_seconds = max(0.0, self._last - before)  # xdist sends it along
        return report


class Table:
    """In pytest's main process: adds up the reports, and writes the table."""

    def __init__(self, path: Path) -> None:
        self._path = path
        self._processor: Counter[str] = Counter()
        self._elapsed: Counter[str] = Counter()
        self._tests: Counter[str] = Counter()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        file = report.nodeid.partition("::")[0]
        self._processor[file] += getattr(report, "processor_seconds", 0.0)
        self._elapsed[file] += report.duration
        self._tests[file] += report.when == "setup"

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        self._processor[_OUTSIDE] = max(0.0, processor_seconds() - self._processor.total())
        rows = [
            (f"{seconds:.1f}", f"{self._elapsed[file]:.1f}", str(self._tests[file]), file)
            for file, seconds in self._processor.most_common()
        ]
        table = [("processor", "elapsed", "tests", "file"), *rows]
        minutes = self._processor.total() / 60
        terminalreporter.section(f"{minutes:.1f} processor minutes; {self._path} has each file's seconds")
        for row in table[: _SHOWN + 1]:
            terminalreporter.line("{:>9} {:>9} {:>6}  {}".format(*row))
        self._path.parent.mkdir(parents=True, exist_ok=True)
        self._path.write_text("".join("\t".join(row) + "\n" for row in table), encoding="utf-8")
