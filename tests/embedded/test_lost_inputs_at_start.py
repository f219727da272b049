"""A server that starts finds the inputs that a power failure has lost, before any client runs into them."""

from contextlib import contextmanager

import httpx
import pymw
import pytest
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.boinc.remote import account_key
from pymw_server.embedded import backend
from pymw_server.embedded.layout import Layout

from tests.embedded import books
from tests.embedded.conftest import served
from tests.embedded.fake_volunteer import PLATFORM, FakeVolunteer
from tests.embedded.server import Server, reserved_port
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _app_version(project, packages):
    project.add_version(packages.get(PLATFORM, "none"))


@contextmanager
def client_of_new_server(project):
    with served(project) as port:
        options = {"timeout": 120, "trust_env": False, "verify": False}
        with httpx.Client(base_url=f"http://127.0.0.1:{port}", **options) as http:
            yield FakeVolunteer(http, project.volunteer_key(), "0" * 32)


def submit(project, name):
    """Submit a job, and return the path of its input."""
    file = project.stage(name.encode(), "bundle")
    project.submit([Workunit(name=name, inputs=(Input(file, "pymw_bundle"),), rsc_fpops_est=1e10)])
    return Layout(project.folder).download(file)


def test_the_first_reply_has_only_jobs_with_their_files(project):
    sent = submit(project, "sent")
    with client_of_new_server(project) as client:
        assert client.ask().tasks()
    sent.unlink()
    submit(project, "missing").unlink()
    submit(project, "empty").write_bytes(b"")
    Layout(project.folder).download(project.stage(b"unused", "bundle")).unlink()
    whole = submit(project, "whole")
    with client_of_new_server(project) as client:
        assert client.ask().names("workunit") == ["whole"]
    assert books.rows(project, "SELECT name FROM input_file") == [(whole.name,)]


def test_a_disk_that_is_not_mounted_costs_no_job(project):
    submit(project, "waiting")
    (project.folder / "download").rename(project.folder / "elsewhere")
    (project.folder / "download").mkdir()
    with client_of_new_server(project) as client:
        client.ask(0)
    assert project.counts().results_unsent == 1


@pytest.fixture
def server(project):
    with reserved_port() as port:
        server = Server(project.folder, port)
        try:
            server.start()
            yield server
        finally:
            server.kill()


@pytest.mark.parametrize("by_url", [True, False])
def test_a_running_program_sends_its_files_again(project, server, by_url, monkeypatch):
    def inputs():
        rows = books.rows(project, "SELECT file FROM input_use")
        return [Layout(project.folder).download(name) for (name,) in rows]

    monkeypatch.setattr(backend, "_LOOK_SECONDS", 0.0)
    monkeypatch.setenv(account_key.VARIABLE, project.owner_key())
    address = f"http://127.0.0.1:{server.port}/pymw/" if by_url else project.folder
    with pymw.Master("boinc", project=address, environment=False) as master:
        future = master.submit(abs, -1)
        try:
            lost = wait_for(inputs, "the job", 100)
            server.kill()
            for path in lost:
                path.unlink()
            server.start()
            wait_for(
                lambda: [path.is_file() for path in inputs()] == [True] * len(lost), "the job again", 100
            )
        finally:
            future.cancel()
