"""Finds the jobs that a client has finished, although nothing of them has reached the upload handler.

Its requests list them like running jobs that have exceeded their estimates: without a remaining time. Only
its job log tells the two apart, which it sends with the next request if a reply asks for it (BOINC's
client/cs_scheduler.cpp).
"""

from __future__ import annotations

import sqlite3

from pymw.boinc.protocol.markup import element
from pymw.boinc.protocol.statuses import State

from pymw_server.embedded.records import undelivered
from pymw_server.embedded.scheduling.request import SchedulerRequest

_PERIOD = 30.0  # seconds between two questions, for each of which a client reads its whole log
_CLOCK_ERROR = 60.0  # seconds
_LATEST = 2**31 - 1  # clients read the time as an int
_HELD = f"""
SELECT id, name, sent FROM result WHERE host = ? AND state = {State.IN_PROGRESS:d} AND stay = ''
    AND NOT EXISTS (SELECT 1 FROM undelivered WHERE result = result.id)"""


def exchange(
    db: sqlite3.Connection, host: int, request: SchedulerRequest, interval: float, now: float
) -> str:
    """Record what a request's job log shows; return the element that asks for it, or "".

    Call it in a transaction.

    Args:
        interval: The seconds since the computer's previous request.
    """
    is_due = now % _PERIOD < interval and request.client_time > 0
    if request.remaining is None or not (is_due or request.finished):
        return ""
    without_estimate = (request.others or set()) - request.remaining.keys()
    if not without_estimate:
        return ""
    doubtful = []
    for row in db.execute(_HELD, (host,)).fetchall():
        if row["name"] in without_estimate & request.finished:
            undelivered.note_unseen(db, row["id"], now)
        elif row["name"] in without_estimate:
            doubtful.append(row["sent"])
    if not (doubtful and is_due):
        return ""
    since = request.client_time - (now - min(doubtful)) - _CLOCK_ERROR
    return element("send_job_log", min(max(1, int(since)), _LATEST))
