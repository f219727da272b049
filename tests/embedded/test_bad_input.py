"""Garbage of any kind gets an answer of the protocol, without a traceback or writes elsewhere."""

import contextlib
import socket
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import httpx
import psutil
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from pymw.boinc.protocol.jobs import Workunit
from pymw_server.embedded.http import connections, request_limits
from pymw_server.embedded.project import Project

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.support.waiting import wait_for

DATA = Path(__file__).parent / "data"
CAPTURED = [path.read_bytes() for path in sorted(DATA.glob("*.req"))]
SCHEDULER = "/pymw/cgi"


@st.composite
def mutated(draw: st.DrawFn) -> bytes:
    """A captured request with pieces cut out, doubled, exchanged or filled with anything."""
    body = bytearray(draw(st.sampled_from(CAPTURED)))
    for _ in range(draw(st.integers(1, 6))):
        at = draw(st.integers(0, len(body)))
        end = min(len(body), at + draw(st.integers(0, 200)))
        kind = draw(st.sampled_from(["cut", "double", "fill", "number", "end"]))
        if kind == "cut":
            del body[at:end]
        elif kind == "double":
            body[at:at] = body[at:end]
        elif kind == "fill":
            body[at:end] = draw(st.binary(max_size=50))
        elif kind == "number":
            body[at:end] = draw(
                st.sampled_from([b"-1", b"1e999", b"nan", b"99999999999999999999", b"<", b"\0"])
            )
        else:
            del body[at:]
    return bytes(body)


@given(body=mutated(), own_key=st.booleans())
@settings(max_examples=300, deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
def test_mutated_requests_are_answered(
    project: Project, http: httpx.Client, body: bytes, own_key: bool
) -> None:
    if own_key:
        body = body.replace(b"222222220123456789abcdef01234567", project.owner_key().encode())
    for url in (SCHEDULER, "/pymw/file_upload_handler"):
        answer = http.post(url, content=body)
        assert answer.status_code == 200
        assert "Traceback" not in answer.text
    assert {path.name for path in project.folder.parent.iterdir()} == {"lab"}


@pytest.mark.parametrize(
    "url", ["/", "/pymw", "/pymw/x", "/pymw/download/", "/pymw//cgi", "/%00", "/pymw/cgi/../../x"]
)
def test_unknown_paths_are_not_found(http: httpx.Client, url: str) -> None:
    assert http.get(url).status_code in (404, 405, 307)


def test_the_master_page_names_the_scheduler_on_a_short_line(project: Project, http: httpx.Client) -> None:
    lines = http.get("/pymw/").text.splitlines()
    assert f'<link rel="boinc_scheduler" href="{project.settings.url}cgi">' in lines


def test_a_body_that_is_too_large_is_refused_and_others_are_served(
    http: httpx.Client, new_client: Callable[..., FakeVolunteer], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(request_limits, "SCHEDULER_LONGEST", 10_000_000)
    assert http.post(SCHEDULER, content=b"x" * 10_000_001).status_code == 413
    assert http.post("/pymw/create_account.php", content=b"x" * 10_001).status_code == 413

    def chunks() -> Iterator[bytes]:
        for _ in range(110):
            yield b"x" * 100_000

    with contextlib.suppress(httpx.TransportError):  # the answer may come before it has sent everything
        assert http.post(SCHEDULER, content=chunks()).status_code == 413
    assert new_client().ask(0).value("hostid") == "1"


def test_all_tasks_are_reported_that_failed_and_printed_much(
    project: Project,
    http: httpx.Client,
    new_client: Callable[..., FakeVolunteer],
    submit: Callable[..., object],
) -> None:
    """A client reports everything at once, again and again until it is acknowledged."""
    names = [f"wu{number}" for number in range(200)]
    for name in names:
        submit(name, max_error_results=0)
    client = new_client(ncpus=200)
    client.memory = 1e12  # all must fit into one computer
    while len(client.tasks) < len(names):
        client.ask()
    for name in list(client.tasks):
        client.fail(name, 195, "noise " * 10_900)
    assert len(client.request()) > request_limits.SCHEDULER_BODY
    rounds = 0
    while client.done:
        client.ask(0)
        rounds += 1
    assert rounds <= 5
    assert len(project.finished_since(0)) == len(names)


def test_a_missing_body_times_out(
    http: httpx.Client, new_client: Callable[..., FakeVolunteer], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connections, "HEAD_SECONDS", 0.5)
    with raw(http) as connection:
        connection.sendall(b"POST /pymw/cgi HTTP/1.1\r\nHost: x\r\nContent-Length: 100\r\n\r\nabc")
        assert new_client().ask(0).value("hostid") == "1"
        assert closed(connection)


def test_a_connection_that_says_nothing_is_closed(
    http: httpx.Client, new_client: Callable[..., FakeVolunteer], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connections, "HEAD_SECONDS", 0.5)
    with raw(http) as silent, raw(http) as slow:
        slow.sendall(b"POST /pymw/cgi HT")
        assert new_client().ask(0).value("hostid") == "1"
        assert closed(silent) and closed(slow)


def test_an_endless_head_takes_no_memory(
    http: httpx.Client, new_client: Callable[..., FakeVolunteer]
) -> None:
    with raw(http) as connection:
        connection.sendall(b"GET /pymw/ HTTP/1.1\r\nHost: x\r\nX-Long: ")
        sent = 0
        with contextlib.suppress(ConnectionError):
            while sent < 100_000_000:
                sent += connection.send(bytes(100_000))
    assert sent < 20_000_000  # what was on its way
    body = b"x" * 1_000_000
    assert [http.post(SCHEDULER, content=body).status_code for _ in range(3)] == [200] * 3
    assert new_client().ask(0).value("hostid") == "1"


def test_requests_that_do_not_wait_for_replies_end_the_connection(
    http: httpx.Client, new_client: Callable[..., FakeVolunteer]
) -> None:
    with raw(http) as connection:
        connection.sendall(b"GET /pymw/ HTTP/1.1\r\nHost: x\r\n\r\n" * 1000)
        assert closed(connection)
    assert new_client().ask(0).value("hostid") == "1"


def test_the_oldest_request_is_dropped_when_too_many_bytes_arrive_at_once(
    http: httpx.Client, new_client: Callable[..., FakeVolunteer], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connections, "ALL_BYTES", 1_000_000)
    half = b"POST /pymw/cgi HTTP/1.1\r\nHost: x\r\nContent-Length: 900000\r\n\r\n" + b"x" * 600_000
    with raw(http) as oldest, raw(http) as newer:
        oldest.sendall(half)
        assert http.get("/pymw/").is_success, "so the server has begun to read the earlier request"
        newer.sendall(half)
        assert closed(oldest)
        assert new_client().ask(0).value("hostid") == "1"
        newer.sendall(b"x" * 300_000)
        assert newer.recv(12) == b"HTTP/1.1 200"


def test_an_unread_reply_times_out(
    project: Project, http: httpx.Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(connections, "HEAD_SECONDS", 0.3)
    name = project.stage(bytes(30_000_000), "large")
    with raw(http) as connection:
        connection.sendall(f"GET /pymw/download/{name} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
        wait_for(lambda: connection.getsockname() not in clients())
    monkeypatch.setattr(connections, "HEAD_SECONDS", 2)
    with raw(http) as connection:  # a slow reader gets everything
        connection.sendall(f"GET /pymw/download/{name} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
        received = 0
        while received < 30_000_000:
            time.sleep(0.1)
            piece = connection.recv(1_000_000)
            assert piece
            received += len(piece)


def test_many_reports_are_recorded_once_in_several_transactions(
    project: Project, new_client: Callable[..., FakeVolunteer], submit: Callable[..., Workunit]
) -> None:
    for number in range(90):
        submit(f"wu{number}", max_error_results=0)
    client = new_client(ncpus=90)
    client.memory = 1e12
    while len(client.tasks) < 90:
        client.ask()
    for name in list(client.tasks):
        client.fail(name, 195, "noise " * 300)
    client.done += client.done[:50]  # the same again
    reply = client.ask(0)
    assert len(set(reply.names("result_ack"))) == 90 and not client.done
    assert project.counts().failed == 90


def test_a_client_that_asks_too_often_is_told_to_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    now = 1000.0
    monkeypatch.setattr(time, "monotonic", lambda: now)
    rate = request_limits.Rate(60)
    assert [rate.allows("a") for _ in range(61)] == [True] * 60 + [False]
    assert rate.allows("b")
    now += 1.1
    assert [rate.allows("a"), rate.allows("a")] == [True, False]


def test_one_client_s_garbage_stops_no_other(
    project: Project,
    http: httpx.Client,
    new_client: Callable[..., FakeVolunteer],
    submit: Callable[..., Workunit],
) -> None:
    submit()
    for body in (b"\0" * 1000, b"<scheduler_request>" * 1000, CAPTURED[0][:-100]):
        assert http.post(SCHEDULER, content=body).status_code == 200
    client = new_client()
    client.ask()
    client.finish("wu_0")
    client.ask(0)
    assert len(project.finished_since(0)) == 1


def raw(http: httpx.Client) -> socket.socket:
    return socket.create_connection((http.base_url.host, http.base_url.port or 80), 5)


def clients() -> list[Any]:
    """The addresses of the server's current connections; it runs in this process."""
    return [each.raddr for each in psutil.Process().net_connections("tcp4")]


def closed(connection: socket.socket) -> bool:
    """Whether the other side closes it within five seconds."""
    try:
        while connection.recv(1000):
            pass
    except ConnectionError:
        return True
    except TimeoutError:
        return False
    return True
