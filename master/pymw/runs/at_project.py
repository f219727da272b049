"""Asks a project about the calls that a run has left to it, for `pymw status`. It fetches no value."""

from __future__ import annotations

import contextlib
import json
import queue
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from pymw.boinc.protocol.backend import Backend, JobState
from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.waiting_reasons import Reason, spread
from pymw.errors import PyMWError
from pymw.interfaces.boinc import backends
from pymw.runs import store
from pymw.runs.run_folder import error_context
from pymw.tasks import call_handles

_PATIENCE = 30.0  # seconds: a network may swallow requests without refusing them
_EXAMINING = 10.0  # seconds in which the project looks for failed calls
_EXAMINED_AT_ONCE = 100  # jobs
_SAMPLE = 20  # jobs whose reasons are asked for
_LAST_CALLS = (
    "the last calls are on computers, and a stock server waits for one that is switched off until the "
    "deadline, by default a week. Start the program, which gives overdue calls to other computers"
)
_WHILE_ON = (
    "A stock server cannot tell that a computer is switched off, and waits for its calls. If these numbers "
    "stop changing, start the program, which gives overdue calls to other computers."
)

_HANDLES = f"SELECT handle, function FROM newest WHERE state = {store.HANDED} AND handle > '' ORDER BY number"
_SECONDS_EACH = f"SELECT AVG(elapsed) FROM newest WHERE state = {store.FINISHED}"


@dataclass
class AtProject:
    """The numbers of a run's calls that were left to a project.

    Attributes:
        done: They have a value or an exception, which the next start collects.
        raised: Those of `done` that are known to have raised or crashed.
        raised_by_function: The same, by the function's number in the run.
        unexamined: Those of `done` of which the project cannot tell that.
        failed: Their jobs have no result, or the project no longer has them.
        running, waiting: Computers have them, or not yet.
        seconds_left: An estimate; None if there is none.
        waits: Why none is computed, or what the user should fix.
        caveat: What the project cannot know, so that the calls may take much longer; "" if nothing.
        problem: Why the project could not be asked; the numbers are then 0.
    """

    done: int = 0
    failed: int = 0
    running: int = 0
    waiting: int = 0
    seconds_left: int | None = None
    waits: list[str] = field(default_factory=list)
    caveat: str = ""
    problem: str = ""
    raised: int = 0
    unexamined: int = 0
    raised_by_function: dict[int, int] = field(default_factory=dict)


@dataclass(frozen=True)
class _Left:
    """What a run has left to its project.

    Attributes:
        calls: Their positions, by job.
        functions: The number of each job's function.
        since: The unix time at which it has left them.
        seconds_each: The mean run time of a call, if it is known.
    """

    calls: Mapping[str, list[int]]
    functions: Mapping[str, int]
    since: float
    seconds_each: float | None


@dataclass(frozen=True)
class _OpenJobs:
    """The names of the jobs that computers have, and of those that wait; and why some of them take long."""

    taken: list[str]
    unsent: list[str]
    reasons: Mapping[str, Reason]

    def is_computed(self) -> bool:
        """Return whether some job may be running now."""
        return any(job not in self.reasons or self.reasons[job].is_running is not False for job in self.taken)

    def needs_remedy(self) -> bool:
        """Return whether some job gets no computer until the user acts."""
        return any(self.reasons[job].is_fixable for job in self.unsent if job in self.reasons)

    def waits(self) -> list[str]:
        """Return one sentence for each kind of reason; while jobs run, only those that the user can fix."""
        is_computed = self.is_computed()
        telling = [reason for reason in self.reasons.values() if reason.is_fixable or not is_computed]
        by_kind = {reason.kind: reason.text for reason in telling}
        return list(by_kind.values())


def ask(folder: Path, last_change: float) -> AtProject | None:
    """Return what the project says; None if the run's interface has none. Raises RunError."""
    with contextlib.closing(store.open_to_read(folder)) as connection, error_context(folder, "read"):
        row = connection.execute("SELECT value FROM settings WHERE name = 'interface'").fetchone()
        calls = defaultdict(list)
        functions = {}
        for handle, function in connection.execute(_HANDLES):
            job, position = call_handles.read(handle)
            calls[job].append(position or 0)
            functions[job] = function
        left = _Left(calls, functions, last_change, connection.execute(_SECONDS_EACH).fetchone()[0])
    origin = json.loads(row[0]) if row else {}
    if origin.get("name") != "boinc":
        return None
    answers: queue.SimpleQueue[AtProject] = queue.SimpleQueue()
    threading.Thread(target=lambda: answers.put(_answer(origin, left)), name="pymw asks", daemon=True).start()
    try:
        return answers.get(timeout=_PATIENCE)
    except queue.Empty:
        return AtProject(problem=f"{origin['project_home']} has not answered within {_PATIENCE:g} seconds")


def _answer(origin: dict[str, Any], left: _Left) -> AtProject:
    try:
        backend = backends.open_backend(origin["project_home"], None, origin.get("account"))
        with contextlib.closing(backend):
            return _count(backend, left)
    except (PyMWError, OSError) as error:
        return AtProject(problem=str(error))


def _count(backend: Backend, left: _Left) -> AtProject:
    delivered: dict[str, int] = {}
    for batch in set(map(batch_of, left.calls)):
        delivered.update(backend.delivered_calls(batch))
    states = backend.job_states(list(left.calls))
    calls = Counter[JobState]()
    done: dict[str, list[int]] = {}  # positions, by job
    for job, positions in left.calls.items():
        state = states.get(job, JobState.FAILED)
        done[job] = [each for each in positions if state is JobState.DONE or each < delivered.get(job, 0)]
        calls[JobState.DONE] += len(done[job])
        calls[state] += len(positions) - len(done[job])
    counts = AtProject(
        done=calls[JobState.DONE],
        failed=calls[JobState.FAILED],
        running=calls[JobState.TAKEN],
        waiting=calls[JobState.UNSENT],
    )
    _count_raised(backend, left, done, counts)
    jobs = _open_jobs(backend, left, states)
    counts.waits = jobs.waits()
    if jobs.taken and not backend.is_embedded:
        if not jobs.unsent:
            counts.waits.append(_LAST_CALLS)  # any estimate could be wrong by a week
            return counts
        counts.caveat = _WHILE_ON
    # Calls that wait for a remedy end at no time that the others' pace could tell.
    if jobs.is_computed() and not jobs.needs_remedy():
        processors = min(len(jobs.taken), backend.processors() or len(jobs.taken))
        counts.seconds_left = _seconds_left(counts, left, processors)
    return counts


def _count_raised(backend: Backend, left: _Left, done: Mapping[str, list[int]], counts: AtProject) -> None:
    """Count the raised and the unexamined calls, given the positions of those that are done in each job."""
    counts.unexamined = counts.done
    jobs = [job for job, positions in done.items() if positions]
    deadline = time.monotonic() + _EXAMINING
    for start in range(0, len(jobs), _EXAMINED_AT_ONCE):
        asked = jobs[start : start + _EXAMINED_AT_ONCE]
        failed = backend.failed_calls(asked)
        for job in failed.keys() & asked:
            raised = len(failed[job].positions.intersection(done[job]))
            function = left.functions[job]
            counts.raised += raised
            counts.raised_by_function[function] = counts.raised_by_function.get(function, 0) + raised
            counts.unexamined -= len(done[job]) if failed[job].is_complete else raised
        if time.monotonic() > deadline:
            return


def _open_jobs(backend: Backend, left: _Left, states: Mapping[str, JobState]) -> _OpenJobs:
    taken = [job for job in left.calls if states.get(job) is JobState.TAKEN]
    unsent = [job for job in left.calls if states.get(job) is JobState.UNSENT]
    sample = [*spread(taken, _SAMPLE), *spread(unsent, _SAMPLE)]
    return _OpenJobs(taken, unsent, backend.reasons(sample) if sample else {})


def _seconds_left(counts: AtProject, left: _Left, processors: int) -> int | None:
    """Estimate from the project's pace since the program has left, or else from the calls' run times."""
    unfinished = counts.running + counts.waiting
    away = time.time() - left.since
    if counts.done:
        return max(1, round(unfinished * away / counts.done))
    seconds = unfinished * (left.seconds_each or 0.0) / processors
    # If all should have ended by now and none has, the run times say nothing about these computers.
    return max(1, round(seconds)) if seconds > max(away, 0.0) else None
