"""Decides for each task that has ended whether its findings fail it; see tasks/wrong_values.py."""

from __future__ import annotations

from typing import Any

from pymw_worker.task_process import call_checks

from pymw.dispatching import task_findings
from pymw.dispatching.copied_generators import CopiedGenerators
from pymw.dispatching.task_findings import TaskFindings
from pymw.interfaces.base import Interface, Task
from pymw.system import doubts
from pymw.tasks import log_facts, wrong_values
from pymw.tasks.ending import Ending
from pymw.tasks.findings import Findings, shown_name
from pymw.tasks.wrong_values import Cause, Reason


class ProvenDoubts:
    """Judges the tasks of one master. Any thread may use it."""

    def __init__(self, interface: Interface, warnings: TaskFindings, generators: CopiedGenerators) -> None:
        self._interface = interface
        self._warnings = warnings
        self._generators = generators

    def error_of(
        self, task: Task, end: Ending, findings: Findings, value: Any, error: BaseException | None
    ) -> BaseException | None:
        """Return the error of a task that has just ended with a value or an error. Warn of what is none."""
        if task.done():
            return error
        reasons = []
        for finding, name in findings.proven:
            reason = task_findings.reason_for(task.work.name, finding, name)
            is_wrong = error is None and self._makes_wrong(task, end, finding, name)
            if is_wrong:
                reasons.append(reason)
            if not is_wrong or task.options.doubts == wrong_values.WARN:
                self._warnings.warn(reason.message, task.work.function)
        if not reasons:
            return error
        reasons = wrong_values.note(end, reasons)
        if task.options.doubts == wrong_values.WARN:
            return error
        for reason in reasons:  # for a later start with doubts="warn"
            doubts.collect(reason.message)
        return wrong_values.error_for(reasons, value, error)

    def _makes_wrong(self, task: Task, end: Ending, finding: str, name: str) -> bool:
        if finding not in (call_checks.COPIED_GENERATOR, call_checks.USED_GENERATOR):
            return True
        # The only process of a pool keeps its variables, so each call continues the sequence.
        is_kept = self._warnings.of_pool.has_one_process and not self._interface.has_runtimes
        if is_kept and name != call_checks.ARGUMENT:
            return False
        if self._generators.repeats_numbers(task, name) or finding == call_checks.USED_GENERATOR:
            return True
        draws = [*end.facts.get(log_facts.DRAWS, "").splitlines(), shown_name(name)]
        end.facts = {**end.facts, log_facts.DRAWS: "\n".join(draws)}
        return False

    def of_saved(self, task: Task, end: Ending) -> list[Reason] | None:
        """Return why a run's saved value is wrong; None if the task would now get a right one."""
        for name in end.facts.get(log_facts.DRAWS, "").splitlines():
            self._generators.note_saved(task, name)
        if log_facts.WRONG not in end.facts:
            return []
        reasons = wrong_values.reasons_of(end)
        options = task.options
        sees_program = self._interface.in_process or (
            self._interface.in_place and not options.needs_own_folder
        )
        is_of_distance = all(reason.cause in (Cause.LOOKUP, Cause.LEFT_FILES) for reason in reasons)
        if reasons and is_of_distance and sees_program and options.doubts == wrong_values.RAISE:
            return None
        return reasons
