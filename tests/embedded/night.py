"""A run's program, its project and a volunteer, with the steps of a night and what must hold after each.

The program is a separate process with the settings that we ship, and reaches a real project through a proxy.
Which calls a job makes is read from the project's files, so the checks rely on none of the program's records.
"""

from __future__ import annotations

import json
import os
import pickle
import resource
import signal
import sqlite3
import subprocess
import sys
import textwrap
import threading
from collections import Counter
from contextlib import ExitStack, closing, suppress
from dataclasses import dataclass
from pathlib import Path

import httpx
from pymw.boinc.remote.account_key import VARIABLE
from pymw_packager.client_process import dies_with_us
from pymw_server.embedded import backup
from pymw_server.embedded.http.serve import only_server
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_worker.errors import FormatError
from pymw_worker.formats import arguments, outcome
from pymw_worker.pickling import values

from tests.embedded.conftest import served
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.proxy import Proxy
from tests.support.waiting import wait_for

LINUX, WINDOWS = "x86_64-pc-linux-gnu", "windows_x86_64"
PROMISE = "you may now stop this program"
SOON = 120  # seconds
FIRST_JOBS = 7  # that a program makes for one processor before it knows the pace
LARGE = 1000  # from this number on, a call returns as many bytes

HEAD = """
import json, os, signal, sys, time
import pymw

signal.signal(signal.SIGINT, signal.default_int_handler)  # a shell's background jobs ignore it
OPTIONS = json.loads(sys.argv[1])
CALLS = json.loads(sys.argv[2])  # a list of numbers for each map

def square(x):
    return bytes(x) if x >= 1000 else x * x

def say(*words):
    print(*words, flush=True)

def opened():
    return pymw.Master("boinc", **OPTIONS)
"""
OBEDIENT = """
signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
with opened() as master:
    maps = [master.map(square, numbers, errors="return") for numbers in CALLS]
    say("submitted")
    for line in sys.stdin:
        exec(line)
        say("obeyed")
    say("values", sum(value == square(x) for m, xs in zip(maps, CALLS) for value, x in zip(m, xs)))
"""


@dataclass
class Job:
    """A workunit, as the project has it."""

    name: str
    calls: list[int]
    is_packed: bool
    is_open: bool
    has_result: bool
    priority: int
    spec: dict


class Network(Proxy):
    """Swallows requests while `flows` is not set."""

    def __init__(self) -> None:
        self.flows = threading.Event()
        self.flows.set()
        self.swallowed = 0
        super().__init__(0, sys.maxsize)

    def _await_line(self, nbytes: int) -> None:
        self.swallowed += not self.flows.is_set()
        self.flows.wait(10 * SOON)


class Night:
    """Has a method for each step. `check` is for after every step.

    Attributes:
        maps: The numbers of each map that the program submits.
        owed: The calls that were promised or computed: the run or the project must have each.
        computed: How often each call was computed, except in a job that was cancelled meanwhile. A program
            cancels a replaced job only after the project has the new one, so a client may still take it.
    """

    def __init__(self, folder: Path, monkeypatch, stack: ExitStack) -> None:
        self.folder, self.run = folder, folder / "sweep"
        self.network = stack.enter_context(closing(Network()))
        stack.callback(self.network.flows.set)
        self.options = {"project": f"http://127.0.0.1:{self.network.port}/pymw/", "run": str(self.run)}
        self.require()
        self.maps: list[list[int]] = []
        self.owed: set[int] = set()
        self.computed = Counter[int]()
        self.process: subprocess.Popen | None = None
        self.lines: list[str] = []
        self._calls_by_job: dict[str, tuple[list[int], bool]] = {}
        self._closed: set[str] = set()  # a restore may open these jobs again
        self._server = stack.enter_context(ExitStack())
        settings = {
            "name": "Lab",
            "url": "http://127.0.0.1:8080/pymw/",
            "unsigned": True,
            "keep_batches": 365,
        }
        Project.create(folder / "lab", **settings).close()
        self._serve()
        monkeypatch.setenv(VARIABLE, self.project.owner_key())
        stack.callback(self.kill)

    # The project.

    def _serve(self) -> None:
        self.project = self._server.enter_context(Project.open(self.folder / "lab"))
        self._server.enter_context(only_server(Layout(self.project.folder)))
        self.network.target = self._server.enter_context(served(self.project))
        address = f"http://127.0.0.1:{self.network.target}"
        self._http = self._server.enter_context(
            httpx.Client(base_url=address, timeout=30, trust_env=False, verify=False)
        )
        self.client = self.new_client(LINUX)

    def new_client(self, platform: str) -> FakeVolunteer:
        identity = f"{hash((platform, self.network.target)) % 16**32:032x}"
        return FakeVolunteer(self._http, self.project.volunteer_key(), identity, platforms=[platform])

    def back_up(self) -> None:
        backup.write(Layout(self.project.folder), self.folder / "lab.tar")

    def restore(self) -> None:
        """Go back to the backup. The project owes nothing until the program has made its promise again."""
        self.jobs()
        self._server.close()
        self.project.folder.rename(self.folder / f"lab-{len(list(self.folder.glob('lab-*')))}")
        backup.restore(self.folder / "lab.tar", self.folder / "lab")
        self._serve()
        self.owed &= self.saved()

    def jobs(self) -> list[Job]:
        with self.project._reading() as db:
            rows = db.execute("SELECT * FROM workunit").fetchall()
        jobs = []
        for row in rows:
            spec = json.loads(row["job"])
            with suppress(FormatError):  # the program is just removing it
                calls, is_packed = self._calls_of(row["name"], spec)
                is_open = row["canonical"] is None and not row["error_mask"]
                has_result = row["canonical"] is not None
                jobs.append(Job(row["name"], calls, is_packed, is_open, has_result, row["priority"], spec))
        self._closed.update(job.name for job in jobs if not job.is_open)
        return jobs

    def _calls_of(self, name: str, spec: dict) -> tuple[list[int], bool]:
        if name not in self._calls_by_job:
            file = Layout(self.project.folder).download(spec["inputs"][1]["file"])
            args, kwargs = pickle.loads(arguments.read(str(file)).pickle)
            calls = [pickle.loads(call)[0] for call in args[0]] if kwargs else [args]
            self._calls_by_job[name] = [_number_in(*call) for call in calls], bool(kwargs)
        return self._calls_by_job[name]

    def open_jobs(self) -> list[Job]:
        return [job for job in self.jobs() if job.is_open and job.name not in self._closed]

    def open_calls(self) -> list[int]:
        return sorted(x for job in self.open_jobs() for x in job.calls)

    # The volunteer.

    def take(self) -> None:
        self.client.ask(1e-3)

    def finish(self) -> bool:
        """Compute the jobs that the client has, or else a further one; return whether there was any."""
        known = {job.name for job in self.jobs()}
        self.client.tasks = {name: task for name, task in self.client.tasks.items() if task.workunit in known}
        if not self.client.tasks:
            self.take()
        jobs = {job.name: job for job in self.jobs()}
        tasks = [task for task in self.client.tasks.values() if task.workunit in jobs]
        for task in tasks:
            self.client.finish(task.name, self._result_of(jobs[task.workunit]))
        self.client.ask(0)
        names = {task.workunit for task in tasks}
        finished = [job for job in self.jobs() if job.name in names]
        self.owed.update(x for job in finished if job.has_result for x in job.calls)
        cancelled = {job.name for job in finished if not (job.is_open or job.has_result)}
        self.computed.update(x for name in names - cancelled for x in jobs[name].calls)
        return bool(tasks)

    def _result_of(self, job: Job) -> bytes:
        returned = [bytes(x) if x >= LARGE else x * x for x in job.calls]
        data = values.dumps((returned, {}) if job.is_packed else returned[0])
        words = job.spec["command_line"].split()
        path = self.folder / "result"
        if len(data) > int(words[words.index("--max-result") + 1]):
            outcome.write(str(path), outcome.UNRETURNABLE, "size", "it is too large")
        else:
            outcome.write(str(path), outcome.VALUE, value_bytes=data)
        return path.read_bytes()

    def finish_all(self) -> None:
        wait_for(lambda: not self.finish() and not self.open_jobs(), "all jobs to end", SOON, self.tell)

    # The program.

    def require(self, *packages: str) -> None:
        """Write the file that lists the program's packages, for the option environment."""
        (self.folder / "requirements.txt").write_text("\n".join(packages), encoding="utf-8")

    def start(self, body: str = OBEDIENT, **options) -> None:
        """Start the program. The options also hold for later starts."""
        self.options.update(options)
        program = self.folder / "sweep.py"
        program.write_text(HEAD + textwrap.dedent(body), encoding="utf-8")
        command = [*dies_with_us(), sys.executable, program, json.dumps(self.options), json.dumps(self.maps)]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        variables = dict(os.environ)
        if "environment" not in self.options:  # plain HTTP need not load certificates
            variables["SSL_CERT_FILE"] = os.devnull
        self.process = subprocess.Popen(command, text=True, cwd=self.folder, env=variables, **pipes)
        self.lines = []
        self._reader = threading.Thread(target=self._read, args=(self.process, self.lines), daemon=True)
        self._reader.start()
        if body is OBEDIENT:
            self.hear("submitted")

    def _read(self, process: subprocess.Popen, lines: list[str]) -> None:
        for line in process.stdout:
            lines.append(line)

    def said(self, words: str) -> int:
        return sum(words in line for line in self.lines)

    def hear(self, words: str, times: int = 1) -> None:
        wait_for(lambda: self.said(words) >= times, f"the words {words!r}", SOON, self.tell)

    def order(self, statement: str) -> None:
        before = self.said("obeyed")
        print(statement, file=self.process.stdin, flush=True)
        self.hear("obeyed", before + 1)

    def submit(self, calls: int) -> None:
        first = sum(map(len, self.maps))
        self.maps.append(list(range(first, first + calls)))
        if self.process is not None:
            numbers = self.maps[-1]
            self.order(f"CALLS.append({numbers}); maps.append(master.map(square, {numbers}))")

    def hand_over(self) -> None:
        """Wait until the project has each unfinished call once. A first value tells the program the pace."""

        has_value = False

        def has_all() -> bool:
            nonlocal has_value
            if not has_value and self._without_job() and len(self.open_jobs()) >= FIRST_JOBS:
                has_value = self.finish()
            return not self._without_job() and not self._in_several_jobs()

        wait_for(has_all, "each call to be in one job", SOON, self.tell)

    def promise(self, times: int = 1) -> None:
        """Wait for the promise, and hold the program to it."""
        self.hand_over()
        self.hear(PROMISE, times)
        self.owed.update(self.calls())

    def fill_disk(self) -> None:
        resource.prlimit(self.process.pid, resource.RLIMIT_FSIZE, (1, 1))

    def leave(self, way: str) -> None:
        """End the program by a signal's name, or by a statement."""
        if way.startswith("SIG"):
            self.process.send_signal(getattr(signal, way))
        else:
            print(way, file=self.process.stdin, flush=True)
        self.wait()

    def wait(self) -> int:
        wait_for(lambda: self.process.poll() is not None, "the program's end", SOON, self.tell)
        status = self.process.returncode
        self.kill()
        return status

    def kill(self) -> None:
        if self.process is not None:
            self.process.kill()
            self._reader.join(SOON)
            with suppress(BrokenPipeError), self.process:
                self.process = None

    def collect(self) -> None:
        """Let the morning's program read all values, while the volunteer computes the rest."""
        self.start()
        self.process.stdin.close()
        wait_for(lambda: not self.finish() and self.process.poll() is not None, "values", SOON, self.tell)
        assert self.wait() == 0 and self.said(f"values {len(self.calls())}\n"), self.tell()

    # What must hold.

    def calls(self) -> set[int]:
        return {x for numbers in self.maps for x in numbers}

    def saved(self, state: int = 2) -> set[int]:
        """Return the calls whose values the run has; with the state 3, those that have failed."""
        with suppress(sqlite3.OperationalError):  # it does not exist yet
            with closing(sqlite3.connect(f"file:{self.run}/run.sqlite?mode=ro", uri=True)) as db:
                rows = db.execute("SELECT arguments FROM tasks WHERE state = ?", (state,)).fetchall()
            return {_number_in(*pickle.loads(call)[0]) for (call,) in rows}
        return set()

    def _without_job(self) -> set[int]:
        # In this order, because a value moves from the project to the run.
        in_project = {x for job in self.jobs() if job.is_open or job.has_result for x in job.calls}
        return self.calls() - in_project - self.saved()

    def _in_several_jobs(self) -> list[int]:
        return [x for x, jobs in Counter(self.open_calls()).items() if jobs > 1]

    def check(self) -> None:
        assert not self.owed & self._without_job(), f"promised calls or results are lost:\n{self.tell()}"
        assert not self.saved(state=3), f"no job has failed, but calls have:\n{self.tell()}"

    def tell(self) -> str:
        jobs = [
            f"{job.name}: {job.calls}, open: {job.is_open}, result: {job.has_result}" for job in self.jobs()
        ]
        return "".join(self.lines) + "\n".join([*jobs, f"saved: {sorted(self.saved())}"])


def _number_in(argument) -> int:
    """Return the number of a call; joblib wraps it in a batch."""
    return argument if isinstance(argument, int) else argument.items[0][1][0]
