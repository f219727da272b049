"""Gives up results whose deadline has passed, and retries that no computer takes.

It also defines which results count as a computer's one attempt at a workunit. A task that it gave
back unstarted does not count forever: an app version that refused the task may be replaced, and a wrong clock
of the server or the computer may be corrected. Neither does one that it was too busy for, or whose files it
had to download again (causes.py), one that was killed there (kills.py), or one that the project took from it.

A batch job may queue for days, so nothing is given up only because computers have left (departures.py).
"""

from __future__ import annotations

import sqlite3
from collections.abc import Collection, Iterator

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.exit_statuses import UNSTARTED_LATE, Fault
from pymw.boinc.protocol.statuses import ErrorMask, Outcome, State, Validity
from pymw_worker.boinc import exit_codes

from pymw_server.embedded.records import app_versions, bans, hosts, memory_kills, shared_disks, streaks
from pymw_server.embedded.records.schema import program_of
from pymw_server.embedded.scheduling import cards, pauses, workload
from pymw_server.embedded.scheduling.forecast import LONG_STALL
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.validation import causes, transitions
from pymw_server.embedded.validation.causes import IS_KILL, Cause
from pymw_server.embedded.validation.transitions import Role
from pymw_server.protocol.kills import PATIENCE

CLOCK_SECONDS = 3600  # after which a task that seemed late may go to the same computer again
BUSY_SECONDS = 3600  # the same for a task that the computer has given back for lack of memory or disk space

_IS_REPLACED = """EXISTS (
    SELECT 1 FROM app_version AS used JOIN app_version AS newer USING (platform)
    WHERE used.id = result.app_version AND newer.version_num > used.version_num)"""
# Conditions for rows of `result`; :now is the time. Whether it is its computer's one attempt:
COUNT = f"""NOT (
    (exit_status IS {exit_codes.INIT_FAILURE} AND {_IS_REPLACED})
    OR (exit_status IS {UNSTARTED_LATE} AND received < :now - {CLOCK_SECONDS})
    OR (role = '{Role.MOVED.value}' AND outcome = {Outcome.DIDNT_NEED:d})
    OR (delivered_work IS NOT NULL AND state = {State.OVER:d})
    OR {IS_KILL} OR cause IN ('{Cause.BUSY.value}', '{Cause.DAMAGED.value}', '{Cause.EMPTIED.value}',
        '{Cause.INSTALLATION.value}'))"""
# Whether it keeps its computer from getting the workunit now:
BARS = f"({COUNT} OR (cause = '{Cause.BUSY.value}' AND received > :now - {BUSY_SECONDS}))"


def was_at(host: str) -> str:
    """Return the SQL for whether a row of `result` counts as an attempt of the computer with this id.

    Several scripts may run on one node, each as a computer. They must not confirm each other's results.
    """
    return f"""(result.host = {host} OR (SELECT min_quorum > 1 FROM workunit WHERE id = result.workunit)
    AND EXISTS (SELECT 1 FROM host AS had, host AS asking
        WHERE had.id = result.host AND asking.id = {host} AND had.domain_name = asking.domain_name
        AND ({hosts.is_scripts("had")} OR {hosts.is_scripts("asking")})))"""


def _was_left(workunit: str) -> str:
    """Return the SQL for whether the workunit with this id waits because its last computer has left.

    One that lacks the shared disk or memory counts, too: the next batch job may have them. So does one on
    which it was killed, which may be switched off for the night.
    """
    without_attempt = f"'{Cause.LEFT.value}', '{Cause.UNSHARED.value}', '{Cause.MEMORY.value}'"
    return f"""coalesce((SELECT {IS_KILL} OR cause IN ({without_attempt}) FROM result AS earlier
    WHERE earlier.workunit = {workunit} AND sent IS NOT NULL ORDER BY sent DESC, id DESC LIMIT 1), 0)"""


_PER_TRANSACTION = 200  # in one transaction
_DAY = 86_400.0
_OVERDUE = f"""
SELECT id, workunit FROM result
WHERE state = {State.IN_PROGRESS:d} AND deadline < ? LIMIT {_PER_TRANSACTION}"""
# In random order, so that those which others may still take do not hide the rest.
_UNTAKEN = f"""
SELECT DISTINCT workunit FROM (
    SELECT result.workunit, result.created + workunit.delay_bound AS until, workunit.delay_bound AS bound
    FROM result JOIN workunit ON workunit.id = result.workunit
    WHERE result.state = {State.UNSENT:d} AND result.retry = 1 LIMIT 10000
) AS waiting WHERE until < ? AND bound < ? AND NOT {_was_left("waiting.workunit")}
ORDER BY random() LIMIT {_PER_TRANSACTION}"""
_RETRIES = f"""
SELECT workunit FROM (SELECT workunit, created FROM result
    WHERE state = {State.UNSENT:d} AND retry = 1 LIMIT 10000)
WHERE created < ? ORDER BY random() LIMIT {_PER_TRANSACTION}"""
# The same for workunits that a computer was unfit for, and that none has done.
_UNFIT = f"""
SELECT workunit FROM (
    SELECT workunit FROM result WHERE state = {State.UNSENT:d} AND retry = 1 LIMIT 10000) AS waiting
WHERE (SELECT max(fault = {Fault.UNFIT:d}) > max(outcome = {Outcome.SUCCESS:d})
    FROM result WHERE workunit = waiting.workunit)
ORDER BY random() LIMIT {_PER_TRANSACTION}"""
# The same for workunits that have crashed in all attempts, on computers that compute other calls of their
# function well. So the call is at fault, and a further computer is not worth waiting for.
_CRASHED = f"""
SELECT workunit.id AS workunit FROM (
    SELECT workunit FROM result WHERE state = {State.UNSENT:d} AND retry = 1 LIMIT 10000) AS waiting
JOIN workunit ON workunit.id = waiting.workunit
WHERE workunit.function != '' AND (
    SELECT min(exit_status IS {exit_codes.CHILD_FAILED} AND EXISTS (
        SELECT 1 FROM run_time WHERE run_time.program = {program_of("workunit")}
            AND run_time.function = workunit.function AND run_time.host = result.host))
    FROM result WHERE result.workunit = workunit.id AND host IS NOT NULL AND {COUNT})
ORDER BY random() LIMIT {_PER_TRANSACTION}"""
# Replicas of workunits that were sent: as old as these are, they are at the head of the queue.
_REPLICAS = f"""
SELECT DISTINCT workunit FROM (
    SELECT result.workunit, result.created + workunit.delay_bound AS until, workunit.delay_bound AS bound
    FROM result JOIN workunit ON workunit.id = result.workunit
    WHERE result.state = {State.UNSENT:d} AND result.retry = 0 ORDER BY result.id LIMIT 10000
) AS waiting WHERE until < ? AND bound < ? AND EXISTS (
    SELECT 1 FROM result WHERE result.workunit = waiting.workunit AND host IS NOT NULL) LIMIT
    {_PER_TRANSACTION}"""
# Workunits in which an exception waits for another copy, which may have stalled since (transitions.decide).
_RAISED = f"""
SELECT workunit FROM result INDEXED BY result_raised
WHERE outcome = {Outcome.SUCCESS:d} AND validity = 0 AND problem != '' AND EXISTS (
    SELECT 1 FROM result AS other WHERE other.workunit = result.workunit AND role = '{Role.COPY.value}')
ORDER BY random() LIMIT {_PER_TRANSACTION}"""
_NOT_TRIED = f"""
SELECT id, CASE platforms WHEN '' THEN platform ELSE platforms END AS platforms
FROM host WHERE last_rpc > :now - :recent AND {bans.IS_ADMITTED}
AND (lent_memory = 0 OR lent_memory > (SELECT too_little_memory FROM workunit WHERE id = :workunit))
AND NOT EXISTS (SELECT 1 FROM result WHERE workunit = :workunit AND {was_at("host.id")} AND {COUNT})
AND NOT (:per_account AND account IN (
    SELECT account FROM result WHERE workunit = :workunit AND account IS NOT NULL AND {COUNT}))"""
_IN_PROGRESS = f"SELECT 1 FROM result WHERE workunit = ? AND state = {State.IN_PROGRESS:d} LIMIT 1"
_IS_COMPARED = "SELECT 1 FROM result JOIN comparison ON result = id WHERE workunit = ? LIMIT 1"
# Whether a computer has only been busy. It may be switched off for the night, and succeed tomorrow.
_WAS_BUSY = f"""
SELECT 1 FROM result WHERE workunit = ? AND host IS NOT NULL
GROUP BY host HAVING min(cause = '{Cause.BUSY.value}') LIMIT 1"""
# A module that was not sent is not the computer's fault, and the program waits to add its package.
_FAILED_ON = f"""
SELECT host, max(cause IN ('{Cause.PLATFORM.value}', '{Cause.LAYERS.value}')) AS is_sound FROM result
WHERE workunit = ? AND outcome IN ({Outcome.CLIENT_ERROR:d}, {Outcome.VALIDATE_ERROR:d}) GROUP BY host"""
_FIRST_REPORT = "SELECT min(received) FROM result WHERE workunit = ?"
_WORKS = f"""
SELECT 1 FROM result INDEXED BY result_host WHERE host = ?1 AND state = {State.IN_PROGRESS:d}
UNION ALL SELECT 1 FROM result INDEXED BY result_received WHERE host = ?1 AND received > ?2 LIMIT 1"""
_WAS_LEFT = f"SELECT 1 WHERE {_was_left('?')}"
# The validity of one of its successes: they are inconclusive if there are enough, and too few agree.
_SUCCEEDED = f"SELECT validity FROM result WHERE workunit = ? AND outcome = {Outcome.SUCCESS:d} LIMIT 1"


def tidy(db: sqlite3.Connection, settings: Settings, uptime: float, now: float) -> bool:
    """Give up overdue results, and workunits that no computer takes; return whether there may be more.

    Call it in a transaction. Clients could report only during the last `uptime` seconds, so nothing counts as
    late for longer than that.
    """
    # Just after the start, no computer has had the time to show that it is active.
    active = pauses.silence(settings.next_rpc_delay)
    recent = active if uptime > active else _DAY
    for row in [*db.execute(_UNFIT), *db.execute(_CRASHED, {"now": now})]:
        _give_up(db, settings, row["workunit"], ErrorMask.TOO_MANY_ERRORS, now, recent)
    if uptime > LONG_STALL:
        memory_kills.take_back_silent(db, now - LONG_STALL, now)
    if uptime < settings.deadline_grace:
        return False
    for row in db.execute(_RAISED).fetchall():
        transitions.settle(db, row["workunit"], now)
    overdue = db.execute(_OVERDUE, (now - settings.deadline_grace,)).fetchall()
    for row in overdue:
        transitions.give_up(db, row, Outcome.NO_REPLY, now)
    if hosts.have_all_left(db, now - active):
        return len(overdue) == _PER_TRANSACTION
    late = [row["workunit"] for row in db.execute(_UNTAKEN, (now, uptime)).fetchall()]
    untaken = [workunit for workunit in late if not _awaits_second_computer(db, settings, workunit, now)]
    transitions.fail(db, untaken, ErrorMask.COULDNT_SEND)
    if uptime > settings.retry_patience:
        for row in db.execute(_RETRIES, (now - settings.retry_patience,)).fetchall():
            success = db.execute(_SUCCEEDED, (row["workunit"],)).fetchone()
            if success is None:
                _give_up(db, settings, row["workunit"], ErrorMask.TOO_MANY_ERRORS, now)
            elif success["validity"] == Validity.INCONCLUSIVE:
                _give_up(db, settings, row["workunit"], ErrorMask.TOO_MANY_SUCCESSES, now)
    for row in db.execute(_REPLICAS, (now, uptime)).fetchall():
        _give_up(db, settings, row["workunit"], ErrorMask.COULDNT_SEND, now)
    return len(overdue) == _PER_TRANSACTION or len(untaken) == _PER_TRANSACTION


def is_tried_by_all(
    db: sqlite3.Connection, settings: Settings, workunit: int, now: float, recent: float = _DAY
) -> bool:
    """Return whether all computers that could get a workunit, and have asked lately, have had it."""
    job = _job(db, workunit)
    if job.gpu and not any(cards.fitting_hosts(db, job, now - recent)):
        return False
    if job.shared_disk and not shared_disks.takers(db, workunit, now - recent):
        return False
    return not any(possible_takers(db, settings.one_result_per_account, workunit, now, recent))


def possible_takers(
    db: sqlite3.Connection, one_result_per_account: bool, workunit: int, now: float, recent: float
) -> Iterator[int]:
    """Yield the ids of the computers that have asked in the last `recent` seconds, and could get a workunit.

    They have not had it. They have an app version in which it has not failed for good, more memory than it
    has lacked, and any graphics card or shared disk that it needs. A banned computer cannot get it. With
    `one_result_per_account`, neither can one whose account has had it.
    """
    job = _job(db, workunit)
    with_card = set(cards.fitting_hosts(db, job, now - recent)) if job.gpu else None
    with_disk = shared_disks.takers(db, workunit, now - recent) if job.shared_disk else None
    versions = app_versions.all_versions(db)
    failing = causes.failing_versions(db, workunit)
    values = {
        "workunit": workunit,
        "now": now,
        "recent": recent,
        "per_account": one_result_per_account,
    }
    for host in db.execute(_NOT_TRIED, values):
        if any(able is not None and host["id"] not in able for able in (with_card, with_disk)):
            continue
        own = app_versions.for_computer(versions, host["platforms"].split())
        version = app_versions.for_workunit(own, job)
        if version is not None and version.id not in failing:
            yield host["id"]


def has_further_computer(
    db: sqlite3.Connection,
    one_result_per_account: bool,
    workunit: int,
    tried: Collection[int],
    now: float,
    recent: float = PATIENCE,
) -> bool:
    """Return whether a workunit that has failed on the computers `tried` should wait for another one.

    Only computers count that have asked in the last `recent` seconds.
    One that has been idle beside it for a day is not going to take it: it may be suspended, or want no tasks.
    """
    job, since = _job(db, workunit), now - PATIENCE
    (first_report,) = db.execute(_FIRST_REPORT, (workunit,)).fetchone()
    has_waited = first_report is not None and first_report < since
    for host in possible_takers(db, one_result_per_account, workunit, now, recent):
        if host in tried or not workload.is_large_enough(db, host, job):
            continue
        if not has_waited or db.execute(_WORKS, (host, since)).fetchone():
            return True
    return False


def _awaits_second_computer(db: sqlite3.Connection, settings: Settings, workunit: int, now: float) -> bool:
    """Return whether a workunit has failed on only one computer, which may be faulty, and another may come.

    The others may be busy, or switched off for the night.
    """
    rows = db.execute(_FAILED_ON, (workunit,)).fetchall()
    if len(rows) != 1 or rows[0]["is_sound"] or streaks.is_credible(db, workunit, rows[0]["host"]):
        return False
    return has_further_computer(db, settings.one_result_per_account, workunit, {rows[0]["host"]}, now)


def _job(db: sqlite3.Connection, workunit: int) -> jobs.Workunit:
    return jobs.read(*db.execute("SELECT job, release FROM workunit WHERE id = ?", (workunit,)).fetchone())


def adjust(db: sqlite3.Connection, seconds: float) -> None:
    """Move the deadlines of all results in progress by the `seconds` that the system's time has jumped."""
    db.execute(f"UPDATE result SET deadline = deadline + ? WHERE state = {State.IN_PROGRESS:d}", (seconds,))


def _give_up(
    db: sqlite3.Connection,
    settings: Settings,
    workunit: int,
    mask: ErrorMask,
    now: float,
    recent: float = _DAY,
) -> None:
    """Fail a workunit that every recently seen computer has already had."""
    queries = _IN_PROGRESS, _IS_COMPARED, _WAS_BUSY, _WAS_LEFT
    undecided = (db.execute(query, (workunit,)).fetchone() for query in queries)
    if not is_tried_by_all(db, settings, workunit, now, recent) or any(undecided):
        return
    if not _awaits_second_computer(db, settings, workunit, now):
        transitions.fail(db, [workunit], mask)
