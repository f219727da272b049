"""Keeps a client's other jobs from waiting for minutes behind its stays.

Those that are known not to have started go back to the project, and mostly return as guests. If any other job
waits, a stay ends for it.

Only a *successor* may wait: the job that a client gets in a stay's last seconds. The stay runs guests while
the client asks for that job and downloads it, so the processor does not idle between two stays.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.statuses import State

from pymw_server.embedded.records import attendance, stages, stays
from pymw_server.embedded.records.app_versions import AppVersion
from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.records.stays import Carrier
from pymw_server.embedded.scheduling import learning
from pymw_server.embedded.scheduling.work_choice import may_have_effects
from pymw_server.embedded.stays import fitting
from pymw_server.embedded.validation import transitions

# Seconds after the beginning of a stay in which the other jobs that run on its computer have announced that,
# even if their first attempt has met an outage.
SETTLING = 10.0
DOWNLOAD_SECONDS = 3.0  # that a client takes to fetch a job's small files, because of its timers
_LONG_SECONDS = 300.0  # for which a computer has had a job, after which its next ones may be long, too

_JOBS = f"""
SELECT result.id, result.name, result.sent, result.started, result.app_version, workunit.job,
    workunit.network AS has_effects,
    stay.name IS NOT NULL AS is_invited, stay.started IS NOT NULL AS is_announced
FROM result JOIN workunit ON workunit.id = result.workunit LEFT JOIN stay ON stay.name = result.name
WHERE result.host = ? AND result.state = {State.IN_PROGRESS:d} AND result.stay = '' AND result.card = ''"""
_STALLED_GUEST = f"""
SELECT 1 FROM stay JOIN result ON result.id = stay.guest
WHERE stay.host = ? AND result.state = {State.IN_PROGRESS:d} AND result.stalled < ?"""
_NEXT_JOB = f"""
SELECT job FROM workunit
WHERE id = (SELECT workunit FROM result WHERE state = {State.UNSENT:d} AND card = '' LIMIT 1)"""
_HAS_REPORTED = "SELECT 1 FROM result WHERE host = ? AND received IS NOT NULL LIMIT 1"
_HAS_OLDER_JOB = f"SELECT 1 FROM result WHERE host = ? AND state = {State.IN_PROGRESS:d} AND sent < ? LIMIT 1"
_ENDING = f"SELECT 1 FROM stay WHERE host = ? AND {stays.ENDING} LIMIT 1"
_STAYS_ELSEWHERE = f"SELECT 1 FROM stay WHERE {stays.STAYING} AND host != ? LIMIT 1"


def would_be_taken_back(db: sqlite3.Connection, host: Host, now: float) -> bool:
    """Return whether a computer is new, and should get no queue until it has shown whether its jobs stay.

    Its volunteer would see all queued jobs aborted. If other computers' jobs stay, its own probably will. If
    the jobs' length is unknown, the first ones soon show both that and whether it stays.
    """
    if db.execute(_HAS_REPORTED, (host.id,)).fetchone():
        return False
    row = db.execute(_NEXT_JOB).fetchone()
    if row is None or db.execute(_HAS_OLDER_JOB, (host.id, now - _LONG_SECONDS)).fetchone():
        return False
    workunit = learning.Estimates(db, host).apply(jobs.read(row["job"]))
    if not fitting.may_carry(workunit, host.fpops):
        return False
    # Only scripts' computers get these, and they stay. A queue with effects would end each of their stays.
    if workunit.shared_disk:
        return True
    return learning.is_unknown(workunit) or db.execute(_STAYS_ELSEWHERE, (host.id,)).fetchone() is not None


def clear(
    db: sqlite3.Connection, host: int, processors: int, versions: Sequence[AppVersion], now: float
) -> bool:
    """Take back the jobs that wait behind a computer's stays; return False if a stay must end for one."""
    rows = db.execute(_JOBS, (host,)).fetchall()
    staying = stays.where(db, f"host = ? AND {stays.STAYING}", host) if rows else []
    if not staying:
        return True
    free = processors - sum(carrier.workunit.cores for carrier in staying)
    soon_free = sum(carrier.workunit.cores for carrier in staying if carrier.is_ending)
    waiting = _beyond(rows, free + soon_free)
    if not all(_may_go(row, versions) for row in waiting):
        return False
    are_all_known = sum(_cores(row) for row in rows if row["is_announced"]) >= free
    is_settling = any(each.is_lasting and 0 <= now - (each.began or 0) < SETTLING for each in staying)
    if are_all_known or not is_settling:
        for row in waiting:
            transitions.take_back(db, row["id"], now)
    return True


def needs_successor(carrier: Carrier, now: float) -> bool:
    """Return whether a client should now get the next job for a carrier's processor.

    A stay that has outlasted its time gets none, because its last guest may take hours.
    """
    silence = max(0.0, now - (carrier.heard or now))
    return carrier.is_ending and silence < (carrier.remaining or 0.0)


def has_successor(db: sqlite3.Connection, host: int, processors: int, sent_by: float) -> bool:
    """Return whether a successor that was sent by this time waits for one of a computer's processors."""
    if db.execute(_ENDING, (host,)).fetchone() is None:
        return False
    staying = stays.where(db, f"host = ? AND {stays.STAYING}", host)
    free = processors - sum(carrier.workunit.cores for carrier in staying)
    waiting = _beyond(db.execute(_JOBS, (host,)).fetchall(), free)
    return any(row["sent"] <= sent_by for row in waiting)


def has_waiting_guest(db: sqlite3.Connection, host: int, now: float) -> bool:
    """Return whether a client has set a guest aside, given that another of its workers runs.

    It does so when its volunteer lends fewer processors or less memory. It takes the other stay for a running
    job, even if that one is idle, and so resumes the guest only when that stay has ended.
    """
    return db.execute(_STALLED_GUEST, (host, now - attendance.BRIEF_PAUSE)).fetchone() is not None


def _beyond(rows: list[sqlite3.Row], free: int) -> list[sqlite3.Row]:
    """Return the results for which a client has no processor, given the number of free ones."""
    waiting = []
    for row in sorted(rows, key=_start_order):
        if free <= 0:
            waiting.append(row)
        free -= _cores(row)
    return waiting


def _start_order(row: sqlite3.Row) -> tuple[bool, bool, float, str]:
    """Sort a client's results as it starts them."""
    return not row["is_announced"], row["started"] is None, row["sent"], stages.order_in_reply(row["name"])


def _may_go(row: sqlite3.Row, versions: Sequence[AppVersion]) -> bool:
    """Return whether a job would have announced its start, and has not.

    One with effects must remain even then, because the client may start it before it hears of the abort.
    """
    if row["is_announced"] or not row["is_invited"]:
        return False
    return not any(may_have_effects(row, each) for each in versions if each.id == row["app_version"])


def _cores(row: sqlite3.Row) -> int:
    return jobs.read(row["job"]).cores
