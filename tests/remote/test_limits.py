"""What PyMW has combined never fails on a limit of the server that each part would pass."""

from __future__ import annotations

import email
import json
import random
from contextlib import closing, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

import httpx
import pymw
import pytest
from pymw.boinc.protocol.backend import LimitExceeded
from pymw.boinc.remote.backend import RemoteBackend

from tests.master.interfaces.tasks import SOON
from tests.remote.test_backend import BATCH, jobs
from tests.remote.test_foreign_answers import proxy

pytestmark = pytest.mark.slow

MB = 1 << 20


@dataclass
class Limits:
    """A web server and PHP 8.2, with the factory settings, and the answers of BOINC's release 1.6.2."""

    client_max_body_size: int = 1024 * MB
    post_max_size: int = 8 * MB
    upload_max_filesize: int = 2 * MB
    max_file_uploads: int = 20

    def answer(self, body):
        """Return how a request is refused; None if it is not."""
        if len(body) > self.client_max_body_size:
            return 413, {}, b"<h1>413 Request Entity Too Large</h1>"
        if len(body) > self.post_max_size:
            return self._error("can't parse request message: ")
        if not body.startswith(b"--"):
            return None
        head = b"Content-Type: multipart/form-data; boundary=" + body.split(None, 1)[0][2:] + b"\r\n\r\n"
        parts = email.message_from_bytes(head + body).get_payload()
        sizes = [len(part.get_payload(decode=True)) for part in parts if part.get_filename()]
        if len(sizes) > self.max_file_uploads:
            return self._error(
                f"# of uploaded files ({self.max_file_uploads}) doesn't agree with request ({len(sizes)})"
            )
        if max(sizes) > self.upload_max_filesize:
            return self._error(
                "a upload failed because: The uploaded file exceeds upload_max_filesize of php.ini."
            )
        if b'name="MAX_FILE_SIZE"' in body:
            return self._error("a upload failed because: The uploaded file exceeds the MAX_FILE_SIZE")
        return None

    def _error(self, reason):
        return 200, {}, f"<error><error_num>-1</error_num><error_msg>{reason}</error_msg></error>".encode()


@contextmanager
def as_stock_server(site, limits):
    """Yield a URL at which an embedded project looks like a stock server with these limits."""
    facts = httpx.get(f"{site.url}pymw.json", trust_env=False).json()
    facts |= {"agreements": [], "messages": False, "targets": []}

    def intercept(request):
        if request == b"/pymw.json":
            return 200, {}, json.dumps(facts).encode()
        return limits.answer(request.partition(b".php")[2])

    with proxy(site, intercept) as url:
        yield url


LOWERED = [
    Limits(client_max_body_size=MB // 2),
    Limits(post_max_size=MB // 3),
    Limits(upload_max_filesize=MB // 4, max_file_uploads=1),
]


@pytest.mark.parametrize("limits", [Limits(), *LOWERED])
def test_jobs_of_the_largest_size_and_many_jobs_are_accepted(idle, limits, monkeypatch):
    monkeypatch.setenv("PYMW_ACCOUNT_KEY", idle.key)
    with as_stock_server(idle, limits) as url, closing(RemoteBackend(url)) as backend:
        most = min(limits.client_max_body_size, limits.post_max_size, limits.upload_max_filesize)
        assert most / 2 < backend.max_input() < most
        many = jobs(backend, 130 if limits.max_file_uploads > 1 else 4)
        for number in range(3):
            many[number] = replace(
                many[number], arguments=random.Random(number).randbytes(backend.max_input())
            )
        backend.submit(many, BATCH)
        assert idle.project.counts().workunits == len(many)
        backend.forget(BATCH)


def test_a_task_that_is_too_large_fails_alone(site):
    limits = Limits(upload_max_filesize=MB // 4)
    with as_stock_server(site, limits) as url, pymw.Master("boinc", project=url) as master:
        sizes = [10, MB // 3, 20, MB // 2]
        futures = [master.submit(len, random.Random(1).randbytes(size)) for size in sizes]
        assert [future.result(SOON) for future in futures[::2]] == sizes[::2]
        for future in futures[1::2]:
            with pytest.raises(LimitExceeded, match="raise upload_max_filesize"):
                future.result(SOON)


def test_a_map_passes_a_limit_that_was_lowered_while_the_program_ran(site, monkeypatch, caplog):
    monkeypatch.setattr("pymw.interfaces.packing.calls_per_job.Sizes.next", lambda *_: 2)
    limits = Limits()
    arguments = [random.Random(number).randbytes(200_000) for number in range(2)]
    with as_stock_server(site, limits) as url:
        interface = pymw.BOINCInterface(url)
        assert interface.max_input() > MB
        limits.upload_max_filesize = MB // 4
        with pymw.Master(interface) as master:
            assert list(master.map(len, arguments, timeout=SOON)) == [200_000] * 2
            assert interface.max_input() < MB // 4
    assert "raise upload_max_filesize" in caplog.text


def test_a_server_without_uploads_is_not_said_to_have_a_low_limit(idle, monkeypatch):
    monkeypatch.setenv("PYMW_ACCOUNT_KEY", idle.key)
    with (
        as_stock_server(idle, Limits(max_file_uploads=0)) as url,
        closing(RemoteBackend(url)) as backend,
        pytest.raises(pymw.errors.ProjectError, match="turn on file_uploads"),
    ):
        backend.stage(b"code", BATCH)


def size_of(name):
    return Path(name).stat().st_size


def test_a_map_with_large_arguments_passes_the_factory_limits(site):
    arguments = [random.Random(number).randbytes(100_000) for number in range(300)]
    with as_stock_server(site, Limits()) as url, pymw.Master("boinc", project=url) as master:
        assert list(master.map(len, arguments)) == [100_000] * 300


def test_a_map_with_many_files_passes_the_factory_limits(site, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    sizes = {f"{number}.bin": 900_000 if number % 30 == 0 else 60_000 + number for number in range(300)}
    for name, size in sizes.items():
        Path(name).write_bytes(random.Random(name).randbytes(size))
    with as_stock_server(site, Limits()) as url, pymw.Master("boinc", project=url, files=True) as master:
        assert list(master.map(size_of, list(sizes))) == list(sizes.values())
