"""A run on a real BOINC server, whose program leaves and comes back, by its folder and by its URL."""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

import pymw
import pytest
from pymw.cli import main as commands
from pymw.runs import at_project

from tests.stock.real_conformance import SOON, needs_server
from tests.stock.real_neighbour import LONG, opened
from tests.stock.real_server import RealServer

pytestmark = [*needs_server, pytest.mark.timeout(3 * LONG)]

PROMISE = "you may now stop this program"
_UNFINISHED = (
    "SELECT id FROM workunit WHERE LOCATE('pymw', name) = 1 AND canonical_resultid = 0 AND error_mask = 0"
)
_JOBS = "SELECT COUNT(*) FROM workunit"


@pytest.fixture
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealServer]:
    with opened(tmp_path_factory) as made:
        made.install("--quorum", 1, *made.options)
        made.start_clients(1)
        yield made


@pytest.fixture(params=["folder", "url"])
def address(request: pytest.FixtureRequest, server: RealServer) -> Path | str:
    return server.home.folder if request.param == "folder" else server.home.master_url


def square(number: int, seconds: float = 0.5) -> int:
    time.sleep(seconds)
    return number * number


def write(number: int) -> int:
    if number == 1:
        raise ValueError("no sample")
    Path("out.txt").write_text(str(number), encoding="utf-8")
    return number


def status(run: Path, capsys: pytest.CaptureFixture[str]) -> str:
    capsys.readouterr()
    assert commands.main(["status", str(run)]) == 0
    return capsys.readouterr().out


def test_the_project_finishes_the_promised_calls(server, address, tmp_path, caplog, capsys) -> None:
    run, calls = tmp_path / "sweep", 16
    master = pymw.Master("boinc", project=address, run=run)
    try:
        master.map(square, range(calls))
        server.wait_for(lambda: PROMISE in caplog.text, LONG, "the promise")
    finally:
        master.detach()
    server.wait_for(lambda: not server.database.rows(_UNFINISHED), LONG, "the night's work")
    server.wait_for(lambda: f"{calls} of {calls} calls are done" in status(run, capsys), SOON, "the status")
    jobs = server.database.rows(_JOBS)
    with server.only_for(None), pymw.Master("boinc", project=address, run=run) as master:
        assert list(master.map(square, range(calls), timeout=SOON)) == [n * n for n in range(calls)]
    assert server.database.rows(_JOBS) == jobs


def test_collect_saves_values_errors_and_files_without_the_program(
    server, address, tmp_path, caplog, capsys, monkeypatch
) -> None:
    monkeypatch.chdir(tmp_path)
    run, calls = tmp_path / "sweep", 6
    with server.only_for(None):
        master = pymw.Master("boinc", project=address, run=run)
        try:
            for number in range(2):
                master.options(outputs=["*.txt"]).submit(write, number)
            master.map(square, range(calls), chunksize=3)
            server.wait_for(lambda: len(server.database.rows(_UNFINISHED)) == 4, LONG, "the jobs")
            server.wait_for(lambda: PROMISE in caplog.text, LONG, "the promise")
        finally:
            master.detach()
        assert commands.main(["collect", str(run)]) == 0
        assert "0 tasks collected" in capsys.readouterr().out
    server.wait_for(lambda: at_project.ask(run, 0.0).done == 4, LONG, "the night's work")
    for summary in ("4 tasks collected: 3 finished, 1 failed.", "0 tasks collected: 0 finished, 0 failed."):
        assert commands.main(["collect", str(run)]) == 0
        assert capsys.readouterr().out.strip() == summary
    written, failed, *_ = pymw.load_run(run)
    assert written.files["out.txt"].read_text(encoding="utf-8") == "0"
    assert "no sample" in failed.traceback

    jobs = server.database.rows(_JOBS)
    with server.only_for(None), pymw.Master("boinc", project=address, run=run) as master:
        futures = [master.options(outputs=["*.txt"]).submit(write, number) for number in range(2)]
        squares = master.map(square, range(calls), chunksize=3, timeout=SOON)
        assert list(squares) == [n * n for n in range(calls)]
        assert futures[0].result(SOON) == 0 and type(futures[1].exception(SOON)) is ValueError
        assert futures[0].files["out.txt"].read_text(encoding="utf-8") == "0"
    assert server.database.rows(_JOBS) == jobs


def test_new_options_replace_the_jobs_that_fit_no_computer(server, address, tmp_path, capsys) -> None:
    run = tmp_path / "sweep"
    master = pymw.Master("boinc", project=address, run=run, memory=10**12)
    try:
        master.map(square, range(4), chunksize=1)
        server.wait_for(lambda: "of memory, and no computer" in master.why(), LONG, "the reason")
    finally:
        master.detach()
    assert "of memory, and no computer" in status(run, capsys)
    with pymw.Master("boinc", project=address, run=run, memory=10**8) as master:
        assert list(master.map(square, range(4), chunksize=1, timeout=2 * SOON)) == [0, 1, 4, 9]


def test_status_gives_no_time_that_the_project_cannot_keep(server, address, tmp_path) -> None:
    """The only computer is switched off with a call, and others wait: one for it, and one for more memory."""
    run = tmp_path / "sweep"
    master = pymw.Master("boinc", project=address, run=run)
    try:
        assert master.submit(square, 1, 1).result(SOON) == 1
        master.submit(square, 2, 600)
        server.wait_for(lambda: at_project.ask(run, 0.0).running, SOON, "the computer to take a call")
        server.switch_off(server.clients[0])
        master.submit(square, 3, 600)
        server.wait_for(lambda: at_project.ask(run, 0.0).waiting, SOON, "a call that waits")
        assert "start the program" in at_project.ask(run, 0.0).caveat
        just_left = time.time() + 3600  # however slow this test is
        assert at_project.ask(run, just_left).seconds_left
        assert not at_project.ask(run, time.time() - 3600).seconds_left, "all should have ended by now"
        master.options(memory=10**12).submit(square, 4)
        server.wait_for(lambda: "of memory" in str(at_project.ask(run, 0.0).waits), SOON, "the reason")
        assert not at_project.ask(run, just_left).seconds_left
    finally:
        master.shutdown(cancel_futures=True)


def test_status_advises_a_start_for_calls_on_a_computer_that_is_off(
    server, address, tmp_path, capsys
) -> None:
    run = tmp_path / "sweep"
    master = pymw.Master("boinc", project=address, run=run)
    try:
        assert list(master.map(square, [1], [8], timeout=SOON)) == [1]
        master.map(square, [2], [8])
        server.wait_for(lambda: at_project.ask(run, 0.0).running, SOON, "the computer to take the last call")
        server.switch_off(server.clients[0])
    finally:
        master.detach()
    text = status(run, capsys)
    assert "Start the program" in text and "About" not in text, text
    server.start_clients(1)
    with pymw.Master("boinc", project=address, run=run) as master:
        assert list(master.map(square, [1, 2], [8, 8], timeout=LONG)) == [1, 4]
