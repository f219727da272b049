"""Data that volunteers and the server keep for later jobs give way to the next job that needs the room."""

import random
import shutil
from contextlib import suppress
from dataclasses import replace

import pytest
from pymw.boinc.protocol.backend import DiskFull
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw_server.embedded.http import app
from pymw_server.embedded.records import input_files
from pymw_server.embedded.scheduling import workload
from pymw_server.embedded.stays import client_queue
from pymw_worker import names
from pymw_worker.stay import messages
from pymw_worker.stay.messages import JOB, NOTHING

from tests.embedded.fake_worker import start_workers
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

KB, BOUND = 1000, 10**7
SIZE = 100 * KB


@pytest.fixture(autouse=True)
def small_answers(monkeypatch):
    """Simulated workers send no beats, and data of SIZE bytes must go through the client."""
    monkeypatch.setattr(messages, "SILENCE", 600.0)
    monkeypatch.setattr(client_queue, "SETTLING", 600.0)
    monkeypatch.setattr(messages, "MOST_FILES", SIZE // 2)
    monkeypatch.setattr(app, "TIDY_SECONDS", 0.1)


@pytest.fixture
def with_data(project):
    """Submits a job with the data of this seed; returns the name of their file."""
    bundle = Input(project.stage(b"code", "bundle"), names.BUNDLE, sticky=True)

    def submit(name, seed, disk_bound=BOUND):
        file = project.stage(random.Random(seed).randbytes(SIZE), input_files.BLOBS)
        inputs = (bundle, Input(file, "pymw_data_0", sticky=True))
        project.submit([Workunit(name=name, inputs=inputs, rsc_fpops_est=1e10, disk_bound=disk_bound)])
        return file

    return submit


class Computer:
    """A client that keeps sticky files."""

    def __init__(self, client, lent):
        self.client, self._lent = client, lent
        self.files, self.downloads = set(), []

    def ask(self):
        self.client.disk_free = self._lent - SIZE * len(self.files)
        assert self.client.disk_free > 0
        reply = self.client.ask(
            extra="".join(f"<file_info><name>{name}</name></file_info>" for name in self.files)
        )
        new = {name for name in reply.sticky_files() if input_files.is_blob_file(name)} - self.files
        self.downloads += new
        self.files = (self.files | new) - set(reply.values("delete_file_info"))
        return reply

    def work(self):
        """Ask once, compute, and report; return the workunits."""
        done = self.ask().values("wu_name")
        for name in list(self.client.tasks):
            self.client.finish(name)
        self.ask()
        return done


def test_the_data_that_were_needed_longest_ago_give_way_in_the_reply_with_the_job(
    project, new_client, with_data
):
    computer, files = Computer(new_client(), BOUND + 2.5 * SIZE), {}
    for number, seed in enumerate("abcad"):
        files[seed] = with_data(f"job{number}", seed)
        assert computer.work() == [f"job{number}"]
    assert computer.files == {files[seed] for seed in "cad"} and len(computer.downloads) == 4
    with project._reading() as db:  # nor is a program told that no computer has the room
        assert not workload.unmet(db, Workunit(name="empty", inputs=(), disk_bound=BOUND), 0)


def test_no_data_give_way_to_a_job_that_would_not_fit_anyway(new_client, with_data):
    computer = Computer(new_client(), BOUND + SIZE)
    kept = with_data("small", "a")
    computer.work()
    with_data("huge", "b", 2 * BOUND)
    assert computer.work() == [] and computer.files == {kept}


def test_data_that_are_larger_than_their_job_s_bound_must_fit_too(new_client, with_data):
    small, large = Computer(new_client(), 0.9 * SIZE), Computer(new_client(), 1.2 * SIZE)
    for name in ("first", "second"):
        with_data(name, "a", disk_bound=SIZE / 2)
        assert (small.work(), large.work()) == ([], [name])


def test_a_worker_does_not_wait_for_data_that_another_program_has_released(
    project, new_client, submit, with_data
):
    computer = Computer(new_client(), 10 * BOUND)
    submit("own")
    (worker,) = start_workers(computer.client)
    worker.finish()
    for name in ("one", "other"):
        file = with_data(name, "shared")
        assert worker.ask().next == NOTHING
        assert file in computer.ask().sticky_files()
        computer.ask()
        assert (worker.ask().next, worker.finish().next) == (JOB, NOTHING)
        assert project.release([file]) == [file]
        assert computer.ask().values("delete_file_info") == [file]
        computer.ask()


@pytest.mark.parametrize(
    ("lent", "kept"), [(100e9, 1e9 + messages.MOST_KEPT), (1.4e9, 0.2e9), (1e9, messages.MOST_KEPT)]
)
def test_a_worker_may_keep_the_files_for_which_its_guest_leaves_room(new_client, submit, lent, kept):
    client = new_client(ncpus=2)
    client.disk_free = lent
    submit("own", disk_bound=1e9)
    (worker,) = start_workers(client)
    submit("guest", disk_bound=1e9, memory_bound=3e8)
    answer = worker.finish()
    assert (answer.disk, answer.allowance, answer.needed) == (kept, 8e9, 3e8)


# The server's own disk.


@pytest.fixture
def small_disk(project, monkeypatch):
    """Gives the project room for four and a half files besides its reserve. Returns those that it has."""
    real = shutil.disk_usage

    def large_files():
        files = {}
        for path in project.folder.glob("download/*/data_*"):
            with suppress(FileNotFoundError):
                files[path.name] = path.stat().st_size
        return files

    def disk_usage(path):
        free = project.settings.disk_reserve * 1e6 + 4.5 * SIZE - sum(large_files().values())
        return real(path)._replace(free=free)

    monkeypatch.setattr(shutil, "disk_usage", disk_usage)
    monkeypatch.setattr(input_files, "HEADROOM", SIZE)
    return large_files


def test_a_server_keeps_room_for_results_but_never_removes_what_a_job_needs(
    project, http, with_data, small_disk
):
    staged = project.stage(bytes(SIZE), input_files.BLOBS)  # its job is about to be submitted
    files = [with_data(name, name) for name in "abc"]
    project.cancel(["b", "c"])
    wait_for(lambda: len(small_disk()) == 3, "the server to make room", 100, small_disk)
    assert small_disk().keys() == {staged, files[0], files[2]}


def test_a_new_file_displaces_cached_ones_and_otherwise_waits(project, with_data, small_disk):
    needed, _ = with_data("needed", "a"), with_data("ended", "b")
    project.cancel(["ended"])
    project.settings = replace(project.settings, disk_reserve=1e-6)
    new = project.stage(bytes(3 * SIZE), input_files.BLOBS)
    assert small_disk().keys() == {needed, new}
    with pytest.raises(DiskFull):
        project.stage(bytes(SIZE), input_files.BLOBS)
