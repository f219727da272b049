"""How a task ends: the statuses that the supervisor knows, each with a sentence."""

from pathlib import Path

import pytest

from tests.wasi.host.task import Bench


@pytest.mark.parametrize(
    ("step", "status", "sentence"),
    [
        ("exit 74", 74, ""),
        ("exit 77", 77, ""),
        ("fill 1", 77, "needs more memory than the 62 MB that it may have"),
        ("recurse", 78, "stack overflow"),
        ("trap", 79, "compiled code gave up"),
        ("outside", 79, "it used memory that it does not have"),
    ],
)
def test_each_failure_has_an_exit_status_and_a_message(
    bench: Bench, step: str, status: int, sentence: str
) -> None:
    ended, _, complaint = bench.start(step, options=["--memory", "66000000"]).end()
    assert ended == status
    assert sentence in complaint
    assert complaint.count("\n") == bool(sentence)


@pytest.mark.parametrize("status", [0, 71, 74, 76, 77])
def test_the_guest_s_own_status_is_distinguished_from_the_host_s(bench: Bench, status: int) -> None:
    is_one_of_the_host = status in (71, 76, 77)
    assert bench.start(f"exit {status}").end() == (status, [], "")
    assert Path(f"{bench.snapshot}.old", "exit").exists() == is_one_of_the_host
    assert bench.run("say on x") == ["on x"]
    assert not Path(f"{bench.snapshot}.old", "exit").exists()


def test_a_guest_that_checks_malloc_survives_the_memory_limit(bench: Bench) -> None:
    assert bench.run("fill 0", "say on x", options=["--memory", "66000000"]) == ["full 1", "on x"]


def test_a_task_ends_with_its_supervisor(bench: Bench) -> None:
    task = bench.start("hang")
    task.until("hanging")
    assert task.process.stdin
    task.process.stdin.close()
    assert task.end()[0] != 0


@pytest.mark.parametrize(
    ("options", "sentence"),
    [
        (["--network", "yes"], "unknown option --network"),
        (["--memory", "much"], "--memory is not a number of bytes: much"),
        (["--folder", "/x=/does/not/exist"], "the folder /does/not/exist cannot be opened"),
        (["--read", "a/b=/etc/hostname"], "a file cannot have the name a/b"),
        (["--clock", "blue"], "--clock is real or virtual, not blue"),
    ],
)
def test_a_wrong_option_is_named(bench: Bench, options: list[str], sentence: str) -> None:
    status, _, complaint = bench.start("say x y", options=options).end()
    assert status == 71
    assert sentence in complaint


def test_the_environment_is_what_was_given(bench: Bench) -> None:
    assert bench.run("variable A", "variable PATH", "input", options=["--env", "A=b"]) == [
        "variable b",
        "variable -",
        "input 0",
    ]


def test_random_bytes_follow_from_the_seed(bench: Bench) -> None:
    first, second = (bench.run("random", "random", options=["--seed", seed]) for seed in ("a", "b"))
    assert len({*first, *second}) == 4
    assert bench.run("random", "random", options=["--seed", "a"]) == first


def test_the_guest_s_clock_is_simulated(bench: Bench) -> None:
    steps = ("time", "sleep 3600", "time", "time 1")
    lines = bench.run(*steps)
    assert bench.run(*steps) == lines
    assert float(lines[2].split()[1]) - float(lines[0].split()[1]) == pytest.approx(3600, abs=1)
    real = bench.run("time", options=["--clock", "real"])
    assert float(real[0].split()[1]) > float(lines[0].split()[1])
