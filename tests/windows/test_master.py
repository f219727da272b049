"""The master on Windows, as the wheel brings it."""

from __future__ import annotations

import json
import shutil
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from pathlib import Path

import httpx
import pytest
from pymw_packager.client_process import free_port

from tests.bench.chroot import Chroot
from tests.remote.volunteers import volunteers
from tests.windows import programs
from tests.windows.scientist import Scientist, scientist

LINUX = "x86_64-pc-linux-gnu"


@pytest.fixture(scope="module")
def computer(chroot: Chroot, wheel: Path) -> Iterator[Scientist]:
    with scientist(chroot, wheel) as made:
        shutil.copy(programs.__file__, made.folder)
        yield made


def test_programs_use_all_cores_and_commands_show_their_runs(computer: Scientist) -> None:
    said = ascii("größer λ")
    expected = [f"{name} 3 {said}" for name in ("multicore", "generic", "executor")]
    assert computer.run("python", "programs.py", "interfaces").splitlines() == expected
    ended = computer.run("python", "programs.py", "endings").splitlines()
    assert ended == ["3000000 499500", "WorkerDied", "TimeLimitExceeded"]
    assert "прогон" in computer.run("pymw", "runs")
    computer.run("pymw", "export", "прогон", "--output", "λ.jsonl")
    assert json.loads((computer.folder / "λ.jsonl").read_text(encoding="utf-8"))["value"] == 3


def test_an_executor_shares_objects_and_ends_the_programs_of_its_tasks(computer: Scientist) -> None:
    assert computer.run("python", "programs.py", "executor").splitlines() == ["4950 WorkerDied", "True"]


def test_a_project_on_windows_has_its_tasks_done_by_volunteers(computer: Scientist, tmp_path: Path) -> None:
    url = f"http://127.0.0.1:{free_port()}/pymw/"
    project = computer.folder / "Проект"
    assert project.name in computer.run("pymw", "project", "create", project.name, "--unsigned", "--url", url)
    output = ["--output", f"{project.name}\\apps"]
    computer.run("pymw-package", "--platform", LINUX, "--interpreter", "none", *output)
    key = (project / "keys" / "owner_key").read_text("ascii").strip()
    with ThreadPoolExecutor() as threads:
        serving = threads.submit(computer.run, "python", "programs.py", "boinc", project.name, url)
        with httpx.Client(trust_env=False) as http:
            wait_for(lambda: answers(http, url), serving)
        with volunteers(url, key, 1, tmp_path):
            wait_for((computer.folder / "done").exists, serving)
        (computer.folder / "gone").touch()
        assert serving.result().splitlines()[-2:] == ["[0, 2, 4]"] * 2


def wait_for(condition: Callable[[], bool], program: Future[str]) -> None:
    """Wait until it holds, as long as the program runs, which has a time limit."""
    while not condition():
        assert not program.done(), program.result()
        time.sleep(0.1)


def answers(http: httpx.Client, url: str) -> bool:
    """Whether a server is there."""
    try:
        return http.get(url).is_success
    except httpx.TransportError:
        return False
