"""Tells whether the study is over for which a batch job was submitted.

A wrong yes empties the batch queue, in which the user may have waited for days. A wrong no only lets a job
idle for a while. So every program that is still open counts, because a job does not know whose it is.
"""

from __future__ import annotations

import sqlite3

from pymw_server.embedded.records import tallies
from pymw_server.embedded.records.programs import LEASE_SECONDS

_NEXT_PROGRAM = 15.0  # seconds in which a shell script starts its next program, or a program its next master
_HEARTBEAT_GAP = LEASE_SECONDS / 2
_LONGEST_SILENCE = 3600.0  # seconds, after which a program counts as killed

# These rows outlive a program's jobs.
_LAST_CALL = "SELECT max(updated) FROM time_account WHERE host = 0 AND day = 0 AND attempts > 0"
# A program that closes removes its jobs, unless it leaves unfinished ones for its next start.
_WITH_JOBS = """
SELECT max(max(created, coalesce(noted, 0))) AS heard, max(ended) AS ended
FROM function_tally LEFT JOIN function_time USING (program, function) GROUP BY program"""


def is_over(db: sqlite3.Connection, submitted: float, now: float) -> bool:
    """Return whether calls have run since a unix time, none waits or runs, and all programs have closed."""
    counts = tallies.tally(db)
    if counts.workunits > counts.succeeded + counts.failed:
        return False
    (last_call,) = db.execute(_LAST_CALL).fetchone()
    if last_call is None or not submitted <= last_call <= now - _NEXT_PROGRAM:
        return False
    return not any(_is_open(row["heard"], row["ended"], now) for row in db.execute(_WITH_JOBS))


def _is_open(heard: float, ended: float, now: float) -> bool:
    """Return whether a program may submit more, given when it was last heard and its last job has ended."""
    # One that has seen that end may be silent between two maps: stopped, or in a library that holds the GIL.
    has_seen_end = heard > ended - _HEARTBEAT_GAP
    return now - heard < (_LONGEST_SILENCE if has_seen_end else LEASE_SECONDS)
