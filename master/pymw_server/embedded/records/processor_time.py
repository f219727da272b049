"""Keeps the account of the processors' time, for each program and each computer. time_shares.py reads it.

    a lent processor ─┬─ has no job ─────────────────────────────────── waiting
                      ├─ has a worker whose next job is downloading ─── transferring
                      └─ is held by a job ─┬─ whose result is not used ─ discarded
                                           └─ whose result is used ─┬─── calls     ┐ as its log
                                                                    ├─── starting  ┘ states them
                                                                    ├─── discarded, if it began again
                                                                    └─── transferring: all the rest

Whenever a computer or one of its workers is heard, `advance` gives the time since then to the jobs that had
its processors. When a result is over, in whatever way, a trigger adds it to the account (triggers.py). So
guests and a client's jobs are counted alike, and the parts add up to the time that was lent.

A client does not say which of its jobs runs. The time of one may therefore go to another, and only the sums
of `transferring` have a meaning.
"""

from __future__ import annotations

import math
import sqlite3
from typing import NamedTuple

from pymw.boinc.protocol.statuses import State

from pymw_server.embedded.http.uploads import LoggedTimes
from pymw_server.embedded.records import attendance, stays
from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.records.schema import DAY
from pymw_server.embedded.scheduling.request import SchedulerRequest

KEPT_DAYS = 7
# Idle seconds of a processor that count when a program submits again, as between two rounds of calls.
_LONGEST_GAP = 60.0
_LEAST_CHARGE = 0.5  # processor seconds; less idle time is collected first
_SAMPLE = 200  # results in progress, whose programs share idle time

_HOST = "SELECT accounted, idle, period, paused_since, downloading FROM host WHERE id = ?"
# In the order in which they get processors. A finished job that cannot be delivered has left its processor.
_JOBS = f"""
SELECT id, width, stay,
    stalled IS NOT NULL OR EXISTS (SELECT 1 FROM pause WHERE result = result.id) AS is_paused
FROM result WHERE host = ? AND state = {State.IN_PROGRESS:d}
    AND NOT EXISTS (SELECT 1 FROM undelivered WHERE result = result.id AND error != '')
ORDER BY stay = '', started IS NULL, sent"""
_STAYING = f"""
SELECT total(coalesce(json_extract(job, '$.cores'), 1)) FROM stay WHERE host = ? AND {stays.STAYING}"""
_HOLD = "UPDATE result SET held = held + ?, held_until = ? WHERE id = ?"
_COMPUTING = f"""
SELECT program, min(created) AS created FROM function_tally WHERE program IN (
    SELECT program FROM result INDEXED BY result_deadline WHERE state = {State.IN_PROGRESS:d} LIMIT {_SAMPLE})
GROUP BY program"""
_ADD = """
INSERT INTO time_account (program, host, day, began, updated, {part}) VALUES (?, ?, ?, ?, ?, ?)
ON CONFLICT (host, day, program)
DO UPDATE SET {part} = {part} + excluded.{part}, updated = excluded.updated"""
_PROGRAM = "SELECT program FROM workunit JOIN result ON result.workunit = workunit.id WHERE workunit.name = ?"
_RESULT = """
SELECT held, sent, stay, canonical IS NOT NULL AS is_superfluous
FROM result JOIN workunit ON workunit.id = result.workunit WHERE result.id = ?"""
_MEASURED = "UPDATE result SET in_calls = ?, starting = ?, lost = ? WHERE id = ?"


class _IdleTime(NamedTuple):
    """A computer's idle time that no program has been charged with.

    Attributes:
        earlier: The processor seconds from before the last `seconds`.
        free: How many of its processors were idle in these.
    """

    processors: int
    earlier: float
    seconds: float
    free: float

    def since(self, age: float) -> float:
        """Return the processor seconds of it that can lie within the last `age` seconds."""
        before = max(0.0, age - self.seconds)
        return min(age, self.seconds) * self.free + min(self.earlier, before * self.processors)


def advance(
    db: sqlite3.Connection, host: int, request: SchedulerRequest, now: float, computed: float = math.inf
) -> None:
    """Account for a computer's time until now. Call it in a transaction, before its jobs change.

    Args:
        request: Its client's latest.
        computed: The most seconds for which it can have computed since its client's previous request.
    """
    row = db.execute(_HOST, (host,)).fetchone()
    if row is None or row["accounted"] == now:
        return
    seconds = min(now - (row["accounted"] or now), computed)
    # A computer that is suspended lends nothing, and what a silent one has done is not known.
    is_lent = row["paused_since"] is None and 0 < seconds <= attendance.patience(row["period"])
    seconds = seconds * request.computer.usage if is_lent else 0.0
    free = _hold(db, host, request, seconds, now) if is_lent else 0.0
    if free and row["downloading"]:
        free -= _charge_download(db, host, row["downloading"], free, seconds, now)
    idle = _IdleTime(request.computer.processors, row["idle"], seconds, free)
    uncharged = idle.since(math.inf)
    if uncharged >= _LEAST_CHARGE and _charge_waiting(db, host, idle, now):
        uncharged = 0.0
    uncharged = min(uncharged, _LONGEST_GAP * idle.processors)
    db.execute("UPDATE host SET accounted = ?, idle = ? WHERE id = ?", (now, uncharged, host))


def _hold(db: sqlite3.Connection, host: int, request: SchedulerRequest, seconds: float, now: float) -> float:
    """Add the seconds to the jobs that have a computer's processors; return how many processors have none."""
    free: float = request.computer.processors
    staying = db.execute(_STAYING, (host,)).fetchone()[0]
    holding = []
    for job in db.execute(_JOBS, (host,)).fetchall():
        # A worker that stays keeps its processor from the client's jobs, even while it waits.
        if job["stay"]:
            staying -= job["width"]
        elif free <= max(0, staying):
            break
        free -= job["width"]
        if not job["is_paused"]:
            holding.append((seconds, now, job["id"]))
    db.executemany(_HOLD, holding)
    # On a computer with other projects, they have the processors that our workers lack.
    return max(0.0, min(free, staying) if request.has_other_projects else free)


def note_download(db: sqlite3.Connection, host: Host, workunit: str | None) -> None:
    """Record the workunit whose files a computer's idle workers wait for; None if they wait for none."""
    row = db.execute(_PROGRAM, (workunit,)).fetchone() if workunit else None
    program = row["program"] if row else ""
    if program != host.downloading:
        db.execute("UPDATE host SET downloading = ? WHERE id = ?", (program, host.id))


def _charge_download(
    db: sqlite3.Connection, host: int, program: str, free: float, seconds: float, now: float
) -> float:
    """Give a program the time of the workers that wait for its files; return their processors."""
    processors: float = min(free, db.execute(f"{_STAYING} AND guest IS NULL", (host,)).fetchone()[0])
    if processors:
        accounts = (program, 0, 0), ("", host, int(now // DAY))
        rows = [(*account, now, now, processors * seconds) for account in accounts]
        db.executemany(_ADD.format(part="transferring"), rows)
    return processors


def _charge_waiting(db: sqlite3.Connection, host: int, idle: _IdleTime, now: float) -> bool:
    """Share idle time among the programs that are computing anywhere; return False if none is."""
    programs = db.execute(_COMPUTING).fetchall()
    rows, total = [], 0.0
    for program in programs:
        seconds = idle.since(max(0.0, now - program["created"])) / len(programs)
        rows.append((program["program"], 0, 0, now, now, seconds))
        total += seconds
    if rows:
        db.executemany(_ADD.format(part="waiting"), [*rows, ("", host, int(now // DAY), now, now, total)])
    return bool(rows)


def note_report(
    db: sqlite3.Connection, result: int, elapsed: float, times: LoggedTimes | None, now: float
) -> None:
    """Record what a reported result has measured. Call it in a transaction, before its workunit is settled.

    Args:
        elapsed: Its run time, as it was reported.
        times: From its log, if that has arrived.
    """
    row = db.execute(_RESULT, (result,)).fetchone()
    # Only a client's figure includes the launcher. That of a guest includes transfers instead.
    run = times.elapsed if times and row["stay"] else elapsed
    run = max(0.0, min(run, now - row["sent"]))
    in_calls, lost = run, 0.0
    if times and times.restarts:  # `in_calls` is only that of the last start
        in_calls, lost = min(run, times.elapsed), max(0.0, row["held"] - run)
    elif times:
        in_calls = min(run, times.in_calls)
    values = (in_calls, run - in_calls, lost)
    if row["is_superfluous"]:
        values = (0.0, 0.0, max(run, row["held"]))
    db.execute(_MEASURED, (*values, result))


def forget(db: sqlite3.Connection, now: float) -> None:
    """Remove the days of computers, and the programs, that are too long ago to be shown."""
    db.execute("DELETE FROM time_account WHERE updated < ?", (now - KEPT_DAYS * DAY,))
