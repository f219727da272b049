"""An idle private client's request waits for work, so that the client gets it at once."""

import socket
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest
from pymw_server.embedded import private_client
from pymw_server.embedded.http import app, idle_clients
from pymw_server.embedded.records import builds

from tests.embedded.conftest import served
from tests.embedded.fake_volunteer import PLATFORM, FakeVolunteer
from tests.support.waiting import wait_for

pytestmark = pytest.mark.moderate

BRAND = f"<client_brand>{private_client.files('', '', 1)['client_brand.txt'].strip()}</client_brand>\n"


@pytest.fixture
def held(monkeypatch) -> list:
    """The requests that the server is deciding on, or holding. None of them times out."""
    requests, hold = [], idle_clients.IdleClients.hold

    async def noted(self, request):
        requests.append(request)
        try:
            return await hold(self, request)
        finally:
            requests.remove(request)

    monkeypatch.setattr(idle_clients, "HOLD_SECONDS", 1000)
    monkeypatch.setattr(idle_clients.IdleClients, "hold", noted)
    return requests


def test_the_waiting_request_gets_the_next_task(held, new_client, submit) -> None:
    private, volunteer = new_client(), new_client()
    private.ask(extra=BRAND)  # its first request, which shows that it has joined
    for _ in range(2):
        volunteer.ask()
    restarted = new_client()
    for session in (1, 2):
        start = f"<client_start_time>{session}</client_start_time>"
        restarted.ask(extra=f"{BRAND}<time_stats>\n{start}\n</time_stats>\n")
    with ThreadPoolExecutor(1) as pool:
        asking = pool.submit(private.ask, extra=BRAND)
        wait_for(lambda: held, "the request")
        submit()
        assert [task.name for task in asking.result(30).tasks()] == ["wu_0"]
    other = new_client()
    other.ask(extra=BRAND)
    assert not other.ask(extra=BRAND).tasks(), "it is answered while another computer may become late"


@pytest.mark.parametrize("problem", ["", "the mirror is down"])
def test_a_request_waits_for_the_end_of_the_first_build(
    held, project, packages, submit, monkeypatch, problem
):
    monkeypatch.setattr(app, "VERSIONS_SECONDS", 0.05)
    with project._writing() as db:
        builds.record(db, {PLATFORM: ""})
    submit()
    with (
        ThreadPoolExecutor(1) as pool,
        served(project) as port,
        httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False, verify=False) as http,
    ):
        private = FakeVolunteer(http, project.volunteer_key(), "cpid")
        private.ask(extra=BRAND)
        asking = pool.submit(private.ask, extra=BRAND)
        wait_for(lambda: held, "the request")
        submit("later")
        FakeVolunteer(http, project.volunteer_key(), "other").ask()  # so the server knows of that task
        assert held
        if problem:
            with project._writing() as db:
                builds.note(db, PLATFORM, problem)
        else:
            project.add_version(packages.get(PLATFORM, "none"))
        assert bool(asking.result(30).tasks()) == (not problem)


def test_a_client_that_has_gone_meanwhile_gets_nothing(held, http, new_client, submit) -> None:
    private = new_client()
    private.ask(extra=BRAND)
    body = private.request(extra=BRAND)
    with socket.create_connection((http.base_url.host, http.base_url.port)) as connection:
        connection.sendall(
            b"POST /pymw/cgi HTTP/1.1\r\nHost: lab\r\nContent-Length: %d\r\n\r\n" % len(body) + body
        )
        wait_for(lambda: held, "the request")
        connection.shutdown(socket.SHUT_WR)
        assert connection.recv(1) == b""
    submit()
    wait_for(lambda: not held, "the end of the request")
    assert new_client().ask().tasks()


def test_a_server_that_stops_answers_first(held, project) -> None:
    with ThreadPoolExecutor(1) as pool, httpx.Client(timeout=60, trust_env=False, verify=False) as http:
        with served(project) as port:
            http.base_url = f"http://127.0.0.1:{port}"
            private = FakeVolunteer(http, project.volunteer_key(), "cpid")
            private.ask(extra=BRAND)
            asking = pool.submit(private.ask, extra=BRAND)
            wait_for(lambda: held, "the request")
        assert asking.result(30).value("next_rpc_delay") == "5"
