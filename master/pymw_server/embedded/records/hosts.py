"""Volunteers' computers: which one sends a request, and how many tasks it may have."""

from __future__ import annotations

import json
import sqlite3
from dataclasses import dataclass

from pymw.boinc.protocol.statuses import Outcome, State

from pymw_server.embedded.records.schema import HAS_LEFT, SUCCESS
from pymw_server.embedded.scheduling import cards
from pymw_server.embedded.scheduling.request import IDENTITY_PREFIX, SchedulerRequest
from pymw_server.embedded.settings import Settings

_TOLERATED_ERRORS = 5  # errors in a row that have no consequence
_LONGEST_WAIT = 3600.0  # seconds until the next task, after many errors

_DAY = 86_400
_COUNT_SENT = """
UPDATE host SET sent_that_day = CASE WHEN day = ? THEN sent_that_day ELSE 0 END + ?, day = ? WHERE id = ?"""
_LOOKS = ("domain_name", "address", "os", "ncpus", "memory")
_COLUMNS = (
    "rpc_seqno, last_rpc, cpid, domain_name, platform, platforms, os, client, ncpus, fpops, memory, address, "
    "processors, lent_disk, lent_memory, cards"
)
# A client that gets a new host id counts its requests from 0 again. If it had one before, it may also take a
# new CPID (client: cs_scheduler.cpp); until its next request, the stored CPID has this prefix.
_FIRST_SEQNO = 0
_REPLACED = "replaced "
# Tasks that a computer may still report: those in progress, and those that were given up.
_MAY_REPORT = (
    f"state = {State.IN_PROGRESS:d} OR outcome IN ({Outcome.NO_REPLY:d}, {Outcome.CLIENT_DETACHED:d})"
)
_LISTED = "name IN (SELECT value FROM json_each(:names))"
_IS_GUEST_OF_LISTED = f"id IN (SELECT guest FROM stay WHERE {_LISTED})"
_UNDER_OTHER_ID = """
host != :host AND host IN (SELECT id FROM host WHERE account = :account AND cpid IN (:cpid, :replaced))"""
_MOVE = (
    f"UPDATE result SET host = :host WHERE {_LISTED} AND ({_MAY_REPORT}) AND {_UNDER_OTHER_ID}",
    f"UPDATE result SET host = :host WHERE {_IS_GUEST_OF_LISTED} AND {_UNDER_OTHER_ID}",
    f"UPDATE stay SET host = :host WHERE {_LISTED} AND {_UNDER_OTHER_ID}",
)
_HOST = f"""
SELECT id, account, ncpus, fpops, memory, credit, errors, last_error, quota, day, sent_that_day,
    paused_since IS NOT NULL AS is_paused, downloading, allocation_end,
    EXISTS (SELECT 1 FROM result INDEXED BY result_problem_of_host
        WHERE result.host = host.id AND problem != '') AS has_problems,
    coalesce((SELECT NOT {SUCCESS} FROM result INDEXED BY result_received
        WHERE result.host = host.id AND received IS NOT NULL
        ORDER BY received DESC LIMIT 1), 0) AS has_just_failed
FROM host WHERE id = ?"""
_OTHERS = "SELECT 1 FROM host WHERE account = ? AND cpid IN (?, ?) AND id != ? LIMIT 1"
_NEW = f"SELECT count(*) FROM host WHERE account = ? AND created > ? AND NOT {HAS_LEFT}"
_EXTREMES = "SELECT (SELECT max(last_rpc) FROM host), (SELECT min(last_rpc) FROM host)"


class TooManyHosts(Exception):
    """An account has attached too many new computers in a day."""


@dataclass(frozen=True, slots=True)
class Host:
    """A computer, as it was when its row was read.

    Attributes:
        assigned: Whether its host id is new to the client.
        errors: The number of consecutive failures.
        quota: The tasks that it may get in a day, for each processor.
        day, sent_that_day: The last day on which it got tasks, counted from 1970, and how many it got.
        is_paused: Whether it is known to be suspended (attendance.py).
        downloading: The program for whose files its workers wait (processor_time.py); "" for none.
        allocation_end: When its batch job reaches the time limit; None if it has none.
        has_problems: Whether any of its results has one (problems.py). If not, it has no streak of kills.
        has_just_failed: Whether its latest report was no success. If not, it has no failures in a row.
    """

    id: int
    account: int
    assigned: bool
    ncpus: int
    fpops: float
    memory: float
    credit: float
    errors: int
    last_error: float
    quota: float
    day: int
    sent_that_day: int
    is_paused: bool
    downloading: str
    allocation_end: float | None = None
    has_problems: bool = False
    has_just_failed: bool = False


def identify(
    db: sqlite3.Connection,
    request: SchedulerRequest,
    account: int,
    address: str,
    now: float,
    most_new: int = 1_000_000,
) -> Host:
    """Return the computer that sends this request, a new one if need be, and record its description.

    Many volunteers may share a key, and host ids are easily guessed. Only a client and the server know its
    CPID, which depends on its network card and its folder: so it is the same after a reset, and in a copied
    folder. A sequence number that goes back comes from a copied or restored folder. If it still looks the
    same, it is the same computer; else it is new. Raises TooManyHosts if the account has `most_new` new
    computers of the last day already, besides those that have left.
    """
    row = _claimed(db, request, account, address)
    if row is not None and row["rpc_seqno"] <= request.rpc_seqno:
        return _store(db, request, row["id"], account, address, now, assigned=False)
    cpid, known = request.computer.cpid, None
    if request.hostid:  # it may have been given a new id in a reply that was lost
        known = db.execute(
            "SELECT * FROM host WHERE account = ? AND cpid = ? AND id > ? ORDER BY id DESC LIMIT 1",
            (account, _REPLACED + cpid, request.hostid),
        ).fetchone()
        if known is None and row is not None and _is_alike(row, request, address):
            known = row
    elif cpid:  # containers on many computers may have the same
        known = db.execute(
            "SELECT * FROM host WHERE account = ? AND cpid IN (?, ?) AND domain_name = ? "
            "ORDER BY id DESC LIMIT 1",
            (account, cpid, _REPLACED + cpid, request.computer.domain_name),
        ).fetchone()
    if known is not None:
        return _store(db, request, known["id"], account, address, now, assigned=True)
    if db.execute(_NEW, (account, now - _DAY)).fetchone()[0] >= most_new:
        raise TooManyHosts
    return _store(db, request, None, account, address, now, assigned=True)


def read(db: sqlite3.Connection, host: int, assigned: bool = False) -> Host:
    """Return the computer with this id, which must exist."""
    return Host(assigned=assigned, **db.execute(_HOST, (host,)).fetchone())


def stored_forms(cpid: str) -> tuple[str, str]:
    """Return the values that host.cpid may have for a client with this CPID."""
    return cpid, _REPLACED + cpid


def is_scripts(row: str) -> str:
    """Return the SQL for whether a row of `host` is a computer that `join-script`'s script has started."""
    return f"(instr({row}.cpid, '{IDENTITY_PREFIX}') > 0)"


def last_request(db: sqlite3.Connection) -> float | None:
    """Return when any computer has last asked, even one that has left since; None if none has."""
    latest, latest_of_left = db.execute(_EXTREMES).fetchone()
    return None if latest is None else float(max(latest, -latest_of_left))


def have_all_left(db: sqlite3.Connection, since: float) -> bool:
    """Return whether the computer that asked last has left, and no other one has asked since then."""
    latest, latest_of_left = db.execute(_EXTREMES).fetchone()
    return latest is not None and latest < min(since, -latest_of_left)


def _claimed(
    db: sqlite3.Connection, request: SchedulerRequest, account: int, address: str
) -> sqlite3.Row | None:
    """Return the computer whose host id the request has; None if another computer sends it."""
    row: sqlite3.Row | None = db.execute(
        "SELECT * FROM host WHERE id = ? AND account = ?", (request.hostid, account)
    ).fetchone()
    cpid = request.computer.cpid
    if row is None or row["cpid"] in (cpid, _REPLACED + cpid):
        return row
    return row if row["cpid"].startswith(_REPLACED) and _looks_the_same(row, request, address) else None


def knows_itself(db: sqlite3.Connection, request: SchedulerRequest, account: int, address: str) -> bool:
    """Return whether a request really comes from the computer whose host id it has."""
    row = _claimed(db, request, account, address)
    return row is not None and row["rpc_seqno"] <= request.rpc_seqno


def keep_tasks(db: sqlite3.Connection, request: SchedulerRequest, host: Host) -> None:
    """Let a computer keep the tasks that it has or reports and that it got under another host id."""
    cpid = request.computer.cpid
    identity = (host.account, cpid, _REPLACED + cpid, host.id)
    if not cpid or db.execute(_OTHERS, identity).fetchone() is None:
        return
    names = {report.name for report in request.reports} | (request.others or set())
    values = {
        "host": host.id,
        "names": json.dumps(sorted(names)),
        "account": host.account,
        "cpid": cpid,
        "replaced": _REPLACED + cpid,
    }
    for statement in _MOVE:
        db.execute(statement, values)


def _looks_the_same(row: sqlite3.Row, request: SchedulerRequest, address: str) -> bool:
    """Return whether a request has a known computer's properties, as far as they are not secret."""
    computer = request.computer
    looks = computer.domain_name, address, computer.os, computer.ncpus, computer.memory
    return looks == tuple(row[name] for name in _LOOKS)


def _is_alike(row: sqlite3.Row, request: SchedulerRequest, address: str) -> bool:
    """Return whether a restored folder, and not a copied one, explains a sequence number that goes back."""
    is_described = bool(request.computer.domain_name and address and request.computer.os)
    return is_described and not request.multiple_clients and _looks_the_same(row, request, address)


def allowance(host: Host, settings: Settings, now: float) -> int:
    """Return how many tasks a computer may have at once; after many errors in a row, one after a wait."""
    processors = min(host.ncpus, settings.max_processors)
    excess = host.errors - _TOLERATED_ERRORS - processors
    if excess <= 0:
        return processors * settings.max_in_progress
    # An error in the future is one that was noted while the clock was wrong.
    return 0 if 0 <= now - host.last_error < wait_after_errors(excess) else 1


def wait_after_errors(excess: int) -> float:
    """Return the seconds until the next task, after `excess` errors beyond the tolerated ones."""
    return float(min(_LONGEST_WAIT, 10.0 * 2 ** min(excess, 20)))


def next_try(db: sqlite3.Connection, settings: Settings, since: float) -> float | None:
    """Return when a computer gets tasks again, if all that have asked since then have made many errors.

    None if one of them gets tasks now, or if none has asked.
    """
    tolerated = f"errors - {_TOLERATED_ERRORS} - min(ncpus, ?)"
    query = f"SELECT last_error, {tolerated} AS excess FROM host WHERE last_rpc > ? ORDER BY excess LIMIT 1"
    row = db.execute(query, (settings.max_processors, since)).fetchone()
    return None if row is None or row["excess"] <= 0 else row["last_error"] + wait_after_errors(row["excess"])


def left_today(host: Host, settings: Settings, now: float) -> int:
    """Return how many more tasks a computer gets on this day (UTC)."""
    sent = host.sent_that_day if host.day == now // _DAY else 0
    quota = min(host.quota, settings.daily_quota) * min(host.ncpus, settings.max_processors)
    return max(0, int(quota) - sent)


def daily_limits(host: Host, settings: Settings) -> list[str]:
    """Return the settings that decide a computer's tasks of a day; none if its successes and errors do."""
    if host.quota < settings.daily_quota:
        return []
    return ["daily_quota", "max_processors"] if host.ncpus > settings.max_processors else ["daily_quota"]


def count_sent(db: sqlite3.Connection, host: int, tasks: int, now: float) -> None:
    """Count the tasks that were sent to a computer today."""
    today = int(now // _DAY)
    db.execute(_COUNT_SENT, (today, tasks, today, host))


def raise_quota(db: sqlite3.Connection, host: int, successes: int, settings: Settings) -> None:
    """Double a computer's quota for each success; errors halve it (transitions.count_errors)."""
    most = settings.daily_quota
    update = "UPDATE host SET quota = min(quota * ?, ?) WHERE id = ? AND quota < ?"
    db.execute(update, (2.0 ** min(successes, 30), most, host, most))


def _store(
    db: sqlite3.Connection,
    request: SchedulerRequest,
    host: int | None,
    account: int,
    address: str,
    now: float,
    assigned: bool,
) -> Host:
    """Record the description of a known computer, or of a new one if `host` is None."""
    computer = request.computer
    seqno = _FIRST_SEQNO if assigned else request.rpc_seqno
    cpid = f"{_REPLACED}{computer.cpid}" if assigned and request.hostid else computer.cpid
    platform = request.platforms[0] if request.platforms else ""
    values = (
        *(seqno, now, cpid, computer.domain_name, platform, " ".join(request.platforms)),
        *(computer.os, request.client, computer.ncpus, computer.fpops, computer.memory, address),
        *(computer.processors, computer.lent_disk, computer.lent_memory, cards.to_text(computer.cards)),
    )
    marks = ",".join("?" * len(values))
    if host is None:
        insert = f"INSERT INTO host (account, created, {_COLUMNS}) VALUES (?, ?, {marks})"
        host = db.execute(insert, (account, now, *values)).lastrowid
    else:
        db.execute(f"UPDATE host SET ({_COLUMNS}) = ({marks}) WHERE id = ?", (*values, host))
    assert host is not None
    return read(db, host, assigned)
