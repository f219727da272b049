"""Certificates are renewed while the server runs, and errors in their files are reported."""

import os
import signal
import ssl
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from cryptography.hazmat.primitives import serialization
from pymw.errors import ProjectError
from pymw_packager.client_process import free_port
from pymw_server.embedded.http import serve
from pymw_server.embedded.http.tls import Certificate
from pymw_server.embedded.project import Project

from tests.embedded.conftest import make_certificate, served
from tests.embedded.server import Server
from tests.support.waiting import wait_for

pytestmark = pytest.mark.moderate

HOUR = 3600.0
DAY = 24 * HOUR


def shown(port: int) -> str:
    """The certificate that the server shows."""
    return ssl.get_server_certificate(("127.0.0.1", port), timeout=10)


@pytest.fixture
def server(project: Project, certificate: tuple[Path, Path]) -> Iterator[Server]:
    options = ("--certificate", str(certificate[0]), "--key", str(certificate[1]))
    server = Server(project.folder, free_port(), *options)
    server.start()
    yield server
    server.kill()


@pytest.mark.skipif(os.name != "posix", reason="there is no SIGHUP")
def test_sighup_reads_a_renewed_certificate(server: Server, certificate: tuple[Path, Path]) -> None:
    assert shown(server.port) == certificate[0].read_text()
    make_certificate(certificate[0].parent)
    server.signal(signal.SIGHUP)
    wait_for(
        lambda: shown(server.port) == certificate[0].read_text(), "the new one", tell=server.log.read_text
    )
    certificate[1].write_text("nonsense")
    server.signal(signal.SIGHUP)
    wait_for(lambda: "stays in use" in server.log.read_text(), "a word", tell=server.log.read_text)
    assert shown(server.port) == certificate[0].read_text()
    assert server.stop() == 0


def test_a_renewed_certificate_is_noticed(
    project: Project, certificate: tuple[Path, Path], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(serve, "RENEWAL_SECONDS", 0.1)
    with served(project, *certificate) as port:
        assert shown(port) == certificate[0].read_text()
        make_certificate(certificate[0].parent)
        wait_for(lambda: shown(port) == certificate[0].read_text(), "the new one")


@pytest.mark.parametrize(
    ("lifetime", "healthy", "overdue", "words"),
    [
        (160 * HOUR, 53 * HOUR - 12 * HOUR, 30 * HOUR, "in 30 hours"),  # certbot looks twice a day
        (45 * DAY, 14 * DAY, 10 * DAY, "in 10 days"),
        (90 * DAY, 29 * DAY, 20 * DAY, "in 20 days"),
        (398 * DAY, 29 * DAY, 20 * DAY, "in 20 days"),
    ],
)
def test_only_an_overdue_renewal_is_reported(
    tmp_path: Path, lifetime: float, healthy: float, overdue: float, words: str
) -> None:
    files = Certificate(*make_certificate(tmp_path, age=0, left=lifetime))
    end = time.time() + lifetime
    assert files.warning(end - lifetime) == files.warning(end - healthy) == ""
    assert f"expires {words}, and has not been renewed" in files.warning(end - overdue)
    assert "expired 3 days ago" in files.warning(end + 3 * DAY)


def test_the_warning_is_about_the_certificate_in_use(
    project: Project, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def notices() -> str:
        with project._reading() as db:
            return " ".join(text for (text,) in db.execute("SELECT text FROM notice"))

    monkeypatch.setattr(serve, "RENEWAL_SECONDS", 0.1)
    chain, key = make_certificate(tmp_path, age=40 * DAY, left=5 * DAY)
    files = Certificate(chain, key)
    with served(project, chain, key):
        wait_for(lambda: "expires in 5 days" in notices(), "the warning", tell=notices)
        make_certificate(tmp_path, age=100 * HOUR, left=60 * HOUR)
        wait_for(lambda: "certificate" not in notices(), "the end of the warning", tell=notices)
    key.write_text("a renewal that has copied only the chain")
    files.renew(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER))
    assert "expires in 5 days" in files.warning(time.time())


def test_bad_certificate_files_are_explained(tmp_path: Path, certificate: tuple[Path, Path]) -> None:
    chain, key = certificate
    (tmp_path / "other").mkdir()
    other, other_key = make_certificate(tmp_path / "other")
    with pytest.raises(ProjectError, match=f"{other_key} does not belong to the certificate {chain}"):
        Certificate(chain, other_key)
    with pytest.raises(ProjectError, match=r"absent\.pem cannot be read: No such file"):
        Certificate(chain, tmp_path / "absent.pem")
    with pytest.raises(ProjectError, match=f"{chain} is not in PEM form: .* PRIVATE KEY"):
        Certificate(chain, chain)
    secret = serialization.load_pem_private_key(key.read_bytes(), None)
    locked = serialization.BestAvailableEncryption(b"words")
    form = serialization.PrivateFormat.PKCS8
    key.write_bytes(secret.private_bytes(serialization.Encoding.PEM, form, locked))
    with pytest.raises(ProjectError, match=f"the key {key} needs a passphrase"):
        Certificate(chain, key)
    assert other.exists()
