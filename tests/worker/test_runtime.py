"""How the worker handles each end of a runtime's program, which a script simulates."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.worker.job import Job, Jobs

pytestmark = pytest.mark.slow

# Finds out where its snapshot is, and does what a file beside the script says.
PROGRAM = """#!/bin/sh
while [ "$1" != --snapshot ]; do shift; done
snapshot=$2
. "$0.does"
"""
SNAPSHOT = 'echo state >"$snapshot"; '


@pytest.fixture
def program(tmp_path: Path) -> Path:
    path = tmp_path / "pymw_task"
    path.write_text(PROGRAM)
    path.chmod(0o755)
    return path


def run(job: Job, program: Path, script: str) -> int:
    """Run the job; the program does what the script says."""
    program.with_name(program.name + ".does").write_text(script + "\n")
    return job.run("--runtime", str(program))


def postponed(job: Job) -> str:
    """Return why the client is asked to wait."""
    return (job.slot / "boinc_temporary_exit").read_text()


def test_a_runtime_that_lacks_something_for_a_moment_is_started_later_from_its_snapshot(
    jobs: Jobs, program: Path
) -> None:
    job = jobs("def task():\n    pass\n")
    assert run(job, program, SNAPSHOT + "kill -TERM $$") == 0
    for _ in range(4):
        assert run(job, program, "echo 'pymw task: no memory' >&2; exit 73") == 0
        assert postponed(job).startswith("600\n")
    assert (job.slot / "pymw_saved" / "snapshot").read_text() == "state\n"


@pytest.mark.fault("exits with another status")
@pytest.mark.parametrize("status", [71, 73, 76, 77])
def test_a_task_may_end_with_a_status_of_the_runtime_s(jobs: Jobs, program: Path, status: int) -> None:
    job = jobs("def task():\n    pass\n")
    assert run(job, program, SNAPSHOT + "kill -TERM $$") == 0
    assert run(job, program, f'mkdir "$snapshot.old"; >"$snapshot.old/exit"; exit {status}') == 195
    assert f"ended with exit status {status}" in job.stderr()


def test_the_worker_waits_for_a_last_snapshot_when_the_computer_shuts_down(jobs: Jobs, program: Path) -> None:
    job = jobs("def task():\n    pass\n")
    waits = (
        f"trap '' TERM; echo 1 >>'{job.slot}/ready'; read request; [ $request = stop ] && {SNAPSHOT} exit 75"
    )
    program.with_name(program.name + ".does").write_text(waits)
    job.start("--runtime", str(program))
    job.until("ready")
    assert job.process
    job.process.terminate()
    job.wait()
    assert (job.slot / "pymw_saved" / "snapshot").read_text() == "state\n"
