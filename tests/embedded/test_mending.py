"""A run's calls at a project after an edit: the guide's story, and the calls of earlier versions."""

from __future__ import annotations

import csv
import shlex
import signal
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import pymw
import pytest
from pymw.boinc.remote.account_key import VARIABLE
from pymw.cli.main import main
from pymw_server.embedded.project import Project

from tests.docs.blocks import ROOT, blocks_of
from tests.embedded.conftest import Lab
from tests.embedded.volunteering import work_on_all
from tests.support.waiting import PATIENCE, wait_for

pytestmark = pytest.mark.slow

# No volunteer computes while the program runs, and it would wait a minute for a first value.
WITHOUT_WAITING = "import pymw.interfaces.packing.advance as _advance; _advance._WITHOUT_VALUE = 0.3\n"


def open_jobs(project: Project) -> dict[str, int]:
    """Return the numbers of calls in the unfinished jobs, by their names."""
    with project._reading() as db:
        query = "SELECT name, calls FROM workunit WHERE canonical IS NULL AND error_mask = 0"
        return dict(map(tuple, db.execute(query)))


def open_calls(project: Project) -> int:
    return sum(open_jobs(project).values())


@contextmanager
def started(program: str, folder: Path) -> Iterator[subprocess.Popen[bytes]]:
    (folder / "sweep.py").write_text(WITHOUT_WAITING + program, encoding="utf-8")
    with (folder / "said").open("wb") as said:
        process = subprocess.Popen([sys.executable, "-u", "sweep.py"], cwd=folder, stdout=said, stderr=said)
    try:
        yield process
    finally:
        process.kill()
        process.wait()


def test_in_the_guide_only_the_failed_calls_run_twice(lab: Lab, monkeypatch: Any, capsys: Any) -> None:
    blocks = blocks_of(ROOT / "docs/scientists/guide-mend.md")
    program, collect, mend, why, adopt, printed, export = blocks
    monkeypatch.chdir(lab.folder)
    monkeypatch.delenv("PYMW_RUNS", raising=False)

    def said() -> str:
        return Path("said").read_text(encoding="utf-8")

    def paste(block: Any) -> None:
        assert main(shlex.split(block.commands)[1:]) == 0
        assert capsys.readouterr().out.splitlines() == block.output

    def leave(text: str) -> None:
        with started(text, lab.folder) as process:
            wait_for(lambda: "all 140 unfinished calls" in said(), "the promise")
            process.send_signal(signal.SIGINT)
            process.wait(PATIENCE)

    leave(program.text)
    client = lab.add_client(ncpus=2)
    wait_for(lambda: not open_calls(lab.project), "the volunteer's results", 3 * PATIENCE)
    client.answer("--set_run_mode", "never")
    paste(collect)

    # The guide spares its reader this start. But most people learn of `pymw adopt` only from it.
    leave(mend.applied_to(program.text))
    assert why.text in said()
    paste(adopt)
    with started(mend.applied_to(program.text), lab.folder) as process:
        wait_for(lambda: "all 14 unfinished calls" in said(), "the promise")
        client.answer("--set_run_mode", "always")
        assert process.wait(3 * PATIENCE) == 0
    assert [line for line in printed.text.splitlines() if line not in said()] == []

    paste(export)
    with Path("doses.csv").open(encoding="utf-8-sig", newline="") as file:
        rows = list(csv.DictReader(file))
    assert Counter((row["dose"] == "0", row["version"]) for row in rows) == {
        (False, "1"): 126,
        (True, "2"): 14,
    }
    assert all(row["effect"] and row["computers"] for row in rows)


def times(factor: int) -> Any:
    return lambda x: x * factor


@pytest.fixture(params=["folder", "url"])
def leave(request: Any, project: Project, http: Any, tmp_path: Path, monkeypatch: Any) -> Any:
    """Returns a function that starts a version, and stops it when a number of calls are open."""
    monkeypatch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.1)
    monkeypatch.setattr("pymw.interfaces.boinc.interface._POLL_SECONDS", 0.1)
    monkeypatch.setenv(VARIABLE, project.owner_key())
    home = project.folder if request.param == "folder" else f"{http.base_url}/pymw/"

    def start(factor: int, calls: int, until: Any) -> None:
        with suppress(KeyboardInterrupt), pymw.Master("boinc", home, run=tmp_path / "sweep") as master:
            master.map(times(factor), range(calls), buffersize=calls)
            wait_for(until)
            raise KeyboardInterrupt

    return start


def test_an_earlier_versions_calls_come_last_and_can_be_cancelled_alone(
    leave: Any, project: Project, new_client: Any, tmp_path: Path, caplog: Any
) -> None:
    run = tmp_path / "sweep"
    leave(2, 3, lambda: open_calls(project) == 3)
    earlier = set(open_jobs(project))
    leave(3, 4, lambda: open_calls(project) == 7)
    assert "now with the lowest priority" in caplog.text
    assert f"`pymw cancel {run} --earlier-versions`" in caplog.text
    assert "4 tasks of the run" in caplog.text and "no start waits for the 3 tasks" in caplog.text

    client = new_client()
    for _ in range(4):
        client.ask(1e-3)
    assert client.tasks and earlier.isdisjoint(task.workunit for task in client.tasks.values())

    present = open_jobs(project).keys() - earlier
    assert main(["cancel", str(run), "--earlier-versions"]) == 0
    assert open_jobs(project).keys() == present
    assert len(pymw.load_run(run, all_versions=True)) == 7


def test_a_version_that_comes_back_gets_its_priority_again(leave: Any, project: Project) -> None:
    def urgent() -> int:
        with project._reading() as db:
            return int(
                db.execute("SELECT COUNT(*) FROM workunit WHERE priority = 0 AND error_mask = 0").fetchone()[
                    0
                ]
            )

    leave(2, 3, lambda: urgent() == 3)
    leave(3, 1, lambda: open_calls(project) == 4 and urgent() == 1)
    leave(2, 3, lambda: open_calls(project) == 4 and urgent() == 3)


def test_adopting_collects_and_frees_the_calls_that_a_start_has_repeated(
    leave: Any, project: Project, new_client: Any, tmp_path: Path
) -> None:
    run = tmp_path / "sweep"
    leave(2, 3, lambda: open_calls(project) == 3)
    client = new_client()
    while work_on_all(project, client, tmp_path, 0):
        pass
    leave(3, 5, lambda: open_calls(project) == 5)
    assert main(["adopt", str(run), "<lambda>"]) == 0
    leave(
        3,
        5,
        lambda: (
            open_calls(project) == 2 and sum(task.state == "finished" for task in pymw.load_run(run)) == 3
        ),
    )
    assert [task.value for task in pymw.load_run(run)] == [0, 2, 4, None, None]
