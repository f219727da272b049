"""The URLs at which the owner's programs on other computers submit, ask, and fetch outputs.

They are those of the stock server, so that one client program serves for both. A request without the owner's
key is refused before anything else of it is read or kept.
"""

from __future__ import annotations

import asyncio
import hashlib
import html
import logging
import sqlite3
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from functools import partial
from urllib.parse import parse_qs

from pymw.boinc.protocol import jobs, markup, project_releases, project_status, rpc_format
from pymw.boinc.protocol.backend import DiskFull
from pymw.boinc.protocol.markup import BadRequest, Fields
from pymw.boinc.protocol.project_facts import ANY_CORES, Facts
from pymw.boinc.protocol.statuses import State
from pymw.tasks import task_keys
from pymw.tasks.agreement import ALIKE, CLOSE, FUNCTION
from pymw_packager import releases
from pymw_packager.names import APP, WASI
from pymw_packager.warn_once import WarnOnce
from pymw_worker.gpu.cards import TITLES
from starlette.requests import Request
from starlette.responses import FileResponse, HTMLResponse, Response
from starlette.routing import Route

from pymw_server.embedded.http import request_limits
from pymw_server.embedded.http.disk import Disk
from pymw_server.embedded.http.news import News
from pymw_server.embedded.http.request_limits import address_of
from pymw_server.embedded.http.uploads import Uploads
from pymw_server.embedded.http.writer import Writer
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import app_versions, collected, database, input_files, packaging
from pymw_server.embedded.records.removal import PORTION, Leftovers
from pymw_server.embedded.rpc import commands, forms, queries
from pymw_server.embedded.rpc.finished_jobs import FinishedJobs
from pymw_server.embedded.rpc.forms import Part
from pymw_server.embedded.rpc.input_uploads import InputFiles
from pymw_server.embedded.rpc.queries import Query, Refusal
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.web import owner
from pymw_server.embedded.web.owner import Reader

log = logging.getLogger("pymw.server")

_REQUEST_BYTES = 10_000_000  # bytes of a request, without files
_UPLOAD = 2**53
# A program with rounds, or one that cancels its calls one by one, would fill the log.
_FREQUENT = ("note_calls", "create_batch", "submit_batch", "abort_jobs", "recall_jobs", "postpone_jobs")
_VARY = {"Vary": project_releases.HEADER}
_HEAD = '<?xml version="1.0" encoding="UTF-8" ?>\n'


class RemoteHandler:
    """Answers the RPCs by which the owner's programs submit jobs and fetch results."""

    def __init__(
        self,
        layout: Layout,
        settings: Settings,
        writer: Writer,
        uploads: Uploads,
        disk: Disk,
        read: Reader,
        news: News,
    ) -> None:
        """Create the handler.

        Args:
            read: Runs a function with a database connection, in a thread.
        """
        self._layout = layout
        self._settings = settings
        self._writer = writer
        self._uploads = uploads
        self._disk = disk
        self._read = read
        self._full_disks = WarnOnce()
        self._finished_jobs = FinishedJobs(layout, settings, read, news)
        self._files = InputFiles(layout, settings.disk_reserve, writer, disk, self._give_way)
        self._queries: dict[str, Query] = {
            **queries.QUERIES,
            "query_reasons": partial(queries.query_reasons, settings),
            "query_packaging": partial(queries.query_packaging, settings),
        }

    @property
    def _key(self) -> str:
        """The owner's key, which may be replaced at any time. Raises ProjectError."""
        return self._layout.read_key("owner_key")

    def routes(self) -> list[Route]:
        """Return the routes of the RPCs."""
        path = self._settings.path
        return [
            Route(f"{path}submit_rpc_handler.php", self._rpc, methods=["POST"]),
            Route(f"{path}job_file.php", self._job_file, methods=["POST"]),
            Route(f"{path}get_output.php", self._output, methods=["GET"]),
            Route(f"{path}server_status.php", self._status, methods=["GET"]),
            Route(f"{path}pymw.json", self._facts, methods=["GET"]),
            Route(f"{path}{project_status.FILE}", self._platforms, methods=["GET"]),
        ]

    async def tidy(self, now: float) -> None:
        """Remove expired batches, and cached inputs if the disk is nearly full. Raises ProjectError."""
        removed = False
        while leftovers := await self._writer.run(partial(commands.expire, now=now)):
            await self._remove(leftovers)
            removed = True
        if removed:
            await self.drop_inputs()
        await self._files.make_room()

    async def forget(self, batch: str) -> None:
        """Remove a batch that has ended. Raises ProjectError."""
        work = partial(commands.remove_some, batch=batch)
        while (leftovers := await self._writer.run(work)).workunits:
            await self._remove(leftovers)
        await self.drop_inputs()

    async def _remove(self, leftovers: Leftovers) -> None:
        if leftovers.outputs:
            await self._disk.run(lambda: leftovers.remove(self._uploads))

    async def _give_way(self) -> None:
        """Remove what no program needs, because the disk lacks room."""
        work = partial(collected.give_way, layout=self._layout)
        while (leftovers := await self._writer.run(work)).workunits:
            await self._remove(leftovers)
        await self.drop_inputs(input_files.SUBMISSION)

    async def drop_inputs(self, grace: float = input_files.GRACE) -> None:
        """Remove the input files that no job uses, unless they were staged in the last `grace` seconds."""
        unused = await self._read(lambda db: input_files.unused(db, time.time(), grace))
        for start in range(0, len(unused), PORTION):
            names = unused[start : start + PORTION]
            drop = partial(input_files.drop, layout=self._layout, names=names, now=time.time(), grace=grace)
            await self._writer.run(drop)

    async def _rpc(self, http: Request) -> Response:
        command, request = await _form(http)
        return await self._answered(command, lambda: self._carry_out(http, command, request))

    async def _carry_out(self, http: Request, command: str, request: str) -> str:
        if command == "ping":
            return markup.element("success", 1)
        await self._check(http, request)
        if command == "wait_for_jobs":
            return await self._finished_jobs.answer(request)
        if command == "release_jobs":
            return await self._release_jobs(request)
        if (query := self._queries.get(command)) is not None:
            return await self._read(lambda db: query(db, self._layout, request))
        work = await asyncio.to_thread(commands.prepared, command, request)
        text = ""
        while not text:
            text, leftovers = await self._writer.run(lambda db: work(db, time.time()))
            await self._remove(leftovers)
        if command == "retire_batch":
            await self.drop_inputs()
            await asyncio.to_thread(database.shrink, self._layout.database)
        if command not in _FREQUENT:
            log.info("%s: %s, by the owner's key", address_of(http), command)
        return text

    async def _release_jobs(self, request: str) -> str:
        """Remove the files of jobs that their program has collected; return those that are done with."""
        names = [name.strip() for tag, name in markup.elements(request) if tag == "job_name"][:PORTION]
        release = partial(collected.release, layout=self._layout, workunits=names, now=time.time())
        released, leftovers = await self._writer.run(release)
        await self._remove(leftovers)
        return "".join(markup.element("job_name", markup.escape(name)) for name in released)

    async def _job_file(self, http: Request) -> Response:
        boundary = forms.boundary_of(http.headers.get("content-type", ""))
        if not boundary:
            command, request = await _form(http)
            return await self._answered(command, lambda: self._query_files(http, command, request))
        parts = forms.parts(request_limits.pieces(http, _UPLOAD), boundary)
        return await self._answered("upload_files", lambda: self._upload_files(http, parts))

    async def _query_files(self, http: Request, command: str, request: str) -> str:
        await self._check(http, request)
        if command == "release_files":
            return await self._files.release(request)
        if command != "query_files":
            raise Refusal("no such action")
        return await self._files.query(request)

    async def _upload_files(self, http: Request, parts: AsyncIterator[Part]) -> str:
        async for part in parts:
            command, request = await asyncio.to_thread(_split, await _text(part))
            if part.name != "request" or command != "upload_files":
                raise BadRequest("the first part is the request, to upload_files")
            await self._check(http, request)
            return await self._files.upload(request, parts)
        raise BadRequest("an empty form")

    async def _answered(self, command: str, work: Callable[[], Awaitable[str]]) -> Response:
        try:
            text = await work()
        except (Refusal, BadRequest) as error:
            log.info("%s is refused: %s", command, error)
            number = markup.element("error_num", error.number if isinstance(error, Refusal) else -1)
            text = markup.block("error", number, markup.element("error_msg", error))
        except DiskFull as error:
            self._full_disks.warn(f"programs have to keep their tasks: {error}", topic="", show=log.warning)
            refusal = request_limits.busy()
            refusal.headers[rpc_format.DISK_FULL] = "1"
            return refusal
        body = markup.block(command, text) if command else text
        return Response((_HEAD + body).encode(), media_type="text/xml")

    async def _check(self, http: Request, request: str) -> None:
        """Raise Refusal unless a request has the owner's key."""
        fields = await asyncio.to_thread(Fields, request)  # a stranger's long request takes seconds
        key = fields.get("authenticator", "").strip()
        if not owner.same_secret(key, self._key):
            log.warning("%s submits without the owner's key", address_of(http))
            raise Refusal("bad authenticator" if key else "no authenticator")
        request_limits.exempt(http)

    async def _output(self, http: Request) -> Response:
        query = http.query_params
        name, number_text = query.get("result_name", ""), query.get("file_num", "")
        number = int(number_text) if number_text.isdecimal() and len(number_text) < 4 else 0
        proof = hashlib.md5((self._key + name).encode("utf-8", "replace"), usedforsecurity=False).hexdigest()
        if query.get("cmd") != "result_file":
            return HTMLResponse("bad command\n")
        if not owner.same_secret(query.get("auth_str", ""), proof):
            return HTMLResponse("ERROR: bad authenticator")
        file = await self._read(lambda db: _output_name(db, name, number))
        if not file or not (path := self._layout.upload(file)).is_file():
            return HTMLResponse(f"ERROR: no such file of {html.escape(name)}")
        return FileResponse(path, media_type="application/octet-stream", filename=file)

    async def _status(self, http: Request) -> Response:
        return Response(_HEAD + await self._read(queries.server_status), media_type="text/xml")

    async def _facts(self, http: Request) -> Response:
        text = await self._read(partial(self._facts_text, release=_release_of(http)))
        return Response(text, media_type="application/json", headers=_VARY)

    async def _platforms(self, http: Request) -> Response:
        now = time.time()
        platforms = await self._read(lambda db: app_versions.attended(db, now, _release_of(http)))
        status = project_status.Status(now, tuple(platforms), confirmed=platforms)
        return Response(status.data(), media_type="application/json", headers=_VARY)

    def _facts_text(self, db: sqlite3.Connection, release: releases.Release) -> str:
        """Return what the project offers to a program of this release."""
        public = self._layout.task_key.with_suffix(".pub")
        keys = () if self._settings.unsigned else (task_keys.read_public(public).public.hex(),)
        versions = app_versions.all_versions(db)
        named = packaging.project_releases(db, self._layout)
        return Facts(
            APP,
            keys,
            1,
            (CLOSE, ALIKE, FUNCTION),
            tuple(app_versions.pythons(self._layout, versions, release)),
            cores=ANY_CORES,
            runtimes=("", WASI),
            gpus=("", *TITLES),
            targets=app_versions.targets(db, self._layout, release),
            app_releases=named.app_versions,
            renewing=tuple(sorted(named.renewing)),
        ).text()


def _release_of(http: Request) -> releases.Release:
    """Return the release of the program that asks."""
    try:
        return releases.parse(http.headers.get(project_releases.HEADER))
    except ValueError:
        return releases.UNNAMED


def _output_name(db: sqlite3.Connection, result: str, number: int) -> str:
    """Return the name of a finished result's output file; "" if it has none."""
    row = db.execute(
        "SELECT result.*, workunit.job FROM result JOIN workunit ON workunit.id = result.workunit"
        " WHERE result.name = ? AND result.state = ?",
        (result, State.OVER),
    ).fetchone()
    if row is None or number >= len(jobs.read(row["job"]).outputs):
        return ""
    return jobs.output_name(row["name"], row["nonce"], number)


async def _form(http: Request) -> tuple[str, str]:
    body = await request_limits.body(http, _REQUEST_BYTES)
    return await asyncio.to_thread(_read_form, body)


def _read_form(body: bytes) -> tuple[str, str]:
    try:
        return _split(parse_qs(body.decode("ascii", "replace"), max_num_fields=5).get("request", [""])[0])
    except ValueError:
        return "", ""


def _split(text: str) -> tuple[str, str]:
    """Return the name and the content of a request's root element; two empty strings if it has none."""
    return next(markup.elements(text.strip()), ("", ""))


async def _text(part: Part) -> str:
    data = bytearray()
    async for piece in part.content:
        data += piece
        if len(data) > _REQUEST_BYTES:
            raise request_limits.TooLarge("a request is too large")
    return data.decode("utf-8", "replace")
