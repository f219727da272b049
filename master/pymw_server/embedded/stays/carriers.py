"""The side of stays that a client sees: invites its jobs, and keeps the scheduler from disturbing them."""

from __future__ import annotations

import json
import re
import secrets
import sqlite3
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import NamedTuple

from pymw.boinc.protocol.exit_statuses import ABORTED_BY_PROJECT
from pymw.boinc.protocol.jobs import Input, Output, Workunit
from pymw.boinc.protocol.markup import block, element
from pymw.boinc.protocol.statuses import State
from pymw_platforms import BROWSER
from pymw_worker.boinc.exit_codes import true_status
from pymw_worker.stay import messages, project_url

from pymw_server.embedded.records import attendance, stays
from pymw_server.embedded.records.attendance import Attendance
from pymw_server.embedded.records.hosts import Host
from pymw_server.embedded.records.stays import Carrier
from pymw_server.embedded.scheduling.crowd import Crowd
from pymw_server.embedded.scheduling.replies import named
from pymw_server.embedded.scheduling.request import IDENTITY_PREFIX, ReportedResult, SchedulerRequest
from pymw_server.embedded.scheduling.volunteer_memory import VolunteerMemory
from pymw_server.embedded.scheduling.work_choice import Assignment
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.stays import client_queue, fitting, guest_inputs, guests

_RETRY_SECONDS = 60.0  # between two invitations for a computer whose workers have not asked
_ENDING_SECONDS = 60.0  # that a client may take to notice that a worker has ended
# A client puts a job whose deadline is near before its other projects. So that of a stay is kept far away.
_NEAREST_DEADLINE, _NEW_DEADLINE = 12 * 3600.0, 7 * 86_400.0  # seconds from now
# A worker that cannot reach the project says so. Only browsers leave without a word.
_NO_REASON = "its workers give no reason"
_REASON = re.compile(f"{messages.NO_STAY}([ -~]{{1,200}})")
_COUNT_WORK = f"UPDATE result SET worked = worked + ? WHERE id = ? AND state = {State.IN_PROGRESS:d}"


class CarrierUpdate(NamedTuple):
    """The effects of the carriers in a client's request.

    Attributes:
        request: As the scheduler must see it.
        elements: For the reply.
        staying_cores: The processors on which the client's workers stay.
    """

    request: SchedulerRequest
    elements: str = ""
    staying_cores: int = 0


class Carriers:
    """The invited jobs of all computers. Call its methods in a transaction.

    Args:
        forget: Removes an uploaded file, if it exists.
    """

    def __init__(
        self,
        settings: Settings,
        crowd: Crowd,
        forget: Callable[[str], None],
    ) -> None:
        self._settings = settings
        self._crowd = crowd
        self._forget = forget

    def any_on(self, db: sqlite3.Connection, host: Host) -> bool:
        """Return whether a client still has an invited job, which `note` may hide."""
        return db.execute("SELECT 1 FROM stay WHERE host = ? LIMIT 1", (host.id,)).fetchone() is not None

    def note(
        self, db: sqlite3.Connection, request: SchedulerRequest, host: Host, attended: Attendance, now: float
    ) -> CarrierUpdate:
        """Take what a client's request says about its carriers, after its reports were taken.

        A job that stays is over for the scheduler, which would abort it. And a client starts no other job on
        that processor, so a computer whose jobs stay gets work only for its free processors.
        """
        carriers = stays.where(db, "host = ?", host.id)
        _note_whether_it_stays(db, host, request.reports, carriers)
        carriers = self._without_gone(db, request, carriers, now)
        staying_cores = sum(each.workunit.cores for each in carriers if each.is_staying)
        if request.others is None:
            return CarrierUpdate(request, staying_cores=staying_cores)
        elements = "".join(self._attend(db, each, request, attended, now) for each in carriers)
        others = request.others - {each.name for each in carriers if _is_hidden(each, now)}
        request = replace(request, others=others)
        if staying_cores or self._needs_no_queue(db, request, host, now):
            # A client that stops a worker is usually suspended, which its clocks show only later.
            occupying = others | {each.name for each in carriers if each.was_interrupted}
            cores = {each.name: each.workunit.cores for each in carriers}
            busy = staying_cores + sum(cores.get(name, 1) for name in occupying)
            if not request.others_have_work:  # otherwise another project fills the gap between two stays
                busy -= sum(cores[each.name] for each in carriers if client_queue.needs_successor(each, now))
            request = replace(request, free_processors=max(0, request.computer.processors - busy))
        return CarrierUpdate(request, elements, staying_cores)

    def note_aborted(self, db: sqlite3.Connection, host: Host, names: Sequence[str]) -> None:
        """Withdraw the invitations of jobs that a client is told to abort: a guest would end with them."""
        if names:
            these = "name IN (SELECT value FROM json_each(?))"
            db.execute(
                f"DELETE FROM stay WHERE {these} AND host = ? AND began IS NULL", (json.dumps(names), host.id)
            )

    def memory_check(
        self, db: sqlite3.Connection, request: SchedulerRequest, host: Host
    ) -> Callable[[Sequence[Workunit]], bool]:
        """Return a function that says whether a client has memory for the last of its new jobs, too."""
        if not self._settings.stay_seconds or _of_host(db, host)["stays"] == 0:
            return lambda workunits: True
        memory = VolunteerMemory(db, host, request)

        def has_memory(workunits: Sequence[Workunit]) -> bool:
            if not fitting.may_carry(workunits[-1], host.fpops):
                return True
            needs = [each.memory_bound for each in workunits if fitting.may_carry(each, host.fpops)]
            return memory.has_room_for_carriers(needs)

        return has_memory

    def invite(
        self,
        db: sqlite3.Connection,
        assigned: Sequence[Assignment],
        request: SchedulerRequest,
        host: Host,
        now: float,
    ) -> list[Assignment]:
        """Return a client's new jobs, with invitations and room for guests in those that may stay."""
        if not self._settings.stay_seconds:
            return list(assigned)
        return [self._invited(db, assignment, request, host, now) for assignment in assigned]

    def _needs_no_queue(
        self, db: sqlite3.Connection, request: SchedulerRequest, host: Host, now: float
    ) -> bool:
        """Return whether a computer's next jobs are expected to stay. A browser shows no aborted jobs."""
        if not self._settings.stay_seconds:
            return False
        known = _of_host(db, host)["stays"]
        if known is None and BROWSER not in request.platforms:
            return client_queue.would_be_taken_back(db, host, now)
        return bool(known)

    def _without_gone(
        self, db: sqlite3.Connection, request: SchedulerRequest, carriers: Sequence[Carrier], now: float
    ) -> list[Carrier]:
        """Remove the carriers that a client no longer has, and return the others."""
        reported = {report.name: report for report in request.reports}
        lists_jobs = request.others is not None or not request.hostid
        present = []
        for carrier in carriers:
            if carrier.name in reported or (lists_jobs and carrier.name not in (request.others or ())):
                self._remove(db, carrier, reported.get(carrier.name), now)
            else:
                present.append(carrier)
        return present

    def _remove(
        self, db: sqlite3.Connection, carrier: Carrier, report: ReportedResult | None, now: float
    ) -> None:
        guest = stays.held(db, carrier) if carrier.is_lasting and carrier.guest is not None else None
        if guest and report and true_status(report.exit_status, report.stderr) not in (0, ABORTED_BY_PROJECT):
            # The client has stopped the guest, as for its memory, or the volunteer has.
            guests.fail(db, carrier, replace(report, name=guest.name, files={}), self._settings, now)
        guests.give_back(db, carrier, now)
        db.execute("DELETE FROM stay WHERE name = ?", (carrier.name,))
        if carrier.is_lasting:
            for file in carrier.spares.values():
                self._forget(file)

    def _attend(
        self,
        db: sqlite3.Connection,
        carrier: Carrier,
        request: SchedulerRequest,
        attended: Attendance,
        now: float,
    ) -> str:
        """Return what a client must be told about one of its carriers."""
        if carrier.began is None:
            seconds = self._own_seconds(db, carrier, request, attended)
            if seconds <= carrier.time_limit or (own := stays.held(db, carrier)) is None:
                return ""
            guests.fail(db, carrier, guests.too_long(own, seconds), self._settings, now)
            return named("result_abort", [carrier.name])
        if not carrier.is_lasting or not carrier.is_staying:
            return ""
        least_pause = self._crowd.allowed_beat(db, now)
        silence = 0.0 if carrier.guest is None else stays.overdue(db, carrier, least_pause, now)
        if silence > messages.SILENCE + self._crowd.delay(now):
            guest = stays.held(db, carrier)
            if silence > _ENDING_SECONDS and not (guest and guest.is_needed):  # its worker cannot be told
                return named("result_abort", [carrier.name])
            db.execute(_COUNT_WORK, (min(attended.computed, silence), carrier.guest))  # it still runs
        if carrier.deadline > now + _NEAREST_DEADLINE:
            return ""
        stays.change(db, carrier, deadline=now + _NEW_DEADLINE)
        # A client takes nothing but the deadline from a result that it has already (cs_scheduler.cpp).
        return block(
            "result", element("name", carrier.name), element("report_deadline", int(now + _NEW_DEADLINE))
        )

    def _own_seconds(
        self, db: sqlite3.Connection, carrier: Carrier, request: SchedulerRequest, attended: Attendance
    ) -> float:
        """Return for how long a carrier's own task has run. Time in which it may have waited does not count.

        A client's clock also runs while only this task or this project is suspended, or another project has
        the processor. Its estimate for the task then stands still, or it does not ask at all.
        """
        remaining = (request.remaining or {}).get(carrier.name)
        has_stood_still = bool(remaining) and remaining == carrier.remaining
        origin = carrier.active_time
        if has_stood_still or attended.seconds > attendance.patience(attended.period):
            origin += attended.computed
        if (origin, remaining) != (carrier.active_time, carrier.remaining):
            stays.change(db, carrier, active_time=origin, remaining=remaining)
        return request.clocks.active_time - origin

    def _max_download(self, assignment: Assignment, request: SchedulerRequest) -> float:
        """Return the bytes that a job's worker could download for a guest like that job."""
        if not assignment.version.can_download:
            return 0.0
        workunit = assignment.workunit
        return fitting.lent_for_downloads(request.computer, workunit, workunit.disk_bound)

    def _invited(
        self,
        db: sqlite3.Connection,
        assignment: Assignment,
        request: SchedulerRequest,
        host: Host,
        now: float,
    ) -> Assignment:
        if not assignment.version.can_stay or not fitting.may_carry(assignment.workunit, host.fpops):
            return assignment
        download_bytes = guest_inputs.own_download_bytes(db, assignment.workunit.inputs)
        if download_bytes > self._max_download(assignment, request):
            return assignment  # each further job of its map would end a stay; a client's queue is faster
        known = _of_host(db, host)
        has_just_failed = known["stays"] == 0 and 0 <= now - known["invited"] < _RETRY_SECONDS
        # A script's computer has no firewall in the way, and takes all undelivered calls along when it ends.
        needs_heartbeat = assignment.workunit.in_parts and request.computer.cpid.startswith(IDENTITY_PREFIX)
        if has_just_failed and not needs_heartbeat:
            return assignment  # each worker behind a firewall would lose seconds
        db.execute("UPDATE host SET invited = ? WHERE id = ?", (now, host.id))
        workunit = fitting.with_room(assignment.workunit, request.computer, download_bytes)
        secret = secrets.token_hex(16)
        carrier = Carrier(
            name=assignment.name,
            nonce=assignment.nonce,
            app_version=assignment.version.id,
            host=host.id,
            job=workunit.text(),
            deadline=assignment.deadline,
            time_limit=fitting.time_limit(assignment.workunit, host.fpops),
            active_time=request.clocks.active_time,
            memory=assignment.workunit.memory_bound,
        )
        stays.add(db, carrier, secret)
        # They name a file that the job has anyway, so that nothing is downloaded.
        marks = [messages.invitation(secret)]
        if assignment.version.platform != BROWSER:
            marks += filter(None, [project_url.logical_name(self._settings.url)])
            workunit = replace(workunit, outputs=(*workunit.outputs, *_spares(workunit)))
        inputs = (*workunit.inputs, *(Input(workunit.inputs[0].file, mark) for mark in marks))
        return replace(assignment, workunit=replace(workunit, inputs=inputs))


def _spares(workunit: Workunit) -> list[Output]:
    """Return a carrier's spare outputs. No guest can write a file that is larger than its disk bound."""
    sizes = dict.fromkeys(messages.SPARES, int(workunit.disk_bound)) | {messages.SPARE: messages.MOST_BYTES}
    return [Output(name, validated=False, optional=True, max_nbytes=size) for name, size in sizes.items()]


def _is_hidden(carrier: Carrier, now: float) -> bool:
    return carrier.began is not None and (carrier.ended is None or now < carrier.ended + _ENDING_SECONDS)


def _of_host(db: sqlite3.Connection, host: Host) -> sqlite3.Row:
    row: sqlite3.Row = db.execute("SELECT stays, invited FROM host WHERE id = ?", (host.id,)).fetchone()
    return row


def _note_whether_it_stays(
    db: sqlite3.Connection, host: Host, reports: Sequence[ReportedResult], carriers: Sequence[Carrier]
) -> None:
    """Learn from the jobs that have succeeded without a stay whether a computer's workers can stay."""
    by_name = {carrier.name: carrier for carrier in carriers}
    for report in reports:
        carrier = by_name.get(report.name)
        if true_status(report.exit_status, report.stderr) or (carrier and carrier.began is not None):
            continue
        stated = _REASON.search(report.stderr)
        # Browsers leave large outputs to the client, on any computer.
        is_small = sum(file.nbytes for file in report.files.values()) <= messages.MOST_INLINE
        if carrier and carrier.started is None and (stated or is_small):
            reason = stated[1] if stated else _NO_REASON
            db.execute("UPDATE host SET stays = 0, stay_problem = ? WHERE id = ?", (reason, host.id))
        else:
            db.execute("UPDATE host SET stays = NULL WHERE id = ? AND stays", (host.id,))
