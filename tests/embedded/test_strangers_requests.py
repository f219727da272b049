"""A long request takes seconds to read, so anyone could stop the server if its event loop did that."""

import threading

import pytest
from pymw.boinc.protocol import markup

from tests.remote.uploads import multipart

pytestmark = pytest.mark.moderate

REQUEST = "<upload_files><authenticator>wrong</authenticator></upload_files>"


@pytest.mark.parametrize(
    ("page", "has_files"),
    [("submit_rpc_handler.php", False), ("job_file.php", False), ("job_file.php", True)],
)
def test_a_request_without_the_key_is_not_read_in_the_event_loop(site, monkeypatch, page, has_files):
    readers, elements = set(), markup.elements

    def noting(text):
        readers.add(threading.current_thread())
        return elements(text)

    monkeypatch.setattr(markup, "elements", noting)
    if has_files:
        kind, body = multipart(REQUEST, {})
        answer = site.ask("POST", f"/pymw/{page}", content=body, headers={"Content-Type": kind})
    else:
        answer = site.post(f"/pymw/{page}", request=REQUEST)
    assert "bad authenticator" in answer.text
    assert readers and threading.current_thread() not in readers
