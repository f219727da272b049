"""The URL at which workers that stay deliver their outputs, and ask for jobs."""

from __future__ import annotations

import asyncio
import contextlib
import json
import logging
import sqlite3
import time
from collections.abc import Mapping
from functools import partial
from typing import Any

from pymw_worker.errors import FormatError
from pymw_worker.stay import messages as wire
from pymw_worker.stay.connection import PUT_OFF_HEADER
from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.routing import Route

from pymw_server.embedded.http import request_limits
from pymw_server.embedded.http.file_server import FileServer
from pymw_server.embedded.http.news import News
from pymw_server.embedded.http.uploads import Digest, UploadHead, UploadRefused
from pymw_server.embedded.http.writer import Writer
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import last_requests, stays
from pymw_server.embedded.records.stays import Carrier, HeldJob
from pymw_server.embedded.scheduling.request import SchedulerRequest
from pymw_server.embedded.scheduling.scheduler import Scheduler
from pymw_server.embedded.stays import exchange, guest_inputs, outputs
from pymw_server.embedded.stays.exchange import Exchange, Next
from pymw_server.embedded.stays.guest_inputs import Transfer
from pymw_server.embedded.stays.long_polls import LongPolls
from pymw_server.embedded.validation.validator import Validator

log = logging.getLogger(__name__)

_LARGE_ASK = 100_000  # bytes, which are read in a thread
_WITH_GUESTS = "name IN (SELECT value FROM json_each(?)) AND guest IS NOT NULL"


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

    async def take_spares(self, request: SchedulerRequest, address: str) -> None:
        """Take the guests' results that a client has uploaded, before its report ends their carriers.

        The secret in a spare proves that it is the worker's, as in any other ask. Raises OSError.
        """
        if not request.reports:
            return
        reader, names = self._files.reader, json.dumps([report.name for report in request.reports])
        for carrier in stays.where(reader, _WITH_GUESTS, names):
            if (guest := stays.held(reader, carrier)) is None:
                continue
            ask = await self._files.disk.run(partial(outputs.spare_ask, self._files.uploads, carrier, guest))
            sender = stays.with_secret(reader, ask.secret) if ask else None
            if ask and sender and sender.name == carrier.name:
                with contextlib.suppress(UploadRefused):  # only if the ask itself has outputs
                    await self._take(sender, ask, address)

    async def _answer(self, http: Request) -> Response:
        body = await request_limits.body(http, wire.MOST_BYTES)
        address = request_limits.address_of(http)
        try:
            is_large = len(body) > _LARGE_ASK
            ask = await asyncio.to_thread(wire.read_ask, body) if is_large else wire.read_ask(body)
        except FormatError as error:
            log.info("%s sent an ask that cannot be read: %s", address, error)
            return PlainTextResponse("the ask cannot be read\n", 400)
        carrier = stays.with_secret(self._files.reader, ask.secret)
        if carrier is None or carrier.ended is not None:
            return PlainTextResponse("no stay has this secret\n", 403)
        request_limits.exempt(http)
        try:
            with self.long_polls.asking(carrier):
                step = await self._next_step(http, carrier, ask)
        except UploadRefused as error:
            log.info("%s: outputs refused: %s", address, error)
            return PlainTextResponse(f"{error}\n", 503, dict([PUT_OFF_HEADER]))
        if step.guest is not None:
            inputs, present = step.guest.workunit.inputs, {*step.held, *ask.has}
            files = guest_inputs.plan(self._files.reader, inputs, present, step.prefers_downloads)
            return _response(await self._files.disk.run(partial(self._packed, step, step.guest, files)))
        answer = step.answer()
        answer.expects_work = exchange.wants_job(ask) and self._expects_work(carrier)
        if ask.state == wire.STARTED:
            answer.outputs = outputs.certified(
                carrier.name, carrier.nonce, carrier.workunit, self._files.secret
            )
        return _response(answer.pack())

    async def _next_step(self, http: Request, carrier: Carrier, ask: wire.Ask) -> Next:
        """Take what a worker says, and wait for a job if it wants one. Raises UploadRefused."""
        if ask.state != wire.BUSY:  # that one comes beside another ask
            self.long_polls.release(carrier)
        step = await self._take(carrier, ask, request_limits.address_of(http))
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
        return held.result()

    async def _take(self, carrier: Carrier, ask: wire.Ask, address: str) -> Next:
        """Store an ask's outputs, and take what it says. Raises UploadRefused."""
        digests: Mapping[str, Digest] = {}
        job = stays.held(self._files.reader, carrier) if ask.state == wire.DONE else None
        if job is not None and job.name == ask.job:
            digests = await self._files.disk.run(
                partial(outputs.store, self._files.uploads, job, ask.outputs)
            )
        if ask.piece is not None and not await self._has_room(ask.piece):
            ask.piece = None  # the heartbeat itself still counts

        def answer(db: sqlite3.Connection) -> Next:
            return self._exchange.answer(db, carrier, ask, digests, address, time.time())

        step = await self._writer.run(answer)
        if any(digest.has_agreement for digest in digests.values()):
            self._validator.wake()
        return step

    async def _has_room(self, piece: wire.Piece) -> bool:
        head = UploadHead(piece.part, piece.size, "", piece.offset)
        try:
            await self._files.disk.run(partial(self._files.uploads.require_room, head))
        except UploadRefused:
            return False
        return True

    def _expects_work(self, carrier: Carrier) -> bool:
        """Return whether a worker without a job should wait long: its computer has nothing better to do."""
        if not self._scheduler.crowd.has_room_for_polls:
            return False
        request = last_requests.find(self._files.reader, carrier.host)
        return request is not None and not request.others_have_work

    def _packed(self, step: Next, guest: HeldJob, transfer: Transfer) -> bytes:
        """Return the answer with a guest and its files. Raises OSError.

        If the client has deleted a large file since the guest was chosen, the worker gives the guest back.
        """
        workunit = guest.workunit
        inputs = {file.logical_name: file.file for file in workunit.inputs}
        certified = outputs.certified(guest.name, guest.nonce, workunit, self._files.secret)
        files = {name: self._layout.download(name).read_bytes() for name in transfer.in_answer}
        job = wire.Job(guest.name, workunit.command_line, inputs, certified, files, transfer.downloads)
        answer = step.answer(job)
        # Downloads are in the slot, and so take room from the files of kept processes.
        answer.disk = max((step.disk or 0.0) - transfer.download_bytes, wire.MOST_KEPT)
        packed: bytes = answer.pack()
        return packed


def _response(answer: bytes) -> Response:
    return Response(answer, media_type="application/octet-stream")
