"""The page by which a browser computes for the project: it is a client like any other.

See docs/owners/browser.md.
"""

from __future__ import annotations

import functools
import sqlite3
from importlib import resources
from pathlib import Path
from typing import NamedTuple

import segno
from pymw_packager import names
from pymw_packager.sizes import size
from pymw_platforms import BROWSER
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from pymw_server.embedded.web.rendering import STATIC, Renderer, static_file

# The wheel has the scripts inside pymw_platforms, a checkout beside it.
_PLATFORMS = Path(str(resources.files("pymw_platforms")))
_SCRIPTS = _PLATFORMS / "browser" if (_PLATFORMS / "browser").is_dir() else _PLATFORMS.with_name("browser")
EVERYBODY = "everybody.json"  # beside the page; a stock server lacks it
_TYPES = {".css": "text/css", ".js": "text/javascript"}
# Unlike on the other pages, the project's own scripts run.
_POLICY = (
    "default-src 'none'; script-src 'self' 'wasm-unsafe-eval'; worker-src 'self'; connect-src 'self'; "
    "style-src 'self'; img-src 'self'; form-action 'self'; base-uri 'none'"
)
_HEADERS = {
    "Content-Security-Policy": f"{_POLICY}; frame-ancestors 'none'",  # the page itself cannot forbid frames
    "X-Content-Type-Options": "nosniff",
    "Cache-Control": "no-cache",
    "Cross-Origin-Resource-Policy": "same-origin",
}
_SIZE = """
SELECT sum(nbytes) FROM app_file WHERE app_version = (
    SELECT id FROM app_version WHERE platform = ? ORDER BY version_num DESC LIMIT 1)"""


def download(db: sqlite3.Connection) -> int:
    """Return how many bytes a browser downloads, once; 0 if the project lacks an app version for it."""
    return db.execute(_SIZE, (names.folder_name(BROWSER, names.WASI),)).fetchone()[0] or 0


@functools.cache
def qr_code(url: str) -> str:
    """Return the QR code of an address as SVG, black on white in dark mode too: some cameras need that."""
    return segno.make_qr(url).svg_inline(omitsize=True, light="#fff", title="QR code of the address")


class StockProject(NamedTuple):
    """The name, URL path and description of a stock BOINC project, for the browsers' page."""

    name: str
    path: str
    description: str = ""


def site(project: StockProject, nbytes: int) -> dict[str, bytes]:
    """Return the page and its files by name, for another web server; `nbytes` is from `download`."""
    page = _page(Renderer(project, static=""), nbytes, "")
    files = {name: static_file(name) for name in STATIC}
    scripts = {file.name: file.read_bytes() for file in _files()}
    return {"index.html": bytes(page.body), **files, **scripts}


def _files() -> list[Path]:
    return [file for file in _SCRIPTS.iterdir() if file.suffix in _TYPES]


def _page(render: Renderer, nbytes: int, everybody: str) -> Response:
    return render.page(
        "browser.html", private=False, download=size(nbytes), policy=_POLICY, everybody=everybody
    )


class BrowserPage:
    """Sends the page and its scripts."""

    def __init__(self, render: Renderer) -> None:
        self._render = render
        self._files = {file.name: file for file in _files()}

    def page(self, nbytes: int) -> Response:
        """Return the page, which announces a download of `nbytes`."""
        answer = _page(self._render, nbytes, EVERYBODY)
        answer.headers.update(_HEADERS)
        return answer

    def route(self, path: str) -> Route:
        """Return the route of the scripts, below the path of the project's URL."""
        return Route(f"{path}{names.BROWSER_PAGE}{{name}}", self._send)

    async def _send(self, http: Request) -> Response:
        file = self._files.get(http.path_params["name"])
        if file is None:
            return Response("not found\n", 404, _HEADERS, "text/plain")
        return Response(file.read_bytes(), 200, _HEADERS, _TYPES[file.suffix])
