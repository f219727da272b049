"""The scheduler: answers a client's request, in one transaction unless it has many reports.

    server     http/        reads the request (request.py), and hashes the uploads that it reports
                 │
               Scheduler    in the server's writer, one request at a time:
                 │          takes reports (reports.py) ─► settles their workunits (validation/)
                 │          chooses work (work_choice.py), sets the pause (pauses.py), replies (replies.py)
                 │          which also moves and copies late tasks (last_tasks.py, forecast.py)
              database ◄─── programs and `pymw project`, in other processes, submit and cancel jobs

Only the database is shared. What a Scheduler keeps in memory (positions in the queue, app versions,
the forecast) is a hint that a restart or a rollback may drop. Each request may come
twice, late, or after its reply was lost. So the scheduler compares the tasks that a client has with those
that it was given: missing ones are sent again, useless ones are aborted.

What must never happen:

* A reply leaves before its transaction is committed: the client would delete results that we then lose.
* A computer gets two results of one workunit: it could confirm its own error.
* Two threads use one Scheduler, or it waits for the network: every other client would wait, too.
* We take a client's turns from its other projects (pauses.py).
"""

from __future__ import annotations

import json
import logging
import sqlite3
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.markup import block, element, escape
from pymw.boinc.protocol.statuses import ErrorMask, Outcome, State
from pymw.system.recent import Recent
from pymw_packager import releases
from pymw_platforms import BROWSER

from pymw_server.embedded import signing_key
from pymw_server.embedded.http.uploads import Digest
from pymw_server.embedded.on_demand import Awaited, nothing_awaited
from pymw_server.embedded.records import (
    accounts,
    app_versions,
    attendance,
    bans,
    gzipped_files,
    hosts,
    last_requests,
    load_pauses,
    messages,
    problems,
    processor_time,
    programs,
    reached_limits,
    stages,
    tallies,
)
from pymw_server.embedded.records.accounts import Account
from pymw_server.embedded.records.app_versions import AppVersion
from pymw_server.embedded.records.attendance import Attendance
from pymw_server.embedded.records.hosts import Host, TooManyHosts
from pymw_server.embedded.records.input_files import Staged
from pymw_server.embedded.records.parts import begin_attempt
from pymw_server.embedded.scheduling import (
    installation,
    job_log,
    key_delivery,
    learning,
    overtaken,
    pauses,
    replies,
    reports,
    volunteer_disk,
)
from pymw_server.embedded.scheduling.cards import Cards
from pymw_server.embedded.scheduling.crowd import Crowd
from pymw_server.embedded.scheduling.last_tasks import SpeculationCache
from pymw_server.embedded.scheduling.learning import Estimates
from pymw_server.embedded.scheduling.processors import UsedProcessors
from pymw_server.embedded.scheduling.quiet import QuietClients
from pymw_server.embedded.scheduling.replies import ProjectUrls, message, named
from pymw_server.embedded.scheduling.request import SchedulerRequest
from pymw_server.embedded.scheduling.standings import Standings
from pymw_server.embedded.scheduling.volunteer_disk import VolunteerDisk
from pymw_server.embedded.scheduling.work_choice import (
    Assignment,
    MakeWay,
    ResultQueue,
    StayingWorker,
    Work,
    WorkRequest,
)
from pymw_server.embedded.scheduling.workload import (
    Share,
    Task,
    Workload,
    share_of,
    until_next_request,
    width,
)
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.stays.carriers import Carriers
from pymw_server.embedded.stays.client_files import Fetches
from pymw_server.embedded.validation import transitions

log = logging.getLogger("pymw.server")

REFUSED_SECONDS = 3600  # until a client with a wrong key asks again by itself
# Nothing can call a client back, so this is how long it stays away after a ban is lifted.
BANNED_SECONDS = pauses.SHARED
_LEFT_SECONDS = 86_400
NO_APPLICATION_SECONDS = 600  # until a client asks again whose platform has no application
_UNKNOWN_KEY = (
    "Computers send requests with an unknown account key, most recently from {address}. If their "
    "accounts were removed, or are newer than a restored backup, their volunteers must remove the project "
    "and add it again."
)
_BUILDING = (
    "The project is building its application for computers of type {platform}; tasks follow after that"
)
_BUILD_FAILED = (
    "The project could not build its application for computers of type {platform}, and tries again"
)
_NEW_SCRIPT = "make a new script with the command `join-script`"
_MOST_JOINED = 100_000  # computers; each start of a join script is a new one
_MAX_TASKS = 5000  # of a client, that are looked up in a request
# Seconds that a task costs besides its run time: for a worker that stays, for a client, and for a client
# whose processors are all busy with other projects.
_WORKER_LATENCY, _CLIENT_LATENCY, _BUSY_LATENCY = 0.5, 10.0, 600.0

# Also those that another computer has: see reports.take.
_HELD = f"""
SELECT result.name, result.state, result.outcome, workunit.error_mask, workunit.canonical
FROM json_each(?) CROSS JOIN result ON result.name = value JOIN workunit ON workunit.id = result.workunit
WHERE result.host = ? OR (result.account = ? AND result.state = {State.IN_PROGRESS:d})"""
_STAGED = "SELECT name, nbytes, md5 FROM input_file WHERE name IN (SELECT value FROM json_each(?))"
_REMOVED = """
SELECT value FROM json_each(?) WHERE NOT EXISTS (SELECT 1 FROM input_file WHERE name = value)"""
_IN_PROGRESS = f"""
SELECT result.id, result.name, result.nonce, result.workunit, result.deadline, result.card, result.stay,
    result.program, workunit.job, workunit.release, workunit.error_mask, workunit.canonical
FROM result JOIN workunit ON workunit.id = result.workunit
WHERE result.host = ? AND result.state = {State.IN_PROGRESS:d}"""


class Scheduler:
    """Answers clients. One thread at a time may use it."""

    def __init__(
        self,
        settings: Settings,
        code_sign_key: str,
        secret: bytes,
        forget: Callable[[str], None],
        browsers: bool = True,
        awaited: Awaited = nothing_awaited,
    ) -> None:
        """Create a scheduler.

        Args:
            settings: of the project.
            code_sign_key: text of the public key, unless the database has a replacement.
            secret: certifies uploads; set the attribute to replace it.
            forget: removes an uploaded file, if it exists.
            browsers: whether they get tasks.
            awaited: has a client's best app version built, if the project lacks it (on_demand.py).
        """
        self._awaited = awaited
        self._joined = Recent[int, bool](_MOST_JOINED)  # the computers that have asked since the start
        self._browsers = browsers
        self.settings = settings
        self._first_key = code_sign_key.strip()
        self.secret = secret
        self._forget = forget
        self._urls = ProjectUrls(settings.url, settings.files_url)
        self._queue = ResultQueue(settings.one_result_per_account)
        self.crowd = Crowd(settings.next_rpc_delay)
        self._quiet = QuietClients(settings)
        self._speculations = SpeculationCache(settings, self.crowd)
        self._carriers = Carriers(settings, self.crowd, forget)
        self._processors = UsedProcessors()
        self.fetches = Fetches()
        self.standings = Standings(self._speculations, self.crowd)
        self._versions: Sequence[AppVersion] = ()
        self._loaded = (0, "")  # the id of the newest of them, and the key that has signed them
        self._last_work = 0.0  # unix time at which the project last had unfinished results

    def start_again(self) -> None:
        """Forget the positions in the queue and the forecast, because a transaction was rolled back."""
        self._queue = ResultQueue(self.settings.one_result_per_account)
        self._speculations.forget()

    def answer(
        self,
        db: sqlite3.Connection,
        request: SchedulerRequest,
        digests: Mapping[str, Digest],
        address: str,
        now: float,
    ) -> str:
        """Return the reply to a request, given reports.digests of its reports. Call it in a transaction."""
        if self.standings.has_left(db, request.computer.cpid):
            return self.refusal("This computer has left the project", _LEFT_SECONDS)
        standing = self.standings.of(request.computer.cpid)
        standing.refusal, standing.note, standing.is_building = "", "", False
        account = accounts.authenticate(db, request.authenticator)
        if account is None:
            log.warning("%s sent an unknown account key", address)
            problems.put_notice(db, "account", _UNKNOWN_KEY.format(address=address), now)
            standing.refusal = f"The project does not know this script's key: {_NEW_SCRIPT}"
            return self.refusal("Invalid or missing account key: please remove this project and add it again")
        most_new = 0 if account.is_replaced else self.settings.daily_new_computers
        try:
            host = hosts.identify(db, request, account.id, address, now, most_new)
        except TooManyHosts:
            if account.is_replaced:
                log.warning("%s tries to attach a computer with a key that was replaced", address)
                standing.refusal = f"The volunteers' key has been replaced: {_NEW_SCRIPT}"
                return self.refusal("This account key has been replaced: attach with the project's new one")
            log.warning("account %d exceeds daily_new_computers of pymw_project.toml", account.id)
            reached_limits.note(db, "daily_new_computers", now)
            standing.refusal = "Too many computers have joined today: raise the setting daily_new_computers"
            return self.refusal("This account has attached too many computers today: try again tomorrow")
        if ban := bans.refusal(db, host.id):
            return self.refusal(ban, BANNED_SECONDS)
        self._log_arrival(request, host)
        host = self.standings.with_allocation(db, request.computer.cpid, host)
        try:
            return self._answer(db, request, account, host, digests, now)
        except BaseException:
            self._queue.start_again(host.id)
            raise

    def take_reports(
        self,
        db: sqlite3.Connection,
        request: SchedulerRequest,
        digests: Mapping[str, Digest],
        address: str,
        now: float,
    ) -> bool:
        """Take reports before their request is answered, so that one with many does not keep others waiting.

        Returns False if the computer is not known: then `answer` takes them. Call it in a transaction.
        """
        account = accounts.authenticate(db, request.authenticator)
        if account is None or not hosts.knows_itself(db, request, account.id, address):
            return False
        if not bans.is_admitted(db, request.hostid) or self.standings.has_left(db, request.computer.cpid):
            return False
        processor_time.advance(db, request.hostid, request, now)
        reports.take(db, request, request.hostid, digests, now, self.settings)
        return True

    def next_job(
        self,
        db: sqlite3.Connection,
        worker: StayingWorker,
        host: Host,
        request: SchedulerRequest,
        versions: Sequence[AppVersion],
        now: float,
    ) -> Assignment | MakeWay | None:
        """Return the job for one idle processor, whose worker asks itself. Call it in a transaction.

        Other computers' tasks become late as time passes, so call it again while the worker waits.

        Args:
            host, request, versions: its computer, its client's last request, and `all_versions`, as this
                transaction has read them.
        """
        self._speculations.note_request(now)  # its client may be in a long pause
        if not (hosts.allowance(host, self.settings, now) and hosts.left_today(host, self.settings, now)):
            return None
        if host.is_paused:
            attendance.note_computing(db, host.id)
        wanted = WorkRequest(
            request=request,
            host=host,
            versions=app_versions.for_computer(versions, request.platforms),
            limit=1,
            workload=Workload(request.computer.processors, on_fraction=request.computer.on_fraction),
            share=Share(tasks=1, soon=0),
            estimates=Estimates(db, host),
            speculation=self._speculations.get(db, now),
            latency=_WORKER_LATENCY,
            receiver=worker,
        )
        work = self._take(db, wanted, now)
        return MakeWay() if work.is_reserved else next(iter(work.assignments), None)

    def refusal(self, text: str, seconds: float = REFUSED_SECONDS) -> str:
        """Return the reply to a client that gets nothing for `seconds`."""
        # Without next_rpc_delay, it asks only when its own back-off ends, which grows to a day.
        delays = [element(tag, f"{seconds:.0f}") for tag in ("request_delay", "next_rpc_delay")]
        return block("scheduler_reply", self._head(), message(text, "notice"), *delays)

    def _log_arrival(self, request: SchedulerRequest, host: Host) -> None:
        if self._joined.get(host.id):
            return
        self._joined.put(host.id, True)
        name = request.computer.domain_name or "without a name"
        processors = request.computer.processors
        lent = f"{processors} processor{'s' * (processors != 1)}"
        log.info("computer %d has joined: %s, %s, %s", host.id, name, _platform(request), lent)

    def _head(self) -> str:
        name = element("project_name", escape(self.settings.name))
        return element("scheduler_version", replies.VERSION) + "<dont_use_dcf/>\n" + name

    def _answer(
        self,
        db: sqlite3.Connection,
        request: SchedulerRequest,
        account: Account,
        host: Host,
        digests: Mapping[str, Digest],
        now: float,
    ) -> str:
        pause = self._shortest_pause(db, request, now)
        parts = []
        if pause.minimum:  # the last one counts, so a longer one may follow
            parts.append(element("request_delay", f"{pause.minimum:g}"))
        if request.remaining is None:  # see stages.py
            parts.append("<send_full_workload/>\n")
        parts.append(_client_identity(account, host))
        load_pauses.note(db, host.id, request, now)
        attended = attendance.note(db, host.id, request, now)
        self._speculations.note_request(now)
        request = self._processors.note(db, host.id, request, attended, now)
        processor_time.advance(db, host.id, request, now, attended.computed)
        last_requests.keep(db, host.id, request)
        if attended.is_paused:  # it asks for work even so, which would only wait there
            request = replace(request, wants_work=False)
        hosts.keep_tasks(db, request, host)
        messages.take(db, host.id, request.messages, now)
        reports.take(db, request, host.id, digests, now, self.settings)
        # Unknown and late ones too: a client reports a task until it is acknowledged.
        parts.append(named("result_ack", [report.name for report in request.reports]))
        parts.append(installation.reply(db, host.id, now))
        if request.trickles:
            parts.append("<message_ack/>\n")
        key = key_delivery.deliver(db, request, host.id, self._key(db), self._urls, now)
        parts.append(key.elements)
        if key.is_stranded:
            refusal = f"The project's code signing key has changed: {_NEW_SCRIPT}"
            self.standings.of(request.computer.cpid).refusal = refusal
        request, about_carriers, staying_cores = self._carriers.note(db, request, host, attended, now)
        parts += [about_carriers, self._aborts(db, request, host), _unused_files(db, host, request.files)]
        if key.is_current:
            parts.append(self._work(db, request, host, pause.minimum, now))
        parts.append(job_log.exchange(db, host.id, request, attended.seconds, now))
        stages.note(db, host.id, _as_client(request, attended, staying_cores), now)
        period = max(pause.maximum, self._longer_pause(db, request, host, attended, now))
        attendance.note_period(db, host.id, period)
        return block("scheduler_reply", self._head(), element("next_rpc_delay", f"{period:g}"), *parts)

    def _aborts(self, db: sqlite3.Connection, request: SchedulerRequest, host: Host) -> str:
        """Return the elements that abort the client's tasks which are no longer needed."""
        useless, unneeded = _useless_tasks(db, request, host)
        self._carriers.note_aborted(db, host, useless)
        return named("result_abort", useless) + named("result_abort_if_not_started", unneeded)

    def _shortest_pause(self, db: sqlite3.Connection, request: SchedulerRequest, now: float) -> pauses.Pause:
        tally = tallies.tally(db)
        if tally.unsent or tally.in_progress or not 0 < self._last_work <= now:
            self._last_work = now
        if request.is_private:  # no other project needs a turn
            return pauses.Pause(self.settings.next_rpc_delay)
        idle_seconds, is_backup_due = now - self._last_work, pauses.is_backup_due(request)
        delay, longest = self.settings.next_rpc_delay, self.settings.max_idle_delay
        return pauses.pause(delay, request.has_other_projects, idle_seconds, is_backup_due, longest)

    def _longer_pause(
        self, db: sqlite3.Connection, request: SchedulerRequest, host: Host, attended: Attendance, now: float
    ) -> float:
        """Return the seconds for which a client could learn nothing, or must leave the server to others."""
        in_crowd = self.crowd.least_pause(db, now)
        if BROWSER in request.platforms:
            return min(in_crowd, pauses.BROWSER_IN_CROWD)
        is_fetching = bool(request.downloads) or self.fetches.is_awaited(host.id, request.files)
        return max(in_crowd, self._quiet.seconds(db, host, request, attended, is_fetching, now))

    def _work(
        self, db: sqlite3.Connection, request: SchedulerRequest, host: Host, pause: float, now: float
    ) -> str:
        """Return the reply's tasks for a client that must wait `pause` seconds before it asks again."""
        versions = app_versions.for_computer(self.all_versions(db), request.platforms)
        if (excuse := self._without_application(db, request, versions)) is not None:
            return excuse
        # A tidying task is a job of the server's own release.
        tidier = app_versions.choose(versions, "", releases.CURRENT)
        disk = VolunteerDisk(db, host.id, request, can_tidy=tidier is not None)
        assigned, log_lines = self._assign(db, request, host, versions, disk, pause, now)
        for_guests = self.fetches.take(host.id, request.files)
        disk.note_sent([*for_guests, *(assignment.workunit for assignment in assigned)], now)
        assigned = self._carriers.invite(db, assigned, request, host, now)
        # A client keeps the archives of all its jobs, so a tidying task would find nothing to remove.
        is_idle = not assigned and not self._carriers.any_on(db, host)
        if tidier and is_idle and (tidying := disk.tidying_task()):
            assigned = [Assignment(tidying.name, 0, now + tidying.delay_bound, tidying, tidier)]
        files = self._file_elements(db, host, disk, for_guests)
        return log_lines + files + self._task_elements(db, request, host, assigned)

    def _without_application(
        self, db: sqlite3.Connection, request: SchedulerRequest, versions: Sequence[AppVersion]
    ) -> str | None:
        """Return what a client is told if it has no application, or must wait for one; otherwise None."""
        python = app_versions.choose(versions)
        build = self._awaited(db, request.platforms, python.platform if python else "")
        standing = self.standings.of(request.computer.cpid)
        if build is not None and not build.problem:
            standing.note, standing.is_building = _BUILDING.format(platform=build.platform), True
            return message(standing.note)
        if versions:
            return None
        if build is not None:  # the cause is for the owner: it names paths and mirrors
            standing.note = _BUILD_FAILED.format(platform=build.platform)
            return message(standing.note)
        if not request.wants_work or not self._versions:
            return ""
        standing.refusal = f"This project has no application for computers of type {_platform(request)}"
        return message(standing.refusal, "notice") + element("request_delay", NO_APPLICATION_SECONDS)

    def _file_elements(
        self, db: sqlite3.Connection, host: Host, disk: VolunteerDisk, for_guests: Sequence[jobs.Workunit]
    ) -> str:
        """Return the elements that make a client delete files, and fetch or keep those of its guests."""
        deletions = disk.deletions()
        if deletions:  # no guest may count on them any more
            last_requests.forget_files(db, host.id, deletions)
        elements = "".join(element("delete_file_info", name) for name in deletions)
        return elements + _sticky_files(db, for_guests, deletions, self._urls)

    def _task_elements(
        self, db: sqlite3.Connection, request: SchedulerRequest, host: Host, assigned: Sequence[Assignment]
    ) -> str:
        """Return the elements that describe a client's new tasks, with their files and app versions."""
        if not assigned:
            return ""
        staged, held = _staged(db, assigned), _listed(request)
        gzipped = gzipped_files.offered(db, host.id, [each.version for each in assigned])
        return replies.work(assigned, host.fpops, staged, gzipped, self.secret, self._urls, held)

    def _daily_limit(self, db: sqlite3.Connection, host: Host, now: float) -> str:
        """Note that a computer gets no more tasks today, and return the message for it."""
        for setting in hosts.daily_limits(hosts.read(db, host.id), self.settings):
            reached_limits.note(db, setting, now)
        return "This computer has reached its daily limit of tasks"

    def _assign(
        self,
        db: sqlite3.Connection,
        request: SchedulerRequest,
        host: Host,
        versions: Sequence[AppVersion],
        disk: VolunteerDisk,
        pause: float,
        now: float,
    ) -> tuple[list[Assignment], str]:
        """Return the lost and new results that a client gets, and the reply's other elements about them."""
        rows = db.execute(_IN_PROGRESS, (host.id,)).fetchall()
        estimates = Estimates(db, host)
        resent = self._resend_lost(db, request, rows, versions, estimates, now)
        log_lines = "".join(message(f"Resent lost task {assignment.name}") for assignment in resent)
        soon = until_next_request(self.settings.next_rpc_delay, pause)
        is_contested = programs.is_contested(db, {row["program"] for row in rows}, now)
        if is_contested:
            surplus = overtaken.surplus(db, host, request.computer, versions, soon)
            log_lines += named("result_abort_if_not_started", surplus)
        if not request.wants_work:
            return resent, log_lines
        assigned, notes = list(resent), set[str]()
        after_reports = hosts.read(db, host.id)  # they have changed its quota and its streaks
        left_today = hosts.left_today(after_reports, self.settings, now)
        # Cards come first: the limits of a reply and of a day are for all tasks together.
        for cards in (*request.computer.cards, None):
            asked = cards or request
            held = _held_for(cards, rows)
            allowance = self._allowance(host, cards, now)
            limit = min(allowance - len(held), self.settings.max_results_per_rpc - len(assigned))
            if limit <= 0 or not (asked.seconds or asked.instances):
                continue
            if not (limit := min(limit, left_today)):
                notes.add(self._daily_limit(db, host, now))
                continue
            processors = cards.number if cards else request.computer.processors
            workload = _workload(request, processors, held, resent, host, estimates, now)
            share = 0.0 if is_contested else share_of(db, host, workload, self.settings.next_rpc_delay, now)
            wanted = WorkRequest(
                request=request,
                host=after_reports,
                versions=versions,
                limit=limit,
                workload=workload,
                share=Share(share, soon),
                estimates=estimates,
                speculation=self._speculations.get(db, now),
                latency=pause + _latency(request, asked.instances),
                receiver=disk,
                cards=cards,
                has_memory=self._carriers.memory_check(db, request, host),
            )
            assigned += (new := self._take(db, wanted, now).assignments)
            left_today -= len(new)
            if not new and workload.lacking:
                notes.add(workload.lacking)
        log_lines += "".join(map(message, sorted(notes)))
        return assigned, log_lines

    def _allowance(self, host: Host, cards: Cards | None, now: float) -> int:
        """Return how many tasks a computer may hold for these graphics cards; for its processors if None."""
        return hosts.allowance(replace(host, ncpus=cards.number) if cards else host, self.settings, now)

    def _take(self, db: sqlite3.Connection, wanted: WorkRequest, now: float) -> Work:
        work = self._queue.take(db, wanted, now)
        if work.assignments:
            hosts.count_sent(db, wanted.host.id, len(work.assignments), now)
        return work

    def _resend_lost(
        self,
        db: sqlite3.Connection,
        request: SchedulerRequest,
        rows: Sequence[sqlite3.Row],
        versions: Sequence[AppVersion],
        estimates: Estimates,
        now: float,
    ) -> list[Assignment]:
        """Send tasks again that the client should have: a reply was lost, or its folder is new.

        A volunteer who wants no new tasks may have removed them: then they go to others. A task for a
        graphics card waits until the client asks for work for that card, and goes to others if the card is
        gone.
        """
        lost = _lost(request, rows)[: self.settings.max_results_per_rpc]
        resent, cards = list[Assignment](), {each.type: each for each in request.computer.cards}
        for row in lost:
            over = row["error_mask"] != ErrorMask.NONE or row["canonical"] is not None
            card = cards.get(row["card"])
            lacks_card = row["card"] and not (card and card.fit(jobs.read(row["job"])))
            if over or lacks_card or request.no_new_tasks:
                transitions.give_up(db, row, Outcome.CLIENT_DETACHED, now)
                continue
            if card and not card.want_work:
                continue
            workunit = estimates.apply(jobs.read(row["job"], row["release"]))
            version = app_versions.for_workunit(versions, workunit)
            if version is None:  # it has another platform now
                continue
            # A client that was reset may have uploaded outputs, and computes others now. Uploaded files never
            # change, so the new ones get other names.
            for position in range(len(workunit.outputs)):
                self._forget(jobs.output_name(row["name"], row["nonce"], position))
            deadline, nonce = now + workunit.delay_bound, jobs.new_nonce()
            db.execute("UPDATE result SET deadline = ?, nonce = ? WHERE id = ?", (deadline, nonce, row["id"]))
            workunit = begin_attempt(db, row["id"], workunit.on(version.platform))
            resent.append(Assignment(row["name"], nonce, deadline, workunit, version, row["card"]))
        return resent

    def _key(self, db: sqlite3.Connection) -> str:
        return signing_key.replacement(db) or self._first_key

    def all_versions(self, db: sqlite3.Connection) -> Sequence[AppVersion]:
        """Return the app versions that computers may get."""
        newest = db.execute("SELECT max(id) FROM app_version").fetchone()[0] or 0
        state = (newest, self._key(db))
        if state != self._loaded:
            versions = app_versions.all_versions(db)
            self._versions = [each for each in versions if self._browsers or each.platform != BROWSER]
            self._loaded = state
            self.start_again()  # computers have skipped tasks that they had no version for
        return self._versions


def _platform(request: SchedulerRequest) -> str:
    return request.platforms[0] if request.platforms else "unknown"


def _lost(request: SchedulerRequest, in_progress: Sequence[sqlite3.Row]) -> list[sqlite3.Row]:
    """Return the results that a client lacks; none if it lists no tasks, except in its first request."""
    if request.others is None and request.hostid:
        return []
    has = _listed(request)
    return [row for row in in_progress if row["name"] not in has and not row["stay"]]


def _listed(request: SchedulerRequest) -> set[str]:
    """Return the names of the results that a client has, including those that it reports."""
    return (request.others or set()) | {report.name for report in request.reports}


def _held_for(cards: Cards | None, rows: Sequence[sqlite3.Row]) -> list[sqlite3.Row]:
    """Return the results in progress that are for these graphics cards; for the processors if None."""
    card_type = cards.type if cards else ""
    return [row for row in rows if row["card"] == card_type]


def _latency(request: SchedulerRequest, idle_instances: float) -> float:
    """Return the seconds that a client probably takes to start a new task."""
    is_occupied = request.has_other_projects and not idle_instances
    return _BUSY_LATENCY if is_occupied else _CLIENT_LATENCY


def _workload(
    request: SchedulerRequest,
    processors: int,
    rows: Sequence[sqlite3.Row],
    resent: Sequence[Assignment],
    host: Host,
    estimates: Estimates,
    now: float,
) -> Workload:
    """Return the workload of processors or cards from rows of _IN_PROGRESS; `resent` has new deadlines."""
    deadlines = {assignment.name: assignment.deadline for assignment in resent}
    needed = [row for row in rows if row["error_mask"] == ErrorMask.NONE and row["canonical"] is None]
    tasks, unknown = [], 0
    for row in needed:
        workunit = estimates.apply(jobs.read(row["job"]))
        unknown += learning.is_unknown(workunit)
        deadline = deadlines.get(row["name"], row["deadline"]) - now
        tasks.append(Task(deadline, workunit.seconds_on(host.fpops), width(workunit)))
    workload = Workload(processors, tasks, request.computer.on_fraction)
    workload.unknown = unknown
    return workload


def _as_client(request: SchedulerRequest, attended: Attendance, staying_cores: int) -> stages.Client:
    places = {cards.type: cards.number for cards in request.computer.cards}
    places[""] = request.computer.processors - staying_cores
    return stages.Client(
        places=places,
        files=set(request.files),
        downloads=request.downloads,
        has_other_projects=request.has_other_projects,
        attendance=attended,
        remaining=request.remaining,
    )


def _client_identity(account: Account, host: Host) -> str:
    """Return the elements about account and host. A known host id is left out: it would reset the client."""
    return "".join(
        [
            element("userid", account.id),
            element("user_name", escape(account.name)),
            element("user_total_credit", f"{account.credit:.6f}"),
            element("hostid", host.id) if host.assigned else "",
            element("host_total_credit", f"{host.credit:.6f}"),
        ]
    )


def _useless_tasks(
    db: sqlite3.Connection, request: SchedulerRequest, host: Host
) -> tuple[list[str], list[str]]:
    """Return the client's tasks that are not needed: those to abort, and those to abort unless started."""
    held = sorted(filter(None, request.others or ()))[:_MAX_TASKS]
    names = [name for name in held if not volunteer_disk.is_tidying(name)]
    values = (json.dumps(names), host.id, host.account)
    rows = {row["name"]: row for row in db.execute(_HELD, values)} if names else {}
    useless, unneeded = list[str](), list[str]()
    for name in names:
        row = rows.get(name)
        # A moved task is aborted outright, because clients are often wrong about which tasks have started.
        if row is None or row["error_mask"] != ErrorMask.NONE or row["outcome"] == Outcome.DIDNT_NEED:
            useless.append(name)
        elif row["canonical"] is not None or row["state"] == State.OVER:
            unneeded.append(name)
    return useless, unneeded


def _unused_files(db: sqlite3.Connection, host: Host, names: Sequence[str]) -> str:
    """Return the elements that make the client delete input files which the project has removed."""
    removed = [row["value"] for row in db.execute(_REMOVED, (json.dumps(names[:_MAX_TASKS]),))]
    if removed:  # another program may stage one of them again
        last_requests.forget_files(db, host.id, removed)
    return "".join(element("delete_file_info", name) for name in removed)


def _sticky_files(
    db: sqlite3.Connection, workunits: Sequence[jobs.Workunit], deletions: Sequence[str], urls: ProjectUrls
) -> str:
    """Return the elements that make a client fetch or keep the sticky inputs of these workunits."""
    names = {file.file for workunit in workunits for file in workunit.inputs if file.sticky} - set(deletions)
    if not names:
        return ""
    rows = db.execute(_STAGED, (json.dumps(sorted(names)),))  # the program may have removed some
    return "".join(replies.input_file(Staged(*row), True, urls) for row in rows)


def _staged(db: sqlite3.Connection, assigned: Sequence[Assignment]) -> dict[str, Staged]:
    files = dict[str, Staged]()
    for name in {file.file for assignment in assigned for file in assignment.workunit.inputs}:
        row = db.execute("SELECT nbytes, md5 FROM input_file WHERE name = ?", (name,)).fetchone()
        files[name] = Staged(name, row["nbytes"], row["md5"])
    return files
