"""A stock server finishes a run whose program is away, and `pymw status` sees how far it is."""

import time
from contextlib import closing

import pymw
import pytest
from pymw.cli import main as commands
from pymw.runs import at_project
from pymw_server.stock.database import Database

from tests.master.interfaces.tasks import same
from tests.stock.served_project import served
from tests.support.waiting import wait_for

__all__ = ["served"]

pytestmark = pytest.mark.slow

CALLS = 8


def test_the_next_start_has_all_values(served, tmp_path, caplog, monkeypatch):
    monkeypatch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.1)
    monkeypatch.setattr("pymw.interfaces.packing.advance._WITHOUT_VALUE", 0.1)
    # Only the first call gets its job before the others are handed over.
    monkeypatch.setattr("pymw.interfaces.packing.calls_per_job._UNTAKEN", 0)
    monkeypatch.setattr("pymw.interfaces.packing.calls_per_job._FOR_OTHERS", 1)
    served.active, run = 0, tmp_path / "sweep"
    master = pymw.Master("boinc", project=served.home.folder, run=run)
    try:
        master.map(same, range(CALLS))
        wait_for(lambda: "you may now stop this program" in caplog.text, "the promise", 120)
    finally:
        master.detach()
    assert at_project.ask(run, 0.0).waiting == CALLS
    served.active = 2
    wait_for(lambda: at_project.ask(run, 0.0).done == CALLS, "the night's work", 240)
    assert at_project.ask(run, 0.0).unexamined == CALLS
    served.active = 0
    with pymw.Master("boinc", project=served.home.folder, run=run) as master:
        assert list(master.map(same, range(CALLS), timeout=120)) == list(range(CALLS))


def test_status_advises_a_start_for_the_last_calls_and_that_ends_the_run(
    served, tmp_path, monkeypatch, capsys
):
    monkeypatch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.1)
    monkeypatch.setattr("pymw.interfaces.boinc.copies._SLACK", 0.0)
    with closing(Database(served.home.database)) as database:
        database.change(
            "REPLACE INTO host (id, rpc_time) VALUES (1, UNIX_TIMESTAMP()), (2, UNIX_TIMESTAMP())"
        )
    served.active, run = 1, tmp_path / "sweep"
    master = pymw.Master("boinc", project=served.home.folder, run=run)
    try:
        assert list(master.map(same, ["first"], timeout=120)) == ["first"]
        served.suspended = {1}  # as if it were switched off with its next job
        master.map(same, ["last"])
        wait_for(lambda: "computer 1 has it" in master.why(), "the last call", 60, master.why)
    finally:
        master.detach()
    assert commands.main(["status", str(run)]) == 0
    status = capsys.readouterr().out
    assert "Start the program" in status and "About" not in status
    served.active = 2
    with pymw.Master("boinc", project=served.home.folder, run=run) as master:
        assert list(master.map(same, ["first", "last"], timeout=120)) == ["first", "last"]


def test_status_gives_no_time_that_the_project_cannot_keep(served, tmp_path, monkeypatch, capsys):
    def set_silence(seconds):
        with closing(Database(served.home.database)) as database:
            database.change("REPLACE INTO host (id, rpc_time) VALUES (1, UNIX_TIMESTAMP() - %s)", (seconds,))

    monkeypatch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.1)
    monkeypatch.setattr(at_project, "_SECONDS_EACH", "SELECT 60")  # the fake computers report no run times
    set_silence(0)
    served.active, served.suspended, run = 1, {1}, tmp_path / "sweep"
    master = pymw.Master("boinc", project=served.home.folder, run=run)
    try:
        master.submit(same, "taken")
        wait_for(lambda: at_project.ask(run, 0.0).running, "the computer to take a call", 60)
        served.active = 0
        master.submit(same, "waiting")
        wait_for(lambda: at_project.ask(run, 0.0).waiting, "a call that waits", 60)
    finally:
        master.detach()
    assert commands.main(["status", str(run)]) == 0
    assert "stop changing, start the program" in capsys.readouterr().out
    just_left = time.time() + 3600  # however slow this test is
    assert at_project.ask(run, just_left).seconds_left
    assert not at_project.ask(run, time.time() - 3600).seconds_left, "all should have ended by now"
    set_silence(7200)
    assert not at_project.ask(run, just_left).seconds_left, "the project knows that nobody asks for work"
