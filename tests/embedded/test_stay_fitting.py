"""Nothing that a computer can afford ends a stay, and a worker waits for the next program."""

import re

import pytest
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw_server.embedded.scheduling import volunteer_disk
from pymw_server.embedded.stays import client_files, client_queue
from pymw_worker import names
from pymw_worker.stay import messages
from pymw_worker.stay.messages import JOB, LEAVE, NOTHING

from tests.embedded.fake_worker import start_workers

pytestmark = pytest.mark.slow

SHARED = "<resource_share_fraction>0.5</resource_share_fraction>"


@pytest.fixture(autouse=True)
def patience(monkeypatch):
    """Simulated workers send no beats, and a busy machine may hold a test up."""
    monkeypatch.setattr(messages, "SILENCE", 600.0)
    monkeypatch.setattr(client_queue, "SETTLING", 600.0)


@pytest.fixture
def staying(new_client, submit):
    """Returns the waiting workers of a new computer that lends 8 GB."""
    numbers = iter(range(1000))

    def workers(count=1, **about):
        for _ in range(count):
            submit(f"own{next(numbers)}", **about)
        started = start_workers(new_client(ncpus=count))
        assert [worker.finish().next for worker in started] == [NOTHING] * count
        return started

    return workers


@pytest.fixture
def with_files(project):
    """Submits jobs with a layer of 1 GB and with large data; returns the names of those two files."""
    bundle = Input(project.stage(b"code", "bundle"), names.BUNDLE, sticky=True)
    layer = Input(project.stage(b"numpy", "large"), f"{names.LAYER}0", sticky=True, disk=10**9)
    data = Input(project.stage(bytes(messages.MOST_FILES + 1), "large"), "pymw_data_0", sticky=True)

    def submit(*jobs):
        about = {"inputs": (bundle, layer, data), "rsc_fpops_est": 1e10, "disk_bound": 2.5e9}
        project.submit([Workunit(name=name, **about) for name in jobs])
        return {layer.file, data.file}

    return submit


def listing(files, status=1):
    return "".join(f"<file_info><name>{name}</name><status>{status}</status></file_info>" for name in files)


def named_as_sticky(reply):
    infos = [text for text in reply.blocks("file_info") if "<sticky/>" in text]
    return {name for text in infos for name in re.findall("<name>(large_[^<]*)", text)}


def test_guests_get_as_much_memory_as_the_volunteer_lends_together(staying, submit):
    first, second, third = staying(3, memory_bound=298.6e6)
    for name in "abc":
        submit(name, memory_bound=3.5e9)
    assert [first.ask().next, second.ask().next, third.ask().next] == [JOB, JOB, LEAVE]
    assert first.finish().next == JOB


@pytest.mark.parametrize(
    ("own", "guest", "step"),
    [
        ({"memory_bound": 298.6e6}, {"memory_bound": 299.2e6}, JOB),
        ({"disk_bound": 1e9}, {"disk_bound": 1.2e9}, JOB),
        ({"command_line": "--python 3.11"}, {"command_line": "--python 3.8-"}, JOB),
        ({"command_line": "--python 3.8-"}, {"command_line": "--python 2.7-"}, JOB),
        ({"command_line": "--python 3.8-"}, {"command_line": "--python 3.8-3.12"}, LEAVE),
        ({}, {"command_line": "--python 3.8-"}, LEAVE),
    ],
)
def test_a_guest_may_differ_from_its_carrier(staying, submit, own, guest, step):
    (worker,) = staying(**own)
    submit("guest", **guest)
    assert worker.ask().next == step


def test_a_client_fetches_what_a_guest_lacks_while_its_workers_stay(staying, with_files):
    (worker,), (elsewhere,) = staying(), staying()
    files = with_files("guest")
    assert (worker.ask().next, elsewhere.ask().next) == (NOTHING, NOTHING)
    reply = worker.client.ask()
    assert (named_as_sticky(reply), reply.tasks()) == (files, [])
    assert not named_as_sticky(elsewhere.client.ask())  # one job makes one computer download
    worker.client.ask(extra=listing(files, status=0))
    assert worker.ask().next == NOTHING
    worker.client.ask(extra=listing(files))
    job = worker.ask().job
    assert (job.name, files & set(job.inputs.values()), files & set(job.files)) == ("guest_0", files, set())


def test_the_project_keeps_a_client_s_files_there_while_guests_use_them(staying, with_files):
    (worker,) = staying()
    files = with_files()
    worker.client.ask(extra=listing(files))
    with_files("first", "second")
    assert worker.ask().next == JOB
    assert named_as_sticky(worker.client.ask(extra=listing(files))) == files  # which renews their lifetime
    assert worker.finish().next == JOB
    assert not named_as_sticky(worker.client.ask(extra=listing(files)))


@pytest.mark.parametrize("obstacle", ["old worker", "other projects", "disk", "endless download"])
def test_a_job_goes_through_the_client_if_its_files_would_not_come(
    new_client, submit, with_files, monkeypatch, obstacle
):
    client = new_client()
    submit("own")
    (worker,) = start_workers(client)
    worker.is_lasting = obstacle != "old worker"
    assert worker.finish().next == NOTHING
    client.disk_free = 2e9 if obstacle == "disk" else 0
    client.ask(extra=SHARED if obstacle == "other projects" else "")
    with_files("guest")
    if obstacle == "endless download":
        assert worker.ask().next == NOTHING
        monkeypatch.setattr(client_files, "PATIENCE", 0.0)
    assert worker.ask().next == LEAVE


def test_all_stays_end_whose_own_jobs_keep_a_damaged_file_on_their_computer(project, staying, submit):
    workers, (elsewhere,) = staying(2), staying()
    (bundle,) = submit("guest").inputs
    with project._writing() as db:
        volunteer_disk.note_damage(db, workers[0].client.hostid, [bundle.file])
    assert [worker.ask().next for worker in (*workers, elsewhere)] == [LEAVE, LEAVE, JOB]


def test_a_worker_is_told_to_wait_for_the_next_program_unless_another_project_has_work(project, staying):
    (worker,) = staying(batch="ended", function="f")
    project.forget("ended")
    assert worker.ask().expects_work
    worker.client.ask(extra=SHARED + "<rrs_fraction>1.000000</rrs_fraction>")
    assert worker.ask().expects_work
    worker.client.wait(30)
    worker.client.ask(extra=SHARED + "<rrs_fraction>0.500000</rrs_fraction>")
    assert not worker.ask().expects_work
