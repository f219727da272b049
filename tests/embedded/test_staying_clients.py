"""Workers that stay in a real client: both roads give the same bytes, and no kill loses a stored value."""

# ruff: noqa: PTH123, PTH208  tasks travel as their source

import os
import random
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import pytest
from pymw_packager.client_process import dies_with_us
from pymw_server.embedded.project import Project, Success
from pymw_worker import names

from tests.bench.packages import Packages
from tests.bench.soak import rounds
from tests.bench.waiting import wait_for
from tests.embedded import work
from tests.embedded.conftest import Lab, opened
from tests.embedded.proxy import Proxy
from tests.worker.job import processes_in

pytestmark = pytest.mark.slow

SECONDS = 240.0  # for a step, on a busy machine
# It submits a call for each line of its input, and prints the values at the end.
PROGRAM = """
import sys, time
import pymw

def square(x):
    import time
    time.sleep(0.3)
    return x * x

with pymw.Master("boinc", sys.argv[1], run=sys.argv[2], portable=True) as master:
    futures = [master.submit(square, int(line)) for line in sys.stdin]
    print(*(future.result() for future in futures))
"""


def meddle(seed):
    """Return what earlier jobs could have left behind, and a value; then leave such things."""
    import decimal
    import os
    import random
    import sys

    found = (
        sorted(os.listdir(".")),
        os.environ.get("LEFT"),
        getattr(os, "left", None),
        decimal.getcontext().prec,
    )
    chance = random.Random(seed)
    os.environ["LEFT"] = os.left = str(seed)
    decimal.getcontext().prec = chance.randint(1, 20)
    sys.setrecursionlimit(sys.getrecursionlimit() + 1)
    with open("left", "w") as file:
        file.write("left")
    if chance.random() < 0.25:
        raise LookupError(found)
    nbytes = chance.choice([0, 100, 2_000_000]) if seed else 2_000_000
    return found, sys.getrecursionlimit(), chance.randbytes(nbytes), {str(chance.random()) for _ in range(5)}


@pytest.fixture(scope="module")
def staying_lab(
    boinc_client: None, packages: Packages, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Lab]:
    with opened(tmp_path_factory.mktemp("staying"), packages, stay_seconds=400) as lab:
        lab.add_client(ncpus=2)
        yield lab


def rows(project: Project, query: str) -> list[tuple[object, ...]]:
    with project._reading() as db:
        return [tuple(row) for row in db.execute(query)]


def guests_done(project: Project) -> set[tuple[object, ...]]:
    """The workunits whose value a worker that stays has delivered, with their results."""
    done = "SELECT workunit.name, result.name FROM workunit JOIN result ON result.id = canonical"
    return set(rows(project, f"{done} WHERE stay != ''"))


def result_bytes(lab: Lab, name: str) -> bytes:
    outcome = work.outcome(lab.project, name, SECONDS, lab.tell).outcome
    assert isinstance(outcome, Success), outcome
    return outcome.files[names.RESULT].read_bytes()


def test_both_roads_give_the_same_bytes(staying_lab: Lab) -> None:
    project, seeds = staying_lab.project, [0, *random.Random(76).sample(range(1, 10**6), rounds(5, 40))]
    # A job that is expected to take an hour goes through the client.
    project.submit(
        work.workunit(project, f"client{seed}", meddle, seed, rsc_fpops_est=1e13) for seed in seeds
    )
    expected = [result_bytes(staying_lab, f"client{seed}") for seed in seeds]
    assert not guests_done(project)
    project.submit(work.workunit(project, f"first{number}", len_of, "x") for number in range(2))
    result_bytes(staying_lab, "first0"), result_bytes(staying_lab, "first1")
    project.submit(work.workunit(project, f"stay{seed}", meddle, seed, rsc_fpops_est=1e9) for seed in seeds)
    assert [result_bytes(staying_lab, f"stay{seed}") for seed in seeds] == expected
    assert len(guests_done(project)) >= len(seeds) / 2


def len_of(text):
    return len(text)


class Program:
    """Runs PROGRAM, and gives it calls until workers that stay have delivered some."""

    def __init__(self, lab: Lab, folder: Path) -> None:
        self.lab, self.calls = lab, 0
        self._earlier = lab.project.counts().succeeded
        (folder / "program.py").write_text(PROGRAM, encoding="utf-8")
        self._command = [sys.executable, folder / "program.py", lab.project.folder, folder / "run"]

    @contextmanager
    def running(self) -> Iterator["subprocess.Popen[str]"]:
        pipe = subprocess.PIPE
        with subprocess.Popen(
            [*dies_with_us(), *self._command], stdin=pipe, stdout=pipe, text=True
        ) as process:
            self._input = process.stdin
            print(*range(self.calls), sep="\n", end="\n" * bool(self.calls), file=self._input, flush=True)
            try:
                yield process
            finally:
                process.kill()

    def until_a_guest_runs(self) -> set[tuple[object, ...]]:
        """Return what stays have delivered, once that has grown and one of them has another job."""
        project = self.lab.project
        before = len(guests_done(project))

        def is_so() -> bool:
            counts = project.counts()
            if self.calls - (counts.succeeded - self._earlier) < 6:
                print(self.calls, file=self._input, flush=True)
                self.calls += 1
            running = rows(project, "SELECT 1 FROM result WHERE state = 4 AND stay != ''")
            return bool(running) and len(guests_done(project)) > before + 1

        wait_for(is_so, "a stay", SECONDS, self.lab.tell)
        return guests_done(project)


def test_no_kill_loses_a_stored_value(staying_lab: Lab, tmp_path: Path) -> None:
    lab, (client,) = staying_lab, staying_lab.clients
    program = Program(lab, tmp_path)
    workunits = lab.project.counts().workunits
    with program.running():
        stored = program.until_a_guest_runs()
        for pid in processes_in(client.folder / "slots"):
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        stored |= program.until_a_guest_runs()
        client.kill()
        client.start()
        stored |= program.until_a_guest_runs()
        lab.server.kill()
        lab.server.start()
        stored |= program.until_a_guest_runs()
    with program.running() as process:
        assert program.until_a_guest_runs() >= stored
        assert lab.project.counts().workunits - workunits <= program.calls, "no call was submitted again"
        printed = process.communicate(timeout=SECONDS)[0]
    assert printed.split() == [str(x * x) for x in range(program.calls)]


def test_if_the_connection_is_blocked_values_come_through_the_client(
    boinc_client: None, packages: Packages, tmp_path: Path
) -> None:
    with (
        closing(Proxy(0, cut=2**40, blocked=b"POST /pymw/stay ")) as firewall,
        opened(tmp_path, packages, firewall.port, stay_seconds=400) as lab,
    ):
        firewall.target = lab.server.port
        lab.project.submit(work.workunit(lab.project, f"job{number}", len_of, "x") for number in range(3))
        lab.add_client()
        assert len({result_bytes(lab, f"job{number}") for number in range(3)}) == 1
        assert firewall.refused and not guests_done(lab.project)
        assert [host.errors for host in lab.project.hosts()] == [0]
