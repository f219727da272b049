"""Records what a computer does with each result that it holds: it downloads, queues or computes it.

Clients don't report that. But each request lists the large files that have arrived, and a client computes
its tasks in the order in which it got them, one on each processor (BOINC's client/cpu_sched.cpp). But it may
give the processor to another project's task, or a task may wait for memory or for a small file whose download
has failed. So clients are asked for their estimates of the remaining times, which change only while a task
runs. A job that is invited to stay announces its start.
"""

from __future__ import annotations

import hashlib
import sqlite3
from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.statuses import State

from pymw_server.embedded.records.attendance import Attendance
from pymw_server.protocol.waiting_causes import Stage

_HELD = f"""
SELECT result.id, result.name, result.sent, result.card, result.stage, result.started, result.worked,
    result.remaining, result.stalled, workunit.job, app_version.platform,
    EXISTS (SELECT 1 FROM message WHERE result = result.id) AS has_reported,
    EXISTS (SELECT 1 FROM stay WHERE stay.name = result.name AND stay.started IS NOT NULL) AS is_announced,
    EXISTS (SELECT 1 FROM undelivered WHERE result = result.id) AS is_finished,
    EXISTS (SELECT 1 FROM pause WHERE result = result.id) AS is_paused
FROM result JOIN workunit ON workunit.id = result.workunit
    LEFT JOIN app_version ON app_version.id = result.app_version
WHERE result.host = ? AND result.state = {State.IN_PROGRESS:d} AND result.stay = ''"""
_COLUMNS = ("stage", "started", "worked", "remaining", "stalled")
_CHANGE = f"UPDATE result SET ({', '.join(_COLUMNS)}) = (?, ?, ?, ?, ?) WHERE id = ?"
_ACTIVE = (Stage.COMPUTING, Stage.HELD)
_MEASURABLE = 5.0  # seconds in which the estimate for a running task surely changes
_REPORTING = 30.0  # seconds within which a client reports a job, whose processor has then gone to the next


@dataclass(frozen=True, slots=True)
class Client:
    """The state of a computer's work, as its request reports it.

    Attributes:
        places: How many tasks it computes at once: on its processors (""), and on each type of card.
        files: The large files that it has, or is downloading.
        downloads: Those of them that have not arrived yet.
        has_other_projects: Whether it also works for other projects.
        attendance: Its activity since its previous request.
        remaining: Its estimates of its tasks' remaining seconds, by name; None if it sends none.
    """

    places: dict[str, int]
    files: Collection[str] = ()
    downloads: Collection[str] = ()
    has_other_projects: bool = False
    attendance: Attendance = field(default_factory=Attendance)
    remaining: Mapping[str, float] | None = None


def note(db: sqlite3.Connection, host: int, client: Client, now: float) -> None:
    """Update the stages of a computer's results after its request. Call it in a transaction."""
    free = Counter(client.places)
    changes = []
    for row in sorted(db.execute(_HELD, (host,)), key=lambda row: _order(row, client)):
        workunit = jobs.read(row["job"])
        has_place = free[row["card"]] > 0
        stage = _stage(row, workunit, client, has_place, now)
        started = stalled = None
        if stage in _ACTIVE:
            started = now if _starts_again(row, client) else row["started"] or now
        elif stage is Stage.QUEUED and has_place and not row["is_paused"]:  # it should run, and does not
            stalled = row["stalled"] or now - client.attendance.seconds
        if (started is not None or stalled is not None) and not row["is_finished"]:
            free[row["card"]] -= 1 if row["card"] else workunit.cores
        remaining = (client.remaining or {}).get(row["name"])
        values = (stage.value, started, _worked(row, client, now), remaining, stalled)
        if values != tuple(row[column] for column in _COLUMNS):
            changes.append((*values, row["id"]))
    db.executemany(_CHANGE, changes)


def order_in_reply(name: str) -> str:
    """Return the key by which a client chooses among the results of one reply whose files have arrived."""
    return hashlib.md5(name.encode(), usedforsecurity=False).hexdigest()


def _stage(row: sqlite3.Row, workunit: jobs.Workunit, client: Client, has_place: bool, now: float) -> Stage:
    advances = _advances(row, client)
    if row["is_paused"]:  # it leaves its processor to others, and waits for one again
        return Stage.QUEUED
    if advances or (advances is None and row["has_reported"]):
        return Stage.COMPUTING
    if _is_downloading(workunit.on(row["platform"]), client, is_new=row["sent"] >= now):
        return Stage.DOWNLOADING
    if not has_place or (advances is False and _has_had_its_turn(row, now)):
        return Stage.QUEUED
    return Stage.HELD if client.has_other_projects else Stage.COMPUTING


def _advances(row: sqlite3.Row, client: Client) -> bool | None:
    """Return whether a result has run since the previous request; None if the client does not show it."""
    if client.remaining is None or row["remaining"] is None:
        return None
    remaining = client.remaining.get(row["name"], 0.0)
    # The estimate stays at 0 for a task that has far exceeded it.
    if remaining != row["remaining"] or not remaining:
        return True
    return False if client.attendance.seconds >= _MEASURABLE else None


def _has_had_its_turn(row: sqlite3.Row, now: float) -> bool:
    """Return whether a result has had a place for long enough that its estimate should have changed."""
    if row["started"] is None:
        return row["stalled"] is not None
    return bool(now - row["started"] >= _MEASURABLE)


def _starts_again(row: sqlite3.Row, client: Client) -> bool:
    """Return whether a result has lost its progress since the previous request."""
    return client.attendance.has_restarted and not row["has_reported"]  # few tasks have checkpoints


def _worked(row: sqlite3.Row, client: Client, now: float) -> float:
    """Return the seconds for which a result has run."""
    if _starts_again(row, client):
        return 0.0
    advances = _advances(row, client)
    has_run = row["started"] is not None and not row["is_paused"] if advances is None else advances
    seconds = client.attendance.computed if has_run else 0.0
    # It may have begun late in a long pause.
    if row["started"] is not None:
        seconds = min(seconds, max(0.0, now - row["started"]))
    elif row["stalled"] is None:
        seconds = min(seconds, _REPORTING)
    return float(row["worked"] + seconds)


def _order(row: sqlite3.Row, client: Client) -> tuple[bool, bool, float, str]:
    """Sort results as a client runs them."""
    is_known_to_run = row["has_reported"] or row["is_announced"] or _advances(row, client)
    return not is_known_to_run, row["started"] is None, row["sent"], order_in_reply(row["name"])


def _is_downloading(workunit: jobs.Workunit, client: Client, is_new: bool) -> bool:
    """Return whether a result waits for a layer or a data file. The client learns of a new one only now."""
    for file in workunit.inputs:
        if file.file in client.downloads:
            return True
        if is_new and file.file.startswith("large_") and file.file not in client.files:
            return True
    return False
