"""A call with shared_disk=True outlasts Slurm's time limit of a minute. So this mostly waits."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.embedded.conftest import Lab
from tests.join import login_node
from tests.join.computers import SOON
from tests.join.login_node import start, value_of
from tests.support.packages import Packages
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.python311(reason="the node has it")]

PROGRAM = """
import json, os, time
import lab
from pymw_worker import checkpoint

def simulate(seconds):
    jobs = checkpoint.load([])
    while len(jobs) < seconds:
        time.sleep(1)
        jobs.append(os.environ["SLURM_JOB_ID"])
        if checkpoint.every(2):
            checkpoint.save(jobs)
    return jobs

with lab.master(run="/ada/long", shared_disk=True, seconds=100) as master:
    print("value", json.dumps(master.submit(simulate, 100).result()))
"""


@pytest.fixture
def lab(packages: Packages, tmp_path: Path) -> Iterator[Lab]:
    with login_node.signed_lab(tmp_path, packages) as served:
        yield served


@pytest.fixture
def join_script(lab: Lab) -> bytes:
    return login_node.shared_script(lab)


@only_soaking("test_shared_disk.py continues from checkpoints, too")
def test_a_long_call_ends_through_short_jobs_while_its_program_is_away(lab: Lab, join_script: bytes) -> None:
    with login_node.cluster_of(lab, join_script) as node:
        node.put("long.py", PROGRAM.encode())
        first = start(node, "echo $$ > program.pid && exec python long.py")
        wait_for(lambda: lab.project.counts().results_unsent, "the job", SOON, first.said)
        node.run("kill -KILL $(cat program.pid)")
        first.wait()

        start(node, "sbatch --array=1-20%1 --time=1 join.sh").wait()
        wait_for(lab.project.newest, "the call's end", 2 * SOON, lab.tell)
        node.run("scancel --me")
        checkpoints = node.root / "ada/long/checkpoints"
        assert checkpoints.stat().st_mode & 0o777 == 0o700 and list(checkpoints.glob("*/*"))

        jobs = value_of(start(node, "python long.py"))
        assert len(jobs) == 100 and len(set(jobs)) > 1
        assert not list(checkpoints.iterdir())
