"""The page by which browsers compute is there where the project has an application for them."""

import math
import re

import pymw
import pytest
import segno
from pymw.boinc.remote import account_key
from pymw.cli import main as commands
from pymw_platforms import BROWSER
from pymw_server.cli import project_serve
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.web import display

from tests.embedded.command import run
from tests.embedded.conftest import served
from tests.embedded.site import Site
from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.moderate

REQUEST = (
    "<scheduler_request>\n<authenticator>{}</authenticator>\n<platform_name>wasm32-browser</platform_name>\n"
    "<work_req_seconds>1</work_req_seconds>\n</scheduler_request>\n"
)


@pytest.fixture
def invited(project: Project) -> Project:
    """A project with an application for browsers, whose files no test downloads."""
    db = database.connect(Layout(project.folder).database)
    with db:
        for number, platform in ((1, f"{BROWSER}__wasi"), (2, "x86_64-pc-linux-gnu")):
            db.execute("INSERT INTO app_version VALUES (?, ?, 100, '', 0)", (number, platform))
            db.execute("INSERT INTO app_file VALUES (?, 0, 'pymw_1.00', 4700000, '', '')", (number,))
    db.close()
    return project


def test_a_project_without_such_an_application_has_no_such_page(site: Site) -> None:
    assert "browser/" not in site.get("/pymw/").text
    answer = site.get("/pymw/browser/")
    assert (answer.status_code, answer.headers["location"]) == (303, "/pymw/")


def test_the_page_says_what_it_costs_and_cannot_be_framed(invited: Project) -> None:
    site = Site(invited)
    assert 'href="/pymw/browser/"' in site.get("/pymw/").text
    page = site.get("/pymw/browser/")
    assert re.search(r"A download of (4\.[5-9]|5(\.[0-4])?) MB, once", page.text)
    for answer in (page, site.get("/pymw/browser/client.js")):
        assert answer.status_code == 200
        assert "frame-ancestors 'none'" in answer.headers["content-security-policy"]
    assert site.get("/pymw/browser/none.js").status_code == 404
    site.close()


def test_a_project_only_for_browsers_does_not_ask_to_install_boinc(invited: Project, site: Site) -> None:
    assert "Install BOINC" in site.get("/pymw/").text
    with invited._writing() as db:
        db.execute("DELETE FROM app_file WHERE app_version = 2")
        db.execute("DELETE FROM app_version WHERE id = 2")
    page = site.get("/pymw/").text
    assert "Help from this browser" in page and "Install BOINC" not in page and "#join" not in page
    status = run("status", invited.folder)
    assert "No browser has joined yet" in status and "boinccmd" not in status


def test_the_time_left_is_not_estimated_from_the_wait_for_the_first_results() -> None:
    assert display.time_left(3000, 30, 22) == ""
    assert display.time_left(3000, 300, 60) == ", about 9\N{NO-BREAK SPACE}minutes left"
    assert display.time_left(3000, 30, 3600) == ", about 4\N{NO-BREAK SPACE}days left"


def test_small_credits_have_decimals() -> None:
    assert [display.number(value) for value in (0, 0.371, 3, 12.3)] == ["0", "0.37", "3", "12"]


def test_an_address_works_without_its_folder_and_its_final_slash(site: Site) -> None:
    for page in ("", "browser/"):
        for typed in {f"/{page}", f"/{page}".rstrip("/") or "/", f"/pymw/{page}".rstrip("/")}:
            assert site.get(f"{typed}?live").headers["location"] == f"/pymw/{page}?live"


def test_the_owner_s_page_has_a_qr_code_of_its_address(invited: Project) -> None:
    code = segno.make_qr(f"{invited.settings.url}browser/").svg_inline()
    for browsers in (True, False):
        site = Site(invited, browsers=browsers)
        site.sign_in()
        assert (code.partition(' d="')[2] in site.get("/pymw/owner/overview").text) == browsers
        site.close()


def test_no_page_invites_browsers_that_the_project_would_refuse(invited: Project) -> None:
    site = Site(invited, create_accounts=False)
    site.sign_in()
    assert "QR code" not in site.get("/pymw/owner/overview").text
    page = site.get("/pymw/").text
    assert "takes no new browsers" in page and "Help from this browser" not in page
    assert "This project is closed" in site.get("/pymw/browser/").text
    site.close()


@pytest.mark.parametrize("has_accounts", [True, False])
def test_serve_names_the_setting_that_keeps_browsers_out(tmp_path, capsys, has_accounts: bool) -> None:
    options = commands._parser("project").parse_args(["project", "serve", "lab", "--browser"])
    settings = Settings(name="lab", url="http://127.0.0.1:8080/pymw/", create_accounts=has_accounts)
    with project_serve._ready(Layout(tmp_path), settings, options):
        printed = capsys.readouterr().out
    assert ("\N{FULL BLOCK}" in printed, "volunteers open" in printed) == (has_accounts, has_accounts)
    assert (f"create_accounts = true in {tmp_path / 'pymw_project.toml'}" in printed) != has_accounts


def test_the_public_page_says_what_tasks_can_do_on_each_system(invited: Project, site: Site) -> None:
    page = site.get("/pymw/").text
    can = dict(re.findall(r"<dt>([^<]+)</dt><dd>(.+)</dd>", page))
    assert "can read your files and use your network" in can["Windows"]
    assert {"macOS", "Linux", "A web browser"} < set(can) and "Nobody else" not in page
    assert "IP address" in page.partition("What the project stores about you")[2]
    assert "IP address" in site.get("/pymw/browser/").text


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"unsigned": False}, "only tasks that the project's scientists have signed"),
        ({"unsigned": True}, "anyone who controls its server chooses what your computer runs"),
        ({"keep_computers": 30}, "forgets a computer 30 days after its last contact"),
        ({"keep_computers": 0}, "until the owner removes them"),
        ({"show_account_names": True}, "with the names of their accounts"),
    ],
)
def test_what_the_public_page_promises_follows_the_settings(project: Project, settings, words: str) -> None:
    site = Site(project, **settings)
    assert words in site.get("/pymw/").text
    site.close()


@pytest.mark.slow
@pytest.mark.parametrize("by_url", [True, *more(False)])
def test_progress_counts_the_calls_of_a_map(
    project: Project, site: Site, by_url: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(account_key.VARIABLE, project.owner_key())
    site.sign_in()
    with (
        served(project) as port,
        pymw.Master(
            "boinc", project=f"http://127.0.0.1:{port}/pymw/" if by_url else project.folder, runtime="wasi"
        ) as master,
    ):
        master.submit(math.sqrt, 1)  # by URL, this is a batch by itself
        wait_for(lambda: "0 of 1 task<" in batches(site), "the task", 30, str)
        values = master.map(math.sqrt, range(2999))
        wait_for(lambda: "0 of 3\N{NARROW NO-BREAK SPACE}000 tasks" in batches(site), "the calls", 30, str)
        work = site.get("/pymw/browser/everybody.json").json()["work"]
        master.cancel()
        del values
    assert (work["ended"], work["calls"]) == (0, 3000)


def batches(site: Site) -> str:
    return site.get("/pymw/owner/batches").text


def test_an_owner_can_do_without_browsers(invited: Project) -> None:
    request = REQUEST.format(invited.volunteer_key())
    refusal = f"no application for computers of type {BROWSER}"
    for browsers in (True, False):
        site = Site(invited, browsers=browsers)
        assert ('href="/pymw/browser/"' in site.get("/pymw/").text) == browsers
        assert site.get("/pymw/browser/").status_code == (200 if browsers else 303)
        assert (refusal in site.ask("POST", "/pymw/cgi", content=request).text) == (not browsers)
        site.close()
