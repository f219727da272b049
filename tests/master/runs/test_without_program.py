"""Using a run without its program: pymw.load_run, `pymw log`, `retry` and `cancel`."""

from __future__ import annotations

import contextlib
import dataclasses
import sqlite3
from pathlib import Path

import pymw
import pytest
from pymw.runs import again, store
from pymw_server.embedded.project import Project

from tests.master.inline import Inline
from tests.master.runs.command import pymw as command

pytestmark = pytest.mark.slow


@dataclasses.dataclass
class Point:
    x: int


def work(x: int, mark: str = "", *, label: str = "") -> object:
    print("working on", x)
    if x == 3 and not Path(mark).exists():
        raise ValueError("there is no \x1b[2J three")
    return Point(x) if x == 4 else x * x


@pytest.fixture
def kept(run: Path) -> Path:
    """A run of five tasks, the fourth of which fails until a file `mark` exists beside the run."""
    with pymw.Master("generic", 2, run=run) as master:
        for task in [master.submit(work, x, str(run.with_name("mark")), label="new") for x in range(5)]:
            task.exception()
    return run


def test_a_loaded_run_gives_arguments_values_output_and_logs(kept: Path) -> None:
    tasks = pymw.load_run(kept)
    assert [task.state for task in tasks] == ["finished"] * 3 + ["failed", "finished"]
    assert [task.value for task in tasks] == [0, 1, 4, None, Point(4)]
    assert tasks[2].args == (2, str(kept.with_name("mark"))) and tasks[2].kwargs == {"label": "new"}
    assert tasks[1].stdout == "working on 1\n"
    assert float(tasks[1].log["elapsed"]) >= 0 and tasks[1].log["python"]
    assert isinstance(tasks[3].exception, ValueError) and "in work" in tasks[3].traceback
    assert tasks.task(5) is tasks[4] and len(tasks) == 5
    with pytest.raises(pymw.RunError, match="has no task 6"):
        tasks.task(6)


def test_a_loaded_run_is_a_table(kept: Path) -> None:
    pytest.importorskip("pandas")
    table = pymw.load_run(kept).to_pandas()
    assert list(table["arg1"]) == [0, 1, 2, 3, 4] and set(table["label"]) == {"new"}
    assert list(table["value"])[:3] == [0, 1, 4]
    assert table.loc[4, "state"] == "failed" and table.loc[4, "error"].startswith("ValueError: there is no")


def test_a_long_table_has_what_each_task_has(run: Path) -> None:
    pytest.importorskip("pandas")
    with pymw.Master(Inline(), run=run) as master:
        list(master.map(divmod, range(450), [0, 1, 2] * 150, errors="return"))
    with contextlib.closing(sqlite3.connect(run / "run.sqlite")) as database, database:
        database.execute("DELETE FROM endings WHERE task = 300")
        database.execute(f"UPDATE tasks SET state = {store.WAITING}, finished = NULL WHERE number = 300")
    tasks = pymw.load_run(run)
    table = tasks.to_pandas()
    assert len(table) == 450 and list(table.index[table["finished"].isna()]) == [300]
    for task, row in zip(tasks, table.itertuples(), strict=True):
        assert (row.Index, row.arg1, row.arg2, row.value) == (task.number, *task.args, task.value)
        assert isinstance(row.error, str) == (task.exception is not None)
        assert task.finished is None or abs(row.finished.timestamp() - task.finished) < 1e-3


def test_nothing_that_a_run_holds_is_run_unless_it_is_trusted(run: Path) -> None:
    with pymw.Master(1, run=run) as master:
        master.submit(complex, 1).result()
    planted = b"cpathlib\nPath.touch\n(cpathlib\nPath\n(V" + str(run / "ran").encode() + b"\ntRtR."
    with contextlib.closing(sqlite3.connect(run / "run.sqlite")) as database, database:
        database.execute("UPDATE endings SET data = ?", (planted,))
        database.execute("UPDATE tasks SET arguments = ?", (planted,))
    (task,) = pymw.load_run(run)
    assert isinstance(task.exception, pymw.UntrustedResult) and task.value is None and task.args == ()
    assert not (run / "ran").exists()


def test_log_shows_what_a_task_has_printed(kept: Path) -> None:
    done = command("log", kept, 4)
    assert (done.returncode, done.stdout) == (1, "working on 3\n")
    assert "task 4: work(3, " in done.stderr and "label='new'): failed after " in done.stderr
    assert f" s (worker: {pymw.load_run(kept).task(4).worker})" in done.stderr
    assert r"ValueError: there is no \x1b[2J three" in done.stderr
    assert command("log", kept, 9).stderr.endswith("has no task 9.\n")


def test_failed_tasks_are_done_again_without_their_program(kept: Path) -> None:
    done = command("retry", kept, "--failed")
    assert (done.returncode, done.stdout) == (1, "1 task run again: 0 finished, 1 failed.\n")
    kept.with_name("mark").touch()
    done = command("retry", kept, "--failed", "-i", "multicore", "-n", 1)
    assert (done.returncode, done.stdout) == (0, "1 task run again: 1 finished, 0 failed.\n"), done.stderr
    with pymw.Master("generic", run=kept) as master:
        repeated = [master.submit(work, x, str(kept.with_name("mark")), label="new") for x in range(5)]
        assert [task.result() for task in repeated] == [0, 1, 4, 9, Point(4)]
    with contextlib.closing(store.open_to_read(kept)) as database:
        assert database.execute("SELECT SUM(attempts) FROM tasks").fetchone() == (7,)


def note_and_fail(mark: str) -> None:
    Path("out.txt").write_text("here", encoding="utf-8")
    if not Path(mark).exists():
        raise ValueError


def test_the_values_of_a_task_with_several_calls_can_be_loaded(run: Path) -> None:
    with pymw.Master("multicore", 1, run=run) as master:
        assert list(master.map(list, ["ab", "c"], chunksize=2)) == [["a", "b"], ["c"]]
    (task,) = pymw.load_run(run)
    assert task.value[0] == [["a", "b"], ["c"]]


def test_a_task_that_is_done_again_has_its_output_files(run: Path) -> None:
    mark = run.with_name("mark")
    for _ in range(2):
        with pymw.Master("generic", run=run, outputs=["*.txt"], timeout=50) as master:
            task = master.submit(note_and_fail, str(mark))
            assert (task.exception() is None) == mark.exists()
        if not mark.exists():
            mark.touch()
            assert command("retry", run, "--failed").returncode == 0
    assert task.files["out.txt"].read_text(encoding="utf-8") == "here"
    assert pymw.load_run(run)[0].attempts == 2


def test_retry_of_a_run_without_code_says_so(kept: Path) -> None:
    with contextlib.closing(sqlite3.connect(kept / "run.sqlite")) as database, database:
        database.execute("DROP TABLE code")
        database.execute("DELETE FROM settings WHERE name = 'interface'")
    assert "does not record where its tasks run" in command("retry", kept, "--failed").stderr
    done = command("retry", kept, "--failed", "-i", "generic")
    assert done.returncode == 2 and "does not have the code of work: start its program again" in done.stderr


def test_files_of_a_task_that_a_killed_program_did_not_save_are_removed(run: Path) -> None:
    with pymw.Master("multicore", 1, run=run, outputs=["*.txt"]) as master:
        task = master.submit(note_and_fail, str(run))
    with contextlib.closing(sqlite3.connect(run / "run.sqlite")) as database, database:
        database.execute("DELETE FROM endings")
        database.execute("UPDATE tasks SET state = ?, finished = NULL", (store.HANDED,))
    assert task.files["out.txt"].exists()
    with pymw.Master("multicore", 1, run=run, outputs=["*.txt"]) as master:
        assert master.submit(work, 2).result() == 4
    assert not task.files["out.txt"].parent.exists()


def test_retry_asks_for_the_quorum_that_the_program_has_set(run: Path) -> None:
    lab = run.with_name("lab")
    Project.create(lab, name="Lab", url="http://127.0.0.1:8080/pymw/", unsigned=True).close()
    first, close = pymw.BOINCInterface(lab), pymw.Close(rel=1e-6)
    first.set_boinc_args(agreement=close)
    with pymw.Master(first, run=run) as master:
        first.set_boinc_args(min_quorum=2, deadline=5000)
        master.submit(pow, 2, 3).cancel()
    with contextlib.closing(again.interface_of(run, {})) as second:
        assert (second._jobs.demand, second._jobs.agreement) == (first._jobs.demand, close)
        assert second._jobs.demand.min_quorum == 2
