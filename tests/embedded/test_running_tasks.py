"""Volunteers' messages about running tasks reach the waiting program, and cannot do harm."""

from __future__ import annotations

from collections.abc import Callable

import pymw
import pytest
from hypothesis import given
from hypothesis import strategies as st
from pymw.boinc.protocol import task_messages
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.task_messages import TaskMessages, joined
from pymw.future import Future, Owner
from pymw.interfaces.boinc import BOINCInterface
from pymw.programs.user_function import UserFunction
from pymw.tasks.options import Options
from pymw_server.embedded.project import Project
from pymw_server.embedded.records import messages
from pymw_worker.supervisor import live
from pymw_worker.task_api import reports

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.listeners import BATCH, Heard
from tests.embedded.trickles import message, records
from tests.support.waiting import wait_for

pytestmark = pytest.mark.moderate


def heard(project: Project) -> list[TaskMessages]:
    return [each for _, each in project.messages(0, "")[1]]


@pytest.fixture
def client(new_client: Callable[..., FakeVolunteer], submit: Callable[..., Workunit]) -> FakeVolunteer:
    """A computer that has the task wu_0."""
    submit()
    client = new_client()
    client.ask()
    assert list(client.tasks) == ["wu_0"]
    return client


def test_messages_come_in_the_order_in_which_they_were_written(
    project: Project, client: FakeVolunteer
) -> None:
    later, earlier = TaskMessages(0.5, records(3, 4), b"new"), TaskMessages(0.25, records(1, 2), b"old")
    extra = message("wu_0", later, time=120) + message("wu_0", earlier, time=60)
    assert "<message_ack/>" in client.ask(0, extra).text
    last, found = project.messages(0, "w")
    assert found == [("wu", TaskMessages(0.25, records(1, 2))), ("wu", later)]
    assert project.messages(last, "w") == (last, [])
    # Its acknowledgement was lost: the client sends all of them again, and each report counts once.
    client.ask(0, extra)
    whole = TaskMessages()
    for each in heard(project):
        whole = joined(whole, each)
    assert whole == TaskMessages(0.5, records(1, 2, 3, 4), b"new")


def test_foreign_and_invalid_messages_are_dropped(
    project: Project, client: FakeVolunteer, new_client: Callable[..., FakeVolunteer]
) -> None:
    other = FakeVolunteer(client.http, project.owner_key(), "f" * 32)
    for asking, extra in (
        (other, message("wu_0", TaskMessages(0.5))),
        (client, message("wu_1", TaskMessages(0.5))),
        (client, message("wu_0", TaskMessages(0.5), variety="theirs")),
        (client, "<msg_from_host>\n<result_name>wu_0</result_name>\n"),
        (client, "<msg_from_host>\n</msg_from_host>\n"),
    ):
        reply = asking.ask(0, extra)
        assert "<message_ack/>" in reply.text or "</msg_from_host>" not in extra
        assert heard(project) == []


def test_a_task_s_messages_cannot_fill_the_disk(
    project: Project, client: FakeVolunteer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(messages, "_MAX_MESSAGES", 30)
    for number in range(1, 15):
        client.ask(0, message("wu_0", TaskMessages(number / 100, records(number, size=90_000), b"out")))
    kept = heard(project)
    assert sum(len(each.records) for each in kept) <= reports.MOST
    assert [each.stdout for each in kept] == [b""] * (len(kept) - 1) + [b"out"]
    assert kept[-1].progress == 0.14
    for number in range(100, 150):
        client.ask(0, message("wu_0", TaskMessages(0.2, records(number))))
    assert len(heard(project)) <= 32
    client.ask(0, message("wu_0", TaskMessages(0.3, b"x" * (live.MOST_REPORTED + 1))))
    assert heard(project)[-1] == TaskMessages(0.3)


def test_a_result_replaces_its_task_s_messages(project: Project, client: FakeVolunteer) -> None:
    client.ask(0, message("wu_0", TaskMessages(0.5, records(1))))
    client.finish("wu_0")
    client.ask(0, message("wu_0", TaskMessages(0.6, records(2))))
    assert heard(project) == []


def test_messages_about_a_job_that_has_ended_are_dropped(
    project: Project, new_client: Callable[..., FakeVolunteer], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.05)
    monkeypatch.setattr("pymw.interfaces.boinc.interface._POLL_SECONDS", 0.05)
    interface = BOINCInterface(project.folder)
    interface.set_boinc_args(target_nresults=2, min_quorum=1)
    with pymw.Master(interface) as master:
        future = master.submit(len, "ab")
        first, second = new_client(), new_client()
        wait_for(lambda: first.ask().tasks())
        second.ask()
        first.finish(*first.tasks)
        first.ask(0)
        wait_for(future.done)
        second.ask(0, message(*second.tasks, TaskMessages(0.5, records(1))))
        wait_for(lambda: any(interface._backend._last_messages.values()))  # type: ignore[attr-defined]
        wait_for(lambda: not interface._reporter._messages)


def test_a_restarted_program_gets_all_messages(
    project: Project,
    new_client: Callable[..., FakeVolunteer],
    submit: Callable[..., Workunit],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("pymw.interfaces.boinc.interface._STATUS_SECONDS", 0.05)
    monkeypatch.setattr("pymw.interfaces.boinc.interface._POLL_SECONDS", 0.05)
    names = [f"{BATCH}_{number}" for number in (1, 2)]
    for name in names:
        submit(name, batch=BATCH)
    client = new_client()
    client.ask()
    client.ask(0, "".join(message(f"{name}_0", TaskMessages(0.5, records(1, 2))) for name in names))
    interface = BOINCInterface(project.folder)
    interface.open(Heard())
    work = UserFunction(len, Options())
    first, second = (Future[int](work, None, (), Options(), Owner()) for _ in names)
    assert interface.adopt([(first, names[0])]) == [first]
    wait_for(lambda: interface.records(first) == records(1, 2))
    assert interface.adopt([(second, names[1])]) == [second], "of the same program, and later"
    assert (interface.progress(second), interface.records(second)) == (0.5, records(1, 2))
    interface.close()


@given(st.binary(max_size=300), st.integers(0, 5))
def test_any_bytes_are_records_or_nothing(data: bytes, after: int) -> None:
    found = reports.unpack(data, after)
    numbers = [number for number, _ in found]
    assert numbers == sorted(set(numbers)) and all(number > after for number in numbers)
    assert sum(len(each) for _, each in found) <= len(data)


@given(
    st.text(alphabet="<>/ab=1 \n", max_size=100)
    | st.builds("<reports>{}</reports><progress>{}</progress>".format, st.text(), st.floats() | st.text())
)
def test_any_text_can_be_read_as_a_message(text: str) -> None:
    found = task_messages.read(text)
    assert 0.0 <= found.progress <= 1.0
    assert task_messages.read(task_messages.text(found)) == found
    assert joined(found, found).progress == found.progress
