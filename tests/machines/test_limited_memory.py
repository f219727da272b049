"""Computers on which less memory is left than /proc/meminfo suggests."""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pymw
import pytest
from pymw.boinc.protocol.statuses import Outcome

from tests.embedded import books
from tests.embedded.conftest import Lab
from tests.machines import systems, tasks
from tests.machines.machine import SECONDS, Machine, booted
from tests.machines.projects import Projects, attached
from tests.reach.plugin import Reached

pytestmark = [pytest.mark.slow, *systems.MARKS]

# As large as the memory, as on Fedora.
ZRAM = "modprobe zram && echo 1G >/sys/block/zram0/disksize && mkswap /dev/zram0 && swapon /dev/zram0"
LIMIT = "systemctl set-property --runtime boinc-client MemoryMax="


@pytest.fixture(scope="module")
def machine(projects: Projects, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    system = replace(systems.DEBIAN_13, megabytes=1024)
    with booted(system, tmp_path_factory.mktemp("limited") / "limited", projects.cables) as running:
        yield running


@pytest.fixture
def lab(machine: Machine, projects: Projects, tmp_path: Path) -> Iterator[Lab]:
    """A project for which the computer works. Its kernel must kill nothing, or systemd would stop BOINC."""
    machine.run(f"dmesg --clear; swapoff --all; {LIMIT}infinity")
    with projects.served(machine.system.platform, tmp_path) as served, attached(machine, served):
        yield served
        assert "Killed process" not in machine.run("dmesg")
        assert "postponed" not in machine.run("journalctl --unit boinc-client")


def has_failed_attempt(lab: Lab) -> bool:
    return Outcome.CLIENT_ERROR in {line.outcome for line in books.lines(lab.project)}


def test_a_task_gives_way_although_zram_is_free(machine: Machine, lab: Lab, reached: Reached) -> None:
    reached(**machine.columns(), tried="with zram, a task whose data do not compress gives way")
    machine.run(ZRAM)
    with pymw.Master("boinc", project=lab.project.folder, portable=True) as master:
        assert master.submit(tasks.take_noise, 100).result(SECONDS) == 100
        assert not has_failed_attempt(lab)
        error = master.submit(tasks.take_noise, 3000).exception(SECONDS)
        assert isinstance(error, pymw.OutOfMemory) and "signal 9" in str(error)


def test_a_task_gives_way_at_the_limit_of_the_service(machine: Machine, lab: Lab, reached: Reached) -> None:
    reached(**machine.columns(), tried="under `MemoryMax=`, a task gives way, but not for a large file")
    machine.run(f"{LIMIT}400M")
    with pymw.Master("boinc", project=lab.project.folder, portable=True) as master:
        assert master.options(outputs=False).submit(tasks.read_large_file, 100, 600).result(SECONDS) == 700
        assert not has_failed_attempt(lab)
        error = master.submit(tasks.take_noise, 3000).exception(SECONDS)
        assert isinstance(error, pymw.OutOfMemory) and "signal 9" in str(error)
