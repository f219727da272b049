"""Finds a project's active computers, and their platforms, which BOINC's database does not record."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection
from dataclasses import dataclass

from pymw_server.stock.database import Database

# The first pattern that matches "system, its version, processor" gives the platforms, the widest first.
_KINDS = (
    (r"windows.*\barm", ("windows_arm64", "windows_x86_64", "windows_intelx86")),
    (r"windows.*x86 edition", ("windows_intelx86",)),
    (r"windows", ("windows_x86_64", "windows_intelx86")),
    (r"darwin.*apple", ("arm64-apple-darwin", "x86_64-apple-darwin")),
    (r"darwin", ("x86_64-apple-darwin", "i686-apple-darwin")),
    # The version of Linux ends with [the kernel's release|libc], and most 32-bit kernels are named so.
    (r"linux.*\[[^|]*(i686|-686(-pae)?\|)", ("i686-pc-linux-gnu",)),
    (r"linux.*\[[^|]*(armv[67]|armmp|-v7l?\b)", ("arm-unknown-linux-gnueabihf",)),
    (r"linux.*(intel|amd|centaur|hygon)", ("x86_64-pc-linux-gnu", "i686-pc-linux-gnu")),
    (r"linux", ("aarch64-unknown-linux-gnu", "arm-unknown-linux-gnueabihf")),
)
_GRACE = 15  # seconds in which a new job reaches the feeder
_ACTIVE = """
SELECT id, rpc_time, p_ncpus, CONCAT_WS(' ', os_name, os_version, p_vendor, p_model) FROM host
WHERE rpc_time > UNIX_TIMESTAMP() - 86400 ORDER BY rpc_time DESC LIMIT 1000"""
_PROVEN = """
SELECT DISTINCT h.host_id, p.name FROM host_app_version h JOIN app_version v ON v.id = h.app_version_id
JOIN platform p ON p.id = v.platformid WHERE h.host_id IN %s"""


@dataclass(frozen=True)
class Computer:
    """A computer that has asked the scheduler in the last day.

    Attributes:
        last_request: a unix time.
        platforms: those that it may have, the widest first. It runs at least the last one.
        has_declined: whether it has ever asked while jobs with layers were waiting.
    """

    id: int
    last_request: float
    processors: int
    platforms: tuple[str, ...]
    has_declined: bool = False


def active(
    database: Database,
    offered: Collection[str],
    waiting_since: float | None = None,
    earlier: Collection[Computer] = (),
) -> list[Computer]:
    """Return the computers that have asked most recently. Raises ProjectError.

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
    for host, platform in database.rows(_PROVEN, ([row[0] for row in rows],)):
        proven[host].add(platform)
    declining = {each.id for each in earlier if each.has_declined}
    computers = []
    for host, last_request, processors, description in rows:
        if waiting_since is not None and last_request > waiting_since + _GRACE:
            declining.add(host)
        has_declined = host in declining
        platforms = platforms_of(description, offered, proven[host], has_declined)
        computers.append(Computer(host, last_request, max(1, processors), platforms, has_declined))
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
    matches = (platforms for pattern, platforms in _KINDS if re.search(pattern, description, re.IGNORECASE))
    candidates: tuple[str, ...] = next(matches, ())
    if proven and set(proven).isdisjoint(candidates):  # the description has misled
        candidates = tuple(sorted(proven))
    candidates = tuple(name for name in candidates if name in offered)
    for position, name in enumerate(candidates):
        if name in proven:
            return candidates[: position + 1]
    return candidates if has_declined else candidates[:1]
