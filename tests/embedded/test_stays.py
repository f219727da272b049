"""The project's side of workers that stay, with simulated clients and workers."""

import hashlib
import random
import socket
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager

import httpx
import pytest
from pymw.boinc.protocol.jobs import Input, Workunit
from pymw.boinc.protocol.statuses import Outcome, Validity
from pymw.boinc.protocol.task_messages import TaskMessages, text
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project, Success
from pymw_server.embedded.stays import client_queue, exchange, long_polls
from pymw_worker import names
from pymw_worker.stay import messages
from pymw_worker.stay.messages import CANCEL, DONE, DROPPED, JOB, LEAVE, NOTHING, RUNNING, STARTED

from tests.embedded import books
from tests.embedded.conftest import served
from tests.embedded.fake_volunteer import FakeVolunteer
from tests.embedded.fake_worker import FakeWorker, start_workers
from tests.support.packages import Packages
from tests.support.soak import more, rounds
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

NewClient = Callable[..., FakeVolunteer]
Submit = Callable[..., Workunit]
Stay = Callable[..., FakeWorker]


@pytest.fixture(autouse=True)
def patience(monkeypatch: pytest.MonkeyPatch) -> None:
    """Simulated workers send no beats, and a busy machine may hold a test up."""
    monkeypatch.setattr(messages, "SILENCE", 600.0)
    monkeypatch.setattr(messages, "HOLD", 600.0)
    monkeypatch.setattr(client_queue, "SETTLING", 600.0)


@pytest.fixture
def stay(new_client: NewClient, submit: Submit) -> Stay:
    """Returns a worker of a new computer that has delivered its own value, and waits for a job."""
    numbers = iter(range(1000))

    def one(is_lasting: bool = True, **about: object) -> FakeWorker:
        submit(f"own{next(numbers)}", **about)
        (worker,) = start_workers(new_client())
        worker.is_lasting = is_lasting
        assert worker.finish().next == NOTHING
        return worker

    return one


def value_of(project: Project, name: str) -> bytes | None:
    for finished in project.finished([name]):
        assert isinstance(finished.outcome, Success), finished
        return finished.outcome.files[names.RESULT].read_bytes()
    return None


def change(project: Project, **settings: object) -> None:
    for name, value in settings.items():
        object.__setattr__(project.settings, name, value)


@pytest.mark.usual
def test_a_worker_delivers_its_value_and_gets_ordinary_jobs(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    own = submit("own")
    client = new_client()
    (worker,) = start_workers(client)
    arguments = Input(project.stage(b"1, 2", "arguments"), names.ARGUMENTS)
    project.submit([Workunit(name="guest", inputs=(*own.inputs, arguments), command_line="--task guest")])
    job = worker.finish(b"first").job
    assert value_of(project, "own") == b"first"
    assert (job.command_line, job.files) == ("--task guest", {arguments.file: b"1, 2"})
    assert job.inputs == {names.BUNDLE: own.inputs[0].file, names.ARGUMENTS: arguments.file}
    reply = client.ask()
    assert (reply.tasks(), "result_abort" in reply.text) == ([], False), "the client knows of neither"
    assert worker.finish(b"second").next == NOTHING
    assert value_of(project, "guest") == b"second"
    assert worker.ask(left=0).next == LEAVE
    client.finish(worker.name, b"first")
    assert client.ask().names("result_ack") == [worker.name]
    lines = books.lines(project)
    assert [(line.host, line.validity, line.credit > 0) for line in lines] == [(1, Validity.VALID, True)] * 2


@pytest.mark.usual
def test_a_waiting_worker_gets_a_job_as_soon_as_it_is_submitted(
    project: Project, submit: Submit, request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(long_polls, "_ROUND_SECONDS", 600.0)
    monkeypatch.setattr("pymw_server.embedded.http.app.TIDY_SECONDS", 600.0)
    monkeypatch.setattr("pymw_server.embedded.http.app.VERSIONS_SECONDS", 600.0)
    monkeypatch.setattr("pymw_server.embedded.bell._CONNECT_SECONDS", 60.0)
    monkeypatch.setattr("pymw_server.embedded.bell._RETRY_SECONDS", 0.0)
    monkeypatch.setattr(Layout, "is_served", lambda layout: True)
    held, hold = [], long_polls.LongPolls.hold
    monkeypatch.setattr(long_polls.LongPolls, "hold", lambda *arguments: held.append(1) or hold(*arguments))
    worker = request.getfixturevalue("stay")()
    with ThreadPoolExecutor(1) as thread:
        answer = thread.submit(worker.ask, wait=600)
        wait_for(lambda: held and Layout(project.folder).bell.exists(), "the ask to be held")
        submit("guest")
        assert answer.result().job.name == "guest_0"


@pytest.mark.parametrize("is_shared", [False, True])
def test_the_files_of_an_answer_that_was_cut_come_as_downloads_which_can_resume(
    project: Project,
    request: pytest.FixtureRequest,
    is_shared: bool,
) -> None:
    worker = request.getfixturevalue("stay")()
    code = Input(project.stage(b"other code", "bundle"), names.BUNDLE, sticky=True)
    data = Input(project.stage(bytes(900_000), "data"), "pymw_data_0", sticky=is_shared)
    project.submit([Workunit(name="guest", inputs=(code, data))])
    assert len(worker.post().content) > 900_000
    job = worker.ask().job
    assert set(job.downloads) == {data.file}
    assert set(job.files) == {code.file, data.file} - set(job.downloads)


def test_large_outputs_are_uploaded_with_the_job_s_certificates(
    project: Project, stay: Stay, submit: Submit
) -> None:
    worker = stay()
    submit("guest")
    output = worker.ask().job.outputs[names.RESULT]
    assert worker.client.upload(output.file, b"large", output.certificate, output.max_nbytes) == "0"
    worker.ask(DONE)
    assert value_of(project, "guest") == b"large"


@pytest.mark.parametrize("deliver", [FakeWorker.finish, FakeWorker.leave_to_client])
def test_a_guest_s_value_may_have_exactly_the_allowed_size(
    project: Project, stay: Stay, submit: Submit, deliver: Callable[[FakeWorker, bytes], object]
) -> None:
    worker = stay()
    submit("guest", max_nbytes=100)
    worker.ask()
    deliver(worker, bytes(100))
    worker.client.ask(0)
    assert value_of(project, "guest") == bytes(100)


@pytest.mark.parametrize("fields", [{"status": 195}, {"value": b"x" * 101}], ids=["crash", "too large"])
def test_a_guest_s_failure_counts_like_any_other(
    project: Project, stay: Stay, submit: Submit, fields: dict[str, object]
) -> None:
    worker = stay()
    submit("guest", max_nbytes=100, max_error_results=0, max_total_results=1)
    worker.ask()
    worker.ask(DONE, **fields)
    (finished,) = project.finished(["guest"])
    assert not isinstance(finished.outcome, Success)
    assert project.hosts()[0].errors == 0, "it is the task's fault"


def test_a_computer_never_gets_two_results_of_a_quorum(project: Project, stay: Stay, submit: Submit) -> None:
    first, second = stay(), stay()
    submit("guest", target_nresults=2, min_quorum=2)
    assert first.ask().next == JOB
    assert (first.finish().next, value_of(project, "guest")) == (NOTHING, None)
    assert second.ask().next == JOB
    second.finish()
    assert value_of(project, "guest") == b"value"


def test_messages_of_a_guest_reach_its_program(project: Project, stay: Stay, submit: Submit) -> None:
    worker, message = stay(), TaskMessages(progress=0.5, stdout=b"half")
    submit("guest")
    worker.ask()
    assert worker.ask(RUNNING, message=text(message).encode()).next == NOTHING
    assert project.messages(0, "guest")[1] == [("guest", message)]


def test_cancelling_a_guest_or_removing_the_carrier_s_batch_does_not_end_the_stay(
    project: Project, stay: Stay, submit: Submit
) -> None:
    worker = stay(batch="first")
    submit("guest", batch="first")
    worker.ask()
    project.cancel(batch="first")
    assert worker.ask(RUNNING).next == CANCEL
    project.forget("first")
    assert "result_abort" not in worker.client.ask().text
    submit("next", batch="second")
    assert worker.ask(DROPPED).job.name == "next_0"
    worker.client.finish(worker.name)  # which asserts that its upload is no error


def test_a_secret_is_good_for_one_stay_and_its_jobs(project: Project, stay: Stay, submit: Submit) -> None:
    worker, other = stay(), stay()
    submit("guest")
    worker.job = other.ask().job.name
    assert worker.finish(b"forged").next == NOTHING
    assert other.ask(RUNNING).next == NOTHING
    other.finish(b"true")
    assert value_of(project, "guest") == b"true"
    assert worker.ask(left=0).next == LEAVE
    other.client.finish(other.name)
    other.client.ask()
    guessing = FakeWorker(worker.client, "", "0" * 32)
    assert [each.post().status_code for each in (worker, other, guessing)] == [403] * 3


def test_a_task_that_reads_the_secret_cannot_open_the_stay_without_a_value(
    new_client: NewClient, submit: Submit
) -> None:
    submit("own")
    (worker,) = start_workers(new_client())
    submit("guest")
    worker.job = ""
    assert worker.ask().next == LEAVE


def misfits() -> dict[str, dict[str, object]]:
    return {
        "disk": {"disk_bound": 3e9},
        "cores": {"cores": 2},
        "Python": {"command_line": "--python 2.7"},
        "long": {"rsc_fpops_est": 1e9 * 3600},
    }


def test_for_a_job_that_does_not_fit_one_stay_makes_way(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    client, kinds = new_client(ncpus=2 * 7), misfits()
    own = [submit(f"own{number}") for number in range(len(kinds) + 1)]
    witness, *workers = start_workers(client)
    assert [worker.finish().next for worker in (witness, *workers)] == [NOTHING] * len(own)
    for worker, (kind, about) in zip(workers, kinds.items(), strict=True):
        project.submit([Workunit(name=kind.replace(" ", "_"), **{"inputs": own[0].inputs, **about})])
        assert worker.ask().next == LEAVE, kind
        assert kind == "cores" or witness.ask().next == NOTHING, kind  # test_turns.py has two stays end
        client.finish(worker.name)
        (task,) = client.ask().tasks()
        client.finish(task.name)


def test_a_stay_takes_no_job_for_another_app_version(
    project: Project, stay: Stay, submit: Submit, packages: Packages
) -> None:
    """That version may have the mark (network), which the volunteer must see."""
    worker = stay()
    with project._writing() as db:
        db.execute("INSERT INTO app_version SELECT 2, platform, 999, api_version, 0 FROM app_version")
        db.execute("INSERT INTO app_file SELECT 2, position, name, nbytes, sha256, signature FROM app_file")
    submit("guest")
    assert worker.ask().next == LEAVE


def md5_of(name: str) -> bytes:
    """Real clients start the results of a reply in this order, as far as their files have arrived."""
    return hashlib.md5(name.encode()).digest()


def test_files_arrive_in_the_order_in_which_the_client_starts_their_jobs(
    project: Project, new_client: NewClient
) -> None:
    files = {f"job{number}": project.stage(bytes([number]), "arguments") for number in range(8)}
    project.submit([Workunit(name=name, inputs=(Input(files[name], names.ARGUMENTS),)) for name in files])
    reply = new_client(ncpus=8).ask()
    listed = sorted(files, key=lambda name: reply.text.index(f"<name>{files[name]}</name>"))
    assert listed == sorted(files, key=lambda name: md5_of(f"{name}_0")) != list(files)


@pytest.mark.parametrize("is_lasting", [True, False])
def test_nothing_waits_in_the_client_s_queue_behind_a_stay(
    project: Project, new_client: NewClient, submit: Submit, is_lasting: bool
) -> None:
    for number in range(30):
        submit(f"job{number}")
    client = new_client(ncpus=2)
    first, *queued = sorted(start_workers(client), key=lambda worker: md5_of(worker.name))
    assert len(queued) > 3
    first.is_lasting = is_lasting
    assert first.finish().next == (NOTHING if is_lasting else JOB)
    if is_lasting:
        assert client.ask().names("result_abort") == [], "it is not known yet which one has started"
        queued.reverse()
        queued[0].ask(STARTED)
        assert first.ask().next == JOB
    reply = client.ask()
    assert (len(reply.names("result_abort")), reply.tasks()) == (len(queued) - 1, [])
    assert queued[0].name not in reply.names("result_abort"), "the client has started it"
    assert client.ask().tasks() == [], "one processor has the stay, and the other a job"
    first.ask(DONE, value=b"value", left=0)
    assert len(client.ask().tasks()) == 1
    assert project.hosts()[0].errors == 0


def test_a_client_that_has_stopped_a_worker_gets_no_job_until_that_one_has_ended(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit("own")
    client = new_client(ncpus=1)
    (worker,) = start_workers(client)
    submit("guest")
    assert worker.finish().next == JOB
    worker.job = ""  # a sign-off names no job
    assert worker.ask(left=0).next == LEAVE
    assert client.ask().tasks() == []
    client.finish(worker.name)
    assert [task.name for task in client.ask().tasks()] == ["guest_1"]
    assert project.hosts()[0].errors == 0


def test_a_stay_waits_until_the_client_has_run_its_jobs_with_effects(
    project: Project, new_client: NewClient, submit: Submit
) -> None:
    submit("first", network=True)
    submit("second", network=True)
    client = new_client(ncpus=1)
    first, second = start_workers(client)
    assert first.finish().next == LEAVE
    assert value_of(project, "first") == b"value"
    assert client.ask().names("result_abort") == []
    submit("guest", network=True)
    assert second.finish().job.name == "guest_0"


def test_the_guest_of_a_silent_browser_goes_to_others_and_does_not_count_as_failed(
    project: Project, stay: Stay, submit: Submit, monkeypatch: pytest.MonkeyPatch
) -> None:
    worker = stay(is_lasting=False)
    submit("guest", max_total_results=1)
    worker.ask()
    monkeypatch.setattr(messages, "SILENCE", 0.0)
    wait_for(lambda: project.counts().results_unsent, "the guest to be taken back")
    assert worker.post(RUNNING).status_code == 403
    (task,) = worker.client.ask().tasks()
    worker.client.finish(task.name)
    worker.client.ask()
    assert value_of(project, "guest") == b"value"


def test_a_guest_that_is_given_back_again_and_again_goes_through_the_client(
    stay: Stay, submit: Submit
) -> None:
    worker = stay()
    submit("guest")
    assert [worker.post().content for _ in range(5)].count(worker.post().content) == 5, "the answer was lost"
    worker.ask()
    steps = [worker.ask(DROPPED).next for _ in range(exchange._MAX_RETURNS)]
    assert steps == [JOB] * (exchange._MAX_RETURNS - 1) + [LEAVE]
    assert [task.workunit for task in worker.client.ask().tasks()] == ["guest"]


@contextmanager
def server(project: Project) -> Iterator[httpx.Client]:
    with (
        served(project) as port,
        httpx.Client(base_url=f"http://127.0.0.1:{port}", trust_env=False, verify=False) as http,
    ):
        http.timeout = 60
        yield http


def test_a_stay_goes_on_with_a_new_server(project: Project, packages: Packages, submit: Submit) -> None:
    project.add_version(packages.get("x86_64-pc-linux-gnu", "none"))
    submit("own")
    with server(project) as http:
        (worker,) = start_workers(FakeVolunteer(http, project.volunteer_key(), "1" * 32))
        submit("guest")
        assert worker.finish().next == JOB
    with server(project) as worker.client.http:
        submit("next")
        assert worker.ask(RUNNING).next == NOTHING
        assert worker.finish(b"kept").job.name == "next_0", "although its client has not asked again"
    assert value_of(project, "guest") == b"kept"


@pytest.mark.parametrize("is_removed", [False, True], ids=["", "after the carrier's program has ended"])
def test_the_client_delivers_a_value_that_its_worker_could_not(
    project: Project, stay: Stay, submit: Submit, is_removed: bool
) -> None:
    worker, value = stay(batch="first", max_nbytes=100), bytes(3_000_000)
    submit("guest")
    worker.ask()
    if is_removed:
        project.forget("first")
    worker.leave_to_client(value)
    worker.client.ask(lose=True)
    assert worker.client.ask().names("result_ack") == [worker.name]
    assert value_of(project, "guest") == value
    (line,) = (line for line in books.lines(project) if line.is_guest)
    assert (line.validity, line.credit > 0, project.hosts()[0].errors) == (Validity.VALID, True, 0)
    assert len(list((project.folder / "upload").glob("*/*"))) == (2 if is_removed else 4), "no spare is left"


@pytest.mark.parametrize("fault", ["another stay's guest", "secret", "delivered", "too large"])
def test_a_spare_counts_once_and_only_for_the_stay_s_own_guest(
    project: Project, stay: Stay, submit: Submit, fault: str
) -> None:
    worker, other = stay(), stay()
    submit("guest", max_nbytes=100), submit("other")
    worker.ask(), other.ask()
    if fault == "delivered":
        worker.post(DONE, b"first")
    elif fault == "secret":
        worker.secret = other.secret
    elif fault != "too large":
        worker.job = other.job
    worker.leave_to_client(bytes(101 if fault == "too large" else 100))
    worker.client.ask(0)
    assert (value_of(project, "guest"), value_of(project, "other")) == (
        b"first" if fault == "delivered" else None,
        None,
    )
    assert other.ask(RUNNING).next == NOTHING


def test_the_owner_can_turn_stays_off(project: Project, new_client: NewClient, submit: Submit) -> None:
    change(project, stay_seconds=0)
    submit()
    client = new_client()
    assert (start_workers(client), len(client.tasks)) == ([], 1)


@pytest.mark.parametrize("cause", ["time", "no new tasks", "ban"])
def test_a_stay_gets_no_more(project: Project, stay: Stay, submit: Submit, cause: str) -> None:
    worker = stay()
    if cause == "time":
        change(project, stay_seconds=1e-6)
    elif cause == "ban":
        with project._writing() as db:
            db.execute("INSERT INTO ban VALUES ('computer', 1)")
    else:
        worker.client.no_new_tasks = True
        worker.client.ask()
    submit("guest")
    assert worker.ask().next == LEAVE


def test_a_full_project_takes_the_value_and_leaves_connections_for_clients(
    project: Project, stay: Stay, new_client: NewClient, submit: Submit
) -> None:
    change(project, connections_per_address=2)
    stay()
    submit("second")
    (worker,) = start_workers(new_client())
    assert (worker.finish().next, value_of(project, "second")) == (LEAVE, b"value")
    for number in range(10):
        submit(f"job{number}")
    assert len(worker.client.ask().tasks()) > 1, "it has a queue again"


def test_behind_a_firewall_jobs_go_through_the_client_and_few_try_to_stay(
    new_client: NewClient, submit: Submit
) -> None:
    submit("first")
    client = new_client()
    (worker,) = start_workers(client)
    client.finish(worker.name)
    for number in range(10):
        submit(f"job{number}")
    assert len(start_workers(client)) <= 1 < len(client.tasks)


def test_a_job_with_large_outputs_does_not_keep_the_next_ones_from_staying(
    new_client: NewClient, submit: Submit
) -> None:
    submit("large")
    client = new_client(ncpus=2)
    (worker,) = start_workers(client)
    client.finish(worker.name, bytes(messages.MOST_INLINE + 1))
    submit("small0"), submit("small1")
    assert len(start_workers(client)) == 2


def test_asks_do_not_use_up_the_requests_of_their_address(
    project: Project, request: pytest.FixtureRequest
) -> None:
    change(project, requests_per_minute=10)
    worker = request.getfixturevalue("stay")()
    assert [worker.ask().next for _ in range(30)] == [NOTHING] * 30
    worker.secret = "0" * 32
    wait_for(lambda: worker.post().status_code == 503, "guessed secrets to count")


def test_asks_that_are_damaged_or_too_large_are_refused(stay: Stay) -> None:
    worker, chance = stay(), random.Random(76)
    post = worker.client.http.post
    for _ in range(rounds(60, 3000)):
        body = bytearray(worker.message(chance.choice(["", "suspended"]), b"value"))
        for _ in range(chance.randint(1, 3)):
            start = chance.randrange(len(body))
            body[start : start + chance.randint(0, 9)] = chance.randbytes(chance.randint(0, 9))
        assert post("/pymw/stay", content=bytes(body)).status_code in (200, 400, 403)
    with socket.create_connection(("127.0.0.1", worker.client.http.base_url.port), 60) as connection:
        connection.sendall(head(messages.MOST_BYTES + 1))
        assert connection.recv(12) == b"HTTP/1.1 413"


def head(nbytes: int) -> bytes:
    return b"POST /pymw/stay HTTP/1.1\r\nHost: lab\r\nContent-Length: %d\r\n\r\n" % nbytes


def workunit_of(result: str) -> str:
    return result.rpartition("_")[0]


@pytest.mark.parametrize("seed", [0, 1, *more(*range(2, 40))])
def test_whatever_is_lost_or_repeated_each_job_gets_its_own_value_once(
    project: Project, new_client: NewClient, submit: Submit, seed: int
) -> None:
    chance, jobs = random.Random(seed), [submit(f"job{number}").name for number in range(25)]
    clients, workers = [new_client(ncpus=2) for _ in range(2)], list[FakeWorker]()
    for _ in range(2000):
        if project.counts().succeeded == len(jobs):
            break
        if not workers or chance.random() < 0.2:
            client = chance.choice(clients)
            for name in client.tasks.keys() - {worker.name for worker in workers}:
                client.finish(name, workunit_of(name).encode())
            workers += start_workers(client)
            workers = [worker for worker in workers if worker.name in worker.client.tasks]
            continue
        worker = chance.choice(workers)
        state = chance.choices([DONE, RUNNING, DROPPED], [8, 1, 1])[0] if worker.job else ""
        if worker.job == worker.name:
            state = DONE
        value = workunit_of(worker.job).encode() if state == DONE else None
        if chance.random() < 0.2:  # the answer is lost
            worker.post(state, value)
        response = worker.post(state, value, left=chance.choices([100, 0], [9, 1])[0])
        answer = messages.read_answer(response.content) if response.status_code == 200 else None
        if answer is None or answer.next == LEAVE:
            workers.remove(worker)
        elif state != RUNNING:
            worker.job = answer.job.name if answer.job else ""
    assert [value_of(project, name) for name in jobs] == [name.encode() for name in jobs]
    assert {line.outcome for line in books.lines(project)} <= {
        Outcome.SUCCESS,
        Outcome.DIDNT_NEED,
        Outcome.NONE,
    }
    assert [host.errors for host in project.hosts()] == [0, 0]


def test_many_workers_wait_while_clients_are_answered(
    project: Project, submit: Submit, request: pytest.FixtureRequest
) -> None:
    computers, processors = rounds(4, 40), 25
    change(project, connections_per_address=4000)
    new_client, workers = request.getfixturevalue("new_client"), list[FakeWorker]()
    for number in range(computers):
        for processor in range(processors):
            submit(f"own{number}_{processor}")
        workers += (started := start_workers(new_client(ncpus=processors)))
        assert [worker.finish().next for worker in started] == [NOTHING] * processors
    with ExitStack() as stack:
        address = ("127.0.0.1", workers[0].client.http.base_url.port)
        connections = [stack.enter_context(socket.create_connection(address, 120)) for _ in workers]
        for connection, worker in zip(connections, workers, strict=True):
            body = worker.message(wait=600)
            connection.sendall(head(len(body)) + body)
        assert new_client().ask().value("hostid")
        inputs = submit("guest0").inputs
        project.submit(Workunit(name=f"guest{number}", inputs=inputs) for number in range(1, len(workers)))
        assert {connection.recv(12) for connection in connections} == {b"HTTP/1.1 200"}
        assert project.counts().results_in_progress == len(workers)
