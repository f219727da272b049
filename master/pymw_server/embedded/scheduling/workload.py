"""Decides whether a computer can take another task: its deadlines, its fair share, its memory and disk."""

from __future__ import annotations

import heapq
import sqlite3
from collections.abc import Iterable
from dataclasses import dataclass
from typing import NamedTuple

from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.waiting_reasons import card
from pymw_packager.sizes import size

from pymw_server.embedded.records import attendance, bans, tallies
from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.scheduling import pauses, volunteer_disk
from pymw_server.embedded.scheduling.cards import Cards, fitting_hosts
from pymw_server.embedded.scheduling.request import Computer

# A task waits for this many times the run time of the one before it: run times are estimates, and there are
# transfers.
_MARGIN = 1.1

_PRESENT = pauses.SHARED + 15  # seconds since the last request of a client that is running
_PERIODS = 5  # multiples of the time after which idle clients ask again
_TRANSFERS = 10.0  # seconds that a client takes to ask, and to get the files
_SHORT = 5  # times as long as a client takes to get more: such a task is short
_POWER = f"""
SELECT count(*), total(ncpus * fpops) FROM host
WHERE last_rpc > :active AND (last_rpc > :since OR {attendance.IS_ON_TIME}) AND paused_since IS NULL
    AND {bans.IS_ADMITTED}"""


# The most that any recently seen computer lends. A client that reports no limit counts as unlimited.
_MOST_LENT = f"""
SELECT max(CASE lent_memory WHEN 0 THEN 1e30 ELSE lent_memory END) AS memory,
    max(CASE lent_disk WHEN 0 THEN 1e30 ELSE {volunteer_disk.LENT} END) AS disk,
    max(CASE processors WHEN 0 THEN 4096 ELSE processors END) AS processors
FROM host WHERE last_rpc > ? AND {bans.IS_ADMITTED}"""
_IS_LARGE_ENOUGH = f"""(lent_memory = 0 OR lent_memory >= :memory)
    AND (lent_disk = 0 OR {volunteer_disk.LENT} >= :disk) AND (processors = 0 OR processors >= :cores)"""
_FITTING = f"SELECT 1 FROM host WHERE last_rpc > :since AND {_IS_LARGE_ENOUGH} AND {bans.IS_ADMITTED} LIMIT 1"


class Task(NamedTuple):
    """A task of a workload.

    Attributes:
        deadline: seconds from now.
        seconds: its run time.
        cores: processors that it uses at once.
    """

    deadline: float
    seconds: float
    cores: int = 1


def width(workunit: Workunit) -> int:
    """Return how many units of a Workload a workunit occupies: its cores, or one graphics card."""
    return 1 if workunit.gpu else workunit.cores


class Workload:
    """The tasks of a computer, which is taken to begin them in the order of their deadlines, as clients do.

    Attributes:
        cores: of all tasks.
        unknown: how many tasks have an unknown run time.
        lacking: what the computer lacks for a task that it did not get, in a sentence.
    """

    def __init__(self, processors: int, tasks: Iterable[Task] = (), on_fraction: float = 1.0) -> None:
        """Start with the tasks of a computer that computes for `on_fraction` of the time."""
        self.processors = max(1, processors)
        self.unknown = 0
        self.lacking = ""
        self._stretch = 1 / on_fraction
        self._tasks = sorted(tasks)
        self.cores = sum(task.cores for task in self._tasks)
        self._free, self._late = self._schedule(self._tasks)

    def add(self, task: Task) -> bool:
        """Add a task, unless it or another one would be late because of it; return whether it was added."""
        if task.cores > self.processors:
            return False
        if not self._tasks or task >= self._tasks[-1]:  # it comes last: nothing else changes
            free = list(self._free)
            if self._place(task, free) > task.deadline:
                return False
            self._free = free
            self._tasks.append(task)
        else:
            tasks = sorted([*self._tasks, task])
            free, late = self._schedule(tasks)
            if late > self._late:
                return False
            self._tasks, self._free = tasks, free
        self.cores += task.cores
        return True

    @property
    def next_start(self) -> float:
        """The seconds until a processor is free."""
        return self._free[0]

    def is_blocked_by_narrower(self, cores: int) -> bool:
        """Return whether a task would queue behind narrower ones, whose processors idle as they end."""
        return self.cores + cores > self.processors and any(task.cores < cores for task in self._tasks)

    def could_finish(self, task: Task) -> bool:
        """Return whether a task would end in time if the computer had no others."""
        return self._stretch * task.seconds <= task.deadline

    def lasts(self, seconds: float) -> bool:
        """Return whether the computer has enough work if it asks again after this many seconds.

        If its tasks are short, it also needs a spare one for each processor, which would otherwise be idle
        during the next transfer.
        """
        if self.cores < self.processors:
            return False
        return self.next_start >= seconds * (_SHORT if self.cores < 2 * self.processors else 1)

    def _schedule(self, tasks: Iterable[Task]) -> tuple[list[float], int]:
        """Return when each processor is free again, and how many tasks are late."""
        free, late = [0.0] * self.processors, 0
        for task in tasks:
            late += self._place(task, free) > task.deadline
        return free, late

    def _place(self, task: Task, free: list[float]) -> float:
        """Start a task when enough processors are free, and return when it ends.

        Args:
            free: a heap of the times at which the processors become free; it is updated.
        """
        cores = min(task.cores, self.processors)
        start = [heapq.heappop(free) for _ in range(cores)][-1]
        seconds = self._stretch * task.seconds
        for _ in range(cores):
            heapq.heappush(free, start + _MARGIN * seconds)
        return start + seconds


# Shares: how much of the waiting work one computer may take, so that others get some, too.
#
# Clients ask for work for hours. Where there is less, the first that asks would get all of it. So a computer
# gets half of its share of what waits, and the rest with its next requests: by then it is known how fast the
# others are.


@dataclass(frozen=True, slots=True)
class Share:
    """A computer's share of the waiting work.

    Attributes:
        tasks: the number of tasks that it may have; one that uses several processors counts once for each.
        soon: seconds until it asks again.
    """

    tasks: float
    soon: float

    def allows_more(self, workload: Workload) -> bool:
        """Return whether a computer may have another task. It may always have enough to stay busy."""
        return workload.cores < self.tasks or not workload.lasts(self.soon)


def until_next_request(next_rpc_delay: float, pause: float) -> float:
    """Return the seconds after which a client that must wait `pause` seconds has surely got more work."""
    return 2 * next_rpc_delay + _TRANSFERS + pause


def share(waiting: int, held: int, part: float) -> float:
    """Return how many tasks a computer may have.

    Args:
        waiting: the number of unsent tasks.
        held: the number that it has.
        part: its fraction of the speed of all computers.
    """
    return (waiting + held) * part / (2 if part < 1 else 1)


def share_of(
    db: sqlite3.Connection, host: Host, workload: Workload, next_rpc_delay: float, now: float
) -> float:
    """Return how many tasks a computer may have."""
    since = now - max(_PRESENT, _PERIODS * next_rpc_delay)
    times = {"active": now - pauses.silence(next_rpc_delay), "since": since, "now": now}
    computers, power = db.execute(_POWER, times).fetchone()
    part = min(1.0, host.ncpus * host.fpops / power) if computers > 1 and power else 1.0
    return share(tallies.tally(db).unsent, workload.cores, part)


def lacking(computer: Computer, workunit: Workunit, cards: Cards | None, disk: float) -> str:
    """Return what a computer lacks for a workunit, in a sentence for its volunteer; "" if nothing.

    Args:
        disk: the bytes that it needs besides its files that are on the computer already.
    """
    if cards and not cards.fit(workunit):
        return f"Tasks need {card(workunit.gpu, workunit.gpu_memory)}, and {cards.name} is not one"
    if 0 < computer.lent_memory < workunit.memory_bound:
        return _sentence("memory", workunit.memory_bound, computer.lent_memory)
    if 0 < computer.lent_disk < disk:
        return _sentence("disk space", disk, computer.lent_disk)
    if workunit.cores > computer.processors:
        return f"Tasks need {workunit.cores} processors, and this computer lends {computer.processors}"
    return ""


def unmet(db: sqlite3.Connection, workunit: Workunit, since: float) -> str:
    """Return what a workunit needs that no computer seen since this time has; "" if one can take it."""
    if workunit.gpu and not any(bans.is_admitted(db, host) for host in fitting_hosts(db, workunit, since)):
        return card(workunit.gpu, workunit.gpu_memory)
    if db.execute(_FITTING, {**_size(workunit), "since": since}).fetchone() is not None:
        return ""
    most = db.execute(_MOST_LENT, (since,)).fetchone()
    if most["processors"] is None:  # no computer has asked
        return ""
    needed = {"memory": workunit.memory_bound, "disk": workunit.disk_bound}
    for resource, nbytes in needed.items():
        if most[resource] < nbytes:
            return f"{size(nbytes)} of {resource}, and a computer lends {size(most[resource])} at most"
    if most["processors"] < workunit.cores:
        return f"{workunit.cores} processors, and a computer lends {most['processors']} at most"
    together = ", ".join(f"{size(nbytes)} of {resource}" for resource, nbytes in needed.items())
    return f"{together} and {workunit.cores} processors together"


def is_large_enough(db: sqlite3.Connection, host: int, workunit: Workunit) -> bool:
    """Return whether a computer lends the memory, the disk space and the processors for a workunit."""
    query = f"SELECT 1 FROM host WHERE id = :host AND {_IS_LARGE_ENOUGH}"
    return db.execute(query, {**_size(workunit), "host": host}).fetchone() is not None


def _size(workunit: Workunit) -> dict[str, float]:
    return {"memory": workunit.memory_bound, "disk": workunit.disk_bound, "cores": workunit.cores}


def _sentence(what: str, needed: float, lent: float) -> str:
    return f"Tasks need {size(needed)} of {what}, and this computer lends {size(lent)}"
