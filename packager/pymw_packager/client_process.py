"""Runs a real, unmodified BOINC client with its own data folder, and controls it through boinccmd.

The client and its tasks end when the thread that started them does, even if that is killed.
"""

import math
import os
import re
import shutil
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import closing, suppress
from functools import cache
from pathlib import Path
from typing import BinaryIO

from pymw_packager import client_programs, process_environment, subprocesses
from pymw_packager.client_folder import PASSWORD_FILE
from pymw_packager.errors import MissingToolError, PackagerError

OPTIONS = ("--allow_multiple_clients", "--no_info_fetch", "--skip_cpu_benchmarks")
# If its PATH has one of these, client 8.2 downloads and runs a container at each start, whatever its settings
# say (BOINC's client/hostinfo_unix.cpp). A link to `false` at the front of PATH hides it.
HIDDEN_PROGRAMS = ("docker", "podman")
_HIDING = "hidden_programs"  # the folder of these links, in the client's
_COMMAND_SECONDS = 30.0
# A client gives its applications 60 s to obey `quit`, kills them, and waits 5 s more.
STOP_SECONDS = 70.0
POLL_SECONDS = 0.1
LOG_FILE = "client.log"
# A client appends a line for each job to the first, and for each pause to the second.
OTHER_LOGS = ("job_log_*.txt", "time_stats_log")
LARGEST_LOG = 1_000_000  # bytes
KEPT_OF_LOG = 100_000  # bytes
_PORT_FILE = "client.port"  # exists while a client may be running


class ClientError(PackagerError):
    """The client did not do in time what it was asked; the message quotes its log."""


class ClientProcess:
    """The installed `boinc`, on a data folder that `client_folder` has laid out.

    Args:
        folder: the client's data folder. Its log is ``client.log`` there.
        options: more options for the client, besides those that isolate it.
        prefix: a command that runs the client elsewhere, such as in a chroot. It must start the client in
            `folder`, and must end it when its standard input is closed.
        gpus: whether it looks for graphics cards, and uses them.
        environment: its environment variables, whose PATH finds it; None: ours.

    Raises:
        MissingToolError: `boinc` or `boinccmd` is not installed.
    """

    def __init__(
        self,
        folder: Path,
        options: Sequence[str] = (),
        prefix: Sequence[str] = (),
        gpus: bool = False,
        environment: Mapping[str, str] | None = None,
    ) -> None:
        self._environment = environment
        self.folder = folder.absolute()
        self._options = (*OPTIONS, *options, *([] if gpus else ["--no_gpus"]))
        self._prefix = tuple(prefix) or dies_with_us()
        self._process: subprocess.Popen[bytes] | None = None
        self._log: BinaryIO | None = None
        self._port = 0
        self._boinccmd = _find("boinccmd", environment)
        self._boinc = "boinc" if prefix else _find("boinc", environment)  # a prefix finds it, as in a chroot

    @property
    def pid(self) -> int | None:
        """Process id of the client (or of the command that runs it elsewhere); None if it does not run."""
        return None if self._process is None else self._process.pid

    @property
    def is_running(self) -> bool:
        """Whether the client was started, and has not ended."""
        return self._process is not None and self._process.poll() is None

    def version(self) -> str:
        """Return the client's name and version, such as ``BOINC client 7.20.5``."""
        match = re.search(r"Starting (BOINC client) version (\S+)", self.log())
        return " ".join(match.groups()) if match else "a BOINC client"

    def release(self) -> str:
        """Return the number of BOINC's release, such as ``7.20.5``, before any start; "" if it is unknown."""
        try:
            version_line = subprocesses.run(
                [self._boinccmd, "--version"],
                ClientError,
                "no answer",
                environment=self._environment,
                seconds=_COMMAND_SECONDS,
            )
        except (ClientError, OSError):
            return ""
        match = re.search(r"\d+\.\d+\.\d+", version_line)
        return match[0] if match else ""

    def start(self) -> None:
        """Launch the client, and wait until it answers.

        That has no time limit: a client first runs `file` on all of /usr/lib, which can take minutes.

        Raises:
            ClientError: it has ended.
        """
        self.launch()
        try:
            self.wait_for(self.is_answering, math.inf, "answer")
        except BaseException:
            self.kill()
            raise

    def is_answering(self) -> bool:
        """Return whether the client has finished its start, and takes commands."""
        return answers(self._port) and self.answer("--get_state") is not None

    def wake(self) -> None:
        """Make the client begin the transfers and requests that it has prepared.

        These have no socket yet, so it would first sleep for a whole second, unless another socket wakes it
        (BOINC's client/client_state.cpp, do_io_or_sleep).
        """
        answers(self._port)

    def launch(self) -> None:
        """Start the client's process, also after a `stop` or a crash. Raises OSError."""
        if self._process is not None and self._process.stdin is not None:
            self._process.stdin.close()
        self._port = free_port()
        (self.folder / _PORT_FILE).write_text(str(self._port), encoding="ascii")
        command = [*self._prefix, self._boinc, "--gui_rpc_port", str(self._port), *self._options]
        self._close_log()
        self._log = (self.folder / LOG_FILE).open("ab", buffering=0)
        try:
            self._process = subprocess.Popen(
                command,
                cwd=self.folder,
                env=self._without_containers(),
                stdin=subprocess.PIPE,
                stdout=self._log,
                stderr=subprocess.STDOUT,
                start_new_session=True,  # Ctrl-C must reach only us: we stop the client cleanly
            )
        except BaseException:
            self._close_log()
            raise

    def trim_logs(self) -> None:
        """Cut off the beginning of each log that has grown too large, also while the client runs."""
        # On Windows the client does not append, but writes at the position that it shares with our file.
        if self._log is not None:
            with suppress(OSError):
                _trim(self._log)
        for pattern in OTHER_LOGS:
            for path in self.folder.glob(pattern):
                with suppress(OSError), path.open("ab", buffering=0) as log:
                    _trim(log)

    def collect_orphans(self) -> None:
        """Collect the jobs' ended processes, if this process adopts orphans, as a container's first does.

        Each job leaves one, in the client's process group (pymw_worker/boinc/stand_in.py).
        """
        if sys.platform != "linux" or self._process is None:
            return
        client = self._process.pid
        with suppress(ChildProcessError):  # the client has ended, and nothing is left
            while ended := os.waitid(os.P_PGID, client, os.WEXITED | os.WNOHANG | os.WNOWAIT):
                if ended.si_pid == client:
                    break  # `subprocess` needs its status
                os.waitpid(ended.si_pid, 0)

    def _close_log(self) -> None:
        log, self._log = self._log, None
        if log is not None:
            log.close()

    def _without_containers(self) -> dict[str, str]:
        """Return the client's environment, in whose PATH the HIDDEN_PROGRAMS fail. Raises OSError."""
        environment = process_environment.copy() if self._environment is None else dict(self._environment)
        false = shutil.which("false") or shutil.which("false", path=os.defpath)
        if os.name != "posix" or false is None:
            return environment
        folder = self.folder / _HIDING
        folder.mkdir(exist_ok=True)
        for name in HIDDEN_PROGRAMS:
            (folder / name).unlink(missing_ok=True)
            with suppress(OSError):  # the disk may have no links
                (folder / name).symlink_to(false)
        environment["PATH"] = os.pathsep.join([str(folder), *os.get_exec_path(environment)])
        return environment

    def stop(self, seconds: float = STOP_SECONDS) -> None:
        """Stop the client as a shutdown of the computer does; kill it after ``seconds``."""
        process = self._process
        if process is None:
            return
        try:
            if process.poll() is None and self.answer("--quit") is not None:
                process.wait(seconds)
        except subprocess.TimeoutExpired:
            pass
        finally:
            self.kill()

    def stop_leftover(self, seconds: float) -> None:
        """Stop the client that a killed process has left in this folder, on a system without `dies_with_us`.

        Raises:
            ClientError: it still runs after ``seconds``.
        """
        try:
            self._port = int((self.folder / _PORT_FILE).read_text(encoding="ascii"))
        except (OSError, ValueError):
            return
        if not answers(self._port) or self.answer("--quit") is None:  # only ours takes this folder's password
            return
        deadline = time.monotonic() + seconds
        # It closes its port first. Its log is free only when it has ended.
        while answers(self._port) or _is_locked(self.folder / LOG_FILE):
            if time.monotonic() > deadline:
                raise ClientError(f"An earlier BOINC client still runs in {self.folder}.")
            time.sleep(POLL_SECONDS)

    def kill(self) -> None:
        """Kill the client and everything it started; do nothing if it is not running."""
        process, self._process = self._process, None
        if process is None:
            return
        assert process.stdin is not None
        process.stdin.close()
        # If the prefix runs the client as another user, we can't signal it: it ends with its standard input.
        with suppress(ProcessLookupError, PermissionError):
            if os.name == "posix":
                os.killpg(process.pid, signal.SIGKILL)
            else:
                process.kill()  # its tasks end when its heartbeats stop
        process.wait()
        self._close_log()
        with suppress(OSError):
            (self.folder / _PORT_FILE).unlink()

    def answer(self, *request: str) -> str | None:
        """Return what boinccmd prints; None if the client does not answer or refuses."""
        with suppress(ClientError, OSError):
            command = [self._boinccmd, "--host", f"127.0.0.1:{self._port}", *self._password(), *request]
            return subprocesses.run(
                command,
                ClientError,
                "no answer",
                environment=self._environment,
                folder=self.folder,
                seconds=_COMMAND_SECONDS,
            )
        return None

    def _password(self) -> list[str]:
        """Return the options that give boinccmd the client's password. Raises OSError.

        On Windows and macOS, it would read the installed client's (BOINC's client/boinc_cmd.cpp). Elsewhere
        it reads the file in its current folder, which is better: all users see a command line.
        """
        if sys.platform not in ("win32", "darwin"):
            return []
        return ["--passwd", (self.folder / PASSWORD_FILE).read_text(encoding="ascii").strip()]

    def wait_for(self, condition: Callable[[], bool], seconds: float, what: str) -> None:
        """Wait until the condition holds, while the client runs.

        Raises:
            ClientError: the client ended, or did not ``what`` within ``seconds``.
        """
        deadline = time.monotonic() + seconds
        while not condition():
            if not self.is_running:
                raise ClientError(f"The BOINC client ended before it could {what}. {self.last_words()}")
            if time.monotonic() > deadline:
                raise ClientError(
                    f"The BOINC client did not {what} within {seconds:g} s. {self.last_words()}"
                )
            time.sleep(POLL_SECONDS)

    def log(self) -> str:
        """Return the client's log."""
        return (self.folder / LOG_FILE).read_text(encoding="utf-8", errors="replace")

    def last_words(self) -> str:
        """Return the end of the log, for messages."""
        return f"The end of {self.folder / LOG_FILE}:\n" + "\n".join(self.log().splitlines()[-15:])


def _trim(log: BinaryIO) -> None:
    """Keep only the end of a log above LARGEST_LOG. A line that arrives meanwhile may be lost."""
    if os.fstat(log.fileno()).st_size <= LARGEST_LOG:
        return
    with Path(log.name).open("rb") as reader:  # with a position that the client does not move
        reader.seek(-KEPT_OF_LOG, os.SEEK_END)
        whole_lines = reader.read(KEPT_OF_LOG).partition(b"\n")[2]
    log.truncate(0)
    log.seek(0)
    log.write(whole_lines)


def _is_locked(path: Path) -> bool:
    """Return whether a file cannot be replaced, as on Windows while a process has it open."""
    try:
        path.replace(path)
    except OSError as error:
        return isinstance(error, PermissionError)
    return False


def _find(program: str, environment: Mapping[str, str] | None) -> str:
    """Return the path of one of BOINC's programs. Raises MissingToolError."""
    path = client_programs.find(program, environment)
    if path is None:
        raise MissingToolError(
            f"{program} is not installed: install the BOINC client (Debian and Ubuntu: boinc-client)."
        )
    return str(path)


@cache
def dies_with_us() -> tuple[str, ...]:
    """Return the prefix that kills a command when this process ends; empty if this system has none."""
    setpriv = shutil.which("setpriv")
    if setpriv is None:
        return ()
    command = (setpriv, "--pdeathsig", "KILL")  # since util-linux 2.33
    with suppress(PackagerError):
        subprocesses.run([*command, "true"], PackagerError, "setpriv failed", seconds=_COMMAND_SECONDS)
        return command
    return ()


def answers(port: int) -> bool:
    """Return whether a program listens at this port of the loopback interface."""
    try:
        with socket.create_connection(("127.0.0.1", port), 1):
            return True
    except OSError:
        return False


def free_port() -> int:
    """Return a free port of the loopback interface."""
    with closing(socket.socket()) as probe:
        probe.bind(("127.0.0.1", 0))
        port: int = probe.getsockname()[1]
        return port
