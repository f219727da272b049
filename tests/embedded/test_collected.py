"""A project deletes the files of jobs that their program has collected, but none that it still needs."""

from contextlib import closing

from pymw.boinc.protocol.jobs import Input, Workunit
from pymw_server.embedded.backend import EmbeddedBackend
from pymw_server.embedded.layout import Layout, held
from pymw_server.embedded.validation import transitions
from pymw_worker import names

from tests.embedded.fake_worker import start_workers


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
