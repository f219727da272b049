"""The web application: all URLs below the master URL."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import random
import sqlite3
import time
from collections.abc import AsyncIterator, Callable, Mapping
from dataclasses import replace
from functools import partial
from urllib.parse import parse_qsl

from pymw.boinc.protocol import markup
from pymw.boinc.protocol.markup import BadRequest, element, escape
from pymw.errors import ProjectError
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from pymw_server.embedded import signing_key
from pymw_server.embedded.bell import ServerBell
from pymw_server.embedded.http import joined, request_limits
from pymw_server.embedded.http.file_server import FileServer
from pymw_server.embedded.http.idle_clients import IdleClients
from pymw_server.embedded.http.new_versions import NewVersions
from pymw_server.embedded.http.news import News
from pymw_server.embedded.http.request_limits import Rate, RateLimiter, Refusals, address_of, busy
from pymw_server.embedded.http.rounds import SystemClock, regularly
from pymw_server.embedded.http.uploads import Digest
from pymw_server.embedded.http.writer import Writer
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.on_demand import Awaited, nothing_awaited
from pymw_server.embedded.records import (
    accounts,
    builds,
    damaged_inputs,
    database,
    functions,
    hosts,
    problems,
    processor_time,
    reached_limits,
    removal,
)
from pymw_server.embedded.records.accounts import AccountError
from pymw_server.embedded.rpc.handler import RemoteHandler
from pymw_server.embedded.scheduling import key_delivery, paces, reports, request
from pymw_server.embedded.scheduling.replies import ProjectUrls
from pymw_server.embedded.scheduling.request import SchedulerRequest
from pymw_server.embedded.scheduling.scheduler import Scheduler
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.stays.handler import StayHandler
from pymw_server.embedded.stays.problem_log import ProblemLog
from pymw_server.embedded.validation import deadlines
from pymw_server.embedded.validation.validator import Validator
from pymw_server.embedded.web.public import Pages

log = logging.getLogger("pymw.server")

TIDY_SECONDS = 2.0
PRUNE_SECONDS = 3600.0
VERSIONS_SECONDS = 3.0  # between checks for new app versions
_BUILDING_SECONDS = 0.2  # the same while the server builds one, because computers wait for it
STAYS_SECONDS = 10.0  # between checks for computers that don't stay
LIMITS_SECONDS = 2.0  # between notes of the limits that have refused addresses
_ACCOUNT = 10  # making or looking up an account counts as this many requests of an address
_GUESS = 10  # a wrong password counts as this many of those
UNREADABLE_SECONDS = 60.0  # until a client asks again whose request could not be read
WRONG_PASSWORD_SECONDS = 5.0  # until the reply to a wrong password, as at a stock project
_LARGE_REQUEST = 100_000  # bytes
_FOLDERS = 8  # searched for orphaned files in one round
_REPORTS = 20  # per transaction, because other clients have to wait for it


class Application:
    """Serves a project's clients."""

    def __init__(
        self, layout: Layout, settings: Settings, browsers: bool = True, awaited: Awaited = nothing_awaited
    ) -> None:
        """Open the project. `browsers` and `awaited` are as for Scheduler. Raises ProjectError."""
        self.settings = settings
        self._urls = ProjectUrls(settings.url)
        self._layout = layout
        self._files = FileServer(layout, settings)
        self._uploads, disk = self._files.uploads, self._files.disk
        public = signing_key.public(self._files.reader, layout).text()
        self._scheduler = Scheduler(
            settings,
            public,
            self._files.secret,
            self._uploads.forget,
            browsers,
            awaited,
        )
        self._bell = ServerBell(layout, self._look_for_news)
        news = News(self._bell.ring)
        self._writer = Writer(database.connect(layout.database), self._scheduler.start_again, news)
        self.idle_clients = IdleClients(self._files.reader, news, settings)
        self._pages = Pages(layout, settings, self._writer, browsers)
        self._remote = RemoteHandler(
            layout, settings, self._writer, self._uploads, disk, self._pages.read, news
        )
        self._validator = Validator(layout, self._writer)
        self._stays = StayHandler(layout, self._scheduler, self._writer, self._files, news, self._validator)
        self._stay_problems = ProblemLog(time.time())
        self._new_versions = NewVersions(layout)
        self._version_problem: str | None = None  # None: what an earlier server has noted
        self._is_building = True
        self._account_rate = Rate(settings.requests_per_minute / _ACCOUNT)
        self.refusals = Refusals()
        self._large_request = asyncio.Lock()
        self._clock = SystemClock(hosts.last_request(self._files.reader) or 0.0)

    def asgi(self) -> RateLimiter:
        """Return the application for a web server."""
        path = self.settings.path
        routes = [
            self._stays.route(),  # the router tries them in order, so the frequent ones come first
            *self._files.routes(),
            Route(f"{path}cgi", self._answer, methods=["POST"]),
            *joined.routes(path, self._scheduler.standings, self._writer),
            *self._pages.routes(),
            *self._remote.routes(),
            Route(f"{path}get_project_config.php", self._project_config, methods=["GET", "POST"]),
            Route(f"{path}create_account.php", self._create_account, methods=["GET", "POST"]),
            Route(f"{path}lookup_account.php", self._look_up_account, methods=["GET", "POST"]),
            Route(f"{path}am_set_info.php", self._rename_account, methods=["GET", "POST"]),
        ]
        return RateLimiter(routes, self.settings, self._lifespan, self.refusals.add)

    @contextlib.asynccontextmanager
    async def _lifespan(self, app: object) -> AsyncIterator[None]:
        await self.note(key_delivery.NOTICE, "")  # the owner may have put the right key back
        with contextlib.suppress(ProjectError, sqlite3.Error):  # as on a full disk; they expire, too
            await self._writer.run(reached_limits.forget)
        await self._forget_lost_inputs()
        loops = (
            regularly("cannot expire overdue tasks", lambda: TIDY_SECONDS, self._give_up_overdue),
            regularly("cannot add new app versions", self._versions_pause, self._add_versions),
            regularly("cannot remove expired batches", lambda: TIDY_SECONDS, self._remove_expired),
            regularly("cannot remove old batches", lambda: PRUNE_SECONDS, self._remove_batches),
            regularly("cannot remove inactive computers", lambda: PRUNE_SECONDS, self._remove_computers),
            regularly("cannot remove orphaned files", lambda: PRUNE_SECONDS, self._remove_left_files),
            regularly("cannot remove unused inputs", lambda: PRUNE_SECONDS, self._remove_unused_inputs),
            regularly("cannot check input files", lambda: TIDY_SECONDS, self._check_inputs),
            regularly("cannot check who stays", lambda: STAYS_SECONDS, self._log_stay_problems),
            regularly("cannot note the limits", lambda: LIMITS_SECONDS, self._note_refusals),
            self._validator.run(),
            self._bell.run(),
            self._stays.long_polls.run(),
        )
        tasks = [asyncio.create_task(loop) for loop in loops]
        try:
            yield
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks)
            self.close()

    async def note(self, kind: str, text: str) -> None:
        """Show the owner a problem of this kind; an empty text clears it."""
        try:
            if text:
                await self._writer.run(partial(problems.put_notice, kind=kind, text=text, now=time.time()))
            else:
                await self._writer.run(partial(problems.clear_notice, kind=kind))
        except (ProjectError, sqlite3.Error) as error:
            log.error("%s (the project's status will not show this: %s)", text, error)

    def close(self) -> None:
        """End its threads, and close the database."""
        self._validator.close()
        self._writer.close()
        self._files.close()
        self._pages.close()

    async def _look_for_news(self) -> None:
        """Let the writer find what a program has changed in the database."""
        with contextlib.suppress(ProjectError):  # the next transaction finds it, too
            await self._writer.run(lambda db: None)

    async def _give_up_overdue(self) -> None:
        if jump := self._clock.jump():
            log.warning("the system's time has jumped by %.0f seconds; all deadlines move with it", jump)
            await self._writer.run(partial(deadlines.adjust, seconds=jump))
        uptime = self._clock.steady_seconds
        work = partial(deadlines.tidy, settings=self.settings, uptime=uptime, now=self._clock.now)
        while await self._writer.run(work):
            pass

    def _versions_pause(self) -> float:
        return min(VERSIONS_SECONDS, _BUILDING_SECONDS) if self._is_building else VERSIONS_SECONDS

    async def _add_versions(self) -> None:
        was_building = self._is_building
        self._is_building = any(not build.problem for build in await self._pages.read(builds.unfinished))
        folders = await self._pages.read(self._new_versions.find)
        problem = await asyncio.to_thread(self._new_versions.add, folders) if folders else ""
        if folders or was_building:
            self.idle_clients.look_again()
        if problem != self._version_problem:
            self._version_problem = problem
            await self.note("app version", "")
            if problem:
                await self.note("app version", f"Volunteers do not get an app version: {problem}.")

    async def _log_stay_problems(self) -> None:
        await self._pages.read(partial(self._stay_problems.look, now=time.time()))

    async def _note_refusals(self) -> None:
        if refusals := self.refusals.take():
            await self._writer.run(partial(reached_limits.note_refusals, refusals=refusals, now=time.time()))

    async def _remove_expired(self) -> None:
        if self._clock.is_trusted:
            await self._remote.tidy(self._clock.now)

    async def _remove_batches(self) -> None:
        if not self._clock.is_trusted:
            return
        old = partial(removal.old_batches, settings=self.settings, now=self._clock.now)
        for batch in await self._pages.read(old):
            await self._remote.forget(batch)
            log.info("removed the batch %s, which is older than keep_batches allows", batch)

    async def _remove_computers(self) -> None:
        if not self._clock.is_trusted:
            return
        gone = partial(removal.remove_gone, settings=self.settings, now=self._clock.now)
        while removed := await self._writer.run(gone):
            log.info("removed %d inactive computers and accounts", removed)
        await self._writer.run(partial(processor_time.forget, now=self._clock.now))
        await self._writer.run(partial(functions.forget, now=self._clock.now))
        await self._writer.run(partial(paces.forget, now=self._clock.now))

    async def _remove_left_files(self) -> None:
        """Remove files that a killed server has left, in some folders each time."""
        if not self._clock.is_trusted:
            return
        for number in random.sample(range(removal.FOLDERS), _FOLDERS):
            look = partial(removal.remove_left_files, layout=self._layout, number=number, now=self._clock.now)
            if removed := await self._pages.read(look):
                log.info("removed %d orphaned files", removed)

    async def _remove_unused_inputs(self) -> None:
        if self._clock.is_trusted:
            await self._remote.drop_inputs()

    async def _forget_lost_inputs(self) -> None:
        try:
            if lost := await self._pages.read(partial(damaged_inputs.find_lost, layout=self._layout)):
                log.warning("input files are lost (%d): programs will send those that they need", len(lost))
                await self._writer.run(partial(damaged_inputs.forget_lost, layout=self._layout, lost=lost))
        except (ProjectError, sqlite3.Error, OSError) as error:  # clients then find them
            log.error("cannot look for lost input files: %s", error)

    async def _check_inputs(self) -> None:
        """Have the files replaced that clients could not download, if they are damaged here."""
        verdicts = await self._pages.read(partial(damaged_inputs.check, layout=self._layout))
        for name, is_intact in verdicts.items():
            if not is_intact:
                log.warning("the input file %s is damaged or missing: its program must send it again", name)
            settle = partial(damaged_inputs.settle, layout=self._layout, name=name, is_intact=is_intact)
            await self._writer.run(settle)

    async def _answer(self, http: Request) -> Response:
        """Answer a request to the scheduler."""
        body, is_complete = await request_limits.beginning(
            http, request_limits.SCHEDULER_BODY, request_limits.SCHEDULER_LONGEST
        )
        address = address_of(http)
        try:
            # Parsing takes memory, and a thread: large requests take turns, so they can't starve small ones.
            is_large = len(body) > _LARGE_REQUEST
            async with self._large_request if is_large else contextlib.nullcontext():
                parsed, digests = await asyncio.to_thread(self._prepare, body, is_complete)
                if not is_large and await self.idle_clients.hold(parsed) and await http.is_disconnected():
                    return busy()  # it must not get tasks
                return _xml(await self._reply(address, parsed, digests))
        except BadRequest as error:
            log.info("%s sent a request that cannot be read: %s", address, error)
            return _xml(self._scheduler.refusal(f"Error in request message: {error}", UNREADABLE_SECONDS))

    async def _reply(self, address: str, parsed: SchedulerRequest, digests: Mapping[str, Digest]) -> str:
        """Return the scheduler's reply. Many reports take several transactions, to let other clients in."""
        await self._stays.take_spares(parsed, address)
        while parsed.taken + _REPORTS < len(parsed.reports):
            until = parsed.taken + _REPORTS
            portion = replace(parsed, reports=parsed.reports[:until])
            take = partial(
                self._scheduler.take_reports,
                request=portion,
                digests=digests,
                address=address,
                now=time.time(),
            )
            if not await self._writer.run(take):
                break
            parsed = replace(parsed, taken=until)
        now = time.time()

        def answer(db: sqlite3.Connection) -> str:
            self._scheduler.secret = self._files.secret  # the owner may have replaced it
            return self._scheduler.answer(db, parsed, digests, address, now)

        reply = await self._writer.run(answer)
        if any(digest.has_agreement for digest in digests.values()):  # others are equal, or differ
            self._validator.wake()
        return reply

    def _prepare(self, body: bytes, is_complete: bool) -> tuple[SchedulerRequest, dict[str, Digest]]:
        parsed = request.read(body) if is_complete else request.read_beginning(body)
        return parsed, reports.digests(self._uploads, parsed.reports)

    async def _project_config(self, http: Request) -> Response:
        disabled = "" if self.settings.create_accounts else "<account_creation_disabled/>\n"
        config = markup.block(
            "project_config",
            element("name", escape(self.settings.name)),
            element("master_url", self._urls.url),
            element("web_rpc_url_base", self._urls.url),
            element("min_passwd_length", 6),
            element("web_stopped", 0),
            element("sched_stopped", 0),
            disabled,
        )
        return _xml(config)

    async def _create_account(self, http: Request) -> Response:
        form = await _form(http)
        if not self.settings.create_accounts:
            return _xml(accounts.error_reply(AccountError(accounts.DISABLED)))
        email, password = form.get("email_addr", ""), form.get("passwd_hash", "")
        name = _account_name(form.get("user_name", ""))
        work = partial(accounts.create, email=email, passwd_hash=password, name=name, now=time.time())
        return await self._account(http, work)

    async def _look_up_account(self, http: Request) -> Response:
        form = await _form(http)
        email, password = form.get("email_addr", ""), form.get("passwd_hash", "")
        with contextlib.suppress(ProjectError):  # the key's file may be lost
            # The BOINC Manager takes no key, and a Mac has no other way to attach.
            key = self._layout.read_key("volunteer_key")
            if key and accounts.is_password(key, email, password):
                return await self._account(http, lambda db: key)
        return await self._account(http, partial(accounts.look_up, email=email, passwd_hash=password))

    async def _rename_account(self, http: Request) -> Response:
        form = await _form(http)
        if not self._account_rate.allows(address_of(http)):
            return busy()
        key, name = form.get("account_key", ""), _account_name(form.get("name", ""))
        if not await self._writer.run(partial(accounts.rename, key=key, name=name)):
            return _xml(accounts.error_reply(AccountError(accounts.NOT_FOUND)))
        return _xml(markup.block("am_set_info_reply", "<success/>\n"))

    async def _account(self, http: Request, work: Callable[[sqlite3.Connection], str]) -> Response:
        if not self._account_rate.allows(address_of(http)):
            return busy()
        try:
            return _xml(accounts.key_reply(await self._writer.run(work)))
        except AccountError as error:
            log.info("%s: %s", address_of(http), error)
            if error.number in (accounts.BAD_PASSWORD, accounts.NOT_UNIQUE):
                self._account_rate.allows(address_of(http), _GUESS)
                await asyncio.sleep(WRONG_PASSWORD_SECONDS)
            return _xml(accounts.error_reply(error))


def _account_name(text: str) -> str:
    return markup.Fields(f"<name>{text}</name>").text("name", 60)


def _xml(text: str) -> Response:
    return Response(text.encode("utf-8"), media_type="text/xml")


async def _form(http: Request) -> dict[str, str]:
    """Return the parameters of a request, from its URL and its body."""
    pairs = list(http.query_params.multi_items())
    if http.method == "POST":
        text = (await request_limits.body(http, request_limits.FORM_BODY)).decode("latin-1")
        with contextlib.suppress(ValueError):
            pairs += parse_qsl(text, max_num_fields=50)
    return {name: value[:500] for name, value in pairs}
