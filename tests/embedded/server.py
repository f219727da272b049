"""Runs a project's server in a separate process, for real clients."""

import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from pymw_packager.client_process import dies_with_us

from tests.support.waiting import wait_for


@contextmanager
def reserved_port() -> Iterator[int]:
    """Yield a port for a Server. Nobody else is given it during the block, even while no server runs."""
    with socket.socket() as holder:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        port = holder.getsockname()[1]
        if sys.platform != "linux":  # only there may a server listen beside a socket that is merely bound
            holder.close()
        yield port


class Server:
    """`pymw project serve` in a separate process, which builds app versions only with `builds`."""

    def __init__(self, folder: Path, port: int, *options: str, builds: bool = False) -> None:
        self.options = options if builds else (*options, "--no-build")
        self._builds = builds
        self.folder = folder
        self.port = port
        self.log = folder.with_name(folder.name + ".log")
        self._process: subprocess.Popen[bytes] | None = None

    @property
    def pid(self) -> int | None:
        """Its process id, while it runs."""
        return self._process and self._process.pid

    def start(self) -> None:
        """Start it and wait until it answers."""
        command = [*dies_with_us(), sys.executable, "-m", "pymw.project", "serve", str(self.folder)]
        command += ["--host", "127.0.0.1", "--port", str(self.port), *self.options]
        with self.log.open("ab") as log:
            # In its own session a test can find its builds, which have the lowest priority.
            self._process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=self._builds
            )
        wait_for(self._answers, "the server to answer", 240, self._log)

    def kill(self) -> None:
        """Kill it, as a power failure would."""
        if self._process is not None:
            self._process.kill()
            self._process.wait()
            self._process = None

    def signal(self, number: int) -> None:
        """Send it a signal."""
        assert self._process is not None
        self._process.send_signal(number)

    def stop(self) -> int:
        """Ask it to stop; returns its exit status."""
        assert self._process is not None
        self._process.terminate()
        status = self._process.wait(60)
        self._process = None
        return status

    def _answers(self) -> bool:
        assert self._process is not None
        assert self._process.poll() is None, self._log()
        with suppress(OSError), socket.create_connection(("127.0.0.1", self.port), 1):
            return True
        return False

    def _log(self) -> str:
        return self.log.read_text(errors="replace")[-3000:]
