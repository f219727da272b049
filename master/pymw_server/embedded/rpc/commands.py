"""The web RPCs that make, fill, stop and remove batches, in the writer's transactions."""

from __future__ import annotations

import dataclasses
import html
import sqlite3
from collections.abc import Callable
from functools import partial

from pymw.boinc.protocol import rpc_format
from pymw.boinc.protocol.backend import NotStaged
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.markup import Fields, element, elements
from pymw.errors import ProjectError
from pymw_packager import releases
from pymw_packager.names import APP

from pymw_server.embedded.records import (
    cancelled_programs,
    earlier_releases,
    functions,
    programs,
    removal,
    submission,
    tallies,
)
from pymw_server.embedded.records.removal import Leftovers
from pymw_server.embedded.rpc import batches, job_format
from pymw_server.embedded.rpc.batches import BatchState
from pymw_server.embedded.rpc.queries import Refusal, batch_of
from pymw_server.embedded.validation import comparisons

_LONGEST_LIST = 100_000  # characters
_SUCCESS = element("success", 1)


Step = Callable[[sqlite3.Connection, float], tuple[str, Leftovers]]


def prepared(command: str, request: str) -> Step:
    """Parse an RPC into a step for the database's writer. Raises Refusal, BadRequest.

    The step returns the answer and the files to remove. Large batches are handled in portions: repeat the
    step while its answer is "".
    """
    fields = Fields(request)
    if command == "create_batch":
        return partial(_create, fields)
    if command == "submit_batch":
        content = fields.get("batch", "")
        batch = Fields(content)
        _check_application(batch)
        jobs = [job_format.read_job(text) for tag, text in elements(content) if tag == "job"]
        for job in jobs:
            _check_release(job.release)
        return partial(_submit, batch, jobs)
    of_jobs = {"abort_jobs": _abort_jobs, "recall_jobs": _recall_jobs, "postpone_jobs": _postpone_jobs}
    if command in of_jobs:
        names = [name.strip() for tag, name in elements(request) if tag == "job_name"]
        return partial(of_jobs[command], names)
    if command == "abort_batch":
        return _Abortion(fields)
    changes = {"retire_batch": _retire, "end_comparison": _end_comparison, "note_calls": _note_calls}
    if command not in changes:
        raise Refusal("bad command")
    return partial(changes[command], fields)


def expire(db: sqlite3.Connection, now: float) -> Leftovers | None:
    """Remove some workunits of expired batches; return None if there are none."""
    for name in batches.expired(db, now):
        return remove_some(db, name)
    return None


def _check_application(fields: Fields) -> None:
    if (name := fields.text("app_name", 64)) != APP:
        raise Refusal(f"app not found: {html.escape(name)}")


def _check_release(release: releases.Release) -> None:
    if release == releases.UNNAMED:
        raise Refusal(earlier_releases.UPGRADE_PROGRAM)
    if release > releases.CURRENT:
        raise Refusal(
            f"its server runs {releases.CURRENT.title}, which is older than the program's {release.title}: "
            "upgrade PyMW on the server, and start the server again"
        )


def _create(fields: Fields, db: sqlite3.Connection, now: float) -> tuple[str, Leftovers]:
    _check_application(fields)
    name = fields.name("batch_name")
    if not name:
        raise Refusal("a batch needs a name, of letters, digits and . _ - +")
    identity = batches.create(db, name, fields.number("expire_time"), now)
    if identity is None:
        raise Refusal(f"there is a batch named {name} already")
    return element("batch_id", identity), Leftovers()


def _submit(
    fields: Fields, jobs: list[Workunit], db: sqlite3.Connection, now: float
) -> tuple[str, Leftovers]:
    batch = batch_of(db, fields)
    if batch.state != BatchState.INIT:
        raise Refusal("batch not in init state")
    workunits = [dataclasses.replace(job, batch=batch.name) for job in jobs]
    try:
        for workunit in workunits:
            workunit.check()
        submission.submit(db, workunits, now)
    except ProjectError as error:
        number = rpc_format.NOT_STAGED if isinstance(error, NotStaged) else -1
        raise Refusal(f"create_work failed: {html.escape(str(error))}", number) from error
    batches.set_state(db, batch.id, BatchState.IN_PROGRESS)
    return element("batch_id", batch.id), Leftovers()


def _abort_jobs(names: list[str], db: sqlite3.Connection, now: float) -> tuple[str, Leftovers]:
    submission.cancel(db, _submitted_by_url(db, names))
    return _SUCCESS, Leftovers()


def _recall_jobs(names: list[str], db: sqlite3.Connection, now: float) -> tuple[str, Leftovers]:
    unbegun = submission.recall(db, _submitted_by_url(db, names))
    return _SUCCESS + "".join(element("job_name", name) for name in unbegun), Leftovers()


def _postpone_jobs(names: list[str], db: sqlite3.Connection, now: float) -> tuple[str, Leftovers]:
    submission.postpone(db, _submitted_by_url(db, names))
    return _SUCCESS, Leftovers()


def _submitted_by_url(db: sqlite3.Connection, names: list[str]) -> list[str]:
    # Unknown jobs are no error: a program may cancel one that the project has lost (damaged_inputs.py).
    query = "SELECT 1 FROM workunit JOIN batch ON batch.name = workunit.batch WHERE workunit.name = ?"
    return [name for name in names if db.execute(query, (name,)).fetchone()]


def _end_comparison(fields: Fields, db: sqlite3.Connection, now: float) -> tuple[str, Leftovers]:
    comparisons.end(db, fields.name("result_name"), fields.name("earlier"), now)
    return _SUCCESS, Leftovers()


def _note_calls(fields: Fields, db: sqlite3.Connection, now: float) -> tuple[str, Leftovers]:
    batch = fields.name("batch_name")
    exists = tallies.has_batch(db, batch)
    # A program's first batch is PROGRAM_1.
    counts = job_format.read_counts(fields.get("functions", ""))
    functions.note(
        db, batch.removesuffix("_1"), counts, now, fields.text("earlier_programs", _LONGEST_LIST).split()
    )
    programs.renew_lease(db, batch.removesuffix("_1"), now)
    is_cancelled = cancelled_programs.has(db, batch.removesuffix("_1"))
    return element("success", int(exists)) + element("cancelled", int(is_cancelled)), Leftovers()


class _Abortion:
    """Aborts a batch in portions: each call cancels some of its jobs."""

    def __init__(self, fields: Fields) -> None:
        self._fields = fields
        self._last = 0

    def __call__(self, db: sqlite3.Connection, now: float) -> tuple[str, Leftovers]:
        batch = batch_of(db, self._fields)
        batches.set_state(db, batch.id, BatchState.ABORTED)
        self._last, _ = submission.cancel_some(db, batch.name, self._last)
        return "" if self._last else _SUCCESS, Leftovers()


def _retire(fields: Fields, db: sqlite3.Connection, now: float) -> tuple[str, Leftovers]:
    batch = batch_of(db, fields)
    batches.set_state(db, batch.id, BatchState.ABORTED)  # it gets no more jobs
    leftovers = remove_some(db, batch.name)
    return "" if leftovers.workunits else _SUCCESS, leftovers


def remove_some(db: sqlite3.Connection, batch: str) -> Leftovers:
    """Remove a portion of a batch's jobs, or the batch itself if none are left."""
    leftovers = removal.forget_some(db, batch)
    if not leftovers.workunits:
        batches.remove(db, batch)
    return leftovers
