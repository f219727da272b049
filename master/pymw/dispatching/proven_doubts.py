"""Decides for each task that has ended whether its findings fail it; see tasks/wrong_values.py."""

from __future__ import annotations

import os
import sys
from typing import Any

from pymw_worker.task_process import call_checks
from pymw_worker.task_process.findings import MISSING_ARGV, MISSING_VARIABLE

from pymw.dispatching import task_findings
from pymw.dispatching.attempt_findings import AttemptFindings
from pymw.dispatching.copied_generators import CopiedGenerators
from pymw.dispatching.task_findings import TaskFindings
from pymw.files.returning.implied_outputs import has_chosen_outputs
from pymw.interfaces.base import Interface, Task
from pymw.programs.settings.packing import SET_BY_WORKER
from pymw.tasks import log_facts, wrong_values
from pymw.tasks.ending import Ending
from pymw.tasks.findings import generator_position, stored_name
from pymw.tasks.reasons import Cause, Reason


class ProvenDoubts:
    """Judges the tasks of one master. Any thread may use it."""

    def __init__(self, interface: Interface, warnings: TaskFindings, generators: CopiedGenerators) -> None:
        self._interface = interface
        self._warnings = warnings
        self._generators = generators

    def error_of(
        self, task: Task, end: Ending, found: AttemptFindings, value: Any, error: BaseException | None
    ) -> BaseException | None:
        """Return the error of a task that has just ended with a value or an error. Warn of what is none.

        The warnings about files are not given here.
        """
        if task.done():
            return error
        reasons, wrong = list(found.of_files), set()
        for finding, name in found.proven:
            if not self._differs(task, finding, name):
                continue
            reason = task_findings.reason_for(task.work.name, finding, name)
            is_wrong = error is None and self._makes_wrong(task, end, found, finding, name)
            if is_wrong:
                reasons.append(reason)
                wrong.add((finding, name))
            if not is_wrong or task.options.doubts == wrong_values.WARN:
                self._warnings.warn(reason.message, task.work.function)
        if error is not None or not reasons:
            return error
        reasons = wrong_values.note(end, reasons, found.failing_calls(wrong))
        return None if task.options.doubts == wrong_values.WARN else wrong_values.error_for(reasons, value)

    def _differs(self, task: Task, finding: str, name: str) -> bool:
        """Return False if the program lacks what a task has missed, or if PyMW has not withheld it."""
        if finding == MISSING_VARIABLE:  # on a shared disk, other_environment.py compares them
            return name in os.environ and not (SET_BY_WORKER.fullmatch(name) or task.options.shared_disk)
        if finding == MISSING_ARGV:
            return len(sys.argv) > 1 and self._interface.on_volunteers and not task.options.shared_disk
        return True

    def _makes_wrong(self, task: Task, end: Ending, found: AttemptFindings, finding: str, name: str) -> bool:
        if finding not in (call_checks.COPIED_GENERATOR, call_checks.USED_GENERATOR):
            return True
        # The only process of a pool keeps its variables, so each call continues the sequence.
        is_kept = self._warnings.of_pool.has_one_process and not self._interface.has_runtimes
        if is_kept and name != call_checks.ARGUMENT:
            return False
        if self._generators.repeats_numbers(task, name) or finding == call_checks.USED_GENERATOR:
            return True
        if generator_position(name) is not None and found.may_be_of_several_calls(finding, name):
            return True
        draws = [*end.facts.get(log_facts.DRAWS, "").splitlines(), stored_name(name)]
        end.facts = {**end.facts, log_facts.DRAWS: "\n".join(draws)}
        return False

    def of_saved(self, task: Task, end: Ending) -> list[Reason] | None:
        """Return why a run's saved value is wrong; None if the task would now get a right one."""
        for name in end.facts.get(log_facts.DRAWS, "").splitlines():
            self._generators.note_saved(task, name)
        if log_facts.WRONG not in end.facts:
            return []
        reasons = wrong_values.reasons_of(end)
        if has_chosen_outputs(task):
            reasons = [reason for reason in reasons if reason.cause is not Cause.LEFT_FILES]
        would_raise = bool(reasons) and task.options.doubts == wrong_values.RAISE
        is_cured = would_raise and all(self._is_cured(task, end, reason.cause) for reason in reasons)
        return None if is_cured else reasons

    def _is_cured(self, task: Task, end: Ending, cause: Cause) -> bool:
        """Return whether the program has followed a cure that has left the task's key as it was."""
        interface, options = self._interface, task.options
        sees_program = interface.in_process or (interface.in_place and not options.needs_own_folder)
        if cause is Cause.EARLIER_CHANGE:  # that depends on the calls before it
            return True
        if cause is Cause.LEFT_FILES:  # as by files=True
            return sees_program or (bool(options.outputs) and log_facts.OUTPUT_FILES not in end.facts)
        return cause is Cause.LOOKUP and sees_program
