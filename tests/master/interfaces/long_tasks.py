"""Conformance of every interface: long tasks send reports while they run."""

from __future__ import annotations

import dataclasses
import sys
from pathlib import Path
from typing import Any

import pymw
import pytest

from tests.master.interfaces.options import shows, warning_if_unsupported
from tests.master.interfaces.tasks import SOON, wait_for_file
from tests.support.waiting import wait_for


@dataclasses.dataclass
class State:
    """A class of the program's."""

    step: int
    energy: float


def simulate(steps: int, go: Path) -> str:
    import pymw_worker

    for step in range(steps):
        pymw_worker.report(State(step, step / 2))
        pymw_worker.report({"step": step})
        pymw_worker.progress(0.25)
        print("step", step, flush=True)
        print("careful", file=sys.stderr)
    wait_for_file(go)
    pymw_worker.report("the last one")
    return "done"


def report_and_fail() -> None:
    import pymw_worker

    pymw_worker.report(1)
    raise ValueError("diverged")


def report_twice(first: Path, go: Path) -> None:
    import pymw_worker

    if not first.exists():
        first.touch()
        pymw_worker.report("first")
        wait_for_file(go)
        raise ValueError("not yet")
    pymw_worker.report("second")
    wait_for_file(go.with_name("end"))


class LongTasks:
    """Mixed into Conformance."""

    hears = True  # reports and progress come while a task runs
    shows_output = True  # so does the end of what it prints, if the options say so
    needs: Any

    @pytest.mark.needs("hears")
    @pytest.mark.sample
    @shows("live_output")
    def test_a_running_task_s_messages_arrive(self, master: pymw.Master, tmp_path: Path) -> None:
        with warning_if_unsupported(master, "live_output"):
            future = master.options(live_output=True).submit(simulate, 2, tmp_path / "go")
        expected = [State(0, 0.0), {"step": 0}, State(1, 0.5), {"step": 1}]
        wait_for(lambda: future.reports == expected)
        wait_for(lambda: future.progress == 0.25)
        if self.shows_output:
            wait_for(lambda: (future.stdout, future.stderr) == ("step 0\nstep 1\n", "careful\n" * 2))
        assert not future.done()
        (tmp_path / "go").touch()
        assert future.result(SOON) == "done"
        assert future.reports == [*expected, "the last one"]

    def test_reports_are_complete_in_the_end(self, master: pymw.Master, tmp_path: Path) -> None:
        (tmp_path / "go").touch()
        futures = [master.submit(simulate, steps, tmp_path / "go") for steps in range(3)]
        for steps, future in enumerate(futures):
            assert future.result(SOON) == "done"
            assert [report for report in future.reports if isinstance(report, dict)] == [
                {"step": step} for step in range(steps)
            ]
            assert future.reports[-1] == "the last one"

    def test_a_task_that_raises_keeps_its_reports(self, master: pymw.Master) -> None:
        future = master.submit(report_and_fail)
        assert isinstance(future.exception(SOON), ValueError)
        assert future.reports == [1]

    @pytest.mark.needs("hears")
    def test_another_attempt_reports_anew(self, master: pymw.Master, tmp_path: Path) -> None:
        future = master.options(retries=1).submit(report_twice, tmp_path / "first", tmp_path / "go")
        wait_for(lambda: future.reports == ["first"])
        (tmp_path / "go").touch()
        wait_for(lambda: future.reports == ["second"])
        (tmp_path / "end").touch()
        assert future.result(SOON) is None and future.reports == ["second"]
