"""The project's public page: what it is, how to join, what it does.

Clients read the same page for the URL of the scheduler, which is on a separate line.
"""

from __future__ import annotations

import asyncio
import sqlite3
import threading
import time
from collections.abc import Callable
from functools import partial
from typing import TypeVar

from pymw_packager.names import BROWSER_PAGE
from starlette.requests import Request
from starlette.responses import JSONResponse, RedirectResponse, Response
from starlette.routing import Route

from pymw_server.embedded.http.writer import Writer
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import app_versions, database
from pymw_server.embedded.settings import Settings, is_email
from pymw_server.embedded.web import browser, figures
from pymw_server.embedded.web.browser import BrowserPage
from pymw_server.embedded.web.figures import Figures
from pymw_server.embedded.web.owner import OwnerPages
from pymw_server.embedded.web.rendering import Renderer

T = TypeVar("T")
FRESH_SECONDS = 5.0  # for which the figures are shown again without a query
REFRESH_SECONDS = 60


class Pages:
    """Serves all pages. Their queries run in threads, on a separate connection, so no client waits."""

    def __init__(self, layout: Layout, settings: Settings, writer: Writer, browsers: bool = True) -> None:
        """Open the database; `browsers` says whether browsers may compute. Raises ProjectError."""
        self._layout = layout
        self._settings = settings
        self._db = database.connect(layout.database)
        self._lock = threading.Lock()
        self._render = Renderer(settings)
        self._figures: Figures | None = None
        self._everybody: tuple[float, dict[str, object]] = (0.0, {})
        self._browser_page = BrowserPage(self._render) if browsers else None
        self._owner = OwnerPages(layout, settings, self._render, self.read, writer, browsers)

    def routes(self) -> list[Route]:
        """Return the routes of all pages."""
        path = self._settings.path
        # People who type an address from a projector leave out its folder, or its final slash.
        typed = {
            shortened: path + page
            for page in (BROWSER_PAGE, "")
            for address in (path + page, f"/{page}")
            for shortened in (address, address.rstrip("/") or "/")
        }
        return [
            Route(path, self._front, methods=["GET"]),
            Route(f"{path}static/{{name}}", self._render.static, methods=["GET"]),
            # What BOINC's Manager opens when an account was made, and for a forgotten password.
            Route(f"{path}account_finish.php", partial(self._words, "joined.html"), methods=["GET"]),
            Route(f"{path}get_passwd.php", partial(self._words, "password.html"), methods=["GET"]),
            Route(f"{path}{BROWSER_PAGE}", self._browser, methods=["GET"]),
            Route(f"{path}{BROWSER_PAGE}{browser.EVERYBODY}", self._send_everybody, methods=["GET"]),
            *([self._browser_page.route(path)] if self._browser_page else []),
            *self._owner.routes(),
            *(Route(shortened, partial(_redirect, page)) for shortened, page in typed.items()),
        ]

    def close(self) -> None:
        """Close the database."""
        with self._lock:
            self._db.close()

    async def read(self, work: Callable[[sqlite3.Connection], T]) -> T:
        """Return work(connection), which runs in a thread and may only read."""
        return await asyncio.to_thread(self._read, work)

    def _read(self, work: Callable[[sqlite3.Connection], T]) -> T:
        with self._lock:
            return work(self._db)

    async def _front(self, http: Request) -> Response:
        current, versions = await self.read(
            lambda db: (self._current_figures(db), app_versions.all_versions(db))
        )
        takes_browsers = self._browser_page is not None and await self.read(browser.download) > 0
        return self._render.page(
            "project.html",
            private=False,
            figures=current,
            costs=await asyncio.to_thread(figures.costs_of, self._layout, versions),
            packages=await self.read(figures.packages_of),
            browser_page=BROWSER_PAGE if takes_browsers else "",
            takes_clients=not takes_browsers or len({version.platform for version in versions}) > 1,
            # Only on request: not every reader wants a page that changes by itself.
            refresh=REFRESH_SECONDS if "live" in http.query_params else 0,
            contact_is_email=is_email(self._settings.contact),
        )

    async def _browser(self, http: Request) -> Response:
        nbytes = await self.read(browser.download)
        if self._browser_page is None or nbytes == 0:
            return self._render.redirect("")
        return self._browser_page.page(nbytes)

    async def _send_everybody(self, http: Request) -> Response:
        now = time.time()
        if not 0 <= now - self._everybody[0] < FRESH_SECONDS:
            self._everybody = now, await self.read(lambda db: figures.of_everybody(db, self._settings, now))
        return JSONResponse(self._everybody[1], headers={"Cache-Control": "no-store"})

    async def _words(self, template: str, http: Request) -> Response:
        return self._render.page(template, contact_is_email=is_email(self._settings.contact))

    def _current_figures(self, db: sqlite3.Connection) -> Figures:
        now = time.time()
        if self._figures is None or not 0 <= now - self._figures.at < FRESH_SECONDS:
            self._figures = figures.read(db, self._settings.show_account_names, now)
        return self._figures


async def _redirect(path: str, http: Request) -> Response:
    """Redirect to a path, on whichever host the browser used."""
    return RedirectResponse(f"{path}?{http.url.query}" if http.url.query else path)
