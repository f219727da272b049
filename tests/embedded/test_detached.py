"""Jobs of a run stay with volunteers when the program ends, and are withdrawn on request."""

from __future__ import annotations

import re
import shutil
import subprocess
import sys
import textwrap
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pymw
import pytest
from pymw.runs import run_status
from pymw_server.embedded.project import Project
from pymw_worker.formats import outcome
from pymw_worker.pickling import values

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

TASKS = 5


def square(x: int) -> int:
    return x * x


@pytest.fixture
def run(tmp_path: Path) -> Path:
    return tmp_path / "sweep"


def submit(master: pymw.Master, project: Project, **how: Any) -> Iterator[int]:
    """Submit by a map; return when the project has all jobs."""
    values = master.map(square, range(TASKS), **how)
    wait_for(lambda: project.counts().workunits == TASKS)
    return values


def unfinished(project: Project) -> int:
    return project.counts().results_unsent


@pytest.mark.parametrize("where", ["block", "loop"])
def test_an_interrupted_program_leaves_its_jobs_and_finds_their_values_later(
    where: str,
    project: Project,
    run: Path,
    new_client: Callable[..., FakeVolunteer],
    tmp_path: Path,
    caplog: pytest.LogCaptureFixture,
) -> None:
    client = new_client()
    with pytest.raises(KeyboardInterrupt), pymw.Master("boinc", project.folder, run=run) as master:
        read = submit(master, project, chunksize=1)
        if where == "loop":
            compute(client, tmp_path, 1)
            for _ in read:
                raise KeyboardInterrupt
        raise KeyboardInterrupt
    left = TASKS - (where == "loop")
    assert unfinished(project) == left == run_status.summary(run)["running"]
    assert f"{left} tasks of the run {run} continue without this program" in caplog.text
    compute(client, tmp_path, left)
    with pymw.Master("boinc", project.folder, run=run) as master:
        assert list(master.map(square, range(TASKS), chunksize=1)) == [x * x for x in range(TASKS)]
        (worker,) = run_status.status(run)["workers"]
    assert worker["worker"] == "computer 1" and worker["finished"] == TASKS
    assert project.counts().workunits == 0, "unwanted tasks are removed"


def compute(client: FakeVolunteer, folder: Path, tasks: int) -> None:
    """Run this many tasks, as a volunteer does."""
    while tasks:
        client.ask(1)
        for name, task in list(client.tasks.items()):
            number = int(re.findall(r"_(\d+)$", task.workunit)[0]) - 1
            outcome.write(str(folder / "result"), outcome.VALUE, value_bytes=values.dumps(square(number)))
            client.finish(name, (folder / "result").read_bytes())
            tasks -= 1
    client.ask(0)


def kill_after_one_value(project: Project, run: Path, client: FakeVolunteer, folder: Path) -> None:
    """Leave a batch of which the run needs nothing."""
    program = f"""
    import os, pymw
    pymw.Master("boinc", {str(project.folder)!r}, run={str(run)!r}).submit(pow, 0, 2).result(60)
    os._exit(0)
    """
    with subprocess.Popen([sys.executable, "-c", textwrap.dedent(program)]) as killed:
        wait_for(lambda: unfinished(project) == 1, "the program's job", 120)
        compute(client, folder, 1)
    assert (killed.returncode, project.counts().workunits) == (0, 1)


def test_a_later_start_removes_the_batches_that_its_run_no_longer_needs(
    project: Project, run: Path, new_client: Callable[..., FakeVolunteer], tmp_path: Path
) -> None:
    kill_after_one_value(project, run, new_client(), tmp_path)
    pymw.Master("boinc", project.folder, run=shutil.copytree(run, tmp_path / "copy")).shutdown()
    assert project.counts().workunits == 1, "a copy cannot know that the program has ended"

    with pytest.raises(KeyboardInterrupt), pymw.Master("boinc", project.folder, run=run) as master:
        master.submit(square, 3)
        wait_for(lambda: unfinished(project) == 1)
        raise KeyboardInterrupt
    assert (project.counts().workunits, unfinished(project)) == (1, 1)

    pymw.Master("boinc", project.folder, run=run).shutdown()
    assert unfinished(project) == 1, "a later start may still adopt it"


def test_leaving_a_map_early_withdraws_its_jobs(
    project: Project, run: Path, new_client: Callable[..., FakeVolunteer], tmp_path: Path
) -> None:
    with pymw.Master("boinc", project.folder, run=run) as master:
        read = submit(master, project, chunksize=1)
        compute(new_client(), tmp_path, 1)
        assert next(read) == 0
        del read  # as the end of a loop does
    assert project.counts().workunits == 0


def test_cancel_withdraws_the_jobs(project: Project, run: Path) -> None:
    with pytest.raises(KeyboardInterrupt), pymw.Master("boinc", project.folder, run=run) as master:
        submit(master, project, chunksize=1)
        master.cancel()
        raise KeyboardInterrupt
    assert project.counts().workunits == 0


def test_without_a_run_nothing_is_left(project: Project) -> None:
    with pytest.raises(KeyboardInterrupt), pymw.Master("boinc", project.folder) as master:
        submit(master, project, chunksize=1)
        raise KeyboardInterrupt
    assert project.counts().workunits == 0


def test_the_end_of_a_program_leaves_its_jobs(project: Project, run: Path) -> None:
    program = f"""
    import pymw
    master = pymw.Master("boinc", {str(project.folder)!r}, run={str(run)!r})
    futures = [master.submit(pow, x, 2) for x in range({TASKS})]
    while master.status()["interface"]["jobs"] < {TASKS}:
        pass
    """
    done = subprocess.run(
        [sys.executable, "-c", textwrap.dedent(program)],
        capture_output=True,
        text=True,
        check=True,
        timeout=60,
    )
    assert unfinished(project) == TASKS
    withdrawn = subprocess.run(
        [sys.executable, "-m", "pymw.cli.main", "cancel", str(run)],
        capture_output=True,
        text=True,
        check=True,
    )
    assert withdrawn.stdout.startswith(f"{TASKS} tasks cancelled")
    assert project.counts().workunits == 0
    (last,) = [line for line in done.stderr.splitlines() if "you may now stop" not in line]
    assert "withdraw them with `pymw cancel " in last
