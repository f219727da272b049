"""Splits a job of several calls that has been moved, so that it does not hold up the end on one processor.

The project cannot open a job, because its program has signed it. But a job may end early, and the program
then spreads the remaining calls over all processors. So the project tells the job to end after one call.
"""

from __future__ import annotations

import sqlite3
from dataclasses import replace

from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.boinc.protocol.statuses import State
from pymw_worker import names

from pymw_server.embedded.validation.transitions import Role

_LATENCIES = 4  # that the calls must save; the way back to the program and out again costs about two
# A copy is never split: it would win with its one call, and all that the original has done would be lost.
_IS_MOVED = f"""
SELECT total(role = '{Role.MOVED.value}') > 0 AND total(state = {State.IN_PROGRESS:d}) = 1
FROM result WHERE workunit = ?"""


def pays(calls: int, seconds: float, latency: float) -> bool:
    """Return whether a job of this run time ends clearly sooner as one call, and then the others at once."""
    saved = seconds * (calls - 2) / calls
    return saved > _LATENCIES * latency


def split_if_moved(db: sqlite3.Connection, workunit_id: int, workunit: Workunit) -> Workunit:
    """Return a workunit for the computer that has just got one of its results."""
    if workunit.min_quorum > 1 or workunit.runtime or not workunit.inputs:
        return workunit
    if not db.execute(_IS_MOVED, (workunit_id,)).fetchone()[0]:
        return workunit
    # It names a file that the job has anyway, so that nothing is downloaded.
    mark = Input(workunit.inputs[0].file, names.SPLIT)
    return replace(workunit, inputs=(*workunit.inputs, mark))
