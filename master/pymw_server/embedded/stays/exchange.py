"""Does in the database what the ask of a worker that stays calls for. All of it runs in the server's writer.

Every ask may come twice, and every answer may be lost. So the database says which guest a stay has, and an
ask that does not name that guest gives it back.
"""

from __future__ import annotations

import sqlite3
from collections import OrderedDict
from collections.abc import Mapping
from dataclasses import dataclass, replace

from pymw.boinc.protocol import jobs, task_messages
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.statuses import State
from pymw_worker.stay import messages as wire

from pymw_server.embedded.http.uploads import Digest
from pymw_server.embedded.records import bans, messages, stages
from pymw_server.embedded.records.app_versions import AppVersion
from pymw_server.embedded.scheduling import reports
from pymw_server.embedded.scheduling.request import STDERR_LENGTH, ReportedResult, UploadedFile
from pymw_server.embedded.scheduling.scheduler import Scheduler
from pymw_server.embedded.scheduling.work_choice import Assignment, may_have_effects
from pymw_server.embedded.stays import fitting
from pymw_server.embedded.stays.carriers import Carrier, Volunteer

_MAX_RETURNS = 3  # of a guest, after which it goes through a client, where its failures count
_MAKE_WAY_SECONDS = 20.0  # that a client takes to get a job after a stay has ended for it
_REMEMBERED = 10_000  # workunits that were given back, or for which a stay has ended
_MAX_TRANSFER = 2.0  # seconds besides a guest's run time that count as its processor's
_HELD = f"""
SELECT result.id, result.name, result.sent, result.started, workunit.name AS workunit, workunit.job,
    workunit.network, workunit.error_mask != 0 OR workunit.canonical IS NOT NULL AS is_over
FROM result JOIN workunit ON workunit.id = result.workunit
WHERE result.host = ? AND result.state = {State.IN_PROGRESS:d} AND result.stay = ? AND result.card = ''"""
_GUESTS = f"SELECT id FROM result WHERE state = {State.IN_PROGRESS:d} AND stay != ''"


@dataclass(frozen=True, slots=True)
class Next:
    """What a worker must do next, as in messages.Answer, and its guest if that is a job."""

    action: str
    guest: Assignment | None = None


NOTHING, CANCEL, LEAVE = Next(wire.NOTHING), Next(wire.CANCEL), Next(wire.LEAVE)


def wants_job(ask: wire.Ask) -> bool:
    """Return whether a worker could start a job now."""
    return ask.state not in (wire.RUNNING, wire.SUSPENDED)


class Exchange:
    """Answers the workers that stay. Call its methods in a transaction."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._carriers = scheduler.carriers
        self._returns = OrderedDict[str, float]()  # by workunit: how often it was given back
        self._made_way = OrderedDict[str, float]()  # by workunit: when a stay has ended for it

    @property
    def has_stays(self) -> bool:
        """Whether any worker stays. Any thread may ask."""
        return bool(self._carriers.staying)

    def answer(
        self,
        db: sqlite3.Connection,
        carrier: Carrier,
        ask: wire.Ask,
        digests: Mapping[str, Digest],
        address: str,
        now: float,
    ) -> Next:
        """Take what a worker says, given the digests of its finished job's outputs."""
        host = carrier.volunteer.host
        if carrier.ended or bans.is_banned(db, host.account, host.id):
            return self._leave(db, carrier, now)
        is_first = not carrier.began
        if is_first and (ask.job, ask.state) != (carrier.own.name, wire.DONE):
            return self._leave(db, carrier, now)  # it would hide a job that still runs from the scheduler
        carrier.last_ask = now
        if ask.job == carrier.held.name:
            self._take(db, carrier, ask, digests, now)
        if is_first and not self._begin(db, carrier, ask, address, now):
            return self._leave(db, carrier, now)
        if wants_job(ask):
            return self._answer_free(db, carrier, ask, now)
        return self._answer_occupied(db, carrier, ask, now)

    def next_guest(self, db: sqlite3.Connection, carrier: Carrier, ask: wire.Ask, now: float) -> Next:
        """Return the next step of a worker that has no job."""
        if carrier.ended or not self._takes_more(carrier, ask, now):
            return self._leave(db, carrier, now)
        host, for_client = carrier.volunteer.host, list[str]()

        def fits(workunit: Workunit, version: AppVersion) -> bool:
            if for_client:
                return False
            may_be_guest = self._returns.get(workunit.name, 0) < _MAX_RETURNS
            if may_be_guest and fitting.fits(db, carrier.own, workunit, version, host.fpops):
                return True
            # It needs a processor that the client fills. One stay ends for it, not all.
            if not 0 <= now - self._made_way.get(workunit.name, 0) < _MAKE_WAY_SECONDS:
                for_client.append(workunit.name)
            return False

        guest = self._scheduler.next_job(db, host.id, fits, now, stay=carrier.own.name)
        if guest is not None:
            carrier.held, carrier.handed = guest, now
            return Next(wire.JOB, guest)
        if for_client:
            _remember(self._made_way, for_client[0], now)
            return self._leave(db, carrier, now)
        return NOTHING

    def end_silent(self, db: sqlite3.Connection, now: float) -> None:
        """End the stays whose workers no longer ask, and give their guests to others."""
        for carrier in list(self._carriers.staying):
            if abs(now - carrier.last_ask) > wire.SILENCE:
                self._leave(db, carrier, now)

    def take_back_all(self, db: sqlite3.Connection, now: float) -> None:
        """Give the guests of an earlier server to others."""
        for row in db.execute(_GUESTS).fetchall():
            self._scheduler.take_back(db, row["id"], now)

    def _begin(
        self, db: sqlite3.Connection, carrier: Carrier, ask: wire.Ask, address: str, now: float
    ) -> bool:
        """Begin a stay; return False if it must end at once."""
        has_room = self._carriers.begin(carrier, address, now)
        carrier.volunteer.stays = has_room and self._takes_more(carrier, ask, now)
        if not carrier.volunteer.stays:
            return False
        return self._empty_queue(db, carrier, now)

    def _answer_free(self, db: sqlite3.Connection, carrier: Carrier, ask: wire.Ask, now: float) -> Next:
        """Answer a worker that has no job and is not suspended."""
        is_sign_off = ask.left <= 0
        if is_sign_off:
            unfinished = db.execute(_HELD, (carrier.volunteer.host.id, carrier.own.name)).fetchall()
            carrier.was_interrupted = bool(unfinished)
        self._give_back(db, carrier, "", now)
        return self.next_guest(db, carrier, ask, now)

    def _answer_occupied(self, db: sqlite3.Connection, carrier: Carrier, ask: wire.Ask, now: float) -> Next:
        """Answer a worker that runs a guest or is suspended."""
        running = self._give_back(db, carrier, ask.job, now)
        if ask.job:
            return NOTHING if running and not running["is_over"] else CANCEL
        return NOTHING if self._takes_more(carrier, ask, now) else self._leave(db, carrier, now)

    def _takes_more(self, carrier: Carrier, ask: wire.Ask, now: float) -> bool:
        is_in_time = ask.left > 0 and now - carrier.began < self._scheduler.settings.stay_seconds
        return is_in_time and not carrier.volunteer.request.no_new_tasks

    def _leave(self, db: sqlite3.Connection, carrier: Carrier, now: float) -> Next:
        self._give_back(db, carrier, "", now)
        self._carriers.end(carrier, now)
        return LEAVE

    def _take(
        self,
        db: sqlite3.Connection,
        carrier: Carrier,
        ask: wire.Ask,
        digests: Mapping[str, Digest],
        now: float,
    ) -> None:
        """Record the message and the end of the job that a worker holds, as if its client reported them."""
        host = carrier.volunteer.host.id
        if ask.message:
            messages.take(db, host, [(ask.job, task_messages.read(ask.message.decode("latin-1")))], now)
        if ask.state == wire.DONE:
            request = replace(carrier.volunteer.request, reports=[_report(carrier, ask, digests, now)])
            reports.take(db, request, host, digests, now, self._scheduler.settings)

    def _give_back(
        self, db: sqlite3.Connection, carrier: Carrier, running: str, now: float
    ) -> sqlite3.Row | None:
        """Give a stay's guests to others, except the one that is `running`; return the row of that one."""
        kept = None
        for row in db.execute(_HELD, (carrier.volunteer.host.id, carrier.own.name)).fetchall():
            if row["name"] == running:
                kept = row
            else:
                self._scheduler.take_back(db, row["id"], now)
                _remember(self._returns, row["workunit"], self._returns.get(row["workunit"], 0) + 1)
        return kept

    def _empty_queue(self, db: sqlite3.Connection, carrier: Carrier, now: float) -> bool:
        """Take back the jobs that would wait in a client's queue until a stay ends; return whether it could.

        A job with effects is not taken back, because the client may start it before it hears of that.
        """
        queued = _queued(db, carrier.volunteer)
        if any(may_have_effects(row, carrier.own.version) for row in queued):
            return False
        for row in queued:
            self._scheduler.take_back(db, row["id"], now)
        return True


def _queued(db: sqlite3.Connection, volunteer: Volunteer) -> list[sqlite3.Row]:
    """Return the results of a client for which it has no free processor."""
    free = volunteer.request.computer.processors - volunteer.staying_cores
    queued = []
    for row in sorted(db.execute(_HELD, (volunteer.host.id, "")), key=_start_order):
        if free <= 0:
            queued.append(row)
        free -= jobs.read(row["job"]).cores
    return queued


def _start_order(row: sqlite3.Row) -> tuple[bool, float, str]:
    """Sort a client's results as it starts them."""
    return row["started"] is None, row["sent"], stages.order_in_reply(row["name"])


def _report(carrier: Carrier, ask: wire.Ask, digests: Mapping[str, Digest], now: float) -> ReportedResult:
    elapsed = ask.elapsed
    if carrier.handed:  # as for a client's job, the time includes what it costs besides its calls
        elapsed = max(elapsed, min(now - carrier.handed, elapsed + _MAX_TRANSFER))
    return ReportedResult(
        name=ask.job,
        exit_status=ask.status,
        state=reports.FILES_UPLOADED,
        cpu=ask.cpu,
        elapsed=elapsed,
        stderr=ask.stderr[-STDERR_LENGTH:],
        files={name: UploadedFile(each.nbytes, each.md5, refused=False) for name, each in digests.items()},
    )


def _remember(figures: OrderedDict[str, float], workunit: str, figure: float) -> None:
    figures[workunit] = figure
    if len(figures) > _REMEMBERED:
        figures.popitem(last=False)
