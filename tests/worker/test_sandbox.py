"""The files and processes that a task under a client can reach on a volunteer's Linux computer."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest
from pymw_worker.posix import landlock

from tests.worker.job import RETURN, Jobs

pytestmark = [
    pytest.mark.slow,
    pytest.mark.forks_too,
    pytest.mark.skipif(landlock.version() == 0, reason="this kernel has no Landlock"),
]

TRY = """
import errno, os
def task(path, mode):
    try:
        open(path, mode).close()
        return "opened"
    except EnvironmentError as error:
        return errno.errorcode[error.errno]
"""


def attempt(jobs: Jobs, path: object, mode: str) -> str:
    job = jobs(TRY, str(path), mode)
    assert job.run() == 0, job.stderr()
    said: str = job.value()
    return said


@pytest.mark.parametrize("path", ["/etc/shadow", "/etc/hostname", "/dev/kmsg", "/proc/1/environ"])
def test_a_task_reads_none_of_the_volunteer_s_files(jobs: Jobs, path: str) -> None:
    assert attempt(jobs, path, "r") == "EACCES"


@pytest.mark.usual
def test_a_task_reads_no_other_job_s_files(jobs: Jobs, tmp_path: Path) -> None:
    (tmp_path / "gui_rpc_auth.cfg").write_text("secret")
    assert attempt(jobs, tmp_path / "gui_rpc_auth.cfg", "r") == "EACCES"
    assert attempt(jobs, tmp_path / "new", "w") in ("EROFS", "EACCES")  # the latter without namespaces


def test_a_damaged_init_data_opens_nothing(jobs: Jobs) -> None:
    """The server writes parts of it, without a limit."""
    job = jobs(TRY, "/etc/hostname", "r")
    (job.slot / "init_data.xml").write_bytes(b"<app_init_data>\n")
    assert job.run() == 0, job.stderr()
    assert job.value() == "EACCES"


@pytest.mark.parametrize("path", ["mine", "../step", "/dev/null", "/dev/shm/pymw-test"])
def test_a_task_writes_in_its_slot(jobs: Jobs, path: str) -> None:
    assert attempt(jobs, path, "w") == "opened"
    Path("/dev/shm/pymw-test").unlink(missing_ok=True)


def test_the_log_describes_the_sandbox(jobs: Jobs) -> None:
    inside, outside = jobs(RETURN), jobs(RETURN, client=False)
    assert [inside.run(), outside.run()] == [0, 0]
    assert inside.log().facts["sandbox"] == f"landlock {landlock.version()}, seccomp, no network"
    assert outside.log().facts["sandbox"] == "none"


def test_without_a_client_a_task_reads_what_its_user_does(jobs: Jobs) -> None:
    job = jobs(TRY, "/etc/hostname", "r", client=False)
    assert job.run() == 0
    assert job.value() == "opened"


WORK = """
import ctypes, multiprocessing, os, signal, socket, subprocess, sys, tempfile
def double(x):
    return 2 * x
def task(victim):
    facts = {}
    with multiprocessing.Pool(2) as pool:
        facts["pool"] = pool.map(double, range(3))
    with multiprocessing.Manager() as manager:
        facts["manager"] = list(manager.list([1]))
    facts["shell"] = subprocess.check_output("echo hello | cat", shell=True).decode()
    facts["python"] = subprocess.check_output([sys.executable, "-c", "print(1)"]).decode()
    os.mkdir("a"); open("a/x", "w").close(); os.rename("a/x", "x")
    with tempfile.TemporaryFile() as file:
        file.write(b"x")
    facts["libc"] = ctypes.CDLL(None).getpid() == os.getpid()
    try:
        os.kill(victim, 0)
        facts["kill"] = "allowed"
    except EnvironmentError as error:
        facts["kill"] = type(error).__name__
    return facts
"""


def test_ordinary_operations_work_and_other_processes_are_out_of_reach(jobs: Jobs) -> None:
    victim = subprocess.Popen(["sleep", "60"])
    try:
        job = jobs(WORK, victim.pid)
        assert job.run() == 0, job.stderr()
        facts = job.value()
    finally:
        victim.kill()
        victim.wait()
    killed = facts.pop("kill")
    assert killed == ("PermissionError" if landlock.version() >= 6 else "allowed")
    assert facts == {"pool": [0, 2, 4], "manager": [1], "shell": "hello\n", "python": "1\n", "libc": True}


def test_numpy_computes(jobs: Jobs) -> None:
    pytest.importorskip("numpy")
    solve = "numpy.linalg.solve(numpy.eye(9) * 2, numpy.ones(9))[0]"
    job = jobs(f"import numpy\ndef task():\n    return float({solve})\n")
    assert job.run() == 0, job.stderr()
    assert job.value() == 0.5
