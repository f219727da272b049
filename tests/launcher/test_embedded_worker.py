"""The real worker in a runtime that the launcher has unpacked."""

import json
import os
import random
import shutil
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.launcher.application import Application
from tests.launcher.embedded import flip, is_whole
from tests.launcher.embedded_job import EmbeddedJob
from tests.support.waiting import wait_for
from tests.worker.job import Job
from tests.worker.probe import PROBE

pytestmark = pytest.mark.moderate

# Waits until the test has looked or done something, and fails if it says so.
TASK = """
import os, time
def task():
    with open("process.new", "w") as file:
        file.write(str(os.getpid()))
    os.rename("process.new", "process")
    while not os.path.exists("go on"):
        time.sleep(0.01)
    if os.path.exists("fail"):
        raise ImportError("something is wrong with this Python")
    return "well"
"""


# Tells whether it is a fork, and what a fork could have of the worker's that it must not have.
FORK = """
import optparse, os, subprocess, sys, time
def task():
    # An orphan that has left the session must not outlive the task.
    code = "import os, time\\nos.fork() and os._exit(0)\\nos.setsid()\\n"
    code += "open('orphan', 'w').write(str(os.getpid()))\\ntime.sleep(60)"
    subprocess.check_call([sys.executable, "-c", code])
    while not os.path.exists("orphan") or not open("orphan").read():
        time.sleep(0.01)
    is_fork = "pymw_worker.embedded" in open("/proc/self/cmdline").read()
    shared = "boinc_mmap_file" in open("/proc/self/maps").read()
    return is_fork, optparse.__file__.split("/")[-2], int(open("orphan").read()), shared
"""


def run_meanwhile(job: EmbeddedJob, action: Callable[[int], None], fails: bool) -> int:
    """Run a job of TASK, call the action with its process id while it waits; return the exit status."""
    folder = job.task_slot / "pymw_task"
    shutil.rmtree(folder, ignore_errors=True)  # files of an earlier run must not count

    def act() -> None:
        wait_for((folder / "process").exists, "the task", 60)
        try:
            action(int((folder / "process").read_text()))
        finally:
            if fails:
                (folder / "fail").write_text("")
            (folder / "go on").write_text("")

    with ThreadPoolExecutor(1) as thread:
        acting = thread.submit(act)
        status = job.run()
        acting.result()
    return status


def damage(runtime: Path, what: str) -> None:
    """Flip a bit of a runtime, or delete it."""
    if what == "flipped":
        flip(runtime / "lib" / "007", random.Random(1))
    elif what == "deleted":
        shutil.rmtree(runtime)


@pytest.fixture
def jobs(embedded: Application) -> Iterator[list[Job]]:
    """What is put in here is closed at the end."""
    made: list[Job] = []
    yield made
    for job in made:
        job.close()


@pytest.mark.fault("one bit of an unpacked runtime flipped")
@pytest.mark.parametrize(
    "what",
    ["flipped", pytest.param("deleted", marks=pytest.mark.fault("the runtime is deleted while in use"))],
)
@pytest.mark.slow
def test_a_task_that_fails_in_a_damaged_runtime_runs_again_after_the_repair(
    embedded: Application, jobs: list[Job], what: str
) -> None:
    job = EmbeddedJob(embedded, TASK)
    jobs.append(job)
    assert run_meanwhile(job, lambda process: damage(embedded.runtime(), what), True) == 0
    postponed = job.slot / "boinc_temporary_exit"
    assert "the Python that ran it is damaged" in postponed.read_text(), job.stderr()
    assert not job.path("pymw_result").exists() and not job.succeeded()
    postponed.unlink()
    assert run_meanwhile(job, lambda process: None, False) == 0, job.stderr()
    assert job.value() == "well"
    assert job.succeeded() and is_whole(embedded.runtime())


def test_a_task_that_fails_in_a_whole_runtime_is_not_repeated(embedded: Application, jobs: list[Job]) -> None:
    job = EmbeddedJob(embedded, TASK)
    jobs.append(job)
    assert run_meanwhile(job, lambda process: None, True) == 0, job.stderr()
    assert (job.outcome().status, job.succeeded()) == ("exception", True)
    assert "verified the runtime" in job.stderr()


def test_a_task_in_a_runtime_sees_the_same_as_a_new_process(
    embedded: Application, jobs: list[Job], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PYTHONOPTIMIZE", "1")
    monkeypatch.setenv("PYTHONHASHSEED", "1")
    jobs += [Job(tmp_path, PROBE), EmbeddedJob(embedded, PROBE)]
    found = []
    for job in jobs:
        assert job.run() == 0, job.stderr()
        found.append(json.loads(job.value()))
        found[-1]["path"].pop(0)  # the worker
        for name in ("PWD", "OLDPWD"):  # this payload's Python is a script, whose shell sets them
            found[-1]["variables"].pop(name, None)
    # The computer's Pythons have the volunteer's packages, too.
    assert found[1]["variables"].pop("PYTHONNOUSERSITE") == "1"
    # It has its own packages' commands, and none of the computer's settings for OpenSSL.
    usual, own = (each["variables"].pop("PATH") for each in found)
    assert own.endswith(usual) and own != usual
    assert found[1]["variables"].pop("OPENSSL_CONF") == os.devnull
    found[1]["flags"] = found[1]["flags"].replace("no_user_site=1", "no_user_site=0")
    assert found[0] == found[1]


def test_a_task_in_a_runtime_is_a_fork_without_the_worker_s_resources(
    embedded: Application, jobs: list[Job]
) -> None:
    job = EmbeddedJob(embedded, FORK)
    jobs.append(job)
    # The worker has imported the module of this name for itself.
    (job.slot / "own.py").write_text("")
    assert job.run("--data", "optparse.py=own.py") == 0, job.stderr()
    is_fork, place_of_module, orphan, shared = job.value()
    assert (is_fork, place_of_module, shared) == (True, "pymw_task", False)
    assert not Path(f"/proc/{orphan}").exists()


@pytest.mark.fault("old runtimes are removed")
def test_the_worker_keeps_the_runtime_locked_and_the_task_does_not(
    embedded: Application, jobs: list[Job]
) -> None:
    job = EmbeddedJob(embedded, TASK)
    jobs.append(job)
    open_files: list[list[str]] = []

    def look(process: int) -> None:
        parent = int(Path(f"/proc/{process}/stat").read_text().rsplit(")", 1)[1].split()[1])
        for number in (process, parent):
            open_files.append([os.path.realpath(file) for file in Path(f"/proc/{number}/fd").iterdir()])

    assert run_meanwhile(job, look, False) == 0, job.stderr()
    of_task, of_worker = open_files
    assert str(embedded.runtime()) in of_worker
    assert str(embedded.runtime()) not in of_task
    assert not (embedded.runtime() / ".pymw_doubt").exists()
