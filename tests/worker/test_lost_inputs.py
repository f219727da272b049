"""An input that has vanished from the project's folder is reported as damaged, so that it is sent again."""

from collections.abc import Callable

import pytest
from pymw_worker import names

from tests.support.waiting import wait_for
from tests.worker.job import Job


@pytest.mark.parametrize("name", ["pymw_bundle", "pymw_arguments"])
def test_a_vanished_input_is_named_and_the_job_is_not_postponed(jobs: Callable[..., Job], name: str) -> None:
    job = jobs("def task():\n    return 1\n")
    job.path(name).unlink()
    assert job.run() == 206
    assert f"the input file {job.path(name).name} is gone" in job.stderr()
    assert job.stderr().endswith("pymw unloadable: damaged\npymw exit status: 206\n")


@pytest.mark.parametrize("remains", [b"", bytes(70)], ids=["empty", "zeros"])
@pytest.mark.parametrize("name", ["pymw_bundle", "pymw_arguments", "pymw_result", names.LAYER + "0"])
def test_a_link_that_a_power_failure_has_emptied_is_damage(
    jobs: Callable[..., Job], name: str, remains: bytes
) -> None:
    job = jobs("def task():\n    return 1\n")
    (job.slot / name).write_bytes(remains)
    assert job.run() == 206
    assert f"the client's link {name} is empty" in job.stderr()
    assert "pymw unloadable: damaged\n" in job.stderr()


SAVING = """
import time
from pymw_worker import checkpoint
def task():
    checkpoint.save(1)
    time.sleep(1000)
"""
NOTING_SYNCS = "import os;os.fsync=lambda file:os.write(2,b'synced %d.'%os.fstat(file).st_ino)"


@pytest.mark.slow
def test_the_first_checkpoint_has_the_links_and_inputs_on_the_disk(jobs: Callable[..., Job]) -> None:
    job = jobs(SAVING)
    needed = [job.slot / "pymw_bundle", job.slot / "pymw_result", job.path("pymw_arguments"), job.project]
    job.start(first=NOTING_SYNCS)
    wait_for(lambda: all(f"synced {path.stat().st_ino}." in job.stderr() for path in needed), tell=job.stderr)


def test_a_task_without_checkpoints_waits_for_no_input(jobs: Callable[..., Job]) -> None:
    job = jobs("def task():\n    return 1\n")
    job.start(first=NOTING_SYNCS)
    assert job.wait() == 0
    assert f"synced {job.path('pymw_arguments').stat().st_ino}." not in job.stderr()
