"""Ends a test that hangs or takes all memory, and reports its name; the other tests continue.

pytest-timeout raises an exception in a test that takes longer than `timeout` of pyproject.toml. Where that
does not end it (its teardown hangs too), and where a test takes MEMORY, the guard ends its whole pytest
process. pytest-xdist, which `make test` uses, reports the test as failed and starts another process;
without xdist the run ends there.
"""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Generator
from pathlib import Path
from typing import Any

import pytest
from xdist.scheduler import LoadFileScheduling

MEMORY = 4_000_000_000  # bytes that the processes of a test may have together, unless it is marked
GRACE = 60  # seconds for a teardown after the time limit, and for pytest to end


class Guard:
    """The process that watches this pytest process."""

    def __init__(self, report: Path) -> None:
        self.report = report
        program = Path(__file__).with_name("guard.py")
        command = [sys.executable, program, str(os.getpid()), report]
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, start_new_session=True)
        self._process.wait()  # the guard itself is its child

    def allow(self, seconds: float, what: str = "", memory: int | None = None) -> None:
        """Set the limits of the current action; without a name, the process is only waiting."""
        assert self._process.stdin is not None
        self._process.stdin.write(f"{seconds} {memory or MEMORY} {what}\n".encode())
        self._process.stdin.flush()


class Limits:
    """The hooks that tell the guard what this process does."""

    def __init__(self, config: pytest.Config, report: Path) -> None:
        self._guard = Guard(report)
        self._seconds = float(config.getoption("timeout") or config.getini("timeout") or 0)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, Any, Any]:
        mark = item.get_closest_marker("timeout")
        memory = item.get_closest_marker("memory")
        seconds = (mark.args[0] if mark else self._seconds) + GRACE
        self._guard.allow(seconds, item.nodeid, memory.args[0] if memory else None)
        try:
            return (yield)
        finally:
            self._guard.allow(0)

    def pytest_enter_pdb(self) -> None:
        self._guard.allow(0)

    def pytest_unconfigure(self, config: pytest.Config) -> None:
        if not hasattr(config, "workerinput"):  # a worker of xdist waits here for the others
            self._guard.allow(GRACE, "the end of pytest")


class Scheduler(LoadFileScheduling):
    """Runs the tests of a file in one process, but never repeats a test that has ended its process."""

    def remove_node(self, node: Any) -> str | None:
        for tests in self.assigned_work[node].values():
            for name, has_ended in tests.items():
                if not has_ended:
                    tests[name] = True
                    super().remove_node(node)
                    return str(name)
        super().remove_node(node)
        return None


class Controller:
    """The hooks of the pytest process that gives tests to the others."""

    def __init__(self, report: Path) -> None:
        self._report = report

    def pytest_configure_node(self, node: Any) -> None:
        node.workerinput["limits_report"] = str(self._report)

    def pytest_xdist_make_scheduler(self, config: pytest.Config, log: Any) -> Scheduler | None:
        return Scheduler(config, log) if config.getoption("dist") == "loadfile" else None

    def pytest_handlecrashitem(self, crashitem: str, report: pytest.TestReport) -> None:
        """Say why the guard has ended the process of a test."""
        lines = self._report.read_text(encoding="utf-8").splitlines() if self._report.exists() else []
        reasons = [line.partition("\t")[2] for line in lines if line.startswith(f"{crashitem}\t")]
        report.longrepr = "; ".join([str(report.longrepr), *reasons])


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "memory(nbytes): what the processes of the test may have together")
    if os.name == "nt":
        return  # the guard is for Unix
    if hasattr(config, "workerinput"):
        report = Path(config.workerinput["limits_report"])
    else:
        assert config.cache is not None
        report = config.cache.mkdir("limits") / str(os.getpid())
        config.add_cleanup(lambda: report.unlink(missing_ok=True))
        if config.pluginmanager.hasplugin("xdist"):
            config.pluginmanager.register(Controller(report))
    config.pluginmanager.register(Limits(config, report))
