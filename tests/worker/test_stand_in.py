"""The process that a client starts has no descendants, ends as the worker does, and leaves no id behind."""

import os
import signal
from contextlib import suppress
from pathlib import Path

import psutil
import pytest
from pymw_worker.boinc import other_pid

from tests.support.waiting import wait_for
from tests.worker.job import COUNT, RETURN, Job, Jobs, alive, count, processes_in, tasks_in, worker_in


def named(job: Job) -> int:
    """Start the job; return the id that its first report names."""
    job.start()
    count(job)
    job.client.status()
    return job.client.other_pid


@pytest.mark.forks_too
def test_the_client_finds_the_task_only_below_the_id_that_is_named(jobs: Jobs) -> None:
    job = jobs(COUNT)
    holder = named(job)
    assert psutil.Process(job.process.pid).children(recursive=True) == []
    counted = {process.pid for process in psutil.Process(holder).children(recursive=True)}
    assert counted > {worker_in(job.slot), *tasks_in(job.slot)}


def test_an_id_is_held_until_the_client_has_read_that_it_is_withdrawn(jobs: Jobs) -> None:
    """A client that exits reads no more reports, and kills the last id seconds later."""
    job = jobs(COUNT)
    holder = named(job)
    job.client.send("<quit/>")
    assert job.process.wait(30) == 0
    assert not processes_in(job.slot)
    with pytest.raises(AssertionError):
        wait_for(lambda: not alive(holder), "the holder to end too early", 0.3)
    job.client.status()
    assert job.client.other_pid == other_pid.NOBODY
    wait_for(lambda: not alive(holder), "the holder to end", 30)


def test_the_last_report_of_a_finished_job_names_nobody(jobs: Jobs) -> None:
    job = jobs(RETURN)
    assert job.run() == 0
    assert job.client.other_pid == other_pid.NOBODY
    assert "<fraction_done>1.0" in job.last_report


@pytest.mark.fault("kill -9 of the worker", "kill -9 of the launcher")
@pytest.mark.parametrize(
    ("victim", "number"),
    [
        ("stand-in", signal.SIGKILL),
        ("stand-in", signal.SIGTERM),
        ("holder", signal.SIGKILL),
        ("worker", signal.SIGKILL),
        ("worker", signal.SIGBUS),
    ],
)
def test_whichever_is_killed_all_end_by_that_signal_and_name_nobody(
    jobs: Jobs, victim: str, number: int
) -> None:
    job = jobs(COUNT)
    holder = named(job)
    job.client.send("<suspend/>")
    os.kill({"stand-in": job.process.pid, "holder": holder, "worker": worker_in(job.slot)}[victim], number)
    assert job.process.wait(30) == -number
    wait_for(lambda: not processes_in(job.slot), "all processes to end", 30)
    wait_for(lambda: job.client.receive() and job.client.other_pid == other_pid.NOBODY, "the withdrawal", 30)
    wait_for(lambda: not alive(holder), "the holder to end", 30)


def test_the_holder_collects_what_the_worker_leaves(jobs: Jobs) -> None:
    """A worker that stays leaves hundreds of zombies, which a server with --compute would keep for ever."""
    job = jobs(COUNT)
    holder = named(job)
    worker = psutil.Process(worker_in(job.slot))
    left = worker.children()
    for process in left:
        process.suspend()
    worker.kill()
    job.process.wait(30)
    adopters = set()
    for process in left:
        with suppress(psutil.NoSuchProcess):  # it has died with the worker
            adopters.add(process.ppid())
            process.resume()
    assert adopters == {holder}
    wait_for(lambda: not any(process.is_running() for process in left), "them to be collected", 30)
    job.client.status()
    wait_for(lambda: not alive(holder), "the holder to end", 30)


def test_a_worker_that_hangs_ends_with_its_stand_in(jobs: Jobs) -> None:
    job = jobs(COUNT)
    job.start()
    count(job)
    os.kill(worker_in(job.slot), signal.SIGSTOP)
    job.process.kill()
    wait_for(lambda: not processes_in(job.slot), "all processes to end", 30)


@pytest.mark.parametrize("allowed", [0, 1, 2])
def test_a_job_is_postponed_if_a_fork_is_refused(jobs: Jobs, tmp_path: Path, allowed: int) -> None:
    (tmp_path / "refusing.py").write_text(
        "import errno, os\n"
        f"forks = [os.fork] * {allowed}\n"
        "def fork():\n"
        "    if not forks:\n"
        "        raise OSError(errno.EAGAIN, os.strerror(errno.EAGAIN))\n"
        "    return forks.pop()()\n"
        "os.fork = fork\n"
    )
    job = jobs(RETURN)
    job.start(first=f"sys.path.append({str(tmp_path)!r});import refusing")
    assert job.wait() == 0
    assert job.client.read("boinc_temporary_exit").startswith("300\n")
    assert (job.slot / "pymw_postponed_0").exists()
    assert job.run() == 0 and job.succeeded()
