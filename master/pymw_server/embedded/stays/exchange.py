"""Does in the database what the ask of a worker that stays calls for. All of it runs in the server's writer.

Every ask may come twice or late, and every answer may be lost. So a worker that asks for a job while it has a
guest gets that guest again. It gives one back only by saying so, or by signing off.
"""

from __future__ import annotations

import math
import sqlite3
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace

from pymw.boinc.protocol import jobs, task_messages
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.statuses import State
from pymw_worker.stay import messages as wire

from pymw_server.embedded.http.uploads import Digest
from pymw_server.embedded.records import (
    attendance,
    bans,
    hosts,
    last_requests,
    memory_kills,
    messages,
    parts,
    processor_time,
    reached_limits,
    stays,
    undelivered,
)
from pymw_server.embedded.records.app_versions import AppVersion
from pymw_server.embedded.records.stays import Carrier, HeldJob
from pymw_server.embedded.scheduling import reports, splitting, volunteer_memory
from pymw_server.embedded.scheduling.request import (
    STDERR_LENGTH,
    ReportedResult,
    SchedulerRequest,
    UploadedFile,
)
from pymw_server.embedded.scheduling.scheduler import Scheduler
from pymw_server.embedded.scheduling.volunteer_memory import VolunteerMemory
from pymw_server.embedded.scheduling.work_choice import Fit, MakeWay, StayingWorker
from pymw_server.embedded.stays import client_files, client_queue, fitting, guests, heartbeats
from pymw_server.embedded.stays.client_files import ClientFiles
from pymw_server.embedded.stays.silence import Silence
from pymw_server.embedded.validation import transitions
from pymw_server.embedded.validation.transitions import Role
from pymw_server.protocol.waiting_causes import Stage

MAX_STAYS = 2000  # each has a connection, and clients need the others
_FULL_SECONDS = 5.0  # for which that many are not counted again: it would cost more than all else in an ask
_MAX_RETURNS = 3  # of a guest, after which it goes through a client, where its failures count
_MANY_PROCESSORS = 16  # from which one heartbeat in a second looks at a computer's jobs, and not each one
_TOO_LARGE = -131  # the exit status with which a client fails a job whose output is too large
_MAX_TRANSFER = 2.0  # seconds besides a guest's run time that count as its processor's

_RETURNS = f"""
SELECT count(*) FROM workunit JOIN result ON result.workunit = workunit.id
WHERE workunit.name = ? AND result.stay != '' AND result.role = '{Role.MOVED.value}'
    AND result.delivered_work IS NULL"""
_OTHERS_CONNECTED = """
SELECT count(*), total(address = ?) FROM stay
WHERE address != '' AND ended IS NULL AND heard > ? AND name != ?"""
_IS_REPORTED = "SELECT 1 FROM result WHERE id = ? AND received IS NOT NULL"
_ACTIVE_TIME = "SELECT active_time FROM host WHERE id = ?"
_IN_PROGRESS = f"state = {State.IN_PROGRESS:d}"
_START = f"""
UPDATE result SET stage = '{Stage.COMPUTING.value}', started = coalesce(started, ?), stalled = NULL
WHERE name = ? AND {_IN_PROGRESS}"""
# Work that a restart has undone must not be taken for pauses. A throttled guest advances, although each of
# its beats may fall into a pause.
_BEAT = f"""
UPDATE result SET worked = :worked,
    started = CASE WHEN :worked < worked THEN :now - :worked ELSE started END,
    stalled = CASE WHEN NOT :is_suspended THEN NULL WHEN :worked > worked THEN :now
        ELSE coalesce(stalled, :now) END
WHERE id = :id AND {_IN_PROGRESS}"""
_TRANSFER = f"UPDATE result SET worked = worked + ?, stalled = NULL WHERE id = ? AND {_IN_PROGRESS}"


@dataclass(frozen=True, slots=True)
class Next:
    """What a worker must do next, as in messages.Answer, and its guest if that is a job.

    A worker that waits for a job gets any step at once, except the object NOTHING.

    Attributes:
        held: The files that the guest can take from the client, so that the answer need not bring them.
        prefers_downloads: Whether the worker has missed an answer with this guest, and can download files.
    """

    action: str
    guest: HeldJob | None = None
    allowance: float | None = None
    needed: float = 0.0
    disk: float | None = None
    held: Collection[str] = ()
    delivered: int | None = None
    received: int | None = None
    pause: float | None = None
    length: float | None = None
    prefers_downloads: bool = False
    splits: bool = False

    def answer(self, job: wire.Job | None = None) -> wire.Answer:
        """Return it as a message, given its guest as one."""
        answer = wire.Answer(self.action, job)
        answer.allowance, answer.needed = self.allowance, self.needed
        answer.disk = self.disk
        answer.delivered, answer.received = self.delivered, self.received
        answer.pause, answer.length = self.pause, self.length
        answer.splits = self.splits
        return answer


NOTHING, CANCEL, LEAVE = Next(wire.NOTHING), Next(wire.CANCEL), Next(wire.LEAVE)


@dataclass(frozen=True, slots=True)
class _Worker:
    """A worker that asks: its job, and the last request of its client. An ask reads each only once.

    Attributes:
        looks_at_computer: Whether this ask also attends to the computer's other jobs.
    """

    carrier: Carrier
    request: SchedulerRequest
    looks_at_computer: bool = True


def wants_job(ask: wire.Ask) -> bool:
    """Return whether a worker could start a job now."""
    return ask.state in ("", wire.DONE, wire.DROPPED)


class Exchange:
    """Answers the workers that stay. Call its methods in a transaction."""

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._settings = scheduler.settings
        self._silence = Silence(scheduler.crowd)
        self._full_at = -math.inf  # when it has last counted MAX_STAYS workers
        self._looked_at = set[int]()  # the large computers that have had a heartbeat since `look_after`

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
        is_beat = ask.state == wire.RUNNING or (ask.state == wire.STARTED and carrier.started is not None)
        worker = self._worker(db, carrier, now, is_beat)
        if worker is None:
            return LEAVE
        carrier = worker.carrier
        if ask.memory and ask.state != wire.DONE:
            memory_kills.note_use(db, carrier.host, ask.job, ask.memory)
        if ask.state == wire.STARTED:
            self._note_start(db, worker, now)
            return self._answer_own_task(db, carrier, ask, address, now)
        if ask.state == wire.BUSY:
            if ask.stderr:
                undelivered.note_worker(db, carrier, ask.stderr, now)
            stays.change(db, carrier, heard=now)
            db.execute(_TRANSFER, (min(max(0.0, now - (carrier.heard or now)), wire.SILENCE), carrier.guest))
            return NOTHING
        if carrier.began is None and (ask.job, ask.state) != (carrier.name, wire.DONE):
            return self._leave(db, carrier, now)  # it would hide a job that still runs from the scheduler
        held = stays.held(db, carrier)
        named = held if held and held.name == ask.job else None
        memory = volunteer_memory.stated(carrier, ask, is_about_its_job=named is not None)
        remaining = self._seconds_left(carrier, ask, now)
        carrier = stays.change(db, carrier, heard=now + ask.wait, remaining=remaining, **memory)
        volunteer_memory.note_lent(db, carrier, ask)
        if named:
            self._take(db, worker, named, ask, digests, now)
        if carrier.began is None:
            carrier = stays.change(db, carrier, began=now, address=address, is_lasting=ask.is_lasting)
            if not self._may_begin(db, carrier, now):
                return self._leave(db, carrier, now)
        if not wants_job(ask):
            return self._answer_occupied(db, replace(worker, carrier=carrier), named, ask, now)
        carrier = _release_guest(db, carrier, held, ask, now)
        return self._answer_idle(db, _Worker(carrier, worker.request), ask, now)

    def next_guest(self, db: sqlite3.Connection, carrier: Carrier, ask: wire.Ask, now: float) -> Next:
        """Return the next step of a worker that has been waiting for a job since an earlier transaction."""
        worker = self._worker(db, carrier, now)
        return LEAVE if worker is None else self._answer_idle(db, worker, ask, now)

    def look_after(
        self, db: sqlite3.Connection, now: float, asking: Collection[str] = (), delay: float = 0.0
    ) -> None:
        """Deal with workers that no longer ask. Call it once a second.

        Args:
            asking: The names of the carriers whose asks the server is still working on.
            delay: The seconds by which the server is late with this call.
        """
        self._looked_at.clear()
        self._silence.look(db, now, asking, delay)

    def _worker(
        self, db: sqlite3.Connection, earlier: Carrier, now: float, is_beat: bool = False
    ) -> _Worker | None:
        """Return a carrier's worker as it is now, and account for its time; None if its stay is over."""
        carrier = stays.current(db, earlier)
        if carrier is None or carrier.ended is not None:
            return None
        request = last_requests.find(db, carrier.host)
        if request is None or not bans.is_admitted(db, carrier.host):
            self._leave(db, carrier, now)
            return None
        # A heartbeat changes no job. If each read all of them, a computer would cost its processors squared.
        if is_beat and request.computer.processors >= _MANY_PROCESSORS:
            if carrier.host in self._looked_at:
                return _Worker(carrier, request, looks_at_computer=False)
            self._looked_at.add(carrier.host)
        processor_time.advance(db, carrier.host, request, now)
        return _Worker(carrier, request)

    def _answer_idle(self, db: sqlite3.Connection, worker: _Worker, ask: wire.Ask, now: float) -> Next:
        """Return the next step of a worker that has no job."""
        carrier = worker.carrier
        files = client_files.read(db, carrier, worker.request)
        versions = self._scheduler.all_versions(db)
        own = next((version for version in versions if version.id == carrier.app_version), None)
        if carrier.guest is not None:  # an answer was lost, or this ask is an old one
            held = stays.held(db, carrier)
            if held and held.is_needed:
                step = _admit(db, worker, files, _memory(db, worker), held, carrier.memory)
                return replace(step, prefers_downloads=own is not None and own.can_download)
            guests.give_back(db, carrier, now)
        if own is None or not own.can_stay:
            return self._leave(db, carrier, now)
        if not self._takes_more(worker, ask, now) or not _clear_queue(db, worker, versions, now):
            return self._leave(db, carrier, now)
        if client_queue.has_waiting_guest(db, carrier.host, now):
            return self._leave(db, carrier, now)
        if carrier.is_ending and _has_successor(db, worker, now - client_queue.DOWNLOAD_SECONDS):
            return self._leave(db, carrier, now)
        if client_files.holds_damaged(carrier, files):
            return self._leave(db, carrier, now)
        return self._choose_guest(db, worker, files, versions, now)

    def _choose_guest(
        self,
        db: sqlite3.Connection,
        worker: _Worker,
        files: ClientFiles,
        versions: Sequence[AppVersion],
        now: float,
    ) -> Next:
        carrier, fetches = worker.carrier, self._scheduler.fetches
        host = hosts.read(db, carrier.host)  # only now, because the ask's result has changed its quota
        memory = VolunteerMemory(db, host, worker.request)
        if memory.keeps_job_waiting():
            return self._leave(db, carrier, now)
        downloading = list[str]()

        def fits(workunit: Workunit, version: AppVersion) -> Fit:
            if db.execute(_RETURNS, (workunit.name,)).fetchone()[0] >= _MAX_RETURNS:
                return Fit.NO
            if not memory.has_room_for_guest(workunit.memory_bound):
                return Fit.NO
            fit = fitting.fit(db, carrier, worker.request, files, workunit, version, fetches, now)
            if fit is Fit.SOON:
                downloading.append(workunit.name)
            if fit is Fit.NOW and not memory.is_free(carrier, workunit.memory_bound):
                memory.claim(carrier, workunit.memory_bound)
                return Fit.SOON
            return fit

        guest = self._scheduler.next_job(
            db, StayingWorker(carrier.name, fits), host, worker.request, versions, now
        )
        processor_time.note_download(db, host, next(iter(downloading), None))
        if isinstance(guest, MakeWay):
            return self._leave(db, carrier, now)
        if guest is None:
            # No job waits beside an idle worker, but the stay for which it was sent may leave first.
            patience = 0.0 if carrier.is_ending else client_queue.DOWNLOAD_SECONDS
            if _has_successor(db, worker, now - patience):
                return self._leave(db, carrier, now)
            return _carry_on(memory, carrier)
        time_limit = fitting.time_limit(guest.workunit, host.fpops)
        stays.change(db, carrier, guest=guest.id, heard=now, time_limit=time_limit)
        fetches.keep(
            host.id, guest.workunit, client_files.borrowed(carrier, worker.request, guest.workunit), now
        )
        held = HeldJob(guest.id, guest.name, guest.nonce, now, guest.workunit)
        return _admit(db, worker, files, memory, held, guest.workunit.memory_bound)

    def _note_start(self, db: sqlite3.Connection, worker: _Worker, now: float) -> None:
        carrier = worker.carrier
        if carrier.started is None and carrier.began is None:
            (active_time,) = db.execute(_ACTIVE_TIME, (carrier.host,)).fetchone()
            stays.change(db, carrier, started=now, active_time=active_time)
            db.execute(_START, (now, carrier.name))
            _clear_queue(db, worker, self._scheduler.all_versions(db), now)

    def _answer_own_task(
        self, db: sqlite3.Connection, carrier: Carrier, ask: wire.Ask, address: str, now: float
    ) -> Next:
        """Answer the heartbeat of a carrier's own task."""
        if carrier.began is not None:  # this ask is an old one
            return NOTHING
        own = stays.held(db, carrier)
        if own is None or not own.is_needed:
            return self._cancel_own_task(db, carrier, own, now)
        step = self._answer_beat(db, NOTHING, carrier, own, ask, now)
        if not _is_connected(carrier, now) and self._lack_of_connections(db, carrier, address, now):
            return replace(step, delivered=None)
        stays.change(db, carrier, heard=now, address=address)
        return step

    def _cancel_own_task(
        self, db: sqlite3.Connection, carrier: Carrier, own: HeldJob | None, now: float
    ) -> Next:
        """End a carrier's own result now, so that what its worker writes in place of a value is ignored."""
        if own is None:
            return CANCEL
        guests.fail(db, carrier, guests.aborted(own, now - (carrier.started or now)), self._settings, now)
        # That report does not count if the client has taken the result along to a new identity.
        return CANCEL if db.execute(_IS_REPORTED, (own.id,)).fetchone() else NOTHING

    def _lack_of_connections(self, db: sqlite3.Connection, carrier: Carrier, address: str, now: float) -> str:
        """Return why a worker at this address may not keep a connection; "" if it may."""
        full = f"{MAX_STAYS} workers stay already"
        if 0 <= now - self._full_at < _FULL_SECONDS and not _is_connected(carrier, now):
            return full
        values = (address, _connected_since(now), carrier.name)
        in_all, of_address = db.execute(_OTHERS_CONNECTED, values).fetchone()
        if in_all >= MAX_STAYS:
            self._full_at = now
            return full
        if of_address >= self._settings.connections_per_address // 2:
            reached_limits.note(db, "connections_per_address", now)
            return "the workers at its address have half of connections_per_address"
        return ""

    def _may_begin(self, db: sqlite3.Connection, carrier: Carrier, now: float) -> bool:
        """Return False if a stay that has just begun must end at once, because there are too many."""
        problem = self._lack_of_connections(db, carrier, carrier.address, now)
        db.execute(
            "UPDATE host SET stays = ?, stay_problem = ? WHERE id = ?", (not problem, problem, carrier.host)
        )
        return not problem

    def _answer_occupied(
        self, db: sqlite3.Connection, worker: _Worker, guest: HeldJob | None, ask: wire.Ask, now: float
    ) -> Next:
        """Answer a worker that runs a job or is suspended. `guest` is that job, if it is the stay's."""
        carrier = worker.carrier
        if not ask.job:
            may_go_on = carrier.guest is not None or self._takes_more(worker, ask, now)
            if not may_go_on:
                return self._leave(db, carrier, now)
            return _carry_on(_memory(db, worker), carrier)
        if guest is None or not guest.is_needed:
            return CANCEL
        worked = min(ask.elapsed, now - guest.sent) if ask.is_lasting else now - guest.sent
        if worked > carrier.time_limit:
            guests.fail(db, carrier, guests.too_long(guest, worked), self._settings, now)
            return CANCEL
        is_suspended = ask.state == wire.SUSPENDED
        db.execute(
            _BEAT, {"id": guest.id, "worked": max(0.0, worked), "is_suspended": is_suspended, "now": now}
        )
        if not is_suspended:
            attendance.note_computing(db, carrier.host)
            if worker.looks_at_computer:
                _clear_queue(db, worker, self._scheduler.all_versions(db), now)
        if not ask.kept:  # it has nothing to give up, and heartbeats are most of all asks
            return self._answer_beat(db, NOTHING, carrier, guest, ask, now)
        return self._answer_beat(db, _carry_on(_memory(db, worker), carrier), carrier, guest, ask, now)

    def _takes_more(self, worker: _Worker, ask: wire.Ask, now: float) -> bool:
        return self._seconds_left(worker.carrier, ask, now) > 0 and not worker.request.no_new_tasks

    def _seconds_left(self, carrier: Carrier, ask: wire.Ask, now: float) -> float:
        """Return for how long both a worker and the project's settings allow further guests."""
        stayed = now - (carrier.began or now)
        return min(float(ask.left), self._settings.stay_seconds - stayed)

    def _leave(self, db: sqlite3.Connection, carrier: Carrier, now: float) -> Next:
        guests.give_back(db, carrier, now)
        stays.change(db, carrier, ended=now)
        return LEAVE

    def _take(
        self,
        db: sqlite3.Connection,
        worker: _Worker,
        job: HeldJob,
        ask: wire.Ask,
        digests: Mapping[str, Digest],
        now: float,
    ) -> None:
        """Record the message and the end of the job that a worker holds, as if its client reported them."""
        host = worker.carrier.host
        if ask.message:
            messages.take(db, host, [(ask.job, task_messages.read(ask.message.decode("latin-1")))], now)
        if ask.state == wire.DONE:
            elapsed = ask.elapsed
            if worker.carrier.guest is not None:  # as for a client's job, it includes the time of transfers
                elapsed = max(elapsed, min(now - job.sent, elapsed + _MAX_TRANSFER))
            request = replace(worker.request, reports=[_report(job, ask, elapsed, digests)])
            reports.take(db, request, host, digests, now, self._settings)

    def _answer_beat(
        self, db: sqlite3.Connection, step: Next, carrier: Carrier, job: HeldJob, ask: wire.Ask, now: float
    ) -> Next:
        """Take the finished calls in a job's heartbeat; return the step with the receipt and the times."""
        received = parts.take(db, job.id, job.workunit, ask.piece, now) if ask.piece else None
        began = job.sent if carrier.is_staying else carrier.started or now
        least = self._scheduler.crowd.least_beat(db, now)
        pause = heartbeats.pause(db, carrier, now - began, least, now)
        length = heartbeats.length(db, carrier, job.workunit)
        return replace(
            step,
            delivered=job.delivered,
            received=received,
            pause=pause,
            length=length,
            splits=splitting.is_marked(job.workunit),
        )


def _is_connected(carrier: Carrier, now: float) -> bool:
    return bool(carrier.address) and (carrier.heard or 0.0) > _connected_since(now)


def _connected_since(now: float) -> float:
    """Return the time after which every worker has asked that still keeps a connection."""
    return now - stays.CONTACT


def _memory(db: sqlite3.Connection, worker: _Worker) -> VolunteerMemory:
    return VolunteerMemory(db, hosts.read(db, worker.carrier.host), worker.request)


def _clear_queue(db: sqlite3.Connection, worker: _Worker, versions: Sequence[AppVersion], now: float) -> bool:
    return client_queue.clear(db, worker.carrier.host, worker.request.computer.processors, versions, now)


def _has_successor(db: sqlite3.Connection, worker: _Worker, sent_by: float) -> bool:
    return client_queue.has_successor(db, worker.carrier.host, worker.request.computer.processors, sent_by)


def _admit(
    db: sqlite3.Connection,
    worker: _Worker,
    files: ClientFiles,
    memory: VolunteerMemory,
    guest: HeldJob,
    need: float,
) -> Next:
    """Return the step with a guest that needs this much memory, and with what its worker may keep."""
    disk = fitting.disk_to_keep(db, worker.carrier, worker.request.computer, guest.workunit)
    return Next(wire.JOB, guest, memory.admit(worker.carrier, need), need, disk, files.held)


def _carry_on(memory: VolunteerMemory, carrier: Carrier) -> Next:
    """Return the step of a worker that gets no new job, and may have to keep less."""
    allowance = memory.reduced_allowance(carrier)
    return NOTHING if allowance is None else Next(wire.NOTHING, allowance=allowance)


def _release_guest(
    db: sqlite3.Connection, carrier: Carrier, held: HeldJob | None, ask: wire.Ask, now: float
) -> Carrier:
    """Part a worker that wants a job from its guest, unless it has only missed the answer that brought it.

    Returns its carrier after that.
    """
    is_sign_off = ask.left <= 0
    is_named = held is not None and held.name == ask.job
    if carrier.guest is None or (held and not is_named and not is_sign_off):
        return carrier
    if not (is_named and ask.state == wire.DONE):  # otherwise its report has just ended it
        transitions.take_back(db, carrier.guest, now)
    is_unfinished = held is not None and held.is_in_progress and ask.state != wire.DONE
    return stays.change(db, carrier, guest=None, was_interrupted=is_unfinished and is_sign_off)


def _report(job: HeldJob, ask: wire.Ask, elapsed: float, digests: Mapping[str, Digest]) -> ReportedResult:
    # An output that is too large is not stored. That is the task's fault, as a client would report.
    is_whole = all(
        output.optional or jobs.output_name(job.name, job.nonce, position) in digests
        for position, output in enumerate(job.workunit.outputs)
    )
    return ReportedResult(
        name=ask.job,
        exit_status=ask.status or (0 if is_whole else _TOO_LARGE),
        state=reports.FILES_UPLOADED,
        cpu=ask.cpu,
        elapsed=elapsed,
        stderr=ask.stderr[-STDERR_LENGTH:],
        files={name: UploadedFile(each.nbytes, each.md5, refused=False) for name, each in digests.items()},
    )
