"""A value reaches its program when it is stored, by directory and by URL: nobody polls."""

import os
import socket
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import closing, contextmanager
from unittest import mock

import httpx
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from pymw.boinc.protocol.backend import Backend, Job
from pymw.boinc.protocol.job_defaults import Demand
from pymw.boinc.remote import backend as remote
from pymw.boinc.remote.job_states import JobStates, RemoteBatch
from pymw.boinc.remote.news import News
from pymw.boinc.remote.rpc import Rpc
from pymw_server.embedded import bell
from pymw_server.embedded.backend import EmbeddedBackend
from pymw_server.embedded.http import serve
from pymw_server.embedded.layout import Layout
from pymw_server.embedded.project import Project

from tests.embedded.fake_volunteer import FakeVolunteer
from tests.support.soak import rounds
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

NewClient = Callable[..., FakeVolunteer]
BATCH = "pymw_0123456789ab"
NEVER = 500.0  # seconds between polls


@pytest.fixture
def by_url(project: Project, http: httpx.Client, monkeypatch: pytest.MonkeyPatch) -> Iterator[Backend]:
    monkeypatch.setenv("PYMW_ACCOUNT_KEY", project.owner_key())
    monkeypatch.setattr(remote, "_BESIDE_NEWS", NEVER)
    monkeypatch.setattr(remote, "_LATEST", NEVER)
    with closing(remote.RemoteBackend(f"{http.base_url}/pymw/")) as backend:
        backend.poll(0)
        yield backend


@pytest.fixture
def by_directory(project: Project, http: httpx.Client, monkeypatch: pytest.MonkeyPatch) -> Iterator[Backend]:
    monkeypatch.setattr(bell, "_POLL_SECONDS", NEVER)
    monkeypatch.setattr(bell, "_CONNECT_SECONDS", 60)
    layout = Layout(project.folder)
    with serve.only_server(layout), closing(EmbeddedBackend(project.folder)) as backend:
        wait_for(layout.bell.exists, "the server to listen")
        yield backend


def submit(backend: Backend, number: int = 1, batch: str = BATCH) -> None:
    bundle = backend.stage(b"code", batch)
    # Without a function, each submission by URL would count as a program of its own.
    job = Job(f"{batch}_{number}", bundle, os.urandom(10), "--python 3", Demand(), function="square")
    backend.submit([job], batch)


def compute(client: FakeVolunteer, value: bytes) -> None:
    (task,) = client.ask().tasks()
    client.finish(task.name, value)
    client.ask(0)


@contextmanager
def next_values(backend: Backend) -> Iterator[Future[dict[str, bytes]]]:
    """Wait for values in a thread. A test that fails does not join it, because a poll would last too long."""
    values, is_over = Future[dict[str, bytes]](), threading.Event()

    def wait() -> None:
        try:
            while not (finished := backend.poll(NEVER)):
                if is_over.is_set():
                    return
            values.set_result({job.name: job.result.read_bytes() for job in finished})
        except Exception as error:
            values.set_exception(error)

    threading.Thread(target=wait, daemon=True).start()
    try:
        yield values
    finally:
        is_over.set()


@pytest.mark.parametrize("way", ["by_directory", "by_url"])
@pytest.mark.parametrize("nbytes", [5, 100_000])
def test_a_waiting_program_gets_a_value_without_polling(
    way: str, nbytes: int, new_client: NewClient, request: pytest.FixtureRequest
) -> None:
    backend, client, value = request.getfixturevalue(way), new_client(ncpus=3), os.urandom(nbytes)
    client.ask()
    assert backend.processors() == 3
    submit(backend)
    with next_values(backend) as waiting:
        compute(client, value)
        assert waiting.result(NEVER / 5) == {f"{BATCH}_1": value}


def test_cancelling_a_workunit_wakes_a_waiting_thread(project: Project, by_directory: Backend) -> None:
    submit(by_directory)
    with (
        Project.open(project.folder) as owner,
        mock.patch.object(project._bell, "wait", wraps=project._bell.wait) as waits,
        mock.patch.object(owner._bell, "ring", wraps=owner._bell.ring) as rings,
    ):
        waiting = threading.Thread(target=project.wait_for_news, args=(0, NEVER), daemon=True)
        waiting.start()
        wait_for(lambda: waits.call_count > 1, "a wait after the ring that comes with the greeting")
        assert owner.cancel([f"{BATCH}_1"]) == 1
        assert rings.called, "or the server would learn of it only in its next round"
        waiting.join(NEVER / 5)
        assert not waiting.is_alive()


@pytest.mark.usual
def test_a_small_value_comes_with_the_news(
    by_url: Backend, new_client: NewClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delattr(Rpc, "output")
    submit(by_url)
    compute(new_client(), b"value")
    (job,) = by_url.poll(NEVER)
    assert (job.result.read_bytes(), job.log.read_bytes()) == (b"value", b"log")
    assert (job.by["host"], job.by["elapsed"]) == ("1", "2.000")


def test_a_job_that_ends_before_the_reply_to_its_submission_is_not_missed(
    by_url: Backend, new_client: NewClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    client, has_news = new_client(ncpus=2), threading.Event()
    submit(by_url)
    (first,) = client.ask().tasks()
    submit_batch, wait_for_jobs = Rpc.submit_batch, Rpc.wait_for_jobs

    def late_reply(*arguments: object) -> None:
        submit_batch(*arguments)
        compute(client, b"second")
        assert has_news.wait(60)

    def noting(*arguments: object) -> str:
        content = wait_for_jobs(*arguments)
        if f"{BATCH}_2" in content:
            has_news.set()
        return content

    monkeypatch.setattr(Rpc, "submit_batch", late_reply)
    monkeypatch.setattr(Rpc, "wait_for_jobs", noting)
    with next_values(by_url) as waiting:
        submit(by_url, 2)
        assert waiting.result(NEVER / 5) == {f"{BATCH}_2": b"second"}
    assert first.name in client.tasks


def test_only_the_owner_may_wait_for_jobs(http: httpx.Client) -> None:
    request = (
        f"<wait_for_jobs><authenticator>x</authenticator><batch_name>{BATCH}</batch_name></wait_for_jobs>"
    )
    assert "bad authenticator" in http.post("/pymw/submit_rpc_handler.php", data={"request": request}).text


def test_a_stranger_at_the_bell_s_port_gets_no_byte(project: Project) -> None:
    layout = Layout(project.folder)
    with socket.create_server(("127.0.0.1", 0)) as stranger, serve.only_server(layout):
        layout.bell.write_bytes(b"%d 0123456789abcdef\n" % stranger.getsockname()[1])
        with closing(bell.ProgramBell(layout)) as program:
            program.ring()
        with stranger.accept()[0] as connection:
            assert connection.recv(10) == b""


TAGS = st.sampled_from(["job", "job_name", "status", "pymw_result", "pymw_log", "by", "elapsed", "sequence"])
WORDS = st.sampled_from([f"{BATCH}_1", "DONE", "ERROR", "dmFsdWU=", "../x", "nan", "1e999", "é", ""])
MARKUP = st.recursive(
    WORDS,
    lambda inner: st.lists(st.tuples(TAGS, inner), max_size=5).map(
        lambda pairs: "".join(f"<{tag}>{content}</{tag}>" for tag, content in pairs)
    ),
)


def test_news_of_any_content_end_only_the_program_s_own_jobs(
    tmp_path_factory: pytest.TempPathFactory,
) -> None:
    folder = tmp_path_factory.mktemp("outputs")

    @settings(max_examples=rounds(30, 1000))
    @given(MARKUP, MARKUP)
    def check(inside: str, outside: str) -> None:
        class Server:
            def wait_for_jobs(self, *arguments: object) -> str:
                return f"{outside}<job>{inside}<job_name>{BATCH}_1</job_name><status>DONE</status></job>"

        jobs = JobStates()
        jobs.add(RemoteBatch(f"{BATCH}_1", 1, {f"{BATCH}_1"}), {})
        for job in News(Server(), jobs, folder, is_offered=True).wait(0):
            assert (job.name, job.result.parent) == (f"{BATCH}_1", folder)
        assert set(jobs.unreported()) <= {f"{BATCH}_1"}

    check()
