"""Fetches the results of jobs without their program, for `pymw collect`. It changes nothing at the project.

An end that only the program can deal with is left out, as when it would divide a job or repeat a call.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from pymw_worker.pickling import values

from pymw import results
from pymw.boinc.protocol.backend import Backend, FinishedJob
from pymw.boinc.protocol.endings import ending_of
from pymw.boinc.protocol.job_names import batch_of
from pymw.interfaces.boinc import part_reader
from pymw.interfaces.packing import call_endings
from pymw.interfaces.packing.call_endings import FinishedCall
from pymw.interfaces.packing.parts import Parts, logged_calls, share_of_facts
from pymw.results import Reader, grouped_calls
from pymw.results.worker_files import Outputs
from pymw.tasks import ending
from pymw.tasks.ending import Ending


class WantedJob(NamedTuple):
    """A job that a run has left to its project.

    Attributes:
        positions: Those of its wanted calls; only None if a call has the job to itself.
        limit: The maximum bytes of its result.
        outputs: Where its output files go, without their container.
    """

    positions: Sequence[int | None]
    limit: int
    outputs: Outputs


def fetch(backend: Backend, jobs: Mapping[str, WantedJob]) -> Iterator[tuple[str, dict[int | None, Ending]]]:
    """Yield the name of each job, with the endings of its finished calls by position. Raises PyMWError."""
    read = results.untrusted_reader()
    existing = sorted(backend.existing_jobs(list(jobs)))
    finished = {job.name: job for job in backend.finished_jobs(existing)}
    with_parts = {job.name for job in finished.values() if job.has_parts}
    for batch in set(map(batch_of, existing)):
        with_parts.update(backend.delivered_calls(batch))
    for name in existing:
        wanted, job = jobs[name], finished.get(name)
        if None in wanted.positions:
            end = job and _of_job(job, wanted, read)
            yield name, {None: end} if end else {}
            continue
        parts = Parts()
        if name in with_parts:
            part_reader.read(backend, {name: parts})
        yield name, _of_group(job, parts, wanted, read)


def _of_group(
    job: FinishedJob | None, parts: Parts, wanted: WantedJob, read: Reader
) -> dict[int | None, Ending]:
    """Return how the calls of a job with several have ended. `job` is None while that job still runs."""
    positions = {position for position in wanted.positions if position is not None}
    calls = call_endings.delivered(parts, positions, read)
    if job is not None and job.result is not None:
        missing = positions.difference(call.position for call in calls)
        calls += _in_result(ending_of(job, wanted.limit, read), parts, missing, read)
    ends = call_endings.endings_of(parts, calls)
    return {position: end for position, end in ends if not (end.is_killed or end.is_provisional)}


def _of_job(job: FinishedJob, wanted: WantedJob, read: Reader) -> Ending | None:
    """Return how a job with one call has ended; None if the program should fetch that itself."""
    if job.cancelled or job.is_removed or job.disagreeing:
        return None
    files = None if job.files is None else Outputs(job.files, wanted.outputs.place, wanted.outputs.limit)
    end = ending_of(job, wanted.limit, read, files)
    is_unreadable = job.result is not None and end.status == ending.LOST  # the program may allow more bytes
    return None if is_unreadable or end.is_local else end


def _in_result(end: Ending, parts: Parts, positions: set[int], read: Reader) -> list[FinishedCall]:
    """Return those of these calls that the result of a job has, each value with its own pickle."""
    result = grouped_calls.unread_result_of(end, read) or grouped_calls.result_of(end, read)
    if result is None:
        return []
    parts.add_final_log(end)
    facts, logged = share_of_facts(end.log, len(result.values)), logged_calls(end.calls)
    calls = []
    for position in sorted(positions):
        if (record := result.record(position)) is None:
            continue
        if record.status == ending.VALUE and record.data is None:
            with suppress(Exception):  # then it stays at the project
                record.data = values.dumps(record.value, restore=False)
        if record.status != ending.VALUE or record.data is not None:
            calls.append(FinishedCall(position, record, facts, logged.get(position)))
    return calls
