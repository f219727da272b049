"""`sbatch join.sh` with Debian's Slurm. It mostly waits, because Slurm's shortest time limit is a minute."""

import os
import re
import signal
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

import pymw
import pytest

from tests.embedded.conftest import Lab
from tests.join.computers import SOON, Computer, with_debian
from tests.join.daemons import slurm
from tests.join.watching import folder_in, has_left, number_in, record_of, wait_on
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

CALLS = 300
SLOW_CALLS = 240  # they outlast the time limit


class Job:
    """A batch job that runs the join script."""

    def __init__(self, cluster: Computer, options: str, script_options: str = "") -> None:
        self._cluster = cluster
        self.id = int(cluster.run(f"sbatch --parsable {options} join.sh {script_options}"))

    def said(self) -> str:
        output = self._cluster.root / f"ada/slurm-{self.id}.out"
        return output.read_text() if output.exists() else ""

    @property
    def computer(self) -> int:
        return wait_for(lambda: number_in(self.said()), f"job {self.id} to join", SOON, self.said)

    def wait(self) -> str:
        """Wait for its end, and return Slurm's word for it."""

        def ending() -> str:
            state = self._cluster.run(f"squeue --noheader --states=all --format=%T --job={self.id}").strip()
            return "" if state in ("PENDING", "RUNNING", "COMPLETING") else state

        return wait_for(ending, f"the end of job {self.id}", SOON, self.said)


@pytest.fixture
def cluster(join_script: bytes, tmp_path: Path) -> Iterator[Computer]:
    with with_debian(tmp_path / "node1") as computer, slurm(computer):
        computer.put("join.sh", join_script)
        yield computer


def slow_square(number):
    time.sleep(0.6 if number < SLOW_CALLS else 0.05)
    return number * number


def kill_all_of(job: Job, cluster: Computer) -> None:
    """Send signal 9 to all processes of a job. The script is the last, or its second process would act."""
    folder = folder_in(job.said(), cluster).name
    marks = (f"SLURM_JOB_ID={job.id}\0", f"/{folder}")
    script = folder.split("-")[2]  # its process id on the node
    cluster.run(f"kill -STOP {script}")  # it must not see its client end
    for pid in cluster.processes():
        with suppress(OSError):
            is_script = f"\nNSpid:\t{pid}\t{script}\n" in Path(f"/proc/{pid}/status").read_text()
            if not is_script and any(mark in Path(f"/proc/{pid}/environ").read_text() for mark in marks):
                os.kill(pid, signal.SIGKILL)
    cluster.run(f"kill -KILL {script}")


@only_soaking("test_shared_disk.py has Slurm, and test_script.py has signals")
def test_a_run_survives_scancel_time_limit_and_signal_9(lab: Lab, cluster: Computer, tmp_path: Path) -> None:
    with (
        ThreadPoolExecutor(1) as thread,
        pymw.Master("boinc", project=lab.project.folder, run=tmp_path / "squares") as master,
    ):
        values = thread.submit(list, master.map(slow_square, range(CALLS)))
        limited, cancelled, killed = (Job(cluster, options) for options in ("--time=1", "", "--mem=2000"))

        def computes(job: Job) -> bool:
            record = record_of(lab, job.computer)
            return record["holds"] and record["valid"]

        wait_on(cluster, lambda: computes(cancelled), "the first values", lab)
        cluster.run(f"scancel {cancelled.id}")
        wait_on(cluster, lambda: computes(killed), "the first values", lab)
        kill_all_of(killed, cluster)
        assert "with 1 processor and 1875 MB" in killed.said()
        record = record_of(lab, limited.computer)
        assert (
            record["allocation_end"] is not None and record_of(lab, killed.computer)["allocation_end"] is None
        )
        assert (cancelled.wait(), killed.wait()) == ("CANCELLED", "FAILED")
        assert has_left(lab, cancelled.computer) and "left the project" in cancelled.said()

        wait_for(lambda: "left the project" in limited.said(), "the time limit", SOON, limited.said)
        limited.wait()  # on a busy machine, its last steps may reach the limit
        assert "has reached its time limit" in limited.said() and has_left(lab, limited.computer)
        remain = [folder_in(job.said(), cluster).exists() for job in (limited, cancelled, killed)]
        assert not values.done() and remain == [False, False, True]

        last = [Job(cluster, "--cpus-per-task=2", "--idle 15") for _ in range(2)]
        wait_on(cluster, values.done, "all values", lab)
        assert values.result() == [number * number for number in range(CALLS)]
    for job in last:
        wait_for(lambda job=job: "left the project" in job.said(), "the idle job's end", SOON, job.said)
        assert job.wait() == "COMPLETED" and re.search("no call for 15 seconds|study is over", job.said())
    assert all(has_left(lab, job.computer) for job in (killed, *last))
    assert not cluster.traces() and not cluster.processes()


def test_the_script_reads_its_own_allocation_from_slurm(cluster: Computer, join_script: bytes) -> None:
    report = b'read_options; measure; echo "lends $processors $megabytes $(time_left)"'
    cluster.put("lends.sh", join_script.replace(b'main "$@" </dev/null', report))
    array = "sbatch --array=1-2 --mem-per-cpu=4000 --time=1-0 --output=lends-%a lends.sh"
    cluster.run(f"sbatch --mem=300 --time=5 --wrap='{array}'")
    for output in (cluster.root / "ada/lends-1", cluster.root / "ada/lends-2"):
        said = wait_for(lambda output=output: output.exists() and output.read_text(), "a job's words", SOON)
        assert said.startswith("lends 1 3750 ") and 86_000 < int(said.split()[-1]) <= 86_400

    assert "lends 1 900 " in cluster.run("salloc -c 1 sh lends.sh")
    cluster.put("login.sh", b"uname() { echo login1; }; . ./lends.sh")
    assert "srun sh join.sh" in cluster.run("salloc -c 1 sh login.sh", status=1)
    assert cluster.run("srun -n 2 sh lends.sh").count("lends 1 900 ") == 2
