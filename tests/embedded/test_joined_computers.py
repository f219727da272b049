"""Computers that a script has started: what the project tells the script, and their leaving."""

import re
import secrets
import subprocess
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import httpx
import pytest
from pymw.boinc.protocol.jobs import TYPICAL_FPOPS, Workunit
from pymw.cli.main import main
from pymw_packager.client_process import ClientProcess
from pymw_server.embedded import private_client
from pymw_server.embedded.http import joined
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import database
from pymw_worker.stay import messages
from pymw_worker.task_process import self_check

from tests.embedded.conftest import Lab
from tests.embedded.fake_volunteer import FakeVolunteer, Reply
from tests.embedded.fake_worker import start_workers
from tests.embedded.server_core import given_in
from tests.embedded.site import OWNER, Site, read
from tests.embedded.situations import change, tidy, why
from tests.support.waiting import wait_for

pytestmark = pytest.mark.moderate

Submit = Callable[..., Workunit]


def told(http: httpx.Client, route: str, secret: str) -> dict[str, str]:
    answer = http.post(f"/pymw/computer/{route}", content=f"{secret}\n")
    assert answer.status_code == 200, answer.text
    return dict(line.split(" ", 1) for line in answer.text.splitlines())


class Script(FakeVolunteer):
    """A script, with its client."""

    def __init__(self, http: httpx.Client, key: str, node: str, **options) -> None:
        super().__init__(http, key, secrets.token_hex(16), **options)
        self.secret, self.computer = secrets.token_hex(16), node

    def request(self, seconds: float = 1e6, extra: str = "") -> bytes:
        identity = f"<cross_project_id>{private_client.identity(self.secret)}</cross_project_id>\n"
        return super().request(seconds, identity + extra)

    def status(self) -> dict[str, str]:
        return told(self.http, "status", self.secret)

    def leave(self) -> None:
        assert told(self.http, "leave", self.secret) == {"state": "left"}


@pytest.fixture
def script(project: Project, http: httpx.Client) -> Callable[..., Script]:
    return lambda node="node1", **options: Script(http, project.volunteer_key(), node, **options)


def workunits(reply: Reply) -> list[str]:
    return sorted(task.workunit for task in reply.tasks())


def test_jobs_can_deliver_in_parts_after_a_worker_has_missed_the_server(script, submit: Submit) -> None:
    computer = script(ncpus=2)
    submit("during_an_outage")
    computer.ask()
    computer.finish(*computer.tasks)
    computer.ask(0)
    for name in ("first", "second"):
        submit(name, in_parts=True, calls=10)
    assert [bool(job.secret) for job in given_in(computer.ask())] == [True, True]


@pytest.mark.usual
def test_the_tasks_of_a_computer_that_leaves_go_to_others_and_are_no_attempts(
    project: Project, script, submit: Submit
) -> None:
    submit(max_error_results=0, max_total_results=1)
    for _ in range(4):
        computer = script()
        assert computer.status() == {"state": "waiting"}
        assert workunits(computer.ask()) == ["wu"]
        assert computer.status() == {"state": "joined", "computer": str(computer.hostid), "idle": "0"}
        computer.leave()
        computer.leave()
        assert computer.status() == {"state": "left"}
        assert computer.ask().tasks() == [], "a request that was still on its way"
    assert project.finished_since(0) == [] and project.hosts() == []
    assert project.counts().hosts == 0


@pytest.mark.parametrize("is_signalled", [False, True], ids=["ssh", "slurm"])
def test_a_call_that_is_cut_off_again_and_again_is_pointed_out(
    project: Project, running, script, submit: Submit, is_signalled: bool
) -> None:
    """It is a guest. A batch system's signal makes its worker give it back before the script has called."""
    computers = [script() for _ in range(3)]
    workers = []
    for number, computer in enumerate(computers):
        submit(f"carrier{number}")
        workers += start_workers(computer)
    submit()
    for number, (computer, worker) in enumerate(zip(computers, workers, strict=True)):
        assert worker.finish().job.name == f"wu_{number}"
        assert "cut off" not in why(project) or number == 2
        worker.ask(messages.RUNNING)
        change(project, "UPDATE result SET worked = 7000 WHERE name = ?", worker.job)
        if is_signalled:
            worker.ask(messages.DROPPED, left=0)
        computer.leave()
        assert worker.post(job="").status_code == 403
    reason = project.reasons(["wu"])["wu"]
    assert reason.is_fixable and reason.kind == "cut-off"
    assert re.match("all computers have left: .* cut off 3 times .* at most 1.* time limit", reason.text)


def use_memory(project: Project, computer: Script, part: float) -> None:
    """Let a computer start a task, whose worker reports this part of the memory that is lent."""
    computer.status()
    (worker,) = start_workers(computer)
    with closing(database.connect(Layout(project.folder).database)) as db:
        (lent,) = db.execute("SELECT lent_memory FROM host WHERE id = ?", (computer.hostid,)).fetchone()
    worker.ask(messages.STARTED, memory=part * lent)


@pytest.mark.parametrize(
    ("part", "end", "counts"),
    [
        (0.9, "memory", True),
        (0.3, "memory", False),
        (1.1, "other", False),
        (1.1, "time limit", False),
        (0.9, "", False),
        (1.1, "", True),
        (1.1, "silence", True),
    ],
)
def test_only_a_large_call_that_has_ended_its_job_waits_for_more_memory(
    project: Project, running, script, submit: Submit, part: float, end: str, counts: bool
) -> None:
    submit(max_error_results=0, max_total_results=1)
    first, equal, larger = script(), script(), script()
    larger.memory *= 2
    use_memory(project, first, part)
    assert "memory" not in why(project)
    if end == "silence":
        tidy(project, later=700)
    elif end == "time limit":
        told(first.http, "status?time_left=3", first.secret)
        first.leave()
    else:
        told(first.http, f"leave?end={end}", first.secret)
    assert ("submit a job with more memory" in why(project)) == counts
    assert workunits(equal.ask()) == ([] if counts else ["wu"])
    if counts:
        change(project, "UPDATE result SET created = created - 1e7")
        tidy(project)
        assert workunits(larger.ask()) == ["wu"]


def test_the_other_calls_of_its_job_go_back_to_their_program(project: Project, script, submit) -> None:
    submit(calls=10)
    computer = script()
    use_memory(project, computer, 1.1)
    computer.leave()
    assert len(project.finished_since(0)) == 1


def test_a_single_computer_cannot_hold_up_a_task_with_a_quorum(project: Project, script, submit) -> None:
    submit(min_quorum=2, target_nresults=2)
    computer = script()
    use_memory(project, computer, 1.1)
    computer.leave()
    assert workunits(script("node2").ask()) == ["wu"]


def test_a_study_is_over_when_its_calls_have_run_and_its_program_has_closed(
    project: Project, script, submit: Submit, monkeypatch
) -> None:
    computer, queued = script(), script("node2")

    def is_over(later: float = 60, age: int = 9000) -> bool:
        monkeypatch.setattr(joined, "time", SimpleNamespace(time=lambda: time.time() + later))
        return told(queued.http, f"status?age={age}", queued.secret).get("study") == "over"

    assert not is_over(), "its program has not started"
    submit(batch="study")
    computer.ask()
    computer.finish("wu_0")
    computer.ask()
    assert not is_over(), "a pause between two maps"
    assert is_over(later=4000), "its program was killed then"
    change(project, "UPDATE function_tally SET created = created - 100")
    assert is_over(), "its program had left the call to the cluster"
    project.forget("study")
    assert is_over() and "study" not in queued.status()
    assert not is_over(age=1), "a job for the next study"
    submit("next")
    assert not is_over(later=4000)


def test_a_program_learns_that_no_batch_job_has_time_for_a_call(
    project: Project, running, script, submit
) -> None:
    short, long = script(), script("node2")
    for computer, seconds in ((short, 60), (long, 3600)):
        told(computer.http, f"status?time_left={seconds}", computer.secret)
        computer.ask()
    submit("fits", rsc_fpops_est=3000 * TYPICAL_FPOPS)
    assert (workunits(short.ask()), workunits(long.ask())) == ([], ["fits"])
    assert not project.reasons(["fits"])["fits"].is_fixable
    long.finish("fits_0")
    long.ask()
    submit(rsc_fpops_est=7200 * TYPICAL_FPOPS)
    assert (workunits(short.ask()), workunits(long.ask())) == ([], ["wu"])
    reason = project.reasons(["wu"])["wu"]
    assert reason.is_fixable and re.search("may take 2.* had only .* longer time limit", reason.text)


@pytest.mark.parametrize("seconds", ["", "-1", "nan", "1e3", "9" * 400, "%D9%A3"])
def test_a_time_that_is_no_number_is_refused(http: httpx.Client, seconds: str) -> None:
    assert http.post(f"/pymw/computer/status?time_left={seconds}", content="a" * 32).status_code == 400


def test_tasks_wait_for_batch_jobs_that_queue_for_days(project: Project, script, submit: Submit) -> None:
    submit("checked", min_quorum=2, target_nresults=2, delay_bound=100)
    first = script()
    first.ask()
    submit("cut", delay_bound=100)
    first.finish("checked_0")
    first.ask()
    first.leave()
    tidy(project, later=5 * 86_400)
    assert project.finished_since(0) == []
    second = script("node2", ncpus=2)
    second.ask(0)
    change(project, "UPDATE result SET created = created - 1000 WHERE name = 'cut_1'")
    tidy(project)
    assert workunits(second.ask()) == ["checked", "cut"]


def test_a_computer_may_leave_before_its_first_request_arrives(project: Project, script, submit) -> None:
    submit()
    computer = script()
    computer.leave()
    assert computer.ask().tasks() == [] and project.hosts() == []


def test_only_its_secret_lets_a_computer_leave(http: httpx.Client, script, new_client, submit) -> None:
    submit("one")
    computer = script()
    computer.ask()
    submit("two")
    volunteer = new_client()
    volunteer.ask()
    for guess in (computer.cpid, volunteer.cpid, private_client.identity(computer.secret)[-32:]):
        told(http, "leave", guess)
    for body in (b"", b"secret", b"\xff" * 32, b"a" * 65):
        assert http.post("/pymw/computer/leave", content=body).status_code == 400
    assert computer.status()["state"] == "joined" and script("node2").ask().tasks() == []


def test_a_computer_that_gets_a_new_number_can_still_leave(project: Project, script, submit) -> None:
    """As after a restore of the project. The client then replaces its host_cpid."""
    computer = script()
    computer.ask()
    computer.hostid = 77
    computer.ask()
    submit()
    assert workunits(computer.ask()) == ["wu"]
    computer.leave()
    assert project.hosts() == [] and workunits(script().ask()) == ["wu"]


def test_computers_that_have_left_are_hidden(project: Project, script, submit, capsys) -> None:
    submit()
    gone, staying = script("gone-node"), script("staying-node")
    gone.ask()
    gone.finish("wu_0")
    gone.ask()
    staying.ask()
    gone.leave()
    assert main(["project", "status", str(project.folder)]) == 0
    site = Site(project)
    try:
        site.sign_in()
        for text in (capsys.readouterr().out, read(site, f"{OWNER}/computers")):
            assert "staying-node" in text and "gone-node" not in text
        assert "gone-node" not in read(site, f"{OWNER}/overview")
        assert "it has left" in read(site, f"{OWNER}/computer/{gone.hostid}"), "its tasks link to it"
    finally:
        site.close()


def test_a_ban_holds_for_later_starts_on_the_node(project: Project, script, new_client, submit) -> None:
    first = script()
    first.ask()
    assert main(["project", "ban", str(project.folder), "--computer", str(first.hostid)]) == 0
    assert first.status()["state"] == "refused"
    first.leave()
    submit()
    second = script()
    assert second.ask().tasks() == []
    assert second.status()["reason"].endswith(f"banned as computer {first.hostid}")
    assert workunits(script("node2").ask()) == ["wu"]
    assert main(["project", "ban", str(project.folder), "--lift", "--computer", str(first.hostid)]) == 0
    third = script()
    third.ask()
    assert third.status()["state"] == "joined"


def test_results_that_must_agree_come_from_different_nodes(script, new_client, submit) -> None:
    submit("checked", min_quorum=2, target_nresults=2)
    first, second, installed = script(), script(), new_client()
    installed.computer = "node1"
    assert workunits(first.ask()) == ["checked"]
    submit("plain", max_error_results=1)
    assert workunits(first.ask()) == ["plain"]
    first.finish("checked_0")
    first.fail("plain_0", 195)
    first.ask(0)
    first.leave()
    assert workunits(second.ask()) == ["plain"] and second.hostid != first.hostid
    assert workunits(installed.ask()) == []
    assert workunits(script("node2").ask()) == ["checked"]


def test_a_script_learns_why_its_computer_gets_nothing(script, submit) -> None:
    submit()
    wrong_key, foreign, mistrusting = script(), script(platforms=("sparc-sun-solaris",)), script()
    wrong_key.key, mistrusting.code_sign_key = "0" * 32, "1024\nanother"
    for computer, reason in (
        (wrong_key, "does not know this script's key: make a new script"),
        (foreign, "no application for computers of type sparc-sun-solaris"),
        (mistrusting, "code signing key has changed: make a new script"),
    ):
        computer.ask()
        status = computer.status()
        assert status["state"] == "refused" and reason in status["reason"]


def test_idle_time_begins_after_the_last_task_however_short(script, submit, monkeypatch) -> None:
    computer, now = script(), time.time()
    computer.ask()

    def idle_at(seconds: float) -> int:
        monkeypatch.setattr(joined, "time", SimpleNamespace(time=lambda: now + seconds))
        return int(computer.status()["idle"])

    assert [idle_at(0), idle_at(100)] == [0, 100]
    submit("short")
    computer.ask()
    computer.finish("short_0")
    computer.ask()
    assert [idle_at(110), idle_at(130)] == [0, 20]
    submit("long")
    computer.ask()
    assert [idle_at(140), idle_at(900)] == [0, 0]


@pytest.mark.parametrize(
    ("stopped", "warning"),
    [
        ("nothing", "Tasks can read files and change files of"),
        ("writing, network", "Tasks can read files of"),
        ("reading, writing", ""),
    ],
)
def test_a_script_learns_what_tasks_can_do(script, submit, stopped: str, warning: str) -> None:
    submit()
    computer = script()
    computer.ask()
    assert "warning" not in computer.status()
    computer.fail("wu_0", 195, self_check.LINE + stopped)
    computer.ask()
    said = computer.status().get("warning", "")
    assert said.startswith(warning) and bool(said) == bool(warning)


def test_a_real_client_joins_with_the_script_s_settings_and_leaves(lab: Lab, tmp_path: Path) -> None:
    url, secret = lab.project.settings.url, secrets.token_hex(16)
    signing_key = Layout(lab.project.folder).key("code_sign_public").read_text()
    version = subprocess.check_output(["boinc", "--version"], text=True).strip()
    texts = {
        **private_client.files(url, lab.project.volunteer_key(), 3, 12.5),
        **private_client.first_state(url, signing_key, private_client.identity(secret), version),
    }
    (folder := tmp_path / "client").mkdir()
    for name, text in texts.items():
        (folder / name).write_text(text)
    lab.clients.append(client := ClientProcess(folder, private_client.RETRY_DELAYS))
    client.start()
    with httpx.Client(base_url=url.removesuffix("/pymw/"), trust_env=False, verify=False) as http:
        wait_for(lambda: told(http, "status", secret)["state"] == "joined", "a request", 100, lab.tell)
        assert [host.ncpus for host in lab.project.hosts()] == [3]
        assert not list(folder.glob("master_*")), "it has asked without reading the front page first"
        (file,) = folder.glob("sched_request_*")  # the client empties it for each new request
        request = wait_for(lambda: re.match("(?s).*</scheduler_request>", file.read_text()), "a whole one")[0]
        assert signing_key.strip() in request and "<client_brand>PyMW<" in request
        assert "<run_on_batteries>1" in request and "idle_pct>12.5" in request
        assert told(http, "leave", secret) == {"state": "left"} and lab.project.hosts() == []
