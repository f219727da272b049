"""With Debian's Slurm, a study wastes no allocation: at time limits, at memory limits, and after its end."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.embedded.conftest import Lab
from tests.join import login_node
from tests.join.computers import SOON, Computer
from tests.join.login_node import start, value_of
from tests.join.watching import has_left, number_in
from tests.support.packages import Packages
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for

pytestmark = [
    pytest.mark.slow,
    pytest.mark.python311(reason="the node has it"),
    only_soaking("they wait for Slurm's limits"),
]

OWN_SCRIPT = b"#!/bin/sh\n#SBATCH --time=1\nexport DATASET=first\nsh join.sh\n"
UNTIL_SECOND_JOB = """
import lab, os, time

def simulate():
    open("started", "w").close()
    while os.environ["SLURM_JOB_ID"] == "1":
        time.sleep(1)
    return os.environ["SLURM_JOB_ID"]

with lab.master(shared_disk=True) as master:
    print("value", master.submit(simulate).result())
"""
HUNGRY = """
import lab, sys, time

DELAY = float(sys.argv[2])

def simulate(megabytes):
    time.sleep(DELAY)
    data = b"x" * (megabytes * 2**20)
    time.sleep(megabytes / 60)
    return len(data) // 2**20

with lab.master(shared_disk=True) as master:
    print("value", sum(master.map(simulate, eval(sys.argv[1]))))
"""
TWO_MAPS = """
import lab, time

with lab.master(run="study", shared_disk=True) as master:
    values = list(master.map(abs, range(-5, 0)))
    time.sleep(45)
    print("value", sum(master.map(float, values)))
"""


@pytest.fixture
def lab(packages: Packages, tmp_path: Path) -> Iterator[Lab]:
    with login_node.signed_lab(tmp_path, packages) as served:
        yield served


def outputs(node: Computer) -> list[str]:
    return [path.read_text() for path in sorted(node.root.glob("ada/slurm-*.out"))]


def test_a_job_with_the_users_own_script_leaves_before_its_extended_limit(lab: Lab) -> None:
    with login_node.cluster_of(lab, login_node.shared_script(lab), ProctrackType="proctrack/pgid") as node:
        node.put("own.sh", OWN_SCRIPT)
        node.put("study.py", UNTIL_SECOND_JOB.encode())
        program = start(node, "sbatch own.sh && python study.py")
        wait_for(lambda: "has joined" in "".join(outputs(node)), "the first job", SOON)
        node.run("scontrol update job=1 TimeLimit=2", as_root=True)
        wait_for((node.root / "ada/started").exists, "the call", SOON, program.said)
        start(node, "sbatch join.sh").wait()
        assert value_of(program) == 2
        first = outputs(node)[0]
        assert "has reached its time limit" in first and has_left(lab, number_in(first))
        assert "RunTime=00:00:" not in node.run("scontrol show job 1")


# A worker sends nothing until its client's first heartbeat allows the network. So only a call that grows
# later than that is certain to end just one job.
@pytest.mark.parametrize(
    ("sizes", "delay", "script", "most_ended"),
    [([600], 3, "join.sh", 1), ([0] * 30 + [600] + [0] * 9, 0, "--wrap='sh join.sh'", 3)],
    ids=["first", "in_a_map"],
)
def test_a_call_that_ends_a_job_waits_for_more_memory(
    lab: Lab, sizes: list[int], delay: int, script: str, most_ended: int
) -> None:
    settings = {
        "JobAcctGatherType": "jobacct_gather/linux",
        "JobAcctGatherParams": "OverMemoryKill",
        "JobAcctGatherFrequency": "task=1",
    }
    with login_node.cluster_of(lab, login_node.shared_script(lab), **settings) as node:
        node.put("study.py", HUNGRY.encode())
        program = start(node, f"sbatch --array=1-6%1 --mem=500 {script} && python study.py '{sizes}' {delay}")
        program.wait_to_say("submit a job with more memory")
        start(node, "sbatch --mem=1500 join.sh").wait()
        assert value_of(program) == 600
        assert 1 <= sum("exceeded memory limit" in said for said in outputs(node)) <= most_ended
        assert "more time" not in program.said()


def test_an_array_outlasts_a_pause_and_ends_with_its_study(lab: Lab) -> None:
    with login_node.cluster_of(lab, login_node.shared_script(lab)) as node:
        node.put("study.py", TWO_MAPS.encode())
        program = start(node, "sbatch --array=1-4%1 join.sh && python study.py")
        assert value_of(program) == 15 and "Warning" not in program.said()
        wait_for(lambda: "".join(outputs(node)).count("the study is over") == 4, "the array's end", SOON)
        assert ["has joined" in said for said in outputs(node)] == [True, False, False, False]
        assert "no call for 5 seconds" in node.run("srun sh join.sh --idle 5"), "a job for the next study"
