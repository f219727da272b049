"""Turns templates into answers. Everything that is put into one is escaped."""

from __future__ import annotations

import hashlib
from pathlib import Path
from typing import Any, Protocol

from jinja2 import Environment, FileSystemLoader, StrictUndefined
from pymw.durations import ago
from pymw_packager.plurals import noun
from starlette.requests import Request
from starlette.responses import HTMLResponse, RedirectResponse, Response

from pymw_server.embedded.records.processor_time import KEPT_DAYS
from pymw_server.embedded.records.time_shares import TIME_TITLES
from pymw_server.embedded.web import display

_FOLDER = Path(__file__).parent / "templates"
STATIC = {"style.css": "text/css", "icon.svg": "image/svg+xml"}
# No script at all, and nothing from elsewhere: whatever a stranger's text contains, it runs nothing.
_POLICY = (
    "default-src 'none'; style-src 'self'; img-src 'self'; form-action 'self'; base-uri 'none'; "
    "frame-ancestors 'none'"
)
_HEADERS = {
    "Content-Security-Policy": _POLICY,
    "X-Content-Type-Options": "nosniff",
    "X-Frame-Options": "DENY",
    # Not "no-referrer": with that, browsers do not say where a form comes from either.
    "Referrer-Policy": "same-origin",
    "Permissions-Policy": "camera=(), geolocation=(), microphone=()",
    "Cross-Origin-Resource-Policy": "same-origin",
}


class Described(Protocol):
    """The settings that every page needs; `path` is that of the project's URL."""

    @property
    def name(self) -> str: ...
    @property
    def description(self) -> str: ...
    @property
    def path(self) -> str: ...


class Renderer:
    """Renders a project's pages from their templates."""

    def __init__(self, settings: Described, static: str | None = None) -> None:
        """Load the templates.

        Args:
            static: The URL of the folder with the files in STATIC; None if this server sends them.
        """
        self._templates = Environment(
            loader=FileSystemLoader(_FOLDER),
            autoescape=True,
            undefined=StrictUndefined,
            trim_blocks=True,
            lstrip_blocks=True,
        )
        self._templates.globals.update(
            settings=settings,
            path=settings.path,
            static=f"{settings.path}static/" if static is None else static,
            display=display,
            noun=noun,
            ago=ago,
            time_titles=TIME_TITLES,
            time_days=KEPT_DAYS,
            style=hashlib.sha256((_FOLDER / "style.css").read_bytes()).hexdigest()[:12],
        )
        self.path = settings.path

    def page(self, template: str, status: int = 200, private: bool = True, **content: Any) -> Response:
        """Render a page; a `private` one must not be cached."""
        text = self._templates.get_template(template).render(content)
        cache = "no-store" if private else "no-cache"
        return HTMLResponse(text, status, {**_HEADERS, "Cache-Control": cache})

    def redirect(self, page: str) -> Response:
        """Send the browser to another page of the project."""
        return RedirectResponse(self.path + page, 303, {**_HEADERS, "Cache-Control": "no-store"})

    async def static(self, request: Request) -> Response:
        """Send a file that never changes under its URL."""
        name = str(request.path_params["name"])
        if name not in STATIC:
            return Response("not found\n", 404, _HEADERS, "text/plain")
        headers = {**_HEADERS, "Cache-Control": "max-age=86400"}
        return Response(static_file(name), 200, headers, STATIC[name])


def static_file(name: str) -> bytes:
    """Return the content of a file in STATIC."""
    return (_FOLDER / name).read_bytes()
