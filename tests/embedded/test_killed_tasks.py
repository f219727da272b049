"""A task that is killed again and again stops no others, and a volunteer's own shortage does not fail it."""

from collections.abc import Iterator
from pathlib import Path

import pymw
import pytest
from pymw_server.embedded.records import programs
from pymw_worker.boinc.exit_codes import IN_BATCH_JOB, IN_SHORTAGE, OUT_OF_MEMORY, WITH_ROOM

from tests.embedded.computers import Bench, Client, opened
from tests.support.waiting import wait_for

HOUR = 3600


@pytest.fixture
def bench(tmp_path: Path) -> Iterator[Bench]:
    with opened(tmp_path) as created:
        yield created


def kill(bench: Bench, client: Client, name: str, kind: str) -> None:
    """Let a client report that a result was killed."""
    client.end(name, stderr=f"\npymw killed: {kind}\npymw unloadable: busy\npymw exit status: 206\n")
    bench.ask(client, wants_work=False)
    bench.tidy()


def test_other_computers_get_it_first_and_the_third_kill_fails_it(bench: Bench) -> None:
    first, second = bench.client(), bench.client()
    bench.submit("a")
    kill(bench, first, *bench.ask(first), WITH_ROOM)
    assert bench.ask(first) == []
    kill(bench, second, *bench.ask(second), WITH_ROOM)
    assert not bench.has_failed("a_1")
    kill(bench, first, *bench.ask(first), WITH_ROOM)
    assert bench.has_failed("a_1")
    assert {row[0] for row in bench.db.execute("SELECT exit_status FROM result")} == {OUT_OF_MEMORY}


@pytest.mark.parametrize(("is_heard", "seconds"), [(True, HOUR), (False, 420)], ids=["busy", "gone"])
def test_it_does_not_wait_long_for_another_computer(bench: Bench, is_heard: bool, seconds: int) -> None:
    first, other = bench.client(), bench.client()
    bench.submit("a")
    kill(bench, first, *bench.ask(first), WITH_ROOM)
    began = bench.now
    while not bench.ask(first):
        assert bench.now < began + seconds
        bench.now += 60
        if is_heard:
            bench.ask(other, wants_work=False)
    assert bench.now >= began + seconds - 60


def test_a_success_elsewhere_is_not_held_against_the_computer(bench: Bench) -> None:
    first, second = bench.client(), bench.client()
    bench.submit("a")
    kill(bench, first, *bench.ask(first), WITH_ROOM)
    assert bench.run(second, 2) == ["a_1"]
    assert [row[0] for row in bench.db.execute("SELECT errors FROM host")] == [0, 0]


def live_through_shortage(bench: Bench, client: Client, seconds: int, has_others: bool) -> int:
    """Kill all tasks of the program "a" for this long, and finish any others; return the number of kills."""
    kills = 0
    for _ in range(seconds // 60):
        if has_others:
            bench.submit("small")
        for name in bench.ask(client):
            if name.startswith("a_"):
                kill(bench, client, name, IN_SHORTAGE)
                kills += 1
            else:
                client.end(name, 1.0)
        bench.now += 60
    return kills


@pytest.mark.parametrize(("seconds", "has_others"), [(HOUR + 600, True), (8 * HOUR, False)])
def test_a_shortage_fails_no_call(bench: Bench, seconds: int, has_others: bool) -> None:
    client = bench.client()
    bench.submit("a", delay_bound=600)
    assert 6 < live_through_shortage(bench, client, seconds, has_others) < 16
    bench.now += 12 * HOUR  # the computer is switched off
    bench.tidy()
    assert not bench.has_failed("a_1")
    assert "a_1" in bench.run(client, 3)


def test_a_call_fails_if_only_it_lacks_room_for_hours(bench: Bench) -> None:
    client = bench.client()
    bench.submit("a")
    live_through_shortage(bench, client, 3 * HOUR + 600, has_others=True)
    assert bench.has_failed("a_1")


def test_a_computer_that_kills_all_calls_slows_down(bench: Bench) -> None:
    client = bench.client()
    bench.submit("a", 1000, seconds=10_000)
    live_through_shortage(bench, client, 60, has_others=False)
    assert bench.db.execute("SELECT errors FROM host").fetchone()[0] == 1, "one queue is one error"
    live_through_shortage(bench, client, HOUR, has_others=False)
    assert live_through_shortage(bench, client, 600, has_others=False) <= 10


def test_with_a_quorum_the_kills_of_one_computer_fail_no_call(bench: Bench) -> None:
    liar = bench.client()
    bench.submit("a", min_quorum=2, target_nresults=2)
    for _ in range(2):
        kill(bench, liar, *bench.ask(liar), WITH_ROOM)
    (third,) = bench.ask(liar)
    honest = bench.client()
    kill(bench, liar, third, WITH_ROOM)
    assert not bench.has_failed("a_1") and not bench.ask(liar) and bench.ask(honest)


@pytest.mark.parametrize(
    ("kind", "has_lease", "is_divided"),
    [(WITH_ROOM, False, True), (IN_SHORTAGE, True, True), (IN_SHORTAGE, False, False)],
)
def test_a_group_goes_back_to_its_program_unless_that_may_be_away(bench: Bench, kind, has_lease, is_divided):
    client = bench.client()
    bench.submit("a", calls=30)
    bench.db.execute(
        "UPDATE program SET lease = ?", (bench.now + programs.LEASE_SECONDS if has_lease else None,)
    )
    kill(bench, client, *bench.ask(client), kind)
    assert bench.has_failed("a_1") == is_divided


def test_after_a_kill_for_a_batch_jobs_memory_it_waits_for_a_larger_one(bench: Bench) -> None:
    small, alike = bench.client(lent_memory=1e9), bench.client(lent_memory=1e9)
    bench.db.execute("UPDATE host SET script_heard = ?", (bench.now,))
    bench.submit("a")
    kill(bench, small, *bench.ask(small), IN_BATCH_JOB)
    assert not bench.ask(small) and not bench.ask(alike) and not bench.has_failed("a_1")
    assert "submit a job with more memory" in bench.why("a_1").text
    assert bench.ask(bench.client(lent_memory=4e9))


def killed_if_zero(number):
    import os

    return number or os.kill(os.getpid(), 9)


@pytest.mark.slow
@pytest.mark.fault("is killed for memory")
def test_a_real_client_goes_on_with_other_calls(lab) -> None:
    client = lab.add_client(2)
    with lab.explaining(), pymw.Master("boinc", lab.project.folder, portable=True) as master:
        killed = master.submit(killed_if_zero, 0)
        wait_for(lambda: "killed" in killed.state or killed.done(), "the first kill", 120)
        others = [master.submit(killed_if_zero, number) for number in range(1, 7)]
        assert [future.result(120) for future in others] == list(range(1, 7))
        assert isinstance(killed.exception(120), pymw.OutOfMemory)
        assert "killed by signal 9" in str(killed.exception())
    assert "postponed" not in client.log()
