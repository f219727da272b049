"""A page's tasks stay: its processors get their next jobs without the scheduler."""

import base64
import json
import random
import re
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Any

import pymw
import pytest
from pymw.boinc.protocol.statuses import State
from pymw.interfaces.boinc import BOINCInterface
from pymw_platforms import BROWSER
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.records import database
from pymw_worker.errors import FormatError
from pymw_worker.formats import container
from pymw_worker.stay import messages

from tests.embedded import stock_page
from tests.embedded.books import lines
from tests.embedded.browser import Browser
from tests.embedded.conftest import Lab, opened
from tests.stay.example_messages import SECRET, an_answer
from tests.support.packages import Packages
from tests.support.soak import only_soaking, rounds
from tests.support.waiting import wait_for
from tests.wasi.tasks import everywhere
from tests.wasi.tasks.lending import JOIN, SECONDS, TEXT, add_versions, choose, join, master_of, telling
from tests.wasi.tasks.programs import spin

pytestmark = pytest.mark.slow

# On a busy machine, an idle stay must not end between two steps of a test.
PATIENT = {"stay.js": "now = () => 0;"}
# The stored list may still name the snapshot of a guest that has ended.
HAS_SNAPSHOT = """
const { get } = await import("./storage.js");
const [name] = (await get("client /pymw/")).guests ?? [];
return Boolean(name && (await get(name)));
"""
# Changes a snapshot's processor seconds, so that a task shows whether it has continued from it.
AGE_SNAPSHOT = """
const { get, put } = await import("./storage.js");
const [name] = (await get("client /pymw/")).guests;
await put(name, { ...(await get(name)), cpu: 5 * 3600 });
"""
RECORD_TIMES = """
const cpu = document.getElementById("cpu");
window.times = [];
new MutationObserver(() => times.push(parseInt(cpu.textContent))).observe(cpu, { childList: true });
"""
READ_ANSWERS = """
const { FormatError } = await import("./container.js");
const { readAnswer } = await import("./messages.js");
return given.map((text) => {
  try {
    const { next, job } = readAnswer(Uint8Array.from(atob(text), (mark) => mark.charCodeAt(0)));
    if (!job) return [next];
    const outputs = [...job.outputs].map(([name, to]) => [name, [to.file, +to.maxBytes, to.certificate]]);
    const files = [...job.files].map(([name, bytes]) => [name, [...bytes]]);
    return [job.name, job.command, ...[job.inputs, outputs, files].map(Object.fromEntries)];
  } catch (failure) {
    if (failure instanceof FormatError) return null;
    throw failure;
  }
});
"""
PACK_ASKS = """
const { packAsk } = await import("./messages.js");
const bytesOf = ({ result, ...ask }) => packAsk({ ...ask, outputs: { result: Uint8Array.from(result) } });
return given.map((ask) => btoa(String.fromCharCode(...bytesOf(ask))));
"""
# Sixteen stays are idle. The first one gets a job, and then the next beat is due.
IDLE_STAYS = """
const { askInTurn } = await import("./long_polls.js");
const waits = [], answers = [], timers = [], setTimer = setTimeout;
const settled = () => new Promise((resolve) => setTimer(resolve));
const ask = (wait) => new Promise((resolve) => { waits.push(wait); answers.push(resolve); });
self.setTimeout = (call) => timers.push(call);
for (let count = 0; count < 16; count++) askInTurn(ask);
self.setTimeout = setTimer;
const seen = [];
for (const step of [() => {}, () => answers[0](), () => timers.forEach((call) => call())]) {
  step();
  await settled();
  seen.push(waits.splice(0));
}
return seen;
"""


@pytest.fixture(scope="module")
def lab(wasi_runtime: Path, packages: Packages, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    """A project whose stays outlast any test, so that no test meets the end of one by chance."""
    folder = tmp_path_factory.mktemp("browser_stays")
    with opened(folder, packages, signed=True, stay_seconds=3600, create_accounts=True) as created:
        add_versions(created, packages, BROWSER)
        yield created


@contextmanager
def helping(lab: Lab, browser: Browser, blocked: dict[str, int]) -> Iterator[str]:
    """The URL of a new volunteer's open page, over plain http. `blocked` is as for stock_page.served."""
    with stock_page.served(lab.project.settings.url, PATIENT, blocked=blocked) as served:
        page = served.replace("127.0.0.1", "lab.test")
        join(browser, lab, page)
        try:
            with lab.explaining():
                yield page
        finally:
            browser.open("about:blank")


def evaluate(browser: Browser, script: str, given: object = None) -> Any:
    """Run the body of an asynchronous function in the page."""
    return browser.script(f"return (async (given) => {{{script}}})({json.dumps(given)})")


def stays(lab: Lab, state: State) -> list[str]:
    """For each result in this state, the stay whose guest it is; "" if the scheduler has sent it."""
    with closing(database.connect(Layout(lab.project.folder).database)) as db:
        return [stay for (stay,) in db.execute(f"SELECT stay FROM result WHERE state = {state:d}")]


def shows(lab: Lab, browser: Browser, text: str) -> None:
    wait_for(lambda: text in browser.script(TEXT), text, SECONDS, telling(lab, browser))


def noise(size: int) -> bytes:
    return random.Random(size).randbytes(size)


def test_rounds_and_cancellation_need_no_scheduler_and_use_the_lent_processors(
    lab: Lab, browser: Browser
) -> None:
    blocked, large = dict[str, int](), 2 * messages.MOST_INLINE
    with helping(lab, browser, blocked), master_of(lab) as master:
        assert master.submit(noise, 1).result(SECONDS) == noise(1)
        first = master.submit(spin)
        wait_for(lambda: any(stays(lab, State.IN_PROGRESS)), "a guest", SECONDS)
        browser.script("document.getElementById('processors').append(new Option('two', 2))")
        choose(browser, "processors", 2)
        assert master.submit(noise, 2).result(SECONDS) == noise(2)
        blocked["cgi"] = 503
        second = master.submit(spin)
        wait_for(lambda: browser.script(TEXT).count("saved at") == 2, "two guests", SECONDS)
        assert first.cancel()
        assert master.submit(noise, large).result(SECONDS) == noise(large)
        choose(browser, "processors", 1)
        wait_for(lambda: not stays(lab, State.IN_PROGRESS), "the second guest's return", SECONDS)
        wait_for(lambda: browser.text("#done") == "3", "the totals", SECONDS, browser.text)
        assert second.cancel()


def test_the_totals_never_go_back(lab: Lab, browser: Browser) -> None:
    with helping(lab, browser, {}) as page, master_of(lab) as master:
        browser.script(RECORD_TIMES)
        endless = master.submit(spin)
        wait_for(lambda: browser.script("return times.at(-1) >= 2"), "two seconds", SECONDS)
        assert endless.cancel()
        for size in (1, 2):  # the second is a guest
            master.submit(noise, size).result(SECONDS)
        browser.sees("2", "#done")
        times = browser.script("return times")
        browser.open(page)
        browser.sees("2", "#done")
        browser.script(RECORD_TIMES)
        wait_for(lambda: browser.script(JOIN), "the page's script")
        browser.sees("Waiting for tasks")
        times += browser.script("return times")
        assert times == sorted(times) and browser.text("#done") == "2"


def test_stop_keeps_the_last_job_and_the_progress_of_a_running_one(lab: Lab, browser: Browser) -> None:
    with helping(lab, browser, {}), master_of(lab) as master:
        browser.script("document.getElementById('lend').dataset.interval = 600")
        choose(browser, "share", 1)
        master.submit(noise, 1).result(SECONDS)
        master.submit(noise, 2).result(SECONDS)
        endless = master.submit(spin)
        wait_for(lambda: re.search(r"[1-9] s", browser.text("#tasks")), "a second of work", SECONDS)
        browser.click("#switch")
        browser.sees("Stopped")
        assert evaluate(browser, HAS_SNAPSHOT) and browser.text("#done") == "2"
        evaluate(browser, AGE_SNAPSHOT)
        browser.click("#switch")
        shows(lab, browser, "5 hours")
        assert endless.cancel()


def test_a_name_that_is_given_later_reaches_the_project(lab: Lab, browser: Browser) -> None:
    with helping(lab, browser, {}):
        browser.sees("Waiting for tasks")
        browser.type("#name", "Zoë\n")
        wait_for(lambda: "Zoë" in [host.account for host in lab.project.hosts()], "the name", 60)
        assert browser.text("#switch") == "Stop helping"


def test_a_guest_computes_through_an_outage_of_the_server(lab: Lab, browser: Browser) -> None:
    """The page's own server runs its scripts unchanged, with the real clock."""
    join(browser, lab, f"{lab.project.settings.url}browser/")
    with lab.explaining(), master_of(lab) as master:
        master.submit(noise, 1).result(SECONDS)
        future = master.submit(everywhere.look, 600_000)
        wait_for(lambda: re.search(r"[1-9] s", browser.text("#tasks")), "a second of work", SECONDS)
        assert any(stays(lab, State.IN_PROGRESS))
        attempts = len(lines(lab.project))
        lab.server.kill()
        time.sleep(messages.SILENCE + 2 * messages.BEAT)
        lab.server.start()
        future.result(SECONDS)
        assert int(future.log.get("restarts", 0)) == 0
        assert len(lines(lab.project)) == attempts
    browser.open("about:blank")


@only_soaking("test_browsers.py compares values and closes a page, too")
def test_a_guest_agrees_with_a_page_that_cannot_stay_and_survives_a_closed_page(
    lab: Lab, browser: Browser
) -> None:
    twice = BOINCInterface(lab.project.folder)
    twice.set_boinc_args(target_nresults=2, min_quorum=2, max_total_results=2)
    with helping(lab, browser, {}) as page, master_of(lab) as master:
        master.submit(noise, 1).result(SECONDS)
        with pymw.Master(twice, runtime="wasi", outputs=False) as checking:
            checked = checking.submit(everywhere.look, 1000)
            wait_for(lambda: browser.text("#done") == "2", "the first of two results", SECONDS, browser.text)
            endless = master.submit(spin)
            wait_for(lambda: evaluate(browser, HAS_SNAPSHOT), "a guest's snapshot", SECONDS)
            browser.open(page)
            wait_for(lambda: not stays(lab, State.IN_PROGRESS), "the guest's return", SECONDS)
            evaluate(browser, AGE_SNAPSHOT)
            join(browser, lab, page)
            shows(lab, browser, "5 hours")
            assert endless.cancel()
            with helping(lab, browser, {messages.ROUTE: 200}):  # a filter answers with its own text
                assert checked.exception(SECONDS) is None


def test_idle_processors_leave_connections_for_results(lab: Lab, browser: Browser) -> None:
    browser.open(f"{lab.project.settings.url}browser/")
    assert evaluate(browser, IDLE_STAYS) == [[messages.HOLD] * 3, [messages.HOLD], [0] * 12]


def test_the_page_has_the_limits_of_the_worker_and_writes_the_same_asks(lab: Lab, browser: Browser) -> None:
    chance, given, expected = random.Random(76), [], []
    for size in range(130):  # each way to pad a block of SHA-256
        ask = messages.Ask(SECRET, "job_1_0", messages.DONE)
        ask.status, ask.cpu, ask.has = chance.randrange(256), chance.uniform(0, 1000), ["a.1", "b+2"]
        ask.stderr = "".join(chance.choices("aß\n\\€", k=size))
        ask.outputs = {"result": chance.randbytes(size)}
        given.append({**vars(ask), "message": None, "outputs": None, "result": list(ask.outputs["result"])})
        expected.append(base64.b64encode(ask.pack()).decode())
    browser.open(f"{lab.project.settings.url}browser/")
    assert evaluate(browser, PACK_ASKS, given) == expected
    limits = json.loads(evaluate(browser, "return JSON.stringify(await import('./messages.js'))"))
    assert limits and limits == {name: getattr(messages, name) for name in limits}


def changed_answer(chance: random.Random) -> bytes:
    """An answer with a changed fact, and sometimes with other files or damaged bytes."""
    values = ["", "-1", "9" * 400, "٣", "a b", "\n", "../x", ".", "leave", "\na b" * 300, "\\x", "__proto__"]
    facts = container.read(an_answer().pack(), "answer").facts
    name = chance.choice(sorted(facts))
    facts[name] = chance.choice(["", facts[name]]) + chance.choice(values)
    if chance.random() < 0.2:
        del facts[chance.choice(sorted(facts))]
    names = chance.sample(["files/b", "files/c.1", "files/d/e", "files/-f", "other"], chance.randrange(3))
    members = {name: chance.randbytes(chance.randrange(200)) for name in names}
    data = bytearray(container.pack(chance.choice(["answer"] * 20 + ["ask"]), facts, members))
    if chance.random() < 0.3:
        start = chance.randrange(len(data) + 1)
        data[start : start + chance.choice([0, 1, len(data)])] = chance.randbytes(chance.randrange(2))
    return bytes(data)


def as_the_worker_reads(data: bytes) -> list[object] | None:
    try:
        answer = messages.read_answer(data)
        box = container.read(data, "answer")
        for name in box.members:  # the page also checks those that it does not need
            box.read(name)
    except FormatError:
        return None
    job = answer.job
    if job is None:
        return [answer.next]
    outputs = {name: [to.file, to.max_nbytes, to.certificate] for name, to in job.outputs.items()}
    files = {name: list(content) for name, content in job.files.items()}
    return [job.name, job.command_line, job.inputs, outputs, files]


def test_the_page_reads_and_refuses_the_same_answers_as_the_worker(lab: Lab, browser: Browser) -> None:
    chance = random.Random(76)
    answers = [changed_answer(chance) for _ in range(rounds(500, 5000))]
    expected = [as_the_worker_reads(answer) for answer in answers]
    browser.open(f"{lab.project.settings.url}browser/")
    given = [base64.b64encode(answer).decode() for answer in answers]
    assert evaluate(browser, READ_ANSWERS, given) == expected
    assert None in expected and any(expected)
