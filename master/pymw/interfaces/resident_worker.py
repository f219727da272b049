"""A process of pymw_worker --serve, which runs task after task (docs/contributors/worker.md)."""

from __future__ import annotations

import contextlib
import os
import subprocess
import threading
from collections.abc import Callable, Mapping
from pathlib import Path

from pymw_packager import process_environment
from pymw_worker import names
from pymw_worker.formats import line_words
from pymw_worker.supervisor import process, workspace
from pymw_worker.task_api import progress_file, reports

from pymw.boinc.protocol import task_messages
from pymw.files import file_names
from pymw.system import forks

_END_TIMEOUT = 5.0  # seconds for it to end its task and itself
_CANCEL_TIMEOUT = 10.0  # seconds after which an unresponsive worker is killed

Answered = Callable[[list[str]], None]


class ResidentWorker:
    """One worker process, whose slot is `folder`.

    A thread calls `answered` with the words of each answer (`done 0`, `cancelled`, `failed REASON`), and with
    `died HOW` if the process ends unexpectedly.
    """

    def __init__(
        self,
        python: str,
        archive: Path,
        folder: Path,
        answered: Answered,
        has_run: bool = False,
        variables: Mapping[str, str] | None = None,
    ) -> None:
        """Start it. Raises OSError.

        Args:
            has_run: Whether tasks sync and report their files outside the slot.
            variables: Its environment variables, if not the present ones.
        """
        present = process_environment.copy()
        self.variables = present if variables is None else variables
        of_run = {names.RUN_VARIABLE: os.pathsep.join([*file_names.program_homes(), "."])} if has_run else {}
        self.folder = folder
        self._answered = answered
        self._ending = False
        self._runs = self._answers = 0
        self._in_runtime = False
        self._timer: threading.Timer | None = None
        self._stderr = folder.with_name(f"{folder.name}.stderr")
        command = [python, "-E", "-c", names.START % "__main__", str(archive), "--serve"]
        # Only a process that inherits its variables gets those that compiled code has set.
        inherits = not has_run and self.variables == present
        self._process = self._start(command, None if inherits else {**self.variables, **of_run})
        if inherits and process_environment.copy() != present:  # it may have inherited that change
            with self._process as outdated:
                outdated.kill()
            self._process = self._start(command, self.variables)
        self._thread = threading.Thread(target=self._read, name=f"pymw {folder.name}", daemon=True)
        self._thread.start()

    def run(self, *options: str) -> None:
        """Make it run a task in its slot, with the worker's options. Raises OSError if it is dead."""
        self._runs += 1
        self._in_runtime = options[:1] == ("--runtime",)
        self._write("run", str(self.folder), *options)

    def is_busy(self) -> bool:
        """Return whether a task has had no answer yet."""
        return self._runs > self._answers

    def cancel(self) -> None:
        """Ask it to stop its task; kill it if it does not answer in time."""
        with contextlib.suppress(OSError):  # if it is dead, `died` follows
            self._write("cancel")
        self._timer = threading.Timer(_CANCEL_TIMEOUT, self._kill_if_stuck, [self._runs])
        self._timer.daemon = True
        self._timer.start()

    def progress(self) -> float:
        """Return how much of its task is done, from 0 to 1."""
        return float(progress_file.read_progress(str(self._outbox() / names.PROGRESS)) or 0.0)

    def records(self) -> bytes:
        """Return the records of its task's reports."""
        return bytes(reports.read(str(self._outbox() / names.REPORTS)))

    def output(self) -> tuple[str, str]:
        """Return the end of its task's output, if the arguments ask for it."""
        with contextlib.suppress(OSError):
            return task_messages.read((self.folder / names.PRINTED).read_text("ascii", "replace")).output
        return "", ""

    def end(self) -> None:
        """Make it end its task and itself."""
        self._ending = True
        if self._process.stdin is not None:
            with contextlib.suppress(OSError):
                self._process.stdin.close()

    def join(self) -> None:
        """Wait until it has ended; kill it if that takes too long."""
        try:
            self._process.wait(_END_TIMEOUT)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        if self._thread is not threading.current_thread():  # `answered` may hand over the next task
            self._thread.join(_END_TIMEOUT)

    def _start(self, command: list[str], variables: Mapping[str, str] | None) -> subprocess.Popen[bytes]:
        with self._stderr.open("wb") as stderr, forks.delayed:
            # A separate session: only the master gets Ctrl-C, and then ends the worker by closing its stdin.
            return subprocess.Popen(
                command,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=stderr,
                cwd=self.folder,
                env=variables,
                start_new_session=True,
            )

    def _outbox(self) -> Path:
        """Return the folder in which its task writes progress and reports."""
        if self._in_runtime:
            return Path(self.folder, names.SAVED, names.SAID)
        return Path(workspace.outbox_of(str(self.folder)))

    def _write(self, *line: str) -> None:
        assert self._process.stdin is not None
        data = " ".join(line_words.escape(word) for word in line) + "\n"
        self._process.stdin.write(data.encode("ascii"))
        self._process.stdin.flush()

    def _kill_if_stuck(self, run: int) -> None:
        """Kill the worker if it is still running the cancelled task, and not the next one."""
        if self._runs == run and self._answers < run:
            self._process.kill()

    def _read(self) -> None:
        assert self._process.stdout is not None
        with self._process.stdout as answers:
            for line in answers:
                answer = [line_words.unescape(word) for word in line.decode("ascii", "replace").split()]
                if answer[:1] != ["ready"]:
                    self._answers += 1
                    if self._timer is not None:
                        self._timer.cancel()
                    self._answered(answer)
        status = self._process.wait()
        if not self._ending:
            self.end()
            self._answered(["died", self._how(status)])

    def _how(self, status: int) -> str:
        output = self._stderr.read_text("utf-8", "replace").strip().splitlines()
        last = f" ({output[-1]})" if output else ""
        return f"the worker {process.describe(status)}{last}"
