"""The key is sent only to the project, and replies of any kind do no harm."""

from __future__ import annotations

import io
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from pymw import InterfaceError
from pymw.boinc.protocol.backend import Unreachable
from pymw.boinc.protocol.project_facts import Facts
from pymw.boinc.remote.account_key import VARIABLE, AccountKey
from pymw.boinc.remote.backend import RemoteBackend, check_account
from pymw.boinc.remote.http import PLAIN_HTTP, HttpClient, ReplyTooLarge
from pymw.boinc.remote.replies import Rejected
from pymw.cli import main as commands
from pymw.errors import KeyFileError, ProjectError
from pymw.interfaces.boinc import BOINCInterface
from pymw_server.embedded.project import Project

from tests.embedded.conftest import served
from tests.remote.conftest import Site
from tests.remote.web_server import web_server

KEY = "0123456789abcdef0123456789abcdef"


@pytest.fixture(autouse=True)
def key(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(VARIABLE, KEY)


@pytest.mark.parametrize(
    "url",
    [
        "http://project.example/",
        "http://192.0.2.7:8080/pymw/",
        "http://127.0.0.1.project.example/",
        "http://user:word@127.0.0.1/",
        "https://project.example:port/",
        "https://project.example/?x=1",
        "https:///nowhere/",
    ],
)
def test_an_unencrypted_or_invalid_url_is_refused(url: str) -> None:
    with pytest.raises(ProjectError) as caught:
        RemoteBackend(url)
    assert KEY not in str(caught.value)


def test_the_user_may_allow_plain_http(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(PLAIN_HTTP, "1")
    assert HttpClient("http://192.0.2.7/lab").url == "http://192.0.2.7/lab/"


def test_a_wrong_key_is_refused_in_one_sentence_without_the_key(idle: Site) -> None:
    with pytest.raises(ProjectError, match="does not know this account key") as caught:
        BOINCInterface(idle.url)
    assert KEY not in str(caught.value)


def test_a_missing_key_and_remote_app_versions_are_refused(
    idle: Site, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.delenv(VARIABLE)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    with pytest.raises(KeyFileError, match="pymw account add"):
        BOINCInterface(idle.url)
    with pytest.raises(InterfaceError, match="on the project's server"):
        BOINCInterface(idle.url, custom_app_dir=tmp_path)


@pytest.mark.parametrize(
    ("answer", "words"),
    [
        ((404, {}, b"nothing"), "is not a project.s URL"),
        ((200, {}, b"<html>"), "master URL"),
        ((200, {}, b'{"format": 1, "app": "hello", "task_keys": [], "min_quorum": 1}'), "is not from PyMW"),
        ((200, {}, b"\xff"), "master URL"),
        (
            (302, {"Location": "http://192.0.2.66/thief?x"}, b""),
            "redirects to http://192.0.2.66/thief:",
        ),
        ((503, {}, b""), "answers 503"),
        ((200, {"Content-Length": "100"}, b"short"), "the connection was interrupted|does not answer"),
    ],
)
def test_a_url_without_a_pymw_project_is_explained(
    answer: tuple[int, dict[str, str], bytes], words: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pymw.boinc.remote.http._TIMEOUT", 1.0)
    with web_server(lambda path, body: answer) as url, pytest.raises(ProjectError, match=words):
        RemoteBackend(url)


def test_a_boinc_project_without_pymw_is_sent_to_pymw_setup() -> None:
    with (
        web_server(lambda path, body: (404 if path.endswith(".json") else 200, {}, b"")) as url,
        pytest.raises(ProjectError, match=r"cannot run PyMW.s tasks yet: run `pymw_setup"),
    ):
        RemoteBackend(url)


def test_an_endless_reply_is_cut_off(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pymw.boinc.remote.http._LARGEST", 1000)
    with web_server(lambda path, body: (200, {}, bytes(1001))) as url, HttpClient(url) as web:  # noqa: SIM117
        with pytest.raises(ReplyTooLarge):
            web.ask("GET", "pymw.json")


def test_downloads_have_a_size_limit() -> None:
    octets = {"Content-Type": "application/octet-stream"}
    with web_server(lambda path, body: (200, octets, bytes(1001))) as url, HttpClient(url) as web:
        file = io.BytesIO()
        assert web.download("x", file, 1001).status == 200
        assert len(file.getvalue()) == 1001
        with pytest.raises(ReplyTooLarge):
            web.download("x", io.BytesIO(), 1000)


def test_a_key_that_the_project_echoes_is_hidden() -> None:
    facts = Facts("pymw", (), 1).text().encode()

    def answer(path: str, body: bytes) -> tuple[int, dict[str, str], bytes]:
        said = b"<error>\n<error_num>-1</error_num>\n<error_msg>can't parse request message: %s</error_msg>"
        return 200, {}, said % body if body else facts

    with web_server(answer) as url, HttpClient(url) as web, pytest.raises(Rejected) as caught:
        check_account(web, AccountKey(KEY))
    assert "(the account key)" in str(caught.value) and KEY not in str(caught.value)


@pytest.mark.parametrize(
    ("number", "kind", "words"),
    [(-1, Rejected, "rejects query_batches: no <luck>"), (-183, Unreachable, "no <luck>")],
)
def test_the_project_s_error_is_quoted(number: int, kind: type[ProjectError], words: str) -> None:
    facts = Facts("pymw", (), 1).text().encode()
    error = f"<error>\n<error_num>{number}</error_num>\n<error_msg>no &lt;luck&gt;</error_msg>\n</error>"
    refusal = f"<query_batches>\n{error}\n</query_batches>".encode()
    with (
        web_server(lambda path, body: (200, {}, refusal if body else facts)) as url,
        HttpClient(url) as web,
        pytest.raises(kind, match=words),
    ):
        check_account(web, AccountKey(KEY))


def test_a_connection_is_kept_and_a_closed_one_replaced() -> None:
    close, callers = False, set[object]()

    def answer(path: str, body: bytes) -> tuple[int, dict[str, str], bytes]:
        return 200, {"Connection": "close"} if close else {}, path.encode()

    with web_server(answer, callers) as url:
        web = HttpClient(url)
        assert [web.ask("GET", name).body for name in "ab"] == [b"/a", b"/b"]
        assert len(callers) == 1
        close = True
        assert [web.ask("GET", name).body for name in "abc"] == [b"/a", b"/b", b"/c"]
        assert len(callers) == 3
        web.close()


@pytest.mark.parametrize("form", ["http://{}/", "http://{}", "{}", "http://user:word@{}"])
def test_a_proxy_is_used_if_the_environment_names_one(form: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(PLAIN_HTTP, "1")
    monkeypatch.delenv("no_proxy", raising=False)
    with web_server(lambda path, body: (200, {}, path.encode())) as url:
        monkeypatch.setenv("http_proxy", form.format(urlsplit(url).netloc))
        with HttpClient("http://project.example/lab/") as web:
            reply = web.ask("GET", "pymw.json")
    assert reply.body == b"http://project.example/lab/pymw.json"


@pytest.fixture
def encrypted(idle: Site, certificate: tuple[Path, Path]) -> Iterator[str]:
    """Another server of the project, with an unknown certificate."""
    with served(idle.project, *certificate) as port:
        yield f"https://127.0.0.1:{port}/pymw/"


def test_a_server_needs_a_valid_certificate(
    encrypted: str, idle: Site, certificate: tuple[Path, Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(VARIABLE, idle.key)
    with pytest.raises(ProjectError, match="has no valid certificate"):
        RemoteBackend(encrypted)
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate[0]))
    backend = RemoteBackend(encrypted)
    assert backend.status()["unsent"] == 0
    backend.close()


def test_the_doctor_checks_a_url_with_the_account_key(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    with (
        Project.create(
            tmp_path / "lab", name="Lab", url="http://127.0.0.1:8080/pymw/", unsigned=True
        ) as project,
        served(project) as port,
    ):
        doctor = ["doctor", f"http://127.0.0.1:{port}/pymw/"]
        assert commands.main(doctor) == 2 and "does not know this account key" in capsys.readouterr().err
        monkeypatch.setenv(VARIABLE, project.owner_key())
        assert commands.main(doctor) == 0 and "answers, and takes your tasks" in capsys.readouterr().out
