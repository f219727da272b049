"""A program whose run has left its calls to a project. It works in the current directory.

python left_run.py CALLS [--leave | --edited | --story]

With --leave, it makes a project on the loopback, leaves its calls there, and lets a real client compute them.
Without it, it fetches and checks their values. With --edited, its function is another version, which must
adopt them. With --story, it takes all steps from leaving to the export, and prints their processor times.
"""

from __future__ import annotations

import logging
import resource
import subprocess
import sys
import threading
import time
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pymw

PATIENCE = 600.0  # seconds for each step
IS_EDITED = "--edited" in sys.argv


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
    return -1 if IS_EDITED else x * x


def leave(lab: Path, calls: int) -> None:
    """Give the project all calls, and take only the first results, which show the calls' length."""

    class Interface(pymw.BOINCInterface):
        is_away = False

        def _report_ended(self, jobs: Any) -> None:
            super()._report_ended([] if self.is_away else jobs)
            self.is_away = self.is_away or bool(jobs)  # at once: submitting a large map takes long

        def _report_delivered(self, jobs: Any) -> None:
            super()._report_delivered([] if self.is_away else jobs)

    promise, interface = Promise(), Interface(lab)
    logging.getLogger("pymw").addHandler(promise)
    master = pymw.Master(interface, run="sweep", progress=False)
    try:
        _values = master.map(square, range(calls), timeout=PATIENCE)  # dropping it would cancel the calls
        if not promise.given.wait(PATIENCE):
            raise SystemExit("the project has not got all calls in time")
    finally:
        master.detach()


def compute(lab: Path) -> None:
    """Let the volunteer finish all jobs."""
    from pymw_server.embedded.project import Project  # noqa: PLC0415  the measured start must not import it

    end = time.monotonic() + PATIENCE
    with Project.open(lab) as served:
        while (counts := served.counts()).workunits > counts.succeeded + counts.failed:
            if time.monotonic() > end:
                raise SystemExit("the volunteer has not finished in time")
            time.sleep(0.5)


def time_story(calls: int) -> None:
    """Print the processor time of each step after leaving, as a whole process."""
    program, command = [sys.executable, __file__, str(calls)], [sys.executable, "-m", "pymw"]
    subprocess.run([*program, "--leave"], check=True)
    steps = {
        "pymw collect": [*command, "collect", "sweep"],
        "pymw adopt": [*command, "adopt", "sweep", "square"],
        "the adopting start": [*program, "--edited"],
        "the next start": [*program, "--edited"],
        "pymw export": [*command, "export", "sweep", "--output", "results.csv"],
    }
    for title, words in steps.items():
        before = sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])
        subprocess.run(words, check=True)
        print(f"{title}: {sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2]) - before:.1f} s", flush=True)


def main() -> None:
    """Leave the calls, or fetch their values."""
    calls = int(sys.argv[1])
    if "--story" in sys.argv:
        time_story(calls)
        return
    if "--leave" in sys.argv:
        from benchmarks.pools import Bench, Volunteers  # noqa: PLC0415  the measured start must not import it

        with ExitStack() as running:
            pool = Volunteers(Bench(Path.cwd(), running), computers=1, processors=1)
            leave(pool.lab, calls)
            compute(pool.lab)
        return
    with pymw.Master("boinc", Path.cwd() / "lab", run="sweep", progress=False) as master:
        assert list(master.map(square, range(calls), timeout=PATIENCE)) == [x * x for x in range(calls)]


if __name__ == "__main__":
    main()
