"""Serves a project's downloads and uploads: as part of its server, or in a separate process if it is busy."""

from __future__ import annotations

import contextlib
import stat
from collections.abc import AsyncIterator
from functools import partial

from pymw.boinc.protocol import job_names
from starlette.requests import Request
from starlette.responses import FileResponse, PlainTextResponse, Response
from starlette.routing import Route

from pymw_server.embedded import upload_secrets
from pymw_server.embedded.http.disk import Disk
from pymw_server.embedded.http.request_limits import RateLimiter
from pymw_server.embedded.http.upload_handler import UploadHandler
from pymw_server.embedded.http.uploads import Uploads
from pymw_server.embedded.join import archives
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import database, gzipped_files
from pymw_server.embedded.settings import Settings

_SMALL = 262_144  # bytes of a file that is read whole
_HEADERS = {"Cache-Control": "public, max-age=31536000, immutable"}
_TYPE = "application/octet-stream"


class FileServer:
    """Handles uploads and downloads. It only reads the database, so several may serve a project."""

    def __init__(self, layout: Layout, settings: Settings) -> None:
        """Open the project. Raises ProjectError."""
        self._layout = layout
        self._settings = settings
        upload_secrets.current(layout)  # without it, the server must not start
        self.uploads = Uploads(layout, settings.disk_reserve)
        self.reader = database.connect(layout.database)
        self.disk = Disk()

    @property
    def secret(self) -> bytes:
        """The secret for new upload certificates. Raises ProjectError."""
        return upload_secrets.current(self._layout)

    def routes(self) -> list[Route]:
        """Return the routes for uploads and downloads."""
        path = self._settings.path
        handler = UploadHandler(self.uploads, self.reader, self._layout, self.disk)
        return [
            Route(f"{path}file_upload_handler", handler.answer, methods=["POST"]),
            Route(f"{path}download/{{name}}", self._download, methods=["GET"]),
        ]

    def asgi(self) -> RateLimiter:
        """Return an application that serves only these routes."""
        return RateLimiter(self.routes(), self._settings, self._lifespan)

    def close(self) -> None:
        """End the disk's threads, and close the database."""
        self.disk.close()
        self.reader.close()

    @contextlib.asynccontextmanager
    async def _lifespan(self, app: object) -> AsyncIterator[None]:
        with contextlib.closing(self):
            yield

    async def _download(self, http: Request) -> Response:
        """Send the file that the URL names. After a broken connection, a client asks for a Range."""
        name = http.path_params["name"]
        if not job_names.is_name(name):
            return PlainTextResponse("no such file\n", 404)
        path = self._layout.join / name if archives.NAME.fullmatch(name) else self._layout.download(name)
        try:
            if original := gzipped_files.original_of(self.reader, name):
                nbytes = await self.disk.run(partial(gzipped_files.make, self._layout, original))
                # A client that was stopped after the last byte asks for more, and takes 416 for a lost file.
                if http.headers.get("range") == f"bytes={nbytes}-":
                    return Response(headers={"Cache-Control": "no-store"}, media_type=_TYPE)
            status = path.stat()
            if not stat.S_ISREG(status.st_mode):
                raise FileNotFoundError
            if status.st_size <= _SMALL and "range" not in http.headers:
                return Response(path.read_bytes(), headers=_HEADERS, media_type=_TYPE)
        except FileNotFoundError:
            return PlainTextResponse("no such file\n", 404)
        return FileResponse(path, headers=_HEADERS, media_type=_TYPE, stat_result=status)
