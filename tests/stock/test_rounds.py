"""Rounds that are cut short: large files, a stop, a database that fails in the middle."""

from __future__ import annotations

import io
from collections.abc import Callable
from pathlib import Path

import pytest
from pymw.errors import ProjectError
from pymw_server.stock.assimilator import handover
from pymw_server.stock.assimilator.conventions import Log, Stop
from pymw_server.stock.assimilator.daemon import Daemon
from pymw_server.stock.assimilator.finished_workunits import FinishedWorkunits

from tests.stock.stock_project import Attempt, StockProject

BATCH = "pymw_0123456789ab"
JOBS = [f"{BATCH}_{number}" for number in range(20)]
VALUE = Attempt(files={"pymw_result": b"value", "pymw_log": b"log"})


class StopsAfter(Stop):
    """Requests a stop after this many checks."""

    def __init__(self, times: int) -> None:
        super().__init__(Path("missing"))
        self._left = times

    def requested(self, seconds: float = 0) -> bool:
        self._left -= 1
        return self._left < 0


class Calls(StopsAfter):
    """Runs an action after this many checks, and never requests a stop."""

    def __init__(self, times: int, something: Callable[[], object]) -> None:
        super().__init__(times)
        self._something = something

    def requested(self, seconds: float = 0) -> bool:
        self._left -= 1
        if self._left == 0:
            self._something()
        return False


def one_pass(project: StockProject, stop: Stop) -> tuple[bool, str]:
    """One pass; returns whether nothing was left, and the log."""
    log = io.StringIO()
    return Daemon(project.home, project.tasks, Log(log), stop, "pymw").one_pass(), log.getvalue()


def test_a_long_round_delivers_its_finished_part(
    stock_project: StockProject, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(handover, "_LONGEST", 0.0)
    batch = stock_project.tasks.create(BATCH)
    stock_project.finished(dict.fromkeys(JOBS, VALUE))
    everything, log = one_pass(stock_project, StopsAfter(1000))
    assert everything
    assert log.count("Assimilated 1 workunit.") == len(JOBS)
    assert [each.name for each in batch.poll()] == JOBS
    assert set(stock_project.states().values()) == {2}


def test_a_stop_ends_a_round_after_the_current_workunit(stock_project: StockProject) -> None:
    batch = stock_project.tasks.create(BATCH)
    stock_project.finished(dict.fromkeys(JOBS, VALUE))
    _, log = one_pass(stock_project, StopsAfter(6))
    assert "Assimilated 5 workunits." in log  # one look is before the round
    assert [each.name for each in batch.poll()] == JOBS[:5]
    assert [stock_project.states()[name] for name in JOBS] == [2] * 5 + [1] * 15
    assert not (batch.folder / f"{JOBS[5]}.result").exists()


def test_a_stop_does_not_wait_for_a_large_file(stock_project: StockProject) -> None:
    batch = stock_project.tasks.create(BATCH)
    large = Attempt(files={"pymw_result": bytes(3 << 20), "pymw_log": b"log"})
    stock_project.finished({JOBS[0]: large})

    class StopsWhileItCopies(Stop):
        def requested(self, seconds: float = 0) -> bool:
            self.reason = self.reason or "".join(path.name for path in batch.folder.glob(".*"))
            return bool(self.reason)

    assert "CRITICAL" not in one_pass(stock_project, StopsWhileItCopies(Path("missing")))[1]
    assert stock_project.states() == {JOBS[0]: 1} and not list(batch.folder.glob("*.result"))
    assert one_pass(stock_project, StopsAfter(1000))[0]
    (ended,) = batch.poll()
    assert ended.result is not None and ended.result.read_bytes() == bytes(3 << 20)


def test_a_task_dir_that_vanishes_during_a_round_loses_nothing(stock_project: StockProject) -> None:
    batch = stock_project.tasks.create(BATCH)
    stock_project.finished(dict.fromkeys(JOBS, VALUE))
    folder, away = stock_project.task_dir, stock_project.task_dir.with_name("away")

    def unmount() -> None:
        folder.rename(away)
        folder.mkdir()

    with pytest.raises(ProjectError, match="or its file system is not mounted"):
        one_pass(stock_project, Calls(6, unmount))
    assert set(stock_project.states().values()) == {1}
    folder.rmdir()
    away.rename(folder)
    assert one_pass(stock_project, StopsAfter(1000))[0]
    assert [each.name for each in batch.poll()] == JOBS
    assert set(stock_project.states().values()) == {2}


def test_a_batch_that_its_program_removes_in_the_middle_of_a_round_is_done(
    stock_project: StockProject,
) -> None:
    stock_project.tasks.create(BATCH)
    stock_project.finished(dict.fromkeys(JOBS, VALUE))
    _, log = one_pass(stock_project, Calls(6, lambda: stock_project.tasks.remove(BATCH, print)))
    everything, more = one_pass(stock_project, StopsAfter(1000))
    assert everything
    assert "CRITICAL" not in log + more
    assert set(stock_project.states().values()) == {2}


def test_an_unreadable_batch_is_left_for_later(stock_project: StockProject) -> None:
    (stock_project.task_dir / BATCH).symlink_to(BATCH)
    stock_project.finished(dict.fromkeys([*JOBS, "other_1"], VALUE))
    everything, log = one_pass(stock_project, StopsAfter(1000))
    assert not everything
    assert f"{BATCH} cannot be read: Too many levels of symbolic links; trying again" in log
    assert {name for name, state in stock_project.states().items() if state == 2} == {"other_1"}


def test_a_database_that_fails_after_the_journal_makes_no_second_line(
    stock_project: StockProject, monkeypatch: pytest.MonkeyPatch
) -> None:
    batch = stock_project.tasks.create(BATCH)
    stock_project.finished(dict.fromkeys(JOBS, VALUE))
    mark_done, fail = FinishedWorkunits.mark_done, [True]

    def fails_once(self: FinishedWorkunits, ids: list[int]) -> None:
        if fail:
            fail.pop()
            raise ProjectError("the database failed: Deadlock found")
        mark_done(self, ids)

    monkeypatch.setattr(FinishedWorkunits, "mark_done", fails_once)
    log = io.StringIO()
    stop = StopsAfter(5 + 2 * len(JOBS))
    Daemon(stock_project.home, stock_project.tasks, Log(log), stop, "pymw").run(0)
    assert log.getvalue().count("Deadlock found; waiting until this changes") == 1
    assert "The work: all right again" in log.getvalue()
    assert len((batch.folder / "ended.jsonl").read_bytes().splitlines()) == len(JOBS)
    assert set(stock_project.states().values()) == {2}
