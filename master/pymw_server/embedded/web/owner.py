"""The owner's pages: what runs, what failed and why, on which computers; and buttons that cancel."""

from __future__ import annotations

import asyncio
import hashlib
import hmac
import logging
import math
import secrets
import sqlite3
import time
from collections import OrderedDict
from collections.abc import Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from typing import Any, Protocol, TypeVar
from urllib.parse import parse_qsl, urlencode, urlsplit

from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.errors import ProjectError
from pymw_packager.names import BROWSER_PAGE
from pymw_packager.plurals import counted
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from pymw_server.embedded.http import request_limits
from pymw_server.embedded.http.request_limits import Rate
from pymw_server.embedded.http.writer import Writer
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import (
    bans,
    cancelled_programs,
    functions,
    problems,
    submission,
    time_shares,
    waiting,
)
from pymw_server.embedded.records.problems import Cause
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.web import browser, figures, listings, metrics, plots, timeline
from pymw_server.embedded.web.listings import Page
from pymw_server.embedded.web.rendering import Renderer

T = TypeVar("T")
log = logging.getLogger("pymw.server")

SIGN_INS_PER_MINUTE = 10  # from one address
COOKIE = "pymw_owner"
_REFRESH_SECONDS = 5  # of the first page
_PROGRAMS = 10  # whose time the first page shows
_CAUSES = 3  # of failures on the first page
_ATTEMPTS = 10  # of a workunit on a page, each with a log that may be large
_SIGNED_OUT = "Nothing was changed, because you were signed out. Sign in, and press the button again."
_OUTDATED_FORM = (
    "Nothing was changed, because that page was from an earlier sign-in. Open it again, and press its button."
)
_FOREIGN_FORM = (
    "Nothing was changed, because the form came from another address than the project's. Open the page at "
    "the project's URL, and press its button there."
)

SESSION_SECONDS = 12 * 3600.0  # that a session lasts
_MAX_SESSIONS = 100  # sessions, after which the oldest ends


@dataclass(frozen=True, slots=True)
class Session:
    """The session of a browser that has signed in.

    Attributes:
        form_token: Each of its forms must have this, so that other sites cannot forge one.
        until: The unix time at which it expires.
    """

    form_token: str
    until: float


class Sessions:
    """The open sessions, by the hash of the browser's token. They end with the server."""

    def __init__(self) -> None:
        self._open: OrderedDict[bytes, Session] = OrderedDict()

    def begin(self, now: float) -> str:
        """Begin a session; return the token that the browser must keep."""
        token = secrets.token_urlsafe(32)
        self._open[_digest(token)] = Session(secrets.token_urlsafe(32), now + SESSION_SECONDS)
        if len(self._open) > _MAX_SESSIONS:
            self._open.popitem(last=False)
        return token

    def find(self, token: str, now: float) -> Session | None:
        """Return the session of a token; None if it is unknown or has expired."""
        session = self._open.get(_digest(token))
        if session is not None and session.until < now:
            self.end(token)
            return None
        return session

    def end(self, token: str) -> None:
        """End a session."""
        self._open.pop(_digest(token), None)


def same_secret(given: str, secret: str) -> bool:
    """Return whether two secrets are equal, in a time that does not depend on them."""
    return hmac.compare_digest(given.encode("utf-8", "replace"), secret.encode())


def _digest(token: str) -> bytes:
    return hashlib.sha256(token.encode("utf-8", "replace")).digest()


class Reader(Protocol):
    """Runs a function with a database connection, in a thread."""

    def __call__(self, work: Callable[[sqlite3.Connection], T]) -> Awaitable[T]: ...


class OwnerPages:
    """The pages that need the owner's key. Without it, a browser is sent to the sign-in page."""

    def __init__(
        self,
        layout: Layout,
        settings: Settings,
        render: Renderer,
        read: Reader,
        writer: Writer,
        browsers: bool,
    ) -> None:
        self._browsers = browsers
        self._layout = layout
        self._settings = settings
        self._last_key = layout.read_key("owner_key")
        self._render = render
        self._read = read
        self._writer = writer
        self._sessions = Sessions()
        self._rate = Rate(SIGN_INS_PER_MINUTE)

    def _key(self) -> str:
        """Return the owner's key. If it has been replaced, end the sessions that the old one has begun."""
        key = self._layout.read_key("owner_key")
        if key != self._last_key:
            self._last_key, self._sessions = key, Sessions()
        return key

    def routes(self) -> list[Route]:
        """Return the routes of the owner's pages."""
        path = f"{self._settings.path}owner"
        pages = [
            ("", self._sign_in_page),
            ("/overview", self._overview),
            ("/running", self._running),
            ("/failed", self._failed),
            ("/all", self._all),
            ("/batches", self._batches),
            ("/computers", self._computers),
            ("/computer/{id:int}", self._computer),
            ("/task/{id:int}", self._workunit),
        ]
        forms: list[tuple[str, Callable[[Request], Awaitable[Response]]]] = [
            ("/sign_in", self._sign_in),
            ("/sign_out", self._sign_out),
            ("/cancel", partial(self._press, self._cancel)),
            ("/cancel_batch", partial(self._press, self._cancel_batch)),
            ("/ban", partial(self._press, self._ban)),
        ]
        return [
            *(Route(path + name, page, methods=["GET"]) for name, page in pages),
            *(Route(path + name, form, methods=["POST"]) for name, form in forms),
            Route(f"{self._settings.path}metrics", self._metrics, methods=["GET"]),
        ]

    async def _sign_in_page(self, http: Request) -> Response:
        if self._session(http) is not None:
            return self._render.redirect("owner/overview")
        return self._render.page(
            "sign_in.html", problem=_SIGNED_OUT if "refused" in http.query_params else ""
        )

    async def _sign_in(self, http: Request) -> Response:
        address = http.client.host if http.client else ""
        if not self._rate.allows(address):
            log.warning("%s tries to sign in too often, and must wait a minute", address)
            problem = "Too many attempts from this address. Wait a minute."
            return self._render.page("sign_in.html", 429, problem=problem)
        form = await _form(http)
        if not self._from_here(http):
            return self._render.page("sign_in.html", 403, problem=_FOREIGN_FORM)
        if not same_secret(form.get("key", "").strip(), self._key()):
            log.warning("%s did not sign in: not the owner's key", address)
            return self._render.page("sign_in.html", 403, problem="That is not the owner's key.")
        log.info("%s signed in as the owner", address)
        answer = self._render.redirect("owner/overview")
        answer.set_cookie(
            COOKIE,
            self._sessions.begin(time.time()),
            max_age=int(SESSION_SECONDS),
            path=f"{self._settings.path}owner",
            secure=self._settings.url.startswith("https:"),
            httponly=True,
            samesite="strict",
        )
        return answer

    async def _sign_out(self, http: Request) -> Response:
        """End the session. That needs no form token, so that it also works on a page of an earlier one."""
        if not self._from_here(http):
            return self._refusal(http, _FOREIGN_FORM)
        self._sessions.end(http.cookies.get(COOKIE, ""))
        answer = self._render.redirect("owner")
        answer.delete_cookie(COOKIE, path=f"{self._settings.path}owner")
        return answer

    async def _metrics(self, http: Request) -> Response:
        """Answer a request for metrics, which needs the owner's key as its bearer token."""
        scheme, _, key = http.headers.get("authorization", "").partition(" ")
        if scheme.lower() != "bearer" or not same_secret(key.strip(), self._key()):
            headers = {"WWW-Authenticate": 'Bearer realm="the owner\'s key"'}
            return Response("the owner's key is needed as a bearer token\n", 401, headers, "text/plain")
        text = await self._read(lambda db: metrics.read(db, self._settings, self._layout.folder))
        return Response(text, headers={"Cache-Control": "no-store"}, media_type=metrics.MEDIA_TYPE)

    async def _overview(self, http: Request) -> Response:
        session = self._session(http)
        if session is None:
            return self._render.redirect("owner")
        content = await self._read(self._read_overview)
        return self._page(
            "overview.html", session, refresh=0 if http.query_params else _REFRESH_SECONDS, **content
        )

    def _read_overview(self, db: sqlite3.Connection) -> dict[str, Any]:
        now, settings = time.time(), self._settings
        takes_browsers = self._browsers and settings.create_accounts and browser.download(db)
        invitation = settings.url + BROWSER_PAGE if takes_browsers else ""
        account = waiting.account(db, settings, now)
        # The timeline begins with the running work, or else with the latest.
        present = [each for each in account.functions if not each.is_over]
        current = [each for each in present if each.waiting or each.running] or present[:1]
        began = min((each.created for each in current), default=now)
        delay = waiting.of_project(db, settings, now)
        drawing = timeline.read(db, began, waiting.active_since(settings, now), now)
        programs = time_shares.of_programs(db, _PROGRAMS)
        unfinished = {each.program for each in account.functions if each.waiting or each.running}
        return {
            "account": account,
            "timeline": drawing,
            "time_of_programs": programs,
            "beginnings": time_shares.beginnings(db, programs),
            "time_of_computers": time_shares.of_computers(db, [row.computer for row in drawing.rows]),
            "advice": {name: time_shares.advice(db, name) for name in programs if name in unfinished},
            "connected": figures.connected(db, settings, now),
            "delay": delay.text if delay else "",
            "notices": waiting.warnings(db, settings, now),
            "plot": plots.read(db, now),
            "causes": problems.causes(db)[:_CAUSES],
            "invitation": invitation,
            "qr_code": invitation and browser.qr_code(invitation),
        }

    async def _running(self, http: Request) -> Response:
        if self._session(http) is None:
            return self._render.redirect("owner")
        now = time.time()
        retries, account = await self._read(
            lambda db: (listings.retries(db), waiting.account(db, self._settings, now))
        )
        find = partial(listings.running, since=waiting.active_since(self._settings, now))
        return await self._listing(http, "running.html", find, retries=retries, account=account)

    async def _failed(self, http: Request) -> Response:
        if self._session(http) is None:
            return self._render.redirect("owner")
        causes, summaries = await self._read(
            lambda db: (problems.causes(db), functions.summaries(db, math.inf, time.time()))
        )
        failing = [function for function in summaries if function.failed]
        return await self._listing(
            http, "failed.html", listings.failed, causes=causes, failing=failing, reasons={}
        )

    async def _computers(self, http: Request) -> Response:
        search, by_errors = http.query_params.get("search", "")[:100], "errors" in http.query_params
        find = partial(listings.hosts, search=search, by_errors=by_errors)
        return await self._listing(http, "computers.html", find, search=search, by_errors=by_errors)

    async def _computer(self, http: Request) -> Response:
        session, identity = self._session(http), min(http.path_params["id"], 2**62)
        if session is None:
            return self._render.redirect("owner")
        computer = await self._read(lambda db: listings.host(db, identity))
        if computer is None:
            return self._page("missing.html", session, 404, what="computer")
        shares = await self._read(lambda db: time_shares.of_computers(db, [identity])[identity])
        find = partial(listings.problems_of_host, identity=identity)
        return await self._listing(http, "computer.html", find, computer=computer, shares=shares)

    async def _batches(self, http: Request) -> Response:
        progress, over = dict[str, functions.Progress](), dict[str, float]()

        def find(db: sqlite3.Connection, after: str) -> Page:
            page, now = listings.batches(db, after), time.time()
            over.update(
                {
                    each.program: each.created
                    for each in functions.summaries(db, math.inf, now)
                    if each.is_over
                }
            )
            progress.update(functions.progress(db, [*over, *(row["batch"] for row in page.rows)], now))
            return page

        return await self._listing(http, "batches.html", find, progress=progress, over=over)

    async def _all(self, http: Request) -> Response:
        if self._session(http) is None:
            return self._render.redirect("owner")
        batch = http.query_params.get("batch")
        batch = None if batch is None else batch[:200]
        causes, tally, progress = list[Cause](), None, None
        if batch is not None:
            causes, tally = await self._read(
                lambda db: (problems.causes(db, batch), listings.batch(db, batch)),
            )
            progress = await self._read(lambda db: functions.progress(db, [batch], time.time())[batch])
        reasons = dict[str, Reason]()

        def find(db: sqlite3.Connection, after: str) -> Page:
            page = listings.newest(db, after, batch)
            names = [row["name"] for row in page.rows]
            reasons.update(waiting.of_workunits(db, self._settings, names, time.time()))
            return page

        content = {"batch": batch, "causes": causes, "batch_tally": tally, "reasons": reasons}
        return await self._listing(http, "all.html", find, progress=progress, **content)

    async def _listing(
        self, http: Request, template: str, find: Callable[[sqlite3.Connection, str], Page], **content: Any
    ) -> Response:
        session = self._session(http)
        if session is None:
            return self._render.redirect("owner")
        after = http.query_params.get("after", "")
        page, delay = await self._read(
            lambda db: (find(db, after), waiting.of_project(db, self._settings, time.time()))
        )
        return self._page(
            template,
            session,
            rows=page.rows,
            delay=delay.text if delay else "",
            **_paging(http, page),
            **content,
        )

    async def _workunit(self, http: Request) -> Response:
        session = self._session(http)
        if session is None:
            return self._render.redirect("owner")
        identity, after = min(http.path_params["id"], 2**62), http.query_params.get("after", "")
        workunit, page = await self._read(
            lambda db: (listings.workunit(db, identity), listings.results(db, identity, after, _ATTEMPTS))
        )
        if workunit is None:
            return self._page("missing.html", session, 404, what="job")
        name = workunit["name"]
        reasons = await self._read(lambda db: waiting.of_workunits(db, self._settings, [name], time.time()))
        logs = await asyncio.to_thread(
            lambda: [listings.task_log(self._layout, workunit["job"], row) for row in page.rows]
        )
        return self._page(
            "task.html",
            session,
            workunit=workunit,
            reasons=reasons,
            attempts=list(zip(page.rows, logs, strict=True)),
            **_paging(http, page),
        )

    async def _cancel(self, form: dict[str, str]) -> Response:
        name = form.get("name", "")
        if await self._writer.run(lambda db: submission.cancel(db, [name])):
            await self._writer.run(partial(functions.expire, jobs=[name]))
            log.info("the owner cancelled the workunit %r", name)
        identity = form.get("id", "")
        return self._render.redirect(f"owner/task/{identity}" if identity.isdecimal() else "owner/all")

    async def _ban(self, form: dict[str, str]) -> Response:
        """Ban a computer, or lift its ban."""
        if not form.get("computer", "").isdecimal():
            return self._render.redirect("owner")
        computer, lift = int(form["computer"][:18]), "lift" in form

        def change(db: sqlite3.Connection) -> None:
            if lift:
                bans.lift(db, bans.COMPUTER, computer)
            else:
                bans.ban(db, bans.COMPUTER, computer, time.time())

        with suppress(ProjectError):  # it has been removed
            await self._writer.run(change)
            log.info("the owner %s the computer %d", "unbanned" if lift else "banned", computer)
        return self._render.redirect(f"owner/computer/{computer}")

    async def _cancel_batch(self, form: dict[str, str]) -> Response:
        batch, cancelled = form.get("batch", ""), 0
        batches = await self._writer.run(partial(cancelled_programs.add, batch=batch))
        for each in sorted(batches):
            cancelled += await self._cancel_jobs(each)
        if cancelled:
            await self._writer.run(partial(functions.expire, batches=batches))
        log.info("the owner cancelled the batch %r: %s", batch, counted(cancelled, "workunit"))
        return self._render.redirect(f"owner/all?{urlencode({'batch': batch})}")

    async def _cancel_jobs(self, batch: str) -> int:
        """Cancel a batch's jobs, some at a time, so that clients are answered in between; return how many."""
        last = cancelled = 0
        while (step := await self._writer.run(partial(submission.cancel_some, batch=batch, after=last)))[0]:
            last, cancelled = step[0], cancelled + step[1]
        return cancelled

    def _page(self, template: str, session: Session, status: int = 200, **content: Any) -> Response:
        return self._render.page(template, status, form_token=session.form_token, now=time.time(), **content)

    def _session(self, http: Request) -> Session | None:
        self._key()  # for its effect on the sessions
        return self._sessions.find(http.cookies.get(COOKIE, ""), time.time())

    async def _press(
        self, action: Callable[[dict[str, str]], Awaitable[Response]], http: Request
    ) -> Response:
        """Carry out a button's action if the owner has sent its form from these pages, or say why not."""
        session, form = self._session(http), await _form(http)
        if not self._from_here(http):
            return self._refusal(http, _FOREIGN_FORM)
        if session is None:
            return self._render.redirect("owner?refused")
        if not same_secret(form.get("form_token", ""), session.form_token):
            return self._refusal(http, _OUTDATED_FORM)
        return await action(form)

    def _refusal(self, http: Request, problem: str) -> Response:
        session = self._session(http)
        if session is None:
            return self._render.page("sign_in.html", 403, problem=problem)
        return self._page("refused.html", session, 403, problem=problem)

    def _from_here(self, http: Request) -> bool:
        """Return whether a form is from a page of this project, as far as the browser reports it.

        Behind a proxy the server may see another host than the browser: both are right.
        """
        origin = http.headers.get("origin")
        if origin is None:
            return True
        return urlsplit(origin).netloc in {http.headers.get("host"), urlsplit(self._settings.url).netloc}


def _paging(http: Request, page: Page) -> dict[str, Any]:
    """Return whether a list's page is the first, and the links to others, which keep its filter and order."""
    choices = {name: value for name, value in http.query_params.items() if name != "after"}
    return {
        "first": not http.query_params.get("after"),
        "first_page": f"?{urlencode(choices)}",
        "next": f"?{urlencode({**choices, 'after': page.after})}" if page.after else "",
    }


async def _form(http: Request) -> dict[str, str]:
    text = (await request_limits.body(http, request_limits.FORM_BODY)).decode("latin-1")
    try:
        return dict(parse_qsl(text, keep_blank_values=True, max_num_fields=20))
    except ValueError:
        return {}
