"""Starts commands in the trial's directory, writes their output into logs, and waits for them."""

import os
import shutil
import signal
import subprocess
import sys
import sysconfig
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from pymw_packager import process_environment
from pymw_packager.client_process import dies_with_us

from scripts.try_system.processes import TEMPORARY_VARIABLES, Family, kill_with_descendants, name_of
from scripts.try_system.report import StepFailed, say

SECONDS = 900.0  # for each wait; the longest is for a build with downloads on a busy computer
_POLL_SECONDS = 0.25
_SILENT_SECONDS = 10.0  # after which a wait shows that the trial does not hang
_PROGRAMS = Path(__file__).with_name("programs")
# Windows sends Ctrl-C only to all processes of the sender's console, so a helper joins the command's.
_PRESS_CTRL_C = """
import ctypes, sys
kernel = ctypes.windll.kernel32
kernel.FreeConsole()
if not kernel.AttachConsole(int(sys.argv[1])):
    raise ctypes.WinError()
kernel.SetConsoleCtrlHandler(None, True)
if not kernel.GenerateConsoleCtrlEvent(0, 0):
    raise ctypes.WinError()
"""
# Each command has its own terminal, in effect: the user's Ctrl-C reaches only us, and we end the rest.
_APART: dict[str, Any]
if sys.platform == "win32":
    _APART = {"creationflags": subprocess.CREATE_NO_WINDOW}
else:
    _APART = {"start_new_session": True}


@dataclass(frozen=True)
class Command:
    """A command that has been started. Its name is also that of its logs."""

    name: str
    process: "subprocess.Popen[bytes]"
    stdout: Path
    stderr: Path

    def has_ended(self) -> bool:
        """Return whether its own process has ended."""
        return self.process.poll() is not None

    def output(self) -> str:
        """Return what it has printed so far."""
        return _text(self.stdout)

    def errors(self) -> str:
        """Return what it has written to stderr so far."""
        return _text(self.stderr)

    def last_words(self) -> str:
        """Return the line in which a command usually says why it has failed."""
        lines = (self.errors().strip() or self.output().strip()).splitlines()
        return lines[-1].strip() if lines else "it has printed nothing"

    def failure(self) -> StepFailed:
        """Return the error that describes how it has ended."""
        return StepFailed(f"{self.name} has ended with status {self.process.returncode}: {self.last_words()}")

    def press_enter(self) -> None:
        """Let a program continue that waits in `input`."""
        assert self.process.stdin is not None
        self.process.stdin.write(b"\n")


class Commands:
    """Runs all commands of a trial.

    Attributes:
        folder: their current directory.
        logs: the directory whose files go into the archive.
        family: their processes.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.logs = folder / "logs"
        temporary = folder / "tmp"
        self.logs.mkdir()
        temporary.mkdir()
        self._variables = dict.fromkeys(TEMPORARY_VARIABLES, str(temporary))
        self.family = Family(folder)
        self._started: list[Command] = []

    def start(
        self, name: str, arguments: Sequence[str | Path], variables: Mapping[str, str] | None = None
    ) -> Command:
        """Start a command, with `variables` in the place of the user's environment. Raises OSError."""
        prefix = f"{len(self._started) + 1:02}-{name}"
        stdout, stderr = self.logs / f"{prefix}.stdout.log", self.logs / f"{prefix}.stderr.log"
        with (self.logs / "commands.log").open("a", encoding="utf-8") as log:
            print(time.strftime("%H:%M:%S"), f"{prefix}:", *arguments, file=log)
        environment = {
            **(variables or process_environment.copy()),
            **self._variables,
            "PYTHONUNBUFFERED": "1",
        }
        with stdout.open("wb") as out, stderr.open("wb") as err:
            process = subprocess.Popen(
                [*dies_with_us(), *arguments],
                bufsize=0,
                cwd=self.folder,
                env=environment,
                stdin=subprocess.PIPE,
                stdout=out,
                stderr=err,
                **_APART,
            )
        self.family.add(process.pid)
        command = Command(name, process, stdout, stderr)
        self._started.append(command)
        return command

    @contextmanager
    def running(self, name: str, arguments: Sequence[str | Path]) -> Iterator[Command]:
        """Start a command, and kill it after the block, so that one that hangs disturbs no later step."""
        command = self.start(name, arguments)
        try:
            yield command
        finally:
            if not command.has_ended():  # so its process id is still its own
                kill_with_descendants(command.process.pid)

    def run(self, name: str, arguments: Sequence[str | Path]) -> Command:
        """Run a command to its end, whatever its exit status is. Raises StepFailed, OSError."""
        with self.running(name, arguments) as command:
            self.wait_for(command.has_ended, f"the end of {name}")
        return command

    def output_of(self, name: str, arguments: Sequence[str | Path]) -> str:
        """Run a command that must succeed, and return its output. Raises StepFailed, OSError."""
        with self.running(name, arguments) as command:
            return self.finish(command)

    def finish(self, command: Command, needed: Sequence[Command] = ()) -> str:
        """Wait until a command has succeeded, and return its output. Raises StepFailed."""
        self.wait_for(command.has_ended, f"the end of {command.name}", needed)
        if command.process.returncode:
            raise command.failure()
        return command.output()

    def wait_for(
        self,
        condition: Callable[[], object],
        what: str,
        needed: Sequence[Command] = (),
        seconds: float = SECONDS,
    ) -> None:
        """Wait until a condition holds. Raises StepFailed after `seconds`, or if a needed command ends."""
        began = last_spoken = time.monotonic()
        while not condition():
            for command in filter(Command.has_ended, needed):
                raise command.failure()
            now = time.monotonic()
            if now - began > seconds:
                raise StepFailed(f"waited {seconds:g} s in vain for {what}")
            if now - last_spoken >= _SILENT_SECONDS:
                say(f"    waiting for {what}, {now - began:.0f} s so far")
                last_spoken = now
            time.sleep(_POLL_SECONDS)

    def press_ctrl_c(self, command: Command) -> None:
        """Interrupt a command as its user would. Raises StepFailed, OSError."""
        if sys.platform == "win32":
            self.output_of("ctrl-c", [sys.executable, "-c", _PRESS_CTRL_C, str(command.process.pid)])
        else:
            os.killpg(command.process.pid, signal.SIGINT)

    def end_all(self) -> None:
        """Kill all commands with their descendants. Raises StepFailed."""
        survivors = self.family.kill()
        for command in self._started:
            command.process.poll()
            assert command.process.stdin is not None
            with suppress(OSError):
                command.process.stdin.close()
        if survivors:
            names = ", ".join(f"{name_of(process)} ({process.pid})" for process in survivors)
            raise StepFailed(f"these processes cannot be killed: {names}")

    def program(self, name: str) -> list[str]:
        """Copy one of our programs into the trial's directory, and return the command that runs it."""
        shutil.copyfile(_PROGRAMS / name, self.folder / name)
        return [sys.executable, name]


def installed(name: str) -> str:
    """Return the path of one of PyMW's commands, also if the environment is not activated."""
    folders = [sysconfig.get_path("scripts"), *os.get_exec_path()]
    path = shutil.which(name, path=os.pathsep.join(folders))
    if path is None:
        raise StepFailed(f"the command {name} is neither in this Python's environment nor on PATH")
    return str(Path(path).absolute())


def _text(log: Path) -> str:
    return log.read_text(encoding="utf-8", errors="replace")
