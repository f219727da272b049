"""Computers with little memory, or with a processor for which numpy's wheels are not made."""

import os
import re
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pymw
import pytest
from pymw.boinc.protocol.statuses import Outcome

from tests.embedded import books
from tests.embedded.conftest import Lab
from tests.machines import systems, tasks
from tests.machines.machine import SECONDS, Machine, booted
from tests.machines.projects import DATA, Projects, attached
from tests.reach.plugin import Reached
from tests.support.waiting import wait_for

pytestmark = [pytest.mark.slow, *systems.MARKS]

# The README's, without the spot checks that would run outside of the guest.
PROGRAM = """
import numpy
import pymw

def simulate(seed):
    return numpy.random.default_rng(seed).normal()

if __name__ == "__main__":
    with pymw.Master("boinc", project="lab") as master:
        print(round(sum(master.map(simulate, range(20))), 8))
"""
VALUE = "-0.51958826"
OWNERS_PROGRAM = "import time; document = b'x' * (440 << 20); open('/run/opened', 'w'); time.sleep(3600)"


@pytest.fixture(scope="module")
def pentium(projects: Projects, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Machine]:
    with booted(systems.PENTIUM_III, tmp_path_factory.mktemp("pentium") / "old", projects.cables) as running:
        yield running


def typed(line: str, folder: Path) -> str:
    """Return all that a command prints in the scientist's terminal."""
    variables = {**os.environ, "PATH": f"{Path(sys.executable).parent}:{os.environ['PATH']}"}
    command = ["sh", "-c", f"exec {line} 2>&1"]
    done = subprocess.run(
        command, cwd=folder, env=variables, capture_output=True, timeout=SECONDS, check=False
    )
    print(f"$ {line}\n{done.stdout.decode()}")
    return done.stdout.decode()


@pytest.fixture
def lab(pentium: Machine, projects: Projects, tmp_path: Path) -> Iterator[Lab]:
    """A project for which the Pentium works, with Debian's settings. Its BOINC must survive the test."""
    pentium.run("dmesg --clear")
    with projects.served(pentium.system.platform, tmp_path) as served, attached(pentium, served):
        client = pentium.run("systemctl show --property MainPID boinc-client")
        yield served
        assert pentium.run("systemctl show --property MainPID boinc-client") == client
        assert "postponed" not in pentium.run("journalctl --unit boinc-client")


def kernels_victims(machine: Machine) -> list[str]:
    return re.findall(r"Killed process \d+ \((.*?)\)", machine.run("dmesg"))


def test_a_task_gives_way_to_the_owners_program(pentium: Machine, lab: Lab, reached: Reached) -> None:
    reached(**pentium.columns(), tried="a task gives way to the owner's program, and runs later")

    def count_kills() -> int:
        return sum(line.outcome == Outcome.CLIENT_ERROR for line in books.lines(lab.project))

    with pymw.Master("boinc", project=lab.project.folder, portable=True) as master:
        pentium.run(f'systemd-run --unit owner python3 -c "{OWNERS_PROGRAM}"')
        pentium.wait_until("[ -e /run/opened ]")
        future = master.submit(tasks.take_memory, 280)
        wait_for(lambda: count_kills() >= 2 or future.done(), "two kills", SECONDS)
        assert not future.done() and not kernels_victims(pentium)
        pentium.run("systemctl is-active owner && systemctl stop owner")
        assert future.result(SECONDS) == 280


def test_a_call_that_is_always_killed_fails_alone(pentium: Machine, lab: Lab, reached: Reached) -> None:
    reached(**pentium.columns(), tried="a call that needs more than all memory fails, and others succeed")
    with pymw.Master("boinc", project=lab.project.folder, portable=True) as master:
        endless, *others = (master.submit(tasks.take_memory, size) for size in (2000, 1, 2, 3, 4, 5, 6))
        assert [future.result(SECONDS) for future in others] == [1, 2, 3, 4, 5, 6]
        assert isinstance(endless.exception(SECONDS), pymw.OutOfMemory)
        assert "signal 9" in str(endless.exception()) and not kernels_victims(pentium)


def test_another_programs_leak_kills_only_that_program(pentium: Machine, lab: Lab, reached: Reached) -> None:
    reached(**pentium.columns(), tried="another program uses up the memory beside a small task")
    with pymw.Master("boinc", project=lab.project.folder, portable=True) as master:
        future = master.options(outputs=False).submit(tasks.wait_for_file, "enough")
        pentium.wait_until(f"[ -e {DATA}/slots/**/waits ]")
        pentium.run("! systemd-run --wait --unit leak tail /dev/zero")
        assert kernels_victims(pentium) == ["tail"]
        pentium.run(f"shopt -s globstar; touch $(dirname {DATA}/slots/**/waits)/enough")
        assert future.result(SECONDS) == 0, "its score"
        assert Outcome.CLIENT_ERROR not in {line.outcome for line in books.lines(lab.project)}


@pytest.mark.python311(reason="a pickled function goes to 32-bit Linux, which has only Debian's Pythons")
def test_the_refusal_of_numpy_leads_to_a_value(projects: Projects, tmp_path: Path, reached: Reached) -> None:
    (tmp_path / "program.py").write_text(PROGRAM)
    with (
        projects.served(systems.CORE_DUO.platform, tmp_path) as lab,
        booted(systems.CORE_DUO, tmp_path / "old", projects.cables) as machine,
        attached(machine, lab),
    ):
        reached(**machine.columns(), tried="the README's program, with Debian's numpy built in")
        advice = re.search(r"pymw-package [^`\n]*", typed("python program.py", tmp_path))
        assert advice
        assert "written" in typed(advice[0], tmp_path)
        # The server looks for new versions every few seconds.
        wait_for(lambda: "/1.01/" in lab.server.log.read_text(), "the new app version", SECONDS)
        assert VALUE in typed("python program.py", tmp_path)


@pytest.mark.usefixtures("boinc_client")
def test_no_call_fails_beside_a_core_2(projects: Projects, tmp_path: Path, reached: Reached) -> None:
    (tmp_path / "program.py").write_text(PROGRAM)
    with (
        projects.served(systems.CORE_2.platform, tmp_path) as lab,
        booted(systems.CORE_2, tmp_path / "core2", projects.cables) as machine,
        attached(machine, lab),
        ThreadPoolExecutor() as terminal,
    ):
        reached(**machine.columns(), tried="a newer computer takes the calls whose numpy cannot run here")
        newer = lab.add_client()
        wait_for(lambda: len(lab.project.hosts()) == 2, "the newer computer's first request", SECONDS)
        # A real processor would otherwise finish all calls before the emulated one has begun.
        assert newer.answer("--project", projects.url, "nomorework") is not None
        program = terminal.submit(typed, "python program.py", tmp_path)

        def has_failed() -> bool:
            assert not program.done(), program.result()
            return Outcome.CLIENT_ERROR in {line.outcome for line in books.lines(lab.project)}

        wait_for(has_failed, "the Core 2's first failure", SECONDS)
        assert newer.answer("--project", projects.url, "allowmorework") is not None
        assert VALUE in program.result()
