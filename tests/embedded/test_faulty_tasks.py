"""One task that crashes, lacks memory or cannot start does not stop the others."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from pymw import ResultLost, results
from pymw.boinc.protocol import endings
from pymw.boinc.protocol.backend import FinishedJob
from pymw.boinc.protocol.exit_statuses import EXCEEDED_DISK, EXCEEDED_MEMORY
from pymw.boinc.protocol.task_messages import TaskMessages
from pymw.tasks import ending
from pymw_server.embedded.scheduling.request import Clocks
from pymw_worker.boinc import exit_codes

from tests.embedded.computers import Bench, opened

ABORTED = "<message>\nworking set size > client RAM limit: 1012.34MB > 700.00MB</message>"


@pytest.fixture
def bench(tmp_path: Path) -> Iterator[Bench]:
    with opened(tmp_path) as created:
        yield created


@pytest.mark.parametrize(("calls", "has_failed"), [(34, True), (1, False)])
def test_a_job_of_several_calls_goes_back_to_its_program_after_one_crash(
    bench: Bench, calls: int, has_failed: bool
) -> None:
    client, _ = bench.client(), bench.client()
    bench.submit("a", calls=calls)
    client.end(*bench.ask(client), status=exit_codes.CHILD_FAILED)
    bench.ask(client)
    assert bench.has_failed("a_1") == has_failed


def test_a_task_that_has_exceeded_the_lent_memory_goes_only_where_there_is_more(bench: Bench) -> None:
    first, second, large = (bench.client(lent_memory=lent) for lent in (7e8, 7e8, 4e9))
    bench.submit("a")
    first.end(*bench.ask(first), status=EXCEEDED_MEMORY, stderr=ABORTED)
    bench.ask(first)
    bench.submit("a")
    assert bench.ask(second) == ["a_2_0"]
    assert "more memory than the computer lends (1012 MB, of 700 MB)" in bench.why("a_1").text
    bench.tidy()
    assert bench.ask(large) == ["a_1_1"]


def test_without_a_larger_computer_it_fails_at_once_for_lack_of_memory(bench: Bench) -> None:
    first, *_ = (bench.client(lent_memory=7e8) for _ in range(3))
    bench.submit("a")
    first.end(*bench.ask(first), status=EXCEEDED_MEMORY, stderr=ABORTED)
    bench.ask(first)
    bench.tidy()
    assert bench.has_failed("a_1")
    end = endings.ending_of(FinishedJob("a_1", exit_status=EXCEEDED_MEMORY, stderr=ABORTED), 1000)
    assert end.status == ending.MEMORY and "(1012 MB, of 700 MB): state its need with memory=" in end.message


def test_a_job_that_its_client_stops_for_its_files_names_the_option() -> None:
    stderr = "2027-01-04 10:00:00 (7): the job has stayed for 0 more: its guest was stopped"
    job = FinishedJob("a_1", reason="it has failed", exit_status=EXCEEDED_DISK, stderr=stderr)
    error = results.failure(endings.ending_of(job, 1000))
    assert isinstance(error, ResultLost), "so a map sends the job's calls again, one by one"
    assert str(error).endswith("and BOINC stopped it; state its need with disk=, or write less")


def test_a_task_that_is_killed_on_two_computers_is_not_sent_to_all_others(bench: Bench) -> None:
    *killing, third = (bench.client() for _ in range(3))
    bench.submit("a")
    for client in killing:
        client.end(*bench.ask(client), status=exit_codes.OUT_OF_MEMORY)
        bench.ask(client)
    assert bench.ask(third) == []
    bench.tidy()
    assert bench.has_failed("a_1")


def test_a_task_that_two_computers_postpone_stops_no_third(bench: Bench) -> None:
    """Workers of earlier releases postpone a task that was killed."""
    clients = [bench.client() for _ in range(4)]
    bench.submit("a", seconds=10)
    stopped = 0
    for _ in range(30):
        for client in clients:
            for name in bench.ask(client, wants_work=not client.tasks):
                client.messages.append((name, TaskMessages(postponed="The task was killed by signal 9")))
                stopped += 1
        bench.now += 10
    assert stopped == 2


@pytest.mark.parametrize("seconds", [None, 300])
def test_a_task_that_its_client_does_not_start_goes_to_an_idle_computer(
    bench: Bench, seconds: float | None
) -> None:
    """As after a failed download of its arguments: the client's estimate of its time does not change."""
    holder, idle = bench.client(), bench.client()
    bench.submit("a", seconds=seconds)
    (name,) = bench.ask(holder)
    holder.remaining = {name: 250.0}
    for elapsed in range(10, 130, 10):
        bench.now += 10
        bench.ask(holder, wants_work=False, clocks=Clocks(1.0, elapsed, elapsed))
        reason = bench.why("a_1")
        if bench.ask(idle):
            break
    assert list(idle.tasks) == ["a_1_1"]
    assert not reason.is_running
