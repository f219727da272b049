"""The steps that need no project: building and trying app versions, `pymw doctor`, and the README's cores."""

import json
import re
from functools import partial
from typing import Any

from pymw_packager.try_out.pythons import EMBEDDED, SYSTEM
from pymw_platforms import Platform
from pymw_worker.task_process import self_check

from scripts.try_system import computer, promises
from scripts.try_system.commands import Commands, installed
from scripts.try_system.report import Row, Step, StepFailed, StepSkipped

_PYTHONS = {EMBEDDED: "the embedded Python", SYSTEM: "the system's Python"}


def steps(commands: Commands) -> dict[str, Step]:
    """Return the steps, by what they try."""
    by_name: dict[str, Step] = {}
    for platform in computer.platforms():
        app_version = AppVersion(commands, platform)
        by_name[f"building {platform.name}"] = app_version.build
        kinds = [SYSTEM] if platform.interpreter == "none" else [EMBEDDED, SYSTEM]
        for kind in kinds:
            by_name[f"`--try` of {platform.name}, with {_PYTHONS[kind]}"] = partial(
                app_version.try_with, kind
            )
    by_name["the sandbox, as `pymw doctor` sees it"] = partial(_doctor, commands)
    by_name["the README's program on `multicore`"] = partial(_multicore, commands)
    return by_name


class AppVersion:
    """The steps for one platform."""

    def __init__(self, commands: Commands, platform: Platform) -> None:
        self._commands = commands
        self._platform = platform.name
        self._folder = f"apps-{platform.name}"
        self._is_built = False
        self._tasks: dict[str, Any] | None = None

    def build(self, row: Row) -> None:
        """Build it as the README does."""
        command = [installed("pymw-package"), "--platform", self._platform, "--output", self._folder]
        self._commands.output_of(f"build-{self._platform}", command)
        self._is_built = True

    def try_with(self, kind: str, row: Row) -> None:
        """Judge the task that `--try` has run with one kind of Python. One command runs both kinds."""
        if not self._is_built:
            raise StepSkipped("the build has failed")
        if self._tasks is None:
            self._tasks = self._try()
        if kind not in self._tasks:
            raise StepSkipped("the launcher has found no suitable Python on this computer")
        task = self._tasks[kind]
        row.client = task["client"].removeprefix("BOINC client ") or row.client
        if not task["succeeded"]:
            last_line = task["stderr"].strip().rpartition("\n")[2]
            raise StepFailed(f"the task has failed with status {task['exit_status']}: {last_line}")
        if task["embedded"] != (kind == EMBEDDED):
            raise StepFailed(f"the launcher has taken {task['executable']} instead")
        if task["client"]:  # without one there is no sandbox
            promises.check_sandbox(self_check.from_words(task["sandbox_stops"]), row)
        row.finding = "; ".join(filter(None, [f"Python {task['python']}", row.finding]))

    def _try(self) -> dict[str, Any]:
        """Return the facts of each task that `--try` runs, by the kind of its Python."""
        command = [installed("pymw-package"), "--try", self._folder, "--json"]
        tried = self._commands.run(f"try-{self._platform}", command)
        if not tried.output().strip():
            raise tried.failure()
        app_versions = json.loads(tried.output())
        if not app_versions:
            raise StepSkipped(f"this computer does not start its launcher, as {tried.stderr.name} explains")
        tasks: dict[str, Any] = app_versions[0]["tasks"]
        if not tasks:  # its files have faults
            raise tried.failure()
        return tasks


def _doctor(commands: Commands, row: Row) -> None:
    # Its exit status also says whether BOINC is installed.
    doctor = commands.run("doctor", [installed("pymw"), "doctor"])
    words = re.search(r"on this computer, the sandbox stops ([^:\n]*)", doctor.output())
    if words is None:
        raise StepFailed(f"no task has run in the sandbox, as {doctor.stdout.name} explains")
    stops_all = words[1].startswith("tasks from")
    promises.check_sandbox(self_check.EVERYTHING if stops_all else self_check.from_words(words[1]), row)


def _multicore(commands: Commands, row: Row) -> None:
    promises.check_sum(commands.output_of("multicore", [*commands.program("readme.py"), "multicore"]))
