"""A project without strangers has room for 512 processors at one address, and programs name other limits."""

import socket
import time
from contextlib import ExitStack

import httpx
import pymw
import pytest
from pymw.boinc.protocol.abilities import Advice
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.boinc.remote.account_key import VARIABLE
from pymw.cli.main import main
from pymw.interfaces.boinc import reporter
from pymw_server.embedded.http import app
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import reached_limits, time_shares
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.stays import client_queue
from pymw_worker.stay import messages

from tests.embedded.conftest import served
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.fake_worker import start_workers
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

URL = "http://127.0.0.1:8080/pymw/"
LIMITS = ("connections_per_address", "requests_per_minute", "max_processors", "daily_new_computers")


@pytest.fixture(autouse=True)
def pace(monkeypatch):
    """Simulated workers send no beats, and nothing waits for the next look."""
    monkeypatch.setattr(messages, "SILENCE", 600.0)
    monkeypatch.setattr("pymw_server.embedded.records.stays.CONTACT", 600.0)
    monkeypatch.setattr(client_queue, "SETTLING", 600.0)
    monkeypatch.setattr(app, "LIMITS_SECONDS", 0.05)
    monkeypatch.setattr(reporter, "_HEARTBEAT_SECONDS", 0.05)
    monkeypatch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.1)
    monkeypatch.setattr("pymw.interfaces.boinc.interface._POLL_SECONDS", 0.1)


@pytest.fixture
def project(request, tmp_path):
    """A project as the command creates it, unless the test gives settings."""
    settings = getattr(request, "param", None)
    if settings is None:
        assert main(["project", "create", str(tmp_path / "lab"), "--unsigned", "--url", URL]) == 0
    else:
        Project.create(tmp_path / "lab", name="Lab", url=URL, unsigned=True, **settings).close()
    with Project.open(tmp_path / "lab") as opened:
        yield opened


def with_settings(**settings):
    return pytest.mark.parametrize("project", [settings], indirect=True)


def named(project, program="sweep"):
    advice = project.advice(program)
    return [name for name in (*LIMITS, "daily_quota") if advice and name in advice.text]


def test_512_processors_of_one_computer_stay_and_get_their_first_jobs_at_once(project, new_client):
    inputs = (Input(project.stage(b"code", "bundle"), "pymw_bundle", sticky=True),)
    project.submit(Workunit(name=f"wu{n}", inputs=inputs, rsc_fpops_est=1e10) for n in range(512))
    client = new_client(ncpus=512)
    client.memory = 2e12
    workers = start_workers(client)
    assert len(workers) == 512
    # Without a place among the connections, an answer has no receipt for finished calls.
    assert {worker.ask(messages.STARTED).delivered for worker in workers} == {0}
    assert workers[-1].finish().next == messages.NOTHING
    assert project.problems() == []


def test_other_projects_keep_the_usual_limits(tmp_path):
    assert main(["project", "create", str(tmp_path / "public"), "--accounts", "--url", URL]) == 0
    with Project.open(tmp_path / "public") as public:
        assert all(getattr(public.settings, name) == getattr(Settings, name) for name in LIMITS)


@with_settings(connections_per_address=4)
@pytest.mark.parametrize("way", ["directory", "url"])
def test_a_program_says_once_why_workers_cannot_stay_also_after_other_advice(
    project, http, new_client, monkeypatch, caplog, way
):
    monkeypatch.setattr(
        time_shares, "_advice_on_shares", lambda *_: Advice("waiting", f"only {time.time()}% goes to calls")
    )
    monkeypatch.setenv(VARIABLE, project.owner_key())
    place = project.folder if way == "directory" else str(http.base_url.join("/pymw/"))
    with pymw.Master("boinc", project=place) as master, ExitStack() as stack:
        stack.callback(master.cancel)
        for number in range(3):
            master.submit(abs, number)
        wait_for(lambda: project.counts().results_unsent == 3, "the jobs")
        wait_for(lambda: "goes to calls" in caplog.text, "the other advice")
        for worker in start_workers(new_client(ncpus=3)):
            worker.ask(messages.STARTED)
        wait_for(lambda: "raise connections_per_address in" in caplog.text, "the setting")
        asked, advice = [], reached_limits.advice
        monkeypatch.setattr(reached_limits, "advice", lambda *given: asked.append(1) or advice(*given))
        wait_for(lambda: len(asked) > 2, "further questions")
    assert caplog.text.count("goes to calls") == caplog.text.count("slows this program") == 1


@with_settings(requests_per_minute=10)
def test_only_the_refused_requests_of_a_computer_count(project, http, new_client, submit):
    submit(batch="sweep")
    new_client().ask(0)
    with project._writing() as db:
        reached_limits.note_refusals(db, [reached_limits.Refusal(LIMITS[1], "192.0.2.9")], time.time())
    assert named(project) == []
    wait_for(lambda: http.get("/pymw/get_project_config.php").status_code == 503, "the limit")
    wait_for(lambda: named(project) == ["requests_per_minute"], "the advice")
    assert "requests_per_minute" in project.problems()[0]


@with_settings(connections_per_address=2)
def test_refused_connections_count_until_the_server_starts_again(project, submit):
    submit(batch="sweep")
    with served(project) as port, ExitStack() as stack:
        transport = httpx.HTTPTransport(local_address="127.0.0.2", verify=False)  # 127.0.0.1 is a proxy
        with httpx.Client(base_url=f"http://127.0.0.1:{port}", transport=transport, trust_env=False) as http:
            FakeVolunteer(http, project.volunteer_key(), "a" * 32).ask(0)
        for _ in range(3):
            stack.enter_context(socket.create_connection(("127.0.0.1", port), 20, ("127.0.0.2", 0)))
        wait_for(lambda: named(project) == ["connections_per_address"], "the advice")
    with served(project):
        wait_for(lambda: not named(project) and not project.problems(), "the notice to go")


@with_settings(daily_quota=2, max_processors=1, daily_new_computers=1)
def test_daily_limits_are_named_but_not_to_a_later_program(project, new_client, submit):
    for number in range(4):
        submit(f"wu{number}", batch="sweep")
    client = new_client(ncpus=4)
    assert (len(client.ask().tasks()), client.ask().tasks()) == (2, [])
    assert named(project) == ["max_processors", "daily_quota"]
    new_client().ask()
    assert "daily_new_computers" in named(project)
    submit("next", batch="later")
    assert named(project, "later") == []
