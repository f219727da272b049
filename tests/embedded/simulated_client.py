"""The model of a volunteer's client and its workers, for simulation.py.

A client asks at the pace that the scheduler sets, and as soon as it has a result. It asks for hours of work,
runs its jobs in the order of their arrival, and obeys aborts. While it is suspended, its tasks stand still,
and it either keeps asking or falls silent. When it is switched off, its tasks lose what they have not saved.

An invited job stays as the real worker does (pymw_worker/stay/staying.py), with the worker's own constants.
"""

from __future__ import annotations

import hashlib
import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from enum import Enum, auto

from pymw.boinc.protocol.exit_statuses import ABORTED_BY_PROJECT
from pymw.boinc.protocol.jobs import TYPICAL_FPOPS
from pymw_server.embedded.http.uploads import Digest
from pymw_server.embedded.scheduling.request import (
    Clocks,
    Computer,
    ReportedResult,
    SchedulerRequest,
    UploadedFile,
)
from pymw_worker.stay import lease, messages
from pymw_worker.stay.messages import Ask
from pymw_worker.stay.status import LONG

from tests.embedded.fake_volunteer import Reply, md5
from tests.embedded.server_core import KEY, Given, ServerCore, given_in

POLL = 5.0  # seconds that a client takes to notice that it should ask
_START = 1.0  # seconds that it takes to start a job: it looks once a second
_BACK_OFF = 60.0  # seconds after a request that has failed; the least of a real client
_BUFFER = 2.4 * 3600  # seconds of work, for each processor
_BEAT = messages.SILENCE - 1  # rarer than the real beats, which would only make the simulation slower
_LOOK = 1.0  # seconds between the server's looks for a job for a waiting worker
_DIGEST = Digest(1, "a", hashlib.sha256(b"a").digest())


class Mode(Enum):
    COMPUTING = auto()
    SUSPENDED = auto()  # it keeps asking
    SILENT = auto()  # it is suspended together with its network
    OFF = auto()
    LEFT = auto()  # for good, and its script tells the project, unless the server is away


@dataclass(frozen=True)
class Model:
    """A computer.

    Attributes:
        speed, benchmark: What it does and what it claims, relative to a typical computer.
        changes: The seconds after the submission from which it is in each mode. It begins by computing.
        availability: The part of the time in which it computes, as its client has measured it.
        memory, disk: The bytes that it lends, if it is a SmallClient; otherwise 0.
        node, identity: If a script has started it.
        allocation_end: The seconds after the submission at which that script expects its batch job to end.
        idle_limit: Its option --idle.
    """

    speed: float = 1.0
    benchmark: float = 1.0
    processors: int = 1
    changes: Sequence[tuple[float, Mode]] = ()
    availability: float = 1.0
    memory: float = 0.0
    disk: float = 0.0
    node: str = ""
    identity: str = ""
    allocation_end: float | None = None
    idle_limit: float = math.inf


@dataclass
class Task:
    """A result on a computer. Its figures, except `elapsed`, are seconds of a typical computer.

    Attributes:
        saves_every: The distance between its checkpoints.
        done: Negative while it is being started.
    """

    given: Given
    size: float
    saves_every: float = math.inf
    done: float = 0.0
    elapsed: float = 0.0

    @property
    def saved(self) -> float:
        return 0.0 if self.done < self.saves_every else self.done - self.done % self.saves_every

    @property
    def has_reported_checkpoint(self) -> bool:
        return bool(self.saved) and self.elapsed * self.saved / self.done >= LONG


@dataclass
class Job:
    """A client's job, with its worker.

    Attributes:
        task: What it computes: its own task, a guest, or nothing.
        finished: The task whose result the project does not have yet.
        due: When its worker asks next.
        is_open: Whether the project knows of its stay.
        ends: Until when it takes guests.
        idle_since, outage_since: When it last had a task, and when it first missed the server.
    """

    own: Task
    task: Task | None
    due: float
    finished: Task | None = None
    is_open: bool = False
    ends: float = math.inf
    idle_since: float = 0.0
    outage_since: float = math.inf


class Client:
    """The state of a model.

    Args:
        begin: The time to which the model's changes refer.
        first: When it asks for the first time.
        make_task: Returns the task of a result.

    Attributes:
        computed: All its computing, in seconds of a typical computer.
        last_ask: When one of its workers has last reached the server.
    """

    def __init__(self, model: Model, begin: float, first: float, make_task: Callable[[Given], Task]) -> None:
        self.model = model
        self.computed = 0.0
        self.last_ask = -math.inf
        self._make_task = make_task
        self._changes = [(begin + time, mode) for time, mode in reversed(model.changes)]  # the next one last
        self._time = self._due = first
        self._script_due = first if model.identity else math.inf
        self._begin = begin
        self._mode = Mode.COMPUTING
        self._hostid = self._seqno = 0
        self._session, self._uptime, self._active_time = 1.0, 0.0, 0.0
        self._jobs: dict[str, Job] = {}
        self._reports: list[ReportedResult] = []
        self._spares: list[tuple[Ask, Task]] = []

    def next_event(self) -> float:
        times = [self._time + (job.task.size - job.task.done) / self.model.speed for job in self._computing()]
        times += [time for time, _ in self._changes[-1:]]
        times += [job.due for job in self._in_contact()]
        return min([*times, min(self._due, self._script_due) if self._can_ask() else math.inf])

    def advance(self, now: float) -> None:
        """Let time pass, at most until the next event."""
        seconds, self._time = now - self._time, now
        self._uptime += seconds * (self._mode is not Mode.OFF)
        self._active_time += seconds * (self._mode is Mode.COMPUTING)
        for job in self._computing():
            self._compute(job, seconds)
        while self._changes and self._changes[-1][0] <= now:
            self._change(self._changes.pop()[1])

    def act(self, server: ServerCore | None) -> None:
        """Send what is due. None stands for a server that is away."""
        if self._mode is Mode.LEFT and server:
            server.leave(self.model.identity, self._time)
        for job in self._in_contact():
            if job.due <= self._time and server:
                self._talk(job, server)
            elif job.due <= self._time:
                self._miss_server(job)
        if self._can_ask() and self._script_due <= self._time:
            self._script_due = self._time + (2 * POLL if server else POLL)
            if server:
                self._run_script(server)
        if self._can_ask() and self._due <= self._time:
            if server is None:
                self._due = self._time + (POLL if self.model.identity else _BACK_OFF)
            else:
                self._ask(server)

    def _run_script(self, server: ServerCore) -> None:
        """Let the script ask, and leave if its computer has been idle for too long."""
        end = self.model.allocation_end
        time_left = None if end is None else max(0.0, self._begin + end - self._time)
        status = server.status(self.model.identity, self._time, time_left)
        if float(status.get("idle", 0)) < self.model.idle_limit:
            return
        self._mode, self._changes = Mode.LEFT, []
        server.leave(self.model.identity, self._time)

    def _can_ask(self) -> bool:
        return self._mode in (Mode.COMPUTING, Mode.SUSPENDED)

    def _started(self) -> list[Job]:
        return list(self._jobs.values())[: self.model.processors]

    def _computing(self) -> list[Job]:
        return [job for job in self._started() if job.task] if self._mode is Mode.COMPUTING else []

    def _in_contact(self) -> list[Job]:
        """Return the jobs whose workers run, and may use the network."""
        if self._mode is Mode.SUSPENDED:  # a job that has reported a checkpoint had to quit
            staying = [job for job in self._started() if job.is_open]
            return [job for job in staying if not (job.task and job.task.has_reported_checkpoint)]
        return self._started() if self._mode is Mode.COMPUTING else []

    def _compute(self, job: Job, seconds: float) -> None:
        task, before = job.task, max(0.0, job.task.done)
        task.done += seconds * self.model.speed
        task.elapsed += seconds
        self.computed += max(0.0, task.done) - before
        if task.has_reported_checkpoint:
            job.ends = self._time
        if task.done < task.size - 1e-6:
            return
        if not job.own.given.secret:
            self._end(job, 0)
            return
        if task is job.own:
            job.ends = min(job.ends, self._time + lease.length(self._time, self._hostid))
        job.task, job.finished, job.due, job.idle_since = None, task, self._time, self._time

    def _change(self, mode: Mode) -> None:
        self._mode = mode
        if mode is Mode.OFF:
            self._session = self._time
        for job in self._started() if mode is not Mode.COMPUTING else ():
            if job.task is None and mode is Mode.OFF:
                self._end(job, 0)
            elif job.task and (job.task.has_reported_checkpoint or mode is Mode.OFF):  # it starts again
                job.task.elapsed *= job.task.saved / max(job.task.done, 1e-9)
                job.task.done = job.task.saved or -_START * self.model.speed
                job.ends = self._time if job.is_open else job.ends

    def _end(self, job: Job, status: int) -> None:
        own = job.own
        del self._jobs[own.given.name]
        if job.finished not in (None, own) and not status:
            self._spares.append((self._about(job, job.finished, messages.DONE), job.finished))
        files = {} if status else {own.given.output: UploadedFile(1, "a", False)}
        state = 6 if status else 5
        self._reports.append(ReportedResult(own.given.name, status, state, 0.0, own.elapsed, "", files))
        self._due = min(self._due, self._time + POLL)

    # The worker.

    def _talk(self, job: Job, server: ServerCore) -> None:
        job.outage_since, self.last_ask = math.inf, self._time
        if job.task is job.own:
            server.answer_worker(self._about(job, job.own, messages.STARTED), {}, self._time)
            job.due = math.inf
        elif job.task:
            self._beat(job, server)
        elif job.finished:
            self._ask_for_guest(job, server, self._about(job, job.finished, messages.DONE))
        else:
            state = messages.SUSPENDED if self._mode is Mode.SUSPENDED else ""
            self._ask_for_guest(job, server, self._about(job, None, state))

    def _beat(self, job: Job, server: ServerCore) -> None:
        state = messages.SUSPENDED if self._mode is Mode.SUSPENDED else messages.RUNNING
        step, _ = server.answer_worker(self._about(job, job.task, state), {}, self._time)
        job.due = self._time + _BEAT
        if step != messages.NOTHING:
            dropped, job.task, job.idle_since = job.task, None, self._time
            if self._mode is Mode.SUSPENDED:
                job.ends = self._time
            self._ask_for_guest(job, server, self._about(job, dropped, messages.DROPPED))

    def _ask_for_guest(self, job: Job, server: ServerCore, ask: Ask) -> None:
        ask.left = max(0.0, job.ends - self._time) if self._time - job.idle_since < lease.WAIT else 0.0
        digests = {job.finished.given.output: _DIGEST} if job.finished else {}
        step, guest = server.answer_worker(ask, digests, self._time)
        job.is_open, job.finished, job.due = True, None, self._time + _LOOK
        if step == messages.LEAVE or not ask.left:
            self._end(job, 0)
        elif guest:
            job.task, job.due = self._make_task(guest), self._time + _BEAT

    def _miss_server(self, job: Job) -> None:
        job.outage_since, job.due = min(job.outage_since, self._time), self._time + _LOOK
        if job.task is None:
            job.idle_since = self._time
            if not job.is_open or self._time - job.outage_since > lease.OUTAGE:
                self._end(job, 0)

    def _about(self, job: Job, task: Task | None, state: str) -> Ask:
        ask = Ask(job.own.given.secret, task.given.name if task else "", state)
        ask.is_lasting, ask.elapsed = True, task.elapsed if task else 0.0
        return ask

    # The client.

    def _ask(self, server: ServerCore) -> None:
        for ask, task in self._spares:
            server.answer_worker(ask, {task.given.output: _DIGEST}, self._time)
        digests = {name: _DIGEST for report in self._reports for name in report.files}
        reply = server.answer(self._request(), digests, self._time)
        self._reports, self._spares, self._seqno = [], [], self._seqno + 1
        self._due = self._time + float(reply.value("next_rpc_delay") or _BACK_OFF) + POLL
        self._obey(reply)

    def _obey(self, reply: Reply) -> None:
        if hostid := reply.value("hostid"):
            self._hostid, self._seqno = int(hostid), 0
        for name in reply.names("result_abort"):
            self._end(self._jobs[name], ABORTED_BY_PROJECT)
        for given in sorted(given_in(reply), key=lambda each: md5(each.name.encode())):
            held = {job.task.given.name.rpartition("_")[0] for job in self._jobs.values() if job.task}
            assert given.name.rpartition("_")[0] not in held
            task = self._make_task(given)
            task.done = -_START * self.model.speed
            self._jobs[given.name] = Job(task, task, self._time if given.secret else math.inf)

    def _request(self) -> SchedulerRequest:
        model = self.model
        held = sum(job.task.size - job.task.done for job in self._jobs.values() if job.task) / model.speed
        seconds = max(0.0, model.processors * _BUFFER - held)
        idle = max(0, model.processors - len(self._jobs))
        computer = Computer(
            *(model.identity, model.node, "", model.processors, model.benchmark * TYPICAL_FPOPS, 8e9),
            processors=model.processors,
            on_fraction=model.availability,
        )
        return SchedulerRequest(
            *(KEY, self._hostid, self._seqno, "7", ("p",), seconds + idle > 0, seconds, idle, "key"),
            computer=computer,
            reports=self._reports,
            others=set(self._jobs),
            clocks=Clocks(self._session, self._uptime, self._active_time),
        )
