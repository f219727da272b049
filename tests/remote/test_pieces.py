"""Layers reach a stock server in pieces that PHP accepts with its default settings."""

from __future__ import annotations

import random
import threading
import tracemalloc
from collections.abc import Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from pymw.boinc.protocol import job_names
from pymw.boinc.protocol.backend import LimitExceeded, Unreachable
from pymw.boinc.remote import contents
from pymw.boinc.remote.account_key import AccountKey
from pymw.boinc.remote.contents import Content
from pymw.boinc.remote.http import HttpClient, Reply
from pymw.boinc.remote.rpc import Rpc
from pymw.boinc.remote.submission import Submission
from pymw.interfaces.preparation import Preparation, Uploads

from tests.remote.web_server import web_server


class Php:
    """The calls of job_file.php, with the limits of a fresh php.ini."""

    def __init__(self) -> None:
        self.files: dict[str, bytes] = {}

    def accepts_file(self, nbytes: int) -> bool:
        return nbytes <= 2 << 20

    def again(self, call: Any, *_: object) -> Any:
        return call()

    def absent_files(self, names: Sequence[str], keep_until: float) -> list[str]:
        return [name for name in names if name not in self.files]

    def upload_files(self, files: Mapping[str, Content], keep_until: float, advance: Any) -> None:
        sizes = list(map(contents.size, files.values()))
        assert max(sizes) <= 2 << 20 and sum(sizes) < 8 << 20 and len(sizes) <= 20
        for name, content in files.items():
            with contents.opened(content) as file:
                self.files[name] = file.read()


def test_a_large_layer_is_uploaded_in_pieces_unless_the_project_has_it(tmp_path: Path) -> None:
    content, path = random.Random(1).randbytes(27_000_000), tmp_path / "layer"
    path.write_bytes(content)
    php: Any = Php()
    with ThreadPoolExecutor(2) as executor:
        submission = Submission(php, executor, threading.Event())
        pieces = submission.upload_in_pieces({"large": path, "small": b"x"})
        assert b"".join(php.files[name] for name in pieces["large"]) == content
        assert all(name == job_names.remote_file("bundle", php.files[name]) for name in pieces["large"])
        assert php.files["small"] == b"x" and "small" not in pieces
        php.files = {"large": content}
        assert submission.upload_in_pieces({"large": path}) == {"large": pieces["large"]}
        assert php.files.keys() == {"large"}


def test_a_layer_is_never_in_memory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    size, path = 9_000_001, tmp_path / "layer"
    path.write_bytes(random.Random(1).randbytes(size))
    sent = []

    def send(_method: str, _path: str, body: Iterable[bytes], headers: Mapping[str, str]) -> Reply:
        sent.append(sum(map(len, body)))
        assert sent[-1] == int(headers["Content-Length"])
        return Reply(200, "text/xml", b"<upload_files><success/></upload_files>")

    with HttpClient("http://127.0.0.1:9/") as http, ThreadPoolExecutor(1) as executor:
        rpc = Rpc(http, AccountKey("0" * 32), threading.Event(), 0.0)
        monkeypatch.setattr(http, "ask", send)
        monkeypatch.setattr(rpc, "absent_files", lambda names, _: names)
        monkeypatch.setattr(rpc, "accepts_file", lambda _: True)
        tracemalloc.start()
        try:
            Submission(rpc, executor, threading.Event()).upload_in_pieces({"layer": path})
            _, peak = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
    assert size < sum(sent) < size + 10_000
    assert peak < 1_500_000  # less than one piece


def test_an_upload_that_waits_for_the_server_says_so(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pymw.boinc.remote.submission._PAUSE", 0.0)
    preparation, shown = Preparation(), []

    class Restarting(Php):
        def absent_files(self, names: Sequence[str], keep_until: float) -> list[str]:
            shown.append(getattr(preparation.reason(), "text", None))
            return super().absent_files(names, keep_until)

        def upload_files(self, files: Mapping[str, Content], keep_until: float, advance: Any) -> None:
            if len(shown) == 1:
                raise Unreachable("the server cannot be reached")
            super().upload_files(files, keep_until, advance)

    php: Any = Restarting()
    with ThreadPoolExecutor(1) as executor:
        Submission(php, executor, threading.Event()).upload({"layer": bytes(10**6)}, Uploads(preparation))
    assert shown == [None, "the server cannot be reached", "uploading: packages and files, 0 bytes of 1 MB"]
    assert list(php.files) == ["layer"]


@pytest.mark.parametrize(
    ("status", "reason", "setting"),
    [
        (413, "", "client_max_body_size"),
        (413, "can't parse request message: ", "client_max_body_size"),  # Apache lets PHP run all the same
        (200, "can't parse request message: ", "post_max_size"),
        (200, "a upload failed because: The uploaded file exceeds upload_max_filesize", "upload_max"),
        (200, "# of uploaded files (1) doesn't agree with request (2)", "max_file_uploads"),
    ],
)
def test_a_refused_upload_names_its_limit_and_is_not_repeated(
    status: int, reason: str, setting: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    uploads = []

    def answer(path: str, _body: bytes) -> tuple[int, dict[str, str], bytes]:
        uploads.append(path)
        error = f"<error><error_num>-1</error_num><error_msg>{reason}</error_msg></error>"
        return status, {}, error.encode() if reason else b"<h1>413 Request Entity Too Large</h1>"

    with web_server(answer) as url, HttpClient(url) as http, ThreadPoolExecutor(1) as executor:
        rpc = Rpc(http, AccountKey("0" * 32), threading.Event(), 60.0)
        monkeypatch.setattr(rpc, "absent_files", lambda names, _: names)
        with pytest.raises(LimitExceeded, match=f"raise {setting}.*; the upload has 2 MB$"):
            Submission(rpc, executor, threading.Event()).upload({"layer": bytes(2_000_000)})
    assert len(uploads) == 1
