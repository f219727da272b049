"""A file that is being removed never counts as present, and a killed daemon leaves nothing behind."""

from __future__ import annotations

import shutil
import signal

import pytest
from pymw_packager.client_process import dies_with_us

from tests.stock.daemon import Assimilator
from tests.stock.expiring import one_round
from tests.stock.fake_job_file import LATER, PAST, JobFiles
from tests.stock.stock_project import StockProject
from tests.support.require import require
from tests.support.soak import more


def strace(project: StockProject, call: str, inject: str, *more: str) -> list[str]:
    """A command that does something to a program at a system call."""
    require(shutil.which("strace"), "strace (apt-get install strace)")
    trace = project.task_dir.parent / "trace"
    tracing = ["strace", "-qq", "-o", str(trace), "-e", f"trace={call}", "-e", inject, *more]
    return [*tracing, *dies_with_us()]  # not with strace, of itself


@pytest.mark.parametrize("moment", ["delay_enter", "delay_exit"])
def test_a_file_that_is_being_removed_is_reported_as_absent(
    stock_project: StockProject, files: JobFiles, moment: str
) -> None:
    name = files.upload(b"old", PAST)
    # Before the file goes, and after it, but before the database is told.
    slow = strace(stock_project, "unlink", f"inject=unlink:{moment}=2000000", "-P", str(files.path(name)))
    stop = stock_project.home.folder / "stop_daemons"
    with Assimilator(stock_project, prefix=slow) as daemon:
        last = files.md5(name) if moment == "delay_enter" else files.path(name)
        daemon.wait_for(lambda: not last.exists())
        assert files.path(name).exists() == (moment == "delay_enter")
        assert list(files.rows()) == [name]  # the transaction is not over
        assert not files.query(name, LATER)
        assert files.rows() == {}
        assert files.upload(b"old", LATER) == name
        daemon.wait_for_log("Removed 1 input files")
        stop.touch()
        assert daemon.wait() == 0
    assert files.whole(name)


# The notes and files of two go; the database is told, and told that this is all.
STEPS = [("unlink", 1), ("unlink", 2), ("unlink", 3), ("unlink", 4), ("DELETE", 1), ("COMMIT", 1)]


@pytest.mark.parametrize("asked", [False, True])
@pytest.mark.parametrize(("call", "count"), [STEPS[1], STEPS[-1], *more(STEPS[0], *STEPS[2:-1])])
def test_killed_at_a_step(
    stock_project: StockProject, files: JobFiles, call: str, count: int, asked: bool
) -> None:
    names = killed(stock_project, files, call, count)
    there = {name for name in names if files.path(name).exists()}
    stock_project.database.rows("SELECT id FROM job_file FOR UPDATE")  # the database knows of the end
    assert set(files.rows()) == set(names)
    if asked:
        assert {name for name in names if files.query(name, LATER)} == there
        assert set(files.rows()) == there
        for name, data in zip(names, (b"first", b"second"), strict=True):
            if name not in there:
                assert files.upload(data, LATER) == name
        one_round(stock_project)
        assert set(files.rows()) == set(names) <= files.left()
    else:
        one_round(stock_project)
        assert files.whole()


def killed(project: StockProject, files: JobFiles, call: str, count: int) -> list[str]:
    """Kill the daemon at a system call, or when it sends a word; return the names of two expired files."""
    for _ in range(20):
        names = [files.upload(b"first", PAST), files.upload(b"second", PAST)]
        number = count
        if call != "unlink":
            number = sent_before(project, files, call)
            files.upload(b"first", PAST)
            files.upload(b"second", PAST)
        traced = "unlink" if call == "unlink" else "sendto"
        killer = strace(project, traced, f"inject={traced}:signal=KILL:when={number}")
        with Assimilator(project, prefix=killer) as daemon:
            assert daemon.wait() == -signal.SIGKILL
        if call in sent(project)[-1]:
            return names
        # On a busy computer it works in more turns, and sends more than the last time.
        one_round(project)
    raise AssertionError(f"the daemon was never killed at {call}")


def sent(project: StockProject) -> list[str]:
    """Return the daemon's messages and removals from strace's log."""
    lines = (project.task_dir.parent / "trace").read_text().splitlines()
    return [line for line in lines if line.startswith(("sendto", "unlink"))]


def sent_before(project: StockProject, files: JobFiles, word: str) -> int:
    """Run the daemon on the expired files; return the number of its last packet with this text."""
    stop = project.home.folder / "stop_daemons"
    with Assimilator(project, prefix=strace(project, "sendto", "trace=sendto")) as daemon:
        daemon.wait_for(files.whole)
        stop.touch()  # strace passes no signal on
        assert daemon.wait() == 0
    stop.unlink()
    return next(number for number, line in enumerate(sent(project), 1) if word in line)
