"""Debian 13's srun, with the variables that a call with shared_disk=True gets in a real batch job.

That system's Python cannot use this one's packages, so the test takes the place of the call.
"""

import shlex
from pathlib import Path
from unittest import mock

import pytest
from pymw_worker.supervisor import shared_disk

from tests.join.computers import SOON, with_debian
from tests.join.daemons import slurm
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

JOB = b"#!/bin/sh\nod -A n -v -t x1 /proc/self/environ >new && mv new job_variables && sleep 600\n"


def test_a_call_with_two_cores_starts_two_processes(tmp_path: Path) -> None:
    with with_debian(tmp_path / "node1", suite="trixie") as node, slurm(node):
        node.put("job.sh", JOB)
        node.run("sbatch --cpus-per-task=4 job.sh")
        wait_for((node.root / "ada/job_variables").exists, "the job", SOON, lambda: node.run("squeue"))
        permission = shared_disk.Permission(f"key 022 {node.root / 'ada'}")
        usual = {"PYTHONHASHSEED": "0", "OMP_NUM_THREADS": "2"}
        variables = shared_disk.SharedTask(mock.Mock(has_run=False), permission).variables(usual)
        in_call = shlex.join(["env", *(f"{name}={value}" for name, value in variables.items())])
        for options, count in (("-n 2", 2), ("-n 1", 1), ("-n 1 -c 2", 1), ("", 1)):
            assert node.run(f"{in_call} srun {options} echo step") == "step\n" * count
