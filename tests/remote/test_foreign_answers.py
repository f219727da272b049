"""Something else answers at the project's URL for a while: a maintenance page, a proxy, a login page."""

import itertools
import threading
from urllib.parse import urlsplit

import pymw
import pytest
from pymw.boinc.protocol.backend import Unreachable
from pymw.boinc.remote.account_key import AccountKey
from pymw.boinc.remote.http import HttpClient
from pymw.boinc.remote.rpc import Rpc
from pymw.errors import ProjectError

from tests.embedded.conftest import served
from tests.master.interfaces.tasks import same
from tests.remote.foreign import proxy
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

PAGE = {"Content-Type": "text/html"}
FORBIDDEN = (403, PAGE, b"<html>Forbidden</html>")
FOREIGN = [
    (200, PAGE, b"<html>Please accept the hotel's terms.</html>"),
    (200, PAGE, b"<html><title>ERROR: Access denied</title>\nAsk your administrator.</html>"),
    (302, {"Location": "/login"}, b""),
    (400, {}, b"Invalid HTTP request received."),
    FORBIDDEN,
    (404, PAGE, b"<html>Not Found</html>"),
]
REQUESTS = [
    *(b"query_files", b"upload_files", b"create_batch", b"submit_batch", b"query_batch2"),
    *(b"query_completed_job", b"query_job", b"get_output.php"),
]


@pytest.fixture(autouse=True)
def short_pauses(monkeypatch):
    monkeypatch.setattr("pymw.boinc.remote.rpc._PAUSES", (0.01,))
    monkeypatch.setattr("pymw.boinc.remote.submission._PAUSE", 0.01)


def test_a_task_outlasts_each_foreign_answer_to_each_request(site):
    answers = {request: list(FOREIGN) for request in REQUESTS}
    instead_of_news = itertools.cycle(FOREIGN)

    def intercept(request):
        if b"wait_for_jobs" in request:  # a true answer would make the queries needless
            return next(instead_of_news)
        for name, left in answers.items():
            if left and name in request:
                return left.pop()
        return None

    with proxy(site, intercept) as url, pymw.Master("boinc", url, environment=False) as master:
        assert master.submit(same, 7).result(120) == 7
    assert not any(answers.values())


def test_a_task_that_cannot_be_submitted_says_why_at_once(site):
    def intercept(request):
        return FORBIDDEN if b"query_files" in request and not is_open.is_set() else None

    is_open = threading.Event()
    with proxy(site, intercept) as url, pymw.Master("boinc", url, environment=False) as master:
        future = master.submit(same, 1)
        try:
            wait_for(lambda: "status 403" in master.why())
        finally:
            future.cancel()
            is_open.set()


def test_a_result_that_never_comes_holds_up_no_other_and_fails_in_the_end(site, monkeypatch, caplog):
    blocked = []

    def intercept(request):
        if b"get_output.php" not in request:
            return None
        result = urlsplit(request).query.split(b"&")[1]
        if not blocked:
            blocked.append(result)
        return FORBIDDEN if result in blocked else None

    with proxy(site, intercept) as url, pymw.Master("boinc", url, environment=False) as master:
        first = master.submit(same, 1)
        wait_for(lambda: blocked)
        assert master.submit(same, 2).result(120) == 2
        assert not first.done()
        monkeypatch.setattr("pymw.boinc.remote.collection._GIVE_UP", 0.0)
        assert "its output is unavailable" in str(first.exception(120))
    assert caplog.text.count("(status 403); results stay at the project") == 1


def test_a_foreign_certificate_is_an_outage_only_after_the_url_has_worked(idle, certificate):
    """With https, that is all that a program sees of a login page."""
    with served(idle.project, *certificate) as port, HttpClient(f"https://127.0.0.1:{port}/pymw/") as http:
        calls = Rpc(http, AccountKey(idle.key), threading.Event(), 0.0)
        with pytest.raises(ProjectError, match="SSL_CERT_FILE") as caught:
            calls.batches("")
        assert not isinstance(caught.value, Unreachable)
        http.has_worked = True
        with pytest.raises(Unreachable, match="has no valid certificate"):
            calls.batches("")
