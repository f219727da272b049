"""Finds out how many processors a client uses now. No field of a request says that.

For most clients the preferences decide it. But a volunteer may lend more processors while the computer is
idle, and `max_concurrent` in an app_config.xml limits our jobs without a word. Then only what the client asks
for, and what it starts, shows the number (client/work_fetch.cpp).
"""

from __future__ import annotations

import math
import sqlite3
from collections import OrderedDict
from dataclasses import dataclass, replace

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.statuses import State

from pymw_server.embedded.records import stays
from pymw_server.embedded.records.attendance import Attendance
from pymw_server.embedded.records.stays import Carrier
from pymw_server.embedded.scheduling.request import SchedulerRequest

START_SECONDS = 10.0  # in which a client starts a job that has its files and a processor
_LIMIT_SECONDS = 3600.0  # for which a learned limit holds: no request shows that it was raised
_REMEMBERED = 20_000  # computers

_JOBS = f"""
SELECT result.name, result.sent, workunit.job FROM result JOIN workunit ON workunit.id = result.workunit
WHERE result.host = ? AND result.state = {State.IN_PROGRESS:d} AND result.stay = '' AND result.card = ''"""


@dataclass(frozen=True, slots=True)
class _Usage:
    """What is known about one client.

    Attributes:
        processors: That it uses.
        is_limited: Whether it has a `max_concurrent`.
        learned: When the jobs that it has started have shown that limit, unix time; None if they have not.
    """

    processors: int
    is_limited: bool = False
    learned: float | None = None


class UsedProcessors:
    """The numbers of the clients whose preferences don't tell it. A restart may drop them."""

    def __init__(self) -> None:
        self._usages = OrderedDict[int, _Usage]()

    def note(
        self, db: sqlite3.Connection, host: int, request: SchedulerRequest, attended: Attendance, now: float
    ) -> SchedulerRequest:
        """Learn from a request, and return it with the processors that its client uses."""
        most = request.computer.processors
        usage = self._usages.pop(host, _Usage(most))
        if usage.learned is not None and (attended.has_restarted or now - usage.learned > _LIMIT_SECONDS):
            usage = _Usage(most, is_limited=True)
        if request.others is not None:
            usage = _after(db, host, usage, request, attended, now)
        usage = replace(usage, processors=max(1, min(usage.processors, most)))
        if usage != _Usage(most):
            self._usages[host] = usage
            if len(self._usages) > _REMEMBERED:
                self._usages.popitem(last=False)
        if usage.processors == most:
            return request
        db.execute("UPDATE host SET processors = ? WHERE id = ?", (usage.processors, host))
        return replace(request, computer=replace(request.computer, processors=usage.processors))


def _after(
    db: sqlite3.Connection,
    host: int,
    usage: _Usage,
    request: SchedulerRequest,
    attended: Attendance,
    now: float,
) -> _Usage:
    """Return what is known after a request that lists the client's jobs."""
    computer = request.computer
    # Any other client without a job asks for its idle processors, or for the project's share of all.
    shows_limit = bool(request.seconds) and not request.instances and not request.others
    if not request.instances and (usage.is_limited or shows_limit):
        started = 0 if attended.is_paused else _all_that_start(db, host, request, now)
        return _Usage(started, True, now) if started else replace(usage, is_limited=True)
    if computer.fewest_processors in (0, computer.processors):
        return _Usage(computer.processors)
    if not request.seconds and not request.instances:
        return usage
    held = _held_cores(db, host, request)
    shown = held + math.ceil(request.instances) if request.instances else min(usage.processors, held)
    return _Usage(max(computer.fewest_processors, shown))


def _held_cores(db: sqlite3.Connection, host: int, request: SchedulerRequest) -> int:
    """Return the processors that all jobs of a client need together."""
    cores = {row["name"]: jobs.read(row["job"]).cores for row in db.execute(_JOBS, (host,))}
    cores |= {carrier.name: carrier.workunit.cores for carrier in stays.where(db, "host = ?", host)}
    return sum(cores.get(name, 0) for name in request.others or ())


def _all_that_start(db: sqlite3.Connection, host: int, request: SchedulerRequest, now: float) -> int:
    """Return the processors of a client's running jobs, if it leaves others unstarted; otherwise 0."""
    if request.others_have_work or request.downloads or request.reports:  # other reasons to wait
        return 0
    carriers = {each.name: each for each in stays.where(db, "host = ?", host)}
    sent = {row["name"]: row["sent"] for row in db.execute(_JOBS, (host,))}
    if sent.keys() - carriers.keys():  # a job without an invitation announces nothing
        return 0
    started = [each for each in carriers.values() if each.started is not None]
    unstarted = sent.keys() - {each.name for each in started}
    if not started or not unstarted:
        return 0
    waiting_since = min(sent[name] for name in unstarted)
    if now - max(waiting_since, *map(_last_change, started)) < START_SECONDS:
        return 0
    return sum(each.workunit.cores for each in started if each.ended is None)


def _last_change(carrier: Carrier) -> float:
    """Return when a job has taken its processor, or has given it up."""
    return carrier.ended or carrier.started or 0.0
