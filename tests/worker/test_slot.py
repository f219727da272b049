"""The slot folder: only one worker at a time, and none when the job is done."""

from __future__ import annotations

import os
import shutil
import signal
from pathlib import Path

import pytest

from tests.support.waiting import wait_for
from tests.worker.job import BOOT, COUNT, RETURN, Job, Jobs, count, worker_in

pytestmark = pytest.mark.slow


@pytest.mark.fault("a stale finish file")
def test_a_stale_finish_file_ends_the_worker_at_once_with_its_code(jobs: Jobs) -> None:
    job = jobs(RETURN)
    (job.slot / "boinc_finish_called").write_text("0\n")
    assert job.run() == 0
    assert not job.path("pymw_result").exists()


LOCKING = (
    "import sys\nsys.path[0]=sys.argv.pop(1)\nfrom pymw_worker.boinc import slot\n"
    "from pymw_worker import __main__ as m\n"
    "run = m.run\nm.run = lambda *args, **more: run(*args, **dict(more, lock_timeout=1.0))\nm.main()\n"
)


@pytest.mark.fault("the slot's lock is held")
def test_a_second_worker_in_the_slot_postpones_itself_and_disturbs_nothing(jobs: Jobs) -> None:
    job = jobs(COUNT, 600)
    first = job.start()
    count(job)
    second = job.start(boot=LOCKING)
    assert second.wait(60) == 0
    lines = (job.slot / "boinc_temporary_exit").read_text().splitlines()
    assert lines[0] == "600" and "slot directory lock" in lines[1]
    job.process = first
    (job.slot / "enough").touch()
    assert job.wait() == 0
    assert job.succeeded()


@pytest.mark.fault("the slot's lock is held")
def test_a_worker_gets_the_slot_as_soon_as_the_one_before_has_left(jobs: Jobs) -> None:
    job = jobs(COUNT, 1)
    first = job.start()
    count(job)
    second = job.start()
    assert first.wait(60) == 0
    assert second.wait(60) == 0
    assert not (job.slot / "boinc_temporary_exit").exists()


# Waits until the test lets it go on, as a worker does on a very busy computer.
LATE = (
    "import os,sys,time\nopen('../../started','w').close()\n"
    "while not os.path.exists('../../go'): time.sleep(0.01)\n" + BOOT
)


def give_slot_to_another_job(job: Job, other: Job) -> dict[str, bytes]:
    """Do what a client does that has forgotten a worker; return the slot's new files."""
    assert job.client
    assert job.client.clean()
    shutil.copytree(other.slot, job.slot, dirs_exist_ok=True)
    shutil.copytree(other.project, job.project, dirs_exist_ok=True)
    for name in ("stderr.txt", "boinc_lockfile"):
        (job.slot / name).touch()
    return files_in(job.slot)


def files_in(folder: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in folder.iterdir()}


def test_a_worker_that_starts_late_leaves_the_slots_next_job_alone(jobs: Jobs) -> None:
    job = jobs(RETURN)
    worker = job.start(boot=LATE)
    wait_for((job.slot / "../../started").exists, "the worker to start", 60)
    files = give_slot_to_another_job(job, jobs(RETURN, "another"))
    (job.slot / "../../go").touch()
    assert worker.wait(60) == 194
    assert files_in(job.slot) == files
    assert not job.path("pymw_result").exists()


def test_a_running_worker_ends_its_task_and_leaves_the_slots_next_job_alone(jobs: Jobs) -> None:
    job = jobs(COUNT)
    worker = job.start()
    count(job)
    pid = worker_in(job.slot)
    os.kill(pid, signal.SIGSTOP)
    files = give_slot_to_another_job(job, jobs(RETURN, "another"))
    os.kill(pid, signal.SIGCONT)
    assert worker.wait(30) == 194
    assert files_in(job.slot) == files
    assert not job.path("pymw_result").exists()
