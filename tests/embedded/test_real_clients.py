"""Unmodified BOINC clients attach, are given signed code, run real tasks and bring results back."""

from collections.abc import Callable
from contextlib import AbstractContextManager, closing, suppress
from pathlib import Path

import pytest
from pymw.boinc.protocol.statuses import ErrorMask
from pymw_packager.client_process import free_port
from pymw_server.embedded.project import Project
from pymw_server.embedded.records.job_queries import Failure, Success
from pymw_server.embedded.volunteer import Volunteer

from tests.client import jobs
from tests.embedded import tasks, work
from tests.embedded.conftest import Lab
from tests.embedded.control import task_processes
from tests.embedded.proxy import Proxy
from tests.embedded.server import Server
from tests.support.packages import Packages, log_facts, value_in
from tests.support.soak import only_soaking
from tests.support.waiting import wait_for

SECONDS = 240.0  # for a step, on a busy machine


@pytest.fixture(scope="module")
def busy_lab(shared_lab: Lab) -> Lab:
    """The shared lab with workunits for several tests, which its clients do side by side."""
    project = shared_lab.project
    project.submit(
        [
            work.workunit(project, "one", jobs.total, [20, 22]),
            work.workunit(project, "both", tasks.rest, 2, target_nresults=2, min_quorum=2),
            work.workunit(project, "dies", jobs.vanish, 7, max_error_results=0),
        ]
    )
    return shared_lab


def test_a_client_attaches_and_brings_back_a_result(busy_lab: Lab) -> None:
    finished = work.outcome(busy_lab.project, "one", SECONDS, busy_lab.tell)
    assert isinstance(finished.outcome, Success)
    assert value_in(finished.outcome.files["pymw_result"]) == 42
    assert "Linux" in log_facts(finished.outcome.files["pymw_log"])["platform"]
    assert finished.outcome.by.platform == "x86_64-pc-linux-gnu"


def test_a_client_has_downloaded_the_worker_and_the_launcher_compressed(busy_lab: Lab) -> None:
    assert isinstance(work.outcome(busy_lab.project, "both", SECONDS, busy_lab.tell).outcome, Success)
    state = busy_lab.clients[0].folder / "client_state.xml"
    wait_for(lambda: state.read_text().count("<download_gzipped/>") == 2, "the client's state", SECONDS)


def test_two_clients_compute_the_same_and_agree(busy_lab: Lab) -> None:
    finished = work.outcome(busy_lab.project, "both", SECONDS, busy_lab.tell)
    assert isinstance(finished.outcome, Success)
    assert value_in(finished.outcome.files["pymw_result"]) == 2
    hosts = busy_lab.project.hosts()
    assert len(hosts) == 2, "each client is a computer"
    assert all(host.credit > 0 for host in hosts), "both results were valid"


def test_a_task_that_dies_fails_the_workunit_and_says_why(busy_lab: Lab) -> None:
    finished = work.outcome(busy_lab.project, "dies", SECONDS, busy_lab.tell)
    assert isinstance(finished.outcome, Failure)
    assert finished.outcome.mask == ErrorMask.TOO_MANY_ERRORS
    (attempt,) = finished.outcome.attempts
    assert attempt.exit_status == 195
    assert "exit" in attempt.stderr


def test_a_cancelled_task_is_stopped_in_the_client(shared_lab: Lab) -> None:
    project = shared_lab.project
    errors = sum(host.errors for host in project.hosts())
    project.submit([work.workunit(project, "endless", jobs.count, 9000, 0.1, batch="sweep")])

    def running() -> bool:
        return any(map(task_processes, shared_lab.clients))

    wait_for(
        lambda: project.state_of(["endless"])["endless"].state == "in progress", "it to be sent", SECONDS
    )
    wait_for(running, "the task to run", SECONDS, shared_lab.tell)
    assert project.cancel(batch="sweep") == 1
    finished = work.outcome(project, "endless", 5, shared_lab.tell)
    assert isinstance(finished.outcome, Failure)
    assert finished.outcome.mask == ErrorMask.CANCELLED

    def stopped() -> bool:
        return project.counts().results_in_progress == 0 and not running()

    wait_for(stopped, "the client to report", SECONDS, shared_lab.tell)
    assert sum(host.errors for host in project.hosts()) == errors, "no computer is blamed"


def test_a_killed_server_continues_where_it_was(lab: Lab) -> None:
    project = lab.project
    project.submit([work.workunit(project, f"rest_{i}", tasks.square_when_released, 6, 0) for i in range(2)])
    with lab.holding():
        client = lab.add_client(ncpus=2)
        wait_for(lambda: "EXECUTING" in client.tasks(), "a task to run", SECONDS, lab.tell)
        lab.server.kill()
    wait_for(lambda: "upload" in client.tasks(), "the tasks to end", SECONDS, lab.tell)
    lab.server.start()
    for i in range(2):
        finished = work.outcome(project, f"rest_{i}", SECONDS, lab.tell)
        assert isinstance(finished.outcome, Success)
        assert value_in(finished.outcome.files["pymw_result"]) == 36
    counts = project.counts()
    assert (counts.hosts, counts.succeeded, counts.results_over) == (1, 2, 2)
    assert lab.server.stop() == 0


def test_a_task_with_two_cores_runs_alone_on_two_processors(lab: Lab) -> None:
    lab.project.submit([work.workunit(lab.project, "wide", tasks.threads, cores=2)])
    client = lab.add_client(ncpus=2)
    wait_for(lambda: "resources: 2 CPUs" in client.tasks(), "the task", SECONDS, lab.tell)
    finished = work.outcome(lab.project, "wide", SECONDS, lab.tell)
    assert isinstance(finished.outcome, Success)
    assert value_in(finished.outcome.files["pymw_result"]) == 2


def test_a_broken_upload_resumes(
    make_lab: Callable[[int], AbstractContextManager[Lab]],
) -> None:
    server_port = free_port()
    with closing(Proxy(server_port, cut=1_500_000)) as proxy, make_lab(proxy.port) as lab:
        lab.server.kill()
        lab.server = Server(lab.project.folder, server_port)
        lab.server.start()
        project = lab.project
        project.submit([work.workunit(project, "large", tasks.large, 3_200_000)])
        lab.add_client()

        def stored() -> int:
            parts = (project.folder / "upload").rglob("*.part")
            with suppress(FileNotFoundError):  # the log's part has become the log
                return max((part.stat().st_size for part in parts), default=0)
            return 0

        # The client resumes at what the server has stored when it asks, and a busy server lags behind.
        wait_for(lambda: stored() > 1_100_000, "the first part to be stored", SECONDS, lab.tell)
        proxy.may_cut.set()
        finished = work.outcome(project, "large", SECONDS, lab.tell)
        assert isinstance(finished.outcome, Success)
        assert len(value_in(finished.outcome.files["pymw_result"])) == 3_200_000
        resumed = [offset for offset in proxy.offsets if offset]
        assert resumed and 1_000_000 < resumed[0] < 3_200_000, proxy.offsets


def test_a_client_attaches_with_the_weak_key_that_create_prints(lab: Lab) -> None:
    project, url = lab.project, lab.project.settings.url
    project.submit([work.workunit(project, "one", jobs.total, [20, 22])])
    client = Volunteer(lab.folder / "client", url, "")
    lab.clients.append(client)
    client.start()
    as_the_manager = client.answer("--lookup_account", url, "Ada+mac@Example.org", project.volunteer_key())
    assert f"account key: {project.volunteer_key()}" in as_the_manager
    assert client.answer("--project_attach", url, project.volunteer_key()) is not None
    finished = work.outcome(project, "one", SECONDS, lab.tell)
    assert isinstance(finished.outcome, Success)
    (host,) = project.hosts()
    assert host.account == "volunteers"


def test_a_volunteer_makes_an_account_and_attaches_with_tls(
    boinc_client: None, packages: Packages, certificate: tuple[Path, Path], tmp_path: Path
) -> None:
    port = free_port()
    url = f"https://127.0.0.1:{port}/pymw/"
    chain, key = certificate
    with Project.create(
        tmp_path / "lab", name="Lab", url=url, next_rpc_delay=2, unsigned=True, create_accounts=True
    ) as project:
        project.add_version(packages.get("x86_64-pc-linux-gnu", "none"))
        project.submit([work.workunit(project, "one", jobs.total, [20, 22])])
        server = Server(project.folder, port, "--certificate", str(chain), "--key", str(key))
        client = Volunteer(tmp_path / "client", url, "")
        (client.folder / "ca-bundle.crt").write_bytes(chain.read_bytes())
        try:
            server.start()
            client.start()
            person = ("v@example.org", "a password")
            created = client.answer("--create_account", url, *person, "A volunteer") or ""
            found_again = client.answer("--lookup_account", url, *person) or ""
            account = found_again.partition("account key: ")[2].strip()
            assert len(account) == 32 and account in created
            assert client.answer("--project_attach", url, account) is not None
            finished = work.outcome(project, "one", SECONDS, client.log)
            assert isinstance(finished.outcome, Success)
            (host,) = project.hosts()
            assert host.account == "A volunteer"
        finally:
            client.stop(10)
            server.kill()


@only_soaking("a real client downloads its app version twice")
def test_after_a_proxy_s_error_page_has_spoiled_a_compressed_download_the_client_gets_the_plain_file(
    make_lab: Callable[[int], AbstractContextManager[Lab]],
) -> None:
    with closing(Proxy(0, cut=2**40)) as proxy, make_lab(proxy.port) as lab, lab.explaining():
        proxy.target, proxy.failing_file = lab.server.port, b".zip.gz"
        lab.project.submit([work.workunit(lab.project, "one", jobs.total, [20, 22])])
        client = lab.add_client()

        def has_arrived() -> bool:
            """Cut the client's pauses short: those after a failed transfer, and after a failed task."""
            for partial in client.folder.glob("projects/*/*.gzt"):
                client.answer("--file_transfer", client.url, partial.stem, "retry")
            if "Checksum or signature error" in client.log() and "name:" not in client.tasks():
                client.update()
            return "Starting task" in client.log()

        wait_for(has_arrived, "the task to start", SECONDS)
        assert isinstance(work.outcome(lab.project, "one", SECONDS, lab.tell).outcome, Success)
        assert client.log().count("Checksum or signature error") == 1
        (worker,) = client.folder.glob("projects/*/pymw_worker*.zip")
        assert f"/download/{worker.name}\n" in client.log()
