"""Holds what a task's process has found out about its calls. A volunteer can write any of it.

A finding is a line of call_checks.py or file_watch.py in pymw_worker. A log has these lines at the end of its
stderr. Workers and bundles of PyMW 1.7.0 and earlier have them anywhere between the printed lines.
"""

from __future__ import annotations

import re
from collections import deque
from collections.abc import Iterable
from contextlib import suppress

from pymw_worker.files import evidence, file_watch
from pymw_worker.task_process import call_checks, findings

from pymw.tasks.reasons import Reason

_BEGINNINGS = (call_checks.REPORT, file_watch.LINE, file_watch.MISSED, file_watch.MISMATCH.rstrip())
_LINE = re.compile(rf"(?:{'|'.join(map(re.escape, _BEGINNINGS))}).*\n?")
_KINDS_OF_PROVEN = "|".join((*call_checks.PROVEN, *findings.PROVEN))
_PROVEN = re.compile(rf"{re.escape(call_checks.REPORT)}({_KINDS_OF_PROVEN}) (.*?)\r?\n")
_MOST_PROVEN = 200
_MOST_LINES = 50_000  # after which a job's later logs add none: a volunteer can send any number
# A name in a finding can only be that of a variable, or a few words.
_NAME = re.compile(r"[\w.<>]{1,100}|an argument|the function")
_LOADED = f"{call_checks.REPORT}{call_checks.LOADED_MODULE} "
_INCIDENTAL = f"{file_watch.LINE}{evidence.INCIDENTAL} 0 "
# Bundles of PyMW 1.7.0 and earlier print only this line. It stays in stderr, because it has the reason.
_REFUSED_SETTING = re.compile(
    r"pymw worker: the program's setting ([\w.]{1,100}).{0,500}? does not hold here"
)


class Findings:
    """The findings of one job. A process reports each only once, so all calls of the job share them.

    One thread may add to them while others take them.

    Attributes:
        lines: All of them, in their order.
        modules: Those that the calls may have imported by name, as in the fact of that name.
        proven: The finding and the name of those that fail a call. Each call that ends from now on gets them:
            the calls of a job share their checks.
        of_files: The same for the reasons in the report about its files, which only one call reads.
        incidental: The files that the job may leave. Each call's facts name all that it has left.
    """

    def __init__(self, lines: Iterable[str] = ()) -> None:
        self.lines: dict[str, None] = {}
        self.modules = ""
        self.proven: list[tuple[str, str]] = []
        self.of_files: list[Reason] = []
        self.incidental: frozenset[str] = frozenset()
        self._untaken = deque[str]()
        self.add(lines)

    def add(self, lines: Iterable[str]) -> None:
        """Add the lines that are new."""
        if len(self.lines) > _MOST_LINES:
            return
        new = {line: None for line in lines if line not in self.lines}
        self.lines.update(new)
        proven = [(match[1], match[2]) for match in map(_PROVEN.match, new) if match]
        self.proven = [*self.proven, *proven][:_MOST_PROVEN]
        if incidental := [line for line in new if line.startswith(_INCIDENTAL)]:
            self.incidental |= {line.removeprefix(_INCIDENTAL).rstrip("\r\n") for line in incidental}
        self._untaken.append("".join(new))
        if loaded := [line.removeprefix(_LOADED).rstrip() for line in new if line.startswith(_LOADED)]:
            self.modules = " ".join([self.modules, *sorted(loaded)]).lstrip()

    def take(self) -> str:
        """Return the lines that no call has taken yet."""
        taken = []
        with suppress(IndexError):  # another thread has been faster
            while self._untaken:
                taken.append(self._untaken.popleft())
        return "".join(taken)


def separate(stderr: str) -> tuple[str, Findings | None]:
    """Return what a task has printed in the stderr of its log, and its findings if there are any."""
    if "pymw" not in stderr:  # the quick way for most tasks
        return stderr, None
    lines = [line for line in _LINE.findall(stderr) if line.endswith("\n")]
    for name in _REFUSED_SETTING.findall(stderr):
        lines.append(f"{call_checks.REPORT}{call_checks.REFUSED_SETTING} {name}\n")
    return _LINE.sub("", stderr), Findings(lines) if lines else None


def shown_name(name: str) -> str:
    """Return the name in a finding, unless it is not fit for a message."""
    return name if _NAME.fullmatch(name) else "a variable"
