"""Simulates clients whose workers stay, without running tasks: the load for many_computers.py.

A client sends a real client's request as often as the project tells it to, and when a job has ended. It also
transfers its jobs' files. Each worker has its own connection. Its messages, their pace and the length of its
stay come from the real worker's code.
"""

from __future__ import annotations

import asyncio
import contextlib
import random
import re
import time
from collections import Counter
from dataclasses import dataclass, field

from pymw_server.embedded.records.stages import order_in_reply
from pymw_worker import names
from pymw_worker.stay import lease, messages, own_heartbeat
from pymw_worker.stay.messages import Answer, Ask
from pymw_worker.stay.pacing import Pacer
from pymw_worker.system.clock import Clock

from benchmarks.simulated_clients import ABOUT, ARGUMENTS, OUTPUT, RESULT, Plan, ready, report, upload

_LATENESS = 2.0  # seconds, at most, by which a client's timers delay its request
_LEAST_PAUSE = 5.0  # seconds between two requests of a client
_CLIENT_TIMEOUT = 300.0  # seconds
_BUFFER = 8640  # seconds of work that a client wants for each processor
_INVITATION = re.compile(rb"<workunit>\n<name>([^<]*)</name>(?:(?!</workunit>).)*?pymw_stay_(\w+)<", re.S)
_ABORT = re.compile(rb"<result_abort(?:_if_not_started)?>\s*<name>([^<]*)")
_ABORTED = b"<result>\n<name>%s</name>\n<exit_status>202</exit_status>\n<state>6</state>\n</result>\n"
_OTHER = b"<other_result>\n<name>%s</name>\n</other_result>\n"
_ESTIMATE = b"<ip_result>\n<name>%s</name>\n<time_remaining>%f</time_remaining>\n</ip_result>\n"
_CLOCK = Clock()


@dataclass
class Traffic:
    """The totals of all computers.

    Attributes:
        requests: Their number, by route.
        latencies: The seconds of each request.
        running: The names of the results that are being computed.
    """

    requests: Counter[str] = field(default_factory=Counter)
    latencies: list[float] = field(default_factory=list)
    failures: int = 0
    running: set[str] = field(default_factory=set)


class Connection:
    """An HTTP connection, which is opened when it is needed. A reply may take `timeout` seconds."""

    def __init__(self, port: int, traffic: Traffic, timeout: float) -> None:
        self._port, self._traffic, self._timeout = port, traffic, timeout
        self._streams: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    async def post(self, route: str, body: bytes) -> bytes:
        """Post to a route of the project; otherwise it is like `send`."""
        self._traffic.requests[route] += 1
        return await self.send(b"%s%d\r\n\r\n%s" % (ready(f"/pymw/{route}"), len(body), body))

    async def send(self, request: bytes) -> bytes:
        """Return the body of a request's reply. Raises ConnectionError."""
        began = time.monotonic()
        try:
            if self._streams is None or self._streams[0].at_eof():
                self.close()
                self._streams = await asyncio.open_connection("127.0.0.1", self._port)
            reader, writer = self._streams
            writer.write(request)
            head = await asyncio.wait_for(reader.readuntil(b"\r\n\r\n"), self._timeout)
            if not head.startswith(b"HTTP/1.1 200"):
                raise ConnectionError(head)
            body = await reader.readexactly(int(re.findall(rb"content-length: (\d+)", head)[0]))
        except (TimeoutError, OSError, EOFError) as error:
            self._traffic.failures += 1
            self.close()
            raise ConnectionError from error
        finally:
            self._traffic.latencies.append(time.monotonic() - began)
        return body

    def close(self) -> None:
        """End it. A later request opens it again."""
        if self._streams is not None:
            self._streams[1].close()
        self._streams = None


class Worker:
    """The worker of one job, whose calls take `seconds` each. Without a secret, it is not invited to stay."""

    def __init__(self, port: int, secret: str, seconds: float, traffic: Traffic) -> None:
        self._connection = Connection(port, traffic, messages.HOLD + messages.SILENCE)
        self._secret, self._seconds, self._traffic = secret, seconds, traffic
        self._end = 0.0  # of its stay

    async def run(self, name: str) -> None:
        """Compute the job's own task, and then its guests."""
        if not self._secret:
            self._traffic.running.add(name)
            try:
                await asyncio.sleep(self._seconds)
            finally:
                self._traffic.running.discard(name)
            return
        with contextlib.suppress(ConnectionError), contextlib.closing(self._connection):
            await self._compute(name, messages.STARTED, Pacer(_CLOCK, 0.0, own_heartbeat.RETRY_PERIOD))
            self._end = time.monotonic() + lease.length(time.time(), random.randrange(1000))
            while guest := (await self._send(self._ask(name, messages.DONE, self._seconds))).job:
                name = guest.name
                await self._compute(name, messages.RUNNING, Pacer(_CLOCK, messages.BEAT, messages.BEAT))

    async def _compute(self, name: str, state: str, pacer: Pacer) -> None:
        began = time.monotonic()
        self._traffic.running.add(name)
        try:
            while (elapsed := time.monotonic() - began) < self._seconds:
                ask = self._ask(name, state, elapsed)
                if pacer.is_time_to_look() and pacer.lets_pass(ask):
                    with contextlib.suppress(ConnectionError):
                        await self._beat(ask, pacer)
                await asyncio.sleep(min(pacer.next_look - _CLOCK.now(), self._seconds - elapsed))
        finally:
            self._traffic.running.discard(name)

    async def _beat(self, ask: Ask, pacer: Pacer) -> None:
        answer = await self._send(ask)
        is_crowded = ask.state == messages.STARTED and answer.delivered is None
        if is_crowded:
            self._connection.close()
        pacer.take(answer, own_heartbeat.CROWDED_PERIOD if is_crowded else messages.BEAT)

    def _ask(self, name: str, state: str, elapsed: float) -> Ask:
        ask = Ask(self._secret, name, state)
        ask.is_lasting = True
        ask.elapsed = ask.cpu = elapsed
        ask.left = max(0.0, self._end - time.monotonic())
        if state == messages.DONE:
            ask.outputs = dict(zip((names.RESULT, names.LOG), ABOUT, strict=True))
        return ask

    async def _send(self, ask: Ask) -> Answer:
        return messages.read_answer(await self._connection.post(messages.ROUTE, ask.pack()))


@dataclass
class _Job:
    """A job that a client has, with the requests that upload its outputs."""

    secret: str
    uploads: list[bytes]
    report: bytes
    worker: asyncio.Task[None] | None = None
    started: float = 0.0


class Computer:
    """One client, whose calls take `seconds` each. `template` is that of a Swarm."""

    def __init__(self, plan: Plan, template: bytes, number: int, seconds: float, traffic: Traffic) -> None:
        self._plan, self._seconds, self._traffic = plan, seconds, traffic
        self._connection = Connection(plan.port, traffic, _CLIENT_TIMEOUT)
        template = re.sub(rb"<host_cpid>[^<]*", b"<host_cpid>%032x" % (number + 1), template)
        template = re.sub(rb"<in_progress_results>.*</in_progress_results>", b"", template, flags=re.S)
        template = re.sub(rb"(<total(_active)?_duration>)[^<]*", rb"\1@clock", template)
        self._head = template.partition(b"<hostid>")[0]
        self._tail = template.partition(b"</rpc_seqno>")[2]
        self._key, self._hostid, self._seqno = b"", b"0", 0
        self._jobs: dict[bytes, _Job] = {}
        self._reports: list[bytes] = []

    async def run(self, delay: float) -> None:
        """Join after this many seconds, and work until this is cancelled."""
        await asyncio.sleep(delay)
        while True:
            delay = 60.0  # a client's least back-off
            with contextlib.suppress(ConnectionError):
                await self._upload()
                self._start_jobs()
                reply = await self._connection.post("cgi", self._request())
                await self._obey(reply)
                self._start_jobs()
                delay = float(re.findall(rb"<next_rpc_delay>([^<]*)", reply)[0]) + _LATENESS * random.random()
            await self._pause(delay)

    async def _pause(self, seconds: float) -> None:
        """Wait for this long, or until there is something to report."""
        await asyncio.sleep(_LEAST_PAUSE)
        if self._reports:
            return
        timer = asyncio.create_task(asyncio.sleep(seconds - _LEAST_PAUSE))
        workers = [job.worker for job in self._jobs.values() if job.worker]
        await asyncio.wait([timer, *workers], return_when=asyncio.FIRST_COMPLETED)
        timer.cancel()

    def _request(self) -> bytes:
        now, processors = time.monotonic(), self._plan.tasks
        estimates = []
        for name, job in self._jobs.items():
            elapsed = now - job.started if job.worker else 0.0
            estimates.append(_ESTIMATE % (name, abs(self._seconds - elapsed)))
        wanted = max(0, processors * _BUFFER - self._seconds * len(self._jobs))
        idle = max(0, processors - len(self._jobs))
        tail = self._tail.replace(b"@clock", b"%f" % now).replace(b"instances>@", b"instances>%d" % idle)
        self._seqno += 1
        parts = (
            self._head,
            b"<hostid>%s</hostid>\n<rpc_seqno>%d</rpc_seqno>\n" % (self._hostid, self._seqno - 1),
            self._key,
            *self._reports,
            b"<other_results>\n%s</other_results>\n" % b"".join(_OTHER % name for name in self._jobs),
            b"<in_progress_results>\n%s</in_progress_results>\n" % b"".join(estimates),
            tail.replace(b">@", b">%d" % wanted),
        )
        return b"".join(parts)

    async def _obey(self, reply: bytes) -> None:
        self._reports = []
        if hostid := re.search(rb"<hostid>(\d+)", reply):
            self._hostid, self._seqno = hostid[1], 0
        if key := re.search(rb"<code_sign_key>.*?</code_sign_key>\n", reply, re.S):
            self._key = key[0]
        for name in _ABORT.findall(reply):
            if worker := self._jobs.pop(name).worker:
                worker.cancel()
            self._reports.append(_ABORTED % name)
        secrets = dict(_INVITATION.findall(reply))
        outputs = {name: (most, signature) for name, most, signature in OUTPUT.findall(reply)}
        results = sorted(RESULT.findall(reply), key=lambda result: order_in_reply(result[0].decode()))
        for name, *files in results:
            uploads = [upload(file, *outputs[file], data) for file, data in zip(files, ABOUT, strict=True)]
            secret = secrets.get(name.rpartition(b"_")[0], b"")
            self._jobs.setdefault(name, _Job(secret.decode(), uploads, report(name, files)))
        for path in ARGUMENTS.findall(reply):
            await self._connection.send(b"GET %s HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n" % path)

    def _start_jobs(self) -> None:
        for name, job in list(self._jobs.items())[: self._plan.tasks]:
            if job.worker is None:
                worker = Worker(self._plan.port, job.secret, self._seconds, self._traffic)
                job.worker = asyncio.create_task(worker.run(name.decode()))
                job.started = time.monotonic()

    async def _upload(self) -> None:
        for name, job in list(self._jobs.items()):
            if job.worker and job.worker.done():
                job.worker.result()
                for request in job.uploads:
                    await self._connection.send(request)
                self._reports.append(self._jobs.pop(name).report)
