"""On a stock server, a job that was given back after a kill is tried again, until three kills count."""

import time

import pytest
from pymw.boinc.protocol.statuses import ErrorMask
from pymw_server.stock.assimilator import stated_failures
from pymw_server.stock.jobs_table import waiting_reasons_of
from pymw_worker.boinc.exit_codes import IN_SHORTAGE, OUT_OF_MEMORY, WITH_ROOM
from pymw_worker.layers.listing import file_name

from tests.stock.stock_project import Attempt, StockProject

pytestmark = pytest.mark.slow

HOST = 7
STATE = """SELECT error_mask, transition_time - UNIX_TIMESTAMP(), max_error_results, max_total_results
FROM workunit WHERE id = %s"""


class Job:
    """A workunit of a project with one computer."""

    def __init__(self, project: StockProject, name: str = "study_1") -> None:
        self._project, self._name = project, name
        self.id = project.insert(
            "workunit", name=name, appid=project.app, max_error_results=2, max_total_results=10
        )
        self.kills = 0
        self.now = int(time.time()) - 100_000
        project.database.change("REPLACE INTO host (id, rpc_time) VALUES (%s, UNIX_TIMESTAMP())", (HOST,))

    def kill(self, kind: str, host: int = HOST) -> bool:
        """Let the computer give it back, and then let its pause pass; return whether it has failed."""
        return self.give_back(f"pymw killed: {kind}\npymw unloadable: busy", host)

    def give_back(self, lines: str, host: int = HOST) -> bool:
        self.kills += 1
        stderr = f"\n{lines}\npymw exit status: 206\n".encode()
        columns = self._project.result(
            self.id, f"{self._name}_{self.kills}", Attempt(stderr=stderr, host=host)
        )
        self.last = self._project.insert("result", userid=3, received_time=self.now, **columns)
        stated_failures.undo(self._project.database, self.id, self.last)
        ((mask, pause, most_errors, most_results),) = self._project.database.rows(STATE, (self.id,))
        self.now += max(0, pause) + 2
        assert self.kills <= most_errors and self.kills < most_results  # or BOINC would fail it
        return bool(mask == ErrorMask.TOO_MANY_ERRORS)

    def finish_another(self, program: str = "other") -> None:
        self._project.insert(
            "result", name=f"{program}_{self.now}_0", hostid=HOST, outcome=1, received_time=self.now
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


@pytest.mark.parametrize(("finished", "has_failed"), [("study", True), ("other", False)])
def test_kills_count_on_a_computer_that_has_finished_jobs_of_the_program(stock_project, finished, has_failed):
    job = Job(stock_project)
    stock_project.insert("host", rpc_time=int(time.time()) - 8 * 3600)
    job.finish_another(finished)
    assert [job.kill(WITH_ROOM) for _ in range(3)] == [False, False, has_failed]


@pytest.mark.parametrize(
    ("hosts", "other_calls", "began", "has_failed"),
    [
        ([7, 8, 9], 0, 0, True),
        ([7, 7, 7], 0, 0, True),
        ([7, 8, 9], 0, -3600, False),
        ([7, 7, 7], 2, 0, False),
    ],
    ids=["all kill it", "the only one does", "it was active then", "one kills all calls"],
)
def test_a_computer_that_had_left_before_the_program_began_is_awaited_only_beside_a_faulty_one(
    stock_project, hosts, other_calls, began, has_failed
):
    job = Job(stock_project)
    stock_project.database.change("INSERT INTO host (id, rpc_time) VALUES (100, UNIX_TIMESTAMP() - 3700)")
    for number in range(other_calls):
        Job(stock_project, f"study_other{number}").kill(WITH_ROOM)
    stock_project.database.change("UPDATE workunit SET create_time = UNIX_TIMESTAMP() + %s", (began,))
    stock_project.database.change("UPDATE host SET rpc_time = 0 WHERE id = %s", (HOST,))
    assert [job.kill(WITH_ROOM, host) for host in hosts] == [False, False, has_failed]


def test_it_does_not_wait_for_a_computer_that_is_too_small(stock_project: StockProject) -> None:
    job = Job(stock_project)
    stock_project.database.change("UPDATE workunit SET rsc_memory_bound = 2e9")
    stock_project.insert("host", rpc_time=int(time.time()), m_nbytes=1e9)
    assert [job.kill(WITH_ROOM) for _ in range(3)] == [False, False, True]


def test_it_waits_only_a_day_for_an_active_computer_that_takes_none_of_our_jobs(stock_project) -> None:
    job = Job(stock_project)
    stock_project.insert("host", rpc_time=int(time.time()))
    began = job.now
    while not job.kill(WITH_ROOM):
        assert job.now < began + 26 * 3600
    assert job.now > began + 24 * 3600


def test_the_third_kill_does_not_fail_a_job_that_another_computer_is_running(stock_project) -> None:
    job = Job(stock_project)
    job.finish_another("study")
    stock_project.insert("result", name="replica", workunitid=job.id, hostid=8, server_state=4)
    assert not any(job.kill(WITH_ROOM) for _ in range(3))


def test_a_computer_that_keeps_a_job_from_others_has_no_quota_until_one_of_them_fails_too(stock_project):
    job, database = Job(stock_project), stock_project.database
    other = stock_project.insert("host", rpc_time=int(time.time()))
    for host in (HOST, other):
        insert = (
            "INSERT INTO host_app_version (host_id, app_version_id, max_jobs_per_day) VALUES (%s, %s, 500)"
        )
        database.change(insert, (host, stock_project.app_version))
    database.change(insert, (HOST, stock_project.app_version + 1))  # of another application
    quotas = f"SELECT max_jobs_per_day FROM host_app_version WHERE host_id = {HOST} ORDER BY app_version_id"
    began = job.now
    while database.rows(quotas) == [(500,), (500,)]:
        assert not job.kill(WITH_ROOM) and job.now < began + 3 * 3600
    assert job.now > began + 3600 and database.rows(quotas) == [(1,), (500,)]
    assert job.kill(WITH_ROOM, other) and database.rows(quotas) == [(500,), (500,)]


def test_the_only_computer_that_takes_our_jobs_keeps_its_quota(stock_project):
    job, database = Job(stock_project), stock_project.database
    of_other_application = stock_project.insert("host", rpc_time=int(time.time()))
    insert = "INSERT INTO host_app_version (host_id, app_version_id, max_jobs_per_day) VALUES (%s, %s, 500)"
    database.change(insert, (HOST, stock_project.app_version))
    database.change(insert, (of_other_application, stock_project.app_version + 1))
    began = job.now
    while job.now < began + 3 * 3600:
        assert not job.kill(WITH_ROOM)
    assert database.rows("SELECT DISTINCT max_jobs_per_day FROM host_app_version") == [(500,)]


def test_the_program_names_a_computer_that_kills_several_calls(stock_project: StockProject) -> None:
    stock_project.insert("host", rpc_time=int(time.time()))
    texts = []
    for number in range(3):
        Job(stock_project, f"study_{number}").kill(WITH_ROOM)
        reasons = waiting_reasons_of(stock_project.database.rows, ["study_0"], ["windows_intelx86"], {})
        texts.append(reasons["study_0"].text)
    assert [f"computer {HOST} has killed several calls" in text for text in texts] == [False, False, True]


def test_the_program_names_the_silent_computer_for_which_a_job_waits(stock_project: StockProject) -> None:
    silent = stock_project.insert("host", rpc_time=int(time.time()) - 8 * 3600)
    Job(stock_project).kill(WITH_ROOM)
    reason = waiting_reasons_of(stock_project.database.rows, ["study_1"], ["windows_intelx86"], {})["study_1"]
    assert reason.is_fixable and f" for computer {silent}, which has not asked for 8 hours" in reason.text


@pytest.mark.parametrize(
    ("module", "of_version", "of_job", "fails"),
    [
        ("scipy", "python.tar.gz", "pymw_code", True),
        ("scipy", "worker.zip", file_name("5e" * 32), True),
        ("_ctypes", "worker.zip", file_name("5e" * 32), False),
        ("scipy", "worker.zip", "pymw_layer_list", False),
    ],
)
def test_a_package_that_was_not_sent_waits_for_no_silent_computer(
    stock_project, module, of_version, of_job, fails
):
    job, database = Job(stock_project), stock_project.database
    stock_project.insert("host", rpc_time=int(time.time()) - 8 * 3600)
    database.change("UPDATE app_version SET xml_doc = %s", (f"<file_name>{of_version}</file_name>",))
    database.change("UPDATE workunit SET xml_doc = %s", (f"<open_name>{of_job}</open_name>",))
    assert job.give_back(f"No module named '{module}'\npymw unloadable: module") == fails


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
