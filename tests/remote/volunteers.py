"""Fake clients that ask for work often, and run their jobs in the real worker, which may stay."""

from __future__ import annotations

import html
import io
import math
import re
import shlex
import subprocess
import sys
import threading
import time
import zipfile
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

import httpx
from pymw.boinc.protocol.exit_statuses import ABORTED_VIA_GUI
from pymw_packager import worker_archive
from pymw_worker import names
from pymw_worker.boinc.client import TRICKLE_UP_FILE
from pymw_worker.boinc.slot import FINISH_FILE, STDERR_FILE

from tests.embedded.fake_volunteer import FakeVolunteer, Reply
from tests.support.fake_client import FakeClient
from tests.support.waiting import wait_for

_PAUSE = 0.05  # seconds between two looks at the running job
_REQUEST_PAUSE = 0.3  # seconds between two requests, unless there is something to report
_BUSY_PAUSE = 1.0  # the same while it has a job, and so only listens for an abort
_STOP_TIMEOUT = 20.0  # seconds that the worker has to stop a task
_REFERENCE = re.compile(r"<file_name>(.*?)</file_name>\s*<open_name>(.*?)</open_name>")
_SANDBOX = "pymw_worker/posix/sandbox.py"
_UPLOADED, _FAILED = 5, 3  # states of a result in a client


class Client(FakeVolunteer):
    """A volunteer's computer with one processor, and a folder like that of BOINC's client.

    Its system has no sandbox, because tasks and their tests signal to each other through files.

    Attributes:
        running: The name of the job in its slot; "" for none.
        started: How many jobs it has started itself. Guests are not among them.
        lock: Held during each step.
        is_resting: Whether it asks for no jobs.
        options, variables: The additions of a launcher and a join script, for the worker.
    """

    def __init__(self, http: httpx.Client, key: str, number: int, folder: Path, can_stay: bool) -> None:
        super().__init__(http, key, f"{number:032x}")
        self.running, self.started = "", 0
        self.lock = threading.Lock()
        self.is_resting = False
        self.options: list[str] = []
        self.variables: dict[str, str] = {}
        self._folder = folder / f"client{number}"
        url = str(http.base_url.join(self.path))
        self._project = self._folder / "projects" / re.sub(r"[^\w.-]", "_", url.partition("://")[2][:-1])
        self._project.mkdir(parents=True)
        (self._project / "worker.zip").write_bytes(_worker_without_sandbox())
        address = f"<master_url>{url}</master_url>"
        (self._folder / "client_state.xml").write_text(
            f"<client_state>\n<project>\n{address}\n</project>\n</client_state>\n"
        )
        if can_stay:  # a worker that cannot read this file does not know its project
            (self._folder / f"account_{self._project.name}.xml").write_text(f"<account>{address}</account>\n")
        self._jobs: dict[str, str] = {}  # the elements of each job's workunit and result
        self._sticky: set[str] = set()
        self._last_request = -math.inf
        self._slot: FakeClient | None = None
        self._worker: subprocess.Popen[bytes] | None = None

    def step(self) -> None:
        """Look after the running job, and if a request is due, contact the scheduler and obey it."""
        message = self._attend() if self.running else ""
        pause = _BUSY_PAUSE if self.tasks else _REQUEST_PAUSE
        if not (message or self.done) and time.monotonic() < self._last_request + pause:
            return
        self._last_request = time.monotonic()
        files = "".join(f"<file_info>\n<name>{name}</name>\n</file_info>\n" for name in sorted(self._sticky))
        self._take(self.ask(0 if self.tasks or self.is_resting else 1e-3, message + files))
        if self.running and self.running not in self.tasks:  # the project has aborted it
            self._end("<abort/>")
        if self.tasks and not self.running:
            self._begin(next(iter(self.tasks)))

    def tell(self, request: str) -> None:
        """Send the running worker, if any, a request such as "<suspend/>". Any thread may call it."""

        def offer() -> bool:
            with self.lock:
                return not self.running or self._slot._offer(request)

        wait_for(offer, "the worker to read the last request")

    def signal_worker(self, number: int) -> None:
        """Send the running worker a signal. Any thread may call it."""
        with self.lock:
            self._worker.send_signal(number)

    def abort(self) -> None:
        """Abort the running job, as its volunteer may. Any thread may call it."""
        with self.lock:
            name = self.running
            self._end("<abort/>")
            self.fail(name, ABORTED_VIA_GUI)

    def stop(self) -> None:
        """Stop the volunteer and its job."""
        if self.running:
            self._end("<quit/>")

    def _take(self, reply: Reply) -> None:
        """Download and delete the files that a reply names, and keep its jobs."""
        for name in reply.values("delete_file_info"):
            self._sticky.discard(name)
        for text in reply.blocks("file_info"):
            name = Reply(text).value("name")
            if "<sticky/>" in text:
                self._sticky.add(name)
            if "<md5_cksum>" in text and not (self._project / name).exists():
                answer = self.http.get(f"{self.path}download/{name}")
                if answer.status_code != httpx.codes.NOT_FOUND:  # its job was cancelled just now
                    (self._project / name).write_bytes(answer.raise_for_status().content)
        workunits = {Reply(text).value("name"): text for text in reply.blocks("workunit")}
        for text in reply.blocks("result"):
            if workunit := Reply(text).value("wu_name"):  # otherwise it is only a new deadline
                self._jobs[Reply(text).value("name")] = workunits[workunit] + text

    def _begin(self, name: str) -> None:
        job = self._jobs[name]
        fields = {
            "result_name": name,
            "hostid": self.hostid,
            "project_dir": self._project,
            "rsc_disk_bound": Reply(job).value("rsc_disk_bound"),
            "rsc_memory_bound": Reply(job).value("rsc_memory_bound"),
        }
        self._slot = FakeClient(str(self._folder / "slots" / "0"), fields)
        for file, logical_name in _REFERENCE.findall(job):
            self._slot.link(logical_name, str(self._project / file))
        self.running, self.started = name, self.started + 1
        self._start_worker()

    def _start_worker(self) -> None:
        words = shlex.split(html.unescape(Reply(self._jobs[self.running]).value("command_line")))
        if "--python" in words:  # the launcher's own option
            del words[words.index("--python") : words.index("--python") + 2]
        start = [sys.executable, "-E", "-c", names.START % "__main__", str(self._project / "worker.zip")]
        self._worker = self._slot.start([*start, *self.options, *words], self.variables)
        self._slot.heartbeat()

    def _attend(self) -> str:
        """Do for the running job what a client does each second; return its message to the project."""
        slot, message = self._slot, ""
        slot.heartbeat()
        slot.receive()
        if slot.receive("trickle_up"):
            head = f"<result_name>{self.running}</result_name>\n<time>1</time>\n"
            message = f"<msg_from_host>\n{head}{slot.read(TRICKLE_UP_FILE)}</msg_from_host>\n"
        status = self._worker.poll()
        if status is None:
            return message
        if status <= 0 and not slot.read(FINISH_FILE):  # postponed or killed; no test waits for the delay
            self._start_worker()
        else:
            self._deliver(status, slot.read(STDERR_FILE))
            self._clean()
        return message

    def _deliver(self, status: int, stderr: str) -> None:
        """Upload the outputs of the job that has ended, and keep its report for the next request."""
        task, files = self.tasks.pop(self.running), {}
        outputs = [(name, *limits) for name, limits in task.outputs.items()]
        for name, certificate, max_nbytes in [*outputs, *task.spares.values()]:
            if status == 0 and (self._project / name).exists():
                files[name] = (self._project / name).read_bytes()
                self.upload(name, files[name], certificate, max_nbytes)
                (self._project / name).unlink()
        self._report(self.running, status, _FAILED if status else _UPLOADED, files, stderr)

    def _end(self, request: str) -> None:
        """Ask the worker to end, which it must do by itself."""
        try:
            self._slot._offer(request)
            self._worker.wait(_STOP_TIMEOUT)
        finally:
            self._worker.kill()
            self._worker.wait()
            self._clean()

    def _clean(self) -> None:
        self._slot.close()
        assert self._slot.clean()
        del self._jobs[self.running]
        self.running = ""


def _worker_without_sandbox() -> bytes:
    archive = io.BytesIO()
    with (
        zipfile.ZipFile(io.BytesIO(worker_archive.build_for_this_computer())) as original,
        zipfile.ZipFile(archive, "w") as changed,
    ):
        for name in original.namelist():
            if not name.startswith(_SANDBOX):
                changed.writestr(original.getinfo(name), original.read(name))
        changed.writestr(_SANDBOX, original.read(_SANDBOX) + b"\ndef enter(*_):\n    return 'none'\n")
    return archive.getvalue()


@contextmanager
def volunteers(
    url: str, key: str, count: int, folder: Path, can_stay: bool = True, platforms: Sequence[str] = ()
) -> Iterator[list[Client]]:
    """Let volunteers work for the project at a URL during this block. The first ones claim `platforms`."""
    stopping = threading.Event()
    problems: list[BaseException] = []

    def live(client: Client) -> None:
        with client.http:
            try:
                try:
                    while not stopping.wait(_PAUSE):
                        with client.lock:
                            client.step()
                finally:
                    client.stop()
            except BaseException as error:
                problems.append(error)

    about = {"base_url": url.removesuffix("/pymw/"), "timeout": 30, "trust_env": False, "verify": False}
    clients = [Client(httpx.Client(**about), key, number, folder, can_stay) for number in range(count)]
    for client, platform in zip(clients, platforms, strict=False):
        client.platforms = (platform,)
    threads = [threading.Thread(target=live, args=(client,)) for client in clients]
    for thread in threads:
        thread.start()
    try:
        yield clients
    finally:
        stopping.set()
        for thread in threads:
            thread.join(2 * _STOP_TIMEOUT)
    assert problems == []
