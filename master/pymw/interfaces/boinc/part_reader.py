"""Fetches the parts in which jobs have delivered their finished calls to an embedded project."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Sequence

from pymw.boinc.protocol.backend import Backend, FinishedJob, Unreachable
from pymw.boinc.protocol.job_names import batch_of
from pymw.interfaces.job_table import Job, JobTable
from pymw.interfaces.packing.job import PackedJob
from pymw.interfaces.packing.parts import Parts

_JOBS_IN_QUERY = 200

log = logging.getLogger("pymw")


def read_unfinished(backend: Backend, jobs: Iterable[Job]) -> list[Job]:
    """Fetch the new parts of these jobs; return the jobs that have any parts. Raises PyMWError."""
    jobs = list(jobs)
    parts = _parts_of(jobs)
    delivered: dict[str, int] = {}
    for batch in set(map(batch_of, parts)):
        delivered.update(backend.delivered_calls(batch))
    read(backend, {name: each for name, each in parts.items() if delivered.get(name, 0) > each.calls})
    return [job for job in jobs if job.name in parts and parts[job.name].calls]


def read_finished(backend: Backend, table: JobTable, finished: Sequence[FinishedJob]) -> None:
    """Fetch the parts that the results of these jobs may lack. Raises PyMWError."""
    jobs = [table.named(each.name) for each in finished if each.has_parts]
    read(backend, _parts_of(filter(None, jobs)))


def _parts_of(jobs: Iterable[Job]) -> dict[str, Parts]:
    return {job.name: job.task.parts for job in jobs if isinstance(job.task, PackedJob)}


def read(backend: Backend, parts: dict[str, Parts]) -> None:
    """Fetch the new parts of jobs, by their names. Raises PyMWError."""
    names = list(parts)
    try:
        for start in range(0, len(names), _JOBS_IN_QUERY):
            _read_together(backend, {name: parts[name] for name in names[start : start + _JOBS_IN_QUERY]})
    except Unreachable as error:  # calls that are still missing at their job's end are computed again
        log.info("the finished calls of some jobs cannot be fetched now: %s", error)


def _read_together(backend: Backend, parts: dict[str, Parts]) -> None:
    while after := {name: each.last_piece for name, each in parts.items() if each.has_room}:
        new = [each for each in backend.pieces(after) if each.number > after.get(each.job, each.number)]
        if not new:
            return
        for piece in new:
            parts[piece.job].add(piece)
        # The project answers job by job. To ask again for all would never end while they keep delivering.
        unfinished = list(parts).index(new[-1].job)
        parts = dict(list(parts.items())[unfinished:])
