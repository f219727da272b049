"""A task's sessions get the worker's low priority, on a Linux that shares the processors between sessions."""

import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = [
    pytest.mark.slow,
    pytest.mark.only_if(Path("/proc/self/autogroup").exists(), reason="this kernel has no autogroups"),
]

# With 19, the tests' guard would undo it. Unlike root, a user may change only ten sessions a second.
WORKER = """
import ctypes, os, subprocess, time
from pymw_worker.posix import process

def nice_of(pid):
    with open(f"/proc/{pid}/autogroup") as file:
        return int(file.read().split()[-1])

if os.geteuid() == 0:
    os.setpriority(os.PRIO_PROCESS, 0, 0)
    os.setuid(1_999_999)
nice = os.nice(10)
child = "setsid sh -c 'echo $$; exec sleep 600' & "
tree = process.spawn(["/bin/sh", "-c", 3 * child + "echo $$; wait"], "/", {"PATH": os.defpath})
pids = [int(tree.stdout.readline()) for _ in range(4)]
while {nice_of(pid) for pid in pids} != {nice}:
    tree.poll(), tree.cpu_time(), time.sleep(0.05)
tree.kill(0)
print(nice_of("self"))
"""


def test_all_sessions_of_a_task_are_lowered_but_not_the_volunteer_s():
    command = [sys.executable, "-c", WORKER]
    assert subprocess.check_output(command, start_new_session=True, text=True, timeout=240) == "0\n"
