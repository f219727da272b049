"""Starts the host with a small guest, whose arguments say what it does (guest.c)."""

import os
import shlex
import subprocess
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO

from tests.support.chroot import leash

SECONDS = 60
SOURCE = Path(__file__).with_name("guest.c")
FLAGS = ["-target", "wasm32-wasi", "-O1", "-s", "-w", "-mexec-model=reactor", "-Wl,--export=__stack_pointer"]


def compiled_guest(folder: Path) -> Path:
    """Compile the guest for WebAssembly into a folder."""
    module = folder / "guest.wasm"
    subprocess.run([sys.executable, "-m", "ziglang", "cc", *FLAGS, SOURCE, "-o", module], check=True)
    return module


@dataclass(frozen=True)
class Program:
    """The host for one system.

    Attributes:
        command: what starts it.
        seen: how it sees one of our paths.
        requests: a pipe that it has as its input, where that is not the command's own.
        system: what runs any command on its system, in the folder of that pipe.
        plain: what starts it there; the default is `command`.
    """

    command: Sequence[str]
    seen: Callable[[Path], str] = str
    requests: Path | None = None
    system: Sequence[str] = ()
    plain: Sequence[str] = ()


class Task:
    """A running task.

    Args:
        command: what starts the host.
        steps: the guest's arguments.
        options: of the host.
        requests: a pipe that the host has as its input, where that is not the command's own.
    """

    def __init__(
        self,
        command: Sequence[str],
        steps: Sequence[str],
        options: Sequence[str],
        requests: Path | None = None,
    ) -> None:
        self.process = subprocess.Popen(
            [*command, *options, "--", *steps],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            encoding="utf-8",
            errors="backslashreplace",  # a forged snapshot makes a guest print anything
        )
        # A pipe that is opened for both never waits for its other end.
        self.requests = os.open(requests, os.O_RDWR) if requests else _pipe(self.process.stdin).fileno()
        self.lines: list[str] = []

    def until(self, line: str, times: int = 1) -> None:
        """Read the guest's output until it has printed this line this many times."""
        while self.lines.count(line) < times:
            text = _pipe(self.process.stdout).readline()
            assert text, (self.lines, _pipe(self.process.stderr).read())
            self.lines.append(text.rstrip("\n"))

    def send(self, request: str) -> None:
        """Ask for a snapshot (`save`) or for the end with one (`stop`)."""
        with suppress(BrokenPipeError):  # it has ended meanwhile, and `end` tells how
            os.write(self.requests, f"{request}\n".encode())

    def kill(self) -> None:
        """End it as a power failure would."""
        self.process.kill()
        self.end()

    def end(self) -> tuple[int, list[str], str]:
        """Return the exit status, the lines of stdout, and stderr."""
        # The end of its input would end the task: the pipe stays open until the others say that it has ended.
        self.lines += _pipe(self.process.stdout).read().splitlines()
        complaints = _pipe(self.process.stderr).read()
        status = self.process.wait(SECONDS)
        for stream in (self.process.stdin, self.process.stdout, self.process.stderr):
            _pipe(stream).close()
        return status, self.lines, complaints


@dataclass
class Bench:
    """A folder for one guest, and a place for its snapshot."""

    program: Program
    home: Path
    folder: Path = field(init=False)
    snapshot: Path = field(init=False)

    def __post_init__(self) -> None:
        """Make the folder."""
        self.folder = self.home / "work"
        self.snapshot = self.home / "snapshot"
        self.folder.mkdir(parents=True)

    def start(self, *steps: str, options: Sequence[str] = ()) -> Task:
        """Start a guest that does these steps; its folder is `/w`."""
        return Task(self.program.command, steps, [*self._places(), *options], self.program.requests)

    def shell_command(self, *steps: str, options: Sequence[str] = ()) -> str:
        """Return the command with which a script for `shell` starts such a guest."""
        host = self.program.plain or self.program.command
        return shlex.join([*host, *self._places(), *options, "--", *steps])

    def shell(self, script: str) -> list[str]:
        """Run a shell script on the host's system, in the home folder, and return its lines."""
        command = [*self.program.system, "sh", "-c", f"cd {shlex.quote(self.home.name)} || exit; {script}"]
        with leash() as held:
            return subprocess.check_output(command, stdin=held, cwd=self.home.parent, text=True).splitlines()

    def _places(self) -> list[str]:
        folder = f"/w={self.program.seen(self.folder)}"
        return ["--folder", folder, "--snapshot", self.program.seen(self.snapshot)]

    def run(self, *steps: str, options: Sequence[str] = ()) -> list[str]:
        """Return what these steps print; they must succeed."""
        status, lines, complaints = self.start(*steps, options=options).end()
        assert (status, complaints) == (0, ""), (status, complaints)
        return lines

    def stop(self, *steps: str) -> None:
        """Do these steps until `pause`, and leave a snapshot; the next guest does the others."""
        task = self.start(*steps)
        task.until("pausing")
        task.send("stop")
        assert task.end()[::2] == (75, "")

    def files(self) -> dict[str, bytes | None]:
        """Return the content of all files in the folder, None for folders."""
        return {
            path.relative_to(self.folder).as_posix(): None if path.is_dir() else path.read_bytes()
            for path in sorted(self.folder.rglob("*"))
        }


def _pipe(stream: IO[str] | None) -> IO[str]:
    assert stream is not None
    return stream
