"""A backend by URL: each job exists once, whichever messages are lost, and all are removed at the end."""

from __future__ import annotations

import errno
import json
import logging
import os
import threading
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import IO, Any
from unittest import mock

import pymw
import pytest
from pymw import errors
from pymw.boinc.protocol.backend import FinishedJob, Job, Unreachable
from pymw.boinc.remote import submission
from pymw.boinc.remote.backend import RemoteBackend
from pymw.boinc.remote.http import HttpClient
from pymw.boinc.remote.replies import Rejected
from pymw.boinc.remote.rpc import Rpc
from pymw.interfaces.boinc import BOINCInterface
from pymw_server.embedded.rpc.input_uploads import InputFiles
from pymw_server.embedded.rpc.queries import Refusal

from tests.master.interfaces.tasks import SOON, announce_and_sleep, same
from tests.remote.batches import BATCH, jobs
from tests.remote.conftest import Site
from tests.support.waiting import wait_for


@pytest.fixture
def backend(idle: Site, monkeypatch: pytest.MonkeyPatch) -> Iterator[RemoteBackend]:
    """A backend for an empty project, which must be empty again afterwards."""
    monkeypatch.setenv("PYMW_ACCOUNT_KEY", idle.key)
    made = RemoteBackend(idle.url)
    yield made
    made.forget(BATCH)
    made.close()
    assert idle.project.counts().workunits == 0


def content(body: bytes | Iterable[bytes] | None) -> bytes:
    """The bytes of a request's body, which is a stream for an upload."""
    return body if isinstance(body, bytes) else b"".join(body or ())


@pytest.fixture
def lose(monkeypatch: pytest.MonkeyPatch) -> Callable[..., list[str]]:
    """Loses the first requests with this command, or the replies to them; returns what was lost."""
    monkeypatch.setattr(submission, "_PAUSE", 0.01)
    monkeypatch.setattr("pymw.boinc.remote.rpc._PAUSES", (0.01,))

    def losing(command: str, arrives: bool, times: int = 2) -> list[str]:
        lost: list[str] = []
        asked = HttpClient.ask

        def ask(self: HttpClient, method: str, path: str, body: Any = None, headers: Any = None) -> Any:
            if command.encode() not in content(body) or len(lost) == times:
                return asked(self, method, path, body, headers)
            lost.append(command)
            if arrives:
                asked(self, method, path, body, headers)
            raise Unreachable("lost")

        monkeypatch.setattr(HttpClient, "ask", ask)
        return lost

    return losing


CHANGING = ("upload_files", "create_batch", "submit_batch", "abort_batch", "retire_batch")
ASKING = ("query_files", "query_batches", "query_batch2", "query_completed_job")
LOST = [(name, arrives) for name in CHANGING for arrives in (False, True)] + [
    (name, False) for name in ASKING
]


@pytest.mark.parametrize(("command", "arrives"), LOST)
def test_each_task_exists_once_whichever_reply_is_lost(
    site: Site, lose: Callable[..., list[str]], command: str, arrives: bool
) -> None:
    interface = BOINCInterface(site.url)
    lost = lose(command, arrives)
    with pymw.Master(interface) as master:
        futures = [master.submit(same, number) for number in range(3)]
        assert [future.result(SOON) for future in futures] == [0, 1, 2]
        assert site.project.counts().workunits == 3
    assert lost  # once, where the second look shows that the first was enough
    assert site.project.counts().workunits == 0


@pytest.fixture
def outage(monkeypatch: pytest.MonkeyPatch) -> Callable[[str], threading.Event]:
    """Breaks the network once a request with a command has arrived, until the returned event is cleared.

    The backend repeats nothing, as if its minutes for that were over.
    """
    monkeypatch.setattr("pymw.boinc.remote.backend._RETRY_SECONDS", 0.0)
    monkeypatch.setattr("pymw.boinc.remote.backend._LAST_RETRY_SECONDS", 0.0)
    monkeypatch.setattr(submission, "_PAUSE", 0.0)
    monkeypatch.setattr(submission, "_BUSY", 0.0)

    def begin(command: str) -> threading.Event:
        down, awaited, asked = threading.Event(), [command.encode()], HttpClient.ask

        def ask(self: HttpClient, method: str, path: str, body: Any = None, headers: Any = None) -> Any:
            if not down.is_set():
                reply = asked(self, method, path, body, headers)
                if not any(word in content(body) for word in awaited):
                    return reply
                awaited.clear()
                down.set()
            raise Unreachable("the network is down")

        monkeypatch.setattr(HttpClient, "ask", ask)
        return down

    return begin


@pytest.mark.parametrize("command", ["upload_files", "create_batch", "submit_batch"])
def test_a_new_task_waits_for_the_end_of_a_long_outage(
    site: Site, outage: Callable[[str], threading.Event], caplog: pytest.LogCaptureFixture, command: str
) -> None:
    warning = ("pymw", logging.WARNING, "the network is down; PyMW keeps trying")
    interface = BOINCInterface(site.url)
    with (
        mock.patch.object(interface._submitter, "start", wraps=interface._submitter.start) as attempts,
        pymw.Master(interface) as master,
    ):
        down, value = outage(command), os.urandom(8)
        future = master.submit(same, value)
        wait_for(lambda: future.done() or attempts.call_count > 3)
        assert down.is_set()
        down.clear()
        assert future.result(SOON) == value
    assert caplog.record_tuples.count(warning) == 1
    assert site.project.counts().workunits == 0


def test_the_wait_for_the_network_ends(
    site: Site, outage: Callable[[str], threading.Event], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pymw.interfaces.boinc.interface._OUTAGE_SECONDS", 0.3)
    with pymw.Master(BOINCInterface(site.url)) as master:
        down = outage("query_files")
        with pytest.raises(Unreachable, match="the network is down"):
            master.submit(same, 1).result(SOON)
        down.clear()


def test_existing_jobs_are_skipped(idle: Site, backend: RemoteBackend) -> None:
    backend.submit(jobs(backend, 3), BATCH)
    backend.submit(jobs(backend, 5), BATCH)
    assert idle.project.counts().workunits == 5
    other = RemoteBackend(idle.url)
    other.submit(jobs(other, 6), BATCH)
    assert idle.project.counts().workunits == 6
    assert other.existing_jobs([f"{BATCH}_{number}" for number in range(8)]) == {
        f"{BATCH}_{n}" for n in range(6)
    }
    other.close()


def test_a_batch_that_is_lost_between_two_requests_has_no_jobs(
    idle: Site, backend: RemoteBackend, monkeypatch: pytest.MonkeyPatch
) -> None:
    backend.submit(jobs(backend, 1), BATCH)
    other = RemoteBackend(idle.url)
    statuses = other._rpc.statuses

    def after_the_loss(*arguments):
        backend.forget(BATCH)
        return statuses(*arguments)

    monkeypatch.setattr(other._rpc, "statuses", after_the_loss)
    assert other.existing_jobs([f"{BATCH}_0"]) == set()
    other.close()


def test_a_partly_submitted_batch_is_completed(
    idle: Site, backend: RemoteBackend, lose: Callable[..., list[str]], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(submission, "_BUSY", 0.2)
    made = jobs(backend, 4)
    lost = lose("submit_batch", arrives=False, times=1000)
    with pytest.raises(Unreachable):
        backend.submit(made, BATCH)
    assert idle.project.counts().workunits == 0
    assert 1 < len(lost) < 1000
    lost += ["no more"] * (1000 - len(lost))
    backend.submit(made, BATCH)
    assert idle.project.counts().workunits == 4


def test_many_jobs_become_several_batches(
    idle: Site, backend: RemoteBackend, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("pymw.boinc.remote.backend.JOBS_IN_BATCH", 7)
    backend.submit(jobs(backend, 16), BATCH)
    assert [each.name for each in backend._rpc.batches(BATCH)] == [f"{BATCH}_{n}" for n in (1, 2, 3)]
    assert idle.project.counts().workunits == 16
    backend.forget(BATCH)
    assert idle.project.counts().workunits == 0
    assert backend.existing_jobs([f"{BATCH}_1"]) == set()


def test_a_job_s_requirements_reach_the_project(idle: Site, backend: RemoteBackend) -> None:
    backend.submit(jobs(backend, 1, target_nresults=3, min_quorum=2, max_nbytes=99, delay_bound=77.0), BATCH)
    row = idle.project._db.execute("SELECT * FROM workunit").fetchone()
    assert (row["target_nresults"], row["min_quorum"], row["delay_bound"]) == (3, 2, 77.0)
    assert '"max_nbytes":99,' in row["job"]


def test_a_cancelled_job_is_reported_and_no_longer_exists(idle: Site, backend: RemoteBackend) -> None:
    backend.submit(jobs(backend, 2), BATCH)
    first, second = f"{BATCH}_0", f"{BATCH}_1"
    backend.cancel([first, "pymw_000000000000_7"])
    assert backend.existing_jobs([first, second]) == {second}
    assert _news(backend, 1) == [(first, True)]
    other = RemoteBackend(idle.url)  # which only the project can tell
    assert other.existing_jobs([first, second]) == {second}
    assert [(each.name, each.cancelled) for each in other.finished_jobs([first, second])] == [(first, True)]
    other.close()


def _news(backend: RemoteBackend, count: int) -> list[tuple[str, bool]]:
    found: list[FinishedJob] = []
    end = time.monotonic() + SOON
    while len(found) < count and time.monotonic() < end:
        found += backend.poll(0.2)
    return [(each.name, each.cancelled) for each in found]


def test_a_program_that_was_killed_finds_its_jobs_again(site: Site) -> None:
    lost = BOINCInterface(site.url)
    lost._reporter.tell_collected = lambda: None  # it does not live to release its job
    master = pymw.Master(lost)
    future = master.submit(same, 7)
    future.result(SOON)
    name = f"{lost._batch}_1"
    again = RemoteBackend(site.url)
    assert again.existing_jobs([name, f"{lost._batch}_2"]) == {name}
    (ended,) = again.finished_jobs([name, f"{lost._batch}_2"])
    assert ended.result is not None and ended.result.stat().st_size > 0
    assert ended.log is not None and ended.by["host"] == "1"
    again.forget(lost._batch)
    assert site.project.counts().workunits == 0
    folder = ended.result.parent
    again.close()
    assert not folder.exists()
    master.shutdown()


def test_a_task_is_seen_running_and_stopped(site: Site, tmp_path: Path) -> None:
    with pymw.Master(BOINCInterface(site.url)) as master:
        future = master.submit(announce_and_sleep, tmp_path / "pid")
        wait_for(future.running)
        assert future.worker == "a volunteer"
        assert master.status()["interface"]["in_progress"] == 1
        assert future.cancel()
        wait_for(lambda: site.project.counts().results_in_progress == 0)


def test_an_oversized_result_loses_only_its_job(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pymw.boinc.remote.job_states.JobStates.max_nbytes", lambda *args: 10)
    with pymw.Master(BOINCInterface(site.url)) as master:
        error = master.submit(same, 1).exception(SOON)
        assert isinstance(error, errors.ResultLost) and "exceeds 10 bytes" in str(error)


def test_a_full_disk_here_leaves_results_at_the_project(
    site: Site, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("pymw.boinc.remote.collection._PAUSE", 0.01)
    output, is_full = Rpc.output, [True] * 3

    def write(self: Rpc, result: str, number: int, file: IO[bytes], max_nbytes: int) -> None:
        if is_full:
            is_full.pop()
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
        output(self, result, number, file, max_nbytes)

    monkeypatch.setattr(Rpc, "output", write)
    with pymw.Master(BOINCInterface(site.url)) as master:
        assert master.submit(same, 1).result(SOON) == 1
    assert caplog.text.count("No space left on device; results stay at the project") == 1


def test_a_stock_server_s_batch_is_retired_with_its_last_job(backend: RemoteBackend, idle: Site) -> None:
    backend.is_embedded = False
    made = jobs(backend, 3)
    backend.submit(made[:2], BATCH)
    backend.submit(made[2:], BATCH)
    first, second, third = (job.name for job in made)
    backend.cancel([first, second])
    assert backend.release_jobs([first]) == [first]
    assert idle.project.unknown([first, second, third]) == set()
    backend.release_jobs([second])
    assert idle.project.unknown([first, second, third]) == {first, second}
    assert (backend.status()["failed"], backend.status()["unsent"]) == (2, 1)


def test_jobs_that_the_project_has_deleted_are_reported(
    backend: RemoteBackend, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A program whose computer has slept would wait for them for ever."""
    backend.is_embedded = False  # as a stock project, which may tell of some jobs only
    made = jobs(backend, 3)
    backend.submit(made, BATCH)
    deleted, unseen, _ = (job.name for job in made)
    statuses, completed = Rpc.statuses, Rpc.completed_job

    def without_two(self: Rpc, batches: Sequence[str], since: float) -> tuple[float, dict[str, str]]:
        server_time, found = statuses(self, batches, since)
        return server_time, {name: found[name] for name in found.keys() - {deleted, unseen}}

    def refused(self: Rpc, name: str) -> Any:
        if name == deleted:
            raise Rejected("refuses query_completed_job: no such job", "no such job")
        return completed(self, name)

    monkeypatch.setattr(Rpc, "statuses", without_two)
    monkeypatch.setattr(Rpc, "completed_job", refused)
    backend._last_sweep = float("-inf")
    (lost,) = backend.poll(SOON)
    assert lost.name == deleted and lost.result is None and "no such job" in lost.reason


def test_files_are_uploaded_once_and_in_groups(
    idle: Site, backend: RemoteBackend, monkeypatch: pytest.MonkeyPatch
) -> None:
    sent: list[list[str]] = []
    upload = backend._rpc.upload_files

    def seen(files: Mapping[str, bytes], *others: Any) -> None:
        sent.append(list(files))
        upload(files, *others)

    monkeypatch.setattr(backend._rpc, "upload_files", seen)
    backend.submit(jobs(backend, 45), BATCH)
    assert sorted(map(len, sent)) == [1, 5, 20, 20]
    backend.submit(jobs(backend, 45), BATCH)  # another bundle, and jobs that are there
    assert len(sent) == 5


def test_a_command_line_of_any_characters_arrives(idle: Site, backend: RemoteBackend) -> None:
    hard = "--run 'it's <a> &amp; & \\ \\n %s ä€\N{GRINNING FACE} #1 ]]>\"'"
    (job,) = jobs(backend, 1)
    backend.submit([Job(job.name, job.bundle, job.arguments, hard, job.demand)], BATCH)
    row = idle.project._db.execute("SELECT job FROM workunit").fetchone()
    assert json.loads(row["job"])["command_line"] == hard


def test_existing_files_are_kept_despite_the_stock_server_s_false_error(
    backend: RemoteBackend, monkeypatch: pytest.MonkeyPatch
) -> None:
    made = jobs(backend, 3)
    refusals = ["job_file->update() failed: "] * 2
    query = InputFiles.query

    async def refused(self: InputFiles, request: str) -> str:
        if refusals:
            raise Refusal(refusals.pop())
        return await query(self, request)

    monkeypatch.setattr(InputFiles, "query", refused)
    backend.submit(made, BATCH)
    assert backend.existing_jobs([made[0].name]) == {made[0].name}
    refusals += ["bad filename"]
    with pytest.raises(Rejected, match="bad filename"):
        backend.stage(b"other", BATCH)
