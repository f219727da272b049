"""The work of simulated clients, which the real worker does."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project

from tests.embedded.fake_volunteer import FakeVolunteer, Reply
from tests.support.waiting import wait_for
from tests.worker.job import BOOT, ROOT


def work(project: Project, client: FakeVolunteer, folder: Path, rounds_to: float) -> None:
    """A client takes a task, runs the worker, and reports the result."""
    wait_for(lambda: project.counts().results_unsent, "a task", 30, str)
    assert work_on_all(project, client, folder, rounds_to) == 1


def work_on_all(project: Project, client: FakeVolunteer, folder: Path, rounds_to: float) -> int:
    """Do the same with all tasks for this client; return their number."""
    return work_on(client.ask(), project, client, folder, rounds_to)


def work_on(reply: Reply, project: Project, client: FakeVolunteer, folder: Path, rounds_to: float) -> int:
    """Do the same with the tasks of a reply that the client has got."""
    files = dict[str, list[tuple[str, str]]]()
    for workunit in reply.blocks("workunit"):
        files[Reply(workunit).value("name")] = re.findall(
            r"<file_name>([^<]*)</file_name>\s*<open_name>(pymw_bundle|pymw_arguments)<", workunit
        )
    tasks = list(client.tasks.values())
    for task in tasks:
        slot = folder / task.name
        slot.mkdir()
        for file, logical in files[task.workunit]:
            (slot / logical).symlink_to(Layout(project.folder).download(file))
        environment = {**os.environ, "ROUNDS_TO": str(rounds_to)}
        command = [sys.executable, "-c", BOOT, str(ROOT / "worker")]
        subprocess.run(command, cwd=slot, env=environment, check=True)
        outputs = [slot / name for name in ("pymw_result", "pymw_log", "pymw_files")]
        result, log, *more = [path.read_bytes() for path in outputs if path.exists()]
        client.finish(task.name, result, log, True, *more)
    client.ask(0)
    return len(tasks)
