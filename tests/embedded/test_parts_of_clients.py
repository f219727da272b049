"""On real clients, a finished call reaches its program while its job runs, and outlives its computer."""

import itertools
import os
import shutil
import signal
import time
from contextlib import suppress

import pymw
import pytest
from pymw.boinc.remote.account_key import VARIABLE
from pymw.runs import at_project

from tests.embedded.conftest import Lab
from tests.embedded.control import task_processes
from tests.support.waiting import wait_for
from tests.worker.job import processes_in

pytestmark = pytest.mark.slow

SECONDS = 220.0  # for a step, on a busy machine


def short_then_long(number):
    time.sleep(0.05 if number < 100 else 600)
    return number


def instant_then_slow(number):
    """Only the first computer is slow, so that it cannot finish, and the test need not wait for the next."""
    is_first = "client0" in os.environ["PYMW_SLOT"]
    if number >= 40 and is_first:
        time.sleep(3)
    if number in range(500, 1000, 50) and not is_first:
        raise ValueError(number)
    return number * number, is_first


def total(lab: Lab, column: str, condition: str = "canonical IS NULL AND error_mask = 0") -> int:
    with lab.project._reading() as db:
        return int(db.execute(f"SELECT total({column}) FROM workunit WHERE {condition}").fetchone()[0])


def test_a_loop_gets_its_short_calls_although_every_job_has_a_long_one(lab: Lab, monkeypatch) -> None:
    client = lab.add_client(4)
    wait_for(lab.project.processors, "the computer", SECONDS, lab.tell)
    monkeypatch.setenv(VARIABLE, lab.project.owner_key())
    with lab.explaining(), pymw.Master("boinc", lab.project.settings.url, portable=True) as master:
        values = master.map(short_then_long, range(200), timeout=SECONDS)
        assert list(itertools.islice(values, 50)) == list(range(50))
        del values
    wait_for(lambda: not task_processes(client), "the long calls to be stopped", SECONDS, lab.tell)


def test_a_run_keeps_the_calls_of_a_computer_that_is_killed_while_its_program_is_away(lab: Lab, caplog):
    def opened() -> pymw.Master:
        return pymw.Master("boinc", lab.project.folder, run=lab.folder / "sweep", portable=True)

    def delivered() -> int:
        return total(lab, "delivered", "TRUE")

    first = lab.add_client(2)
    with pytest.raises(KeyboardInterrupt), opened() as master:
        master.map(instant_then_slow, range(1000))
        wait_for(lambda: "you may now stop" in caplog.text and delivered(), "the promise", SECONDS, lab.tell)
        raise KeyboardInterrupt
    lab.server.kill()
    before = delivered()
    lab.server.start()
    wait_for(lambda: delivered() >= before + 2, "calls without the program", SECONDS, lab.tell)
    first.kill()
    for pid in processes_in(first.folder):
        with suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    wait_for(lambda: not processes_in(first.folder), "the computer to be gone")
    shutil.rmtree(first.folder / "slots")
    finished = total(lab, "delivered") + total(lab, "calls", "canonical IS NOT NULL")
    with lab.project._reading() as db:
        assert db.execute("SELECT min(credit) FROM result WHERE delivered_work NOT NULL").fetchone()[0] > 0

    second = lab.add_client(2)
    wait_for(lambda: not total(lab, "calls"), "all jobs to end", SECONDS, lab.tell)
    second.stop()
    status = at_project.ask(lab.folder / "sweep", 0.0)
    with opened() as master:
        values = list(master.map(instant_then_slow, range(1000), timeout=SECONDS, errors="return"))
    raised = [number for number, value in enumerate(values) if isinstance(value, ValueError)]
    assert raised and (status.raised, status.unexamined) == (len(raised), 0)
    values = [value for number, value in enumerate(values) if number not in raised]
    assert [square for square, _ in values] == [each * each for each in range(1000) if each not in raised]
    assert sum(is_first for _, is_first in values) >= finished
