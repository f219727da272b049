"""Finds the calls that have raised or crashed, for `pymw status` while their program is away.

A job of several calls has a value even if all of them fail. Its parts and its log name these calls, so no
pickle is read.
"""

from __future__ import annotations

import re
import sqlite3
from collections import defaultdict
from collections.abc import Sequence

from pymw.boinc.protocol.abilities import FailedCalls
from pymw_worker import names
from pymw_worker.errors import FormatError
from pymw_worker.formats import log, parts
from pymw_worker.wrappers.calls import MAX_TRACEBACKS, MAX_TRACED

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import job_queries

_MOST_BYTES = 128 << 20  # of the pieces that one query reads
_TRACEBACK = re.compile(r"^in call ([1-9][0-9]{0,8}) of this job:$", re.MULTILINE)
_WORKUNIT = """
SELECT id, name, calls, raised, canonical,
    (SELECT total(length(data)) FROM piece WHERE workunit = workunit.id) AS nbytes
FROM workunit WHERE name = ?"""
_PIECES = "SELECT result, part, is_last, data FROM piece WHERE workunit = ? ORDER BY id"


def of_jobs(db: sqlite3.Connection, layout: Layout, jobs: Sequence[str]) -> dict[str, FailedCalls]:
    """Return the failed calls of these jobs. Jobs whose parts or logs cannot be read now are left out."""
    failed, room = {}, _MOST_BYTES
    for job in jobs:
        workunit = db.execute(_WORKUNIT, (job,)).fetchone()
        if workunit is None or workunit["nbytes"] > room:
            continue
        room -= workunit["nbytes"]
        try:
            in_result = _in_result(db, layout, workunit)
            in_parts = _in_parts(db, workunit["id"])
        except (FormatError, OSError):
            continue
        failed[job] = FailedCalls(in_result.positions | in_parts, in_result.is_complete)
    return failed


def _in_result(db: sqlite3.Connection, layout: Layout, workunit: sqlite3.Row) -> FailedCalls:
    is_single = workunit["calls"] == 1
    if workunit["canonical"] is None:
        return FailedCalls(frozenset(), is_complete=True)
    if workunit["raised"]:  # of several calls, only the program can find the faulty one
        return FailedCalls(frozenset([0] if is_single else []), is_complete=is_single)
    tracebacks = _traceback(db, layout, workunit["name"])
    numbers = _TRACEBACK.findall(tracebacks)
    if is_single:  # a task that makes a chunk of a map
        return FailedCalls(frozenset([0] if numbers else []), is_complete=len(numbers) <= 1)
    positions = frozenset(int(number) - 1 for number in numbers)
    is_full = len(numbers) == MAX_TRACEBACKS or len(tracebacks.encode()) >= MAX_TRACED
    return FailedCalls(positions, is_complete=not is_full)


def _traceback(db: sqlite3.Connection, layout: Layout, job: str) -> str:
    """Return the traceback in the log of a job's result. Raises FormatError, OSError."""
    for finished in job_queries.finished(db, layout, [job]):
        outcome = finished.outcome
        if isinstance(outcome, job_queries.Success) and names.LOG in outcome.files:
            return str(log.read(str(outcome.files[names.LOG]), log.LARGEST).traceback)
    raise FileNotFoundError(f"the job {job} has no log")


def _in_parts(db: sqlite3.Connection, workunit: int) -> set[int]:
    """Return the positions of the failures in a job's parts. Raises FormatError."""
    unfinished = defaultdict[tuple[int, str], list[bytes]](list)
    kinds: dict[int, str] = {}
    for piece in db.execute(_PIECES, (workunit,)).fetchall():
        key = piece["result"], piece["part"]
        unfinished[key].append(piece["data"])
        if piece["is_last"]:
            part = parts.read(b"".join(unfinished.pop(key)))
            for position, record in enumerate(part.records, part.first):
                kinds.setdefault(position, record.kind)  # as for the program, the first one counts
    return {position for position, kind in kinds.items() if kind == parts.FAILURE}
