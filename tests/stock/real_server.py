"""A project of the real BOINC server on this computer, which PYMW_BOINC_PROJECT names, with real clients."""

from __future__ import annotations

import os
import random
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pymw_platforms
from pymw.boinc.protocol.statuses import State
from pymw.tasks import task_keys
from pymw_server.embedded.volunteer import Volunteer
from pymw_server.stock.database import Database
from pymw_server.stock.home import ServerHome
from pymw_server.stock.setup import kept_options
from pymw_server.stock.task_folder import LOCK

from tests.support.chroot import Chroot
from tests.support.waiting import wait_for

VARIABLE = "PYMW_BOINC_PROJECT"
ROOT = Path(__file__).parents[2]
_SETUP = "import sys; from pymw_server.stock.setup.cli import main; sys.exit(main())"
_PACKAGES = ("master", "packager", "platforms", "worker")
_ASK = 5.0  # seconds between requests: after a failed task, clients wait for minutes by themselves
_SAID = 2000  # characters of each log that are told
# BOINC keeps the files of a cancelled job until the deadline of a computer that never reports it.
_END_CANCELLED = f"""
UPDATE workunit w JOIN result r ON r.workunitid = w.id
SET r.report_deadline = UNIX_TIMESTAMP() - 1, w.transition_time = UNIX_TIMESTAMP()
WHERE w.error_mask <> 0 AND r.server_state = {State.IN_PROGRESS:d}"""


class RealServer:
    """The project, its setup, and its clients.

    Attributes:
        home: the project. task_dir: where results come to. database: to look into. clients: real ones.
    """

    def __init__(self, project: Path, folder: Path) -> None:
        """Open it; `folder` is for the results and the clients."""
        self.home = ServerHome.open(project)
        self.task_dir = folder / "tasks"
        self.database = Database(self.home.database)
        self.folder = folder
        self.clients: list[Volunteer] = []
        self._started = 0  # clients, including those that were switched off
        self._running = ExitStack()
        self._running.callback(self.stop)
        # The clients of earlier tests are gone.
        self.database.change("UPDATE host SET rpc_time = 0")
        self.database.change(_END_CANCELLED)
        self._closing = threading.Event()
        platform = pymw_platforms.this_host()
        assert platform is not None
        self.options = ("--interpreter", "none", "--platform", platform.name)
        self.first = ""

    def install(self, *options: object, release: Mapping[str, str] | None = None) -> None:
        """Set it up with a new task key, and start its daemons. `release` is another PyMW's environment."""
        make_lost_task_dir(self.home)
        key = task_keys.create(task_keys.path_of())
        if release is None:  # an upgrade would keep an earlier test's options, such as --interpreter none
            options = (*options, kept_options.FORGET)
        self.first = self.setup(
            "-p", self.task_dir, "--key", key.path, *options, *self._if_there(), release=release
        )
        self.home = ServerHome.open(self.home.folder)  # now with this task folder

    @property
    def account(self) -> str:
        """The key of the project's first account."""
        return str(self.database.rows("SELECT authenticator FROM user ORDER BY id LIMIT 1")[0][0])

    def start_clients(self, number: int, gpus: bool = False, processors: int = 1) -> None:
        """Start clients of the project's first account, and let them ask for work again and again."""
        for _ in range(number):
            folder = self.folder / f"client{self._started}"
            self._start(Volunteer(folder, self.home.master_url, self.account, processors, gpus=gpus))

    def start_32_bit_client(self, chroot: Chroot) -> None:
        """Start a client for i686-pc-linux-gnu."""
        folder = self._running.enter_context(chroot.folder()) / "client"
        prefix = [*chroot.prefix(folder), "setarch", "i686"]
        self._start(Volunteer(folder, self.home.master_url, self.account, prefix=prefix))

    def _start(self, client: Volunteer) -> None:
        client.start()
        self._running.callback(client.stop, 10)
        self.clients.append(client)
        self._started += 1
        if self._started == 1:
            thread = threading.Thread(target=self._ask)
            thread.start()
            self._running.callback(thread.join)
            self._running.callback(self._closing.set)

    def switch_off(self, client: Volunteer) -> None:
        """Stop a client, which keeps its jobs."""
        self.clients = [each for each in self.clients if each is not client]
        client.stop(10)

    @contextmanager
    def only_for(self, client: Volunteer | None) -> Iterator[None]:
        """Let the other clients ask for no work during the block."""
        others = [each for each in self.clients if each is not client]
        for each in others:
            each.answer("--project", each.url, "nomorework")
        try:
            yield
        finally:
            for each in others:
                each.answer("--project", each.url, "allowmorework")

    def setup(self, *options: object, release: Mapping[str, str] | None = None) -> str:
        """Run pymw_setup, and start the daemons again; returns what it says."""
        done = self._call_setup("--restart", *options, release=release)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def refusal(self, *options: object) -> str:
        """Run pymw_setup, which must fail; returns its sentence."""
        done = self._call_setup(*options)
        assert done.returncode == 2, done.stdout + done.stderr
        return done.stderr

    def check(self) -> str:
        """What pymw_setup --check says."""
        done = self._call_setup("--check")
        return done.stdout + done.stderr

    def stop(self) -> None:
        """Stop the daemons."""
        subprocess.run([self.home.folder / "bin" / "stop"], cwd=self.home.folder, timeout=60, check=False)

    def close(self) -> None:
        """Stop everything."""
        with self._running:
            self.database.close()

    def wait_for(self, condition: Callable[[], object], seconds: float, what: str) -> None:
        """Wait until the condition holds; on a timeout, show all logs."""
        wait_for(condition, what, seconds, self.tell)

    def tell(self) -> str:
        """The logs of the daemons and the clients."""
        logs = [*self.home.folder.glob("log_*/*.log")]
        said = [f"--- {log}\n{log.read_text(errors='replace')[-_SAID:]}" for log in logs]
        return "\n".join([*said, *(client.log()[-_SAID:] for client in self.clients)])

    def _call_setup(
        self, *options: object, release: Mapping[str, str] | None = None
    ) -> subprocess.CompletedProcess[str]:
        command = [sys.executable, "-c", _SETUP, "--project-home", str(self.home.folder)]
        return subprocess.run(
            [*command, *map(str, options)],
            capture_output=True,
            text=True,
            timeout=1800,
            check=False,
            env=release,
        )

    def _if_there(self) -> tuple[str, ...]:
        return ("--upgrade",) if self.home.facts.exists() else ()

    def _ask(self) -> None:
        while not self._closing.wait(_ASK):
            # The first to ask takes all waiting jobs, so a fixed order would starve the others.
            for client in sorted(self.clients, key=lambda _: random.random()):
                client.update()


def make_lost_task_dir(home: ServerHome) -> None:
    """Make an earlier session's task directory again if pytest has removed it, as pymw_setup demands."""
    if home.has_task_dir and not (home.task_dir / LOCK).exists():
        command = [sys.executable, "-c", _SETUP, "--project-home", str(home.folder)]
        subprocess.run(command, timeout=300, check=True)


def environment_of(commit: str, folder: Path) -> dict[str, str]:
    """Unpack an earlier PyMW into a folder, and return the environment in which programs import it."""
    archive = subprocess.run(
        ["git", "archive", commit, *_PACKAGES], cwd=ROOT, capture_output=True, check=True
    )
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
    return {**os.environ, "PYTHONPATH": os.pathsep.join(str(folder / name) for name in _PACKAGES)}


def wanted() -> Path | None:
    """The project to test with, None if there is none."""
    return Path(os.environ[VARIABLE]) if os.environ.get(VARIABLE) else None
