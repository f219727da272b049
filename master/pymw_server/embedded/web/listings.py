"""Lists for the owner's pages. An index finds each page, however many rows there are.

A page begins after the last row of the page before, not after a number of rows: those would have to be
counted.
"""

from __future__ import annotations

import math
import sqlite3
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.exit_statuses import Fault
from pymw.boinc.protocol.statuses import State
from pymw_worker import names
from pymw_worker.errors import FormatError
from pymw_worker.formats import call_logs
from pymw_worker.formats import log as log_file

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import bans, problems
from pymw_server.embedded.records.functions import IS_RUNNING
from pymw_server.embedded.records.schema import HAS_LEFT
from pymw_server.embedded.web import display

ROWS = 50
SHOWN = 10  # rows of a list beside another one

_NAMED = "workunit.name, workunit.function, workunit.calls, workunit.batch"  # for parts.task
_RUNNING = f"""
SELECT result.id, result.workunit, result.host, coalesce(result.started, result.sent) AS started,
    result.deadline, {_NAMED}, host.domain_name, account.name AS account_name,
    (SELECT max(progress) FROM message WHERE result = result.id) AS progress
FROM result JOIN workunit ON workunit.id = result.workunit
    LEFT JOIN host ON host.id = result.host LEFT JOIN account ON account.id = result.account
WHERE {IS_RUNNING} AND (result.deadline, result.id) > (:deadline, :id)
ORDER BY result.deadline, result.id LIMIT :limit"""
_COLUMNS = f"""
id, name, function, calls, batch, created, error_mask, canonical, target_nresults, min_quorum,
(SELECT count(DISTINCT host) FROM result WHERE workunit = workunit.id
    AND fault IN ({Fault.TASK:d}, {Fault.HOST:d}, {Fault.UNFIT:d})) AS failed_on,
(SELECT problem FROM result WHERE workunit = workunit.id AND problem != ''
    ORDER BY id DESC LIMIT 1) AS problem,
(SELECT problem FROM result WHERE id = workunit.canonical) AS exception"""
_FAILED = f"""
SELECT {_COLUMNS} FROM workunit WHERE (error_mask != 0 OR raised) AND id < ? ORDER BY id DESC LIMIT ?"""
_NEWEST = f"SELECT {_COLUMNS} FROM workunit WHERE id < ? ORDER BY id DESC LIMIT ?"
_OF_BATCH = f"SELECT {_COLUMNS} FROM workunit WHERE batch = ? AND id < ? ORDER BY id DESC LIMIT ?"
_JOBS_OF_BATCHES = """
SELECT batch, created, tasks + removed_done + removed_failed AS jobs, done + removed_done AS done,
    failed + removed_failed AS failed FROM batch_tally"""
_BATCHES = f"{_JOBS_OF_BATCHES} WHERE (created, batch) < (?, ?) ORDER BY created DESC, batch DESC LIMIT ?"
_BATCH = f"{_JOBS_OF_BATCHES} WHERE batch = ?"
_RETRIES = f"""
SELECT result.id, result.workunit, result.created, {_NAMED}
FROM result JOIN workunit ON workunit.id = result.workunit
WHERE result.state = {State.UNSENT:d} AND result.retry = 1 ORDER BY result.id LIMIT {SHOWN}"""
_HOSTS = f"""
SELECT host.id, host.domain_name, host.platform, host.os, host.client, host.ncpus, host.last_rpc,
    host.credit, host.cards, host.sandbox, host.stay_problem, account.name AS account_name,
    {problems.FAILURES_OF_HOST} AS failures, NOT ({bans.IS_ADMITTED}) AS is_banned,
    (SELECT count(*) FROM result WHERE result.host = host.id AND result.state = {State.IN_PROGRESS:d})
    AS in_progress,
    {problems.LAST_OF_HOST} AS problem
FROM host LEFT JOIN account ON account.id = host.account
WHERE NOT {HAS_LEFT} AND ({{condition}}) ORDER BY {{order}} DESC, host.id DESC LIMIT ?"""
_SEARCHED = "instr(lower(host.id || ' ' || host.domain_name || ' ' || coalesce(account.name, '')), lower(?))"
_HOST = f"""
SELECT host.*, account.name AS account_name, account.email,
    {problems.FAILURES_OF_HOST} AS errors_in_a_row, NOT ({bans.IS_ADMITTED}) AS is_banned,
    (SELECT count(*) FROM result WHERE host = host.id AND state = {State.IN_PROGRESS:d}) AS in_progress,
    EXISTS (SELECT 1 FROM ban WHERE kind = '{bans.COMPUTER}' AND id = host.id) AS has_own_ban
FROM host LEFT JOIN account ON account.id = host.account WHERE host.id = ?"""
_PROBLEMS_OF_HOST = f"""
SELECT result.id, result.workunit, result.problem, result.received, {_NAMED}
FROM result JOIN workunit ON workunit.id = result.workunit
WHERE result.host = ? AND result.problem != '' AND result.id < ? ORDER BY result.id DESC LIMIT ?"""
_WORKUNIT = f"SELECT {_COLUMNS}, max_error_results, max_total_results, job FROM workunit WHERE id = ?"
_RESULTS = """
SELECT result.*, account.name AS account_name, host.platform, host.domain_name
FROM result LEFT JOIN host ON host.id = result.host LEFT JOIN account ON account.id = result.account
WHERE result.workunit = ? AND result.id > ? ORDER BY result.id LIMIT ?"""


_LOG_CHARACTERS = 8_000  # characters shown of each text
_FILE_BYTES = 4_000_000
_MEMBER_BYTES = 16_000_000  # after decompression


@dataclass(frozen=True, slots=True)
class Page:
    """A page of a list; `after` is the cursor for the next page, or "" on the last."""

    rows: Sequence[sqlite3.Row]
    after: str


def running(db: sqlite3.Connection, after: str, since: float = 0.0) -> Page:
    """Return the results that computers are computing, the nearest deadline first.

    Args:
        since: The unix time after which a computer must have asked.
    """
    deadline, identity = _pair(after, (-1e300, 0))
    values = {"since": since, "deadline": deadline, "id": identity, "limit": ROWS + 1}
    return _cut(db.execute(_RUNNING, values).fetchall(), lambda row: f"{row['deadline']!r},{row['id']}", ROWS)


def failed(db: sqlite3.Connection, after: str) -> Page:
    """Return workunits that have failed or raised an exception, the newest first."""
    return _page(db, _FAILED, (_number(after, 2**62),), _identity)


def newest(db: sqlite3.Connection, after: str, batch: str | None = None) -> Page:
    """Return workunits, all or of a batch, the newest first."""
    start = _number(after, 2**62)
    if batch is None:
        return _page(db, _NEWEST, (start,), _identity)
    return _page(db, _OF_BATCH, (batch, start), _identity)


def batches(db: sqlite3.Connection, after: str) -> Page:
    """Return batches, the newest first, with their numbers of jobs."""
    created, _, name = after.partition(",")
    start = (_pair(created, (1e300, 0))[0], name[:200])
    return _page(db, _BATCHES, start, lambda row: f"{row['created']!r},{row['batch']}")


def batch(db: sqlite3.Connection, name: str) -> sqlite3.Row | None:
    """Return a batch's numbers of jobs."""
    row: sqlite3.Row | None = db.execute(_BATCH, (name,)).fetchone()
    return row


def retries(db: sqlite3.Connection) -> list[sqlite3.Row]:
    """Return the first queued results that are retries."""
    return db.execute(_RETRIES).fetchall()


def hosts(db: sqlite3.Connection, after: str, search: str = "", by_errors: bool = False) -> Page:
    """Return computers, sorted by their last request or by their consecutive errors.

    Args:
        search: Text that their number, name or account must contain.
    """
    column, order = ("failures", problems.FAILURES_OF_HOST) if by_errors else ("last_rpc", "host.last_rpc")
    condition = f"({order}, host.id) < (?, ?)"
    values: tuple[object, ...] = _pair(after, (1e300, 2**62))
    if search:
        condition, values = f"{_SEARCHED} AND {condition}", (search, *values)
    query = _HOSTS.format(condition=condition, order=order)
    return _page(db, query, values, lambda row: f"{row[column]!r},{row['id']}")


def host(db: sqlite3.Connection, identity: int) -> sqlite3.Row | None:
    """Return a computer."""
    row: sqlite3.Row | None = db.execute(_HOST, (identity,)).fetchone()
    return row


def problems_of_host(db: sqlite3.Connection, after: str, identity: int) -> Page:
    """Return a computer's failures, the latest first."""
    return _page(db, _PROBLEMS_OF_HOST, (identity, _number(after, 2**62)), _identity)


def workunit(db: sqlite3.Connection, identity: int) -> sqlite3.Row | None:
    """Return a workunit."""
    row: sqlite3.Row | None = db.execute(_WORKUNIT, (identity,)).fetchone()
    return row


def results(db: sqlite3.Connection, workunit: int, after: str, count: int) -> Page:
    """Return a page of `count` results of a workunit, the oldest first."""
    return _page(db, _RESULTS, (workunit, _number(after, 0)), _identity, count)


def _page(
    db: sqlite3.Connection,
    query: str,
    start: tuple[object, ...],
    cursor: Callable[[sqlite3.Row], str],
    count: int = ROWS,
) -> Page:
    return _cut(db.execute(query, (*start, count + 1)).fetchall(), cursor, count)


def _cut(rows: Sequence[sqlite3.Row], cursor: Callable[[sqlite3.Row], str], count: int) -> Page:
    """Return the first `count` rows as a page; one more row shows that another page follows."""
    return Page(rows[:count], cursor(rows[count - 1]) if len(rows) > count else "")


def _identity(row: sqlite3.Row) -> str:
    return str(row["id"])


def _number(text: str, default: int) -> int:
    return int(text) if text.isascii() and text.isdecimal() and len(text) <= 18 else default


def _pair(text: str, default: tuple[float, int]) -> tuple[float, int]:
    first, _, second = text.partition(",")
    try:
        start = float(first[:40])
    except ValueError:
        return default
    return (start, _number(second, default[1])) if math.isfinite(start) else default


@dataclass(frozen=True, slots=True)
class TaskLog:
    """The shortened texts of a log; `problem` says why they cannot be shown, or is ""."""

    stdout: str = ""
    stderr: str = ""
    traceback: str = ""
    problem: str = ""


def task_log(layout: Layout, job: str, result: sqlite3.Row) -> TaskLog | None:
    """Read the untrusted log of a result; None if it sent none."""
    outputs = [output.logical_name for output in jobs.read(job).outputs]
    if names.LOG not in outputs:
        return None
    path = layout.upload(jobs.output_name(result["name"], result["nonce"], outputs.index(names.LOG)))
    try:
        if path.stat().st_size > _FILE_BYTES:
            return TaskLog(problem=f"The log is too large to be shown here: {path.stat().st_size} bytes.")
        content = log_file.read(path.read_bytes(), _MEMBER_BYTES)
        calls = call_logs.read(content.calls).values()
    except FileNotFoundError:
        return None
    except (OSError, FormatError) as error:
        return TaskLog(problem=f"The log cannot be read: {display.line(str(error), 200)}.")
    stdout = b"".join(call.stdout[0] for call in calls) + content.stdout
    stderr = b"".join(call.stderr[0] for call in calls) + content.stderr
    return TaskLog(_text(stdout), _text(stderr), display.block(content.traceback, _LOG_CHARACTERS))


def _text(data: bytes) -> str:
    # A character has at most four bytes: earlier ones are not shown, and not decoded.
    return display.block(data[-8 * _LOG_CHARACTERS :].decode("utf-8", "replace"), _LOG_CHARACTERS)
