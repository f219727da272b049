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
from tests.machines import systems, tasks
from tests.machines.machine import SECONDS, Machine, booted
from tests.machines.projects import Projects, attached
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


@pytest.fixture
def pentium(projects: Projects, tmp_path: Path) -> Iterator[Machine]:
    with booted(systems.PENTIUM_III, tmp_path / "old", projects.cables) as running:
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


def test_a_task_gives_way_to_the_owners_program(
    pentium: Machine, projects: Projects, tmp_path: Path, reached: Reached
) -> None:
    reached(
        **pentium.columns(), tried="memory runs out beside the owner's program, with `OOMPolicy=continue`"
    )
    # As volunteers.md advises. By default, systemd stops a whole service after such a kill.
    override = "/etc/systemd/system/boinc-client.service.d/override.conf"
    pentium.run(f"install -D -m 644 /dev/stdin {override}", b"[Service]\nOOMPolicy=continue\n")
    pentium.run("systemctl daemon-reload")
    with (
        projects.served(pentium.system.platform, tmp_path) as lab,
        attached(pentium, lab),
        pymw.Master("boinc", project=lab.project.folder, portable=True) as master,
    ):
        pentium.run(f'systemd-run --unit owner python3 -c "{OWNERS_PROGRAM}"')
        pentium.wait_until("[ -e /run/opened ]")
        future = master.submit(tasks.take_memory, 280)
        pentium.run("grep -qi 'postponed' <(journalctl --follow --unit boinc-client); kill $!")
        assert pentium.run("dmesg").count("Killed process") >= 3
        pentium.run("systemctl is-active owner && systemctl is-active boinc-client && systemctl stop owner")
        pentium.run("systemctl restart boinc-client")  # it would otherwise wait for ten minutes
        assert future.result(SECONDS) == 280
        assert Outcome.CLIENT_ERROR not in {line.outcome for line in books.lines(lab.project)}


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
