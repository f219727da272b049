"""Which computer sends a request, where all volunteers share a key, and which tasks it may report."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack

import httpx
import pytest
from pymw.boinc.protocol.jobs import Workunit
from pymw_server.embedded.project import Project
from pymw_server.embedded.records.job_queries import Success

from tests.embedded.fake_volunteer import FakeVolunteer

NewClient = Callable[..., FakeVolunteer]
Submit = Callable[..., Workunit]


@pytest.fixture
def move(http: httpx.Client) -> Iterator[Callable[[FakeVolunteer, str], None]]:
    """Gives a client another address, as a proxy on this computer tells it."""
    with ExitStack() as stack:

        def moved(client: FakeVolunteer, address: str) -> None:
            headers = {"X-Forwarded-For": address}
            client.http = stack.enter_context(
                httpx.Client(
                    base_url=http.base_url, headers=headers, timeout=30, trust_env=False, verify=False
                )
            )

        yield moved


def succeeded(project: Project, name: str = "wu") -> bool:
    return any(isinstance(each.outcome, Success) for each in project.finished([name]))


@pytest.mark.parametrize("hostid", [1, 0], ids=["with its number", "as after a reset"])
def test_an_impostor_can_neither_get_nor_report_another_computer_s_tasks(
    project: Project, new_client: NewClient, submit: Submit, hostid: int
) -> None:
    submit(max_error_results=0)
    client, stranger = new_client(), new_client()
    for each in (client, stranger):
        each.computer, each.alone = "classroom", True
    client.ask()
    stranger.hostid, stranger.seqno = hostid, 1000 * hostid
    stranger.tasks.update(client.tasks)
    stranger.fail("wu_0", 195)
    assert stranger.ask(0).value("hostid") == "2"
    stranger.no_new_tasks = True
    assert stranger.ask().tasks() == []
    assert project.finished_since(0) == []
    client.finish("wu_0")
    client.ask(0)
    assert succeeded(project)


def test_computers_that_differ_in_their_cpid_only_are_two(project: Project, new_client: NewClient) -> None:
    for client in (new_client(), new_client()):
        client.computer, client.alone = "classroom", True
        client.ask(0)
    assert len(project.hosts()) == 2


def test_containers_with_the_same_cpid_are_two(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    """Docker gives the first container on each computer the same network card."""
    submit()
    first, second = new_client(), new_client()
    first.computer, second.computer, second.cpid = "3f2a", "77c1", first.cpid
    first.ask()
    second.ask()
    assert (first.hostid, second.hostid, second.tasks) == (1, 2, {})


def test_a_restored_folder_keeps_its_task_at_a_new_address(
    project: Project, new_client: NewClient, submit: Submit, move: Callable[[FakeVolunteer, str], None]
) -> None:
    submit()
    client = new_client()
    client.computer, client.alone = "laptop", True
    for _ in range(5):
        client.ask()
    move(client, "192.0.2.77")
    client.seqno = 1
    assert client.ask(0).names("result_abort") == []
    client.hostid, client.seqno = 1, 3  # and once more, to before it got its last number
    assert client.ask(0).names("result_abort") == []
    client.finish("wu_0")
    client.ask(0)
    assert succeeded(project)


def test_a_client_with_a_new_cpid_finishes_its_tasks(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    """Without a network card, a client takes a new one when another project gives it a new number."""
    submit("ends")
    submit("fails", max_error_results=0)
    client, other = new_client(ncpus=2), new_client(ncpus=2)
    client.ask()
    client.cpid = "f" * 32
    assert client.ask(0).names("result_abort") == []
    client.finish("ends_0")
    client.fail("fails_0", 195)  # which everybody could say
    client.ask(0)
    assert succeeded(project, "ends") and not project.finished(["fails"])
    other.tasks.clear()


def test_the_owner_is_told_of_clients_with_unknown_keys(project: Project, new_client: NewClient) -> None:
    client = new_client()
    client.key = "0" * 32
    client.ask()
    (problem,) = project.problems()
    assert "an unknown account key, most recently from 127.0.0.1" in problem
