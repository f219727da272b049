"""A slot with an app version and a job, for a system that has nothing installed."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from pymw_packager import version_xml

from tests.support.chroot import Chroot
from tests.support.fake_client import FakeClient
from tests.support.packages import job_of
from tests.support.waiting import wait_for


class Slot:
    """A client's folders in the empty root: one project with the package, one slot with one job.

    folder: where they are; the default is /tmp there.
    """

    def __init__(
        self, root: Chroot, app_version: Path, function: object, *args: object, folder: Path | None = None
    ) -> None:
        assert callable(function)
        self.root = root
        folder = folder or root.path / "tmp"
        self.project = folder / "projects" / "test"
        self.path = folder / "slots" / "0"
        self.project.mkdir(parents=True)
        version = version_xml.read(app_version / "version.xml")
        for name in version.files:
            (self.project / name).write_bytes((app_version / name).read_bytes())
        self.launcher = self.project / version.main_program
        self.launcher.chmod(0o755)
        # The client is in another process id space. Process 1 in this one is the shell that holds the leash.
        fields = {"client_pid": 1, "project_dir": root.inside(self.project)}
        self.client = FakeClient(str(self.path), fields)
        self.job = job_of(function, *args)
        for name, data in self.job.inputs.items():
            (self.project / name).write_bytes(data)
            self.client.link(name, str(self.project / name))
        for name in self.job.outputs:
            self.client.link(name, str(self.project / name))

    @contextmanager
    def started(self) -> Iterator["subprocess.Popen[bytes]"]:
        """Start the launcher as a client does; it ends with this block."""
        self.client.memory[:8192] = bytes(8192)
        launcher = [self.root.inside(self.launcher), *self.job.command_line.split()]
        command = [*self.root.prefix(self.path), *launcher]
        with (self.path / "stderr.txt").open("ab") as stderr:
            process = subprocess.Popen(
                command, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=stderr
            )
        assert process.stdin is not None
        try:
            yield process
        finally:
            process.stdin.close()
            process.wait(20)

    def finish(self, process: "subprocess.Popen[bytes]", seconds: float = 90) -> int:
        """Read the reports, as a client does, until the process has ended; return its exit status."""

        def over() -> bool:
            self.client.heartbeat()
            self.client.receive()
            return process.poll() is not None

        wait_for(over, "the task to end:\n" + self.client.read("stderr.txt"), seconds)
        return int(process.returncode)
