"""A real client kills no process that has got the id of one of our jobs' processes.

The client and the bystanders run in a private namespace of process ids, where the next id can be chosen.
"""

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psutil
import pytest
from pymw_packager.trial import Trial

from tests.client import jobs
from tests.reach import roots
from tests.support.chroot import as_root, can_be_root
from tests.support.packages import Packages, job_of, value_in
from tests.support.require import require
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("boinc_client")]

PLATFORM = "x86_64-pc-linux-gnu"
STEPS = 8
# Gives each id to a new process. At the end of its input it prints the ids of those that were killed.
BYSTANDERS = """
import os, subprocess, sys
assert os.readlink("/proc/self/ns/pid") != sys.argv[1], "the namespace must be private"
bystanders = []
for pid in map(int, sys.argv[2:]):
    with open("/proc/sys/kernel/ns_last_pid", "w") as file:
        file.write(str(pid - 1))
    bystanders.append(subprocess.Popen(["sleep", "600"], stdout=subprocess.DEVNULL))
    assert bystanders[-1].pid == pid, "the id is in use"
print("ready", flush=True)
sys.stdin.read()
print(*[bystander.pid for bystander in bystanders if bystander.poll() is not None])
"""


def client_of(trial: Trial) -> psutil.Process:
    (client,) = [each for each in psutil.Process(trial.pid).children(True) if each.name() == "boinc"]
    return client


def ids_of_job(trial: Trial) -> dict[int, int]:
    """The ids of the job's processes: outside of the namespace, and in it."""
    ours = [each for each in psutil.Process(trial.pid).children(True) if "pymw_worker" in str(each.cmdline())]
    statuses = {each.pid: Path(f"/proc/{each.pid}/status").read_text() for each in ours}
    return {pid: int(re.findall(r"NSpid:.*\s(\d+)\n", status)[0]) for pid, status in statuses.items()}


@contextmanager
def unharmed_bystanders(trial: Trial, ids: list[int]) -> Iterator[None]:
    enter = [*as_root(), "nsenter", "--pid", f"--target={client_of(trial).pid}"]
    program = [sys.executable, "-c", BYSTANDERS, str(Path("/proc/self/ns/pid").readlink()), *map(str, ids)]
    pipe = subprocess.PIPE
    with subprocess.Popen([*enter, *program], stdin=pipe, stdout=pipe, text=True) as process:
        assert process.stdout.readline() == "ready\n"
        yield
        killed = process.communicate(timeout=30)[0].split()
    assert killed == [], f"the client has killed {len(killed)} of {len(ids)} bystanders"


def quit_and_finish_among_bystanders(trial: Trial) -> None:
    trial.wait_for(lambda: trial.status().checkpoint_cpu_seconds > 0, 120, "see a checkpoint")
    ids = ids_of_job(trial)
    assert len(ids) >= 3
    trial.suspend()  # after a checkpoint, the client makes the job quit
    trial.wait_for(lambda: trial.status().activity == "UNINITIALIZED", 60, "end the job's process")
    wait_for(lambda: not any(map(psutil.pid_exists, ids)), "the job's ids to be free", 30)
    with unharmed_bystanders(trial, sorted(ids.values())):
        trial.resume()
        trial.wait_for(lambda: trial.status().over, 120, "finish the task")
    ended = trial.wait(30)
    assert ended.succeeded, ended.stderr
    done, starts = value_in(ended.outputs["pymw_result"])
    assert done == sum(range(STEPS)) and 0 == starts[0] < starts[1]


@pytest.mark.fault("other processes get the ids of a job that has quit")
def test_a_job_that_has_quit_ends_among_bystanders(packages: Packages, tmp_path: Path) -> None:
    """Here the client is the namespace's first process, as in a container, and adopts the orphans."""
    require(
        can_be_root() and shutil.which("nsenter"), "root, or a sudo that asks for no password, and nsenter"
    )
    space = [*as_root(), "unshare", "--pid", "--fork", "--mount-proc", "--kill-child"]
    user = [f"--setuid={os.getuid()}", f"--setgid={os.getgid()}"]
    job = job_of(jobs.count_with_checkpoints, STEPS, 0.2)
    with Trial(tmp_path / "client", packages.get(PLATFORM, prefer="embedded"), job, [*space, *user]) as trial:
        quit_and_finish_among_bystanders(trial)


@only_soaking("unpacks whole systems")
@pytest.mark.parametrize("suite", ["bullseye", "trixie", "sid"])
def test_each_client_counts_the_task_and_spares_bystanders(suite: str, packages: Packages) -> None:
    root = roots.debian(suite, "amd64", "boinc-client", "python3")
    job = job_of(jobs.count_with_checkpoints, STEPS, 0.2, 200)
    with root.folder() as folder:
        trial = Trial(folder / "client", packages.get(PLATFORM, "none"), job, root.prefix(folder / "client"))
        settings = trial.folder / "cc_config.xml"
        flag = "<log_flags><mem_usage_debug>1</mem_usage_debug>"
        settings.write_text(settings.read_text().replace("<log_flags>", flag))
        with trial:
            trial.wait_for(lambda: is_counted(trial.log()), 120, "count the task's memory and time")
            quit_and_finish_among_bystanders(trial)


def is_counted(log: str) -> bool:
    """Whether the client has measured 200 MB and some processor time, in its own scan of processes."""
    found = re.findall(r"\[mem_usage\] .*?(?:WS|RSS) ([\d.]+) ?([MG])B.*user CPU ([\d.]+)", log)
    return any(float(size) >= {"M": 190, "G": 0.19}[unit] and float(cpu) > 0.5 for size, unit, cpu in found)
