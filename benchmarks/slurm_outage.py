"""Measures how much of a run is computed twice when batch jobs are short and the server is away.

python -m benchmarks.slurm_outage [--calls N] [--jobs N] [--outage SECONDS]

It needs root, because it starts Debian's Slurm as tests/join does. The first 40 calls of a run are instant,
and the others sleep for three seconds. The program leaves once the project has all of them. Batch jobs have
two processors and one minute each. When a third of the calls have begun, the server is killed for three
minutes. Each attempt is timed from outside, by watching the node's processes. It takes a quarter of an hour.
"""

import argparse
import subprocess
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pymw
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database

from tests.embedded.server import Server, reserved_port
from tests.join.computers import Computer, with_debian
from tests.join.conftest import script_of
from tests.join.daemons import slurm
from tests.support.waiting import wait_for

INSTANT = 40
SECONDS = 3
_SLEEP = f"sleep {SECONDS}.000"  # the further digits name the call
_LOOK = 0.25  # seconds
_PATIENCE = 3600  # seconds


def square(number: int) -> int:
    """Return a number's square, slowly unless it is one of the first."""
    if number >= INSTANT:
        subprocess.run(f"{_SLEEP}{number}".split(), check=True)
    return number * number


class Attempts:
    """The attempts at the slow calls.

    Attributes:
        seconds: By call and process id, in the order of their starts.
    """

    def __init__(self, cluster: Computer) -> None:
        self._cluster = cluster
        self.seconds: dict[str, dict[int, float]] = defaultdict(lambda: defaultdict(float))

    def watch(self, until: Callable[[], bool]) -> None:
        """Time them until a condition holds."""
        began = previous = time.monotonic()
        while not until():
            time.sleep(_LOOK)
            now = time.monotonic()
            assert now - began < _PATIENCE, "the run does not advance"
            for pid, line in self._cluster.processes().items():
                if line.startswith(_SLEEP):
                    self.seconds[line][pid] += now - previous
            previous = now

    def repeated(self) -> float:
        """Return the seconds of all attempts except the longest one at each call."""
        return sum(sum(each.values()) - max(each.values()) for each in self.seconds.values())


def main() -> None:
    """Print the run's length, and the part of the calls' time that was repeated."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--calls", type=int, default=1000)
    parser.add_argument("--jobs", type=int, default=3, help="at a time")
    parser.add_argument("--outage", type=float, default=180)
    options = parser.parse_args()
    with (
        tempfile.TemporaryDirectory(prefix="pymw-slurm-") as name,
        with_debian(Path(name, "node1")) as cluster,
        slurm(cluster),
        reserved_port() as port,
        Project.create(Path(name, "lab"), name="Lab", url=f"http://127.0.0.1:{port}/pymw/") as project,
    ):
        server = Server(project.folder, port, builds=True)
        server.start()
        try:
            cluster.put("join.sh", script_of(project.folder))
            _measure(cluster, project, server, options)
        finally:
            server.kill()


def _measure(cluster: Computer, project: Project, server: Server, options: argparse.Namespace) -> None:
    run, numbers = project.folder.with_name("squares"), range(options.calls)
    cluster.run(f"sbatch --array=1-200%{options.jobs} --cpus-per-task=2 --time=1 join.sh")
    wait_for(lambda: project.counts().app_versions, "the app version", _PATIENCE)
    attempts, began = Attempts(cluster), time.monotonic()

    def report(event: str) -> None:
        print(
            f"{time.monotonic() - began:5.0f} s  {len(attempts.seconds):5} slow calls begun  {event}",
            flush=True,
        )

    with pymw.Master("boinc", project=project.folder, run=run) as master:
        values = master.map(square, numbers)
        attempts.watch(until=lambda: _calls_in(project) >= options.calls)
        master.detach()
    report("the program has left")
    attempts.watch(until=lambda: len(attempts.seconds) > options.calls / 3)
    server.kill()
    report("the server is killed")
    back = time.monotonic() + options.outage
    attempts.watch(until=lambda: time.monotonic() > back)
    server.start()
    report("the server is back")
    attempts.watch(until=lambda: _has_ended(project))
    report("the project has all values")

    cluster.run("scancel --me")  # so the second start can only collect
    with pymw.Master("boinc", project=project.folder, run=run) as master:
        values = master.map(square, numbers, timeout=600)
        assert list(values) == [number * number for number in numbers]
    needed = SECONDS * (options.calls - INSTANT)
    batch_jobs = len(list(cluster.root.glob("ada/slurm-*.out")))
    print(f"all {options.calls} values are right, after {batch_jobs} batch jobs")
    print(f"repeated: {attempts.repeated():.0f} s of {needed} s, {attempts.repeated() / needed:.1%}")


def _calls_in(project: Project) -> int:
    """Return how many calls the project has got."""
    return _count(project, "SELECT total(tasks) FROM function_tally")


def _has_ended(project: Project) -> bool:
    return not _count(project, "SELECT workunits - succeeded - failed FROM tally")


def _count(project: Project, query: str) -> int:
    with closing(database.connect_to_read(Layout(project.folder).database)) as db:
        return int(db.execute(query).fetchone()[0])


if __name__ == "__main__":
    main()
