"""Tasks of a vanished computer go to another one before their deadline, if no others are left."""

import time
from collections.abc import Callable

import pytest
from pymw.boinc.protocol.jobs import Workunit
from pymw_platforms import BROWSER
from pymw_server.embedded.project import Project
from pymw_server.embedded.records.job_queries import Success
from pymw_server.embedded.scheduling import work_choice

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.test_waiting import change

NewClient = Callable[..., FakeVolunteer]
Submit = Callable[..., Workunit]


@pytest.fixture(autouse=True)
def up_for_long(monkeypatch: pytest.MonkeyPatch) -> None:
    """The server runs for longer than computers may be silent, and checks at each request."""
    up_for(monkeypatch, 86_400)
    monkeypatch.setattr(work_choice, "_PAUSE", 0)


def up_for(monkeypatch: pytest.MonkeyPatch, seconds: float) -> None:
    started = property(lambda _: time.monotonic() - seconds, lambda *_: None)
    monkeypatch.setattr(work_choice.SilentHosts, "_started", started, raising=False)


def silence(project: Project, client: FakeVolunteer) -> None:
    change(project, "UPDATE host SET last_rpc = ? WHERE id = ?", time.time() - 3600, client.hostid)


def test_an_idle_computer_gets_a_vanished_one_s_task_and_the_first_result_counts(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit()
    gone, idle, third = new_client(), new_client(), new_client()
    gone.ask()
    idle.ask()
    assert not idle.tasks, "its computer was just heard of"
    silence(project, gone)
    submit("other")
    idle.ask()
    assert list(idle.tasks) == ["other_0"], "unsent tasks come first"
    idle.finish("other_0")
    idle.ask()
    assert list(idle.tasks) == ["wu_1"]
    third.ask()
    assert not third.tasks, "one more is enough"
    idle.finish("wu_1")
    idle.ask(0)
    assert isinstance(project.finished(["wu"])[0].outcome, Success)
    assert gone.ask().names("result_abort_if_not_started") == ["wu_0"]


def test_a_closed_browser_is_replaced_sooner(project: Project, new_client: NewClient, submit: Submit) -> None:
    submit()
    gone, idle = new_client(), new_client()
    gone.ask()
    change(project, "UPDATE host SET last_rpc = ? WHERE id = ?", time.time() - 180, gone.hostid)
    idle.ask()
    assert not idle.tasks, "a BOINC client may be silent for so long"
    change(project, "UPDATE host SET platform = ? WHERE id = ?", BROWSER, gone.hostid)
    idle.ask()
    assert list(idle.tasks) == ["wu_1"]


def test_silence_counts_only_while_the_server_runs(
    project: Project, new_client: NewClient, submit: Submit, monkeypatch: pytest.MonkeyPatch
) -> None:
    submit()
    gone, idle = new_client(), new_client()
    gone.ask()
    silence(project, gone)
    for seconds, platform, tasks in ((100, BROWSER, []), (130, "other", []), (130, BROWSER, ["wu_1"])):
        up_for(monkeypatch, seconds)
        change(project, "UPDATE host SET platform = ? WHERE id = ?", platform, gone.hostid)
        idle.ask()
        assert list(idle.tasks) == tasks


def test_a_computer_that_cannot_take_the_task_changes_nothing(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit(cores=2)
    gone = new_client(ncpus=2)
    gone.ask()
    silence(project, gone)
    small = new_client()
    small.ask()
    assert not small.tasks and project.counts().results_unsent == 0
    large = new_client(ncpus=2)
    large.ask()
    assert list(large.tasks) == ["wu_1"]


def test_a_vanished_member_of_a_quorum_is_replaced(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit(target_nresults=2, min_quorum=2)
    one, gone, idle = new_client(), new_client(), new_client()
    one.ask()
    gone.ask()
    one.finish("wu_0")
    silence(project, gone)
    one.ask()
    assert not one.tasks, "it has had one"
    idle.ask()
    assert list(idle.tasks) == ["wu_2"]
