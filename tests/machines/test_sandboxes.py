"""The sandbox on each distribution's own kernel, under BOINC's service and under a join script."""

from collections.abc import Iterator
from pathlib import Path

import pymw
import pytest

from tests.embedded.conftest import Lab
from tests.machines import systems, tasks
from tests.machines.machine import SECONDS, USER, Machine, booted
from tests.machines.projects import DATA, Projects, attached, joined
from tests.reach.plugin import Reached

pytestmark = [pytest.mark.slow, *systems.MARKS]

WITH_64_BITS = {
    "debian11": systems.DEBIAN_11,
    "debian12": systems.DEBIAN_12,
    "debian13": systems.DEBIAN_13,
    "no_namespaces": systems.WITHOUT_NAMESPACES,
}
SYSTEMS = {**WITH_64_BITS, "pentium3": systems.PENTIUM_III}


@pytest.fixture(scope="module")
def machine(
    request: pytest.FixtureRequest, projects: Projects, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Machine]:
    folder = tmp_path_factory.mktemp(request.param) / "desk7"
    with booted(SYSTEMS[request.param], folder, projects.cables) as running:
        yield running


@pytest.fixture
def lab(machine: Machine, projects: Projects, tmp_path: Path) -> Iterator[Lab]:
    with projects.served(machine.system.platform, tmp_path) as served:
        yield served


def try_sandbox(machine: Machine, lab: Lab, user: str, folder: str) -> None:
    """Check that ordinary programs run, and that tasks reach neither the user's folder nor the network."""
    path = f"{folder}/letter.txt"
    machine.run(f"echo private >{path} && chown {user}: {path}")
    stated_gap = ["chmod", "utime"] if machine.system == systems.WITHOUT_NAMESPACES else []
    with pymw.Master("boinc", project=lab.project.folder, portable=True, outputs=False) as master:
        keeping = master.options(keep_process=True)
        # The client starts the first task, and later ones are guests of its stay.
        for submitter in (master, master, keeping):
            future = submitter.submit(tasks.trespass, path, lab.server.port)
            assert future.result(SECONDS) == stated_gap, future.log
            assert future.log["sandbox-stopped"] == "reading, writing, network"
        # After a refusal in the system's Python, the embedded one would try.
        assert master.submit(tasks.ordinary).result(SECONDS).startswith("/usr/bin/")
        processes = [keeping.submit(tasks.process_name).result(SECONDS) for _ in range(4)]
        assert len(set(processes)) < len(processes), "no process was kept"
        online = master.options(network=True).submit(tasks.trespass, path, lab.server.port)
        assert online.result(SECONDS) == [*stated_gap, "tcp", "udp"]
    assert machine.run(f"cat {path}*") == "private\n"


@pytest.mark.parametrize("machine", SYSTEMS, indirect=True)
def test_under_the_service(machine: Machine, lab: Lab, reached: Reached) -> None:
    reached(**machine.columns(), tried="the sandbox, under BOINC's service")
    with attached(machine, lab):
        try_sandbox(machine, lab, "boinc", DATA)


@pytest.mark.parametrize("machine", WITH_64_BITS, indirect=True)
def test_after_a_join_by_ssh(machine: Machine, lab: Lab, reached: Reached) -> None:
    reached(**machine.columns(), tried="the sandbox, after a join by ssh")
    with joined(machine, lab) as log:
        try_sandbox(machine, lab, USER, machine.run_as_user("pwd").strip())
    assert "warning" not in log.read_text()
    machine.wait_until(f"! pgrep -u {USER}")
    assert machine.run(f"find /tmp /var/tmp /dev/shm -user {USER}; find ~{USER} -name '*pymw*'") == ""
