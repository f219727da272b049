"""The command `pymw`, as its users type it."""

from __future__ import annotations

import contextlib
import json
import os
import re
import sqlite3
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from pymw import Master
from pymw.boinc.protocol.waiting_reasons import Reason
from pymw.runs import live_account, promise, run_folder, run_status
from pymw.tasks.dependence import Dependence

from tests.master.inline import Inline
from tests.master.runs.command import pymw
from tests.master.runs.threads import Threads
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


def simulate(x: int) -> int:
    if x % 10 == 3:
        raise ValueError(f"no value of [{x}]")
    return x * x


@pytest.fixture
def runs(tmp_path: Path) -> Path:
    """A folder with a run of 20 tasks, two of which have failed."""
    with Master(Threads(), run=tmp_path / "sweep-7") as master:
        for future in [master.submit(simulate, x) for x in range(20)]:
            future.exception()
    return tmp_path


def test_help_has_examples() -> None:
    done = pymw("--help")
    assert done.returncode == 0
    for words in ("pymw runs", "pymw status sweep-7", "--output results.jsonl", "exit status", "PYMW_RUNS"):
        assert words in done.stdout
    assert "base64" in pymw("export", "--help").stdout


@pytest.mark.usual
def test_runs_shows_a_line_for_each(runs: Path) -> None:
    with Master(Threads(), run=runs / "other") as master:
        master.submit(simulate, 1).result()
        done = pymw("runs", cwd=runs)
    assert done.returncode == 0
    assert re.search(r"other +1 +1 +0 +0 +0 .* ago +works on it", done.stdout)
    assert re.search(r"sweep-7 +20 +18 +2 +0 +0 .* ago +–", done.stdout)


def test_the_other_commands_find_a_run_by_the_name_that_was_printed(runs: Path) -> None:
    with Master(Threads(), run=runs / "elsewhere" / "sweep-7") as master:
        master.submit(simulate, 1).result()
    listed = pymw("runs", "--folder", "elsewhere", cwd=runs).stdout.splitlines()[1].split()[0]
    assert ": 1 task: " in pymw("status", listed, cwd=runs).stdout
    farewell = promise.farewell(run_folder.find("./sweep-7"), 1, Dependence())
    assert run_folder.find(re.search("`pymw cancel (.*)`", farewell)[1]) == Path("sweep-7")


def test_runs_as_json(runs: Path) -> None:
    (found,) = json.loads(pymw("runs", "--json", "--folder", runs).stdout)
    assert found["name"] == "sweep-7"
    assert (found["tasks"], found["finished"], found["failed"], found["waiting"]) == (20, 18, 2, 0)
    assert found["in_use"] is False


def test_runs_continues_after_a_damaged_one(runs: Path) -> None:
    (runs / "bad").mkdir()
    (runs / "bad" / "run.sqlite").write_text("damaged")
    done = pymw("runs", cwd=runs)
    assert done.returncode == 2
    assert "sweep-7" in done.stdout
    assert re.fullmatch(r"pymw: the run \S+bad is damaged: [^\n]+\n", done.stderr)


@pytest.mark.usual
def test_status_shows_counts_failures_functions_and_workers(runs: Path) -> None:
    done = pymw("status", "sweep-7", cwd=runs)
    assert done.returncode == 1
    assert "20 tasks: 18 finished, 2 failed, 0 running, 0 waiting" in done.stdout
    assert "No program works on it" in done.stdout
    assert re.search(r"Results per minute: [\d,.]+ overall", done.stdout)
    assert re.search(r"^simulate +18 +2 +0 ", done.stdout, re.MULTILINE)
    assert re.search(r"^worker \[\d\] +\d+ +\d ", done.stdout, re.MULTILINE)
    assert re.search(r"2 failed: ValueError, such as task 4:\n  no value of \[3\]", done.stdout)


def test_values_that_are_collected_at_once_show_no_high_speed(runs: Path) -> None:
    with contextlib.closing(sqlite3.connect(runs / "sweep-7" / "run.sqlite")) as run, run:
        run.execute("UPDATE tasks SET submitted = 1000, finished = 1540 - number / 1000.0")
    facts = json.loads(pymw("status", "sweep-7", "--json", cwd=runs).stdout)
    assert facts["per_minute"] == pytest.approx(18 / 9, rel=0.01)


def test_status_escapes_terminal_controls(runs: Path) -> None:
    escapes = "\x1b[2J\x9b6n\x07\r\n20 finished"
    with contextlib.closing(sqlite3.connect(runs / "sweep-7" / "run.sqlite")) as run, run:
        run.execute("UPDATE tasks SET worker = ?", (escapes,))
        run.execute("UPDATE endings SET kind = ?, message = ?", (escapes, escapes))
    done = pymw("status", "sweep-7", cwd=runs)
    assert done.returncode == 1
    assert done.stdout.replace("\n", "").isprintable()
    assert done.stdout.count(r"\x1b[2J\x9b6n\x07 20 finished") == 3
    assert json.loads(pymw("status", "sweep-7", "--json", cwd=runs).stdout)["workers"][0]["worker"] == escapes


def test_status_shows_a_computer_once(runs: Path) -> None:
    with contextlib.closing(sqlite3.connect(runs / "sweep-7" / "run.sqlite")) as run, run:
        run.execute("UPDATE tasks SET worker = iif(number % 2, 'computer 7', '7')")
    (worker,) = json.loads(pymw("status", "sweep-7", "--json", cwd=runs).stdout)["workers"]
    assert (worker["worker"], worker["finished"], worker["failed"]) == ("computer 7", 18, 2)


def test_status_of_a_run_that_is_worked_on(runs: Path) -> None:
    with Master(Threads(), run=runs / "sweep-7") as master:
        master.submit(simulate, 100).result()
        facts: Any = json.loads(pymw("status", "sweep-7", "--json", cwd=runs).stdout)
        shown = pymw("status", "sweep-7", cwd=runs).stdout
    assert facts["in_use"] is True
    assert facts["owner"]["pid"] == os.getpid()
    assert facts["per_minute_lately"] > 0
    assert facts["finished"] == 19
    assert f"Process {os.getpid()} on " in shown


def test_export_writes_lines_or_a_file(runs: Path) -> None:
    printed = pymw("export", "sweep-7", cwd=runs)
    assert printed.returncode == 0
    assert [json.loads(line).get("value") for line in printed.stdout.splitlines()][:5] == [0, 1, 4, None, 16]
    written = pymw("export", "sweep-7", "--output", runs / "all.jsonl", cwd=runs)
    assert (written.returncode, written.stdout, written.stderr) == (0, "", "")
    assert (runs / "all.jsonl").read_text() == printed.stdout
    failed = pymw("export", runs / "sweep-7", "--failed").stdout.splitlines()
    assert [json.loads(line)["args"] for line in failed] == [[3], [13]]


def test_an_export_that_fails_leaves_the_old_file_alone(runs: Path) -> None:
    (runs / "all.jsonl").write_text("old")
    database = runs / "sweep-7" / "run.sqlite"
    database.write_bytes(database.read_bytes()[:4096] + b"\xff" * 30_000)
    done = pymw("export", "sweep-7", "--output", runs / "all.jsonl", cwd=runs)
    assert done.returncode == 2
    assert re.fullmatch(r"pymw: the run \S+sweep-7 is damaged [^\n]+\n", done.stderr)
    assert (runs / "all.jsonl").read_text() == "old"
    assert sorted(path.name for path in runs.iterdir()) == ["all.jsonl", "sweep-7"]


def test_export_into_a_pipe_that_closes_is_quiet(runs: Path) -> None:
    with Master(Threads(), run=runs / "large") as master:
        list(master.map(str, range(3000)))
    command = [sys.executable, "-m", "pymw.cli.main", "export", str(runs / "large")]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        assert process.stdout is not None and process.stderr is not None
        assert json.loads(process.stdout.readline())["task"] == 1
        process.stdout.close()
        assert process.stderr.read() == b""
    assert process.returncode == 0


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (["status", "nothing"], "nothing: change to the directory in which its program ran"),
        (["cancel", "nothing"], "cannot find a run in"),
        (["log", "sweep-7", "99"], "99"),
        (["export", ".."], "a run cannot be named '..'"),
        (["runs", "--folder", "nowhere"], "nowhere does not exist: no run was created here, so change to"),
        (["export", "sweep-7", "--output", "nowhere/all.jsonl"], "No such file or directory"),
        (["frobnicate"], "invalid choice: 'frobnicate'"),
        ([], "the following arguments are required: COMMAND"),
    ],
)
def test_errors_are_reported_in_one_sentence(runs: Path, arguments: list[str], words: str) -> None:
    done = pymw(*arguments, cwd=runs)
    assert done.returncode == 2
    assert done.stdout == ""
    assert words in done.stderr
    assert re.fullmatch(r"pymw: [^\n]+\.\n", done.stderr)


@pytest.mark.parametrize("arguments", [["cancel", "lab"], ["cancel", "./lab"], ["status", "lab"]])
def test_a_project_in_the_place_of_a_run_leads_to_its_commands(arguments: list[str], tmp_path: Path) -> None:
    (tmp_path / "lab").mkdir()
    (tmp_path / "lab/pymw_project.toml").touch()
    done = pymw(*arguments, cwd=tmp_path)
    assert done.returncode == 2
    assert "lab is a project, not a run: `pymw project status lab`" in done.stderr
    assert "`pymw project cancel --help`" in done.stderr


def test_status_gives_the_program_s_account_of_its_tasks(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    class Distant(Inline):
        """Accepts every task, and has started only the first."""

        def start(self, tasks: list[Any]) -> None:
            super().start(tasks[: 1 - len(self.held)])

        def reasons(self, tasks: Any) -> Any:
            return {task: Reason("queued", "queued on computer 3") for task in tasks if not task.running()}

    monkeypatch.setattr(live_account, "_PERIOD", 0.01)
    with Master(Distant(hold=True), run=tmp_path / "run") as master:
        try:
            for number in range(4):
                master.submit(pow, 2, number)
            wait_for(
                lambda: run_status.summary(tmp_path / "run")["waits"] == ["3 tasks: queued on computer 3"]
            )
            wait_for(lambda: run_status.summary(tmp_path / "run")["running"] == 1)
            shown = pymw("status", tmp_path / "run", cwd=tmp_path).stdout
        finally:
            master.cancel()
    assert "1 running, 3 waiting\nwaiting, 3 tasks: queued on computer 3\n" in shown
    assert not (tmp_path / "run" / "account.json").exists()


def test_status_gives_no_reason_for_waiting_when_all_tasks_have_ended(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    outdated = live_account.LiveAccount(0, ["1 task: queued on computer 3"])
    monkeypatch.setattr(live_account, "read", lambda folder, pid: outdated)
    with Master(Inline(), run=tmp_path / "run") as master:
        master.submit(pow, 2, 3).result()
        wait_for(lambda: run_status.summary(tmp_path / "run")["finished"] == 1)
        assert run_status.summary(tmp_path / "run")["waits"] == []
