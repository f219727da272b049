"""No result is lost when scientists change runs between or during their programs."""

from __future__ import annotations

import contextlib
import hashlib
import logging
import os
import shutil
import sqlite3
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

import pymw
import pytest
from pymw.errors import RunError
from pymw.programs.changes import fingerprint
from pymw.runs import run_folder, store

from tests.master.runs import work
from tests.master.runs.board import Board, do, square
from tests.master.runs.conftest import MakeMaster
from tests.master.runs.jobs import jobs
from tests.master.runs.threads import Threads

pytestmark = pytest.mark.slow


def write(text: str) -> str:
    Path("out.txt").write_text(text, encoding="utf-8")
    return text


def files_of(run: Path, files_to: Path, *texts: str, is_stopped: bool = False) -> list[Path]:
    """Let tasks write these texts; return the paths of their files."""
    master = pymw.Master("multicore", 1, run=run, files_to=files_to, outputs=["out.txt"])
    with contextlib.suppress(KeyboardInterrupt), master:
        tasks = [master.submit(write, text) for text in texts]
        if is_stopped:
            raise KeyboardInterrupt
        assert [task.result() for task in tasks] == list(texts)
        return [task.files["out.txt"] for task in tasks]
    return []


def test_runs_of_the_same_name_have_separate_output_folders(tmp_path: Path) -> None:
    years = [tmp_path / year / "sweep" for year in ("2024", "2025")]
    (first,), (second,) = (files_of(run, tmp_path / "out", run.parent.name) for run in years)
    assert (first.read_text("utf-8"), second.read_text("utf-8")) == ("2024", "2025")
    assert files_of(years[0], tmp_path / "out", "2024") == [first]


def test_a_copy_of_a_run_does_not_replace_its_files_but_a_moved_run_finds_them(tmp_path: Path) -> None:
    run, out = tmp_path / "sweep", tmp_path / "out"
    (first,) = files_of(run, out, "a")
    shutil.copytree(run, tmp_path / "copy")
    (again, other) = files_of(tmp_path / "copy", out, "a", "b")
    (also_first, mine) = files_of(run, out, "a", "c")
    assert again == also_first == first
    assert (other.read_text("utf-8"), mine.read_text("utf-8")) == ("b", "c")
    run.rename(tmp_path / "moved")
    assert files_of(tmp_path / "moved", out, "a", "c") == [first, mine]


def test_finished_tasks_are_found_after_a_start_without_the_disk_of_their_files(tmp_path: Path) -> None:
    disk = tmp_path / "disk"
    run, texts = tmp_path / "sweep", ("a", "b")
    found = files_of(run, disk / "out", *texts)
    times = [path.stat().st_mtime_ns for path in found]
    disk.rename(tmp_path / "away")
    files_of(run, disk / "out", *texts, is_stopped=True)
    shutil.rmtree(disk, ignore_errors=True)
    (tmp_path / "away").rename(disk)
    assert files_of(run, disk / "out", *texts) == found
    assert [path.stat().st_mtime_ns for path in found] == times


LOOK = "import sqlite3, sys; sqlite3.connect(sys.argv[1]).execute('SELECT COUNT(*) FROM tasks').fetchone()"
SECOND = "import pathlib, pymw, sys; pymw.Master(run=pathlib.Path(sys.argv[1]))"


def load(run: Path) -> None:
    assert len(pymw.load_run(run)) == 4


def copy(run: Path) -> None:
    shutil.copytree(run, run.with_name("copy"))


@pytest.mark.skipif(os.name == "nt", reason="there nothing drops a lock")
@pytest.mark.parametrize("look", [load, copy])
def test_a_program_may_read_and_copy_its_run_while_others_look_at_it(
    tmp_path: Path, look: Callable[[Path], None]
) -> None:
    """Closing a file of a database drops the locks that SQLite has on it in the same process."""
    run = tmp_path / "sweep"
    program = os.fork()
    if program == 0:
        try:
            use(run, look)
        finally:
            os._exit(1)
    assert os.waitstatus_to_exitcode(os.waitpid(program, 0)[1]) == 0
    assert [task.value for task in pymw.load_run(run)] == [x * x for x in range(8)]


def use(run: Path, look: Callable[[Path], None]) -> None:
    """Finish tasks before and after a look, and end as if this process were killed."""
    master = pymw.Master(Threads(), run=run)
    assert [master.submit(work.square, x).result() for x in range(4)] == [0, 1, 4, 9]
    look(run)
    subprocess.run([sys.executable, "-c", LOOK, run / run_folder.DATABASE], check=True)
    second = [sys.executable, "-c", SECOND, run]
    assert b"is in use by process" in subprocess.run(second, check=False, capture_output=True).stderr
    assert [master.submit(work.square, x).result() for x in range(4, 8)] == [16, 25, 36, 49]
    os._exit(0)


class Watched(Board):
    """A board that notes which work it was told to stop."""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self.stopped: list[object] = []

    def cancel(self, task: object) -> None:
        self.stopped.append(task)


@pytest.fixture
def board(tmp_path: Path) -> Path:
    folder = tmp_path / "board"
    folder.mkdir()
    return folder


def finish(run: Path, board: Path) -> list[int]:
    with pymw.Master(Board(board), run=run) as master:
        tasks = [master.submit(square, x) for x in range(3)]
        for job in jobs(board, 3):
            do(job)
        return [task.result(30) for task in tasks]


def test_work_outlives_a_start_with_another_interface(tmp_path: Path, board: Path) -> None:
    run = tmp_path / "sweep"
    with contextlib.suppress(KeyboardInterrupt), pymw.Master(Board(board), run=run) as master:
        for x in range(3):
            master.submit(square, x)
        first = jobs(board, 3)
        raise KeyboardInterrupt
    with contextlib.suppress(KeyboardInterrupt), pymw.Master(Threads(), run=run) as master:
        master.submit(work.hold)
        for x in range(3):
            master.submit(square, x)
        work.holding.set()
        raise KeyboardInterrupt
    assert finish(run, board) == [0, 1, 4]
    assert jobs(board, 3) == first


def test_a_full_disk_leaves_work_that_outlives_the_program(small_disk: Path, board: Path) -> None:
    ballast, interface = small_disk / "ballast", Watched(board)
    with pymw.Master(interface, run=small_disk / "sweep") as master:
        tasks = [master.submit(square, x) for x in range(3)]
        first = jobs(board, 3)
        with contextlib.suppress(OSError), ballast.open("wb", buffering=0) as file:
            while True:
                file.write(bytes(4096))
        with pytest.raises(RunError, match="the disk is full"):
            master.submit(square, bytes(10_000)).result(30)
        with pytest.raises(RunError, match="the disk is full"):
            master.submit(square, 3)
        assert isinstance(tasks[0].exception(30), RunError)
    assert interface.stopped == []
    ballast.unlink()
    assert finish(small_disk / "sweep", board) == [0, 1, 4]
    assert first <= jobs(board, 3)


def version(factor: int) -> object:
    """Return a function as if its text had been edited."""
    names: dict[str, object] = {}
    body = f"    if x == 3 and {factor} == 1:\n        raise ValueError(x)\n    return {factor} * x\n"
    exec(f"def simulate(x):\n{body}", names)
    return names["simulate"]


def test_a_run_shows_the_version_of_a_function_that_was_called_last(master: MakeMaster, run: Path) -> None:
    for factor in (1, 2, 1):
        with master("multicore", max_workers=1) as opened:
            for task in [opened.submit(version(factor), x) for x in range(4)]:  # type: ignore[arg-type]
                task.exception()
        values = [factor * x if (factor, x) != (1, 3) else None for x in range(4)]
        assert [task.value for task in pymw.load_run(run)] == values
    loaded = pymw.load_run(run, all_versions=True)
    assert [(task.version, task.value) for task in loaded][3:6] == [(1, None), (2, 0), (2, 2)]


def test_results_stay_when_python_is_updated(
    master: MakeMaster, run: Path, caplog: pytest.LogCaptureFixture
) -> None:
    with master() as opened:
        assert opened.submit(work.square, 5).result() == 25
    with contextlib.closing(sqlite3.connect(run / run_folder.DATABASE)) as connection:
        # Another Python makes other code of the same text, so that the function has another key.
        other = b"of another Python"
        connection.execute("UPDATE functions SET key = ?", (other,))
        connection.execute("UPDATE sources SET python = '3.1'")
        connection.execute("UPDATE tasks SET key = ?", (key_of(other, 5),))
        connection.commit()
    interface = Threads()
    with caplog.at_level(logging.WARNING), master(interface) as opened:
        assert opened.submit(work.square, 5).result() == 25
    assert interface.runs == 0
    assert caplog.messages == ["using results from Python 3.1: start a new run to compute them again"]


def key_of(function: bytes, *args: object) -> bytes:
    """The key of the first task of a function with these arguments."""
    call = hashlib.sha256(function + fingerprint.of_call(args, {})).digest()[:16]
    return hashlib.sha256(call + bytes(8)).digest()[:16]


def test_an_earlier_run_has_one_version_of_each_function(master: MakeMaster, run: Path) -> None:
    with master() as opened:
        opened.submit(work.square, 5).result()
    with contextlib.closing(sqlite3.connect(run / run_folder.DATABASE)) as connection:
        connection.execute("DROP TABLE uses")
    assert [task.value for task in pymw.load_run(run)] == [25]
    with contextlib.closing(store.open_to_read(run)) as kept:
        assert kept.execute("SELECT COUNT(*) FROM newest").fetchone() == (1,)
