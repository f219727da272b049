"""The set-up that benchmarks share: BOINC's clients with their project, or Dask's workers."""

import logging
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from typing import NamedTuple

import psutil
import pymw
import pymw_platforms
from pymw_packager import app_version, task_keys
from pymw_packager.app_version import Recipe
from pymw_packager.client_process import ClientProcess, answers, dies_with_us, free_port
from pymw_packager.progress import Progress
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database, stays
from pymw_server.embedded.volunteer import Volunteer

from tests.support.waiting import wait_for

# The launcher asks each Python in PATH for its modules, and a developer has many more than a volunteer.
PATH_OF_SERVICE = "/usr/local/bin:/usr/bin:/bin"
# Runs a client, and adopts its jobs' workers as init would. So they remain descendants, and can be measured.
_ADOPTING = """
import ctypes, os, sys
ctypes.CDLL(None).prctl(36, 1, 0, 0, 0)  # PR_SET_CHILD_SUBREAPER
client = os.spawnvp(os.P_NOWAIT, sys.argv[1], sys.argv[1:])
while os.wait()[0] != client:
    pass
"""


class Bench(NamedTuple):
    """The place of one measurement.

    Attributes:
        folder: For its files.
        running: Stops its processes.
    """

    folder: Path
    running: ExitStack


@contextmanager
def new_bench() -> Iterator[Bench]:
    """Yield a bench, and remove its processes and files afterwards."""
    with tempfile.TemporaryDirectory(prefix="pymw-bench-") as folder, ExitStack() as running:
        yield Bench(Path(folder), running)


def serve(bench: Bench, lab: Path, port: int, *options: str) -> subprocess.Popen[bytes]:
    """Start a project's server, and wait until it answers."""
    arguments = ["pymw.project", "serve", str(lab), "--host", "127.0.0.1", "--port", str(port)]
    server = start(bench, f"server{port}", [*arguments, *options])
    wait_for(lambda: answers(port), "the server", 120)
    return server


class Volunteers:
    """An embedded project with its default settings and signed tasks, and clients with BOINC's own delays."""

    def __init__(self, bench: Bench, computers: int, processors: int) -> None:
        self.lab = bench.folder / "lab"
        self._width = computers * processors
        port = free_port()
        url = f"http://127.0.0.1:{self.public_port(bench, port)}/pymw/"
        with self.create(url) as project:
            key = project.volunteer_key()
        platform = pymw_platforms.this_host()
        assert platform is not None
        trust = (task_keys.read_public(self.lab / "keys" / "task.pub"),)
        recipe = Recipe(platform=platform, version="1.00", trust=trust)
        app_version.build(recipe, self.lab / "apps", Progress())
        self.server = self.serve(bench, port)
        self.clients = []
        for number in range(computers):
            client = _client(bench.folder / f"volunteer{number}", url, key, processors)
            client.start()
            bench.running.callback(client.stop, 10)
            self.clients.append(client)
        with Project.open(self.lab) as project:
            wait_for(lambda: project.counts().hosts == computers, "the clients", 120)

    def create(self, url: str) -> Project:
        """Create the project, and return it open."""
        return Project.create(self.lab, name="Lab", url=url)

    def serve(self, bench: Bench, port: int) -> subprocess.Popen[bytes]:
        """Start its server, and wait until that answers."""
        return serve(bench, self.lab, port)

    def public_port(self, bench: Bench, port: int) -> int:
        """Return the port by which computers reach the server's."""
        return port

    def _staying(self) -> int:
        with closing(database.connect(Layout(self.lab).database)) as db:
            return len(stays.where(db, stays.STAYING))

    def make_ready(self) -> None:
        """Keep the project busy until a worker stays on each processor."""
        end = time.monotonic() + 300
        with pymw.Master("boinc", project=self.lab, progress=False) as master:
            while self._staying() < self._width:
                assert time.monotonic() < end, "the workers do not stay"
                list(master.map(time.sleep, [1.0] * 3 * self._width, chunksize=1))


class Cluster:
    """Dask's scheduler, and workers with one thread for each processor."""

    def __init__(self, bench: Bench, computers: int, processors: int) -> None:
        import distributed  # noqa: PLC0415  slow to import

        logging.getLogger("distributed").setLevel(logging.CRITICAL)
        self.port = free_port()
        address = f"tcp://127.0.0.1:{self.port}"
        local = ["--host", "127.0.0.1", "--no-dashboard", "--dashboard-address", "127.0.0.1:0"]
        start(bench, "scheduler", ["distributed.cli.dask_scheduler", "--port", str(self.port), *local])
        wait_for(lambda: answers(self.port), "the scheduler", 120)
        worker = ["distributed.cli.dask_worker", address, *local, "--no-nanny"]
        worker += ["--nthreads", str(processors), "--local-directory", str(bench.folder)]
        for number in range(computers):
            start(bench, f"worker{number}", worker)
        with distributed.Client(address) as client:
            client.wait_for_workers(computers, 120)


def processor_seconds(pid: int | None) -> float:
    """Return those of a process and all its descendants, including those that have ended."""
    root, seconds = psutil.Process(pid), 0.0
    for process in (root, *root.children(recursive=True)):
        with suppress(psutil.Error):
            times = process.cpu_times()
            seconds += times.user + times.system + times.children_user + times.children_system
    return seconds


def _client(folder: Path, url: str, key: str, processors: int) -> ClientProcess:
    """Return a client that differs from a volunteer's only in ignoring this machine's load and priorities."""
    Volunteer(folder, url, key)  # writes the account and the preferences
    options = f"<ncpus>{processors}</ncpus><dont_contact_ref_site>1</dont_contact_ref_site>"
    options += "<no_priority_change>1</no_priority_change>"
    (folder / "cc_config.xml").write_text(f"<cc_config><options>{options}</options></cc_config>\n")
    adopting = (*dies_with_us(), sys.executable, "-S", "-c", _ADOPTING)
    return ClientProcess(folder, prefix=(*adopting, *dies_with_us(), "env", f"PATH={PATH_OF_SERVICE}"))


def start(bench: Bench, name: str, module_and_arguments: list[str]) -> subprocess.Popen[bytes]:
    """Start a module of Python, which writes to NAME.log and ends with the bench."""
    command = [*dies_with_us(), sys.executable, "-m", *module_and_arguments]
    with (bench.folder / f"{name}.log").open("wb") as output:
        process = subprocess.Popen(command, stdout=output, stderr=output, start_new_session=True)

    def stop() -> None:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait(20)

    bench.running.callback(stop)
    return process
