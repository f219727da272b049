"""The real scheduler and database under a fake clock, with clients that do only what a test tells them."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field, replace
from pathlib import Path

from pymw.boinc.protocol.exit_statuses import ABORTED_BY_PROJECT
from pymw.boinc.protocol.jobs import TYPICAL_FPOPS, Input, Workunit
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw.boinc.protocol.waiting_reasons import Reason
from pymw_server.embedded.http.uploads import Digest
from pymw_server.embedded.records import database, submission, waiting
from pymw_server.embedded.scheduling.request import Computer, ReportedResult, SchedulerRequest, UploadedFile
from pymw_server.embedded.scheduling.scheduler import Scheduler
from pymw_server.embedded.scheduling.work_choice import Fit, StayingWorker
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.validation import deadlines

from tests.embedded.fake_volunteer import Reply, md5
from tests.embedded.server_core import empty_project, next_job

SETTINGS = Settings(name="Lab", url="http://127.0.0.1:8080/pymw/")
_BUFFER = 50_000.0  # seconds of work that a client asks for, for each processor


@dataclass
class Client:
    """A client that runs its tasks in the order of their arrival, and those of one reply as real ones do.

    Attributes:
        tasks: The name of each result's output, by the result's name.
        remaining: Its estimates for them, if it sends any.
    """

    computer: Computer
    hostid: int = 0
    seqno: int = 0
    tasks: dict[str, str] = field(default_factory=dict)
    reports: list[ReportedResult] = field(default_factory=list)
    messages: list[tuple[str, TaskMessages]] = field(default_factory=list)
    remaining: dict[str, float] | None = None

    @property
    def running(self) -> list[str]:
        return list(self.tasks)[: self.computer.processors]

    def end(self, name: str, seconds: float = 0.0, status: int = 0, stderr: str = "") -> None:
        output = self.tasks.pop(name)
        files = {} if status else {output: UploadedFile(1, "a", False)}
        self.reports.append(ReportedResult(name, status, 3 if status else 5, 0.0, seconds, stderr, files))


class Bench:
    """A project. Its jobs are named PROGRAM_NUMBER, and their results PROGRAM_NUMBER_ATTEMPT."""

    def __init__(self, db: sqlite3.Connection) -> None:
        self.db = db
        self.now = 1e6
        self.scheduler = Scheduler(SETTINGS, "key", b"secret", str)
        self._numbers: dict[str, int] = {}
        db.execute("PRAGMA synchronous = OFF")
        db.execute("INSERT INTO input_file (name, nbytes, md5, created) VALUES ('bundle', 1, '', 0)")

    def submit(self, program: str, count: int = 1, seconds: float | None = 1.0, **about) -> None:
        """Submit jobs that state this run time. `about` is more of their workunits."""
        first = self._numbers.get(program, 0) + 1
        self._numbers[program] = first + count - 1
        if seconds is not None:
            about["rsc_fpops_est"] = seconds * TYPICAL_FPOPS
        inputs = (Input("bundle", "code", sticky=True),)
        job = Workunit(name="", inputs=inputs, batch=program, function="f", **{"network": False, **about})
        with database.transaction(self.db):
            jobs = (replace(job, name=f"{program}_{number}") for number in range(first, first + count))
            submission.submit(self.db, jobs, self.now)

    def client(self, processors: int = 1, lent_memory: float = 8e9) -> Client:
        """Attach a new client."""
        computer = Computer(
            "", "", "", processors, TYPICAL_FPOPS, 8e9, processors=processors, lent_memory=lent_memory
        )
        client = Client(computer)
        self.ask(client, wants_work=False)
        return client

    def ask(self, client: Client, wants_work: bool = True, **more) -> list[str]:
        """Let a client make a request and obey the reply; return the names of its new results."""
        processors = client.computer.processors
        idle = max(0, processors - len(client.tasks))
        request = SchedulerRequest(
            *(
                "0" * 32,
                client.hostid,
                client.seqno,
                "7",
                ("p",),
                wants_work,
                processors * _BUFFER,
                idle,
                "key",
            ),
            computer=client.computer,
            reports=client.reports,
            messages=client.messages,
            others=set(client.tasks),
            remaining=client.remaining,
            **more,
        )
        digests = {name: Digest(1, "a", b"a" * 32) for report in client.reports for name in report.files}
        with database.transaction(self.db):
            reply = Reply(self.scheduler.answer(self.db, request, digests, "", self.now))
        client.reports, client.messages, client.seqno = [], [], client.seqno + 1
        if hostid := reply.value("hostid"):
            client.hostid, client.seqno = int(hostid), 0
        unstarted = set(reply.names("result_abort_if_not_started")) - set(client.running)
        for name in [*reply.names("result_abort"), *sorted(unstarted)]:
            client.end(name, status=ABORTED_BY_PROJECT)
        new = {Reply(text).value("name"): Reply(text).value("file_name") for text in reply.blocks("result")}
        client.tasks.update(sorted(new.items(), key=lambda task: md5(task[0].encode())))
        return list(new)

    def run(
        self, client: Client, count: int, seconds: Callable[[str], float] = lambda name: 1.0
    ) -> list[str]:
        """Let a client with one processor do this many tasks; return their jobs' names in order."""
        done = []
        for _ in range(count):
            self.ask(client)
            if not client.tasks:
                break
            (name,) = client.running
            self.now += seconds(name)
            client.end(name, seconds(name))
            done.append(name.rpartition("_")[0])
        return done

    def next_guest(self, client: Client, stay: str, fits: Callable[..., bool]) -> object:
        """Return the scheduler's answer to a worker that stays."""

        def fit(*job: object) -> Fit:
            return Fit.NOW if fits(*job) else Fit.NO

        with database.transaction(self.db):
            return next_job(self.scheduler, self.db, client.hostid, StayingWorker(stay, fit), self.now)

    def tidy(self) -> None:
        with database.transaction(self.db):
            deadlines.tidy(self.db, SETTINGS, 1e6, self.now)

    def why(self, job: str) -> Reason:
        return waiting.of_workunits(self.db, SETTINGS, [job], self.now)[job]

    def has_failed(self, job: str) -> bool:
        return bool(self.db.execute("SELECT error_mask FROM workunit WHERE name = ?", (job,)).fetchone()[0])


@contextmanager
def opened(folder: Path) -> Iterator[Bench]:
    with closing(database.connect(empty_project(folder))) as db:
        yield Bench(db)
