"""A computer that cannot load or start a task: the task moves on or fails soon, and the computer stays."""

from collections.abc import Callable
from pathlib import Path

import pytest
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw_server.embedded.project import Project
from pymw_server.embedded.records.job_queries import Failure, Success
from pymw_server.embedded.validation import transitions

from tests.embedded.computers import opened
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.situations import change, tidy

NewClient = Callable[..., FakeVolunteer]
Submit = Callable[..., Workunit]
STDERR = "2026-12-18 13:15:39 (42): no numpy\npymw unloadable: module\npymw exit status: 206"


def give_back(client: FakeVolunteer, stderr: str = STDERR) -> None:
    """The client takes all tasks that it gets, and cannot load them."""
    client.ask()
    assert client.tasks
    for name in list(client.tasks):
        client.finish(name)
    client.done = [report.replace("words", stderr) for report in client.done]
    client.ask(0)


def test_the_task_waits_for_an_active_computer_and_the_reason_is_known(
    project: Project, running: None, new_client: NewClient, submit: Submit
) -> None:
    unfit, fit = new_client(), new_client()
    fit.ask(0)
    submit()
    give_back(unfit)
    tidy(project)
    reason = project.reasons(["wu"])["wu"]
    assert reason.is_fixable and reason.text.endswith("the last attempt failed: no numpy")
    fit.ask()
    fit.finish("wu_1")
    fit.ask(0)
    assert isinstance(project.finished(["wu"])[0].outcome, Success)
    assert sorted(host.errors for host in project.hosts()) == [0, 1], "only now is it the computer's fault"


@pytest.mark.parametrize(("unfit", "ends"), [(3, False), (4, True)])
def test_unfit_computers_do_not_use_up_the_attempts_unless_they_are_very_many(
    project: Project,
    new_client: NewClient,
    submit: Submit,
    monkeypatch: pytest.MonkeyPatch,
    unfit: int,
    ends: bool,
) -> None:
    monkeypatch.setattr(transitions, "UNFIT_EXCUSED", 3)
    fit = new_client()
    fit.ask(0)
    submit(max_total_results=1)
    for _ in range(unfit):
        give_back(new_client())
    fit.ask()
    assert (bool(project.finished(["wu"])), bool(fit.tasks)) == (ends, not ends)


def test_the_task_fails_when_the_other_computer_is_silent_for_a_day(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    new_client().ask(0)
    submit()
    give_back(new_client())
    tidy(project, 12 * 3600)
    assert not project.finished(["wu"]), "it may be switched off for the night"
    tidy(project, 24 * 3600 + 400)
    outcome = project.finished(["wu"])[0].outcome
    assert isinstance(outcome, Failure) and [each.exit_status for each in outcome.attempts] == [206]


@pytest.mark.parametrize(("in_a_row", "fails"), [(1, True), (2, True), (3, False)])
def test_the_task_fails_soon_if_its_computer_has_finished_other_calls_and_has_not_broken_since(
    tmp_path: Path, in_a_row: int, fails: bool
) -> None:
    with opened(tmp_path) as bench:
        client, _silent = bench.client(), bench.client()
        bench.submit("a")
        bench.run(client, 1)
        bench.submit("a", in_a_row)
        names = bench.ask(client)
        assert len(names) == in_a_row
        bench.now += 60
        for name in names:
            client.end(name, stderr=STDERR)
        bench.ask(client)
        bench.now += 3600
        bench.tidy()
        assert bench.has_failed("a_2") == fails


def test_a_task_that_waits_for_a_silent_computer_says_so(
    project: Project, running: None, new_client: NewClient, submit: Submit
) -> None:
    new_client().ask(0)
    (silent,) = project.hosts()
    change(project, "UPDATE host SET last_rpc = last_rpc - 3 * 3600")
    submit()
    give_back(new_client())
    reason = project.reasons(["wu"])["wu"]
    assert reason.is_fixable and reason.needs_other_computers
    assert f" for computer {silent.id}, which has not asked for 3 hours" in reason.text
    assert reason.text.endswith("the last attempt failed: no numpy")


@pytest.mark.parametrize(
    ("module", "file", "fails"),
    [("scipy", "pymw_layer_0", True), ("_ctypes", "pymw_layer_0", False), ("scipy", "data", False)],
)
def test_a_package_that_the_layers_lack_waits_for_no_silent_computer(
    project: Project, new_client: NewClient, module: str, file: str, fails: bool
) -> None:
    new_client().ask(0)
    project.submit([Workunit(name="wu", inputs=(Input(project.stage(b"packages", "large"), file, True),))])
    give_back(new_client(), STDERR.replace("no numpy", f"No module named '{module}'"))
    tidy(project, 400)
    assert bool(project.finished(["wu"])) == fails


def test_a_faulty_program_does_not_cost_a_computer_the_next_one(
    new_client: NewClient, submit: Submit
) -> None:
    client = new_client()
    for program in range(3):
        for number in range(20):
            submit(f"wu{program}_{number}")
        give_back(client)
    submit("corrected")
    client.ask()
    assert list(client.tasks) == ["corrected_0"]


def test_the_task_fails_soon_if_two_computers_cannot_load_it(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    new_client().ask(0)
    submit()
    for _ in range(2):
        give_back(new_client())
    tidy(project, 400)
    assert isinstance(project.finished(["wu"])[0].outcome, Failure)


@pytest.mark.parametrize("errno", [2, 8, 13])
def test_a_client_that_cannot_start_the_launcher_does_not_fail_the_task(
    project: Project, new_client: NewClient, submit: Submit, errno: int
) -> None:
    submit(max_error_results=0)
    client = new_client()
    client.ask()
    client.fail("wu_0", errno)
    assert client.ask(0) and not project.finished(["wu"])
