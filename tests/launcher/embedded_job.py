"""A job whose worker runs in a Python that the launcher has unpacked."""

import hashlib

from pymw_packager import worker_archive

from tests.launcher.application import Application
from tests.launcher.embedded import VERSION
from tests.worker.job import Job


class EmbeddedJob(Job):
    """A job whose worker the launcher starts, in the Python of the payload."""

    def __init__(self, application: Application, source: str, *args: object, agreement: str = "") -> None:
        super().__init__(application.root / "job", source, *args, agreement=agreement)
        archive = worker_archive.build_for_this_computer()
        (application.project / "worker.zip").write_bytes(archive)
        application.settings["worker_sha256"] = hashlib.sha256(archive).hexdigest()
        application.configure()
        self.launcher = str(application.project / application.launcher)
        self._emulator = application.command

    def run(self, *options: str) -> int:
        """Start the launcher, wait until the worker has ended, and return its exit status."""
        assert self.client
        self.process = self.client.start([*self._emulator, self.launcher, "--python", VERSION, *options])
        return self.wait()
