"""The embedded project's side of the RPCs: they need the owner's key, and are never half done."""

from __future__ import annotations

import hashlib
import socket
import time
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlencode, urlsplit

import httpx
import pytest
from pymw.boinc.protocol.markup import block, element
from pymw.boinc.remote.account_key import AccountKey
from pymw.boinc.remote.http import HttpClient
from pymw.boinc.remote.rpc import Rpc
from pymw_packager.releases import CURRENT
from pymw_server.embedded.layout import Layout

from tests.remote.conftest import Site
from tests.remote.uploads import multipart
from tests.support.waiting import wait_for

FORM = {"Content-Type": "application/x-www-form-urlencoded"}
COMMANDS = (
    *("create_batch", "submit_batch", "query_batches", "query_batch", "query_batch2", "query_job"),
    *("query_completed_job", "abort_jobs", "abort_batch", "retire_batch", "note_calls", "nonsense"),
    *("query_delivered", "query_failed", "query_pieces"),
    "query_advice",
)


@pytest.fixture
def http(idle: Site) -> Iterator[httpx.Client]:
    with httpx.Client(base_url=idle.url, timeout=30, trust_env=False, verify=False) as client:
        yield client


def ask(http: httpx.Client, command: str, *content: str, path: str = "submit_rpc_handler.php") -> str:
    form = urlencode({"request": block(command, *content)})
    answer = http.post(path, content=form, headers=FORM)
    assert answer.status_code == 200
    return answer.text


def upload(http: httpx.Client, key: str, files: dict[str, bytes], names: list[str] | None = None) -> str:
    named = "".join(element("phys_name", name) for name in names or files)
    request = block("upload_files", element("authenticator", key), element("batch_id", 0), named)
    kind, body = multipart(request, files)
    return http.post("job_file.php", content=body, headers={"Content-Type": kind}).text


def downloads(site: Site) -> set[str]:
    return {path.name for path in (site.project.folder / "download").rglob("*") if path.is_file()}


@pytest.mark.parametrize("key", ["", "0" * 32, "owner", "<x>"])
@pytest.mark.parametrize("command", COMMANDS)
def test_nothing_is_done_without_the_owner_s_key(http: httpx.Client, command: str, key: str) -> None:
    about = (element("app_name", "pymw"), element("batch_name", "b"), element("job_id", 1))
    said = ask(http, command, element("authenticator", key), *about)
    assert "authenticator</error_msg>" in said and "<success>" not in said


def test_no_file_is_kept_without_the_owner_s_key(http: httpx.Client, idle: Site) -> None:
    before = downloads(idle)
    assert "bad authenticator" in upload(http, "0" * 32, {"a_file": bytes(10**6)})
    said = ask(http, "query_files", element("phys_name", "a_file"), path="job_file.php")
    assert "no authenticator" in said
    assert downloads(idle) == before


def test_a_refusal_arrives_while_the_file_is_still_being_sent(idle: Site) -> None:
    address = urlsplit(idle.url)
    request = f"<upload_files>{element('authenticator', '0' * 32)}</upload_files>"
    begin = f'--x\r\nContent-Disposition: form-data; name="request"\r\n\r\n{request}\r\n--x\r\n'.encode()
    head = (
        f"POST {address.path}job_file.php HTTP/1.1\r\nHost: x\r\nContent-Length: {len(begin) + 10**6}\r\n"
        "Content-Type: multipart/form-data; boundary=x\r\n\r\n"
    )
    with socket.create_connection((address.hostname, address.port), 10) as connection:
        connection.sendall(head.encode() + begin)
        assert b"bad authenticator" in connection.recv(10_000)
        connection.sendall(bytes(10**6))
        connection.sendall(f"GET {address.path} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
        assert connection.recv(100).startswith(b"HTTP/1.1 200")


def test_the_key_of_a_volunteer_is_not_the_owner_s(http: httpx.Client) -> None:
    account = {"email_addr": "a@b.example", "passwd_hash": "0" * 32, "user_name": "a"}
    key = http.get("create_account.php", params=account).text.split("authenticator>")[1].rstrip("</")
    assert len(key) == 32
    assert "bad authenticator" in ask(http, "query_batches", element("authenticator", key))


@pytest.mark.usual
def test_files_get_their_names_when_they_are_whole(http: httpx.Client, idle: Site) -> None:
    assert "<success/>" in upload(http, idle.key, {"one": b"1" * 300_000, "two": b""})
    place = Layout(idle.project.folder)
    assert place.download("one").read_bytes() == b"1" * 300_000
    assert http.get("download/one").content == b"1" * 300_000
    assert "<success/>" in upload(http, idle.key, {"one": b"1" * 300_000})
    assert "immutability violation for one" in upload(http, idle.key, {"one": b"2"})
    assert "doesn't agree" in upload(http, idle.key, {"three": b"3"}, ["three", "four"])
    for name in ("../x", "", "a/b", ".x"):
        assert "bad filename" in upload(http, idle.key, {"x": b""}, [name])
    assert not [name for name in downloads(idle) if name.endswith(".tmp")]


def test_an_upload_that_breaks_off_leaves_nothing(http: httpx.Client, idle: Site) -> None:
    request = block("upload_files", element("authenticator", idle.key), element("phys_name", "broken"))
    kind, body = multipart(request, {"broken": bytes(500_000)})

    def half() -> Iterator[bytes]:
        yield body[:400_000]
        raise ConnectionError

    with pytest.raises(ConnectionError):
        http.post("job_file.php", content=half(), headers={"Content-Type": kind})
    wait_for(lambda: not [name for name in downloads(idle) if "broken" in name])
    short = http.post("job_file.php", content=body[:-20], headers={"Content-Type": kind})
    assert short.status_code == 408


def test_invalid_requests_are_refused(http: httpx.Client, idle: Site) -> None:
    assert "<success>1</success>" in ask(http, "ping")
    said = http.post("submit_rpc_handler.php", content=b"\xff<<<", headers=FORM)
    assert "<error>" in said.text
    assert http.post("submit_rpc_handler.php", content=bytes(10_000_001)).status_code == 413
    for content in (element("batch_id", 77), element("batch_id", "x"), ""):
        said_of = ask(http, "query_batch", element("authenticator", idle.key), content)
        assert "no such batch" in said_of
    other = element("app_name", "hello") + element("batch_name", "b")
    assert "app not found: hello" in ask(http, "create_batch", element("authenticator", idle.key), other)


def test_an_output_needs_the_key_s_hash_and_a_finished_result(http: httpx.Client, idle: Site) -> None:
    proof = hashlib.md5((idle.key + "r_0").encode(), usedforsecurity=False).hexdigest()
    for asked, words in (
        ({"cmd": "result_file", "result_name": "r_0", "auth_str": "0" * 32}, "bad authenticator"),
        ({"cmd": "result_file", "result_name": "r_1", "auth_str": proof}, "bad authenticator"),
        ({"cmd": "result_file", "result_name": "r_0", "auth_str": proof, "file_num": "x"}, "no such file"),
        ({"cmd": "workunit_file", "wu_name": "r", "auth_str": idle.key}, "bad command"),
    ):
        answer = http.get("get_output.php", params=asked)
        assert words in answer.text and answer.headers["content-type"].startswith("text/html")


def test_an_expired_batch_is_removed(idle: Site) -> None:
    import threading

    with HttpClient(idle.url) as web:
        calls = Rpc(web, AccountKey(idle.key), threading.Event(), 5.0)
        calls.create_batch("stays_1", time.time() + 1000)
        calls.create_batch("goes_1", time.time() + 0.1)
        wait_for(lambda: [each.name for each in calls.batches("")] == ["stays_1"])
        calls.remove_batch(calls.batches("stays_")[0].id)
        assert calls.batches("") == []


def test_the_project_s_facts_are_public(http: httpx.Client, tmp_path: Path) -> None:
    facts = {"format": 1, "app": "pymw", "task_keys": [], "min_quorum": 1}
    offered = {
        "agreements": ["close", "alike", "function"],
        "pythons": [{"embedded": "", "found": "2.5-"}],
        "output_files": True,
        "shared_disk": True,
        "release": str(CURRENT),
        "app_releases": {"x86_64-pc-linux-gnu": str(CURRENT)},
        "cores": 0,
        "runtimes": ["", "wasi"],
        "gpus": ["", "opencl", "webgpu", "cuda"],
        "targets": [
            {
                "platform": "x86_64-pc-linux-gnu",
                "python": "",
                "is_lean": False,
                "takes_layers": True,
                "packages": {},
            }
        ],
    }
    published = http.get("pymw.json").json()
    assert published.pop("downloads")["x86_64-pc-linux-gnu"] > 100_000
    assert published == {**facts, **offered}
    assert "<results_in_progress>0</results_in_progress>" in http.get("server_status.php?counts=1").text
