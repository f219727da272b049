"""Interrupts programs of many kinds with SIGINT at random moments.

python -m tests.master.interrupted SEED TRIALS prints how many did not stop, and what those were at. Each is a
fork of this one, so that it starts in an instant.
"""

from __future__ import annotations

import faulthandler
import os
import random
import re
import signal
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from pymw import Master

MOMENTS = 1.2  # seconds in which the signal comes
INTERFACES = ("multicore", "generic")
# To its end: Python would also drop a Ctrl-C that came while it writes this.
DROPPED = re.compile(rb"Exception ignored in: <function Weak.*KeyboardInterrupt:? ?\n", re.DOTALL)
TIMEOUT = 60.0  # seconds for a program to stop: its machine may be busy


def add(x: int) -> int:
    return x + 1


def nap(x: int) -> int:
    time.sleep(0.02)
    return x


def submitting(master: Master) -> None:
    for x in range(200):
        master.submit(add, x)
    master.wait()


def waiting(master: Master) -> None:
    for task in [master.submit(add, x) for x in range(50)]:
        task.result()


def mapping(master: Master) -> None:
    sum(master.map(add, range(300)))


def leaving(master: Master) -> None:
    for value in master.map(add, range(100)):
        if value > 5:
            break


def cancelling(master: Master) -> None:
    for task in [master.submit(nap, x) for x in range(30)]:
        task.cancel()


def cancelling_all(master: Master) -> None:
    for x in range(30):
        master.submit(add, x)
    master.cancel()


def calling_back(master: Master) -> None:
    tasks = [master.submit(add, x) for x in range(30)]
    for task in tasks:
        task.add_done_callback(lambda task: sorted(map(str, range(100))))
    for task in tasks[::2]:
        task.cancel()
    for task in tasks[1::2]:
        task.result()


def completing(master: Master) -> None:
    for task in master.as_completed([master.submit(add, x) for x in range(30)]):
        task.result()


BODIES = [submitting, waiting, mapping, leaving, cancelling, cancelling_all, calling_back, completing]


def program(body: Callable[[Master], None], interface: str, run: Path | None, starts_again: bool) -> None:
    """Do the same for ever, with one master or with a new one each time."""
    while True:
        with Master(interface, max_workers=2, run=run) as master:
            body(master)
            while not starts_again:
                body(master)


def start(kind: int, folder: Path, log: int) -> int:
    """Start a program that writes to an open file, and return its process when it can be interrupted.

    kind: any number.
    """
    kind, body = divmod(kind, len(BODIES))
    kind, interface = divmod(kind, 2)
    kind, has_run = divmod(kind, 2)
    reader, writer = os.pipe()
    child = os.fork()
    if child:
        os.close(writer)
        os.read(reader, 1)
        os.close(reader)
        return child
    os.dup2(log, 1)
    os.dup2(log, 2)
    faulthandler.register(signal.SIGUSR1, all_threads=True)
    signal.signal(signal.SIGINT, signal.default_int_handler)
    os.write(writer, b".")
    program(BODIES[body], INTERFACES[interface], folder / "run" if has_run else None, kind % 2 > 0)
    raise AssertionError


def written(log: int) -> bytes:
    return os.pread(log, 1_000_000, 0)


def stops(child: int, log: int) -> bool:
    """Return whether a program ends by KeyboardInterrupt; if not, print its stack and kill it.

    Python's own weak collections drop one that comes while they forget something, in every program. Then it
    is sent again.
    """
    end, was_dropped = time.monotonic() + TIMEOUT, False
    while time.monotonic() < end:
        if not was_dropped and DROPPED.search(written(log)):
            was_dropped = True
            os.kill(child, signal.SIGINT)
        ended, status = os.waitpid(child, os.WNOHANG)
        if ended:
            return os.waitstatus_to_exitcode(status) == -signal.SIGINT
        time.sleep(0.005)
    os.kill(child, signal.SIGUSR1)
    time.sleep(0.5)
    os.kill(child, signal.SIGKILL)
    os.waitpid(child, 0)
    return False


def main() -> None:
    chance, trials, failed = random.Random(int(sys.argv[1])), int(sys.argv[2]), 0
    for interface in INTERFACES:  # forks import nothing then: Python may drop Ctrl-C when an import ends
        with tempfile.TemporaryDirectory() as folder, Master(interface, run=Path(folder, "run")) as master:
            mapping(master)
    for number in range(trials):
        with tempfile.TemporaryDirectory() as folder, tempfile.TemporaryFile() as file:
            child = start(number, Path(folder), log := file.fileno())
            time.sleep(chance.uniform(0, MOMENTS))
            os.kill(child, signal.SIGINT)
            if not stops(child, log):
                failed += 1
                print(f"program {number}:", written(log).decode("utf-8", "replace"), file=sys.stderr)
    print(failed)


if __name__ == "__main__":
    main()
