"""A real client that its volunteer suspends does not hold up a program."""

import time
from pathlib import Path

import pymw
import pytest
from pymw.boinc.protocol.statuses import Outcome

from tests.embedded import books
from tests.embedded.control import executing
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

SECONDS = 240  # on a busy machine


def square_elsewhere(number, folder):
    """Return a square, but never on the client that has this folder."""
    while folder in str(Path.cwd()):
        time.sleep(0.1)
    return number * number


def test_a_suspended_client_loses_its_tasks_and_gets_no_new_ones(lab):
    suspended = lab.add_client()
    with lab.explaining(), pymw.Master("boinc", project=lab.project.folder) as master:
        futures = [master.submit(square_elsewhere, number, "client0") for number in range(3)]
        wait_for(lambda: executing(suspended), "a task to run", SECONDS)
        assert suspended.answer("--set_run_mode", "never") is not None
        wait_for(lambda: "computer 1 is suspended" in master.why(), "the reason", SECONDS, master.why)
        futures.append(master.submit(square_elsewhere, 3, "client0"))
        wait_for(lambda: "every computer is suspended" in futures[-1].state, "the last reason", SECONDS)
        lab.add_client()
        assert [future.result(SECONDS) for future in futures] == [0, 1, 4, 9]
        wait_for(lambda: "name:" not in suspended.tasks(), "its tasks to be aborted", SECONDS)
        lines = [line for line in books.lines(lab.project) if line.host == 1]
        assert {line.outcome for line in lines} == {Outcome.DIDNT_NEED}
        assert not any(line.workunit.endswith("_4") for line in lines)
        assert [host.errors for host in lab.project.hosts()] == [0, 0]
