"""An upload arrives whole, however the network cuts it, and the connection serves the next one."""

import re
import socket
import time
from collections.abc import Callable

import httpx
from pymw.boinc.protocol.jobs import Workunit
from pymw_server.embedded.project import Project

from tests.embedded.fake_volunteer import FakeVolunteer, upload_request

# As client 7.20.5 sends them.
CLIENT = (
    b"Host: 192.0.2.7:8080\r\nUser-Agent: BOINC client (x86_64-pc-linux-gnu 7.20.5)\r\nAccept: */*\r\n"
    b"Accept-Encoding: deflate, gzip, br, zstd\r\nAccept-Language: en_GB\r\n"
)
FORM = b"Content-Type: application/x-www-form-urlencoded\r\n"


def test_a_request_may_come_in_pieces_and_slowly(
    http: httpx.Client,
    new_client: Callable[..., FakeVolunteer],
    submit: Callable[..., Workunit],
    project: Project,
) -> None:
    submit(max_nbytes=100_000)
    client = new_client()
    client.ask()
    outputs = client.tasks["wu_0"].outputs
    sent = dict(zip(outputs, [b"a" * 90_000, b"b" * 90_000], strict=True))
    with connected(http) as connection:
        for (name, data), pause in zip(sent.items(), [0, 0.3], strict=True):  # the second takes 0.9 s
            body = upload_request(name, data, *outputs[name])
            head = b"POST /pymw/file_upload_handler HTTP/1.1\r\n%b%bContent-Length: %d\r\n\r\n"
            connection.sendall(head % (CLIENT, FORM, len(body)))
            for start in (0, 100, 40_000):
                time.sleep(pause)
                connection.sendall(body[start : {0: 100, 100: 40_000, 40_000: None}[start]])
            assert b"<status>0</status>" in answer(connection)
    files = {path.name: path.read_bytes() for path in project.folder.glob("upload/*/*")}
    assert files == sent


def connected(http: httpx.Client) -> socket.socket:
    return socket.create_connection((http.base_url.host, http.base_url.port or 80), 60)


def answer(connection: socket.socket) -> bytes:
    """The next answer, without the time."""
    received = b""
    while b"\r\n\r\n" not in received:
        received += connection.recv(1_000_000)
    head, _, body = received.partition(b"\r\n\r\n")
    length = int(re.search(rb"content-length: (\d+)", head)[1])
    while len(body) < length:
        body += connection.recv(1_000_000)
    lines = sorted(line for line in head.split(b"\r\n") if not line.startswith(b"date:"))
    return b"\r\n".join([*lines, body])
