"""Hands a program the results that `pymw collect` has saved, as if they had just arrived.

Such a task is finished or failed like any other, so all readers of the run see it. But its ending has the
fact `collected`, with its job's name, until a program has checked it, placed its files, and saved it again.
The table `collected` has what an ending's row lacks, and the folder collected/JOB has the output files.
"""

from __future__ import annotations

import json
import shutil
from contextlib import suppress
from pathlib import Path

from pymw.files.returning import file_report
from pymw.interfaces.base import Task
from pymw.programs.own_modules import code_files
from pymw.runs import store
from pymw.runs.store import Store, StoredTask
from pymw.tasks import ending, log_facts
from pymw.tasks.ending import Ending
from pymw.tasks.findings import Findings

FOLDER = "collected"

# The facts that a program decides itself.
_PRELIMINARY = (
    log_facts.COLLECTED,
    log_facts.POSITION,
    log_facts.DOUBTS,
    log_facts.OUTPUT_FILES,
    log_facts.OUTPUT_FOLDER,
)


def place_of(run: Path, job: str) -> Path:
    """Return the folder whose subfolder `files` has the output files of a collected job."""
    return run / FOLDER / job


def _concerns_worker(end: Ending) -> bool:
    """Return whether a worker has found that a call may have lacked or lost something, such as a file."""
    findings = end.findings or Findings()
    return bool(findings.proven_for(end.own_findings) or file_report.read("".join(findings.lines), end.facts))


class Collected:
    """The collected results of one run. Its methods raise RunError."""

    def __init__(self, kept: Store) -> None:
        self._store = kept
        self._jobs = kept.collected_jobs()
        # The calls of a job share its findings and its doubts.
        self._shared: dict[str, tuple[Findings | None, list[str]]] = {}

    @property
    def has_any(self) -> bool:
        return bool(self._jobs)

    def has(self, stored: StoredTask) -> bool:
        """Return whether a task has ended with a collected result."""
        if not self._jobs or stored.state not in (store.FINISHED, store.FAILED):
            return False
        end = self._store.ending(stored.number)
        return end is not None and end.facts.get(log_facts.COLLECTED) in self._jobs

    def arrival(self, task: Task, has_worker: bool) -> Ending | None:
        """Return the ending that an interface would report; None if the task must be computed again.

        Args:
            has_worker: Whether the program's interface runs the volunteers' worker. Only then does the
                program know which of that worker's findings fail a call.
        """
        end = self._store.ending(task.record.number)
        assert end is not None
        job = end.facts[log_facts.COLLECTED]
        findings, end.records = self._store.collected_log(job)
        if job not in self._shared:
            lines = json.loads(findings)
            self._shared[job] = Findings(lines) if lines else None, []
        end.findings, end.doubts = self._shared[job]
        if end.findings is not None and log_facts.POSITION in end.facts:
            end.own_findings = end.findings.ranges.of_call(int(end.facts[log_facts.POSITION]))
        if not has_worker and _concerns_worker(end):
            return None
        files = place_of(self._store.folder, job) / "files"
        if log_facts.OUTPUT_FILES in end.facts and not (task.options.outputs and files.is_dir()):
            return None
        if task.options.outputs and files.is_dir():
            try:
                shutil.copytree(files, task.owner.place(task) / "files")  # a kill must not lose them
            except OSError as error:
                message = f"the task's output files cannot be written: {error.strerror or error}"
                return Ending(ending.LOST, message=message, is_local=True)
        end.facts = {name: fact for name, fact in end.facts.items() if name not in _PRELIMINARY}
        end.traceback = code_files.with_lines(end.traceback)  # only the program knows its files
        if end.started is not None and end.finished is not None:
            end.duration = end.finished - end.started
        return end

    def remove_taken(self) -> None:
        """Remove what is left of the jobs whose results programs have saved again."""
        logs = self._store.logs_with(log_facts.COLLECTED)
        taken = self._jobs - {json.loads(log).get("facts", {}).get(log_facts.COLLECTED) for log in logs}
        self._store.sync()
        for job in taken:
            shutil.rmtree(place_of(self._store.folder, job), ignore_errors=True)
        self._store.forget_collected(taken)
        self._jobs -= taken
        with suppress(OSError):  # other jobs still have files
            (self._store.folder / FOLDER).rmdir()
