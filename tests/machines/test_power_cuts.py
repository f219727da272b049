"""A Pentium III returns right values, although its power fails at random moments of each stage of a task."""

import math
import os
import random
from pathlib import Path

import pymw
import pytest

from tests.machines import systems, tasks
from tests.machines.line import Line, line_to
from tests.machines.machine import SECONDS, Cables, Machine, booted
from tests.machines.projects import DATA, Projects, attached
from tests.reach.plugin import Reached

pytestmark = [pytest.mark.slow, *systems.MARKS]

STEPS = 60
NBYTES = 3_000_000  # of each call's argument, and of its value
# For each Python, the stages in which the power fails during each of two calls. The first call comes with
# the app version. Nothing is unpacked for the system's Python.
CUTS = {
    "found": (
        ["downloading", "downloading", "computing", "computing", "uploading"],
        ["downloading", "computing", "computing", "uploading", "uploading"],
    ),
    "embedded": (
        ["downloading", "downloading", "unpacking", "unpacking", "computing", "uploading"],
        ["downloading", "computing", "computing", "uploading"],
    ),
}


class Cuts:
    """Chooses the moments during one call, and waits for them."""

    def __init__(self, machine: Machine, line: Line, chance: random.Random) -> None:
        self._machine = machine
        self._transfers = {"downloading": line.downloads, "uploading": line.uploads}
        self._chance = chance
        self._step = 0

    def prepare(self, stage: str) -> None:
        """Set the line up for the next cut. A transfer could otherwise end before we look."""
        for name, direction in self._transfers.items():
            nbytes = self._chance.randrange(NBYTES // 10, NBYTES * 4 // 10)
            direction.allow(nbytes if name == stage else math.inf)

    def await_moment(self, stage: str) -> None:
        if stage == "computing":
            self._step += self._chance.randrange(5, STEPS * 4 // 10)
            self._machine.wait_until(f"compgen -G '{DATA}/slots/**/step{self._step}'")
        elif stage == "unpacking":
            kilobytes = self._chance.randrange(8000)
            # An earlier cut may have left such a folder, which is then older than this boot.
            is_unpacking = f"set -- {DATA}/projects/*/pymw_runtime_*.tmp; [ $1 -nt /run/systemd/system ]"
            self._machine.wait_until(f"{is_unpacking} && set -- $(du -sk $1) && [ $1 -gt {kilobytes} ]")
        else:
            assert self._transfers[stage].is_stalled.wait(SECONDS), f"it has not begun {stage}"


@pytest.mark.parametrize("python", CUTS)
def test_ten_power_cuts(python: str, projects: Projects, tmp_path: Path, reached: Reached) -> None:
    seed = int(os.environ.get("PYMW_MACHINES_SEED", random.randrange(10**6)))
    print(f"PYMW_MACHINES_SEED={seed}")
    chance = random.Random(seed)
    with (
        projects.served(systems.PENTIUM_III.platform, tmp_path, is_quick=False) as lab,
        line_to(projects.port) as line,
        booted(systems.PENTIUM_III, tmp_path / "old", Cables(outgoing={projects.port: line.port})) as machine,
        attached(machine, lab),
        pymw.Master("boinc", project=lab.project.folder, portable=True) as master,
    ):
        reached(**machine.columns(), tried=f"ten power cuts, with the {python} Python")
        if python == "embedded":
            machine.run("rm /usr/bin/python3*")
        machine.run("sync")  # the client does not sync its account, and would forget the project
        starts = []
        for stages in CUTS[python]:
            cuts = Cuts(machine, line, chance)
            cuts.prepare(stages[0])
            data = chance.randbytes(NBYTES)
            future = master.options(outputs=False).submit(tasks.write_steps, data, STEPS)
            for stage, next_stage in zip(stages, [*stages[1:], ""], strict=True):
                cuts.await_moment(stage)
                machine.cut_power()
                print(f"The power has failed while {stage}.")
                cuts.prepare(next_stage)
                machine.boot()
            value = future.result(SECONDS)
            print(f"The call has started at the steps {value['starts']}.")
            wrong_files = [step for step in range(STEPS) if value["files"][step] != data[step::STEPS]]
            assert wrong_files == []
            assert ("pymw_runtime_" in value["python"]) == (python == "embedded")
            starts += value["starts"]
        assert any(starts), "no call has continued from a checkpoint"
