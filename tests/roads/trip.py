"""Runs a promise's program on one road, and keeps the outcome."""

import json
import os
import re
import shutil
import signal
import sys
import textwrap
from collections.abc import Callable
from pathlib import Path

from tests.embedded import books
from tests.remote.conftest import Site
from tests.roads import driver, limits
from tests.roads.driver import NUMBERS, PATIENCE
from tests.roads.roads import Road
from tests.roads.witness import PRELUDE, Execution, Outcome, Witness
from tests.support import warm_python
from tests.support.waiting import wait_for

_WARM_MODULES = """pymw.boinc.remote.backend pymw.executor.pool pymw.interfaces.boinc.interface
pymw.interfaces.generic pymw.pymw pymw.runs.run pymw_server.embedded.project"""
_UNFINISHED = "SELECT calls, delivered FROM workunit WHERE canonical IS NULL AND error_mask = 0"


class Trip:
    """One program on one road.

    Attributes:
        folder: The program's directory.
        output: The stdout and stderr of its latest start.
        holds: Says whether a call must wait in `begin`. By default, the last call of a group waits until the
            others have come back. Otherwise calls as short as these would never travel in parts.
        may_group: False if a limit lets the calls travel one by one.
    """

    def __init__(self, road: Road, folder: Path, witness: Witness, site: Site | None) -> None:
        self.road, self.witness, self.site = road, witness, site
        self.folder = folder / "study"
        self.folder.mkdir()
        self.output = ""
        self.holds: Callable[[Execution], bool] = self.waits_for_parts
        self.may_group = not limits.BATCHES_TRAVEL_ALONE.applies(road)
        self._outputs: list[str] = []  # of all starts
        self._is_leaving = self._is_away = False
        witness.is_held = lambda execution: self._is_leaving or self.holds(execution)

    @property
    def outcomes(self) -> list[Outcome]:
        return self.witness.outcomes

    @property
    def counts(self) -> list[int]:
        """How often each call has begun."""
        return [self.witness.count(number) for number in NUMBERS]

    def run(self, program: str) -> None:
        """Run a program to its end, after an earlier start if the road has one."""
        if self.road.keeping == "away":
            self.leave(program)
            self.wait_for_project()
        elif self.road.keeping == "again":
            self._start(program)
        self._start(program)

    def leave(self, program: str) -> None:
        """Run a program until it says that it may be stopped, and kill it. No call ends before that."""
        self._is_leaving = True
        self._start(program, status=-signal.SIGKILL)
        self._is_away, self._is_leaving = True, False

    def wait_for_project(self) -> None:
        wait_for(lambda: not self._unfinished_jobs(), "the project to end all jobs", PATIENCE)

    def python(self, *words: str, status: int = 0) -> None:
        """Run Python in the program's directory."""
        command, variables = [sys.executable, *words], {**os.environ, "WARM_MODULES": _WARM_MODULES}
        done = warm_python.run(command, cwd=self.folder, env=variables, capture_output=True, text=True)
        self.output = done.stdout + done.stderr
        self._outputs.append(self.output)
        print(self.counts, *self.outcomes, self._unfinished_jobs(), self.output, sep="\n")
        assert done.returncode == status

    def waits_for_parts(self, execution: Execution) -> bool:
        """Return whether this is the last call, and the earlier ones have run but not come back."""
        if not self.road.has_parts or execution.number != NUMBERS[-1] or not all(self.counts):
            return False
        if self._is_away:
            return any(delivered < calls - 1 for calls, delivered in self._unfinished_jobs())
        return len(self.outcomes) < execution.number and not self.witness.has_loop_ended

    def expect(self, values: list[object]) -> None:
        """Check that the program has got these values."""
        assert self.outcomes == [Outcome(repr(value)) for value in values]

    def failure(self, number: int, kind: str) -> Outcome:
        """Check that only this call has failed, and that the others have returned their numbers."""
        outcomes, expected = list(self.outcomes), [Outcome(repr(other)) for other in NUMBERS]
        if limits.ENDS_AT_EXCEPTION.applies(self.road):
            failure = outcomes.pop()
            # joblib raises an exception at once, before the values that the loop has not read.
            assert outcomes == expected[: min(number, len(outcomes)) if self.road.way == "joblib" else number]
        else:
            failure = outcomes.pop(number)
            assert outcomes == expected[:number] + expected[number + 1 :]
        assert failure.raised == ("TaskError" if limits.WRAPS_EXCEPTIONS.applies(self.road) else kind)
        assert f"{kind}: " in failure.shown
        return failure

    def check_road(self) -> None:
        """Check that the calls have really taken the road. PyMW falls back to others without a word."""
        road, executions = self.road, self.witness.executions
        if road.has_project and road.has_groups and road.way != "chunksize" and self.may_group:
            assert any(execution.is_grouped for execution in executions)
        if not road.has_groups:
            assert not any(execution.is_grouped for execution in executions)
        if road.option == "keep_process":
            assert any(execution.is_kept for execution in executions)
        if road.option == "spot_check":
            output = "".join(self._outputs)
            assert re.search(r"Spot checks: [1-9]\d* values? agreed", output)
            assert " differs on " not in output

    def _start(self, program: str, status: int = 0) -> None:
        address = self.witness.server_address
        script = self.folder / "program.py"
        if not script.exists():
            script.write_text(PRELUDE.format(address=address) + textwrap.dedent(program), encoding="utf-8")
            shutil.copy(driver.__file__, self.folder)
        road = {**self.road._asdict(), "witness": address, "leaves": self._is_leaving}
        road["is_first_start"] = not self._outputs
        self.folder.with_name("road.json").write_text(json.dumps({**road, "options": self._options()}))
        self.outcomes.clear()
        self._is_away = self.witness.has_loop_ended = False
        self.python(script.name, status=status)

    def _options(self) -> dict[str, object]:
        place = self.road.place
        options: dict[str, object] = {"interface": place.interface}
        if self.site is None:
            options["max_workers"] = 2
        else:
            options["project"] = self.site.url if place.by_url else str(self.site.project.folder)
        if place.has_shared_disk:
            options["shared_disk"] = True
        elif self.site is not None:
            # This machine's Python could not load the packages of a platform that its computer only claims.
            options["environment"] = False
        if self.road.keeping != "plain":
            options["run"] = "sweep"
        if self.road.option != "usual":
            options[self.road.option] = True
        return options

    def _unfinished_jobs(self) -> list[tuple[int, int]]:
        return books.rows(self.site.project, _UNFINISHED) if self.site else []
