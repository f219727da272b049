"""On a stock server, a job that was given back after a kill is tried again, until three kills count."""

import time

import pytest
from pymw.boinc.protocol.statuses import ErrorMask
from pymw_server.stock.assimilator import stated_failures
from pymw_worker.boinc.exit_codes import IN_SHORTAGE, OUT_OF_MEMORY, WITH_ROOM

from tests.stock.stock_project import Attempt, StockProject

pytestmark = pytest.mark.slow

HOST = 7
STATE = """SELECT error_mask, transition_time - UNIX_TIMESTAMP(), max_error_results, max_total_results
FROM workunit WHERE id = %s"""


class Job:
    """A workunit of a project with one computer."""

    def __init__(self, project: StockProject) -> None:
        self._project = project
        self.id = project.insert("workunit", name="job", max_error_results=2, max_total_results=10)
        self.kills = 0
        self.now = int(time.time()) - 100_000
        project.database.change("INSERT INTO host (id, rpc_time) VALUES (%s, UNIX_TIMESTAMP())", (HOST,))

    def kill(self, kind: str) -> bool:
        """Let the computer give it back, and then let its pause pass; return whether it has failed."""
        self.kills += 1
        stderr = f"\npymw killed: {kind}\npymw unloadable: busy\npymw exit status: 206\n".encode()
        columns = self._project.result(self.id, f"job_{self.kills}", Attempt(stderr=stderr, host=HOST))
        self.last = self._project.insert("result", userid=3, received_time=self.now, **columns)
        stated_failures.undo(self._project.database, self.id, self.last)
        ((mask, pause, most_errors, most_results),) = self._project.database.rows(STATE, (self.id,))
        self.now += max(0, pause) + 2
        assert self.kills <= most_errors and self.kills < most_results  # or BOINC would fail it
        return bool(mask == ErrorMask.TOO_MANY_ERRORS)

    def finish_another(self) -> None:
        self._project.insert(
            "result", name=f"other_{self.now}", hostid=HOST, outcome=1, received_time=self.now
        )


def test_the_third_kill_with_room_fails_it(stock_project: StockProject) -> None:
    job = Job(stock_project)
    assert not job.kill(WITH_ROOM) and not job.kill(WITH_ROOM)
    # As the scheduler asks if a computer or an account may have only one result of a workunit.
    assert not stock_project.database.rows("SELECT 1 FROM result WHERE hostid = 7 OR userid = 3")
    assert job.kill(WITH_ROOM)
    assert stock_project.database.rows("SELECT DISTINCT exit_status FROM result") == [(OUT_OF_MEMORY,)]


def test_it_does_not_fail_before_another_active_computer_has_had_it(stock_project: StockProject) -> None:
    job = Job(stock_project)
    stock_project.insert("host", rpc_time=int(time.time()))
    assert not any(job.kill(WITH_ROOM) for _ in range(4))


@pytest.mark.parametrize("has_others", [False, True])
def test_a_shortage_fails_it_only_after_hours_in_which_other_calls_have_ended(
    stock_project, has_others
) -> None:
    job = Job(stock_project)
    began = job.now
    while job.now < began + 8 * 3600 and not job.kill(IN_SHORTAGE):
        if has_others:
            job.finish_another()
    assert job.now > began + 3 * 3600 and job.kills < 16
    assert (job.now < began + 5 * 3600) == has_others
