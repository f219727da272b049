"""Saves a project's finished results in a run without its program, for `pymw collect`.

collected.py says how they are kept, and hands them to the next start.
"""

from __future__ import annotations

import contextlib
import json
import shutil
import time
from collections import defaultdict
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from pymw_worker.system.syncing import Syncer
from pymw_worker.task_process.findings import MISSING_ARGV, MISSING_VARIABLE

from pymw import results, terminal
from pymw.boinc.protocol.job_defaults import Demand
from pymw.dispatching import task_findings
from pymw.errors import RunError
from pymw.interfaces.boinc import backends, left_results
from pymw.interfaces.boinc.jobs import result_limit
from pymw.interfaces.boinc.left_results import WantedJob
from pymw.results.worker_files import Outputs
from pymw.runs import collected, inputs, record, store
from pymw.runs.run_folder import error_context
from pymw.runs.store import Change, Changes, Store
from pymw.tasks import call_handles, ending, log_facts
from pymw.tasks.ending import Ending

_AT_ONCE = 100  # jobs whose results are fetched together


@dataclass
class Counts:
    """The tasks that were saved with a value or an error, and those that only the project has."""

    finished: int = 0
    failed: int = 0
    left: int = 0


@dataclass
class _LeftJob:
    """A job's function, the options that the run has of it, and its tasks' numbers by position."""

    function: str
    options: dict[str, Any]
    tasks: dict[int | None, int] = field(default_factory=dict)


def collect(folder: Path, project: str | None = None) -> Counts:
    """Save the finished results of all versions of a run's functions. Raises PyMWError.

    Args:
        project: Its directory or URL; None for the one that the program has used.
    """
    store.open_to_read(folder).close()  # otherwise a missing run would be created
    with contextlib.closing(Store(folder, adopts=True, is_program=False)) as kept:
        counts = Counts(left=len(kept.left()))
        if not counts.left:
            return counts
        origin = json.loads(kept.setting("interface") or "{}")
        if origin.get("name") != "boinc":
            raise RunError(f"the run {folder} has not used a BOINC project: start its program again")
        jobs = _left_jobs(kept)
        names = list(jobs)
        backend = backends.open_backend(project or origin["project_home"], None, origin.get("account"))
        with contextlib.closing(backend), error_context(folder, "written"):
            for start in range(0, len(names), _AT_ONCE):
                portion = names[start : start + _AT_ONCE]
                wanted = {name: _wanted(kept, name, jobs[name], origin) for name in portion}
                for name, ends in left_results.fetch(backend, wanted):
                    _save(kept, name, jobs[name], ends, counts)
        kept.sync()
    return counts


def _left_jobs(kept: Store) -> dict[str, _LeftJob]:
    jobs: dict[str, _LeftJob] = {}
    for number, handle, function, options in kept.left_without_value():
        name, position = call_handles.read(handle)
        if name not in jobs:
            jobs[name] = _LeftJob(function, json.loads(options or "{}"))
        jobs[name].tasks[position] = number
    return jobs


def _wanted(kept: Store, name: str, job: _LeftJob, origin: dict[str, Any]) -> WantedJob:
    """Return what to fetch of a job, within the program's limits, and clear the place for its files."""
    defaults = origin.get("boinc_args", {})
    max_result = job.options.get("max_result") or defaults.get("max_nbytes") or Demand.max_nbytes
    disk = job.options.get("disk") or defaults.get("disk") or Demand.disk
    place = collected.place_of(kept.folder, name)
    shutil.rmtree(place, ignore_errors=True)  # an interrupted command may have left some
    limit = result_limit(max_result, has_many_values=None not in job.tasks)
    return WantedJob(list(job.tasks), limit, Outputs(None, place, disk))


def _save(kept: Store, name: str, job: _LeftJob, ends: dict[int | None, Ending], counts: Counts) -> None:
    """Save the endings of a job's calls in one transaction, after their files."""
    changes: Changes = defaultdict(list)
    for position, end in ends.items():
        if len(end.data or b"") + len(end.stdout) + len(end.stderr) + len(end.traceback) > store.LARGEST:
            continue
        if position is None:
            _keep_files(end, kept.folder, name)
        end.facts = {**end.facts, log_facts.COLLECTED: name, **_doubts(job.function, end)}
        if position is not None:
            end.facts[log_facts.POSITION] = str(position)
        if log_facts.READS in end.facts and not inputs.was_on_shared_disk(kept, job.tasks[position]):
            del end.facts[log_facts.READS]  # it has had only what was sent
        times_row, ending_row = _rows(job.tasks[position], end)
        changes[Change.END].append(times_row)
        changes[Change.ENDING].append(ending_row)
        counts.finished += end.status == ending.VALUE
        counts.failed += end.status != ending.VALUE
        counts.left -= 1
    if changes:
        end = next(iter(ends.values()))  # all have the same findings
        findings = list(end.findings.lines) if end.findings else []
        changes[Change.COLLECTED].append((name, json.dumps(findings), end.records))
        kept.write(changes)


def _keep_files(end: Ending, run: Path, job: str) -> None:
    """Sync a job's output files, and name them in its ending. Raises OSError."""
    folder = collected.place_of(run, job) / "files"
    paths = sorted(path for path in folder.rglob("*") if not path.is_dir())
    if paths:
        Syncer().sync_files(list(map(str, paths)))
        end.files = {path.relative_to(folder).as_posix(): path for path in paths}
        record.note_files(end, run)


def _doubts(function: str, end: Ending) -> dict[str, str]:
    """Return the fact that warns the run's readers of findings for which the program may fail a call."""
    proven = end.findings.proven_for(end.own_findings) if end.findings else []
    messages = [
        terminal.in_a_line(task_findings.reason_for(function, finding, name).message)
        for finding, name in proven
        if finding not in (MISSING_VARIABLE, MISSING_ARGV)  # usually the program lacks them, too
    ]
    return {log_facts.DOUBTS: "\n".join(messages)} if messages else {}


def _rows(number: int, end: Ending) -> tuple[store.Row, store.Row]:
    """Return a task's rows for Change.END and Change.ENDING, without reading its value or exception."""
    elapsed = record.elapsed_of(end)
    end.finished = time.time()
    end.started = end.finished - (end.duration or end.elapsed or 0.0)
    worker = log_facts.computer_in(end.facts)
    state = store.FINISHED if end.status == ending.VALUE else store.FAILED
    end.origin = ending.VOLUNTEER
    error = None if state == store.FINISHED else results.failure(end)
    times_row = state, end.started, end.finished, elapsed, worker and store.sqlite_text(worker), number
    return times_row, record.ending_row_of(number, end, error)
