"""Programs and servers on a computer that has an older kernel, or whose power fails."""

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from pymw_server.embedded.project import Project
from pymw_server.embedded.volunteer import Volunteer

from tests.machines import scientist, systems
from tests.machines.machine import INSIDE, Cables, Machine, booted
from tests.machines.projects import Projects
from tests.machines.scientist import PYTHON
from tests.reach.plugin import Reached

pytestmark = [pytest.mark.slow, *systems.MARKS]

SYSTEMS = {"debian12": systems.DEBIAN_12, "old_kernel": systems.OLD_KERNEL}
CHECKED = """
import os, pymw

def square(number):
    return number * number

def place(number):
    return len(os.getcwd())

with pymw.Master("generic", spot_check=True) as master:
    master.submit(square, 3).result()
    master.submit(place, 3).result()
"""
WRITING = """
import json, pathlib, time, pymw

def write(number):
    time.sleep(0.5)
    boot = pathlib.Path("/proc/sys/kernel/random/boot_id").read_text()
    with open(f"{number}.txt", "w") as file:
        file.write(boot)
    return boot

if __name__ == "__main__":
    with pymw.Master("multicore", run="files") as master:
        values = list(master.map(write, range(30)))
    print(json.dumps([values, [pathlib.Path(f"{number}.txt").read_text() for number in range(30)]]))
"""
# A project removes large inputs as soon as the run has their values.
SUBMITTING = """
import random, time, pymw

def size(data):
    time.sleep(2)
    return len(data)

with pymw.Master("boinc", project="lab", run="sizes") as master:
    futures = [master.submit(size, random.Random(seed).randbytes(100_000)) for seed in range(30)]
    print("total", sum(future.result() for future in futures))
"""
# In the worst case, the disk knows that finished jobs' inputs are removed, but not that the jobs have ended.
# The database may reach the disk at any moment, so the input of a waiting job is lost, too.
LOSING_INPUTS = """
import glob, os, signal, subprocess, time

def inputs():
    # A temporary name disappears while its input is staged, which would look like the end of a job.
    return {path for path in glob.glob("lab/download/*/arguments_*") if not path.endswith(".tmp")}

def await_removal(paths):
    while paths <= inputs():
        time.sleep(0.2)

while len(inputs()) < 10:
    time.sleep(1)
server = int(subprocess.check_output("systemctl show --property MainPID --value lab".split()))
submitted = inputs()
await_removal(submitted)
os.sync()
await_removal(inputs())
os.kill(server, signal.SIGSTOP)
os.remove(max(submitted & inputs(), key=os.path.getmtime))
for folder in glob.glob("lab/download/*"):
    os.fsync(os.open(folder, os.O_RDONLY))
"""


@pytest.fixture(scope="module")
def machine(
    request: pytest.FixtureRequest,
    projects: Projects,
    environment_disk: Path,
    tmp_path_factory: pytest.TempPathFactory,
) -> Iterator[Machine]:
    cables = Cables(incoming={projects.port: projects.port}, disk=environment_disk)
    with booted(SYSTEMS[request.param], tmp_path_factory.mktemp(request.param) / "desk", cables) as running:
        scientist.install(running)
        yield running


@pytest.mark.parametrize("machine", SYSTEMS, indirect=True)
def test_spot_checks_repeat_calls(machine: Machine, reached: Reached) -> None:
    reached(**machine.columns(), tried="spot checks")
    scientist.save(machine, "checked.py", CHECKED)
    output = machine.run_as_user(f"{PYTHON} checked.py 2>&1")
    assert "Spot checks: 1 value agreed" in output, output
    assert "place(3) differs" in output, output


@pytest.mark.parametrize("machine", ["debian12"], indirect=True)
def test_the_finished_calls_of_a_run_have_their_files(machine: Machine, reached: Reached) -> None:
    reached(**machine.columns(), tried="a power cut during a run on `multicore`")
    scientist.save(machine, "writing.py", WRITING)
    machine.log_in(f"{PYTHON} writing.py", machine.folder / "writing.log")
    # In the worst case, the disk has the run's values, and nothing else that was not synced.
    machine.wait_until("[ -e ~ada/15.txt ] && sync ~ada/pymw_runs/files/*-wal")
    machine.cut_power()
    machine.boot()
    values, files = json.loads(machine.run_as_user(f"{PYTHON} writing.py"))
    assert files == values
    assert len(set(values)) == 2, "calls must have finished both before and after the cut"


@pytest.mark.parametrize("machine", ["debian12"], indirect=True)
@pytest.mark.usefixtures("boinc_client")
def test_no_client_runs_into_inputs_that_a_server_has_lost(
    machine: Machine, projects: Projects, tmp_path: Path, reached: Reached
) -> None:
    reached(**machine.columns(), tried="a power cut of the server, under our systemd unit")
    template = projects.template(machine.system.platform)
    machine.run_as_user(
        "mkdir -m 700 lab && tar x -C lab", subprocess.check_output(["tar", "cC", template, "."])
    )
    unit = machine.run_as_user(f"{PYTHON} -m pymw.project systemd lab")
    machine.run("cat >/etc/systemd/system/lab.service && systemctl enable --now lab", unit.encode())
    scientist.save(machine, "submitting.py", SUBMITTING)
    reach_server(machine, projects.port)

    log = machine.folder / "submitting.log"
    with Project.open(template) as project:
        client = Volunteer(tmp_path / "client", projects.url, project.volunteer_key(), 1)
    client.start()
    try:
        machine.log_in(f"{PYTHON} submitting.py", log)
        machine.run_as_user(PYTHON, LOSING_INPUTS.encode())
        machine.cut_power()
        machine.boot()
        reach_server(machine, projects.port)
        output = machine.run_as_user(f"{PYTHON} submitting.py")
    finally:
        client.stop(10)
    assert "total 3000000" in output
    assert "Giving up on download" not in client.log()
    assert "input files are lost" in machine.run("journalctl --boot --unit lab")


def reach_server(machine: Machine, port: int) -> None:
    """Wait for the guest's server, and let us reach it: with its URL, it listens only on loopback."""
    machine.wait_until(f": </dev/tcp/127.0.0.1/{port}")
    machine.run(f"systemd-run socat TCP-LISTEN:{port},bind={INSIDE},fork,reuseaddr TCP:127.0.0.1:{port}")
