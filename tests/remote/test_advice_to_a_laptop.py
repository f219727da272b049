"""A user who follows each message gets from an embedded project's URL to a program that it accepts."""

import io
import re
import shlex
import shutil
import socket
from pathlib import Path

import pytest
from pymw.boinc.protocol.project_facts import Facts
from pymw.boinc.remote.account_key import VARIABLE
from pymw.boinc.remote.http import PLAIN_HTTP
from pymw.cli import main as commands
from pymw.errors import InterfaceError, KeyFileError
from pymw.interfaces.boinc import BOINCInterface
from pymw_server.embedded.project import Project

from tests.embedded.conftest import served
from tests.remote.web_server import web_server

pytestmark = pytest.mark.slow


@pytest.fixture
def pymw(tmp_path, monkeypatch, capsys):
    """Runs a command on a laptop without keys, checks its exit status, and returns what it prints."""
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "laptop"))
    monkeypatch.delenv(VARIABLE, raising=False)

    def run(line, status=0, typed=""):
        monkeypatch.setattr("sys.stdin", io.StringIO(typed))
        actual = commands.main(shlex.split(line.removeprefix("pymw ")))
        said = "".join(capsys.readouterr())
        assert actual == status, said
        return said

    return run


@pytest.fixture
def lab(tmp_path):
    """A project whose volunteers check signatures, and its port."""
    with (
        Project.create(tmp_path / "lab", name="Lab", url="http://127.0.0.1:8080/pymw/") as project,
        served(project) as port,
    ):
        yield project, port


def suggested(text):
    return re.search("`(pymw [^`]+)`", text)[1]


@pytest.mark.parametrize("has_own_key", [False, True])
def test_each_message_leads_to_the_next_step(pymw, lab, monkeypatch, has_own_key):
    project, port = lab
    if has_own_key:
        pymw("keys create")
    assert "ends in /pymw/" in pymw(f"account add http://127.0.0.1:{port}/", 2)
    url = f"http://127.0.0.1:{port}/pymw/"
    add = suggested(pymw(f"doctor {url}", 2))
    refusals = [pymw(add, 2, typed) for typed in ("\n", project.volunteer_key())]
    assert "account's page" not in "".join(refusals) and len(set(map(suggested, refusals))) == 1
    with monkeypatch.context() as on_the_server:
        on_the_server.chdir(project.folder)
        key = pymw(suggested(refusals[0]))
    pymw(add, typed=key)

    with pytest.raises((KeyFileError, InterfaceError)) as refusal:
        BOINCInterface(url)
    advice = str(refusal.value)
    doctor = pymw(f"doctor {url}", 1)
    assert advice in doctor and "takes your tasks" not in doctor and "keys create" not in doctor
    target, source = re.search(r"copy that to (.+?)\. The file is (\S+) in the project's", advice).groups()
    Path(target).parent.mkdir(exist_ok=True)
    shutil.copy(project.folder / source, target)
    assert "takes your tasks" in pymw(f"doctor {url}")
    BOINCInterface(url).close()


def test_a_stock_server_s_users_get_its_own_advice(pymw, monkeypatch):
    trusted = ["11" * 32]

    def answer(path, body):
        facts = Facts("pymw", tuple(trusted), 1).text().encode()
        return 200, {}, b"<query_batches>\n</query_batches>" if body else facts

    with web_server(answer) as url:
        assert "your account's page" in pymw(f"account add {url}", 2, "\n")
        monkeypatch.setenv(VARIABLE, "0" * 32)
        public = re.search(r"public +(\S+)", pymw(suggested(pymw(f"doctor {url}", 1))))[1]
        assert "send your key's .pub file to the project's owner" in pymw(f"doctor {url}", 1)
        trusted.append(Path(public).read_text().split()[1])
        assert "takes your tasks" in pymw(f"doctor {url}")


def test_a_socks_proxy_stops_only_what_needs_it(pymw, lab, monkeypatch):
    project, port = lab
    resolve = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda host, *rest: resolve("127.0.0.1", *rest))
    for name in ("http_proxy", "HTTP_PROXY", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv(PLAIN_HTTP, "1")
    monkeypatch.setenv("no_proxy", "localhost,127.0.0.0/8,::1")
    add = f"account add http://lab.example:{port}/pymw/"
    for scheme in ("socks", "socks5"):
        monkeypatch.setenv("all_proxy", f"{scheme}://127.0.0.1:{port}/")
        assert "set http_proxy to one, or add lab.example to no_proxy" in pymw(add, 2, project.owner_key())
    monkeypatch.setenv("no_proxy", "localhost,127.0.0.0/8,::1,lab.example")
    pymw(add, typed=project.owner_key())


def test_a_key_that_cannot_be_saved_goes_into_the_variable(pymw, lab, tmp_path, monkeypatch):
    project, port = lab
    (tmp_path / "laptop").touch()  # not even root can make a folder in it
    url = f"http://127.0.0.1:{port}/pymw/"
    assert f"the key in {VARIABLE}" in pymw(f"account add {url}", 2, project.owner_key())
    monkeypatch.setenv(VARIABLE, project.owner_key())
    BOINCInterface(url, key=project.folder / "keys/task.pem").close()
