"""No computer holds up the end: late tasks are moved or copied. The scheduler runs under a fake clock."""

import re
from contextlib import closing
from dataclasses import replace
from types import SimpleNamespace

import pytest
from pymw.boinc.protocol import rpc_format
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.boinc.protocol.markup import Fields
from pymw.boinc.protocol.statuses import Outcome, Validity
from pymw.tasks.counts import FunctionCounts
from pymw_server.embedded.http.uploads import Digest
from pymw_server.embedded.records import database, functions, shared_disks, submission, undelivered, waiting
from pymw_server.embedded.rpc import job_format
from pymw_server.embedded.scheduling import request
from pymw_server.embedded.scheduling.scheduler import Scheduler
from pymw_server.embedded.scheduling.work_choice import Fit, StayingWorker
from pymw_server.embedded.settings import Settings
from pymw_server.embedded.validation import deadlines, transitions
from pymw_server.embedded.web import display, timeline
from pymw_worker import names

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.server_core import empty_project, next_job

pytestmark = pytest.mark.slow

STEP = 10  # seconds between a client's requests
CRASHED = 195


class Client(FakeVolunteer):
    """A client with clocks, which asks whenever time passes unless it is silent."""

    def __init__(self, site, ncpus):
        super().__init__(site, "0" * 32, f"{len(site.clients):032x}", ("p",), ncpus)
        self.is_suspended = self.is_silent = False
        self.uptime = self.active_time = 100
        self.extra = ""

    def request(self, seconds=1e6, extra=""):
        clocks = (
            f"<time_stats><total_duration>{self.uptime}</total_duration>"
            f"<total_active_duration>{self.active_time}</total_active_duration></time_stats>"
        )
        return super().request(seconds, clocks + self.extra + extra)

    def returns(self, name, value=b"value", seconds=2.0, problem=""):
        self.finish(name, value, upload=False)
        self.done[-1] = self.done[-1].replace("time>2.0<", f"time>{seconds}<")
        self.http.problem = problem
        self.ask()


class Site:
    """A scheduler with its database and clock. To its clients it is the network."""

    def __init__(self, db):
        self.db, self.now, self.clients, self.problem = db, 1e6, [], ""
        self.start()

    def start(self, **settings):
        self.settings = Settings(name="Lab", url="http://127.0.0.1/pymw/", **settings)
        self.scheduler = Scheduler(self.settings, "key", b"secret", str)

    def post(self, path, content):
        parsed = request.read(content)
        files = {name: file for report in parsed.reports for name, file in report.files.items()}
        digests = {
            name: Digest(file.nbytes, file.md5, file.md5.encode(), problem=self.problem)
            for name, file in files.items()
        }
        with database.transaction(self.db):
            reply = self.scheduler.answer(self.db, parsed, digests, "", self.now)
        return SimpleNamespace(status_code=200, text=reply)

    def join(self, ncpus=1):
        client = Client(self, ncpus)
        self.clients.append(client)
        client.ask()
        return client

    def submit(self, *names, seconds=60, **about):
        about = {"inputs": (), "rsc_fpops_est": seconds * 1e9, "network": False, **about}
        submission.submit(self.db, [Workunit(name=name, **about) for name in names], self.now)

    def wait(self, seconds):
        for _ in range(seconds // STEP):
            self.now += STEP
            for client in self.clients:
                client.uptime += STEP
                client.active_time += 0 if client.is_suspended else STEP
                client.wait(STEP)
                if client.may_ask and not client.is_silent:
                    client.ask()
            deadlines.tidy(self.db, self.settings, 1e6, self.now)

    def row(self, table, name):
        return self.db.execute(f"SELECT * FROM {table} WHERE name = ?", (name,)).fetchone()

    def winner(self, name="wu"):
        """The name of the canonical result; "failed" or "" if there is none."""
        workunit = self.row("workunit", name)
        row = self.db.execute("SELECT name FROM result WHERE id = ?", (workunit["canonical"],)).fetchone()
        return row["name"] if row else "failed" if workunit["error_mask"] else ""

    def why(self, name="wu"):
        return waiting.of_workunits(self.db, self.settings, [name], self.now)[name].text

    def timeline(self):
        return timeline.read(self.db, 1e6, self.now - 360, self.now).rows


@pytest.fixture
def site(tmp_path):
    with closing(database.connect(empty_project(tmp_path))) as db:
        db.execute("PRAGMA synchronous = OFF")
        yield Site(db)


def stall(site, how="is_suspended", **about):
    """Let one computer stall with the task `wu` half done, while another is idle."""
    site.submit("wu", **about)
    late, idle = site.join(), site.join()
    site.wait(30)
    setattr(late, how, True)
    site.wait(60)
    return late, idle


@pytest.mark.usual
@pytest.mark.parametrize(("how", "word"), [("is_suspended", "suspended"), ("is_silent", "silent")])
def test_a_stalled_task_is_copied_once_and_the_loser_is_stopped(site, how, word):
    late, idle = stall(site, how)
    third = site.join()
    site.wait(20)
    assert (list(late.tasks), list(idle.tasks), third.tasks) == (["wu_0"], ["wu_1"], {})
    assert site.why() == f"computer 1 is {word}; computer 2 has a copy"
    idle.returns("wu_1")
    assert site.winner() == "wu_1"
    assert late.ask().names("result_abort") == ["wu_0"]
    late.ask()
    assert site.row("result", "wu_0")["outcome"] == Outcome.DIDNT_NEED
    assert site.db.execute("SELECT max(errors) FROM host").fetchone()[0] == 0


def test_the_original_may_still_win_and_another_value_is_no_error(site):
    late, idle = stall(site)
    late.returns("wu_0", b"random")
    idle.returns("wu_1", b"another")
    assert site.winner() == "wu_0"
    assert site.row("result", "wu_1")["validity"] == Validity.NO_CHECK
    assert site.db.execute("SELECT max(errors) FROM host").fetchone()[0] == 0


@pytest.mark.parametrize(("how", "word"), [("is_suspended", "suspended"), ("is_silent", "silent")])
def test_the_reason_says_when_the_copy_stalls_and_the_original_continues(site, how, word):
    late, idle = stall(site)
    late.is_suspended = False
    setattr(idle, how, True)
    site.wait(60)
    assert site.why() == f"computer 1 has it; computer 2 has a copy, but is {word}"


def test_the_timeline_shows_pauses_and_copies(site):
    _, idle = stall(site)
    assert [row.state for row in site.timeline()] == ["suspended for 60 s", "1 copy"]
    idle.returns("wu_1")
    site.wait(20)
    stopped, copy = (row.attempts[0].description for row in site.timeline())
    assert "stopped after" in stopped and copy.startswith("a copy of ")


def test_the_time_left_on_the_web_page_leaves_out_pauses_and_unknown_totals(site):
    def estimate():
        (row,) = functions.summaries(site.db, 0, site.now)
        return display.time_left(row.tasks, row.done, row.busy, row.is_open)

    site.submit(*(f"wu{number}" for number in range(4)), batch="b", seconds=600)
    client = site.join()
    for pause in (0, 86_400):
        site.now += pause + 600
        client.returns(min(client.tasks), seconds=600)
    assert estimate() == ", about 20\N{NO-BREAK SPACE}minutes left"
    told = rpc_format.counts({"": FunctionCounts(submitted=4, finished=2, is_open=True)})
    functions.note(site.db, "b", job_format.read_counts(Fields(told)["functions"]), site.now)
    assert estimate() == ""


def test_a_suspended_computer_gets_no_work_until_it_computes(site):
    client = site.join()
    client.is_suspended = True
    site.wait(40)
    site.submit("wu")
    site.wait(10)
    assert not client.tasks
    assert site.why().startswith("every computer is suspended since ")
    client.is_suspended = False
    site.wait(10)
    assert list(client.tasks) == ["wu_0"]


def test_a_newcomer_gets_unstarted_tasks_and_their_computer_drops_them(site):
    site.submit(*(f"wu{number}" for number in range(6)), seconds=600)
    first = site.join()
    site.wait(10)
    assert len(first.tasks) == 6
    second = site.join(2)
    site.wait(20)
    assert (len(first.tasks), len(second.tasks)) == (4, 2)
    roles = [row["role"] for row in site.db.execute("SELECT role FROM result WHERE role != ''")]
    assert roles == ["moved", "moved"]


def test_a_moved_task_may_return_and_uses_up_no_attempt(site):
    site.submit("wu", max_total_results=1)
    first, second = site.join(), site.join()
    first.is_suspended = True
    site.wait(30)
    assert (first.tasks, list(second.tasks)) == ({}, ["wu_1"])
    first.is_suspended, second.is_suspended = False, True
    site.wait(60)
    first.returns("wu_2")
    assert site.winner() == "wu_2"


def test_a_moved_result_cannot_confirm_its_own_computer(site):
    site.submit("wu", target_nresults=2, min_quorum=2)
    client = site.join()
    transitions.take_back(site.db, 1, site.now)
    client.finish("wu_0", upload=False)
    report = client.done.pop()
    client.ask()
    (again,) = client.tasks
    client.done.append(report)
    client.returns(again)
    assert site.winner() == ""


def test_a_copy_completes_a_quorum_only_with_another_computer(site):
    site.submit("wu", target_nresults=2, min_quorum=2)
    good, late = site.join(), site.join()
    site.wait(20)
    good.returns("wu_0")
    late.is_suspended = True
    site.wait(100)
    assert not good.tasks and site.winner() == ""
    site.join().returns("wu_2")
    assert site.winner() == "wu_0"


def test_a_copy_never_displaces_a_first_attempt(site):
    site.submit("wu", seconds=600)
    late = site.join()
    site.wait(200)
    late.is_suspended = True
    site.wait(400)
    site.submit("new", seconds=600)
    idle = site.join()
    site.wait(10)
    assert list(idle.tasks) == ["new_0"]
    idle.returns("new_0", seconds=10)
    assert list(idle.tasks) == ["wu_1"]


def test_a_stalled_task_that_has_done_little_comes_before_later_ones(site):
    """An ordered map waits for it, however many other calls could run."""
    site.submit("first", seconds=5)
    late = site.join()
    late.is_silent = True
    site.wait(60)
    site.submit(*(f"wu{number}" for number in range(500)), seconds=5)
    assert next(iter(site.join().tasks)) == "first_1"


@pytest.mark.parametrize("failure", ["crash", "time-out"])
def test_a_failed_copy_does_not_end_a_task_that_still_runs(site, failure):
    late, idle = stall(site, max_error_results=0, max_total_results=1)
    late.is_suspended = False
    site.wait(10)
    if failure == "crash":
        idle.fail("wu_1", CRASHED)
    else:
        idle.returns("wu_1", b"too late", problem="it took too long")
    site.wait(10)
    assert site.winner() == ""
    late.returns("wu_0")
    assert site.winner() == "wu_0"
    assert site.row("result", "wu_1")["validity"] != Validity.INVALID


def test_an_exception_waits_only_while_the_other_copy_runs(site):
    late, idle = stall(site)
    late.is_suspended = False
    site.wait(10)
    idle.returns("wu_1", problem="ValueError")
    assert site.winner() == ""
    late.is_silent = True
    site.wait(160)  # a client with a long job is silent when it has missed two requests, a minute apart
    assert site.winner() == "wu_1"


def test_a_task_with_the_network_is_run_again_only_after_a_long_stall(site):
    _, idle = stall(site, network=True)
    site.wait(500)
    assert not idle.tasks
    site.wait(60)
    assert list(idle.tasks) == ["wu_1"]


def test_a_superseded_attempt_on_a_shared_disk_stops_as_soon_as_its_computer_is_back(site):
    late, idle = site.join(), site.join()
    late.platforms = idle.platforms = ("p", shared_disks.PLATFORM)
    site.submit("wu", network=True, shared_disk="home")
    site.wait(300)
    late.is_silent = True
    site.wait(500)
    assert not idle.tasks
    site.wait(200)
    assert list(idle.tasks) == ["wu_1"]
    assert late.ask().names("result_abort") == ["wu_0"]


@pytest.mark.parametrize("network", [None, False, True])
def test_the_option_network_reaches_the_project_by_url_and_leaves_the_text_unchanged(network):
    plain = Workunit(name="wu", inputs=())
    workunit = replace(plain, network=network)
    assert job_format.read_job(rpc_format.job(workunit).removeprefix("<job>")).network is network
    assert workunit.text() == plain.text()


LAYER = "large_" + "0" * 32


def layer_with(status):
    return f"<file_info>\n<name>{LAYER}</name>\n<status>{status}</status>\n</file_info>\n"


def download(site):
    """Let one computer download the layer of the task `wu` without an end, while two others are idle."""
    site.db.execute("INSERT INTO input_file (name, nbytes, md5, created) VALUES (?, 1e6, '', 0)", (LAYER,))
    site.submit("wu", inputs=(Input(LAYER, "layer", sticky=True),))
    downloading = site.join()
    downloading.extra = layer_with(0)
    idle = [site.join(), site.join()]
    site.wait(300)
    assert list(downloading.tasks) == ["wu_0"] and not any(client.tasks for client in idle)
    return idle


def test_a_task_that_waits_for_a_download_goes_to_a_computer_that_has_the_file(site):
    _, equipped = download(site)
    equipped.extra = layer_with(1)
    site.wait(20)
    assert list(equipped.tasks) == ["wu_1"]


def test_a_download_without_an_end_is_begun_again_elsewhere(site):
    idle = download(site)
    site.wait(320)
    assert [name for client in idle for name in client.tasks] == ["wu_1"]


def test_the_owner_can_turn_copies_off(site):
    site.start(copy_late_tasks=False)
    _, idle = stall(site)
    site.wait(1000)
    assert not idle.tasks
    assert site.why().startswith("computer 1 is suspended since ")


def test_a_long_task_is_not_copied_to_an_equal_computer(site):
    site.submit("wu", seconds=5)
    site.join()
    idle = site.join()
    for number in range(10):
        site.submit(f"short{number}", seconds=5)
        idle.ask()
        site.wait(10)
        for client in site.clients:
            if f"short{number}_0" in client.tasks:
                client.returns(f"short{number}_0", seconds=5)
    site.wait(1000)
    assert not idle.tasks


def test_the_time_before_a_restart_does_not_count_as_a_pause(site):
    site.submit("wu", seconds=600)
    client = site.join()
    site.wait(300)
    site.db.execute("UPDATE host SET session = 1")  # its next request has another one
    idle = site.join()
    site.wait(100)
    assert list(client.tasks) == ["wu_0"] and not idle.tasks


def test_a_computer_that_has_taken_far_too_long_counts_as_slow(site):
    site.submit("a", "b", seconds=10)
    slow = site.join(2)
    site.submit(*(f"wu{number}" for number in range(30)), seconds=10)
    slow.no_new_tasks = True
    fast = site.join()
    while names := [name for name in fast.tasks if name.startswith("wu")]:
        site.wait(10)
        fast.returns(names[0], seconds=10)
    slow.returns("a_0", seconds=300)
    site.wait(10)
    assert list(fast.tasks) == ["b_1"]
    assert site.why("b") == "computer 1 is slow; computer 2 has a copy"


def test_a_task_goes_elsewhere_only_while_it_is_postponed(site):
    def say(text):
        head = "<result_name>wu_0</result_name><time>1</time><variety>pymw</variety>"
        full.ask(0, f"<msg_from_host>{head}{text}</msg_from_host>")

    site.submit("wu")
    full, idle = site.join(), site.join()
    say("<postponed>bm8gc3BhY2U=</postponed>")
    say("<progress>0</progress>")
    site.wait(30)
    assert not idle.tasks
    say("<postponed>bm8gc3BhY2U=</postponed>")
    site.wait(40)
    assert list(idle.tasks) == ["wu_1"]


@pytest.mark.parametrize("advances", [False, True])
def test_a_client_with_other_projects_shows_whether_a_task_advances(site, advances):
    site.submit("wu")
    shared, idle = site.join(), site.join()
    shared.extra = "<resource_share_fraction>0.5</resource_share_fraction>"
    assert "<send_full_workload/>" in shared.ask().text
    for step in range(20):
        task = f"<name>wu_0</name><time_remaining>{60 - step * advances}</time_remaining>"
        shared.extra = re.sub("<in_progress.*", "", shared.extra)
        shared.extra += f"<in_progress_results><ip_result>{task}</ip_result></in_progress_results>"
        site.wait(10)
    assert bool(idle.tasks) != advances


def test_silence_counts_only_while_the_server_runs(site):
    site.submit("wu")
    gone = site.join()
    site.wait(20)
    gone.is_silent = True
    site.now += 86_400
    site.start()
    idle = site.join()
    site.wait(30)
    assert not idle.tasks
    site.wait(30)
    assert list(idle.tasks) == ["wu_1"]


def test_a_computer_that_cannot_run_the_task_changes_nothing(site):
    site.submit("wu", cores=2)
    site.join(2).is_silent = True
    small = site.join()
    site.wait(100)
    assert not small.tasks and site.row("result", "wu_1") is None
    assert list(site.join(2).tasks) == ["wu_1"]


def test_a_worker_that_waits_gets_a_task_when_it_becomes_late(site):
    def ask():
        worker = StayingWorker("carrier_0", lambda *_: Fit.NOW)
        return next_job(site.scheduler, site.db, staying.hostid, worker, site.now)

    site.submit("wu")
    late, staying = site.join(), site.join()
    staying.no_new_tasks = True
    site.wait(30)
    assert ask() is None
    late.is_suspended = True
    site.wait(60)
    job = ask()
    assert job.name == "wu_1" and ask() is None
    site.wait(10)
    assert not staying.tasks, "the client does not get its worker's job"
    late.is_suspended = False
    late.returns("wu_0")
    assert site.row("result", "wu_1")["outcome"] == Outcome.DIDNT_NEED


def submit_calls(site, calls=60, seconds=600, **about):
    site.db.execute("INSERT INTO input_file (name, nbytes, md5, created) VALUES ('calls', 1, '0', 0)")
    site.submit("wu", inputs=(Input("calls", names.ARGUMENTS),), calls=calls, seconds=seconds, **about)


def is_split(reply):
    assert reply.tasks()
    return names.SPLIT in reply.values("open_name")


@pytest.mark.parametrize(
    ("about", "expected"),
    [
        ({}, True),
        ({"calls": 1}, False),
        ({"calls": 2}, False),
        ({"seconds": 20}, False),
        ({"min_quorum": 2, "target_nresults": 2}, False),
    ],
)
def test_a_moved_job_is_split_if_that_pays(site, about, expected):
    submit_calls(site, **about)
    late = site.join()
    if "min_quorum" in about:
        site.join().returns("wu_1")
    late.is_suspended = True
    site.wait(1200)
    assert is_split(Client(site, 1).ask()) is expected
    assert site.row("result", "wu_0")["role"] == "moved"


@pytest.mark.parametrize(("waiting_calls", "expected"), [(10, True), (100, False)])
def test_the_calls_of_a_moved_job_are_not_sent_behind_a_long_queue(site, waiting_calls, expected):
    submit_calls(site)
    site.join().is_suspended = True
    site.wait(1200)
    site.submit("later", calls=waiting_calls)
    reply = Client(site, 1).ask()
    assert (reply.tasks()[0].name, is_split(reply)) == ("wu_1", expected)


def test_a_first_attempt_stays_whole(site):
    submit_calls(site)
    assert not is_split(Client(site, 1).ask())


def test_a_copy_stays_whole_even_after_a_move(site):
    submit_calls(site)
    site.join().is_suspended = True
    site.wait(1200)
    second = site.join()
    site.wait(300)
    second.is_suspended = True
    site.wait(900)
    assert not is_split(Client(site, 1).ask())
    assert [site.row("result", f"wu_{number}")["role"] for number in range(3)] == ["moved", "", "copy"]


@pytest.mark.parametrize(("waiting_calls", "first"), [(10, "wu_1"), (100, "later_0")])
def test_a_stalled_job_is_copied_before_a_queue_that_it_would_outlast(site, waiting_calls, first):
    submit_calls(site)
    late = site.join()
    site.wait(300)
    late.is_suspended = True
    site.wait(900)
    site.submit("later", calls=waiting_calls)
    assert Client(site, 1).ask().tasks()[0].name == first
    assert list(late.tasks) == ["wu_0"] and site.row("result", "wu_0")["role"] == ""


@pytest.mark.parametrize("error", ["the upload has broken off", ""], ids=["failed", "begun"])
@pytest.mark.parametrize("history", ["nothing", "all its progress", "no start"])
def test_a_finished_task_that_is_not_delivered_gets_one_copy(site, history, error):
    """Its client keeps asking, and retries the upload only after minutes or hours."""
    site.submit("wu")
    late, idle = site.join(), site.join()
    site.wait(60)
    result = site.row("result", "wu_0")["id"]
    if history == "all its progress":
        site.db.execute("INSERT INTO message VALUES (1, 1, ?, 1.0, x'', x'', x'')", (result,))
    elif history == "no start":  # it was so short that no request has shown it running
        site.db.execute("UPDATE result SET stage = 'queued', worked = 0, started = NULL")
        site.submit("next", seconds=3600)
        late.ask()
        site.db.execute("UPDATE result SET started = ? WHERE name = 'next_0'", (site.now,))
    undelivered.note_upload(site.db, next(iter(late.tasks["wu_0"].outputs)), error, site.now)
    site.wait(10)
    assert not idle.tasks
    site.wait(50 if error else 110)
    assert list(idle.tasks) == ["wu_1"] and "wu_0" in late.tasks
    assert not site.join().tasks
    idle.returns("wu_1")
    assert site.winner() == "wu_1"
