"""When memory runs out, a task dies first, and that fails it only if it has exceeded the lent memory."""

from pathlib import Path

import pytest
from pymw_worker.supervisor import postponing

from tests.worker.job import COUNT, Jobs, count, tasks_in

pytestmark = pytest.mark.slow

KILLED = """
import os
def task():
    held = b"x" * 60000000
    if not os.path.exists("../plenty"):
        os.kill(os.getpid(), 9)
    return len(held)
"""


def score(pid: object) -> int:
    return int(Path(f"/proc/{pid}/oom_score_adj").read_text())


@pytest.mark.forks_too
def test_the_task_is_the_kernels_first_victim_and_its_supervisor_is_not(jobs: Jobs) -> None:
    job = jobs(COUNT)
    supervisor = job.start()
    count(job)
    assert [score(pid) for pid in tasks_in(job.slot)] == [1000]
    assert score(supervisor.pid) == score("self")


@pytest.mark.fault("is killed for memory")
def test_kills_within_the_lent_memory_postpone_a_task_until_there_is_room(jobs: Jobs) -> None:
    job = jobs(KILLED)
    assert job.run() == 0
    assert "other programs need the memory" in (job.slot / "boinc_temporary_exit").read_text()
    (job.task_slot / "plenty").touch()
    assert job.run() == 0
    assert job.value() == 60_000_000


def test_a_computer_that_never_has_room_gives_the_task_back(jobs: Jobs) -> None:
    job = jobs(KILLED)
    for _ in range(postponing.MOST):
        assert job.run() == 0
    assert job.run() == 206
    assert "pymw unloadable: busy" in job.stderr()
    assert job.stderr().count("starting the task again") == 2


@pytest.mark.fault("is killed for memory")
def test_the_third_kill_beyond_the_lent_memory_fails_the_attempt(jobs: Jobs) -> None:
    job = jobs(KILLED)
    assert job.client
    job.client.lent_memory = 50e6
    assert job.run() == 205
    assert job.stderr().count("starting the task again") == 2
    assert "SIGKILL" in job.stderr() and "ran out of memory" in job.stderr()
    assert not (job.slot / "boinc_temporary_exit").exists()
