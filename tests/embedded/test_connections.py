"""How long connections last, and how many an address may have: with TLS, behind a proxy, behind a router."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path

import anyio
import httpx
import pytest
from pymw.errors import ProjectError
from pymw_server.embedded.http import file_server, request_limits, serve
from pymw_server.embedded.http.connections import Admission
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project

from tests.embedded.conftest import served

MOST = 5
Connect = Callable[..., socket.socket]
pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(sys.platform == "darwin", reason="it has one loopback address"),
]


@pytest.fixture
def project(tmp_path: Path) -> Iterator[Project]:
    url = "http://127.0.0.1:8080/pymw/"
    with Project.create(
        tmp_path / "lab", name="Lab", url=url, unsigned=True, connections_per_address=MOST
    ) as made:
        yield made


@pytest.fixture
def connect() -> Iterator[Connect]:
    """Opens connections to a port, from a computer that is not a proxy."""
    with contextlib.ExitStack() as stack:
        yield lambda port, source="127.0.0.2": stack.enter_context(
            socket.create_connection(("127.0.0.1", port), 20, (source, 0))
        )


def ask(connection: socket.socket, head: str = "") -> bytes:
    """Ask for a page; the beginning of the answer, which is empty if the connection is closed."""
    request = f"GET /pymw/get_project_config.php HTTP/1.1\r\nHost: lab\r\n{head}\r\n"
    try:
        connection.sendall(request.encode())
        return connection.recv(65_536)[:12]
    except ConnectionError:
        return b""


def is_open(connection: socket.socket) -> bool:
    connection.settimeout(0.5)
    try:
        return connection.recv(1) != b""
    except ConnectionError:
        return False
    except TimeoutError:
        return True


@pytest.mark.parametrize("size", [0, 1, 65_535, 65_536, 65_537, 327_680])
def test_a_client_may_ask_again_as_soon_as_it_has_a_files_last_byte(project, monkeypatch, size):
    """The disk is so slow that the server notices the end of the file only after the next request."""
    has_asked_again = threading.Event()
    read = anyio.AsyncFile.read

    async def read_slowly(file, nbytes):
        data = await read(file, nbytes)
        if not data:
            await asyncio.to_thread(has_asked_again.wait)
        return data

    monkeypatch.setattr(anyio.AsyncFile, "read", read_slowly)
    monkeypatch.setattr(file_server, "_SMALL", -1)
    path = Layout(project.folder).download("table")
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(bytes(size))
    with (
        served(project) as port,
        httpx.Client(base_url=f"http://127.0.0.1:{port}", trust_env=False, verify=False) as http,
    ):
        try:
            first = http.get("/pymw/download/table", timeout=60)
            second = http.get("/pymw/get_project_config.php", timeout=60)
        finally:
            has_asked_again.set()
    assert (first.content, second.status_code) == (bytes(size), 200)
    assert first.extensions["network_stream"] is second.extensions["network_stream"]


def test_the_connections_of_an_address_are_limited(project: Project, connect: Connect) -> None:
    with served(project) as port:
        silent = [connect(port) for _ in range(MOST + 2)]
        assert ask(connect(port, "127.0.0.3")) == b"HTTP/1.1 200"
        # That answer shows that the server has dealt with the earlier connections.
        assert [is_open(connection) for connection in silent] == [True] * MOST + [False] * 2
        silent[0].close()
        assert ask(connect(port)) == b"HTTP/1.1 200"


def test_silent_connections_count_before_the_handshake(
    project: Project, connect: Connect, certificate: tuple[Path, Path]
) -> None:
    context = ssl.create_default_context(cafile=certificate[0])
    with served(project, *certificate) as port:
        silent = [connect(port) for _ in range(MOST + 2)]
        with context.wrap_socket(connect(port, "127.0.0.3"), server_hostname="127.0.0.1") as other:
            assert ask(other) == b"HTTP/1.1 200"
        # That answer shows that the server has dealt with the earlier connections.
        assert [is_open(connection) for connection in silent] == [True] * MOST + [False] * 2
        silent[0].close()
        with context.wrap_socket(connect(port), server_hostname="127.0.0.1") as same:
            assert ask(same) == b"HTTP/1.1 200"


def test_an_idle_connection_makes_room_for_a_new_one(project: Project, connect: Connect) -> None:
    """Each client of a large class behind one router keeps its connection."""
    with served(project) as port:
        busy, *others = [connect(port) for _ in range(MOST)]
        busy.sendall(b"GET /pymw/get_project_config.php HTTP/1.1\r\n")
        for connection in others:
            assert ask(connection) == b"HTTP/1.1 200"
        for _ in range(2 * MOST):
            assert ask(connect(port)) == b"HTTP/1.1 200"
        busy.sendall(b"Host: lab\r\n\r\n")
        assert busy.recv(12) == b"HTTP/1.1 200", "one that is in the middle of a request stays"


def test_the_longest_idle_connection_is_closed_at_the_total_limit() -> None:
    closed = list[int]()

    class Connection:
        def __init__(self, number: int) -> None:
            self.address, self.quiet, self.transport = str(number), -number, self

        def is_idle(self) -> bool:
            return self.quiet != -3

        def close(self) -> None:
            closed.append(-self.quiet)

    admission = Admission(2, 4, lambda address: False)
    for number in range(7):
        assert admission.admit(Connection(number), str(number))
    assert closed == [2, 4, 5]


def test_behind_a_proxy_the_volunteers_addresses_count(project: Project, connect: Connect) -> None:
    def upload(port: int, address: str) -> socket.socket:
        """Begin a request that never continues."""
        connection = connect(port, "127.0.0.1")
        head = f"Host: lab\r\nX-Forwarded-For: {address}\r\nContent-Length: 1000\r\n\r\n<file_upload>"
        connection.sendall(f"POST /pymw/file_upload_handler HTTP/1.1\r\n{head}".encode())
        return connection

    with served(project) as port:
        for number in range(4):
            for _ in range(MOST):
                upload(port, f"192.0.2.{number}")
        assert ask(connect(port, "127.0.0.1"), "X-Forwarded-For: 192.0.2.9\r\n") == b"HTTP/1.1 200"
        assert ask(connect(port, "127.0.0.1"), "X-Forwarded-For: 192.0.2.1\r\n") == b"HTTP/1.1 503"


def test_many_addresses_neither_free_a_greedy_one_nor_lock_out_new_ones(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(request_limits, "_ADDRESSES", 10)
    rate = request_limits.Rate(1)
    assert rate.allows("greedy", 1000)
    for number in range(100):
        assert rate.allows(str(number)) and not rate.allows("greedy")
    assert len(rate._buckets) == 10


def test_a_port_that_is_taken_is_explained() -> None:
    with serve.bound(serve.Listening("127.0.0.1", 0)) as first:
        taken = serve.Listening("127.0.0.1", first.getsockname()[1])
        with (
            pytest.raises(ProjectError, match=f"cannot listen at 127.0.0.1 port {taken.port}: .* --port"),
            serve.bound(taken),
        ):
            pass
