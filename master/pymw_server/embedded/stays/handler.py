"""The URL at which workers that stay deliver their outputs, and ask for jobs."""

from __future__ import annotations

import asyncio
import hashlib
import logging
import sqlite3
import time
from collections.abc import Collection, Mapping
from functools import partial
from typing import Any

from pymw.boinc.protocol import code_signing, jobs
from pymw_worker.errors import FormatError
from pymw_worker.stay import messages as wire
from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import Route

from pymw_server.embedded.http import request_limits
from pymw_server.embedded.http.file_server import FileServer
from pymw_server.embedded.http.news import News
from pymw_server.embedded.http.uploads import Digest, UploadHead, UploadRefused
from pymw_server.embedded.http.writer import Writer
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import removal
from pymw_server.embedded.scheduling.scheduler import Scheduler
from pymw_server.embedded.scheduling.work_choice import Assignment
from pymw_server.embedded.stays import exchange, fitting
from pymw_server.embedded.stays.carriers import Carrier
from pymw_server.embedded.stays.exchange import Exchange, Next
from pymw_server.embedded.stays.long_polls import LongPolls
from pymw_server.embedded.validation.validator import Validator

log = logging.getLogger(__name__)

_LARGE_ASK = 100_000  # bytes, which are read in a thread


class StayHandler:
    """Serves the workers that stay."""

    def __init__(
        self,
        layout: Layout,
        scheduler: Scheduler,
        writer: Writer,
        files: FileServer,
        news: News,
        validator: Validator,
    ) -> None:
        self._layout = layout
        self._scheduler = scheduler
        self._writer = writer
        self._files = files
        self._validator = validator
        self._exchange = Exchange(scheduler)
        self.long_polls = LongPolls(writer, self._exchange, news)

    def route(self) -> Route:
        """Return the route for asks."""
        return Route(self._scheduler.settings.path + wire.ROUTE, self._answer, methods=["POST"])

    async def _answer(self, http: Request) -> Response:
        body = await request_limits.body(http, wire.MOST_BYTES)
        address = request_limits.address_of(http)
        try:
            is_large = len(body) > _LARGE_ASK
            ask = await asyncio.to_thread(wire.read_ask, body) if is_large else wire.read_ask(body)
        except FormatError as error:
            log.info("%s sent an ask that cannot be read: %s", address, error)
            return PlainTextResponse("the ask cannot be read\n", 400)
        carrier = self._scheduler.carriers.find(ask.secret)
        if carrier is None:
            return PlainTextResponse("no stay has this secret\n", 403)
        request_limits.exempt(http)
        try:
            step = await self._next_step(http, carrier, ask)
        except UploadRefused as error:
            log.info("%s: outputs refused: %s", address, error)
            return request_limits.busy()
        if step.guest is None:
            return _response(wire.Answer(step.action).pack())
        return _response(await self._files.disk.run(partial(self._packed, carrier, step.guest, ask.has)))

    async def _next_step(self, http: Request, carrier: Carrier, ask: wire.Ask) -> Next:
        """Take what a worker says, and wait for a job if it wants one. Raises UploadRefused."""
        self.long_polls.release(carrier)
        carrier.last_ask = time.time()  # the disk and the writer may be slow, which is not its silence
        digests: Mapping[str, Digest] = {}
        if ask.state == wire.DONE and ask.job == carrier.held.name and self._is_known(carrier.held):
            digests = await self._files.disk.run(partial(self._store, carrier.held, ask.outputs))

        def answer(db: sqlite3.Connection) -> Next:
            address = request_limits.address_of(http)
            return self._exchange.answer(db, carrier, ask, digests, address, time.time())

        step = await self._writer.run(answer)
        if any(digest.has_agreement for digest in digests.values()):
            self._validator.wake()
        if step is not exchange.NOTHING or not exchange.wants_job(ask) or not ask.wait:
            return step
        held = self.long_polls.hold(carrier, ask)
        disconnection: asyncio.Future[Any] = asyncio.ensure_future(http.receive())
        try:
            await asyncio.wait([held, disconnection], return_when=asyncio.FIRST_COMPLETED)
        finally:
            disconnection.cancel()
            if not held.done():
                self.long_polls.release(carrier)
        carrier.last_ask = time.time()
        return held.result()

    def _is_known(self, job: Assignment) -> bool:
        """Return False if a job's program has removed it, so that nothing would remove its outputs."""
        return removal.is_output(self._files.reader, jobs.output_name(job.name, job.nonce, 0))

    def _store(self, job: Assignment, contents: Mapping[str, bytes]) -> dict[str, Digest]:
        """Store outputs as uploads; return the digests of all that have arrived. Raises UploadRefused."""
        uploads, digests = self._files.uploads, {}
        for position, output in enumerate(job.workunit.outputs):
            name, data = jobs.output_name(job.name, job.nonce, position), contents.get(output.logical_name)
            if data is not None and len(data) <= job.workunit.max_nbytes_of(output):
                md5 = hashlib.md5(data, usedforsecurity=False).hexdigest()
                upload = uploads.begin(UploadHead(name, len(data), md5, offset=0))
                try:
                    if upload.is_wanted():
                        upload.finish(data)
                finally:
                    upload.end()
            if (digest := uploads.digest(name)) is not None:
                digests[name] = digest
        return digests

    def _packed(self, carrier: Carrier, guest: Assignment, kept: Collection[str]) -> bytes:
        """Return the answer with a guest and the files that its worker lacks. Raises OSError."""
        workunit, outputs = guest.workunit, {}
        for position, output in enumerate(workunit.outputs):
            name, max_nbytes = (
                jobs.output_name(guest.name, guest.nonce, position),
                workunit.max_nbytes_of(output),
            )
            certificate = code_signing.certificate(name, max_nbytes, self._files.secret)
            outputs[output.logical_name] = wire.Output(name, max_nbytes, certificate)
        inputs = {file.logical_name: file.file for file in workunit.inputs}
        missing = fitting.missing_files(carrier.own, workunit, kept)
        files = {name: self._layout.download(name).read_bytes() for name in missing}
        job = wire.Job(guest.name, workunit.command_line, inputs, outputs, files)
        packed: bytes = wire.Answer(wire.JOB, job).pack()
        return packed


def _response(answer: bytes) -> Response:
    return Response(answer, media_type="application/octet-stream")
