"""A run keeps the output files of its tasks, and counts a task as finished only while they exist."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

import pymw
import pytest
from pymw.results import call_record
from pymw.results.call_record import CallLog, CallRecord
from pymw.runs import record
from pymw.tasks import ending

pytestmark = pytest.mark.slow

SOON = 60.0


def leave(seed: int) -> int:
    Path("deep").mkdir()
    Path("deep/out.txt").write_text(str(seed))
    return os.getpid()


def files(run: Path, **options: Any) -> list[tuple[int, Path]]:
    """The process that has run each task, and its file."""
    with pymw.Master("generic", run=run, outputs="deep", **options) as master:
        futures = [master.submit(leave, seed) for seed in range(2)]
        found = [(future.result(SOON), future.files["deep/out.txt"]) for future in futures]
        assert [path.read_text() for _, path in found] == ["0", "1"]
        return found


@pytest.mark.usual
def test_a_restarted_program_finds_the_files_also_when_the_run_was_moved(tmp_path: Path) -> None:
    first = files(tmp_path / "run")
    assert [path.relative_to(tmp_path).as_posix() for _, path in first] == [
        "run/files/leave-1/deep/out.txt",
        "run/files/leave-2/deep/out.txt",
    ]
    assert files(tmp_path / "run") == first
    (tmp_path / "run").rename(tmp_path / "moved")
    second = files(tmp_path / "moved")
    assert [process for process, _ in second] == [process for process, _ in first]
    assert sorted(path.name for path in (tmp_path / "moved/files").iterdir()) == ["leave-1", "leave-2"]


def test_a_run_can_be_read_without_its_program(tmp_path: Path) -> None:
    kept = files(tmp_path / "run")
    assert [task.files for task in pymw.load_run(tmp_path / "run")] == [
        {"deep/out.txt": path} for _, path in kept
    ]


def test_a_volunteer_s_log_cannot_name_the_scientist_s_files(tmp_path: Path) -> None:
    facts = {"output-files": "passwd", "output-folder": "/etc", "python": "3.11"}
    end = call_record.ending_of(CallRecord(ending.VALUE, log=CallLog(facts)), {})
    record.note_files(end, tmp_path)
    assert end.facts == {"python": "3.11"}
    assert record.find_files(end, tmp_path) and end.files is None


def test_a_task_whose_files_are_gone_runs_again(tmp_path: Path) -> None:
    first = files(tmp_path / "run", files_to=tmp_path / "mine")
    assert first[1][1] == tmp_path / "mine/run/leave-2/deep/out.txt"
    first[0][1].unlink()
    second = files(tmp_path / "run", files_to=tmp_path / "mine")
    assert second[0] != first[0] and second[1] == first[1]


def test_a_program_without_a_run_replaces_no_files(tmp_path: Path) -> None:
    found = []
    for _ in range(2):
        with pymw.Master("multicore", outputs="**", files_to=tmp_path / "all") as master:
            future = master.submit(leave, 1)
            future.result(SOON)
            found.append(future.files["deep/out.txt"])
    assert [path.parts[-3] for path in found] == ["leave-1", "leave-2"]
    assert all(path.read_text() == "1" for path in found)
    assert sorted(path.name for path in (tmp_path / "all").iterdir()) == ["leave-1", "leave-2"]
