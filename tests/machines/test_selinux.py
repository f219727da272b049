"""BOINC's service, confined by Debian's SELinux policy, which lets it delete no link in a slot."""

from collections.abc import Iterator

import pymw
import pytest

from tests.embedded.conftest import Lab
from tests.machines import systems, tasks
from tests.machines.machine import SECONDS, Machine, booted
from tests.machines.projects import DATA, Projects, attached
from tests.reach.plugin import Reached

pytestmark = [pytest.mark.slow, *systems.MARKS]

PORT = 8008  # the policy lets the client reach only a few, and the manual advises this one
LINKS = f"find {DATA}/slots ! -type f ! -type d"


@pytest.fixture(scope="module")
def projects(tmp_path_factory: pytest.TempPathFactory) -> Projects:
    return Projects(tmp_path_factory.mktemp("projects"), PORT)


@pytest.fixture
def machine(projects: Projects, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    folder = tmp_path_factory.mktemp("selinux") / "desk7"
    with booted(systems.WITH_SELINUX, folder, projects.cables) as running:
        # Debian's package makes this directory, which so lacks the label that the policy means for it.
        running.run(f"chcon -t boinc_project_var_lib_t {DATA}/slots")
        yield running


@pytest.fixture
def lab(machine: Machine, projects: Projects, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    with projects.served(machine.system.platform, tmp_path_factory.mktemp("lab")) as served:
        yield served


def test_jobs_leave_their_slots_to_the_client(machine: Machine, lab: Lab, reached: Reached) -> None:
    reached(**machine.columns(), tried="the slots of BOINC's confined service")
    assert machine.run("getenforce") == "Enforcing\n"
    machine.wait_until("ps -o label= -C boinc | grep -q :boinc_t:")
    # The slot of a job that was aborted, or of an older worker.
    machine.run(f"cd {DATA}/slots && mkdir 0 && ln -s nowhere 0/pymw_state && chown -hR boinc: 0")

    with attached(machine, lab):
        with pymw.Master("boinc", project=lab.project.folder, portable=True, outputs=False) as master:
            # The client starts the first task, and later ones are guests of its stay.
            for submitter in (master, master, master.options(keep_process=True)):
                future = submitter.submit(tasks.ordinary)
                assert future.result(SECONDS).startswith("/usr/bin/")
                assert future.log["sandbox-stopped"] == "reading, writing, network"
            assert machine.run(f"ls {DATA}/slots/*/init_data.xml") == f"{DATA}/slots/1/init_data.xml\n"
        machine.wait_until(f"! compgen -G '{DATA}/slots/*/init_data.xml'")
        assert machine.run(LINKS) == ""
    refusals = machine.run("journalctl -k -o cat | grep 'denied  { unlink }.*:boinc_t:'")
    assert 'name="pymw_state"' in refusals, "the policy has the rule"
