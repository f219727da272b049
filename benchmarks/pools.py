"""Four computers with four processors each, on this machine: as BOINC's clients, or as Dask's workers."""

import asyncio
import logging
import math
import os
import signal
import subprocess
import sys
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Any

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

COMPUTERS, PROCESSORS = 4, 4
_PATH_OF_SERVICE = "/usr/local/bin:/usr/bin:/bin"
_NICE = ("nice", "-n", "1")  # marks the slow computer


class Pool(ABC):
    """Computers that wait for a program. Accidents happen to the first one.

    Args:
        folder: for its files.
        running: stops all its processes.
        is_slow: whether the first computer's processes are nice.
        delay: seconds that the network adds to a round trip between a computer and the server.
    """

    computers, processors = COMPUTERS, PROCESSORS

    @abstractmethod
    def __init__(self, folder: Path, running: ExitStack, is_slow: bool, delay: float) -> None: ...

    def public_port(self, port: int, delay: float) -> int:
        """Return the port by which computers reach the server's."""
        return _delayed(port, delay)

    @abstractmethod
    def connect(self) -> None:
        """Do what a program does at its start."""

    @abstractmethod
    def map(self, function: Callable[..., Any], arguments: list[Any]) -> list[Any]:
        """Return the values of all calls."""

    @abstractmethod
    def submit(self, function: Callable[..., Any], argument: Any) -> Any:
        """Return the future of one call."""

    @abstractmethod
    def suspend(self) -> None:
        """Pause the computer's work."""

    @abstractmethod
    def silence(self) -> None:
        """Pause its work and its use of the network."""

    @abstractmethod
    def kill(self) -> None:
        """Switch it off."""


class Volunteers(Pool):
    """An embedded project with its default settings and signed tasks, and clients with BOINC's own delays."""

    has_run = False

    def __init__(self, folder: Path, running: ExitStack, is_slow: bool, delay: float) -> None:
        self.lab, self._running = folder / "lab", running
        port = free_port()
        url = f"http://127.0.0.1:{self.public_port(port, delay)}/pymw/"
        with Project.create(self.lab, name="Last value", url=url) as project:
            key = project.volunteer_key()
        platform = pymw_platforms.this_host()
        assert platform is not None
        trust = (task_keys.read_public(self.lab / "keys" / "task.pub"),)
        recipe = Recipe(platform=platform, version="1.00", trust=trust)
        app_version.build(recipe, self.lab / "apps", Progress())
        serve = ["-m", "pymw.project", "serve", str(self.lab), "--host", "127.0.0.1", "--port", str(port)]
        self.server = _start([sys.executable, *serve], folder / "server.log", running)
        wait_for(lambda: answers(port), "the server", 120)
        self.clients = []
        for number in range(self.computers):
            prefix = (*dies_with_us(), *_NICE) if is_slow and number == 0 else ()
            client = _client(folder / f"volunteer{number}", url, key, self.processors, prefix)
            client.start()
            running.callback(client.stop, 10)
            self.clients.append(client)
        with Project.open(self.lab) as project:
            wait_for(lambda: project.counts().hosts == self.computers, "the clients", 120)

    def staying(self, began_by: float = math.inf) -> set[str]:
        """Return the names of the jobs that stay, and have begun to do so by this unix time."""
        with closing(database.connect(Layout(self.lab).database)) as db:
            return {each.name for each in stays.where(db, f"{stays.STAYING} AND began <= ?", began_by)}

    def make_ready(self) -> None:
        """Keep the project busy until a worker stays on each processor."""
        width = self.computers * self.processors
        end = time.monotonic() + 300
        with pymw.Master("boinc", project=self.lab, progress=False) as master:
            while len(self.staying()) < width:
                assert time.monotonic() < end, "the workers do not stay"
                list(master.map(time.sleep, [1.0] * 3 * width, chunksize=1))

    def connect(self) -> None:
        run = self.lab.with_name("run") if self.has_run else None
        self._master = pymw.Master("boinc", project=self.lab, run=run)
        self._running.callback(self._master.shutdown, cancel_futures=True)

    def map(self, function: Callable[..., Any], arguments: list[Any]) -> list[Any]:
        return list(self._master.map(function, arguments))

    def submit(self, function: Callable[..., Any], argument: Any) -> Any:
        return self._master.submit(function, argument)

    def suspend(self) -> None:
        self.clients[0].answer("--set_run_mode", "never")

    def silence(self) -> None:
        self.clients[0].answer("--set_network_mode", "never")
        self.suspend()

    def kill(self) -> None:
        self.clients[0].kill()


class VolunteersWithRun(Volunteers):
    """The same for a program with a run, which hands its calls over in advance."""

    has_run = True


class Cluster(Pool):
    """Dask's scheduler, and workers with one thread for each processor.

    A delay concerns only the workers' own connections, not those by which the scheduler fetches values.
    """

    def __init__(self, folder: Path, running: ExitStack, is_slow: bool, delay: float) -> None:
        import distributed  # noqa: PLC0415  slow to import

        logging.getLogger("distributed").setLevel(logging.CRITICAL)
        self._running, port = running, free_port()
        self.port = port
        self._address = f"tcp://127.0.0.1:{port}"
        local = ["--host", "127.0.0.1", "--no-dashboard", "--dashboard-address", "127.0.0.1:0"]
        scheduler = [sys.executable, "-m", "distributed.cli.dask_scheduler", "--port", str(port), *local]
        _start(scheduler, folder / "scheduler.log", running)
        wait_for(lambda: answers(port), "the scheduler", 120)
        address = f"tcp://127.0.0.1:{self.public_port(port, delay)}"
        worker = [sys.executable, "-m", "distributed.cli.dask_worker", address, *local, "--no-nanny"]
        worker += ["--nthreads", str(self.processors), "--local-directory", str(folder)]
        self._workers = []
        for number in range(self.computers):
            prefix = _NICE if is_slow and number == 0 else ()
            self._workers.append(_start([*prefix, *worker], folder / f"worker{number}.log", running))
        with distributed.Client(self._address) as client:
            client.wait_for_workers(self.computers, 120)

    def connect(self) -> None:
        import distributed  # noqa: PLC0415

        self._client = distributed.Client(self._address)
        self._running.callback(self._client.close)

    def map(self, function: Callable[..., Any], arguments: list[Any]) -> list[Any]:
        return list(self._client.gather(self._client.map(function, arguments, pure=False)))

    def submit(self, function: Callable[..., Any], argument: Any) -> Any:
        return self._client.submit(function, argument, pure=False)

    def suspend(self) -> None:
        os.killpg(self._workers[0].pid, signal.SIGSTOP)

    def silence(self) -> None:
        self.suspend()

    def kill(self) -> None:
        os.killpg(self._workers[0].pid, signal.SIGKILL)


def _client(folder: Path, url: str, key: str, processors: int, prefix: tuple[str, ...]) -> ClientProcess:
    """Return a client that differs from a volunteer's only in ignoring this machine's load and priorities."""
    Volunteer(folder, url, key)  # writes the account and the preferences
    options = f"<ncpus>{processors}</ncpus><dont_contact_ref_site>1</dont_contact_ref_site>"
    options += "<no_priority_change>1</no_priority_change>"
    (folder / "cc_config.xml").write_text(f"<cc_config><options>{options}</options></cc_config>\n")
    # The launcher asks each Python in PATH for its modules, and a developer has many more than a volunteer.
    return ClientProcess(folder, prefix=(*(prefix or dies_with_us()), "env", f"PATH={_PATH_OF_SERVICE}"))


def _start(command: list[str], log: Path, running: ExitStack) -> subprocess.Popen[bytes]:
    with log.open("wb") as output:
        command = [*dies_with_us(), *command]
        process = subprocess.Popen(command, stdout=output, stderr=output, start_new_session=True)

    def stop() -> None:
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait(20)

    running.callback(stop)
    return process


def _delayed(port: int, delay: float) -> int:
    """Return a port that leads to this one, with `delay` seconds for each round trip, also of a handshake."""
    if not delay:
        return port
    outer = free_port()

    async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        loop = asyncio.get_running_loop()
        with suppress(OSError):
            while piece := await reader.read(1 << 16):
                loop.call_later(delay / 2, writer.write, piece)
        loop.call_later(delay / 2, writer.close)

    async def connect(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await asyncio.sleep(delay)
        with suppress(OSError):
            inner_reader, inner_writer = await asyncio.open_connection("127.0.0.1", port)
            await asyncio.gather(forward(reader, inner_writer), forward(inner_reader, writer))

    async def serve() -> None:
        await (await asyncio.start_server(connect, "127.0.0.1", outer)).serve_forever()

    threading.Thread(target=asyncio.run, args=(serve(),), daemon=True).start()
    return outer
