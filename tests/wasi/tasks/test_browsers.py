"""Browsers take part in a project by its page: they are clients like any other."""

import io
import random
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import httpx
import pymw
import pytest
import segno
from pymw.boinc.protocol.statuses import State
from pymw.cli.main import main
from pymw.interfaces.boinc import BOINCInterface
from pymw_packager import launcher_config
from pymw_packager.client_process import free_port
from pymw_platforms import BROWSER
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database

from tests.client import jobs
from tests.embedded import stock_page, work
from tests.embedded.browser import Browser, chromium, fits_and_is_readable, webkit
from tests.embedded.conftest import Lab, opened
from tests.embedded.firefox import firefox
from tests.embedded.server import Server
from tests.support.packages import Packages
from tests.support.require import require
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for
from tests.wasi.tasks import everywhere, programs
from tests.wasi.tasks.lending import JOIN, SECONDS, TEXT, add_versions, choose, join, master_of, telling
from tests.wasi.tasks.programs import spin

LINUX = "x86_64-pc-linux-gnu"
PAGES = 50
FRAME = "document.body.append(Object.assign(document.createElement('iframe'), { src: '.' }))"
PRESS = """
const page = frames[0].document;
page.getElementById("switch")?.click();
return page.body.innerText;
"""
# Lets the client's long waits, for an answer and between tries, take a tenth of their time.
HURRY = (
    "const wait = setTimeout; self.setTimeout = (call, time) => wait(call, time >= 5000 ? time / 10 : time);"
)
# Stores a browser's state as earlier versions did: under one name for all projects of a host.
AS_EARLIER = """
return import("./storage.js").then(async ({ get, put, remove }) => {
  await put("client", await get("client /pymw/"));
  await remove("client /pymw/");
});
"""
RECORD = """
const status = document.getElementById("status");
window.statuses = [status.innerText];
new MutationObserver(() => statuses.push(status.innerText)).observe(status, { childList: true });
"""


@pytest.fixture(scope="module")
def lab(
    boinc_client: None, wasi_runtime: Path, packages: Packages, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[Lab]:
    """A project whose volunteers run signed tasks only, in the wasi runtime."""
    with opened(tmp_path_factory.mktemp("browsers"), packages, signed=True, create_accounts=True) as created:
        add_versions(created, packages, LINUX, BROWSER)
        yield created


def by_plain_http(lab: Lab, host: str = "lab.test") -> str:
    """The page's URL, as a phone in the same network has it: not a secure context."""
    return f"{lab.project.settings.url}browser/".replace("127.0.0.1", host)


def test_browsers_and_a_boinc_client_agree_byte_for_byte(lab: Lab, browser: Browser) -> None:
    interface = BOINCInterface(lab.project.folder)
    interface.set_boinc_args(target_nresults=3, min_quorum=3, max_total_results=3)
    client = lab.add_client()
    with firefox() as other, pymw.Master(interface, runtime="wasi", outputs=False) as master:
        browser.errors()
        for each in (browser, other):
            join(each, lab)
        future = master.submit(everywhere.look, 1000)
        wait_for(future.done, "the quorum", SECONDS, telling(lab, browser, other))
        assert future.result()[6].hex() == "000000000000f87f0000c07f0000c07f"
        assert browser.errors() == []
    client.stop(10)
    assert sorted(host.platform for host in lab.project.hosts()) == [BROWSER, BROWSER, LINUX]


def test_a_task_continues_after_a_killed_server_a_closed_page_and_an_upgrade(
    lab: Lab, browser: Browser
) -> None:
    with master_of(lab) as master:
        future = master.submit(everywhere.look, 600_000)
        join(browser, lab)
        tell = telling(lab, browser)
        wait_for(lambda: "saved at" in browser.script(TEXT), "a saved task", SECONDS, tell)
        browser.open(f"{lab.project.settings.url}browser/")
        lab.server.kill()
        lab.server.start()
        browser.script(AS_EARLIER)
        join(browser, lab)
        wait_for(future.done, "the task", SECONDS, tell)
        assert future.log["restarts"] == "1"
    assert browser.script("return import('./storage.js').then(({ get }) => get('client'))") is None


def test_a_first_press_while_the_server_is_down_is_not_a_refusal(lab: Lab, browser: Browser) -> None:
    with stock_page.served(lab.project.settings.url, {"client.js": HURRY}) as page:
        browser.open(by_plain_http(lab, "first.test"))
        before = len(lab.project.hosts())
        lab.server.kill()
        try:
            browser.script(JOIN)
            browser.sees("does not answer")
            join(browser, lab, page)  # whose web server runs
            browser.sees("it is tried again")
        finally:
            lab.server.start()
        wait_for(lambda: len(lab.project.hosts()) > before, "the browser", SECONDS, telling(lab, browser))


def test_a_page_says_when_it_is_sent_away_and_asks_again(lab: Lab, browser: Browser) -> None:
    hurry = HURRY.replace("time >= 5000 ? time / 10", "time == 75_000 ? 2000")  # only the pause of a ban
    with stock_page.served(lab.project.settings.url, {"client.js": hurry}) as page:
        before = {host.id for host in lab.project.hosts()}
        join(browser, lab, page)
        wait_for(lambda: len(lab.project.hosts()) > len(before), "the browser", SECONDS, str)
        (new,) = {host.id for host in lab.project.hosts()} - before
        ban = ["project", "ban", str(lab.project.folder), "--computer", str(new)]
        assert main(ban) == 0
        browser.sees("No tasks until")
        assert main([*ban, "--lift"]) == 0
        browser.sees("Waiting for tasks")


def spin_in_c() -> int:
    """Never reach a safe point."""
    return sum(range(10**15))


def test_a_time_limit_ends_compiled_code_on_a_slow_phone(lab: Lab, browser: Browser) -> None:
    slow_start = {"task.js": "for (const end = Date.now() + 600; Date.now() < end; );"}
    with stock_page.served(lab.project.settings.url, slow_start) as page, master_of(lab) as master:
        join(browser, lab, page.replace("127.0.0.1", "lab.test"))
        future = master.options(timeout=0.5).submit(spin_in_c)
        wait_for(future.done, "the time limit", SECONDS, telling(lab, browser))
        assert isinstance(future.exception(), pymw.TimeLimitExceeded)


def test_share_snapshots_and_time_limits_hold_over_plain_http(lab: Lab, browser: Browser) -> None:
    tell, limit = telling(lab, browser), 2
    with master_of(lab) as master:
        join(browser, lab, by_plain_http(lab))
        assert browser.script("return isSecureContext") is False
        choose(browser, "share", 0.25)
        began, future = time.monotonic(), master.options(timeout=limit).submit(spin)
        wait_for(lambda: "saved at" in browser.script(TEXT), "a saved task", SECONDS, tell)
        wait_for(future.done, "the time limit", SECONDS, tell)
        assert time.monotonic() - began > 4 * limit
        assert isinstance(future.exception(), pymw.TimeLimitExceeded)
    browser.sees("1", "#done")
    first, second = browser.tab(), browser.new_tab()
    browser.show(second)
    browser.open(by_plain_http(lab))
    assert browser.script("return document.getElementById('share').value") == "0.25"
    assert browser.text("#done") == "1"
    browser.script(JOIN)
    browser.sees("Another tab of this browser helps already")
    browser.close_tab()
    browser.show(first)
    assert browser.text("#switch") == "Stop helping"


def recurse(depth: int) -> list[object]:
    """Nest calls that go through C, and so take the browser's stack."""

    class Nested:
        def __init__(self, depth: int) -> None:
            self.depth = depth

        def __len__(self) -> int:
            return 1 + len(Nested(self.depth - 1)) if self.depth else 0

        def __repr__(self) -> str:
            return repr([self])

    outcomes: list[object] = [len(Nested(depth))]
    for endless in (len, repr):
        try:
            endless(Nested(-1))
        except RecursionError:
            outcomes.append("caught")
    return outcomes


def test_a_task_has_the_stack_and_the_memory_that_it_has_elsewhere(lab: Lab, browser: Browser) -> None:
    with master_of(lab) as master:
        browser.open(by_plain_http(lab))
        browser.script(JOIN.replace("interval = 1", "interval = 600"))
        strict = master.options(max_error_results=0)
        deep, large = strict.submit(recurse, 900), strict.submit(programs.large)
        assert deep.result(SECONDS) == [900, "caught", "caught"]
        assert large.result(SECONDS) == 540_000_000


@only_soaking("other tests have pages that cannot run their tasks")
def test_a_full_storage_stays_visible_and_fewer_processors_stop_tasks(lab: Lab, browser: Browser) -> None:
    tell, origin = telling(lab, browser), by_plain_http(lab, "full.test")
    browser.devtools("Storage.overrideQuotaForOrigin", origin=origin.partition("/pymw")[0], quotaSize=100_000)
    with master_of(lab) as master:
        futures = [master.submit(spin) for _ in range(2)]
        join(browser, lab, origin)
        browser.script("document.getElementById('processors').append(new Option('two', 2))")
        choose(browser, "share", 0.25)
        choose(browser, "processors", 2)
        wait_for(lambda: "Computing 2 tasks" in browser.script(TEXT), "two tasks", SECONDS, tell)
        wait_for(lambda: "storage is full" in browser.text(), "the warning", SECONDS, tell)
        choose(browser, "processors", 1)
        wait_for(lambda: "Computing a task" in browser.script(TEXT), "one task", SECONDS, tell)
        assert [future.cancel() for future in futures] == [True, True]
    wait_for(lambda: "Waiting for tasks" in browser.script(TEXT), "the abort", SECONDS, tell)
    assert "storage is full" in browser.text()


def test_a_browser_that_cannot_run_tasks_gives_them_back_and_says_why(lab: Lab, browser: Browser) -> None:
    faults = {
        "guest.js": "WebAssembly.Instance = function () { throw new RangeError('Out of memory'); };",
        "client.js": HURRY,
    }
    with stock_page.served(lab.project.settings.url, faults, unanswered=1) as page, master_of(lab) as master:
        future = master.submit(everywhere.look, 1000)
        browser.open(page)
        browser.script(f"delete self.DecompressionStream; {JOIN}")
        browser.sees("This browser cannot help: it lacks DecompressionStream")
        join(browser, lab, page)
        wanted = "This browser cannot help: Out of memory"
        wait_for(lambda: wanted in browser.script(TEXT), "the refusal", SECONDS, telling(lab, browser))
        wait_for(lambda: "failed: Out of memory" in future.state, "the reason", 60, lambda: future.state)
        future.cancel()


def test_a_page_takes_tasks_one_by_one_and_gives_them_back_if_downloads_stay_blocked(
    lab: Lab, browser: Browser
) -> None:
    tell, blocked = telling(lab, browser), {"download": 503}
    query = f"SELECT sent FROM result WHERE name LIKE 'blocked%' AND state = {State.IN_PROGRESS:d}"
    lab.project.submit(
        [
            work.workunit(lab.project, f"blocked{number}", jobs.total, [1], runtime="wasi")
            for number in range(2)
        ]
    )
    with (
        stock_page.served(lab.project.settings.url, {"client.js": HURRY}, blocked=blocked) as page,
        closing(database.connect(Layout(lab.project.folder).database)) as db,
    ):
        browser.open(page)
        browser.script("document.getElementById('processors').append(new Option('two', 2))")
        browser.script(JOIN.replace('"processors").value = 1', '"processors").value = 2'))
        wait_for(lambda: "answers 503" in browser.script(TEXT), "the problem", SECONDS, tell)
        browser.script(RECORD)
        wait_for(lambda: "blocked1" in browser.script(TEXT), "the second task", SECONDS, tell)
        assert len({sent for (sent,) in db.execute(query)}) == 2
        (status,) = set(browser.script("return statuses"))
        assert status.startswith("This page is downloading files. There is a problem")
        blocked["download"] = 403
        wanted = "This browser cannot help: the project's server answers 403"
        wait_for(lambda: wanted in browser.script(TEXT), "the refusal", SECONDS, tell)
        assert db.execute(query).fetchall() == []
    lab.project.cancel(["blocked0", "blocked1"])


def test_a_page_joins_a_project_that_was_made_anew(browser: Browser, tmp_path: Path) -> None:
    port = free_port()
    url = f"http://127.0.0.1:{port}/pymw/"
    with stock_page.served(url, {"client.js": HURRY}) as page:
        browser.open(page)
        browser.script(JOIN)
        for name in ("rehearsal", "lesson"):
            with Project.create(
                tmp_path / name, name=name, url=url, unsigned=True, create_accounts=True
            ) as project:
                anew = Lab(project, Server(project.folder, port), tmp_path)
                anew.server.start()
                try:
                    wait_for(project.hosts, "the browser", SECONDS, telling(anew, browser))
                finally:
                    anew.server.kill()


def test_the_page_fits_a_phone_and_a_desktop_in_light_and_dark_mode(lab: Lab, browser: Browser) -> None:
    fits_and_is_readable(browser, f"{lab.project.settings.url}browser/")
    browser.size(360, 640)
    browser.script("document.querySelector('.about p').append(' A long description.'.repeat(100))")
    assert browser.script("return document.getElementById('switch').getBoundingClientRect().bottom") < 640


def test_the_page_works_on_a_stock_server(lab: Lab, browser: Browser) -> None:
    with (
        stock_page.served(lab.project.settings.url) as page,
        master_of(lab) as master,
    ):
        future = master.submit(everywhere.look, 1000)
        browser.errors()
        browser.open(page)
        browser.script(JOIN)
        wait_for(future.done, "the task", SECONDS, telling(lab, browser))
        assert browser.errors() == []
        browser.open(f"{page}style.css")  # any other page
        browser.script(FRAME)
        wait_for(lambda: "only in a tab of its own" in browser.script(PRESS), "the refusal", 20, str)


def test_an_unsigned_task_does_not_run(lab: Lab, browser: Browser) -> None:
    forged = work.workunit(lab.project, "forged", jobs.total, [1], runtime="wasi", max_total_results=1)
    lab.project.submit([forged])
    join(browser, lab)
    # The job itself waits for the computers of earlier tests, which still count as active. Its first result
    # may go to the stay of a page that such a test has just closed, and then be moved.
    query = "SELECT exit_status, stderr FROM result WHERE name LIKE 'forged%' AND received > 0 LIMIT 1"
    with closing(database.connect(Layout(lab.project.folder).database)) as db:
        wait_for(lambda: db.execute(query).fetchall(), "the attempt", SECONDS, telling(lab, browser))
        ((status, stderr),) = db.execute(query).fetchall()
    assert status == 206 and "is not signed, and this application runs only signed code" in stderr


@only_soaking("a third browser takes another minute")
def test_the_engine_of_safari_takes_part(lab: Lab) -> None:
    with webkit() as safari, master_of(lab) as master:
        future = master.submit(everywhere.look, 1000)
        join(safari, lab)
        wait_for(future.done, "the task", SECONDS, telling(lab, safari))
        assert future.exception() is None


def solve(size: int) -> tuple[float, bytes]:
    """The solution of some equations, by numpy."""
    import numpy as np

    matrix = np.random.default_rng(1).random((size, size))
    solution = np.linalg.solve(matrix @ matrix.T + np.eye(size), np.ones(size))
    return float(solution.sum()), solution.tobytes()


def test_one_command_lets_browsers_compute_with_numpy(browser: Browser, tmp_path: Path) -> None:
    port, folder = free_port(), tmp_path / "lab"
    page = f"http://127.0.0.1:{port}/pymw/browser/"
    create = ["create", str(folder), "--accounts", "--url", page.removesuffix("browser/")]
    assert main(["project", *create, "--description", 'Floods & "rain"']) == 0
    server = Server(folder, port, "--browser", builds=True)
    server.start()
    try:
        with pymw.Master("boinc", project=folder, runtime="wasi") as master:
            future = master.submit(solve, 20)
            browser.open(page)
            browser.sees('Floods & "rain"')
            browser.script(JOIN)
            assert future.result(SECONDS)[0] == pytest.approx(solve(20)[0])
    finally:
        assert server.stop() == 0
    (version,) = Layout(folder).apps.glob("pymw/*/*")
    assert version.name == "wasm32-browser__wasi" and launcher_config.of_app_version(version).trust
    code = io.StringIO()
    segno.make_qr(page).terminal(code, compact=True)
    assert f"{code.getvalue()}\nvolunteers open {page}" in server.log.read_text(encoding="utf-8")


@only_soaking("two more browsers are started")
def test_numpy_computes_the_same_bits_in_all_browsers(packages: Packages, tmp_path: Path) -> None:
    version = packages.get(BROWSER, "none", runtime="wasi", runtime_packages=("numpy",))
    with (
        opened(tmp_path, packages, version=version, create_accounts=True) as lab,
        chromium() as one,
        firefox() as other,
    ):
        interface = BOINCInterface(lab.project.folder)
        interface.set_boinc_args(target_nresults=2, min_quorum=2)
        with pymw.Master(interface, runtime="wasi", outputs=False) as master:
            future = master.submit(solve, 100)
            for each in (one, other):
                join(each, lab)
            wait_for(future.done, "the quorum", SECONDS, telling(lab, one, other))
            assert future.result()[0] == pytest.approx(solve(100)[0])


@only_soaking("many browsers take minutes")
@pytest.mark.memory(10_000_000_000)
def test_all_tasks_end_though_people_close_their_pages(lab: Lab) -> None:
    url = httpx.URL(lab.project.settings.url).join("browser/")
    chance = random.Random(40)
    with chromium() as many, master_of(lab) as master:
        futures = [master.submit(everywhere.look, 1000 * number) for number in range(PAGES)]

        def visit(number: int) -> str:
            # Each name below localhost leads to this computer, with its own storage, as for another person.
            tab = many.new_tab()
            many.show(tab)
            many.open(str(url.copy_with(host=f"person{number}.localhost")))
            many.script(JOIN)
            return tab

        tabs = {number: visit(number) for number in range(PAGES)}
        deadline = time.monotonic() + 3000
        while not all(future.done() for future in futures):
            assert time.monotonic() < deadline, lab.tell()
            number = chance.choice(list(tabs))
            many.show(tabs[number])
            many.close_tab()
            time.sleep(chance.uniform(0, 10))
            many.show(next(tab for other, tab in tabs.items() if other != number))
            tabs[number] = visit(number)
        assert all(future.exception() is None for future in futures)


@only_soaking("starts another project and another browser")
def test_the_demo_runs_its_tasks_in_a_browser(wasi_runtime: Path) -> None:
    require(shutil.which("chromium"), "chromium (scripts/apt-packages)")
    demo = Path(__file__).parents[3] / "examples" / "demo.py"
    command = [sys.executable, str(demo), "--browser"]
    done = subprocess.run(
        command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=SECONDS, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert "on wasi-0.0.0-wasm32: 4 of the tasks" in done.stdout
