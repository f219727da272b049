"""Raises doubts about the programs that a task has started. A volunteer can write any name in its report.

    subprocess.run(["blastn", ...])                  # here /opt/blast/2.15/bin/blastn, there the system's
    subprocess.run(["./sim"], capture_output=True)   # it lacks libgsl there, so its output is empty

Neither raises an exception in the task.
"""

from __future__ import annotations

import re
import shutil
from contextlib import suppress
from pathlib import Path
from weakref import WeakKeyDictionary

from pymw_worker.formats import bundle, missing_list

from pymw.dispatching.repairs import notes, reports
from pymw.dispatching.repairs.causes import ThisComputer
from pymw.interfaces.base import Task
from pymw.programs.command import Command
from pymw.programs.user_function import UserFunction
from pymw.system import doubts
from pymw.tasks import ending
from pymw.tasks.ending import Ending

_SYSTEM_FOLDERS = ("/usr/bin", "/bin", "/usr/sbin", "/sbin", "C:/Windows/System32")
_PYTHON = re.compile(r"python[\d.]*(\.exe)?")  # a task finds its own
_SHELLS = ("sh", "bash", "env")  # they have the loader's exit status for an unknown command, too
_MAX_NAMES = 100  # of one function


class StartedPrograms:
    """Looks at the attempts of one master's tasks. Any thread may use it."""

    def __init__(self, computer: ThisComputer, on_volunteers: bool) -> None:
        self._computer = computer
        self._on_volunteers = on_volunteers
        self._doubts = doubts.Doubts()
        self._compared: WeakKeyDictionary[UserFunction, set[str]] = WeakKeyDictionary()

    def check(self, task: Task, end: Ending) -> None:
        """Look at an attempt that has ended."""
        if task.done() or end.status not in (ending.VALUE, ending.EXCEPTION):
            return
        entries = missing_list.parse(end.facts.get(missing_list.FACT, ""))
        with doubts.Collecting(task.work.doubts):  # a process reports each name only once
            self._check_libraries(task, end, entries)
            if self._on_volunteers and not task.options.shared_disk:  # other tasks have the user's PATH
                started = [name for kind, name in entries if kind == missing_list.FOUND_PROGRAM]
                for name in (*started, *_started_by_command(task)):
                    self._compare(task, end, name)

    def _check_libraries(self, task: Task, end: Ending, entries: list[tuple[str, str]]) -> None:
        programs = [name for kind, name in entries if kind == missing_list.UNLOADED and name not in _SHELLS]
        libraries = [name for kind, name in entries if kind == missing_list.LIBRARY]
        libraries += missing_list.libraries_in(end.stderr)
        if programs or libraries:
            message = notes.of_unloaded_program(task, programs[-1:], libraries[-1:])
            self._doubts.warn(message, topic=task.work.name)

    def _compare(self, task: Task, end: Ending, name: str) -> None:
        """Raise a doubt if a name leads to a program here that is not the system's, and was not sent."""
        compared = self._compared.setdefault(task.work, set())
        if name in compared or len(compared) >= _MAX_NAMES or _PYTHON.fullmatch(name):
            return
        compared.add(name)
        path = shutil.which(name)
        if path is None or _is_of_system(Path(path)) or _is_sent(task, name):
            return
        package = self._computer.catalogue.with_program(name)
        if package not in reports.packages_of(end):
            self._doubts.warn(notes.of_other_program(task, path, package))


def _started_by_command(task: Task) -> list[str]:
    """Return the names that a pymw.command looks up in PATH. The worker does not report these."""
    command = task.work.function
    return command.names_in_path() if isinstance(command, Command) else []


def _is_of_system(path: Path) -> bool:
    for folder in _SYSTEM_FOLDERS:
        with suppress(OSError):
            if path.samefile(Path(folder, path.name)):
                return True
    return False


def _is_sent(task: Task, name: str) -> bool:
    facts = bundle.read(task.bundle.data).file_facts if task.bundle else {}
    return name in facts.get(bundle.FIRST_IN_PATH, "").split("\n")
