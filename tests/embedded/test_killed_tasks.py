"""A task that is killed again and again stops no others, and a volunteer's own shortage does not fail it."""

from collections.abc import Iterator
from pathlib import Path

import pymw
import pytest
from pymw.boinc.protocol.exit_statuses import ABORTED_VIA_GUI
from pymw_server.embedded.records import bans, hosts, programs, streaks, waiting
from pymw_worker.boinc.exit_codes import IN_BATCH_JOB, IN_SHORTAGE, OUT_OF_MEMORY, WITH_ROOM

from tests.embedded.computers import SETTINGS, Bench, Client, opened
from tests.support.waiting import wait_for

HOUR = 3600
DAY = 24 * HOUR


@pytest.fixture
def bench(tmp_path: Path) -> Iterator[Bench]:
    with opened(tmp_path) as created:
        yield created


def end_by_kill(client: Client, name: str, kind: str) -> None:
    client.end(name, stderr=f"\npymw killed: {kind}\npymw unloadable: busy\npymw exit status: 206\n")


def kill(bench: Bench, client: Client, name: str, kind: str) -> None:
    """Let a client report that a result was killed."""
    end_by_kill(client, name, kind)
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


def kill_all(bench: Bench, client: Client, seconds: int) -> int:
    """Kill every task that a computer gets for this long, although it has room; return their number."""
    kills = 0
    for _ in range(seconds // 120):
        for name in bench.ask(client):
            kill(bench, client, name, WITH_ROOM)
            kills += 1
        bench.now += 120
    return kills


def failed_jobs(bench: Bench) -> int:
    return bench.db.execute("SELECT count(*) FROM workunit WHERE error_mask != 0").fetchone()[0]


def finish_one(bench: Bench, client: Client, program: str = "a") -> None:
    bench.submit(program)
    assert bench.run(client, 1)
    bench.ask(client, wants_work=False)


@pytest.mark.parametrize(("finished", "has_failed"), [("a", True), ("another", False)])
def test_kills_count_on_a_computer_that_has_finished_calls_of_the_function(
    bench: Bench, finished, has_failed
):
    client, _switched_off = bench.client(), bench.client()
    finish_one(bench, client, finished)
    bench.submit("a")
    assert kill_all(bench, client, HOUR) >= 3
    assert failed_jobs(bench) == has_failed


def test_a_computer_that_begins_to_kill_every_call_soon_stops_failing_them(bench: Bench) -> None:
    client, _switched_off = bench.client(), bench.client()
    finish_one(bench, client)
    bench.submit("a", 30, seconds=60_000)
    kill_all(bench, client, 3 * HOUR)
    assert failed_jobs(bench) < 3


def test_a_computer_that_kills_every_call_is_slowed_down_and_named(bench: Bench) -> None:
    container, _switched_off = bench.client(), bench.client()
    bench.submit("a", 300, seconds=1800)
    assert kill_all(bench, container, 3 * HOUR) < 40
    assert not failed_jobs(bench)
    words = f"omputer {container.hostid} has killed several calls in a row"
    assert words in bench.why("a_1").text and bench.why("a_1").is_fixable
    assert sum(words in warning for warning in waiting.warnings(bench.db, SETTINGS, bench.now)) == 1
    bench.submit("corrected")
    assert "corrected_1_0" in bench.ask(container)


def test_it_is_slowed_down_in_the_request_that_reports_its_first_kills(bench: Bench) -> None:
    container, _switched_off = bench.client(processors=4), bench.client()
    bench.submit("a", 300, seconds=10_000)
    for name in bench.ask(container):
        end_by_kill(container, name, WITH_ROOM)
    assert bench.ask(container) == []


def test_a_computer_is_unreliable_from_failures_that_others_refute_until_its_next_success(
    bench: Bench,
) -> None:
    failing, healthy = bench.client(), bench.client()

    def is_unreliable() -> bool:
        return streaks.is_unreliable(bench.db, hosts.read(bench.db, failing.hostid), "a", "f", bench.now)

    for _ in range(2):
        assert not is_unreliable()
        bench.submit("a")
        failing.end(*bench.ask(failing), status=ABORTED_VIA_GUI)
        bench.ask(failing, wants_work=False)
        assert bench.run(healthy, 2)
    assert is_unreliable()
    finish_one(bench, failing, "another")
    assert not is_unreliable()


def test_it_is_slowed_down_for_all_programs_once_another_computer_finishes_its_calls(bench: Bench) -> None:
    container, healthy = bench.client(), bench.client()
    bench.submit("a", 300, seconds=10_000)
    kill_all(bench, container, 600)
    assert bench.db.execute("SELECT max(errors) FROM host").fetchone()[0] == 0
    bench.run(healthy, 10)
    kill_all(bench, container, 2 * HOUR)
    assert bench.db.execute("SELECT errors FROM host WHERE id = ?", (container.hostid,)).fetchone()[0] > 0


@pytest.mark.parametrize("computers", [1, 3])
def test_calls_that_every_computer_kills_fail_soon(bench: Bench, computers: int) -> None:
    clients = [bench.client() for _ in range(computers)]
    bench.submit("a", 20, seconds=10_000)
    began = bench.now
    while failed_jobs(bench) < 20:
        assert bench.now < began + HOUR
        for client in clients:
            kill_all(bench, client, 120)
        bench.now -= 110 * computers


def test_no_call_waits_for_a_computer_that_has_been_away_for_a_day(bench: Bench) -> None:
    client, _gone = bench.client(), bench.client()
    bench.submit("a")
    kill_all(bench, client, 1200)
    bench.now += DAY - 2400
    kill_all(bench, client, 600)
    assert not bench.has_failed("a_1")
    bench.now += 1200
    assert kill_all(bench, client, 240) == 1 and bench.has_failed("a_1")


@pytest.mark.parametrize(
    ("desktops", "away_for", "has_failed"), [(5, HOUR, True), (1, HOUR, True), (5, 0, False)]
)
def test_no_call_waits_for_a_computer_that_had_left_before_its_program_began(
    bench: Bench, desktops: int, away_for: int, has_failed: bool
) -> None:
    _laptop = bench.client()
    bench.now += away_for
    clients = [bench.client() for _ in range(desktops)]
    bench.submit("a")
    for client in clients * 3:
        kill_all(bench, client, 120)
    assert bench.has_failed("a_1") == has_failed


@pytest.mark.parametrize("seconds_to_kill", [1, 600])
def test_the_calls_of_a_faulty_computer_wait_even_for_that_one(bench: Bench, seconds_to_kill: int) -> None:
    _laptop = bench.client()
    bench.now += HOUR
    container, began = bench.client(), bench.now
    bench.submit("a", 30, seconds=60_000)
    while bench.now < began + 3 * HOUR:
        names = bench.ask(container)
        bench.now += seconds_to_kill if names else 60
        for name in names:
            kill(bench, container, name, WITH_ROOM)
    assert streaks.of_kills(bench.db, container.hostid) and not failed_jobs(bench)


def test_a_ban_of_the_absent_computer_ends_the_wait_and_a_short_deadline_does_not(bench: Bench) -> None:
    client, switched_off = bench.client(), bench.client()
    bench.submit("a", delay_bound=600)
    assert kill_all(bench, client, HOUR) >= 3 and not bench.has_failed("a_1")
    bench.db.execute("INSERT INTO ban VALUES (?, ?)", (bans.COMPUTER, switched_off.hostid))
    kill_all(bench, client, 240)
    assert bench.has_failed("a_1")


def test_no_call_waits_for_a_computer_that_is_too_small_or_takes_nothing(bench: Bench) -> None:
    client, _small = bench.client(), bench.client(lent_memory=1e9)
    bench.submit("large", memory_bound=2e9)
    assert kill_all(bench, client, HOUR) == 3 and bench.has_failed("large_1")
    suspended = bench.client()
    bench.submit("a")
    for hour in range(26):
        assert not bench.has_failed("a_1") or hour > 23
        bench.ask(suspended, wants_work=False)
        kill_all(bench, client, 120)
        bench.now += HOUR
    assert bench.has_failed("a_1")


def test_the_tenth_computer_s_kill_fails_it(bench: Bench) -> None:
    clients = [bench.client() for _ in range(12)]
    bench.submit("a")
    for client in clients[:10]:
        assert not bench.has_failed("a_1")
        kill(bench, client, *bench.ask(client), WITH_ROOM)
    assert bench.has_failed("a_1")


def test_the_third_kill_does_not_fail_a_job_that_another_computer_is_running(bench: Bench) -> None:
    killing = bench.client()
    finish_one(bench, killing)
    bench.submit("a", target_nresults=2)
    (first,) = bench.ask(killing)
    running = bench.client()
    (replica,) = bench.ask(running)
    kill(bench, killing, first, WITH_ROOM)
    assert kill_all(bench, killing, 600) == 2
    assert not bench.has_failed("a_2")
    running.end(replica)
    bench.ask(running)
    assert bench.db.execute("SELECT canonical FROM workunit WHERE name = 'a_2'").fetchone()[0]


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
