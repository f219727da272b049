"""Programs and servers on a computer that has an older kernel, or whose power fails."""

import json
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from pymw_server.embedded.project import Project
from pymw_server.embedded.volunteer import Volunteer

from tests.machines import scientist, systems
from tests.machines.machine import INSIDE, SECONDS, Cables, Machine, booted
from tests.machines.projects import Projects
from tests.machines.scientist import PYTHON
from tests.reach.plugin import Reached
from tests.support.waiting import wait_for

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
SUBMITTING = """
import pymw

with pymw.Master("boinc", project="lab", run="sizes") as master:
    futures = [master.submit(len, bytes([number]) * 100_000) for number in range(6)]
    print("total", sum(future.result() for future in futures))
"""
# A disk may get a file's pages in any order. In the worst one it has the jobs, but not their inputs.
SAVING_JOBS = """
import os, sqlite3, time

database = sqlite3.connect("lab/project.sqlite")
while database.execute("SELECT count(*) FROM workunit").fetchone()[0] < 3:
    time.sleep(0.1)
os.fsync(os.open("lab/project.sqlite-wal", os.O_RDONLY))
os._exit(0)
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
    is_serving = f": </dev/tcp/127.0.0.1/{projects.port}"
    machine.wait_until(is_serving)
    scientist.save(machine, "submitting.py", SUBMITTING)
    machine.run("sync")

    log = machine.folder / "submitting.log"
    machine.log_in(f"{PYTHON} submitting.py", log)
    machine.run_as_user(PYTHON, SAVING_JOBS.encode())
    machine.cut_power()
    machine.boot()
    machine.wait_until(is_serving)
    port = projects.port  # with this URL, the server listens only on the guest's loopback
    machine.run(f"systemd-run socat TCP-LISTEN:{port},bind={INSIDE},fork,reuseaddr TCP:127.0.0.1:{port}")

    with Project.open(template) as project:
        client = Volunteer(tmp_path / "client", projects.url, project.volunteer_key(), 1)
    client.start()
    try:
        program = machine.log_in(f"{PYTHON} submitting.py", log)
        wait_for(lambda: program.poll() is not None, "the program's end", SECONDS, client.log)
    finally:
        client.stop(10)
    assert "input files are lost" in machine.run("journalctl --boot --unit lab")
    assert "total 600000" in log.read_text()
    complaints = ("Giving up", "failed download", "wrong size", "Checksum or signature error")
    assert not any(complaint in client.log() for complaint in complaints), client.log()
