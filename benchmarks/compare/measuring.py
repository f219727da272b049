"""Runs a program with one version of PyMW, and measures all processes that work for it. It needs Linux."""

import ctypes
import os
import re
import resource
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, suppress
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

import psutil
from pymw_packager.client_process import dies_with_us

from benchmarks.compare.catalogue import FOLDER, RELEASES, ROOT
from benchmarks.ordinary.places import DOES_NOT_FIT, PROCESSORS

POOL, MULTICORE, CLIENT = "pool", "multicore", "client"
RIGHT, WRONG, STOPPED, UNFIT = "right", "wrong", "stopped", "unfit"

_PACKAGE_FOLDERS = ("master", "worker", "packager", "platforms")
_PR_SET_CHILD_SUBREAPER = 36
_SHARE_FOR_LOOKING = 0.05  # of a processor
_PATIENCE = 600  # seconds for a program that hangs without computing
# Each version sets up its project with its own code. The project ends with its stdin.
_SERVE = f"""
import sys
from benchmarks import pools
with pools.new_bench() as bench:
    volunteers = pools.Volunteers(bench, 1, {PROCESSORS})
    volunteers.make_ready()
    print(volunteers.lab, flush=True)
    sys.stdin.read()
"""


class Cost(NamedTuple):
    """What a program has cost.

    Attributes:
        ending: RIGHT or WRONG, by its own assertions. STOPPED: it would have cost more. UNFIT: a standard
            pool cannot run it.
        seconds: Processor time.
        megabytes: The peak of all processes together; shared memory counts once.
        output: The end of what it has printed.
    """

    ending: str
    seconds: float
    megabytes: float
    output: str = ""


class Version:
    """PyMW as it is in the working tree, or in a commit.

    Args:
        revision: A release or a revision of git; None for the working tree.
        running: Removes its files and processes.
    """

    def __init__(self, revision: str | None, running: ExitStack) -> None:
        self.title = revision or "working tree"
        self._running = running
        self._folder = Path(running.enter_context(tempfile.TemporaryDirectory(prefix="pymw-compare-")))
        self._root = self._checked_out(RELEASES.get(revision, revision)) if revision else ROOT
        folders = [str(self._root / name) for name in _PACKAGE_FOLDERS]
        self._variables = {**os.environ, "PYTHONPATH": os.pathsep.join(folders)}
        self._variables["XDG_CACHE_HOME"] = str(self._folder / "cache")
        # The environments of scripts/libraries have no command `pymw`.
        commands = [str(Path(sys.executable).parent), str(ROOT / ".venv" / "bin"), os.environ["PATH"]]
        self._variables["PATH"] = os.pathsep.join(commands)
        self._variables.pop("PYTHONDONTWRITEBYTECODE", None)
        packages = [package for folder in folders for package in Path(folder).glob("pymw*")]
        subprocess.run([sys.executable, "-m", "compileall", "-qq", *packages], check=False, timeout=_PATIENCE)

    def _checked_out(self, commit: str) -> Path:
        root = self._folder / "source"
        root.mkdir()
        command = ["git", "archive", commit, *_PACKAGE_FOLDERS, "benchmarks", "tests/support"]
        archive = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=False, timeout=_PATIENCE)
        if archive.returncode:
            sys.exit(f"compare: git has no PyMW at {commit}; a shallow clone needs `git fetch --unshallow`")
        subprocess.run(["tar", "-x"], cwd=root, input=archive.stdout, check=True, timeout=_PATIENCE)
        return root

    def is_before(self, release: str) -> bool:
        """Return whether this version's number is lower than that of a release."""
        source = (self._root / "packager/pymw_packager/version.py").read_text(encoding="utf-8")
        return _numbers(source.partition("__version__")[2]) < _numbers(release)

    @cached_property
    def _project(self) -> tuple[str, int]:
        """The directory of a project with one ready client, and the process above all of theirs."""
        command = [*dies_with_us(), sys.executable, "-c", _SERVE]
        process = subprocess.Popen(
            command,
            cwd=self._root,
            env=self._variables,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        self._running.enter_context(process)
        assert process.stdout
        directory = process.stdout.readline().strip()
        if not directory:
            sys.exit(f"compare: the project of {self.title} could not be started")
        return directory, process.pid

    def measure(self, program: str, place: str, scale: int, most_seconds: float) -> Cost:
        """Run an ordinary program in an empty directory."""
        where = self._project[0] if place == CLIENT else place
        command = [sys.executable, str(FOLDER / f"{program}.py"), str(scale), where]
        with tempfile.TemporaryDirectory(dir=self._folder) as folder:
            return self.run(command, Path(folder), most_seconds, has_project=place == CLIENT)

    def run(self, command: list[str], folder: Path, most_seconds: float, has_project: bool = False) -> Cost:
        """Run a command in a directory. Stop it when it has taken `most_seconds` of processor time.

        With `has_project`, $PROJECT names the project's directory, and its server and client count, too.
        """
        directory, project = self._project if has_project else ("", None)
        variables = {**self._variables, "PROJECT": directory}
        command = [*dies_with_us(), *command]
        with tempfile.TemporaryFile() as output:
            meter = _Meter(project)
            process = subprocess.Popen(command, cwd=folder, env=variables, stdout=output, stderr=output)
            has_ended = meter.watch(process, most_seconds)
            output.seek(max(0, output.tell() - 2000))
            printed = output.read().decode("utf-8", "replace")
        ending = {0: RIGHT, DOES_NOT_FIT: UNFIT}.get(process.returncode, WRONG) if has_ended else STOPPED
        return Cost(ending, meter.seconds, meter.peak / 1e6, printed)


def _numbers(text: str) -> list[int]:
    return [int(number) for number in re.findall(r"\d+", text)[:3]]


def _children_of(pid: int) -> list[int]:
    """Return the children of a process. psutil would read all processes of the computer for that."""
    children: list[int] = []
    with suppress(OSError):  # it has ended
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with suppress(OSError):
                children += map(int, (thread / "children").read_bytes().split())
    return children


class _Meter:
    """Measures the processes that this one starts from now on, and those of a project.

    Attributes:
        seconds: Their processor time at the last look.
        peak: The most bytes that they have had at a look.
    """

    def __init__(self, project: int | None) -> None:
        # Workers that outlive their program then become our children, so that their time is not lost.
        ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
        self._others = set(_children_of(os.getpid()))
        self._project = project
        self._seconds_before = self.seconds = 0.0
        self.peak = 0
        self._look()
        self._seconds_before, self.seconds = self.seconds, 0.0

    def _children(self) -> list[int]:
        return [child for child in _children_of(os.getpid()) if child not in self._others]

    def _look(self) -> None:
        pids = self._children() + ([self._project] if self._project else [])
        ended = resource.getrusage(resource.RUSAGE_CHILDREN)
        seconds, memory = ended.ru_utime + ended.ru_stime, 0
        for pid in pids:  # the list grows meanwhile
            pids += _children_of(pid)
            with suppress(psutil.Error):
                process = psutil.Process(pid)
                seconds += sum(process.cpu_times()[:4])  # with those of its ended children
                memory += process.memory_full_info().pss
        self.seconds, self.peak = seconds - self._seconds_before, max(self.peak, memory)

    def watch(self, program: subprocess.Popen[bytes], most_seconds: float) -> bool:
        """Wait for a program and end what it leaves. Return False if it had to be stopped."""
        deadline = time.monotonic() + _PATIENCE
        try:
            while time.monotonic() < deadline and self.seconds < most_seconds:
                began = time.process_time()
                self._look()
                with suppress(subprocess.TimeoutExpired):
                    program.wait((time.process_time() - began) / _SHARE_FOR_LOOKING)
                    return True
            return False
        finally:
            program.kill()
            program.wait()
            while children := self._children():
                for child in children:
                    os.kill(child, signal.SIGKILL)
                    os.waitpid(child, 0)
            self._look()
