"""An index that does not answer is not taken for one that has no such package."""

import subprocess
import sys
from base64 import b64encode
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread

import pytest
from pymw_packager.errors import FetchError, NoWheelError

from tests.packager.interpreters.small_wheels import installed
from tests.support.soak import more, only_soaking

pytestmark = pytest.mark.slow

PLATFORM = "i686-pc-linux-gnu"  # on which Debian's packages replace missing wheels


class _Index(BaseHTTPRequestHandler):
    """Answers with the status that the address begins with, but 404 if the password is right."""

    def do_GET(self) -> None:
        is_right = self.headers["Authorization"] == f"Basic {b64encode(b'me:right').decode()}"
        self.send_response(404 if is_right else int(self.path.split("/")[1]))
        self.send_header("WWW-Authenticate", "Basic")
        self.end_headers()

    def log_message(self, *arguments: object) -> None:
        """Keep silent."""


@pytest.fixture
def index(monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """The address of an index, which replaces all others."""
    for name in ("PIP_FIND_LINKS", "PIP_EXTRA_INDEX_URL", "http_proxy", "HTTP_PROXY"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("PIP_CONFIG_FILE", "/dev/null")
    with ThreadingHTTPServer(("127.0.0.1", 0), _Index) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield f"127.0.0.1:{server.server_port}"
        server.shutdown()


@pytest.mark.parametrize(
    ("status", "reason"), [(401, "401 Client Error"), *more((503, "503"), (404, "from versions: none"))]
)
def test_the_cause_is_named_without_the_password(
    status: int, reason: str, index: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PIP_INDEX_URL", f"http://me:secret@{index}/{status}/simple")
    with pytest.raises(FetchError, match=reason) as caught:
        installed(tmp_path, PLATFORM, "absent")
    assert isinstance(caught.value, NoWheelError) == (status == 404)
    assert "secret" not in str(caught.value)


@pytest.mark.parametrize("wanted", ["x @ {}/x-1-py3-none-any.whl", "git+{}/x.git"])
def test_a_url_that_cannot_be_reached_gets_the_cause(
    wanted: str, wheels: Path, closed_url: str, tmp_path: Path
) -> None:
    with pytest.raises(FetchError, match=r"127\.0\.0\.1.* failed: the connection") as caught:
        installed(tmp_path, PLATFORM, wanted.format(closed_url.replace("//", "//me:secret@")))
    assert "secret" not in str(caught.value)
    assert not isinstance(caught.value, NoWheelError)


def test_a_project_whose_build_tools_cannot_be_fetched_gets_the_cause(
    index: str, closed_url: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "project").mkdir()
    (tmp_path / "project/pyproject.toml").write_text('[build-system]\nrequires = ["absent"]\n')
    monkeypatch.setenv("PIP_INDEX_URL", closed_url)
    monkeypatch.setenv("PIP_RETRIES", "1")
    with pytest.raises(FetchError, match="failed: the connection was refused"):
        installed(tmp_path, PLATFORM, str(tmp_path / "project"))


@only_soaking("installs a newer pip; other tests have a password")
def test_the_keyring_knows_the_password(index: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    # An older pip, such as Debian 12's, asks the keyring only where it may also ask the user.
    newer_pip = ["install", "--quiet", "--no-compile", "--target", tmp_path / "pip", "pip==24.0"]
    subprocess.run([sys.executable, "-m", "pip", *newer_pip], check=True)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path / "pip"))
    keyring = tmp_path / "bin" / "keyring"
    keyring.parent.mkdir()
    keyring.write_text("#!/bin/sh\necho right\n")
    keyring.chmod(0o755)
    monkeypatch.setenv("PATH", f"{keyring.parent}:/usr/bin:/bin")
    monkeypatch.setenv("PIP_INDEX_URL", f"http://me@{index}/401/simple")
    with pytest.raises(NoWheelError, match="from versions: none"):
        installed(tmp_path, PLATFORM, "absent")
