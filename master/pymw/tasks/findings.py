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
from pymw_worker.formats import input_list
from pymw_worker.task_api.call_findings import IN_CALLS
from pymw_worker.task_process import call_checks, findings

from pymw.tasks.call_ranges import CallRanges
from pymw.tasks.job_reads import JobReads
from pymw.tasks.reasons import Reason

_BEGINNINGS = (
    IN_CALLS,
    call_checks.REPORT,
    file_watch.LINE,
    file_watch.MISSED,
    file_watch.MISMATCH.rstrip(),
    input_list.LINE,
)
_LINE = re.compile(rf"(?:{'|'.join(map(re.escape, _BEGINNINGS))}).*\n?")
_KINDS_OF_PROVEN = "|".join((*call_checks.PROVEN, *findings.PROVEN))
_PROVEN = re.compile(rf"{re.escape(call_checks.REPORT)}({_KINDS_OF_PROVEN}) (.*?)\r?\n")
_MOST_PROVEN = 200
_MOST_LINES = 50_000  # after which a job's later logs add none: a volunteer can send any number
# A name in a finding can only be that of a variable, or a few words. A generator's position may follow.
_NAME = re.compile(rf"([\w.<>]{{1,100}}|an argument|the function)(?:{call_checks.NUMBER}([0-9]{{1,9}}))?")
_LOADED = f"{call_checks.REPORT}{call_checks.LOADED_MODULE} "
_INCIDENTAL = f"{file_watch.LINE}{evidence.INCIDENTAL} 0 "
_LEFT_BY_CALL = re.compile(rf"{IN_CALLS}[0-9-]+: {file_watch.LINE}{evidence.LEFT} 0 (.*?)\r?\n")
# Bundles of PyMW 1.7.0 and earlier print only this line. It stays in stderr, because it has the reason.
_REFUSED_SETTING = re.compile(
    r"pymw worker: the program's setting ([\w.]{1,100}).{0,500}? does not hold here"
)


class Findings:
    """The findings of one job. All calls of the job share those that have no range of calls.

    One thread may add to them while others take them.

    Attributes:
        lines: All of them, in their order.
        reads: Those about the inputs of its calls.
        modules: Those that the calls may have imported by name, as in the fact of that name.
        ranges: Those that hold only for some calls.
        proven: The finding and the name of the others that fail a call. Each call that ends from now on gets
            them.
        of_files: The same for the reasons in the report about its files, which only one call reads.
        verdicts: The reasons about files in the lines that a call has got from `ranges`, by those lines.
        left_by_calls: The files that only some calls have left.
        incidental: The files that the job may leave. Each call's facts name all that it has left.
    """

    def __init__(self, lines: Iterable[str] = ()) -> None:
        self.lines: dict[str, None] = {}
        self.modules = ""
        self.ranges = CallRanges()
        self.verdicts: dict[str, list[Reason]] = {}
        self.left_by_calls: set[str] = set()
        self.proven: list[tuple[str, str]] = []
        self.of_files: list[Reason] = []
        self.incidental: frozenset[str] = frozenset()
        self.reads = JobReads()
        self._proven_in: dict[str, list[tuple[str, str]]] = {}  # many calls have the same long text
        self._untaken = deque[str]()
        self.add(lines)

    def add(self, lines: Iterable[str]) -> None:
        """Add the lines that are new."""
        if len(self.lines) > _MOST_LINES:
            return
        added = {line: None for line in lines if line not in self.lines}
        self.lines.update(added)
        others = [line for line in added if not self.reads.take(line)]
        new = list(filter(None, map(self.ranges.add, others)))
        self.left_by_calls.update(match[1] for match in map(_LEFT_BY_CALL.match, added) if match)
        self.proven = [*self.proven, *proven_in("".join(new))][:_MOST_PROVEN]
        if incidental := [line for line in new if line.startswith(_INCIDENTAL)]:
            self.incidental |= {line.removeprefix(_INCIDENTAL).rstrip("\r\n") for line in incidental}
        self._untaken.append("".join(new))
        if loaded := [line.removeprefix(_LOADED).rstrip() for line in new if line.startswith(_LOADED)]:
            self.modules = " ".join([self.modules, *sorted(loaded)]).lstrip()

    def proven_for(self, own_findings: str | None) -> list[tuple[str, str]]:
        """Return `proven` with those of one attempt, given that attribute of its Ending."""
        own = self.ranges.of_all_calls() if own_findings is None else own_findings
        if own not in self._proven_in:
            self._proven_in[own] = proven_in(own)
        return list(dict.fromkeys([*self.proven, *self._proven_in[own]]))

    def take(self) -> str:
        """Return the lines that no call has taken yet."""
        taken = []
        with suppress(IndexError):  # another thread has been faster
            while self._untaken:
                taken.append(self._untaken.popleft())
        return "".join(taken)


def proven_in(lines: str) -> list[tuple[str, str]]:
    """Return the finding and the name in each of some lines that may fail a call."""
    return _PROVEN.findall(lines)[:_MOST_PROVEN]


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
    match = _NAME.fullmatch(name)
    return match[1] if match else "a variable"


def stored_name(name: str) -> str:
    """Return the same, but with the position of a generator."""
    return name if _NAME.fullmatch(name) else shown_name(name)


def generator_position(name: str) -> int | None:
    """Return which of its variable's generators a finding is about; None for all."""
    match = _NAME.fullmatch(name)
    return int(match[2]) if match and match[2] else None
