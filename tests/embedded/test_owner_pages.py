"""Pages and actions for the owner only."""

import hashlib
import html
import re
import time
from collections.abc import Iterator
from contextlib import closing
from urllib.parse import urlencode

import pytest
from pymw.boinc.protocol.exit_statuses import ABORTED_VIA_GUI
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database, problems
from pymw_server.embedded.web import listings, owner
from pymw_worker.boinc.exit_codes import CHILD_FAILED, INIT_FAILURE, WITH_ROOM

from tests.embedded import filled
from tests.embedded.computers import Bench
from tests.embedded.server_core import KEY, WORKER
from tests.embedded.site import OWNER, PRIVATE, Site, read

pytestmark = pytest.mark.slow


def test_the_owner_s_pages_need_the_key(full: Site) -> None:
    for page in PRIVATE:
        answer = full.get(f"{OWNER}/{page}")
        assert (answer.status_code, answer.headers["location"], answer.text) == (303, OWNER, "")
    full.cookies.set(owner.COOKIE, "x" * 43, domain="127.0.0.1", path=OWNER)
    assert full.get(f"{OWNER}/running").status_code == 303


def test_wrong_keys_are_rejected_and_rate_limited(full: Site) -> None:
    for key in ("", "0" * 32, "\u20ac", full.project.owner_key()[:-1]):
        answer = full.post(f"{OWNER}/sign_in", key=key)
        assert answer.status_code == 403 and "not the owner" in html.unescape(answer.text)
        assert "set-cookie" not in answer.headers
    answers = [full.post(f"{OWNER}/sign_in", key="no").status_code for _ in range(owner.SIGN_INS_PER_MINUTE)]
    assert answers[0] == 403 and answers[-1] == 429
    assert full.sign_in().status_code == 429


def test_the_cookie_is_not_the_key_and_is_hidden_from_scripts_and_other_sites(full: Site) -> None:
    cookie = full.sign_in().headers["set-cookie"]
    assert "HttpOnly" in cookie and "SameSite=strict" in cookie and "Path=/pymw/owner" in cookie
    assert full.project.owner_key() not in cookie and "Secure" not in cookie
    assert "Running jobs" in read(full, f"{OWNER}/running")


def test_over_https_the_cookie_is_marked_secure(project: Project) -> None:
    site = Site(project, url="https://lab.example.org/pymw/")
    # The proxy's host is not the one that the browser sees.
    answer = site.post(f"{OWNER}/sign_in", "https://lab.example.org", key=project.owner_key())
    site.close()
    assert answer.status_code == 303 and "Secure" in answer.headers["set-cookie"]


def test_a_session_ends_by_signing_out_and_by_expiry(full: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    full.sign_in()
    kept = full.cookies[owner.COOKIE]
    full.post(f"{OWNER}/sign_out", form_token=full.form_token())
    full.cookies.set(owner.COOKIE, kept, domain="127.0.0.1", path=OWNER)
    assert full.get(f"{OWNER}/running").status_code == 303
    full.cookies.clear()
    monkeypatch.setattr(owner, "SESSION_SECONDS", -1.0)
    full.sign_in()
    assert full.get(f"{OWNER}/running").status_code == 303


def test_a_form_of_another_site_does_nothing(full: Site) -> None:
    assert (
        full.post(f"{OWNER}/sign_in", "http://evil.example", key=full.project.owner_key()).status_code == 403
    )
    full.sign_in()
    token, name = full.form_token(), "sweep_000600"
    full.post(f"{OWNER}/cancel", name=name)
    full.post(f"{OWNER}/cancel", name=name, form_token="x")
    for origin in ("null", "http://evil.example", "http://127.0.0.1"):
        full.post(f"{OWNER}/cancel", origin, name=name, form_token=token)
        full.post(f"{OWNER}/cancel_batch", origin, batch="sweep/5", form_token=token)
        full.post(f"{OWNER}/sign_out", origin, form_token=token)
    assert full.ask("GET", f"{OWNER}/cancel", params={"name": name}).status_code == 405
    assert full.project.state_of([name])[name].state == "unsent"
    assert full.get(f"{OWNER}/running").status_code == 200


def test_the_owner_cancels_a_task_and_a_batch(full: Site) -> None:
    full.sign_in()
    token = full.form_token()
    answer = full.post(f"{OWNER}/cancel", name="sweep_000600", id="600", form_token=token)
    assert answer.headers["location"] == f"{OWNER}/task/600"
    assert "cancelled" in read(full, f"{OWNER}/task/600")
    before = full.project.counts()
    full.post(f"{OWNER}/cancel_batch", batch="sweep/5", form_token=token)
    after = full.project.counts()
    assert after.failed - before.failed == 6 and after.succeeded == before.succeeded
    assert "open" not in re.findall('class="state">([a-z]+)<', read(full, f"{OWNER}/all", batch="sweep/5"))


def test_what_runs_is_listed_with_who_has_it_and_until_when(full: Site) -> None:
    with full.project._writing() as db:
        db.execute("UPDATE host SET last_rpc = ?, domain_name = ?", (time.time(), filled.HOSTILE))
    full.sign_in()
    page = read(full, f"{OWNER}/running")
    assert len(re.findall('data-label="deadline"', page)) == 18
    assert "sweep_000553" in page and "in 2" in page
    assert "&lt;script&gt;" in page and "<script" not in page


def test_a_failed_task_tells_why(full: Site) -> None:
    filled.add_log(
        full.project, 23, b"<b>out</b>\x00", b"\xff warn", "Traceback: <i>" + "y" * 100_000 + "END"
    )
    full.sign_in()
    assert "sweep_000023" in read(full, f"{OWNER}/failed")
    page = read(full, f"{OWNER}/task/23")
    for text in ("failed on 1 computer: MemoryError: too much", "195: the process of the task died"):
        assert text in page
    assert "&lt;b&gt;out&lt;/b&gt;" in page and "\ufffd warn" in page and "yyyEND" in page
    assert "<script" not in page and "<b>" not in page and "\x00" not in page and len(page) < 30_000


@pytest.fixture
def bench(project: Project) -> Iterator[Bench]:
    """A scheduler for the project whose pages `site` shows."""
    with closing(database.connect(Layout(project.folder).database)) as db:
        db.execute("INSERT INTO authenticator VALUES (?, 1)", (hashlib.sha256(KEY.encode()).digest(),))
        db.execute("INSERT INTO app_version VALUES (1, 'p', 100, '7.20.0', 0)")
        db.execute("INSERT INTO app_file VALUES (1, 0, 'main', 1, '', 'sig')")
        db.execute("INSERT INTO app_file VALUES (1, 1, ?, 1, '', 'sig')", (WORKER,))
        yield Bench(db)


KILLED = f"the task was killed\npymw killed: {WITH_ROOM}\npymw unloadable: busy\npymw exit status: 206\n"


@pytest.mark.parametrize(
    ("computers", "status", "stderr", "state"),
    [
        (1, 0, KILLED, "failed on 1 computer: .*killed"),
        (2, 0, KILLED, "failed on 2 computers: .*killed"),
        (2, INIT_FAILURE, "", "failed on 2 computers: .*could not be loaded"),
        (2, CHILD_FAILED, "", "failed on 2 computers: .*died"),
        (1, ABORTED_VIA_GUI, "", "no computer finished it$"),
    ],
    ids=["killed on one", "killed on two", "not loaded", "crashed", "aborted"],
)
def test_a_failed_job_tells_on_how_many_computers_it_has_failed(
    site: Site, bench: Bench, computers: int, status: int, stderr: str, state: str
) -> None:
    clients = [bench.client() for _ in range(computers)]
    bench.submit("a")
    for client in clients * 6:
        for name in bench.ask(client):
            client.end(name, status=status, stderr=stderr)
        bench.ask(client, wants_work=False)
        bench.now += 3600
        bench.tidy()
    site.sign_in()
    (shown,) = re.findall('class="state bad">([^<]*)<', read(site, f"{OWNER}/failed"))
    assert re.match(state, shown), shown


@pytest.mark.parametrize("content", [b"", b"\x1f\x8b garbage", b"0" * 5_000_000])
def test_a_damaged_log_does_no_harm(full: Site, content: bytes) -> None:
    filled.add_log(full.project, 23, b"", b"", "").write_bytes(content)
    full.sign_in()
    assert "The log " in read(full, f"{OWNER}/task/23")


def test_the_first_page_shows_counts_problems_and_how_far_the_work_is(full: Site) -> None:
    with full.project._writing() as db:
        problems.put_notice(db, "test", "The certificate ends in 9 days.", time.time())
    assert full.sign_in().headers["location"] == f"{OWNER}/overview"
    page = read(full, f"{OWNER}/overview")
    places = [
        page.index(text) for text in ("The certificate ends", "<dt>tasks waiting", ">Functions<", "<figure>")
    ]
    assert places == sorted(places)
    assert "24×</span> <a" in page and "MemoryError: too much" in page
    assert re.search(r"\d+ of \d+, about \d+", page)


def test_the_first_page_says_how_many_are_connected_and_stays_up_to_date(full: Site) -> None:
    with full.project._writing() as db:
        db.execute(
            "UPDATE host SET period = 5, last_rpc = ? - CASE id WHEN 3 THEN 1 ELSE 100 END", (time.time(),)
        )
    full.sign_in()
    page = read(full, f"{OWNER}/overview")
    assert re.search(r"computer connected now</dt><dd><a [^>]+>1<", page)
    assert 'http-equiv="refresh"' in page
    assert 'http-equiv="refresh"' not in read(full, f"{OWNER}/overview?still")


def test_a_page_with_errors_does_not_say_that_no_task_has_failed(full: Site) -> None:
    with full.project._writing() as db:
        db.execute("UPDATE workunit SET error_mask = 0")
    full.sign_in()
    page = read(full, f"{OWNER}/failed")
    assert "MemoryError: too much" in page and "No task has failed." not in page
    assert "No task has failed for good" in page


def test_a_task_that_raised_is_not_shown_as_done(full: Site) -> None:
    with full.project._writing() as db:
        db.execute("UPDATE result SET problem = 'ValueError: <b>' WHERE id = 1")
    full.sign_in()
    assert "raised ValueError: &lt;b&gt;" in read(full, f"{OWNER}/task/1")


def test_a_computer_is_found_and_banned(full: Site) -> None:
    full.sign_in()
    found = read(full, f"{OWNER}/computers", search="DESK-12", errors="1")
    assert re.findall(r"owner/computer/(\d+)", found) == ["12"]
    page = read(full, f"{OWNER}/computers", errors="1")
    errors = list(map(int, re.findall(r'errors in a row" class="n[^"]*">(\d+)<', page)))
    assert errors[0] > 0 and errors == sorted(errors, reverse=True)
    assert "No computer is like that" in read(full, f"{OWNER}/computers", search="%")
    token = full.form_token()
    full.post(f"{OWNER}/ban", computer="12", form_token="x")
    assert "It gets no tasks" not in read(full, f"{OWNER}/computer/12")
    full.post(f"{OWNER}/ban", computer="12", form_token=token)
    assert "It gets no tasks" in read(full, f"{OWNER}/computer/12")
    full.post(f"{OWNER}/ban", computer="12", lift="1", form_token=token)
    assert "It gets no tasks" not in read(full, f"{OWNER}/computer/12")


def test_computers_are_shown_to_the_owner(full: Site) -> None:
    full.sign_in()
    page = read(full, f"{OWNER}/computers")
    assert "desk-1.secret-domain.example" in page and "macOS, Apple silicon" in page and "8.0.2" in page


@pytest.mark.parametrize(("page", "count"), [("all", 600), ("failed", 24), ("batches", 7), ("computers", 25)])
def test_pages_follow_one_another_to_the_end(
    full: Site, monkeypatch: pytest.MonkeyPatch, page: str, count: int
) -> None:
    monkeypatch.setattr(listings, "ROWS", 7)
    monkeypatch.setattr(listings._page, "__defaults__", (7,))
    full.sign_in()
    seen, address = list[str](), f"{OWNER}/{page}"
    while True:
        text = read(full, address)
        seen += re.findall(r'scope="row">\s*(?:<a href=")?([^" <–]+)', text)
        following = re.search(r'<a href="(\?[^"]+)" rel="next"', text)
        if following is None:
            break
        address = f"{OWNER}/{page}{html.unescape(following[1])}"
    assert len(seen) == len(set(seen)) == count


def test_an_invalid_page_cursor_is_not_an_error(full: Site) -> None:
    full.sign_in()
    for after in ("x", "-1", "9" * 30, "nan,1", "inf,inf", "1e999,", "\x00", "' OR 1=1"):
        for page in PRIVATE:
            assert full.get(f"{OWNER}/{page}?{urlencode({'after': after})}").status_code == 200, (page, after)
    assert full.get(f"{OWNER}/task/{10**30}").status_code == 404
