"""Futures, masters, the log, commands and pages give the same reason why a task waits."""

import html
import logging
import shutil
import time
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pymw
import pytest
from pymw.boinc.protocol import waiting_reasons
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw.boinc.remote.account_key import VARIABLE
from pymw.cli import main as commands
from pymw_server.embedded.backend import EmbeddedBackend
from pymw_server.embedded.http import serve
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import builds, waiting

from tests.embedded.command import run
from tests.embedded.conftest import served
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.site import OWNER, Site, read
from tests.embedded.situations import change, why
from tests.embedded.trickles import message
from tests.support.soak import more
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

NewClient = Callable[..., FakeVolunteer]
Submit = Callable[..., Workunit]


def no_version(project: Project) -> str:
    return f"the project has no app version: build one with `{project.packaging_command()}`"


@pytest.mark.usual
def test_a_missing_server_app_version_or_computer_is_reported(project: Project, submit: Submit) -> None:
    submit()
    assert why(project) == (
        f"no server runs for the project: start it with `pymw project serve {project.folder}`"
    )
    with serve.only_server(Layout(project.folder)):
        assert why(project) == no_version(project)
    shutil.rmtree(project.folder)
    assert why(project) == f"the project's directory {project.folder} is gone"


def test_a_job_that_ends_while_its_reason_is_read_gives_no_false_advice(
    project: Project, running: None, new_client: NewClient, submit: Submit, monkeypatch: pytest.MonkeyPatch
) -> None:
    submit()
    client = new_client()
    (task,) = client.ask().tasks()
    before = why(project)

    def end_and_read(*arguments, read=waiting._job):
        client.finish(task.name)
        client.ask(0)
        return read(*arguments)

    monkeypatch.setattr(waiting, "_job", end_and_read)
    assert why(project) == before


def test_silent_computers_and_those_without_an_app_version_are_reported(
    project: Project, running: None, new_client: NewClient, submit: Submit
) -> None:
    submit()
    assert why(project).startswith("no computer has attached to the project yet")
    assert "add --compute to" in why(project)
    assert "`boinccmd --project_attach http://127.0.0.1:8080/pymw/ KEY`" in why(project)
    new_client(platforms=("windows_x86_64",)).ask()
    assert "no app version for any known computer (windows_x86_64)" in why(project)
    new_client(platforms=("windows_arm64", "windows_x86_64")).ask()
    assert "any known computer (windows_arm64, windows_x86_64)" in why(project)
    new_client(platforms=("i686-pc-linux-gnu", "x86_64-pc-linux-gnu")).ask(0)
    assert why(project) == "a computer gets it when it has room for it"
    change(project, "UPDATE host SET last_rpc = ?", time.time() - 720)
    assert why(project).startswith("no computer has asked for 12 minutes; switch one on")
    assert "`boinccmd --project http://127.0.0.1:8080/pymw/ update`" in why(project)


def test_the_reason_names_the_computer_its_deadline_and_its_silence(
    project: Project, running: None, new_client: NewClient, submit: Submit
) -> None:
    submit(delay_bound=3600)
    new_client().ask()
    assert why(project).startswith("computer 1 is computing it; its deadline is ")
    assert why(project).endswith(" UTC")
    change(project, "UPDATE host SET last_rpc = ?", time.time() - 7200)
    assert "computer 1 has it and was not heard of for 2 hours; its deadline is" in why(project)


def test_a_computer_downloads_queues_and_computes_the_tasks_that_it_has(
    project: Project, running: None, new_client: NewClient, submit: Submit
) -> None:
    layer = project.stage(b"numpy", "large")
    project.submit([Workunit(name="first", inputs=(Input(layer, "layer", sticky=True),), rsc_fpops_est=1e10)])
    client = new_client(ncpus=1)
    client.ask()
    assert why(project, "first") == "computer 1 is downloading its packages or data"
    submit("second")
    submit("third")

    def layer_has(status: int) -> str:
        return f"<file_info>\n<name>{layer}</name>\n<status>{status}</status>\n</file_info>\n"

    def stages() -> list[tuple[str, bool | None]]:
        return sorted((each.kind, each.is_running) for each in project.reasons(client_names()).values())

    def client_names() -> list[str]:
        return [name.removesuffix("_0") for name in client.tasks]

    client.ask(1e6, layer_has(0))
    assert stages() == [("computing", True), ("downloading", False), ("queued-there", False)]
    client.ask(0, layer_has(1))
    assert why(project, "first") == "queued on computer 1, behind other tasks"
    account = project.account()
    assert (account.count("running"), account.count("waiting")) == (1, 2)
    assert [share.line for share in account.waits] == ["2 tasks: queued on computer 1, behind other tasks"]
    (computed,) = [name for name, reason in project.reasons(client_names()).items() if reason.is_running]
    client.finish(f"{computed}_0")
    client.ask(0, layer_has(1))
    assert why(project, "first").startswith("computer 1 is computing it")


def note_builds(project: Project, problems: dict[str, str]) -> None:
    with project._writing() as db:
        builds.record(db, problems)


def test_the_builds_of_the_server_are_reported(project: Project, running: None, submit: Submit) -> None:
    submit()
    note_builds(project, {"x86_64-pc-linux-gnu": "no network", "windows_x86_64": ""})
    assert why(project) == "the server is building the app version for windows_x86_64"
    with closing(EmbeddedBackend(project.folder)) as backend:
        assert backend.obstacle().kind == waiting_reasons.BUILDING
    note_builds(project, {"x86_64-pc-linux-gnu": "no network", "windows_x86_64": "no disk"})
    assert why(project) == "the server could not build the app version for x86_64-pc-linux-gnu: no network"


def test_a_suspended_task_is_reported(
    project: Project, running: None, new_client: NewClient, submit: Submit
) -> None:
    submit()
    client = new_client()
    client.ask()
    client.ask(0, message("wu_0", TaskMessages(0.5, suspended=600)))
    assert why(project).startswith("suspended on computer 1 since ")
    assert "while a computer is busy or in use" in why(project)
    client.ask(0, message("wu_0", TaskMessages(0.6)))
    assert why(project).startswith("computer 1 is computing it, 60 % done; ")


def test_a_postponed_task_is_not_running_and_says_why(
    project: Project, running: None, new_client: NewClient, submit: Submit
) -> None:
    submit()
    client = new_client()
    client.ask()
    client.ask(0, message("wu_0", TaskMessages(postponed="The disk is full.")))
    assert why(project) == "postponed on computer 1: The disk is full; an idle computer may take it"
    assert (project.account().count("running"), project.account().count("waiting")) == (0, 1)


def test_failures_on_all_computers_and_wrong_clocks_are_reported(
    project: Project, running: None, new_client: NewClient, submit: Submit
) -> None:
    submit("crashes")
    submit("early")
    client = new_client(ncpus=2)
    client.ask()
    client.fail("crashes_0", 195, "No module named numpy")
    client.fail("early_0", 200, "")
    client.ask(0)
    assert "every computer has failed it; it waits for another one until " in why(project, "crashes")
    assert why(project, "crashes").endswith("; the last attempt failed: No module named numpy")
    assert why(project, "early") == (
        "computer 1 gave it back unstarted, as its clock is wrong: set that clock"
    )
    change(project, "UPDATE host SET errors = 9, last_error = ?", time.time())
    assert "every computer has failed many tasks, and is tried again at " in why(project, "crashes")


def test_waiting_for_a_second_computer_is_reported(
    project: Project, running: None, new_client: NewClient, submit: Submit
) -> None:
    submit(target_nresults=2, min_quorum=2)
    client = new_client()
    client.ask()
    client.finish("wu_0")
    client.ask(0)
    assert why(project).startswith(
        "waiting for a second computer to agree: every computer has had it; it waits for another one until "
    )
    new_client().ask()
    assert why(project).startswith("waiting for a second computer to agree: computer 2 is computing it")


@pytest.mark.parametrize("cause", ["account", "ban"])
def test_a_computer_that_may_not_have_a_task_is_not_waited_for(
    project: Project, running: None, new_client: NewClient, submit: Submit, cause: str
) -> None:
    submit(target_nresults=2, min_quorum=2)
    first, second = new_client(), new_client()
    first.ask()
    first.finish("wu_0")
    first.ask(0)
    second.ask(0)
    assert why(project).endswith("a computer gets it when it has room for it")
    if cause == "account":
        object.__setattr__(project.settings, "one_result_per_account", True)
    else:
        run("ban", project.folder, "--computer", second.hostid)
    taker = "account" if cause == "account" else "computer"
    assert f"every {taker} has had it; it waits for another one" in why(project)


@pytest.mark.parametrize("cause", ["ban", "absence"])
def test_no_computer_is_said_to_have_had_a_task_that_was_never_sent(
    project, running, new_client, submit, cause
):
    suitable = new_client()
    suitable.ask(0)
    new_client(platforms=("windows_x86_64",)).ask(0)
    submit()
    if cause == "ban":
        run("ban", project.folder, "--computer", suitable.hostid)
    else:
        change(project, "UPDATE host SET last_rpc = last_rpc - 2 * 86400 WHERE id = ?", suitable.hostid)
    assert why(project) == "every active computer is banned or cannot run it; it waits for another one"


@pytest.mark.parametrize("by_url", [True, *more(False)])
def test_a_program_the_log_the_command_and_the_page_use_the_same_words(
    project: Project,
    by_url: bool,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setattr(waiting_reasons, "_CHECK_PERIOD", 0.1)
    monkeypatch.setenv(VARIABLE, project.owner_key())
    sentence = no_version(project)
    with serve.only_server(Layout(project.folder)), served(project) as port, caplog.at_level(logging.WARNING):
        where = f"http://127.0.0.1:{port}/pymw/" if by_url else project.folder
        with pymw.Master("boinc", where) as master:
            futures = [master.submit(pow, 2, number) for number in range(3)]
            wait_for(
                lambda: futures[0].state == f"waiting: {sentence}", "the state", 20, lambda: futures[0].state
            )
            wait_for(lambda: master.why() == f"3 tasks: {sentence}", "all tasks", 20, master.why)
            wait_for(lambda: sentence in caplog.text, "the warning", 30, lambda: caplog.text)
            time.sleep(3)
            assert caplog.text.count(sentence) == 1
            assert commands.main(["project", "status", str(project.folder)]) == 0
            assert f"no tasks are given out: {sentence}" in " ".join(capsys.readouterr().out.split())
            with closing(Site(project, unsigned=True)) as site:  # the command depends on that setting
                site.sign_in()
                assert sentence in html.unescape(read(site, f"{OWNER}/running"))
            master.cancel()
        assert futures[0].state == "cancelled"


def test_the_states_of_a_task_on_this_computer(tmp_path: Path) -> None:
    seen = tmp_path / "seen"
    with pymw.Master("multicore", max_workers=1) as master:
        first = master.submit(wait_for, seen.exists, "the test to see this task")
        second = master.submit(divmod, 1, 0)
        assert second.state.startswith("waiting")
        wait_for(lambda: first.state == "running", "the state", 20, lambda: first.state)
        assert "1 task: a worker has it" in master.why()
        seen.touch()
        assert isinstance(second.exception(), ZeroDivisionError)
        assert (first.state, second.state, master.why()) == ("finished", "failed", "")
