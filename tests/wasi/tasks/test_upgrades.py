"""A task continues after all processes were killed at its checkpoints, even with new app versions."""

from __future__ import annotations

import os
import re
import signal
from pathlib import Path

import pymw
from pymw.interfaces.boinc import BOINCInterface

from tests.embedded.conftest import opened
from tests.support import soak
from tests.support.packages import Packages
from tests.support.waiting import wait_for
from tests.wasi.tasks import programs
from tests.worker.job import processes_in

pytestmark = soak.only_soaking("a client saves its tasks once a minute")

LINUX = "x86_64-pc-linux-gnu"
STEPS = 3000


def snapshot_in(folder: Path) -> float:
    """Return when a client's task was last saved; 0 if it never was."""
    return max((path.stat().st_mtime for path in folder.glob("slots/0/*/snapshot")), default=0)


def versions_in(folder: Path) -> list[str]:
    """Return the app version of each of a client's tasks."""
    state = (folder / "client_state.xml").read_text(encoding="utf-8", errors="replace")
    return sorted(re.findall(r"<result>.*?<version_num>(\d+)", state, re.DOTALL))


def test_a_killed_client_s_task_keeps_its_app_version_and_continues(
    boinc_client: None, packages: Packages, tmp_path: Path
) -> None:
    with pymw.Master("generic", runtime="wasi", outputs=False) as here:
        expected = here.submit(programs.walk, STEPS)
        with (
            opened(tmp_path, packages, version=packages.get(LINUX, "none", runtime="wasi")) as lab,
            lab.explaining(),
            pymw.Master(BOINCInterface(lab.project.folder), runtime="wasi", outputs=False) as master,
        ):
            task = master.submit(programs.walk, STEPS)
            client = lab.add_client()
            for version in ("1.05", "1.06"):
                before = snapshot_in(client.folder)
                wait_for(lambda: snapshot_in(client.folder) > before, "a snapshot", 120)  # noqa: B023
                client.kill()
                for pid in processes_in(client.folder):
                    os.kill(pid, signal.SIGKILL)
                lab.project.add_version(packages.get(LINUX, "none", runtime="wasi", version=version))
                client.start()
                client.update()
            later = master.options(seconds=400).submit(programs.walk, 1)  # too long to stay, so it is queued
            wait_for(lambda: versions_in(client.folder) == ["104", "106"], "the next task", 120)
            assert task.result(240) == expected.result(60)
            assert task.stdout == expected.stdout
            assert int(task.log["restarts"]) == 2
            later.result(120)
