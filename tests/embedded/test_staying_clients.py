"""Workers that stay in a real client: guests give the same bytes, and no kill loses a stored value."""

# ruff: noqa: PTH123, PTH208  tasks travel as their source

import itertools
import os
import random
import re
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from pathlib import Path

import httpx
import pytest
from pymw_packager.client_process import dies_with_us
from pymw_server.embedded.project import Success
from pymw_worker import names
from pymw_worker.stay import messages

from tests.embedded import work
from tests.embedded.books import guests_done, rows
from tests.embedded.conftest import Lab, opened
from tests.embedded.proxy import Proxy
from tests.support.packages import Packages
from tests.support.soak import rounds
from tests.support.waiting import wait_for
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


# It prints, for each call of several maps, the process that made it and how often that was initialized.
WITH_INITIALIZER = """
import os, sys, time
import pymw

def load():
    os.loads = getattr(os, "loads", 0) + 1
    with open("model", "w") as file:
        file.write(str(os.getpid()))

def predict(x):
    time.sleep(0.05)
    with open("model") as file:
        return "%s:%d" % (file.read(), os.loads)

with pymw.Pool(2, load, interface="boinc", project=sys.argv[1]) as pool:
    for _ in range(6):
        print(*pool.map(predict, range(8)))
"""
# Each round changes an input, and a file that its calls leave. The initializer seeds, and leaves its folder.
IN_ROUNDS = """
import functools, os, random, sys, tempfile
from pathlib import Path
import pymw

def prepare():
    random.seed(42)
    os.chdir(tempfile.mkdtemp())

@functools.cache
def opened(path):
    return open(path)

def read(path):
    opened(path).seek(0)
    return opened(path).read()

def kernel(scale):
    path = Path(tempfile.gettempdir(), "kernel")
    if not path.exists():
        path.write_text(str(scale))
    return path.read_text() + random.choice(["", ""])

with pymw.Pool(2, prepare, interface="boinc", project=sys.argv[1], files=True) as pool:
    for number in (1, 1, 2, 3):
        Path("rate.txt").write_text(str(number))
        print(*set(pool.map(read, [os.path.abspath("rate.txt")] * 4) + pool.map(kernel, [number] * 4)))
"""


def meddle(seed, nbytes):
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
    return found, sys.getrecursionlimit(), chance.randbytes(nbytes), {str(chance.random()) for _ in range(5)}


@pytest.fixture(scope="module")
def staying_lab(
    boinc_client: None, packages: Packages, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Lab]:
    with opened(tmp_path_factory.mktemp("staying"), packages) as lab:
        lab.add_client(ncpus=2)
        yield lab


def result_bytes(lab: Lab, name: str) -> bytes:
    outcome = work.outcome(lab.project, name, SECONDS, lab.tell).outcome
    assert isinstance(outcome, Success), outcome
    return outcome.files[names.RESULT].read_bytes()


def test_guests_and_ordinary_jobs_give_the_same_bytes(staying_lab: Lab) -> None:
    project, chance = staying_lab.project, random.Random(76)
    seeds = chance.sample(range(1, 10**6), rounds(3, 40))
    calls = [(0, 2_000_000), *((seed, chance.choice([0, 100, 2_000_000])) for seed in seeds)]
    # A job that is expected to take an hour goes through the client.
    project.submit(
        work.workunit(project, f"client{call[0]}", meddle, *call, rsc_fpops_est=1e13) for call in calls
    )
    expected = [result_bytes(staying_lab, f"client{seed}") for seed, _ in calls]
    assert not guests_done(project)
    begin_stays(staying_lab, meddle, 0, 0)
    project.submit(work.workunit(project, f"stay{call[0]}", meddle, *call) for call in calls)
    assert [result_bytes(staying_lab, f"stay{seed}") for seed, _ in calls] == expected
    assert len(guests_done(project)) >= len(calls) / 2


def test_an_initializer_runs_once_in_each_process_over_several_maps(staying_lab: Lab) -> None:
    command = [sys.executable, "-c", WITH_INITIALIZER, str(staying_lab.project.folder)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS, check=False)
    maps = [line.split() for line in done.stdout.splitlines()]
    assert [len(values) for values in maps] == [8] * 6, done.stderr
    assert all(value.endswith(":1") for values in maps for value in values)
    # Either worker may get a whole map, and both stays may end meanwhile. That still makes fewer than six.
    assert any(set(one) & set(other) for one, other in itertools.combinations(maps, 2)), maps


def test_later_maps_get_changed_files_and_a_seed_gets_a_warning(staying_lab: Lab, tmp_path: Path) -> None:
    (tmp_path / "rounds.py").write_text(IN_ROUNDS)
    command = [sys.executable, "rounds.py", str(staying_lab.project.folder)]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=SECONDS, check=False)
    assert done.stdout.splitlines() == ["1", "1", "2", "3"], done.stderr
    assert done.stderr.count("so calls repeat the same numbers") == 1


def begin_stays(lab: Lab, function: Callable[..., object], *args: object) -> None:
    """Run a job on each processor. Its guests must ask for the same versions of Python as `function`."""
    jobs = [f"first_{function.__name__}{number}" for number in range(2)]
    lab.project.submit(work.workunit(lab.project, name, function, *args) for name in jobs)
    for name in jobs:
        result_bytes(lab, name)


def nap(seconds):
    import time

    time.sleep(seconds)


def secrets_in(slots: Path) -> dict[str, str]:
    """The secrets that tasks could read, by the names of their clients' jobs."""
    secrets = {}
    with suppress(OSError):  # the client is emptying a slot
        for file in slots.glob("*/pymw_stay_*"):
            text = file.with_name("init_data.xml").read_text(encoding="utf-8")
            secrets.update(
                dict.fromkeys(re.findall("<result_name>(.+)<", text), messages.secret_in(file.name))
            )
    return secrets


def test_a_secret_is_useless_for_another_job_and_after_its_stay(staying_lab: Lab) -> None:
    project, slots = staying_lab.project, staying_lab.clients[0].folder / "slots"
    begin_stays(staying_lab, nap, 0)
    endless = ["endless0", "endless1"]
    project.submit(work.workunit(project, name, nap, 3600) for name in endless)
    running: dict[object, str] = {}  # the secret of the slot in which each result runs

    def both_run() -> bool:
        secrets = secrets_in(slots)
        results = rows(project, "SELECT name, stay FROM result WHERE state = 4 AND name LIKE 'endless%'")
        running.clear()
        running.update({name: secrets[stay or name] for name, stay in results if (stay or name) in secrets})
        return len(running) == 2

    def status_of(ask: messages.Ask) -> int:
        url = project.settings.url + messages.ROUTE
        return httpx.post(url, content=ask.pack(), timeout=SECONDS, trust_env=False, verify=False).status_code

    try:
        wait_for(both_run, "two jobs with secrets", SECONDS, staying_lab.tell)
        (_, secret), (other_job, _) = running.items()
        forged = messages.Ask(secret, other_job, messages.DONE)
        forged.outputs, forged.left = {names.RESULT: b"forged"}, 0.0  # which also ends the stay
        assert status_of(forged) == 200
        assert not list(project.finished(endless))
        assert status_of(messages.Ask(secret)) == 403
    finally:
        project.cancel(endless)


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
        opened(tmp_path, packages, firewall.port) as lab,
    ):
        firewall.target = lab.server.port
        lab.project.submit(work.workunit(lab.project, f"job{number}", len_of, "x") for number in range(3))
        lab.add_client()
        assert len({result_bytes(lab, f"job{number}") for number in range(3)}) == 1
        assert firewall.refused and not guests_done(lab.project)
        assert [host.errors for host in lab.project.hosts()] == [0]
