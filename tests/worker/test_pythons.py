"""A complete job, with the worker under every Python of this machine."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from tests.support.waiting import wait_for
from tests.worker.job import Job, Jobs

pytestmark = pytest.mark.slow

VERSIONS = ("2.7", "3.6", "3.13")

STEPS = """
import time, pymw_worker
from pymw_worker import checkpoint
def task(steps):
    step = first = checkpoint.load(0)
    while step < steps:
        if first == 0 and step == steps - 1:
            time.sleep(600)  # only a later start finishes
        step += 1
        checkpoint.save(step)
        pymw_worker.progress(step / float(steps))
        out = open("../step", "a")
        out.write("%d\\n" % step)
        out.close()
        time.sleep(0.05)
    print("done")
    return step
"""


@pytest.mark.parametrize("version", VERSIONS)
def test_suspend_resume_quit_and_continue_from_the_checkpoint(
    jobs: Jobs, find_python: Callable[[str], Path], version: str
) -> None:
    job: Job = jobs(STEPS, 40, python=str(find_python(version)))
    job.start()
    job.until("step")
    assert job.client
    client = job.client
    wait_for(lambda: client.status()["checkpoint_cpu_time"] > 0, "a checkpoint", 30)
    client.send("<suspend/>")
    client.send("<resume/>")
    client.send("<quit/>")
    assert job.wait() == 0
    assert not job.succeeded()
    reached = int(job.until("step"))
    assert 0 < reached < 40
    assert job.run() == 0
    assert job.value() == 40
    assert job.succeeded()
    assert job.log().stdout == b"done\n"
    assert job.log().facts["sandbox-stopped"] == "reading, writing, network"
    steps = [int(line) for line in (job.task_slot / "step").read_text().splitlines()]
    assert len(steps) <= 41, "no step twice but perhaps the one that was interrupted"
