"""The scheduler allows for what a real client does: what it remembers, shows, and finds no time for."""

import time

import pytest
from pymw.boinc.protocol.exit_statuses import ABORTED_BY_PROJECT
from pymw.boinc.protocol.jobs import UNKNOWN_FPOPS
from pymw_server.embedded.validation import transitions
from pymw_worker.stay import messages

from tests.embedded.fake_worker import FakeWorker, start_workers


@pytest.fixture(autouse=True)
def patience(monkeypatch):
    """Simulated workers send no beats, and a busy machine may hold a test up."""
    monkeypatch.setattr(messages, "SILENCE", 600.0)


@pytest.mark.parametrize("is_reported", [False, True], ids=["with the abort", "with the report"])
def test_a_job_that_returns_to_a_client_is_a_new_workunit_there(project, new_client, submit, is_reported):
    """The client would keep the one that it has, and with it an invitation that was withdrawn."""
    submit("wu")
    client = new_client()
    (withdrawn,) = start_workers(client)
    with project._writing() as db:
        (result,) = db.execute("SELECT id FROM result").fetchone()
        transitions.take_back(db, result, time.time())
    if is_reported:
        client.fail("wu_0", ABORTED_BY_PROJECT)
    reply = client.ask()
    (task,) = reply.tasks()
    assert reply.names("workunit") == [task.workunit] != ["wu"]
    (secret,) = filter(None, map(messages.secret_in, reply.values("open_name")))
    assert FakeWorker(client, task.name, secret).finish().next == messages.NOTHING
    assert (withdrawn.post(messages.STARTED).status_code, project.counts().succeeded) == (403, 1)


def test_a_new_client_gets_no_queue_of_unknown_jobs_that_its_stays_would_take_back(new_client, submit):
    for number in range(8):
        submit(f"job{number}", rsc_fpops_est=UNKNOWN_FPOPS)
    client = new_client(ncpus=2)
    workers = start_workers(client)
    assert (len(workers), client.ask().tasks()) == (2, [])
    assert [worker.finish().next for worker in workers] == [messages.JOB] * 2
    assert client.ask().names("result_abort") == []


def test_a_client_whose_first_job_has_failed_gets_a_queue(new_client, submit):
    """A job that fails does not stay."""
    for number in range(8):
        submit(f"job{number}", rsc_fpops_est=UNKNOWN_FPOPS)
    client = new_client()
    (task,) = client.ask().tasks()
    client.fail(task.name, 195)
    assert len(client.ask().tasks()) > 1


def test_a_client_that_joins_while_others_stay_gets_no_queue_either(new_client, submit):
    submit("first")
    (staying,) = start_workers(new_client())
    staying.finish()
    for number in range(40):
        submit(f"job{number}")
    client = new_client(ncpus=2)
    workers = start_workers(client)
    assert len(workers) == 2
    client.finish(workers[0].name)  # without a stay, as behind a firewall
    assert len(client.ask().tasks()) > 2, "now it needs a queue"


@pytest.mark.parametrize(("ncpus", "seconds"), [(2, 1e6), (1, 0)], ids=["an idle processor", "no new tasks"])
def test_a_backup_project_gets_turns_while_ours_has_work(new_client, submit, ncpus, seconds):
    submit("long", rsc_fpops_est=1e13)
    client = new_client(ncpus=ncpus)
    client.ask()
    pauses = [client.ask(seconds).value("next_rpc_delay") for _ in range(16)]
    assert (pauses.count("15"), pauses.count("5")) == (2, 14)


def test_a_client_whose_processors_are_all_ours_keeps_asking_often(new_client, submit):
    submit("long", rsc_fpops_est=1e13)
    client = new_client()
    client.ask()
    request = client.request
    client.request = lambda *about: request(*about).replace(b"instances>1<", b"instances>0<")
    assert {client.ask().value("next_rpc_delay") for _ in range(16)} == {"5"}
