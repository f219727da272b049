"""Finds a project's active computers, and their platforms, which BOINC's database does not record."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection
from dataclasses import dataclass
from functools import lru_cache

import pymw_platforms
from pymw.boinc.protocol.statuses import State

from pymw_server.stock.database import Database

_GRACE = 15  # seconds in which a new job reaches the feeder
_IS_ACTIVE = "h.rpc_time > UNIX_TIMESTAMP() - 86400"
_ACTIVE = f"""
SELECT id, rpc_time, p_ncpus, m_nbytes, d_free, CONCAT_WS(' ', os_name, os_version, p_vendor, p_model)
FROM host h WHERE {_IS_ACTIVE}"""
_JOBS = f"SELECT hostid, COUNT(*) FROM result WHERE server_state = {State.IN_PROGRESS:d} GROUP BY hostid"
_PROVEN = f"""
SELECT DISTINCT h.id, p.name FROM host h JOIN host_app_version had ON had.host_id = h.id
JOIN app_version v ON v.id = had.app_version_id JOIN platform p ON p.id = v.platformid WHERE {_IS_ACTIVE}"""


@dataclass(frozen=True)
class Computer:
    """A computer that has asked the scheduler in the last day.

    Attributes:
        last_request: a unix time.
        platforms: those that it may have, the widest first. It runs at least the last one.
        has_declined: whether it has ever asked while jobs with layers were waiting.
        memory, disk: its bytes of memory and of free disk; 0 if unknown.
        jobs: how many it has, of all applications.
    """

    id: int
    last_request: float
    processors: int
    platforms: tuple[str, ...]
    has_declined: bool = False
    memory: float = 0.0
    disk: float = 0.0
    jobs: int = 0


def active(
    database: Database,
    offered: Collection[str],
    waiting_since: float | None = None,
    earlier: Collection[Computer] = (),
) -> list[Computer]:
    """Return the computers that have asked in the last day. Raises ProjectError.

    Args:
        database: the project's.
        offered: the platforms that count.
        waiting_since: the unix time since which jobs with layers wait; None if none do.
        earlier: the result of the last call. Its evidence stays: otherwise a platform would come and go with
            the waiting jobs, and programs would never have its layers in time.
    """
    rows = database.rows(_ACTIVE)
    if not rows:
        return []
    proven = defaultdict[int, set[str]](set)
    for host, platform in database.rows(_PROVEN):
        proven[host].add(platform)
    jobs = dict(database.rows(_JOBS))
    declining = {each.id for each in earlier if each.has_declined}
    computers = []
    for host, last_request, processors, memory, disk, description in rows:
        if waiting_since is not None and last_request > waiting_since + _GRACE:
            declining.add(host)
        has_declined = host in declining
        platforms = platforms_of(description, offered, proven[host], has_declined)
        computer = Computer(
            host, last_request, max(1, processors), platforms, has_declined, memory, disk, jobs.get(host, 0)
        )
        computers.append(computer)
    return computers


def platforms_of(
    description: str, offered: Collection[str], proven: Collection[str], has_declined: bool
) -> tuple[str, ...]:
    """Return the platforms whose layers are worth making for a computer.

    A 32-bit system may describe itself like a 64-bit one. So the widest platform is assumed, and narrower
    ones are added on evidence, until the computer has had a job of a wider one.

    Args:
        description: its system, that system's version, and its processor.
        offered: the platforms that count.
        proven: those of the app versions that it has had, of any application.
        has_declined: whether it has asked while jobs were waiting.
    """
    candidates = _described_platforms(description)
    if proven and set(proven).isdisjoint(candidates):  # the description has misled
        candidates = tuple(sorted(proven))
    candidates = tuple(name for name in candidates if name in offered)
    for position, name in enumerate(candidates):
        if name in proven:
            return candidates[: position + 1]
    return candidates if has_declined else candidates[:1]


@lru_cache(maxsize=1 << 15)
def _described_platforms(description: str) -> tuple[str, ...]:
    """Return the platforms that a description suggests, the widest first; none for an unknown processor."""
    for platform in pymw_platforms.all_platforms():
        if platform.host_pattern and re.search(platform.host_pattern, description, re.IGNORECASE):
            return platform.name, *platform.also_runs
    return ()
