"""A worker process from the master's side: its start, its end, and the data that it leaves."""

from __future__ import annotations

import mmap
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

from pymw_worker import names
from pymw_worker.gpu import cards
from pymw_worker.posix import census
from pymw_worker.supervisor import workspace
from pymw_worker.supervisor.process import describe

from pymw.interfaces.multicore.launching import ProcessOptions, no_standard_descriptors, start
from pymw.interfaces.pool.frames import MasterEnd
from pymw.interfaces.pool.shared import SharedState, memory_file, new_file

_EXIT_TIMEOUT = 1.0  # seconds for a process to exit after SIGTERM, or after it has closed its socket
_MAX_GROWTH = 300_000_000  # bytes, as in loky


class Process:
    """A worker process. Its `pid` is also the number of its process group."""

    def __init__(self, environment: dict[str, str], settings: ProcessOptions, card: Any = None) -> None:
        """Start it, for tasks with this graphics card or none. Raises the exceptions of launching.start."""
        self.card = card
        self.variables_of_card: dict[str, str] = {}
        if card is not None:
            self.variables_of_card = {
                **cards.environment(card, environment),
                names.CARD_VARIABLE: card.line(),
            }
            environment = {**environment, **self.variables_of_card}
        self.served = 0  # batches that were sent to it
        self.was_killed = False
        self._first_size = 0  # bytes of memory after the first batch
        self.cut_at: float | None = None  # when its socket was closed
        self.kill_at: float | None = None  # when SIGKILL follows SIGTERM
        self._descendants: list[census.Member] = []
        self._folder: str | None = None
        with no_standard_descriptors() as closed, new_file() as shared:
            self._crash = memory_file()
            master_end, worker_end = socket.socketpair()
            try:
                self.state = SharedState(shared.fileno())
                self._popen = start(
                    shared, self._crash, worker_end, closed, environment, settings, master_end
                )
            except BaseException:
                self._crash.close()
                master_end.close()
                raise
            finally:
                worker_end.close()
        master_end.setblocking(False)
        self.connection = MasterEnd(master_end)
        self.pid = self._popen.pid

    @property
    def status(self) -> int | None:
        """Its exit status; None while it runs."""
        return self._popen.poll()

    @property
    def is_over(self) -> bool:
        """Return whether the process has ended, or must be given up because it no longer answers."""
        if self.kill_at is not None:  # the task's programs may still run their handlers after it has ended
            has_ended = self.status is not None and not (
                self._descendants and census.refresh(self._descendants)
            )
            return has_ended or time.monotonic() >= self.kill_at
        if self.status is not None:
            return True
        if self.cut_at is None or time.monotonic() - self.cut_at < _EXIT_TIMEOUT:
            return False
        self.kill()
        return True

    def folder_in(self, parent: Path) -> str:
        """Return the folder into which it unpacks files, which `close` removes. Raises OSError."""
        if self._folder is None:
            self._folder = tempfile.mkdtemp(prefix="process-", dir=parent.absolute())
        return self._folder

    def has_grown(self) -> bool:
        """Return whether it uses much more memory than after its first batch: tasks leak."""
        size = _own_memory(self.pid)
        self._first_size = self._first_size or size
        return size - self._first_size > _MAX_GROWTH

    def terminate(self) -> None:
        """Send SIGTERM to the process and to all that its task has started; Windows can only kill."""
        self.kill_at = time.monotonic() + _EXIT_TIMEOUT
        if sys.platform == "win32":
            self.kill()
        else:
            self._find_descendants()
            self._signal(signal.SIGTERM)

    def kill(self, is_idle: bool = False) -> None:
        """Kill the process and all that its task has started; if it is idle only its group: that is cheap."""
        if sys.platform != "win32":
            if not is_idle:
                self._find_descendants()
            self._signal(signal.SIGKILL)
        self._popen.kill()

    if sys.platform != "win32":

        def _find_descendants(self) -> None:
            """Find the processes that have left its group, as `timeout` does, or even lost their parent."""
            session = []
            for path in Path("/proc").glob("[0-9]*"):
                with suppress(OSError, ValueError):
                    if os.getsid(int(path.name)) == self.pid:
                        session.append(int(path.name))
            known = self._descendants + census.living(session)
            self._descendants = census.take(self.pid, self.pid, known, ())

        def _signal(self, number: int) -> None:
            strays = [member.pid for member in census.refresh(self._descendants) if member.group != self.pid]
            for target in (-self.pid, *strays):
                with suppress(ProcessLookupError, PermissionError):
                    os.kill(target, number)

    def how(self) -> str:
        """Describe how the process ended; kill the processes that it left behind."""
        self.kill()
        status = self._popen.wait()
        if hasattr(signal, "SIGCHLD") and signal.getsignal(signal.SIGCHLD) is signal.SIG_IGN:
            return "has ended; the reason is unknown, because this program ignores SIGCHLD"
        return str(describe(status))

    def output(self) -> tuple[str, str]:
        """Return the end of the current task's stdout and stderr."""
        stdout, stderr = (self.state.last_words(stream).decode("utf-8", "replace") for stream in (0, 1))
        return stdout, stderr

    def last_words(self) -> tuple[str, str]:
        """Return the same for a dead process, with Python's own last output."""
        stdout, stderr = self.output()
        return stdout, stderr + self._crashed().decode("utf-8", "replace")

    def _crashed(self) -> bytes:
        """Return Python's own last output: the traceback of a crash, or why it could not start."""
        self._crash.seek(0)
        return self._crash.read()

    def let_end(self) -> None:
        """Let it end by itself: it gets no more batches."""
        self.connection.finish()

    def wait(self, timeout: float) -> None:
        """Wait until it ends, and kill it if that takes too long."""
        with suppress(subprocess.TimeoutExpired):
            self._popen.wait(max(0.0, timeout))
        self.kill(is_idle=self.status is not None)
        self._popen.wait()

    def close(self) -> None:
        """Release all resources of a process that has ended."""
        self.let_go()
        self._crash.close()
        self.state.close()
        if self._folder is not None:
            with suppress(OSError):  # a file is still open on Windows: it goes with the pool's folder
                workspace.remove(self._folder)

    def let_go(self) -> None:
        """Close its connections. The last process with an open lifeline keeps it alive."""
        self.connection.close()
        if self._popen.stdin is not None:
            with suppress(OSError):
                self._popen.stdin.close()


def _own_memory(pid: int) -> int:
    """Return the bytes of a process's memory that no file backs; 0 if the system does not report it."""
    try:
        # It is read after each batch, and a Path with a text file would take several times as long.
        with open(f"/proc/{pid}/statm", "rb", buffering=0) as file:  # noqa: PTH123
            _, resident, shared, *_ = file.read(256).split()
    except (OSError, ValueError):
        return 0
    return (int(resident) - int(shared)) * mmap.PAGESIZE
