"""Projects with factory settings on this computer, and the ways in which guests join them."""

import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from pymw_server.embedded.project import Project

from tests.embedded import command
from tests.embedded.conftest import Lab
from tests.embedded.server import Server
from tests.machines.machine import SECONDS, USER, Cables, Machine
from tests.support.packages import QUICK_PACKAGE
from tests.support.waiting import wait_for

DATA = "/var/lib/boinc"  # of BOINC's service


class Projects:
    """Serves one new project at a time, always at the same URL, so that a guest can be used for several."""

    def __init__(self, folder: Path, port: int) -> None:
        self.port = port
        self.url = f"http://127.0.0.1:{port}/pymw/"
        self.cables = Cables(outgoing={port: port})
        self._folder = folder

    def template(self, platform: str, is_quick: bool = True) -> Path:
        """Return a project that was never served, with a build of pymw-package.

        Args:
            is_quick: Whether its Python is compressed less than users' builds do it.
        """
        project = self._folder / (f"quick-{platform}" if is_quick else platform)
        if not project.exists():
            command.run("create", project, "--url", self.url, seconds=SECONDS)
            python = Path(sys.executable)
            build = [python, "-c", QUICK_PACKAGE] if is_quick else [python.with_name("pymw-package")]
            build += ["--platform", platform, "--network"]
            build += ["--key", project / "keys/task.pub", "--output", project / "apps"]
            subprocess.run(build, check=True, timeout=SECONDS)
        return project

    @contextmanager
    def served(self, platform: str, folder: Path, is_quick: bool = True) -> Iterator[Lab]:
        """Yield a project in `folder`/lab, whose server runs."""
        copy = shutil.copytree(self.template(platform, is_quick), folder / "lab")
        with Project.open(copy) as project, ExitStack() as ending:
            lab = Lab(project, Server(copy, self.port), folder)
            ending.callback(lab.server.kill)
            lab.server.start()
            try:
                with lab.explaining():
                    yield lab
            finally:
                for client in lab.clients:
                    ending.callback(client.stop, 10)


@contextmanager
def attached(machine: Machine, lab: Lab) -> Iterator[None]:
    """In this block, BOINC's service works for the project, with Debian's settings."""
    url = lab.project.settings.url
    machine.run("systemctl start boinc-client")  # Debian 11 does not enable it
    _boinccmd(machine, f"--project_attach {url} {lab.project.volunteer_key()}")
    try:
        wait_for(lab.project.hosts, "the client's first request", SECONDS)
        yield
    except BaseException:
        print(machine.tell())
        raise
    finally:
        _boinccmd(machine, f"--project {url} detach")


@contextmanager
def joined(machine: Machine, lab: Lab, *options: str) -> Iterator[Path]:
    """In this block, `ssh MACHINE sh < join.sh` runs. Yields its log. The options are join-script's."""
    script = machine.folder / "join.sh"
    script.write_text(command.run("join-script", lab.project.folder, *options, seconds=SECONDS))
    log = machine.folder / "join.log"
    ssh = machine.log_in("sh", log, stdin=script)
    try:
        wait_for(lambda: "has joined" in log.read_text() or ssh.poll() is not None, "the join", SECONDS)
        assert ssh.poll() is None
        yield log
    finally:
        ssh.kill()
        print(log.read_text())
    machine.wait_until(f"! pgrep -u {USER} -x sh")


def _boinccmd(machine: Machine, arguments: str) -> None:
    # systemd takes the service for started before it listens.
    machine.wait_until(f"(cd {DATA} && boinccmd --get_cc_status)")
    machine.run(f"cd {DATA} && boinccmd {arguments}")
