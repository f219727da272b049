"""A call that crashes on every computer fails at once, but only if the computers have proved to be sound."""

import pytest

from tests.embedded.command import run
from tests.embedded.situations import tidy

CRASH = 195


def complete(client, submit, name, function="simulate"):
    submit(name, function=function)
    client.ask()
    client.finish(f"{name}_0")
    client.ask(0)


def crash_on(clients, submit, status=CRASH):
    submit("sweep_9", function="simulate")
    for attempt, client in enumerate(clients):
        client.ask()
        client.fail(f"sweep_9_{attempt}", status)
        client.ask(0)


@pytest.mark.usual
def test_a_crash_on_both_computers_of_a_lab_is_reported_at_once(project, new_client, submit):
    clients = new_client(), new_client()
    for number, client in enumerate(clients):
        complete(client, submit, f"sweep_{number}")
    crash_on(clients, submit)
    tidy(project)
    assert project.counts().failed == 1


@pytest.mark.parametrize(
    ("name", "function", "status"),
    [("sweep_1", "prepare", CRASH), ("other_1", "simulate", CRASH), ("sweep_1", "simulate", 193)],
    ids=["another function", "another program", "no crash of the task"],
)
def test_a_computer_that_may_be_broken_fails_no_task_early(
    project, new_client, submit, name, function, status
):
    clients = new_client(), new_client()
    complete(clients[0], submit, "sweep_0")
    complete(clients[1], submit, name, function)
    crash_on(clients, submit, status)
    tidy(project, project.settings.retry_patience - 60)
    assert project.counts().failed == 0
    tidy(project, project.settings.retry_patience + 1)
    assert project.counts().failed == 1


def test_a_crash_waits_for_a_computer_that_is_there_and_has_not_had_the_task(project, new_client, submit):
    first, second = new_client(), new_client()
    complete(first, submit, "sweep_0")
    second.ask(0)
    crash_on([first], submit)
    tidy(project)
    assert project.counts().failed == 0
    assert second.ask().tasks()


@pytest.mark.parametrize("cause", ["account", "ban"])
def test_a_crash_waits_for_no_computer_that_may_not_have_the_task(project, new_client, submit, cause):
    first, second = new_client(), new_client()
    complete(first, submit, "sweep_0")
    second.ask(0)
    crash_on([first], submit)
    if cause == "account":
        object.__setattr__(project.settings, "one_result_per_account", True)
    else:
        run("ban", project.folder, "--computer", second.hostid)
    tidy(project)
    assert project.counts().failed == 1
