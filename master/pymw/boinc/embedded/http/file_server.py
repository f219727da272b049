"""Serves only a project's files, downloads and uploads, in a separate process for busy projects."""

from __future__ import annotations

import contextlib
import stat
from collections.abc import AsyncIterator

from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import FileResponse, PlainTextResponse, Response

from pymw.boinc.embedded.http.disk import Disk
from pymw.boinc.embedded.http.request_limits import Rate, RateLimiter
from pymw.boinc.embedded.http.upload_handler import UploadHandler
from pymw.boinc.embedded.http.uploads import Uploads
from pymw.boinc.embedded.layout import Layout
from pymw.boinc.embedded.records import database
from pymw.boinc.embedded.settings import Settings
from pymw.boinc.protocol import job_names
from pymw.system import files

_SMALL = 262_144  # bytes of a file that is read whole
_HEADERS = {"Cache-Control": "public, max-age=31536000, immutable"}
_TYPE = "application/octet-stream"


class Downloads:
    """Serves a project's files; after a broken connection, a client continues with a Range."""

    def __init__(self, layout: Layout) -> None:
        self._layout = layout

    async def answer(self, http: Request) -> Response:
        """Send the file that the URL names, whole or from a byte on."""
        name = http.path_params["name"]
        if not job_names.is_name(name):
            return PlainTextResponse("no such file\n", 404)
        path = self._layout.download(name)
        try:
            status = path.stat()
            if not stat.S_ISREG(status.st_mode):
                raise FileNotFoundError
            if status.st_size <= _SMALL and "range" not in http.headers:
                return Response(path.read_bytes(), headers=_HEADERS, media_type=_TYPE)
        except FileNotFoundError:
            return PlainTextResponse("no such file\n", 404)
        return FileResponse(path, headers=_HEADERS, media_type=_TYPE, stat_result=status)


class FileServer:
    """Handles uploads and downloads. It only reads the database; several may serve a project."""

    def __init__(self, layout: Layout, settings: Settings) -> None:
        """Open the project. Raises ProjectError."""
        self._settings = settings
        self._disk = Disk()
        self._reader = database.connect(layout.database)
        secret = files.read_text(layout.key("upload_secret")).encode()
        uploads = Uploads(layout, settings.disk_reserve)
        self._upload_handler = UploadHandler(uploads, self._reader, secret, self._disk)
        self._downloads = Downloads(layout)
        self._rate = Rate(settings.requests_per_minute)

    def asgi(self) -> RateLimiter:
        """Return the application for a web server."""
        path = self._settings.path
        return RateLimiter(
            Starlette(lifespan=self._lifespan),
            self._rate,
            self._settings.connections_per_address,
            posts={f"{path}file_upload_handler": self._upload_handler.answer},
            gets={f"{path}download/": self._downloads.answer},
        )

    @contextlib.asynccontextmanager
    async def _lifespan(self, app: Starlette) -> AsyncIterator[None]:
        try:
            yield
        finally:
            self._disk.close()
            self._reader.close()
