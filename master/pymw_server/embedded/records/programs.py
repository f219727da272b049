"""The programs that have tasks in the project: the processor time of each, and whether it still runs.

Triggers keep the rows (triggers.py). A program without a run holds a lease, which its submissions and its
heartbeat renew. When the lease expires, the program is *abandoned*: it was killed, or its laptop sleeps. Its
tasks are not cancelled, because it may come back.
"""

from __future__ import annotations

import json
import sqlite3
from collections.abc import Callable, Collection, Iterator
from typing import NamedTuple

from pymw.boinc.protocol.jobs import LOWEST_PRIORITY
from pymw.boinc.protocol.statuses import State

from pymw_server.embedded.scheduling.cards import ANY

LEASE_SECONDS = 30.0  # three heartbeats
_MOST = 1000  # programs that take turns; further ones wait until some have ended
_MOST_RESULTS = 2000  # in progress, whose programs are looked up

_ITS_UNSENT = f"""SELECT 1 FROM result INDEXED BY result_turn
    WHERE state = {State.UNSENT:d} AND card IN ('', '{ANY}')
    AND result.program = program.name AND retry IN (0, 1)"""
# Each start of a run is another program, so a priority alone would not put an earlier version's calls last.
_IS_POSTPONED = f"""(lowest_priority <= {LOWEST_PRIORITY!r} AND EXISTS ({_ITS_UNSENT})
    AND NOT EXISTS ({_ITS_UNSENT} AND priority > {LOWEST_PRIORITY!r}))"""
_IS_ABANDONED = f"coalesce(lease < :now, 0) OR {_IS_POSTPONED}"
_COLUMNS = f"program.id, program.name, used, advance, overtaking, {_IS_ABANDONED}"
_UNSENT = f"FROM result INDEXED BY result_turn WHERE state = {State.UNSENT:d} AND card = :queue"
# It jumps from each program's first result to the next program's, so it reads none of the others.
_WAITING = f"""
WITH RECURSIVE waiting (name) AS (
    SELECT (SELECT min(program) {_UNSENT})
    UNION ALL
    SELECT (SELECT min(program) {_UNSENT} AND program > waiting.name) FROM waiting WHERE name IS NOT NULL
    LIMIT {_MOST})
SELECT {_COLUMNS} FROM waiting CROSS JOIN program USING (name)"""
_NAMED = f"SELECT {_COLUMNS} FROM json_each(:names) CROSS JOIN program ON name = value"
_CONNECTED = "SELECT name FROM program WHERE lease >= ? LIMIT 2"
_COMPUTING = f"""
SELECT program FROM result INDEXED BY result_deadline WHERE state = {State.IN_PROGRESS:d}
LIMIT {_MOST_RESULTS}"""
_HIGHER = f"SELECT 1 {_UNSENT} AND program = :program AND retry IN (0, 1) AND priority > :priority LIMIT 1"
_END_OF_QUEUE = f"""
SELECT job, release FROM workunit WHERE id = (
    SELECT workunit {_UNSENT} AND program = :program ORDER BY {{order}} LIMIT 1)"""
_ORDERS = ("retry, priority DESC, id", "retry DESC, priority, id DESC")
_BEGIN_LEASE = "UPDATE program SET lease = ? WHERE name = (SELECT program FROM result WHERE workunit = ?)"
_RENEW_LEASE = "UPDATE program SET lease = ? WHERE name = ? AND lease IS NOT NULL"


class Program(NamedTuple):
    """A program.

    Attributes:
        name: Its jobs' names begin with it. For jobs that don't name their function, it is their batch.
        used: The processor seconds for which its results are known to have run.
        advance: Further ones, for those that are in progress (scheduling/turns.py).
        overtaking: Changes with each new result that may precede earlier ones; 0 if all have one priority.
        is_abandoned: Whether no program can collect its values now, or none wants those that wait.
    """

    id: int
    name: str
    used: float
    advance: float
    overtaking: int
    is_abandoned: bool


def waiting(db: sqlite3.Connection, queue: str, now: float) -> list[Program]:
    """Return the programs with unsent results for processors (""), or for cards (cards.ANY)."""
    return [Program(*row) for row in db.execute(_WAITING, {"queue": queue, "now": now})]


def named(db: sqlite3.Connection, names: Collection[str], now: float) -> list[Program]:
    """Return the programs with these names."""
    if not names:
        return []
    return [Program(*row) for row in db.execute(_NAMED, {"names": json.dumps(sorted(names)), "now": now})]


def is_contested(db: sqlite3.Connection, held: Collection[str], now: float) -> bool:
    """Return whether tasks wait whose order matters: those of several programs, or with several priorities.

    A client's queue keeps no such order. A program that is connected counts, because it may submit any time.

    Args:
        held: The programs of the computer's tasks.
    """
    rivals = [*waiting(db, "", now), *waiting(db, ANY, now)]
    if all(each.is_abandoned for each in rivals):
        return False
    connected = [row["name"] for row in db.execute(_CONNECTED, (now,))]
    names = {*held, *connected, *(each.name for each in rivals)}
    return len(names) > 1 or rivals[0].overtaking > 0


def with_work(
    db: sqlite3.Connection, queue: str, now: float, fits: Callable[[sqlite3.Row], bool]
) -> list[str]:
    """Return the names of the programs that compute, or that wait and take turns.

    An abandoned program does not take turns, nor does one whose jobs fit no computer.

    Args:
        fits: Returns whether a computer can take a workunit, given its columns `job` and `release`.
    """
    computing = [row["program"] for row in db.execute(_COMPUTING)]
    unsent = [each.name for each in waiting(db, queue, now) if not each.is_abandoned]
    sendable = [name for name in unsent if any(map(fits, _first_and_last_job(db, queue, name)))]
    return list(dict.fromkeys([*computing, *sendable]))


def _first_and_last_job(db: sqlite3.Connection, queue: str, program: str) -> Iterator[sqlite3.Row]:
    """Yield the jobs at both ends of a program's queue, which may be too long to read."""
    for order in _ORDERS:
        yield from db.execute(_END_OF_QUEUE.format(order=order), {"queue": queue, "program": program})


def has_more_urgent(db: sqlite3.Connection, result: sqlite3.Row) -> bool:
    """Return whether the program of an unsent result has others with a higher priority."""
    values = {"queue": result["card"], "program": result["program"], "priority": result["priority"]}
    return db.execute(_HIGHER, values).fetchone() is not None


def begin_lease(db: sqlite3.Connection, workunit: int, now: float) -> None:
    """Record that only the running program of a workunit can collect its value."""
    db.execute(_BEGIN_LEASE, (now + LEASE_SECONDS, workunit))


def renew_lease(db: sqlite3.Connection, program: str, now: float) -> None:
    """Record that a program is still running."""
    db.execute(_RENEW_LEASE, (now + LEASE_SECONDS, program))
