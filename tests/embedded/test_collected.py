"""A project deletes the files of jobs that their program has collected, but none that it still needs."""

from contextlib import closing

import pytest
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.boinc.protocol.statuses import Outcome
from pymw_server.embedded.backend import EmbeddedBackend
from pymw_server.embedded.layout import Layout, held
from pymw_server.embedded.records import collected
from pymw_server.embedded.rpc import batches
from pymw_server.embedded.validation import transitions
from pymw_server.embedded.web import listings
from pymw_worker import names

from tests.embedded.fake_worker import start_workers
from tests.embedded.situations import change


def uploads(project):
    return sorted(path.read_bytes() for path in project.folder.glob("upload/*/*"))


def finish(client, value, **fields):
    (name,) = client.tasks
    client.finish(name, value, **fields)
    client.ask(0)


def test_the_result_and_the_own_inputs_go_but_the_log_and_shared_files_stay(project, new_client):
    kinds = ("bundle", "arguments", "data", "parcel")
    bundle, arguments, blob, parcel = (project.stage(b"content", kind) for kind in kinds)
    shared = (Input(bundle, names.BUNDLE, sticky=True), Input(parcel, "pymw_data_0"))
    inputs = (*shared, Input(arguments, names.ARGUMENTS), Input(blob, "pymw_data_1"))
    project.submit([Workunit(name="job", inputs=inputs)])
    client = new_client()
    client.ask()
    assert project.release_collected(["job", "forgotten"]) == ["forgotten"]
    finish(client, b"value")
    project.submit([Workunit(name="of_another_program", inputs=shared)])
    with held(Layout(project.folder).backup_lock, "it is taken"):
        assert project.release_collected(["job"]) == []
    assert uploads(project) == [b"log", b"value"]
    assert project.release_collected(["job"]) == ["job"]
    assert uploads(project) == [b"log"]
    left = [
        name for name in (bundle, arguments, blob, parcel) if Layout(project.folder).download(name).exists()
    ]
    assert left == [bundle, blob, parcel]
    with closing(EmbeddedBackend(project.folder)) as backend:
        assert backend.finished_jobs(["job"])[0].is_removed


def test_results_stay_while_another_computer_s_may_be_compared_with_them(project, new_client, submit):
    submit("job", target_nresults=3, min_quorum=2)
    clients = [new_client() for _ in range(3)]
    for client in clients:
        client.ask()
    for client in clients[:2]:
        finish(client, b"value")
    assert project.finished(["job"]) and project.release_collected(["job"]) == []
    finish(clients[2], b"value")
    assert project.release_collected(["job"]) == ["job"]
    assert uploads(project) == [b"log"] * 3
    assert all(host.credit > 0 for host in project.hosts())


def test_results_stay_while_a_computer_is_overdue(project, new_client, submit):
    submit("job", min_quorum=2, target_nresults=2)
    overdue, *others = (new_client() for _ in range(3))
    overdue.ask()
    with project._writing() as db:
        db.execute("UPDATE result SET deadline = 0 WHERE name = 'job_0'")
        db.execute("DELETE FROM stay")  # an invitation to stay would keep the results, too
        result = db.execute("SELECT id, workunit FROM result WHERE name = 'job_0'").fetchone()
        transitions.give_up(db, result, Outcome.NO_REPLY, 1.0)
    for client in others:
        client.ask()
        finish(client, b"value")
    assert project.release_collected(["job"]) == ["job"]
    assert uploads(project).count(b"value") == 2


def test_a_carrier_s_result_stays_until_its_client_has_no_reason_to_upload_it(project, new_client, submit):
    submit("job")
    (worker,) = start_workers(new_client())
    worker.finish()
    assert project.finished(["job"]) and project.release_collected(["job"]) == []
    finish(worker.client, b"value")
    assert project.release_collected(["job"]) == ["job"]


def test_a_stopped_computer_may_report_after_the_release(project, new_client, submit):
    submit("batch_job", by_program=True)
    slow, quick = new_client(), new_client()
    slow.ask()
    with project._writing() as db:
        transitions.take_back(db, db.execute("SELECT id FROM result").fetchone()["id"], 0.0)
    quick.ask()
    finish(quick, b"value")
    slow.finish("batch_job_0", b"late value")
    with project._writing() as db:  # as for a job that was not invited to stay
        db.execute("DELETE FROM stay")
    assert project.release_collected(["batch_job"]) == ["batch_job"]
    slow.ask(0)
    assert uploads(project) == [b"late value", b"log", b"log"]
    assert project.comparisons("batch") == [], "the file to compare it with is gone"
    assert [host.errors for host in project.hosts()] == [0, 0]


@pytest.fixture
def few_recent(monkeypatch):
    monkeypatch.setattr(collected, "RECENT_JOBS", 3)
    monkeypatch.setattr(collected, "RECENT_FAILURES", 2)


def rows(project, query):
    with project._reading() as db:
        return [tuple(row) for row in db.execute(query)]


def collect(project, client, submit, number, has_error=False, **fields):
    """Let a job end with a value, after one error if that is asked for, and release it."""
    name = f"program_{number}"
    submit(name, **{"batch": "program", "function": "f", **fields})
    client.ask()
    finish(client, b"value")
    if has_error:
        change(project, "UPDATE result SET problem = 'ValueError' WHERE name = ?", f"{name}_0")
    assert project.release_collected([name]) == [name]


def test_only_the_latest_jobs_and_failures_stay_but_all_count(project, new_client, submit, few_recent):
    client = new_client()
    for number in range(20):
        collect(project, client, submit, number, has_error=number in (2, 4, 6))
    submit("program_20", batch="program", function="f")
    project.cancel(["program_20"])
    assert project.release_collected(["program_20"]) == ["program_20"]
    kept = [name for (name,) in rows(project, "SELECT name FROM workunit ORDER BY id")]
    assert kept == [f"program_{number}" for number in (4, 6, 18, 19, 20)]
    assert uploads(project) == [b"log"] * 4
    counts = project.counts()
    assert (counts.workunits, counts.succeeded, counts.failed) == (21, 20, 1)
    assert [(each.function, each.done) for each in project.account().functions] == [("f", 20)]
    with project._reading() as db:
        page = listings.batch(db, "program")
    assert (page["jobs"], page["done"], page["failed"]) == (21, 20, 1)
    assert project.damage() == []
    project.forget("program")
    assert project.counts().workunits == 0 and rows(project, "SELECT * FROM collected") == []


def test_each_function_keeps_its_totals_although_its_batches_go(project, new_client, submit, few_recent):
    """By URL, each submission is a batch."""
    client = new_client()
    for number in range(1, 21):
        with project._writing() as db:
            batches.create(db, f"program_{number}", 0, 0)
        collect(project, client, submit, number, batch=f"program_{number}", function="fg"[number > 5])
    assert sorted((each.function, each.done) for each in project.account().functions) == [("f", 5), ("g", 15)]
    assert project.counts().succeeded == 20
    kept = [(f"program_{number}",) for number in (1, 6, 18, 19, 20)]
    assert rows(project, "SELECT name FROM batch ORDER BY id") == kept
    assert rows(project, "SELECT batch FROM batch_tally ORDER BY created") == kept


def test_a_computer_that_never_reports_keeps_a_job_only_until_its_deadline(project, new_client, submit):
    submit("job")
    silent, other = new_client(), new_client()
    silent.ask()
    with project._writing() as db:
        transitions.give_up(db, db.execute("SELECT * FROM result").fetchone(), Outcome.CLIENT_DETACHED, 0.0)
        db.execute("DELETE FROM stay")
    other.ask()
    finish(other, b"value")
    assert project.release_collected(["job"]) == []
    change(project, "UPDATE result SET deadline = 1")
    assert project.release_collected(["job"]) == ["job"]
    finish(silent, b"value")
    assert [host.errors for host in project.hosts()] == [0, 0]


def test_the_results_of_a_cancelled_job_go_too(project, new_client, submit):
    arguments = Input(project.stage(b"own", "arguments"), names.ARGUMENTS)
    project.submit([Workunit(name="job", inputs=(arguments,), target_nresults=2, min_quorum=2)])
    client = new_client()
    client.ask()
    finish(client, b"value")
    project.cancel(["job"])
    assert project.release_collected(["job"]) == ["job"]
    assert uploads(project) == [b"log"] and project.damage() == []
