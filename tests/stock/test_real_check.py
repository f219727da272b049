"""On a real BOINC server, pymw_setup --check finds what stops a client or a program, and nothing else."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pymw
import pytest
from pymw import errors
from pymw.boinc.remote.account_key import VARIABLE
from pymw_server.protocol import code_signing

from tests.stock.real_conformance import SOON, needs_server
from tests.stock.real_neighbour import opened
from tests.stock.real_server import RealServer

pytestmark = needs_server

_MOVE = "UPDATE app_version SET xml_doc = REPLACE(xml_doc, %s, %s)"


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[RealServer]:
    with opened(tmp_path_factory) as made:
        made.install("--quorum", 1, *made.options)
        assert faults(made) == ""
        yield made


def faults(server: RealServer) -> str:
    return "\n".join(re.findall("^  FAULT  (.*\n.*)", server.check(), re.MULTILINE))


@contextmanager
def with_mode(path: Path, mode: int) -> Iterator[None]:
    before = path.stat().st_mode
    path.chmod(mode)
    try:
        yield
    finally:
        path.chmod(before)


@contextmanager
def with_text(path: Path, text: str) -> Iterator[None]:
    before = path.read_text() if path.exists() else None
    path.write_text(text)
    try:
        yield
    finally:
        if before is None:
            path.unlink()
        else:
            path.write_text(before)


def test_a_compressed_file_that_the_web_server_cannot_read(server: RealServer) -> None:
    newest = max(server.home.download_dir.glob("pymw_*.exe.gz"), key=lambda path: path.stat().st_mtime)
    with with_mode(newest, 0o600):
        assert f"{newest.name} answers 403" in faults(server)


def test_app_versions_that_still_have_the_project_s_old_url(server: RealServer) -> None:
    url = f"{server.home.download_url}/pymw_"
    old = f"{server.home.download_url}_of_last_year/pymw_"
    server.database.change(_MOVE, (url, old))
    try:
        assert old in faults(server)
    finally:
        server.database.change(_MOVE, (old, url))


def test_a_code_signing_key_that_has_not_signed_the_app_versions(server: RealServer) -> None:
    with with_text(server.home.key_dir / "code_sign_public", code_signing.generate().public.text()):
        assert "clients refuse it" in faults(server)


def test_uploads_that_the_owner_has_stopped(server: RealServer) -> None:
    with with_text(server.home.folder / "stop_upload", ""):
        assert "File uploads are temporarily disabled" in faults(server)


def test_an_upload_directory_that_the_web_server_cannot_write_to(server: RealServer) -> None:
    with with_mode(server.home.upload_dir, 0o750):
        assert "can't write to upload_dir" in faults(server)


def test_a_scheduler_that_takes_no_posts(server: RealServer) -> None:
    rule = '<Files "cgi">\nRequire method GET\n</Files>\n'
    with with_text(server.home.folder / "cgi-bin" / ".htaccess", rule):
        assert "cgi answers 403" in faults(server)


def test_a_page_for_programs_that_is_refused(server: RealServer) -> None:
    rule = '<Files "submit_rpc_handler.php">\nRequire all denied\n</Files>\n'
    with with_text(server.home.folder / "html" / "user" / ".htaccess", rule):
        assert "403" in faults(server)


def test_an_account_key_that_the_project_refuses(server: RealServer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv(VARIABLE, "0" * 32)
    assert "account key" in faults(server)


def test_a_program_can_upload_what_the_check_says_and_no_more(server: RealServer) -> None:
    """With PHP's factory settings."""
    assert "accepts input files of 2 MB, but not of 4 MB" in server.check()
    server.start_clients(1)
    with pymw.Master("boinc", project=server.home.master_url) as master:
        small, large = (master.submit(len, os.urandom(nbytes)) for nbytes in (1_900_000, 3_000_000))
        assert small.result(SOON) == 1_900_000
        with pytest.raises(errors.PyMWError, match="upload_max_filesize"):
            large.result(SOON)
