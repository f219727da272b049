"""Seeded suspensions, kills and restarts of every part of the soak lab."""

import os
import random
import signal
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Callable, Sequence
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path

import psutil
from pymw_packager.client_process import dies_with_us
from pymw_server.embedded.volunteer import Volunteer

from tests.embedded import control
from tests.embedded.conftest import Lab
from tests.worker.job import processes_in

ROOT = Path(__file__).parents[2]
_PERIOD = 15.0  # mean seconds between two faults
_DURATIONS = (1, 3, 10, 20, 35)  # seconds; the longest outlasts what clients and the server wait for

Repair = Callable[[], object]


class Program:
    """A program of lab_programs.py, in a separate process."""

    def __init__(self, kind: str, project: Path, folder: Path, seconds: float, seed: int) -> None:
        self.kind, self.folder = kind, folder
        folder.mkdir()
        self._arguments = [kind, str(project), str(folder), str(seconds), str(seed)]
        self._process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        command = [*dies_with_us(), sys.executable, "-m", "tests.embedded.lab_programs", *self._arguments]
        with (self.folder / "log").open("ab") as log:
            self._process = subprocess.Popen(
                command, cwd=ROOT, stdin=subprocess.DEVNULL, stdout=log, stderr=log
            )

    def kill(self) -> None:
        process, self._process = self._process, None
        if process is not None:
            process.kill()
            process.wait()

    def has_ended(self) -> bool:
        """Return whether it has ended by itself, which must be with success."""
        status = self._process and self._process.poll()
        assert not status, (self.folder / "log").read_text()[-3000:]
        return status == 0


class Faults:
    """Causes a fault now and then, and repairs it later. Faults of different parts overlap.

    Attributes:
        counts: How often each fault was caused.
        last: The Unix time at which the latest fault began.
        spares_server: Whether the server is left alone, so that its memory can be watched.
    """

    def __init__(self, lab: Lab, programs: Sequence[Program], seed: int, seconds: float) -> None:
        self.counts = Counter[str]()
        self.last = time.time()
        self.spares_server = False
        self._lab, self._programs = lab, programs
        self._chance = random.Random(seed)
        self._began = time.monotonic()
        self._next = self._began + _PERIOD
        # Faults must end, because a restart would also free a client that waits for no reason.
        self._end = self._began + seconds
        self._deck: list[tuple[Callable[..., Repair], Sequence[object]]] = []
        self._repairs: dict[object, tuple[float, Repair]] = {}  # by part, with their times

    def advance(self) -> None:
        """Do what is due."""
        now = time.monotonic()
        for part, (due, _) in list(self._repairs.items()):
            if due <= now:
                self._repairs.pop(part)[1]()
        if self._next <= now < self._end:
            self._next += self._chance.uniform(0.2, 1.8) * _PERIOD
            self._cause(now)

    def repair_all(self) -> None:
        while self._repairs:
            self._repairs.popitem()[1][1]()

    def _cause(self, now: float) -> None:
        # Each kind comes once in a round, so that even a short run has all of them.
        if not self._deck:
            self._deck = [(fault, self._lab.clients) for fault in _OF_CLIENTS]
            self._deck += [(kill_server, [self._lab]), (stop_server, [self._lab])]
            self._deck += [(kill_program, self._programs)]
            self._chance.shuffle(self._deck)
        fault, parts = self._deck.pop()
        part, seconds = self._chance.choice(parts), self._chance.choice(_DURATIONS)
        if id(part) in self._repairs or (part is self._lab and self.spares_server):
            return
        name = "the server" if part is self._lab else part.folder.name
        print(f"{now - self._began:4.0f} s: {fault.__name__}, {name}, for {seconds} s")
        self._repairs[id(part)] = (now + seconds, fault(part))
        self.counts[fault.__name__] += 1
        self.last = time.time()


def suspend_client(client: Volunteer) -> Repair:
    assert client.answer("--set_run_mode", "never") is not None
    return lambda: client.answer("--set_run_mode", "auto")


def disconnect_client(client: Volunteer) -> Repair:
    control.disconnect(client)
    return lambda: control.connect(client)


def stop_client(client: Volunteer) -> Repair:
    client.stop()
    return client.start


def cut_power(client: Volunteer) -> Repair:
    client.kill()
    _kill(processes_in(client.folder / "slots"))
    return client.start


def kill_workers(client: Volunteer) -> Repair:
    """Kill the processes that the client has started; it starts them again by itself."""
    _kill([child.pid for child in psutil.Process(client.pid).children()])
    return lambda: None


def kill_server(lab: Lab) -> Repair:
    lab.server.kill()
    return lab.server.start


def stop_server(lab: Lab) -> Repair:
    # Its port is open while it is still starting, and a signal then counts as an interruption.
    with closing(HTTPConnection("127.0.0.1", lab.server.port, timeout=60)) as connection:
        connection.request("GET", "/")
        connection.getresponse()
    assert lab.server.stop() == 0
    return lab.server.start


def kill_program(program: Program) -> Repair:
    program.kill()
    return program.start


def _kill(pids: Sequence[int]) -> None:
    for pid in pids:
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)


_OF_CLIENTS = (suspend_client, suspend_client, disconnect_client, stop_client, cut_power, kill_workers)
