"""A client gets work for the processors that it uses, whatever its preferences suggest."""

import pytest
from pymw_server.embedded.scheduling import processors
from pymw_server.embedded.stays import client_queue
from pymw_worker.stay import messages
from pymw_worker.stay.messages import NOTHING, STARTED

from tests.embedded.fake_worker import start_workers

pytestmark = pytest.mark.slow

# A quarter while the computer is in use, and all while it is not.
PREFERENCES = (
    "<working_global_preferences><max_ncpus_pct>25.000000</max_ncpus_pct>"
    "<niu_max_ncpus_pct>100.000000</niu_max_ncpus_pct></working_global_preferences>"
)


@pytest.fixture(autouse=True)
def patience(monkeypatch):
    """Simulated workers send no beats, and a busy machine may hold a test up."""
    monkeypatch.setattr(messages, "SILENCE", 600.0)
    monkeypatch.setattr(client_queue, "SETTLING", 600.0)
    monkeypatch.setattr(processors, "START_SECONDS", 600.0)


def asking_for(client, monkeypatch, instances, extra=""):
    """Let a client's requests name as many idle processors as a function returns."""
    usual = type(client).request

    def request(seconds=1e6, _=""):
        text = usual(client, seconds, extra).decode("latin-1")
        named = f"<cpu_req_instances>{instances()}<"
        return text.replace(f"<cpu_req_instances>{client.ncpus}<", named).encode("latin-1")

    monkeypatch.setattr(client, "request", request)


def test_a_computer_gets_work_for_more_processors_when_its_user_leaves(
    project, new_client, submit, monkeypatch
):
    client, usable = new_client(ncpus=8), [2]
    asking_for(client, monkeypatch, lambda: max(0, usable[0] - len(client.tasks)), PREFERENCES)
    submit("first")
    (worker,) = start_workers(client)
    assert worker.finish().next == NOTHING
    for number in range(20):
        submit(f"job{number}")
    assert [len(start_workers(client)), len(start_workers(client)), project.processors()] == [1, 0, 2]
    usable[0] = 8
    assert [len(start_workers(client)), len(start_workers(client)), project.processors()] == [6, 0, 8]
    usable[0] = 2
    for name in list(client.tasks)[2:]:
        client.finish(name)
    assert [len(start_workers(client)), project.processors()] == [0, 2]


def test_under_max_concurrent_no_job_waits_behind_the_stays(project, new_client, submit, monkeypatch):
    client = new_client(ncpus=8)
    asking_for(client, monkeypatch, lambda: 0)
    for number in range(8):
        submit(f"job{number}")
    first, second, *queued = start_workers(client)
    for worker in (first, second):
        worker.ask(STARTED)
    client.ask()
    assert project.processors() == 8  # the others may be about to start
    monkeypatch.setattr(processors, "START_SECONDS", 0.0)
    client.ask()
    assert project.processors() == 2
    assert first.finish().job is not None and second.finish().job is not None
    assert set(client.ask().names("result_abort")) == {worker.name for worker in queued}
    assert (client.ask().tasks(), project.processors()) == ([], 2)


def test_jobs_that_wait_for_other_projects_show_no_limit(project, new_client, submit, monkeypatch):
    monkeypatch.setattr(processors, "START_SECONDS", 0.0)
    client = new_client(ncpus=4)
    asking_for(client, monkeypatch, lambda: 0, "<rrs_fraction>0.5</rrs_fraction>")
    for number in range(4):
        submit(f"job{number}")
    start_workers(client)[0].ask(STARTED)
    client.ask()
    assert project.processors() == 4
