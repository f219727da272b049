"""Queries of a master: how workunits ended, the progress of the others, and the computers."""

from __future__ import annotations

import dataclasses
import json
import sqlite3
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.endings import Attempt
from pymw.boinc.protocol.statuses import ErrorMask, Outcome, State, Validity
from pymw_packager.names import platform_of

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import bans, parts, problems, tallies
from pymw_server.embedded.records.hosts import is_scripts
from pymw_server.embedded.records.schema import HAS_LEFT


@dataclass(frozen=True, slots=True)
class Success:
    """The canonical result of a workunit: its files by logical name, and its attempt.

    `quorum` has the computers of all valid results.
    """

    files: dict[str, Path]
    by: Attempt
    quorum: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class Failure:
    """Why a workunit has failed, and all its attempts."""

    mask: ErrorMask
    attempts: tuple[Attempt, ...]


@dataclass(frozen=True, slots=True)
class Finished:
    """A workunit that has ended. Later ones have a higher `sequence`.

    With `has_parts`, the project has calls of it that its outcome may lack.
    """

    sequence: int
    name: str
    batch: str
    outcome: Success | Failure
    has_parts: bool = False


@dataclass(frozen=True, slots=True)
class Progress:
    """The progress of a workunit.

    Attributes:
        state: "unsent", "in progress", "success" or "failure".
        sent: The unix time at which its oldest running result was sent; None if none runs.
        hosts: The computers that have it now.
    """

    state: str
    sent: float | None
    hosts: tuple[int, ...]


@dataclass(frozen=True, slots=True)
class Counts:
    """Counts of workunits, results, computers and app versions.

    Collected workunits count until their program ends, and results only while the project keeps them.
    """

    workunits: int
    succeeded: int
    failed: int
    results_unsent: int
    results_in_progress: int
    results_over: int
    hosts: int
    app_versions: int


@dataclass(frozen=True, slots=True)
class HostSummary:
    """A volunteer's computer.

    Attributes:
        last_rpc: The unix time of its last request.
        errors: The number of consecutive failures for which it is blamed.
        failures: The same, whatever was at fault.
        in_progress: The number of results that it has.
        problem: The cause of its last failure.
        sandbox: What the sandbox of its last task has stopped, as in a log; "" if that is not known.
        stay_problem: Why its workers don't stay; "" if they do, or if that is not known.
    """

    id: int
    account: str
    domain_name: str
    platform: str
    os: str
    client: str
    ncpus: int
    last_rpc: float
    credit: float
    errors: int
    in_progress: int
    problem: str = ""
    sandbox: str = ""
    stay_problem: str = ""
    failures: int = 0
    is_banned: bool = False


# A moved result is not an attempt, unless its computer has finished it even so.
_ATTEMPTS = f"""
SELECT result.*, coalesce(app_version.platform, host.platform) AS platform, host.ncpus, host.fpops,
    {is_scripts("host")} AS is_scripts
FROM result LEFT JOIN host ON host.id = result.host
    LEFT JOIN app_version ON app_version.id = result.app_version
WHERE result.workunit = ? AND result.sent IS NOT NULL
    AND NOT (result.role = 'moved' AND result.outcome = {Outcome.DIDNT_NEED:d})
ORDER BY result.id"""
_REPORTED = f"""
SELECT 1 FROM workunit JOIN result ON result.workunit = workunit.id
WHERE workunit.name = ? AND result.outcome = {Outcome.SUCCESS:d}"""
_UNKNOWN = """
SELECT value FROM json_each(?) WHERE NOT EXISTS (SELECT 1 FROM workunit WHERE name = value)"""
_FINISHED = """
SELECT finished.sequence, workunit.* FROM finished JOIN workunit ON workunit.id = finished.workunit"""
_HOSTS = f"""
SELECT host.id, account.name AS account, domain_name, platform, os, client, ncpus, last_rpc, host.credit,
    errors, sandbox, stay_problem,
    {problems.FAILURES_OF_HOST} AS failures, NOT ({bans.IS_ADMITTED}) AS is_banned,
    (SELECT count(*) FROM result WHERE result.host = host.id AND result.state = {State.IN_PROGRESS:d})
    AS in_progress,
    coalesce({problems.LAST_OF_HOST}, '') AS problem
FROM host JOIN account ON account.id = host.account
WHERE NOT {HAS_LEFT} ORDER BY host.last_rpc DESC LIMIT ?"""


def last_sequence(db: sqlite3.Connection) -> int:
    """Return the sequence number of the last workunit that has ended; 0 if none has."""
    return int(db.execute("SELECT max(sequence) FROM finished").fetchone()[0] or 0)


def finished_since(db: sqlite3.Connection, layout: Layout, sequence: int, limit: int) -> list[Finished]:
    """Return workunits that have ended after the one of this sequence number, in order."""
    query = f"{_FINISHED} WHERE finished.sequence > ? ORDER BY finished.sequence LIMIT ?"
    rows = db.execute(query, (sequence, limit)).fetchall()
    return [_finished(db, layout, row) for row in rows]


def finished(db: sqlite3.Connection, layout: Layout, names: Iterable[str]) -> list[Finished]:
    """Return those of these workunits that have ended."""
    rows = (db.execute(f"{_FINISHED} WHERE workunit.name = ?", (name,)).fetchone() for name in names)
    return [_finished(db, layout, row) for row in rows if row is not None]


def unknown(db: sqlite3.Connection, names: Iterable[str]) -> set[str]:
    """Return those of these names that no workunit has."""
    return {row["value"] for row in db.execute(_UNKNOWN, (json.dumps(list(names)),))}


def reported(db: sqlite3.Connection, names: Iterable[str]) -> set[str]:
    """Return those of these workunits for which a computer has reported a success."""
    return {name for name in names if db.execute(_REPORTED, (name,)).fetchone()}


def progress(db: sqlite3.Connection, names: Iterable[str]) -> dict[str, Progress]:
    """Return the progress of these workunits, by name."""
    states = dict[str, Progress]()
    for name in names:
        row = db.execute("SELECT id, error_mask, canonical FROM workunit WHERE name = ?", (name,)).fetchone()
        if row is None:
            continue
        running = db.execute(
            "SELECT host, sent FROM result WHERE workunit = ? AND state = ? ORDER BY id",
            (row["id"], State.IN_PROGRESS),
        ).fetchall()
        state = "in progress" if running else "unsent"
        if row["canonical"] is not None:
            state = "success"
        elif row["error_mask"]:
            state = "failure"
        sent = min((result["sent"] for result in running), default=None)
        states[name] = Progress(state, sent, tuple(result["host"] for result in running))
    return states


def counts(db: sqlite3.Connection) -> Counts:
    """Count workunits, results, app versions, and the computers that have not left."""
    tally = tallies.tally(db)
    results, hosts, versions = (
        db.execute(f"SELECT count(*) FROM {rows}").fetchone()[0]
        for rows in ("result", f"host WHERE NOT {HAS_LEFT}", "app_version")
    )
    over = results - tally.unsent - tally.in_progress
    removed_done, removed_failed = tallies.removed(db)
    return Counts(
        workunits=tally.workunits + removed_done + removed_failed,
        succeeded=tally.succeeded + removed_done,
        failed=tally.failed + removed_failed,
        results_unsent=tally.unsent,
        results_in_progress=tally.in_progress,
        results_over=over,
        hosts=hosts,
        app_versions=versions,
    )


def processors(db: sqlite3.Connection, since: float) -> int:
    """Return how many processors the computers lend that have asked since a unix time, and are not banned."""
    query = f"SELECT total(processors) FROM host WHERE last_rpc > ? AND {bans.IS_ADMITTED}"
    return int(db.execute(query, (since,)).fetchone()[0])


def hosts(db: sqlite3.Connection, limit: int = -1) -> list[HostSummary]:
    """Return at most `limit` computers, or all, most recently seen first."""
    return [
        HostSummary(**{**dict(row), "is_banned": bool(row["is_banned"])})
        for row in db.execute(_HOSTS, (limit,))
    ]


def _finished(db: sqlite3.Connection, layout: Layout, row: sqlite3.Row) -> Finished:
    has_parts = row["delivered"] > 0 and parts.exist(db, row["id"])
    return Finished(row["sequence"], row["name"], row["batch"], _outcome(db, layout, row), has_parts)


def _outcome(db: sqlite3.Connection, layout: Layout, workunit: sqlite3.Row) -> Success | Failure:
    rows = db.execute(_ATTEMPTS, (workunit["id"],)).fetchall()
    if workunit["canonical"] is None:
        mask = ErrorMask(workunit["error_mask"])
        attempts = [_attempt(row) for row in rows]
        if mask & ErrorMask.TOO_MANY_SUCCESSES:
            attempts = [
                dataclasses.replace(attempt, result=_result(layout, row))
                for attempt, row in zip(attempts, rows, strict=True)
            ]
        return Failure(mask, tuple(attempts))
    canonical = next(row for row in rows if row["id"] == workunit["canonical"])
    files = dict[str, Path]()
    for position, output in enumerate(jobs.read(workunit["job"]).outputs):
        path = layout.upload(jobs.output_name(canonical["name"], canonical["nonce"], position))
        if path.is_file():
            files[output.logical_name] = path
    quorum = sorted(row["host"] for row in rows if row["validity"] == Validity.VALID and row["host"])
    return Success(files, _attempt(canonical), tuple(quorum))


def _result(layout: Layout, row: sqlite3.Row) -> Path | None:
    """Return the first output of a success."""
    path = layout.upload(jobs.output_name(row["name"], row["nonce"], 0))
    return path if row["outcome"] == Outcome.SUCCESS and path.is_file() else None


def _attempt(row: sqlite3.Row) -> Attempt:
    return Attempt(
        name=row["name"],
        outcome=Outcome(row["outcome"]),
        exit_status=row["exit_status"],
        stderr=row["stderr"],
        host=row["host"],
        platform=platform_of(row["platform"] or ""),
        cpu=row["cpu"],
        elapsed=row["elapsed"],
        sent=row["sent"],
        received=row["received"],
        processors=row["ncpus"] or 0,
        fpops=row["fpops"] or 0.0,
        is_scripts=bool(row["is_scripts"]),
    )
