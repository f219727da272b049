"""The pages in headless Chromium, as people see them."""

import itertools
import re
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import httpx
import pymw
import pytest
from pymw.boinc.protocol.exit_statuses import ABORTED_VIA_GUI
from pymw.boinc.remote import account_key
from pymw.cli.main import main
from pymw.tasks.counts import FunctionCounts
from pymw_server.embedded.http import serve
from pymw_server.embedded.http.serve import Listening
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project, Success
from pymw_worker.boinc.exit_codes import INIT_FAILURE, WITH_ROOM

from tests.client import jobs
from tests.embedded import filled, work
from tests.embedded.browser import Browser, chromium, fits_and_is_readable
from tests.embedded.conftest import Lab
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

PAGES = (
    *("overview?still", "running", "failed", "all", "batches", "computers"),
    *("computer/3", "task/23", "task/560", "task/9999"),
)
KILLED = f"the task was killed\npymw killed: {WITH_ROOM}\npymw unloadable: busy\npymw exit status: 206\n"
NewClient = Callable[..., FakeVolunteer]
Submit = Callable[..., object]


@contextmanager
def served(project: Project) -> Iterator[str]:
    """The URL of the project, while it is served."""
    listening = Listening("127.0.0.1", 0)
    server = serve.make(Layout(project.folder), project.settings, listening)
    with serve.bound(listening) as listener:
        thread = threading.Thread(target=server.run, args=([listener],))
        thread.start()
        try:
            yield f"http://127.0.0.1:{listener.getsockname()[1]}/pymw/"
        finally:
            server.should_exit = True
            thread.join(20)


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    with chromium() as chromium_browser:
        yield chromium_browser


def sign_in(browser: Browser, url: str, key: str) -> None:
    browser.open(f"{url}owner")
    browser.type("#key", key)
    browser.click("main button")
    browser.sees("Overview", "h1")


def test_the_front_page_fits_a_phone_and_a_desk_by_day_and_night(project: Project, browser: Browser) -> None:
    with served(project) as url:
        browser.errors()
        fits_and_is_readable(browser, url)
        browser.sees("No computer yet")
        filled.fill(project)
    with served(project) as url:
        fits_and_is_readable(browser, url)
        browser.sees("Take part in three steps")
        browser.sees("Windows, 64-bit x86")
        browser.click("figure summary")
        browser.sees("time (UTC)", "figure table")
        assert browser.errors() == []


def test_the_owner_s_pages_fit_too(project: Project, browser: Browser) -> None:
    filled.fill(project)
    filled.open_workunit(project, "w" * 150, "b" * 200)
    with project._writing() as db:
        db.execute("UPDATE account SET email = ? || id || '@browser.invalid'", ("f" * 40,))
    filled.add_log(project, 23, b"x" * 5000, b"line\n" * 1000, "Traceback")
    with served(project) as url:
        fits_and_is_readable(browser, f"{url}owner")
        sign_in(browser, url, project.owner_key())
        for page in PAGES:
            fits_and_is_readable(browser, f"{url}owner/{page}")


def test_the_owner_signs_in_sees_why_a_task_failed_and_cancels_another(
    project: Project, browser: Browser
) -> None:
    filled.fill(project)
    with served(project) as url:
        browser.size(390)
        browser.errors()
        sign_in(browser, url, project.owner_key())
        browser.sees("Why attempts fail")
        browser.click("nav a[href$=failed]")
        browser.click("tbody tr:last-child a[href*=task]")
        browser.sees("MemoryError: too much")
        browser.sees("<script>alert(1)</script>")
        browser.open(f"{url}owner/task/560")
        browser.click("details.danger summary")
        browser.click("button.bad")
        browser.sees("cancelled", ".facts")
        assert project.state_of(["sweep_000560"])["sweep_000560"].state == "failure"
        browser.click("header button")
        browser.sees("For the owner")
        browser.open(f"{url}owner/running")
        browser.sees("The owner's key")
        assert browser.errors() == []


def test_the_first_page_of_a_list_keeps_its_batch_and_its_search(project: Project, browser: Browser) -> None:
    filled.fill(project)
    with served(project) as url:
        sign_in(browser, url, project.owner_key())
        for page in ("all?batch=sweep%2F3", "computers?search=desk-1&errors=1"):
            browser.open(f"{url}owner/{page}&after=100")
            browser.click("nav.pages a")
            wait_for(lambda: "after" not in browser.script("return location.search"), "the first page")
            assert browser.script("return location.href") == f"{url}owner/{page}"


def test_a_button_on_an_outdated_page_works_or_says_why_not(project: Project, browser: Browser) -> None:
    def press_cancel() -> None:
        browser.click("details.danger summary")
        browser.click("button.bad")

    def open_with_earlier_session() -> None:
        browser.open(f"{url}owner/task/560")
        tab = browser.tab()
        browser.show(browser.new_tab())
        browser.devtools("Network.clearBrowserCookies")
        sign_in(browser, url, project.owner_key())
        browser.close_tab()
        browser.show(tab)

    filled.fill(project)
    with served(project) as url:
        sign_in(browser, url, project.owner_key())
        open_with_earlier_session()
        press_cancel()
        browser.sees("Nothing was changed, because that page was from an earlier sign-in")
        open_with_earlier_session()
        browser.click("header button")
        browser.sees("For the owner")
        sign_in(browser, url, project.owner_key())
        browser.open(f"{url}owner/task/560")
        browser.devtools("Network.clearBrowserCookies")
        press_cancel()
        browser.sees("Nothing was changed, because you were signed out")
    assert project.state_of(["sweep_000560"])["sweep_000560"].state != "failure"


def test_a_real_client_works_again_within_minutes_after_its_ban(lab: Lab, browser: Browser) -> None:
    project, client = lab.project, lab.add_client()
    (host,) = wait_for(project.hosts, "the client", 120, lab.tell)
    sign_in(browser, project.settings.url, project.owner_key())
    browser.open(f"{project.settings.url}owner/computer/{host.id}")
    browser.click("details.danger summary")
    browser.click("button.bad")
    wait_for(lambda: "no longer accepts" in client.log(), "the refusal", 120, lab.tell)
    browser.click("main form button")
    browser.sees("Ban this computer")
    project.submit([work.workunit(project, "after", jobs.total, [20, 22])])
    assert isinstance(work.outcome(project, "after", 240, lab.tell).outcome, Success)


def test_a_computer_that_kills_every_call_comes_first_and_lists_show_its_ban(
    project: Project, http: httpx.Client, new_client: NewClient, submit: Submit, browser: Browser, capsys
) -> None:
    url, killer = f"{http.base_url}/pymw/", new_client(ncpus=3)
    for number in range(3):
        submit(f"sweep_{number}", batch="sweep", function="f")
    for task in killer.ask().tasks():
        killer.fail(task.name, INIT_FAILURE, KILLED)
    killer.ask(0)
    new_client().ask(0)
    sign_in(browser, url, project.owner_key())
    browser.open(f"{url}owner/computers?errors=1")
    assert browser.text("tbody th").strip() == str(killer.hostid)
    assert browser.text("tbody td:last-child").split()[0] == "3"
    assert main(["project", "ban", str(project.folder), "--computer", str(killer.hostid)]) == 0
    for page, row in (("computers?errors=1", "tbody th"), ("overview?still", ".timeline li")):
        browser.open(f"{url}owner/{page}")
        assert browser.text(row).split() == [str(killer.hostid), *["volunteers"] * ("li" in row), "banned"]
    assert main(["project", "status", str(project.folder)]) == 0
    status = capsys.readouterr().out
    assert status.count("(banned)") == 1 and f"computer {killer.hostid} has failed 3 times in a row" in status


def test_the_overview_names_only_causes_that_apply(
    project: Project, http: httpx.Client, new_client: NewClient, submit: Submit, browser: Browser
) -> None:
    def overview() -> str:
        browser.open(f"{url}owner/overview?still")
        return str(browser.script("return document.querySelector('main').textContent"))

    url, client = f"{http.base_url}/pymw/", new_client(ncpus=3)
    for name in ("cancelled", "aborted", "banned"):
        submit(name, batch="earlier")
    client.ask()
    project.cancel(["cancelled"])
    client.fail("aborted_0", ABORTED_VIA_GUI)
    client.ask(0)
    client.ask(0)
    submit("large_1", batch="large", function="f", memory_bound=1e13)
    submit("small_1", batch="small", function="g")
    project.note_calls("small", {"g": FunctionCounts(submitted=1000)})
    sign_in(browser, url, project.owner_key())
    assert re.search(r"\s1 no known computer can take it", overview()), "that is not why the 1000 wait"
    assert main(["project", "ban", str(project.folder), "--computer", str(client.hostid)]) == 0
    shown = overview()
    assert dict(re.findall(r"(\w+): stopped after [^,]+, as ([a-z ]+)", shown)) == {
        "cancelled": "its job was cancelled",
        "aborted": "its volunteer has aborted it",
        "banned": "its computer was banned",
    }
    assert "every active computer is banned" in shown and "when it has room" not in shown


def every_fourth_raises(number: int) -> int:
    if number % 4 == 0:
        raise ValueError(f"bad {number}")
    return number


def test_all_pages_count_a_map_s_calls_and_errors_also_after_its_program(
    lab: Lab, browser: Browser, capsys
) -> None:
    def check() -> None:
        browser.open(f"{url}owner/overview?still")
        assert browser.text("tbody tr").split()[-7:] == ["200", "of", "200", "0", "0", "150", "50"]
        browser.open(f"{url}owner/batches")
        assert re.search(r"200 of 200 tasks\s+150\s+50\s", browser.text("tbody tr"))
        browser.open(f"{url}owner/failed")
        errors = re.findall(r"1×\s+ValueError: bad (\d+)", browser.text(".errors"))
        assert "50 failed tasks" in browser.text() and sorted(map(int, errors)) == list(range(0, 200, 4))
        assert main(["project", "status", str(lab.project.folder)]) == 0
        assert re.search(r"every_fourth_raises .* 0 +0 +150 +50", capsys.readouterr().out)

    url = lab.project.settings.url
    lab.add_client(2)
    browser.size(1280)
    sign_in(browser, url, lab.project.owner_key())
    with lab.explaining(), pymw.Master("boinc", project=lab.project.folder) as master:
        for _ in master.map(every_fourth_raises, range(200), errors="return", timeout=240):
            (summary,) = lab.project.account().functions
            assert summary.tasks <= 200 and summary.done <= 150
        wait_for(lambda: sum(map(lab.project.account().count, ("done", "failed"))) == 200, "the report")
        check()
    check()


@pytest.mark.parametrize("by_url", [False, True])
def test_cancelling_a_batch_stops_its_map_and_tells_the_program(
    project: Project, http: httpx.Client, browser: Browser, monkeypatch: pytest.MonkeyPatch, by_url: bool
) -> None:
    url = f"{http.base_url}/pymw/"
    monkeypatch.setenv(account_key.VARIABLE, project.owner_key())
    sign_in(browser, url, project.owner_key())
    with pymw.Master("boinc", url if by_url else project.folder, environment=False) as master:
        first = master.submit(abs, 1)  # by URL, this is a batch by itself
        wait_for(lambda: project.counts().workunits, "the first job")
        values = master.map(abs, range(500), errors="return", timeout=120)
        wait_for(lambda: project.account().count("waiting") == 501, "the map")
        browser.open(f"{url}owner/batches")
        browser.click("tbody tr:last-child a")
        browser.sees("Cancel this batch")
        browser.click("details.danger summary")
        browser.click("button.bad")
        errors = [first.exception(120), *values]
        assert len(errors) == 501 and all("cancelled" in str(error) for error in errors)
        with pytest.raises(pymw.InterfaceError, match="owner has cancelled this program"):
            list(master.map(abs, itertools.count(), errors="return", timeout=120))
        assert project.counts().results_unsent == 0
    assert project.account().count("failed") >= 501
