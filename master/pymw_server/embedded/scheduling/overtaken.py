"""Finds the tasks that a client should give back, because others may be entitled to start before them.

A client runs its tasks in the order in which it got them, and asks for hours of work. While tasks compete, it
gets only enough until its next request (work_choice.py). This module withdraws what it fetched earlier.
Only the client knows for sure which tasks have started, so it is asked to abort the others, and they are
queued again when it reports them (reports.py).
"""

from __future__ import annotations

import math
import sqlite3
from collections.abc import Sequence

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.statuses import State

from pymw_server.embedded.records import stages
from pymw_server.embedded.records.app_versions import AppVersion, for_workunit
from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.scheduling.learning import Estimates
from pymw_server.embedded.scheduling.request import Computer
from pymw_server.embedded.scheduling.work_choice import may_have_effects
from pymw_server.embedded.scheduling.workload import Task, Workload, width

_HELD = f"""
SELECT result.name, result.card, result.sent, result.started, workunit.job, workunit.release,
    workunit.network AS has_effects
FROM result JOIN workunit ON workunit.id = result.workunit
WHERE result.host = ? AND result.state = {State.IN_PROGRESS:d} AND canonical IS NULL AND error_mask = 0"""


def surplus(
    db: sqlite3.Connection, host: Host, computer: Computer, versions: Sequence[AppVersion], soon: float
) -> list[str]:
    """Return the names of the results that a client does not need, if it asks again in `soon` seconds."""
    estimates = Estimates(db, host)
    workloads = {cards.type: Workload(cards.number) for cards in computer.cards}
    workloads[""] = Workload(computer.processors)
    names = []
    for row in sorted(db.execute(_HELD, (host.id,)), key=_start_order):
        workunit = estimates.apply(jobs.read(row["job"], row["release"]))
        workload, version = workloads.get(row["card"]), for_workunit(versions, workunit)
        if workload is None or version is None:
            continue
        # A client may abort a task that it has only just started.
        may_go = row["started"] is None and not may_have_effects(row, version)
        if may_go and workload.lasts(soon):
            names.append(row["name"])
        else:
            workload.add(Task(math.inf, workunit.seconds_on(host.fpops), width(workunit)))
    return names


def _start_order(row: sqlite3.Row) -> tuple[bool, float, str]:
    return row["started"] is None, row["sent"], stages.order_in_reply(row["name"])
