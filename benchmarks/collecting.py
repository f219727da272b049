"""Measures how long a start takes to collect the values that volunteers have computed for its run.

python -m benchmarks.collecting [CALLS] [--command]

One start leaves its calls to a project on the loopback, and a real client computes them. The next start
collects the values. For comparison, a third start reads them from the run's own database. With
--command, `pymw collect` fetches them before these starts.
"""

from __future__ import annotations

import argparse
import logging
import threading
import time
from collections import Counter
from pathlib import Path

import pymw
from pymw.interfaces.base import Task
from pymw.runs import collecting
from pymw_packager.client_process import ClientProcess
from pymw_server.embedded.project import Project

from benchmarks.pools import Volunteers, new_bench

PATIENCE = 600.0  # seconds for each step


class CountingInterface(pymw.BOINCInterface):
    """Counts how often the result of each earlier job is read."""

    def __init__(self, lab: Path) -> None:
        super().__init__(lab)
        self.readings = Counter[str]()

    def adopt(self, tasks: list[tuple[Task, str]]) -> list[Task]:
        self.readings.update(name for _, name in tasks)
        return super().adopt(tasks)


class Promise(logging.Handler):
    """Notices that the program may be stopped."""

    def __init__(self) -> None:
        super().__init__()
        self.given = threading.Event()

    def emit(self, record: logging.LogRecord) -> None:
        if "you may now stop" in record.getMessage():
            self.given.set()


def square(x: int) -> int:
    """The work of a call."""
    return x * x


def leave(lab: Path, run: Path, calls: int, volunteer: ClientProcess) -> None:
    """Give the project all calls. The volunteer computes only the first, which show the calls' length."""
    promise = Promise()
    logging.getLogger("pymw").addHandler(promise)
    volunteer.answer("--set_run_mode", "never")
    master = pymw.Master("boinc", lab, run=run, progress=False)
    try:
        values = master.map(square, range(calls), timeout=PATIENCE)
        volunteer.answer("--set_run_mode", "always")
        next(values)
        volunteer.answer("--set_run_mode", "never")
        if not promise.given.wait(PATIENCE):
            raise SystemExit("the project has not got all calls in time")
    finally:
        master.detach()


def compute(lab: Path, volunteer: ClientProcess) -> None:
    """Let the volunteer finish all jobs."""
    volunteer.answer("--set_run_mode", "always")
    end = time.monotonic() + PATIENCE
    with Project.open(lab) as served:
        while (counts := served.counts()).workunits > counts.succeeded + counts.failed:
            if time.monotonic() > end:
                raise SystemExit("the volunteer has not finished in time")
            time.sleep(0.5)


def collect(title: str, lab: Path, run: Path, calls: int) -> None:
    """Read all values, and print what that has taken."""
    began, processor_before = time.perf_counter(), time.process_time()
    interface = CountingInterface(lab)
    with pymw.Master(interface, run=run, progress=False) as master:
        assert list(master.map(square, range(calls))) == [x * x for x in range(calls)]
    seconds, processor = time.perf_counter() - began, time.process_time() - processor_before
    readings = f"{len(interface.readings)} results were read {interface.readings.total():,} times"
    print(f"{title}: {seconds:.1f} s, {processor:.1f} processor seconds; {readings}", flush=True)


def main() -> None:
    """Measure and print."""
    raw = argparse.RawDescriptionHelpFormatter
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=raw)
    parser.add_argument("calls", nargs="?", type=int, default=100_000, help="how many (%(default)s)")
    parser.add_argument("--command", action="store_true", help="run `pymw collect` first")
    options = parser.parse_args()
    calls = options.calls
    with new_bench() as bench:
        pool = Volunteers(bench, computers=1, processors=1)
        lab, volunteer = pool.lab, pool.clients[0]
        run = bench.folder / "run"
        leave(lab, run, calls, volunteer)
        compute(lab, volunteer)
        if options.command:
            began = time.perf_counter()
            counts = collecting.collect(run)
            print(f"pymw collect: {time.perf_counter() - began:.1f} s; {counts}", flush=True)
        collect("after the command" if options.command else "from the project", lab, run, calls)
        collect("from the run", lab, run, calls)


if __name__ == "__main__":
    main()
