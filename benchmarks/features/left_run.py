"""A program whose run has left its calls to a project. It works in the current directory.

python left_run.py CALLS [--leave]

With --leave, it makes a project on the loopback, leaves its calls there, and lets a real client compute them.
Without it, it fetches and checks their values.
"""

from __future__ import annotations

import logging
import sys
import threading
import time
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING

import pymw

if TYPE_CHECKING:
    from pymw_packager.client_process import ClientProcess

PATIENCE = 600.0  # seconds for each step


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


def leave(lab: Path, calls: int, volunteer: ClientProcess) -> None:
    """Give the project all calls. The volunteer computes only the first, which show the calls' length."""
    promise = Promise()
    logging.getLogger("pymw").addHandler(promise)
    volunteer.answer("--set_run_mode", "never")
    master = pymw.Master("boinc", lab, run="sweep", progress=False)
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
    from pymw_server.embedded.project import Project  # noqa: PLC0415  the measured start must not import it

    volunteer.answer("--set_run_mode", "always")
    end = time.monotonic() + PATIENCE
    with Project.open(lab) as served:
        while (counts := served.counts()).workunits > counts.succeeded + counts.failed:
            if time.monotonic() > end:
                raise SystemExit("the volunteer has not finished in time")
            time.sleep(0.5)


def main() -> None:
    """Leave the calls, or fetch their values."""
    calls = int(sys.argv[1])
    if "--leave" in sys.argv:
        from benchmarks.pools import Bench, Volunteers  # noqa: PLC0415  the measured start must not import it

        with ExitStack() as running:
            pool = Volunteers(Bench(Path.cwd(), running), computers=1, processors=1)
            leave(pool.lab, calls, pool.clients[0])
            compute(pool.lab, pool.clients[0])
        return
    with pymw.Master("boinc", Path.cwd() / "lab", run="sweep", progress=False) as master:
        assert list(master.map(square, range(calls), timeout=PATIENCE)) == [x * x for x in range(calls)]


if __name__ == "__main__":
    main()
