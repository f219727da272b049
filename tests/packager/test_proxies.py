"""A proxy of the environment matters only to the requests that need it."""

import os
import socket
from contextlib import closing

import pytest
from pymw_packager import downloads
from pymw_packager.downloader import Downloader
from pymw_packager.errors import FetchError, NoWheelError
from pymw_packager.interpreters import pip

from tests.remote.web_server import web_server

GNOME = "localhost,127.0.0.0/8,::1"


@pytest.fixture
def server(monkeypatch):
    """The port of a server that answers with what it is asked for. All names lead to it."""
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    resolve = socket.getaddrinfo
    with web_server(lambda path, body: (200, {}, path.encode())) as url:
        port = int(url.rstrip("/").rpartition(":")[2])
        monkeypatch.setattr(socket, "getaddrinfo", lambda _, *rest: resolve("127.0.0.1", *rest))
        monkeypatch.setenv("all_proxy", f"socks://127.0.0.1:{port}/")
        yield port


def asked(url):
    """Return the request's target: a proxy is asked for the whole URL."""
    with closing(Downloader(downloads.FOR_PIP)) as downloader, downloader.open(url) as response:
        return response.read().decode()


@pytest.mark.parametrize(
    ("no_proxy", "host"),
    [
        (GNOME, "127.0.0.1"),
        (GNOME, "localhost"),
        ("fe80::/10, Mirror.example", "mirror.example"),
        ("*.lab.example", "mirror.lab.example"),
        (".lab.example", "mirror.lab.example"),
        ("mirror.example:{port}", "mirror.example"),
        ("http://mirror.example", "mirror.example"),
        ("*", "mirror.example"),
    ],
)
def test_an_exempt_host_is_asked_directly(server, monkeypatch, no_proxy, host):
    monkeypatch.setenv("no_proxy", no_proxy.format(port=server))
    assert asked(f"http://{host}:{server}/file") == "/file"


@pytest.mark.parametrize("scheme", ["socks", "socks5"])
def test_both_remedies_for_a_socks_proxy_work(server, monkeypatch, scheme):
    url = f"http://mirror.example:{server}/file"
    monkeypatch.setenv("all_proxy", f"{scheme}://anna:secret@127.0.0.1:{server}/")
    monkeypatch.setenv("no_proxy", f"{GNOME},ror.example,mirror.example:1")
    with pytest.raises(
        FetchError, match=r"set http_proxy to one, or add mirror\.example to no_proxy"
    ) as error:
        asked(url)
    assert "secret" not in str(error.value)
    monkeypatch.setenv("http_proxy", f"127.0.0.1:{server}")
    assert asked(url) == url
    monkeypatch.setenv("no_proxy", "mirror.example")
    assert asked(url) == "/file"


@pytest.mark.slow
def test_pip_s_refusal_of_a_socks_proxy_has_a_remedy_that_works(server, monkeypatch, tmp_path):
    monkeypatch.setenv("no_proxy", "localhost")
    monkeypatch.setenv("PIP_CONFIG_FILE", os.devnull)
    for name in ("PIP_EXTRA_INDEX_URL", "PIP_FIND_LINKS", "PIP_NO_INDEX", "PIP_PROXY"):
        monkeypatch.delenv(name, raising=False)
    command = ["download", "--index-url", f"http://127.0.0.1:{server}/", "--dest", str(tmp_path), "fitter"]
    with pytest.raises(FetchError, match=r"pip cannot use the SOCKS proxy; .* add the server to no_proxy"):
        pip.run(command, "no wheel")
    monkeypatch.setenv("no_proxy", GNOME)
    with pytest.raises(NoWheelError):  # the index has answered
        pip.run(command, "no wheel")
