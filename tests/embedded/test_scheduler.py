"""The scheduler's replies to simulated clients."""

import time
from collections.abc import Callable
from pathlib import Path

import httpx
import pytest
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.statuses import ErrorMask, Outcome
from pymw_server.embedded.project import Project
from pymw_server.embedded.records.job_queries import Failure, Success
from pymw_server.embedded.validation import transitions

from tests.embedded.fake_volunteer import FakeVolunteer, Reply, Task

pytestmark = pytest.mark.slow

DATA = Path(__file__).parent / "data"
NewClient = Callable[..., FakeVolunteer]
Submit = Callable[..., Workunit]


def only(project: Project) -> Success | Failure:
    (finished,) = project.finished_since(0)
    return finished.outcome


@pytest.mark.usual
def test_a_first_contact_gets_an_identity_and_the_key_once(project: Project, new_client: NewClient) -> None:
    client = new_client()
    first = client.ask(0)
    assert (first.value("hostid"), len(first.blocks("code_sign_key"))) == ("1", 1)
    assert first.value("next_rpc_delay") == "5"
    second = client.ask(0)
    assert (second.value("hostid"), second.blocks("code_sign_key")) == ("", [])


@pytest.mark.usual
def test_a_task_is_sent_reported_and_finished(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit()
    client = new_client()
    reply = client.ask()
    assert [task.name for task in client.tasks.values()] == ["wu_0"]
    assert reply.value("command_line") == ""
    assert "<report_immediately/>" in reply.text
    client.finish("wu_0", b"forty-two")
    assert client.ask(0).names("result_ack") == ["wu_0"]
    outcome = only(project)
    assert isinstance(outcome, Success)
    assert outcome.files["pymw_result"].read_bytes() == b"forty-two"
    assert outcome.files["pymw_log"].read_bytes() == b"log"
    assert (outcome.by.host, outcome.by.exit_status, outcome.by.elapsed) == (1, 0, 2.0)


def test_repeated_requests_are_harmless(project: Project, new_client: NewClient, submit: Submit) -> None:
    submit(target_nresults=2, min_quorum=2)
    one, two = new_client(), new_client()
    for client in (one, two):
        client.ask()
        (name,) = client.tasks
        client.finish(name)
    for client in (one, two, one):
        client.ask(0)
        for _ in range(2):
            assert client.http.post("/pymw/cgi", content=client.last).status_code == 200
    assert isinstance(only(project), Success)
    assert project.counts().results_over == 2


def test_no_computer_gets_two_results_of_a_workunit(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit(target_nresults=3, min_quorum=2)
    client = new_client(ncpus=4)
    for _ in range(3):
        client.ask()
    assert list(client.tasks) == ["wu_0"]
    other = new_client()
    other.ask()
    assert list(other.tasks) == ["wu_1"]


@pytest.mark.usual
def test_replicas_that_differ_are_decided_by_a_third(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit(target_nresults=2, min_quorum=2)
    for value in (b"right", b"wrong", b"right"):
        client = new_client()
        client.ask()
        (name,) = client.tasks
        client.finish(name, value, log=value + b" of " + client.cpid.encode())
        client.ask(0)
    outcome = only(project)
    assert isinstance(outcome, Success)
    assert outcome.files["pymw_result"].read_bytes() == b"right"
    credits = {host.id: host.credit for host in project.hosts()}
    assert credits[1] == credits[3] > 0 == credits[2]


def test_a_task_s_own_errors_fail_the_workunit_and_are_reported(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit(max_error_results=1)
    for number in range(2):
        client = new_client()
        client.ask()
        client.fail(f"wu_{number}", 195)
        client.ask(0)
    outcome = only(project)
    assert isinstance(outcome, Failure)
    assert outcome.mask == ErrorMask.TOO_MANY_ERRORS
    assert [(each.exit_status, each.host) for each in outcome.attempts] == [(195, 1), (195, 2)]
    assert all("words" in each.stderr for each in outcome.attempts)


def test_a_computer_s_error_sends_the_task_elsewhere_under_new_names(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit(max_error_results=0)
    one, two = new_client(), new_client()
    one.ask()
    names = set(one.tasks["wu_0"].outputs)
    one.fail("wu_0", 206)
    one.ask()
    assert one.tasks == {}
    two.ask()
    assert list(two.tasks) == ["wu_1"]
    assert not names & set(two.tasks["wu_1"].outputs)


@pytest.mark.parametrize("what", ["missing", "other bytes", "refused"])
def test_a_success_without_its_output_is_an_error(
    project: Project, new_client: NewClient, submit: Submit, what: str
) -> None:
    submit()
    client = new_client()
    client.ask()
    client.finish("wu_0", upload=what != "missing")
    if what == "other bytes":
        client.done = [client.done[0].replace("<nbytes>5.0", "<nbytes>6.0")]
    elif what == "refused":
        client.done = [client.done[0].replace("</md5_cksum>", "</md5_cksum>\n<error_msg>no</error_msg>", 1)]
    client.ask(0)
    assert project.finished_since(0) == []
    other = new_client()
    other.ask()
    assert list(other.tasks) == ["wu_1"]


def test_a_lost_reply_costs_nothing(project: Project, new_client: NewClient, submit: Submit) -> None:
    submit()
    client = new_client()
    client.ask(0)
    lost = client.ask(lose=True)
    assert lost.names("result") == ["wu_0"]
    again = client.ask()
    assert "Resent lost task wu_0" in again.text
    assert len(again.tasks()) == 1
    client.finish("wu_0")
    client.ask(0)
    assert isinstance(only(project), Success)


def test_a_project_that_was_reset_after_the_upload_computes_again(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    """With other bytes: a log has times. The first ones are removed."""
    submit()
    client = new_client()
    client.ask()
    client.finish("wu_0", b"first")
    client.done.clear()
    client.ask()
    client.finish("wu_0", b"second")
    client.ask(0)
    assert isinstance(only(project), Success)
    uploaded = [path.read_bytes() for path in project.folder.glob("upload/*/*")]
    assert sorted(uploaded) == [b"log", b"second"]


def test_a_lost_first_reply_makes_no_second_computer(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit()
    client = new_client()
    client.ask(lose=True)
    client.ask()
    assert list(client.tasks) == ["wu_0"]
    assert len(project.hosts()) == 1


def test_a_copied_folder_becomes_another_computer(project: Project, new_client: NewClient) -> None:
    client = new_client()
    client.ask(0)
    for _ in range(3):
        client.ask(0)
    client.seqno = 1
    assert client.ask(0).value("hostid") == "2"
    client.hostid = 77
    assert client.ask(0).value("hostid") == "3"


def test_a_restored_folder_is_still_the_same_computer_with_its_tasks(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    """After a restored backup or snapshot the client counts its requests from an earlier number on."""
    submit()
    client = new_client()
    client.computer, client.alone = "lab-7", True
    for _ in range(3):
        client.ask(0)
    client.ask()
    client.seqno = 1
    assert client.ask(0).value("hostid") == "1"
    assert (client.seqno, list(client.tasks)) == (0, ["wu_0"])
    for _ in range(3):
        assert client.ask(0).value("hostid") == ""
    client.finish("wu_0")
    client.ask(0)
    assert isinstance(only(project), Success)
    assert len(project.hosts()) == 1


def test_a_computer_with_a_new_id_can_report_its_earlier_tasks(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit()
    client = new_client()
    for _ in range(3):
        client.ask()
    client.finish("wu_0")
    client.seqno = 0  # of a folder that was copied: it becomes another computer
    assert client.ask(0).value("hostid") == "2"
    assert isinstance(only(project), Success)


def test_another_account_s_tasks_cannot_be_reported(
    project: Project, http: httpx.Client, new_client: NewClient, submit: Submit
) -> None:
    submit()
    client, stranger = new_client(), new_client()
    credentials = {"email_addr": "s@example.org", "passwd_hash": "0" * 32, "user_name": "s"}
    stranger.key = Reply(http.get("/pymw/create_account.php", params=credentials).text).value("authenticator")
    client.ask()
    stranger.ask(0)
    stranger.tasks.update(client.tasks)
    stranger.finish("wu_0")
    assert stranger.ask(0).names("result_ack") == ["wu_0"]
    assert project.finished_since(0) == []


@pytest.mark.parametrize("hostid", [2, 1], ids=["as itself", "as the other computer"])
def test_another_computer_s_tasks_cannot_be_reported_with_a_shared_key(
    project: Project, new_client: NewClient, submit: Submit, hostid: int
) -> None:
    submit()
    client, stranger = new_client(), new_client()
    client.computer, stranger.computer = "lab-1", "lab-2"
    client.ask()
    stranger.ask(0)
    stranger.hostid, stranger.seqno = hostid, 1000
    stranger.tasks.update(client.tasks)
    stranger.fail("wu_0", 197)
    stranger.ask(0)
    assert project.finished_since(0) == []
    client.finish("wu_0")
    client.ask(0)
    assert isinstance(only(project), Success)


def test_a_running_task_continues_when_its_computer_gets_a_new_id(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    """Even if the reply with the new id is lost, and the client asks again."""
    submit()
    client = new_client()
    for _ in range(5):
        client.ask()
    client.seqno = 0
    client.ask(0, lose=True)
    assert client.ask(0).value("hostid") == "2"
    assert client.ask(0).names("result_abort") == []
    client.finish("wu_0")
    client.ask(0)
    assert isinstance(only(project), Success)


def test_a_volunteer_who_wants_no_new_tasks_and_resets_the_project_gets_none_back(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit()
    first, second = new_client(), new_client()
    first.ask()
    first.tasks.clear()
    first.no_new_tasks = True
    assert first.ask().tasks() == []
    second.ask()
    assert list(second.tasks) == ["wu_1"]


def test_cancelled_tasks_are_aborted_and_superfluous_ones_only_before_their_start(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit("cancelled")
    submit("enough", target_nresults=2, min_quorum=1)
    one, two = new_client(ncpus=2), new_client()
    one.ask()
    two.ask()
    assert (set(one.tasks), set(two.tasks)) == ({"cancelled_0", "enough_0"}, {"enough_1"})
    project.cancel(["cancelled"])
    two.finish("enough_1")
    two.ask(0)
    reply = one.ask(0)
    assert reply.names("result_abort") == ["cancelled_0"]
    assert reply.names("result_abort_if_not_started") == ["enough_0"]
    one.ask(0)
    assert {finished.name for finished in project.finished_since(0)} == {"cancelled", "enough"}


def test_unknown_tasks_are_aborted_and_acknowledged(project: Project, new_client: NewClient) -> None:
    client = new_client()
    client.ask(0)
    client.tasks["stranger_0"] = Task("stranger_0", "stranger")
    assert client.ask(0).names("result_abort") == ["stranger_0"]
    assert client.ask(0).names("result_ack") == ["stranger_0"]


def test_a_wrong_key_gets_a_message_and_nothing_else(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit()
    client = new_client()
    client.key = "0" * 32
    reply = client.ask()
    assert "Invalid or missing account key" in reply.text
    assert (reply.value("request_delay"), reply.names("result")) == ("3600", [])
    assert project.hosts() == []


def test_a_client_with_another_key_is_told_and_gets_no_work(new_client: NewClient, submit: Submit) -> None:
    submit()
    client = new_client()
    client.code_sign_key = "another project's key"
    reply = client.ask()
    assert "key has changed" in reply.text
    assert (reply.names("result"), reply.blocks("code_sign_key")) == ([], [])


def test_a_platform_without_an_application_is_told_so(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit()
    reply = new_client(platforms=("vax-dec-vms",)).ask()
    assert "no application for computers of type vax-dec-vms" in reply.text
    other = new_client(platforms=("windows_arm64", "x86_64-pc-linux-gnu"))
    assert other.ask().value("platform") == "x86_64-pc-linux-gnu"


def test_work_is_given_for_the_time_that_is_asked_for_within_limits(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    for number in range(300):
        submit(f"wu{number:03}", rsc_fpops_est=10e9)  # ten seconds each
    client = new_client()
    assert len(client.ask(1).names("result")) == 1
    assert len(client.ask(35).names("result")) == 4
    assert len(client.ask(0).names("result")) == 0
    client.ask(1e9)
    assert len(client.tasks) == 24, "the daily quota of a new computer"
    for name in list(client.tasks)[:3]:
        client.finish(name)
    client.ask(1e9)
    assert len(client.tasks) == 100, "max_in_progress"


def test_unused_sticky_files_are_deleted(project: Project, new_client: NewClient, submit: Submit) -> None:
    workunit = submit(batch="b")
    client = new_client()
    bundle = workunit.inputs[0].file
    extra = "".join(
        f"<file_info>\n<name>{name}</name>\n<status>1</status>\n</file_info>\n"
        for name in (bundle, "bundle_0")
    )
    assert client.ask(0, extra).values("delete_file_info") == ["bundle_0"]


def test_a_computer_with_many_errors_has_to_wait(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    for number in range(20):
        submit(f"wu{number:02}", max_total_results=2)
    client = new_client()
    failed = 0
    for _ in range(20):
        client.ask(1)
        for name in list(client.tasks):
            client.fail(name, -185)
            failed += 1
    assert 5 <= failed <= 8
    (host,) = project.hosts()
    assert host.errors == failed


def test_a_computer_that_invents_results_has_to_wait(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    for number in range(30):  # enough for all, as each gets its share
        submit(f"wu{number:02}", target_nresults=3, min_quorum=2)
    one, other, liar = new_client(), new_client(), new_client()
    for client in (one, other):
        client.ask()
    for name in list(one.tasks):
        one.finish(name, b"right")
    one.ask(0)
    lies = 0
    for _ in range(12):
        liar.ask(1)
        for name in list(liar.tasks):
            liar.finish(name, b"wrong")
            other.finish(name.replace("_2", "_1"), b"right")
            other.ask(0)
            lies += 1
    assert 5 <= lies <= 8
    assert {host.id: host.errors for host in project.hosts()} == {1: 0, 2: 0, 3: lies}


def test_the_replies_of_captured_clients_are_whole(project: Project, http: httpx.Client) -> None:
    for path in sorted(DATA.glob("*sched*.req")) + sorted(DATA.glob("m2*.req")):
        body = path.read_bytes().decode("latin-1")
        start = body.index("<authenticator>") + len("<authenticator>")
        body = body[:start] + project.owner_key() + body[body.index("</authenticator>") :]
        answer = http.post("/pymw/cgi", content=body.encode("latin-1"))
        assert answer.status_code == 200
        reply = Reply(answer.text)
        assert answer.text.startswith("<scheduler_reply>\n") and answer.text.endswith("</scheduler_reply>\n")
        assert reply.names("result_ack") == ["sp_small_1_0"] * ("b5" in path.name)


def test_a_finished_workunit_wakes_a_waiting_master(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit()
    started = time.monotonic()
    assert not project.wait_for_news(0, 0.3)
    assert time.monotonic() - started > 0.25
    client = new_client()
    client.ask()
    client.finish("wu_0")
    client.ask(0)
    assert project.wait_for_news(0, 5)
    (finished,) = project.finished_since(0)
    assert not project.wait_for_news(finished.sequence, 0)
    assert isinstance(finished.outcome, Success) and finished.outcome.by.outcome == Outcome.SUCCESS


def test_a_moved_result_is_not_among_the_attempts_of_a_failure(project, new_client, submit) -> None:
    submit(max_error_results=0)
    first, second = new_client(), new_client()
    first.ask()
    with project._writing() as db:
        transitions.take_back(db, 1, time.time())
    (task,) = second.ask().tasks()
    second.fail(task.name, 195)
    for client in (second, first, first):
        client.ask(0)
    (finished,) = project.finished_since(0)
    assert [attempt.exit_status for attempt in finished.outcome.attempts] == [195]
