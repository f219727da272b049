"""One job for the worker in a folder of a test: a function given as source, and the worker's process."""

from __future__ import annotations

import contextlib
import os
import pickle
import signal
import struct
import subprocess
import sys
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from pymw_worker import names
from pymw_worker.boinc.exit_codes import true_status
from pymw_worker.formats import arguments, bundle, log, outcome
from pymw_worker.posix import sandbox
from pymw_worker.supervisor import environment, workspace

from tests.support.fake_client import FakeClient
from tests.support.waiting import wait_for

ROOT = Path(__file__).parents[2]
BOOT = names.START % "__main__"
# In a Python that the launcher has unpacked, where on Unix the task's process is a fork of the worker.
EMBEDDED = names.START % "embedded"
_FLOCK = "hhqqi0q"  # struct flock; the last field is the id of the lock's owner


# Tasks record their steps in the slot folder, which is the parent of the task's folder.
# This one counts until the time is over, or the test creates the file `enough` there.
COUNT = """
import os, time
def task(seconds=60):
    out = open("../count", "a")
    end = time.time() + seconds
    number = 0
    while time.time() < end and not os.path.exists("../enough"):
        number += 1
        out.write("%d\\n" % number)
        out.flush()
        time.sleep(0.01)
    return number
"""
RETURN = "def task(*args):\n    return args\n"


def slot_of_task(slot: Path) -> Path:
    """The folder that a task has as its slot on this kernel, given that of a client."""
    return slot / str(workspace.INNER) if sandbox.allows_links() else slot


class Job:
    """A slot folder, and a project folder that holds the job's files; soft links lead there.

    Args:
        source: Python source that defines the function `task`.
        client: Whether a client starts the worker.
        forks: Whether the worker is started as in a Python that the launcher has unpacked.
        network: Whether the task was submitted to use it.
        timeout: Seconds that the task may run.
        live: The messages that its program wants while it runs.
        code: A code bundle to use instead of the one made from `source`.
        agreement, gpu, keep: As in the arguments.
    """

    def __init__(
        self,
        folder: Path,
        source: str,
        *args: object,
        client: bool = True,
        fields: Mapping[str, object] | None = None,
        memory: bool = True,
        python: str = sys.executable,
        forks: bool = False,
        network: bool = False,
        timeout: float | None = None,
        live: arguments.Live | None = None,
        code: bytes = b"",
        agreement: str = "",
        gpu: tuple[str, int] | None = None,
        keep: str = "",
    ) -> None:
        self.slot = folder / "slots" / "0"
        self.project = folder / "projects" / "a test"
        self.slot.mkdir(parents=True)
        self.project.mkdir(parents=True)
        self.python = python
        self.forks = forks
        self.worker = ROOT / "worker"  # or an archive that pymw-package has built
        self.process: subprocess.Popen[bytes] | None = None
        self.last_report = ""
        self.client = FakeClient(str(self.slot), fields or {}, memory) if client else None
        code = code or bundle.pack("source", "task", "2.5-", source.encode())
        self._put("pymw_bundle", code)
        digest = bundle.read(code).digest
        call = pickle.dumps((args, {}), 2)
        facts = arguments.write(
            digest,
            "test",
            call,
            arguments.WorkerOptions(
                network=network, agreement=agreement, timeout=timeout, live=live, gpu=gpu, keep=keep
            ),
        )
        self._put("pymw_arguments", facts)
        if self.client:
            for name in ("pymw_bundle", "pymw_arguments", "pymw_result", "pymw_log"):
                self.client.link(name, str(self.path(name)))

    @property
    def task_slot(self) -> Path:
        """The parent of the task's folder."""
        return slot_of_task(self.slot) if self.client else self.slot

    def path(self, name: str) -> Path:
        """Where a workunit's file is."""
        return (self.project if self.client else self.slot) / name

    def start(self, *options: str, boot: str = BOOT, first: str = "") -> subprocess.Popen[bytes]:
        """Start the worker. first: a statement that it runs before it imports its main module."""
        boot = EMBEDDED if self.forks else boot
        if first:
            boot = boot.replace(";import pymw_worker", f";{first};import pymw_worker")
        command = [self.python, "-E", "-c", boot, str(self.worker), *options]
        if self.forks:
            # A launcher that is asked whether the runtime is whole, and says so.
            runtime = [str(self.project / ".pymw_doubt"), "/bin/true"]
            variables = environment.common_variables(os.environ, bool(self.client)).items()
            command = ["/usr/bin/env", "-i", *[f"{name}={value}" for name, value in variables]]
            command += [self.python, "-c", boot, str(self.worker), *runtime, *options]
        if self.client:
            self.process = self.client.start(command)
        else:
            with (self.slot / "stderr.txt").open("ab") as stderr:
                self.process = subprocess.Popen(command, cwd=self.slot, stderr=stderr)
        return self.process

    def wait(self, seconds: float = 60) -> int:
        """Send heartbeats and read reports until the worker has ended; return its true status."""
        process = self.process
        assert process is not None

        def ended() -> bool:
            gone = process.poll() is not None
            if self.client:
                self.client.heartbeat()
                self.last_report = self.client.receive() or self.last_report
            return gone

        try:
            wait_for(ended, "the worker to end", seconds)
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.stderr()}") from None
        status: int = true_status(process.returncode, self.stderr())
        return status

    def run(self, *options: str) -> int:
        """Start the worker, wait until it has ended, and return its exit status."""
        self.start(*options)
        return self.wait()

    def until(self, name: str, seconds: float = 30) -> str:
        """Wait until the task has written a line to a file in the slot; return the last whole line."""
        path = self.task_slot / name

        def written() -> bool:
            return path.exists() and path.read_bytes().endswith(b"\n")

        try:
            wait_for(written, name, seconds)
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.stderr()}") from None
        return path.read_text().splitlines()[-1]

    def outcome(self) -> outcome.Outcome:
        """The contents of the result file."""
        found: outcome.Outcome = outcome.read(str(self.path("pymw_result")))
        return found

    def value(self) -> Any:
        """The function's value."""
        found = self.outcome()
        assert found.status == "value", (found.status, found.message)
        return pickle.loads(found.value_bytes)

    def log(self) -> log.Log:
        """The contents of the log file."""
        found: log.Log = log.read(str(self.path("pymw_log")))
        return found

    def stderr(self) -> str:
        """The worker's stderr."""
        path = self.slot / "stderr.txt"
        return path.read_text(errors="replace") if path.exists() else ""

    def ended(self) -> bool:
        """Whether no worker of this job runs."""
        return self.process is None or self.process.poll() is not None

    def succeeded(self) -> bool:
        """Whether the project takes the job for done."""
        return (self.slot / "boinc_finish_called").exists() and not true_status(0, self.stderr())

    def close(self) -> None:
        """End the worker if it still runs."""
        if self.process and not self.ended():
            self.process.send_signal(signal.SIGKILL)
            self.process.wait()
        if self.client:
            self.client.close()

    def _put(self, name: str, data: bytes) -> None:
        self.path(name).write_bytes(data)


def alive(pid: int) -> bool:
    """Whether a process exists and is not a zombie."""
    try:
        stat = Path(f"/proc/{pid}/stat").read_bytes()
    except OSError:
        return False
    return stat[stat.rindex(b")") + 2 : stat.rindex(b")") + 3] not in (b"Z", b"X")


def processes_in(slot: Path) -> list[int]:
    """All living processes that work in this slot, or have its path in their variables or command line.

    A fork has the variables and the command line of the worker.
    """
    found = []
    for entry in Path("/proc").iterdir():
        if entry.name.isdigit() and int(entry.name) != os.getpid() and alive(int(entry.name)):
            try:
                text = (entry / "environ").read_bytes() + (entry / "cmdline").read_bytes()
                text += os.fsencode((entry / "cwd").readlink())
            except OSError:
                continue
            if os.fsencode(slot) in text:
                found.append(int(entry.name))
    return found


def worker_in(slot: Path) -> int:
    """The worker that a client has started, behind its stand-in: it has the slot's lock."""
    import fcntl  # not on Windows

    with (slot / "boinc_lockfile").open("rb") as lock:
        wish = struct.pack(_FLOCK, fcntl.F_WRLCK, 0, 0, 0, 0)
        pid: int = struct.unpack(_FLOCK, fcntl.fcntl(lock, fcntl.F_GETLK, wish))[-1]
    assert pid > 0, "no worker has locked the slot"
    return pid


def tasks_in(slot: Path) -> list[int]:
    """The task's process: the leader of a session that works in the task's folder."""
    inner = slot / workspace.INNER
    home = (inner if inner.exists() else slot) / "pymw_task"
    found = []
    for pid in processes_in(home):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it has ended meanwhile
            if Path(f"/proc/{pid}/cwd").readlink() == home and os.getsid(pid) == pid:
                found.append(pid)
    return found


def task_states(job: Job) -> list[str]:
    """The kernel's letter for the state of each process that works in the task's folder; T is stopped."""
    home = job.task_slot / "pymw_task"
    found = [pid for pid in processes_in(home) if Path(f"/proc/{pid}/cwd").readlink() == home]
    return [Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] for pid in found]


def count(job: Job) -> int:
    """The last number that COUNT has written."""
    return int(job.until("count"))


Jobs = Callable[..., Job]
