"""Finds out why workunits wait."""

from __future__ import annotations

import dataclasses
import sqlite3
from collections.abc import Iterable, Sequence

from pymw_packager import names

from pymw.boinc.embedded.records import app_versions, hosts, messages
from pymw.boinc.embedded.scheduling import pauses, workload
from pymw.boinc.embedded.settings import Settings
from pymw.boinc.embedded.validation import deadlines
from pymw.boinc.protocol import jobs, waiting_reasons
from pymw.boinc.protocol.exit_statuses import UNSTARTED_LATE
from pymw.boinc.protocol.statuses import Outcome, State, Validity
from pymw.boinc.protocol.waiting_reasons import DAY, Holder, JobFacts, Reason, Situation

_ERRORS = (Outcome.CLIENT_ERROR, Outcome.VALIDATE_ERROR)

_WORKUNIT = "SELECT id, min_quorum, delay_bound, job FROM workunit WHERE name = ?"
_RESULTS = """
SELECT result.*, host.last_rpc FROM result LEFT JOIN host ON host.id = result.host WHERE workunit = ?
ORDER BY result.id"""


def of_project(db: sqlite3.Connection, settings: Settings, now: float) -> Reason | None:
    """Return why a running server sends no tasks at all; None if it does."""
    return next(iter(obstacles(db, settings, now)), None)


def obstacles(db: sqlite3.Connection, settings: Settings, now: float, stopped: str = "") -> list[Reason]:
    """Return all reasons why no tasks are being sent, in the order to fix them.

    Args:
        stopped: Why the server does not run; "" if it does.
    """
    return list(waiting_reasons.obstacles(_situation(db, settings, now, stopped), now))


def of_workunits(
    db: sqlite3.Connection, settings: Settings, names: Iterable[str], now: float, stopped: str = ""
) -> dict[str, Reason]:
    """Return why workunits have not ended, by name; those that have are left out."""
    situation, reasons = _situation(db, settings, now, stopped), dict[str, Reason]()
    for name in names:
        row = db.execute(f"{_WORKUNIT} AND canonical IS NULL AND error_mask = 0", (name,)).fetchone()
        if row is not None:
            for_runtime = _for_runtime(db, situation, jobs.read(row["job"]).runtime)
            reasons[name] = waiting_reasons.of_job(for_runtime, _job(db, settings, row, now), now)
        elif stopped or db.execute(_WORKUNIT, (name,)).fetchone() is None:
            reasons[name] = waiting_reasons.of_job(situation, None, now)
    return reasons


def _situation(db: sqlite3.Connection, settings: Settings, now: float, stopped: str) -> Situation:
    return Situation(
        stopped,
        versions=_platforms(db),
        computers=app_versions.computers(db, now),
        last_request=db.execute("SELECT max(last_rpc) FROM host").fetchone()[0],
        silence=pauses.silence(settings.next_rpc_delay),
        next_try=hosts.next_try(db, settings, now - DAY),
        url=settings.url,
    )


def _platforms(db: sqlite3.Connection, runtime: str | None = None) -> list[str]:
    """Return the platforms that have app versions with this runtime, or with any."""
    platforms = [row["platform"] for row in db.execute("SELECT DISTINCT platform FROM app_version")]
    return [names.platform_of(each) for each in platforms if runtime in (None, names.runtime_of(each))]


def _for_runtime(db: sqlite3.Connection, situation: Situation, runtime: str) -> Situation:
    """Return the situation of jobs with this runtime; "" for a Python."""
    versions = _platforms(db, runtime)
    if len(versions) == len(situation.versions):
        return situation
    return dataclasses.replace(situation, versions=versions, runtime=runtime or waiting_reasons.NATIVE)


def _job(db: sqlite3.Connection, settings: Settings, workunit: sqlite3.Row, now: float) -> JobFacts:
    rows = db.execute(_RESULTS, (workunit["id"],)).fetchall()
    successes = sum(row["outcome"] == Outcome.SUCCESS and row["validity"] != Validity.INVALID for row in rows)
    holders = [
        Holder(
            row["host"],
            row["deadline"],
            row["last_rpc"] or row["sent"],
            messages.suspended_since(db, row["id"]),
        )
        for row in rows
        if row["state"] == State.IN_PROGRESS
    ]
    time_limit = workunit["delay_bound"] if successes else settings.retry_patience
    unsent = [row["created"] + time_limit for row in rows if row["state"] == State.UNSENT]
    return JobFacts(
        holders,
        successes,
        workunit["min_quorum"],
        errors=sum(row["outcome"] in _ERRORS for row in rows),
        is_untried=not deadlines.is_tried_by_all(db, workunit["id"], now),
        until=max(unsent, default=None),
        wrong_clocks=_wrong_clocks(rows),
        problem=next(
            (row["problem"] for row in reversed(rows) if row["outcome"] in _ERRORS and row["problem"]), ""
        ),
        unmet="" if holders else _unmet(db, jobs.read(workunit["job"]), now),
    )


def _unmet(db: sqlite3.Connection, workunit: jobs.Workunit, now: float) -> str:
    """Return what a workunit needs and no known computer has; "" if one has it."""
    if workunit.platforms and (computers := app_versions.computers(db, now)):
        versions = app_versions.all_versions(db)
        if not any(
            app_versions.for_workunit(app_versions.choose(versions, each), workunit) for each in computers
        ):
            return f"{' or '.join(workunit.platforms)}, for which its packages were prepared"
    return workload.unmet(db, workunit, now - app_versions.KNOWN_SECONDS)


def _wrong_clocks(results: Sequence[sqlite3.Row]) -> list[int]:
    """Return the computers that reported a missed deadline before that deadline."""
    return [
        row["host"]
        for row in results
        if row["exit_status"] == UNSTARTED_LATE and row["received"] < row["deadline"]
    ]
