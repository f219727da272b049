"""Runs a program of some platform to its end."""

import os
import select
import signal
import subprocess
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from pymw_packager import process_environment
from pymw_packager.client_process import dies_with_us
from pymw_packager.errors import PackagerError

SECONDS = 300.0  # for a cold start in an emulator on a busy machine; the task itself takes almost no time
_POLL_SECONDS = 0.05


class CannotRunError(PackagerError):
    """This computer lacks something. The message names it, and continues the words "it needs"."""


@dataclass(frozen=True)
class Finished:
    """A program's exit status, and all that it has printed."""

    status: int
    output: str


@dataclass(frozen=True)
class Runner:
    """A way to start programs.

    Attributes:
        emulator: its name for people, such as ``Wine``; "" if programs run natively.
        prefix: the command that takes a program and its arguments.
        environment: all environment variables.
    """

    emulator: str = ""
    prefix: Sequence[str] = ()
    environment: Mapping[str, str] = field(default_factory=process_environment.copy)

    def run(self, command: Sequence[str | Path], folder: Path) -> Finished:
        """Run a command in a folder. One that does not start, or does not end, has failed."""
        # Without a prefix, setpriv would give a program of another processor to the shell.
        leash = dies_with_us() if self.prefix else ()
        try:
            process = subprocess.Popen(
                [*leash, *self.prefix, *command],
                cwd=folder,
                env=self.environment,
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,  # in Wine, Python does not start if this is a file
                stderr=subprocess.STDOUT,
                start_new_session=True,
            )
        except OSError as error:
            return Finished(1, f"{command[0]} does not start: {error.strerror or error}")
        with process:
            try:
                output = _output(process)
            except TimeoutError:
                return Finished(1, f"it did not end within {SECONDS:g} s")
            finally:
                _kill(process)
        return Finished(process.returncode, output.decode("utf-8", "replace"))


def _output(process: "subprocess.Popen[bytes]") -> bytes:
    """Return what a process prints until it ends; Wine's server keeps the pipe open. Raises TimeoutError."""
    deadline = time.monotonic() + SECONDS
    while time.monotonic() < deadline:
        has_ended = process.poll() is not None
        try:
            return process.communicate(timeout=_POLL_SECONDS)[0]
        except subprocess.TimeoutExpired as so_far:
            if has_ended and _is_drained(process):
                return so_far.output or b""
    raise TimeoutError


def _is_drained(process: "subprocess.Popen[bytes]") -> bool:
    if os.name == "nt":  # there is no Wine, so the pipe is about to close
        return False
    if process.stdout is None or process.stdout.closed:
        return True
    readable, _, _ = select.select([process.stdout], [], [], 0)
    return not readable


def _kill(process: "subprocess.Popen[bytes]") -> None:
    """Kill a process with its children, unless it has ended."""
    if process.poll() is not None:
        return
    with suppress(ProcessLookupError):
        if os.name == "posix":
            os.killpg(process.pid, signal.SIGKILL)
        else:
            process.kill()  # the launcher's job object ends the others
    process.wait()


def last_line(output: str) -> str:
    """Return the line in which a failed program usually says why."""
    lines = output.strip().splitlines()
    return lines[-1].strip().rstrip(".") if lines else "it has printed nothing"
