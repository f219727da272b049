"""Chooses the findings that concern an attempt, and in a chunk the calls that they concern.

Some findings hold for a whole job, and others only for some of its calls (tasks/call_ranges.py). A call of a
volunteer's job is a task, which gets the first kind and its own. A chunk is one task, which gets all.
"""

from __future__ import annotations

from collections.abc import Container
from pathlib import Path

from pymw_worker.files import evidence
from pymw_worker.task_process import call_checks

from pymw.files.returning import file_report
from pymw.files.returning.differences import Differences
from pymw.files.returning.file_report import FileReport
from pymw.interfaces.base import Task
from pymw.tasks import ending
from pymw.tasks.ending import Ending
from pymw.tasks.findings import Findings, proven_in
from pymw.tasks.reasons import Reason


class AttemptFindings:
    """The findings of one attempt. Create it before the task's files arrive, and call `judge_files` after.

    Args:
        report: What no other call has taken of the job's report about files.

    Attributes:
        proven: The finding and the name of each that may fail the task, except those about files.
        of_files: Why its files fail it.
    """

    def __init__(
        self, differences: Differences, task: Task, end: Ending, findings: Findings, report: FileReport
    ) -> None:
        self._differences = differences
        self._task = task
        self._findings = findings
        self._report = report
        self._own = findings.ranges.of_all_calls() if end.own_findings is None else end.own_findings
        calls = task.chunk.calls if task.chunk and self._own and end.own_findings is None else 0
        self._of_calls = [findings.ranges.of_call(position) for position in range(calls)]
        self._needed_by_job = differences.needed(task, report) if report else []
        self._unjudged: dict[str, tuple[FileReport, list[Path]]] = {}  # by the lines of a call
        for lines in {self._own, *self._of_calls}:
            if lines and lines not in findings.verdicts:
                of_call = file_report.read(lines, {})
                self._unjudged[lines] = of_call, differences.needed(task, of_call)
        self.proven = findings.proven_for(self._own)
        self.of_files: list[Reason] = []

    def judge_files(self, end: Ending) -> None:
        """Set `of_files`."""
        findings = self._findings
        if self._report:
            of_others = findings.left_by_calls.difference(self._report.of_kind(evidence.LEFT))
            of_job = self._reasons(end, self._report, self._needed_by_job, findings.incidental | of_others)
            findings.of_files = _one_for_each_cause(of_job, findings.of_files)
        if end.status in (ending.VALUE, ending.EXCEPTION):  # others get no reasons, and the verdict is shared
            for lines, (report, needed) in self._unjudged.items():
                findings.verdicts[lines] = self._reasons(end, report, needed, ())
        self.of_files = _one_for_each_cause(findings.verdicts.get(self._own, []), findings.of_files)
        if not self.of_files:  # the report of all calls together may be cut off
            self.of_files = next(filter(None, map(findings.verdicts.get, self._of_calls)), [])

    def _reasons(
        self, end: Ending, report: FileReport, needed: list[Path], ignored: Container[str]
    ) -> list[Reason]:
        return self._differences.reasons(self._task, end, report, needed, ignored)

    def may_be_of_several_calls(self, finding: str, name: str) -> bool:
        """Return False if one of the `proven` is known to concern only one of the task's calls."""
        if self._task.chunk is None or self._task.chunk.calls == 1:
            return False
        if not self._of_calls or (finding, name) in self._findings.proven:
            return True
        line = f"{call_checks.REPORT}{finding} {name}\n"
        return sum(line in lines.replace("\r", "") for lines in self._of_calls) > 1

    def failing_calls(self, wrong: set[tuple[str, str]]) -> list[int] | None:
        """Return the positions of a chunk's calls that fail, given the `proven` that do; None for all."""
        findings = self._findings
        if not self._of_calls or findings.of_files or not wrong.isdisjoint(findings.proven):
            return None
        failing = {lines for lines in set(self._of_calls) if findings.verdicts.get(lines)}
        failing |= {lines for lines in set(self._of_calls) if not wrong.isdisjoint(proven_in(lines))}
        return [position for position, lines in enumerate(self._of_calls) if lines in failing] or None


def _one_for_each_cause(preferred: list[Reason], others: list[Reason]) -> list[Reason]:
    causes = {reason.cause for reason in preferred}
    return preferred + [reason for reason in others if reason.cause not in causes]
