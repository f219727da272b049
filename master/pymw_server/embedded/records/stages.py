"""Records what a computer does with each result that it holds: it downloads, queues or computes it.

Clients don't report that. But each request lists the large files that have arrived, and a client computes
its tasks in the order in which it got them, one on each processor (BOINC's client/cpu_sched.cpp). Only a
client that also works for other projects may give the processor to a task of theirs.
"""

from __future__ import annotations

import hashlib
import sqlite3
from collections import Counter
from collections.abc import Collection
from dataclasses import dataclass

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.statuses import State
from pymw.boinc.protocol.waiting_reasons import Stage

_HELD = f"""
SELECT result.id, result.name, result.sent, result.card, result.stage, result.started, workunit.job,
    app_version.platform,
    EXISTS (SELECT 1 FROM message WHERE result = result.id) AS has_reported,
    EXISTS (SELECT 1 FROM suspension WHERE result = result.id)
        OR EXISTS (SELECT 1 FROM postponement WHERE result = result.id) AS is_paused
FROM result JOIN workunit ON workunit.id = result.workunit
    LEFT JOIN app_version ON app_version.id = result.app_version
WHERE result.host = ? AND result.state = {State.IN_PROGRESS:d}"""
_CHANGE = "UPDATE result SET stage = ?, started = ? WHERE id = ?"
_ACTIVE = (Stage.COMPUTING, Stage.HELD)


@dataclass(frozen=True, slots=True)
class Client:
    """What a computer's request says about its work.

    Attributes:
        places: How many tasks it computes at once: on its processors (""), and on each type of card.
        files: The large files that it has, or is downloading.
        downloads: Those of them that have not arrived yet.
        has_other_projects: Whether it also works for other projects.
    """

    places: dict[str, int]
    files: Collection[str] = ()
    downloads: Collection[str] = ()
    has_other_projects: bool = False


def note(db: sqlite3.Connection, host: int, client: Client, now: float) -> None:
    """Update the stages of a computer's results after its request. Call it in a transaction."""
    free = Counter(client.places)
    changes = []
    for row in sorted(db.execute(_HELD, (host,)), key=_order):
        workunit = jobs.read(row["job"])
        if row["is_paused"]:  # it leaves its processor to others, and waits for one again
            stage = Stage.QUEUED
        elif row["has_reported"]:
            stage = Stage.COMPUTING
        elif _is_downloading(workunit.on(row["platform"]), client, is_new=row["sent"] >= now):
            stage = Stage.DOWNLOADING
        elif free[row["card"]] <= 0:
            stage = Stage.QUEUED
        else:
            stage = Stage.HELD if client.has_other_projects else Stage.COMPUTING
        started = None
        if stage in _ACTIVE:
            free[row["card"]] -= 1 if row["card"] else workunit.cores
            started = row["started"] or now
        if (stage.value, started) != (row["stage"], row["started"]):
            changes.append((stage.value, started, row["id"]))
    db.executemany(_CHANGE, changes)


def _order(row: sqlite3.Row) -> tuple[bool, bool, float, str]:
    """Sort results as a client runs them. Those of one reply are ordered by the MD5 of their names."""
    name_hash = hashlib.md5(row["name"].encode(), usedforsecurity=False).hexdigest()
    return not row["has_reported"], row["started"] is None, row["sent"], name_hash


def _is_downloading(workunit: jobs.Workunit, client: Client, is_new: bool) -> bool:
    """Return whether a result waits for a layer or a data file. The client learns of a new one only now."""
    for file in workunit.inputs:
        if file.file in client.downloads:
            return True
        if is_new and file.file.startswith("large_") and file.file not in client.files:
            return True
    return False
