"""Splits a job of several calls that has been moved, so that it does not hold up the end on one processor.

The project cannot open a job, because its program has signed it. But a job may end early, and the program
then spreads the remaining calls over all processors. So the project tells the job to end after one call.

A job that its program recalls gets the same mark (records/submission.py), which heartbeats then pass on.
"""

from __future__ import annotations

import math
import sqlite3
from dataclasses import replace

from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.boinc.protocol.statuses import State
from pymw_worker import names

from pymw_server.embedded.validation.transitions import Role

# A split must save this many times the latency of a job. Sending the calls back to the program and out again
# costs about two.
_LATENCIES = 4
# A copy is never split: it would win with its one call, and all that the original has done would be lost.
_IS_MOVED = f"""
SELECT total(role = '{Role.MOVED.value}') > 0 AND total(state = {State.IN_PROGRESS:d}) = 1
FROM result WHERE workunit = ?"""
_MOST_COUNTED = 2000  # unsent results
_WAITING = f"""
SELECT count(*), total(calls) FROM (
    SELECT calls FROM result CROSS JOIN workunit ON workunit.id = result.workunit
    WHERE result.state = {State.UNSENT:d} AND result.card = '' LIMIT {_MOST_COUNTED})"""


def pays(calls: int, seconds: float, latency: float) -> bool:
    """Return whether a job of this run time ends clearly sooner as one call, and then the others at once."""
    saved = seconds * (calls - 2) / calls
    return saved > _LATENCIES * latency


def is_moved(db: sqlite3.Connection, workunit: int) -> bool:
    """Return whether a workunit's only result in progress has the place of another computer's."""
    return bool(db.execute(_IS_MOVED, (workunit,)).fetchone()[0])


def outlasts_queue(db: sqlite3.Connection, calls: int, processors: int) -> bool:
    """Return whether a job would still run when the processors have taken all waiting calls.

    Otherwise it is better left whole, because the calls that it gives back go to the end of the queue.
    """
    return waiting_calls(db) < calls * max(1, processors)


def waiting_calls(db: sqlite3.Connection) -> float:
    """Return the number of calls in the unsent results for processors; infinite if there are very many."""
    results, calls = db.execute(_WAITING).fetchone()
    return float(calls) if results < _MOST_COUNTED else math.inf


def is_marked(workunit: Workunit) -> bool:
    """Return whether a workunit must end after its running call."""
    return any(file.logical_name == names.SPLIT for file in workunit.inputs)


def marked(workunit: Workunit) -> Workunit:
    """Return a workunit that ends after one call, if it is of a kind that can."""
    if workunit.min_quorum > 1 or workunit.runtime or not workunit.inputs or is_marked(workunit):
        return workunit
    # It names a file that the job has anyway, so that nothing is downloaded.
    mark = Input(workunit.inputs[0].file, names.SPLIT)
    return replace(workunit, inputs=(*workunit.inputs, mark))
