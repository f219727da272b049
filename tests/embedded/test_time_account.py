"""The account of the processors' time says where it went, and its parts add up to what was lent."""

import asyncio
import html
import json
import logging
import time
from dataclasses import astuple
from pathlib import Path

import pytest
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.cli.main import main
from pymw_server.embedded.http import app, rounds
from pymw_server.embedded.project import Project
from pymw_server.embedded.records.time_shares import TimeShares
from pymw_worker import names
from pymw_worker.formats import log
from pymw_worker.stay import messages

from tests.embedded.fake_worker import start_workers
from tests.embedded.site import OWNER, Site, read


class Clock:
    """The time of the test and of its server, which passes only when the test says so."""

    def __init__(self) -> None:
        self.now = time.time()

    def wait(self, seconds: float) -> None:
        self.now += seconds


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    """Name it first: a server that has started before takes it for a jump, and moves all deadlines."""
    clock = Clock()
    monkeypatch.setattr(time, "time", lambda: clock.now)
    monkeypatch.setattr(rounds, "_running", lambda: clock.now)
    monkeypatch.setattr(app, "STAYS_SECONDS", 3600.0)  # a test logs those problems itself, and counts them
    return clock


@pytest.fixture
def jobs(project: Project, clock: Clock):
    """Submits more jobs of a program."""
    inputs, counts = (Input(project.stage(b"code", "bundle"), names.BUNDLE, sticky=True),), {}

    def submit(number: int = 1, program: str = "sweep", **about) -> None:
        first = counts.get(program, 0)
        counts[program] = first + number
        about = {"function": "f", "batch": program, "inputs": inputs, "rsc_fpops_est": 1e10, **about}
        project.submit([Workunit(name=f"{program}_{first + each}", **about) for each in range(number)])

    return submit


@pytest.fixture
def logged(tmp_path: Path):
    """Returns the bytes of a log with these facts."""

    def write(**facts: float) -> bytes:
        log.write(str(tmp_path / "log"), {name: str(value) for name, value in facts.items()}, b"", b"", "")
        return (tmp_path / "log").read_bytes()

    return write


def deliver(worker, log_bytes: bytes, elapsed: float):
    return worker.ask(messages.DONE, outputs={names.RESULT: b"v", names.LOG: log_bytes}, elapsed=elapsed)


def seconds(project: Project, program: str = "sweep") -> TimeShares:
    return TimeShares(*(round(part, 2) for part in astuple(project.time_of_programs()[program])))


def test_a_client_s_job_is_split_and_its_idle_processor_waits(
    clock, project, new_client, jobs, logged
) -> None:
    client = new_client(ncpus=2)
    client.ask()
    clock.wait(3600)  # without a program, nothing is missed
    client.ask()
    jobs()
    client.ask()
    clock.wait(4)
    client.ask()
    assert seconds(project) == TimeShares(calls=4, waiting=4), "a running task is not left out"
    clock.wait(6)
    client.finish("sweep_0_0", log=logged(elapsed=1.75, call=1.5))  # the client says 2 s
    client.ask()
    assert seconds(project) == TimeShares(calls=1.5, starting=0.5, transferring=8, waiting=10)
    project.forget("sweep")
    assert project.time_of_computers([1])[1] == project.time_of_programs()["sweep"], "it outlasts the program"


def test_guests_and_a_waiting_worker_are_counted(clock, project, new_client, jobs, logged) -> None:
    jobs()
    (worker,) = start_workers(new_client())
    jobs(2)
    for _ in range(3):
        clock.wait(2)
        deliver(worker, logged(elapsed=1.5, call=1.25), 1.5)
    assert not worker.job
    clock.wait(3)  # the program thinks, and submits its next round
    jobs()
    assert worker.ask().job
    clock.wait(2)
    deliver(worker, logged(elapsed=1.5, call=1.25), 1.5)
    assert seconds(project) == TimeShares(calls=5, starting=1, transferring=2, waiting=3)


def test_programs_share_the_idle_time_and_wide_jobs_count_for_each_core(
    clock, project, new_client, jobs
) -> None:
    jobs(program="wide", cores=2)
    jobs(program="narrow")
    client = new_client(ncpus=5)
    client.ask()
    clock.wait(10)
    client.ask()
    assert seconds(project, "wide") == TimeShares(calls=20, waiting=10)
    assert seconds(project, "narrow") == TimeShares(calls=10, waiting=10)


def _fails(project, client, logged):
    client.fail("sweep_0_0", 195)


def _is_cancelled(project, client, logged):
    project.cancel(["sweep_0"])
    client.ask(0)


def _ends_with_its_program(project, client, logged):
    project.cancel(["sweep_0"])
    project.forget("sweep")


def _is_lost(project, client, logged):
    client.tasks.clear()
    client.no_new_tasks = True


def _began_again(project, client, logged):
    client.finish("sweep_0_0", log=logged(elapsed=2, call=0.5, restarts=1))


@pytest.mark.parametrize("fate", [_fails, _is_cancelled, _ends_with_its_program, _is_lost, _began_again])
def test_work_in_vain_is_discarded(clock, project, new_client, jobs, logged, fate) -> None:
    jobs()
    client = new_client()
    client.ask()
    clock.wait(10)
    client.ask(0)
    fate(project, client, logged)
    for _ in range(2):
        client.ask(0)
    used = 2 if fate is _began_again else 0
    assert seconds(project) == TimeShares(calls=used, discarded=10 - used)


def test_a_wrong_result_is_discarded_when_it_is_outvoted(clock, project, new_client, jobs) -> None:
    jobs(target_nresults=3, min_quorum=2)
    clients = [new_client() for _ in range(3)]
    for client in clients:
        client.ask()
    clock.wait(2)
    for client, value in zip(clients, (b"wrong", b"right", b"right"), strict=True):
        client.finish(*client.tasks, value)
        client.ask(0)
    assert seconds(project) == TimeShares(calls=4, discarded=2)
    assert project.time_of_computers([1])[1].fractions()["discarded"] == 1


def test_a_computer_cannot_claim_more_time_than_has_passed(clock, project, new_client, jobs, logged) -> None:
    jobs()
    (worker,) = start_workers(new_client())
    clock.wait(2)
    deliver(worker, logged(elapsed=10**14, call=10**14), 10**8)
    assert seconds(project) == TimeShares(calls=2)


def test_a_suspended_or_absent_computer_lends_nothing(clock, project, new_client, jobs) -> None:
    def ask(uptime: int, active: int) -> None:
        clocks = f"<total_duration>{uptime}</total_duration>"
        clocks += f"<total_active_duration>{active}</total_active_duration>"
        client.ask(0 if client.tasks else 1, f"<time_stats>{clocks}</time_stats>")

    jobs()
    client = new_client(ncpus=2)
    for passed, uptime, active in (
        (0, 100, 100),
        (10, 110, 110),
        (10, 120, 110),
        (10, 130, 110),
        (7200, 131, 111),
    ):
        clock.wait(passed)
        ask(uptime, active)
    assert 2 * 10 <= seconds(project).total <= 2 * (10 + 13)


def test_the_time_of_other_projects_is_left_out(clock, project, new_client, jobs) -> None:
    jobs()
    client, shared = new_client(ncpus=8), "<resource_share_fraction>0.5</resource_share_fraction>"
    client.ask(extra=shared)
    clock.wait(2)
    client.finish("sweep_0_0")
    client.press_update()
    client.ask(extra=shared)
    assert seconds(project) == TimeShares(calls=2)


def test_the_page_and_the_status_show_the_account(
    clock, project, new_client, jobs, logged, site: Site, capsys, caplog
) -> None:
    jobs()
    (worker,) = start_workers(new_client())
    jobs()
    clock.wait(2)
    assert deliver(worker, logged(elapsed=2, call=1), 2).job
    clock.wait(2)
    worker.ask(messages.DROPPED, left=0)
    walled = new_client()
    walled.ask()
    clock.wait(4)
    walled.finish(*walled.tasks, log=logged(elapsed=2, call=2))
    walled.ask(0)

    site.sign_in()
    overview = html.unescape(read(site, f"{OWNER}/overview"))
    parts = "in calls: 3 s (38%), starting: 1 s (12%), handing over: 2 s (25%), discarded: 2 s (25%)"
    assert f'aria-label="{parts}"' in overview
    assert "f 1: stopped after 2 s, as its job was handed out again" in overview, "in the timeline"
    reason = "doesn't stay: its workers give no reason"
    for page in ("overview", "computers", "computer/2"):
        assert reason in html.unescape(read(site, f"{OWNER}/{page}"))
    caplog.set_level(logging.INFO, "pymw.server")
    for _ in range(2):
        asyncio.run(site.application._log_stay_problems())
    assert caplog.messages.count(f"computer 2 {reason}") == 1
    assert main(["project", "status", str(project.folder)]) == 0
    lines = [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]
    assert {"sweep 8 s 38% 12% 25% 0% 25%", "computer 2 4 s 50% 0% 50% 0% 0%", f"computer 2 {reason}"} <= {
        *lines
    }
    main(["project", "status", str(project.folder), "--json"])
    assert json.loads(capsys.readouterr().out)["time"]["computers"]["1"]["discarded"] == 2


@pytest.mark.parametrize(
    ("elapsed", "call", "pause", "remedy"),
    [
        (3.9, 3.5, 0, ""),
        (3.9, 0.5, 0, "85% to starting its tasks"),
        (1.0, 0.5, 0, "75% to handing its tasks over"),
        (2.0, 0.5, 0, "50% to handing its tasks over"),  # neither is most, but both are the cost of a job
        (3.9, 3.5, 5, "to waiting for it to submit tasks"),
    ],
)
def test_advice_names_what_most_of_the_time_goes_to(
    clock, project, new_client, jobs, logged, elapsed: float, call: float, pause: float, remedy: str
) -> None:
    jobs()
    (worker,) = start_workers(new_client())
    for number in range(16):
        clock.wait(4)
        deliver(worker, logged(elapsed=elapsed, call=call), elapsed)
        assert number > 4 or project.advice("sweep") is None, "a program's beginning says little"
        clock.wait(pause)
        jobs()
        assert worker.ask().job
    advice = project.advice("sweep")
    assert remedy in advice.text if remedy else advice is None


def test_a_program_is_not_blamed_for_a_computer_s_first_downloads(
    clock, project, new_client, jobs, logged
) -> None:
    jobs()
    (worker,) = start_workers(new_client())
    for _ in range(20):
        clock.wait(5)
        worker.client.ask(0)
    for _ in range(8):
        clock.wait(4)
        deliver(worker, logged(elapsed=4, call=4), 4)
        jobs()
        assert worker.ask().job
    assert seconds(project) == TimeShares(calls=32, transferring=100)
    assert project.advice("sweep") is None


def test_a_program_is_not_blamed_while_its_jobs_wait_for_a_download(
    clock, project, new_client, jobs, logged
) -> None:
    jobs()
    (worker,) = start_workers(new_client())
    bundle = Input(project.stage(b"code", "bundle"), names.BUNDLE, sticky=True)
    for number in range(4):
        clock.wait(2)
        deliver(worker, logged(elapsed=2, call=2), 2)
        clock.wait(1)  # the program thinks
        assert worker.ask().job is None
        data = project.stage(bytes([number]) * (messages.MOST_FILES + 1), "data")
        jobs(inputs=(bundle, Input(data, "pymw_data_0", sticky=True)))
        for _ in range(3):
            assert worker.ask().job is None
            clock.wait(5)
        worker.client.ask(extra=f"<file_info><name>{data}</name><status>1</status></file_info>")
        assert worker.ask().job
    clock.wait(2)
    deliver(worker, logged(elapsed=2, call=2), 2)
    assert seconds(project) == TimeShares(calls=10, transferring=60, waiting=4)
    assert "81% to handing its tasks over" in project.advice("sweep").text
    assert project.advice("sweep").cause == "overhead"


def test_the_log_blames_only_a_computer_that_reports_another_s_task(
    project, new_client, jobs, caplog
) -> None:
    caplog.set_level(logging.INFO, "pymw.server")
    honest, other = new_client(), new_client()
    jobs()
    honest.ask()
    project.cancel(batch="sweep")
    project.forget("sweep")
    for _ in range(2):  # it is told to abort the task, and reports that
        honest.ask(0)
    assert not honest.tasks and not honest.done and "was not given" not in caplog.text
    jobs(program="next")
    honest.ask()
    other.tasks = dict(honest.tasks)
    other.fail("next_0_0", 195)
    other.ask(0)
    assert "host 2 reports tasks that it was not given" in caplog.text
