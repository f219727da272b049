"""Which platform a job with layers gets, and when; and which platforms a computer has."""

from __future__ import annotations

import random
from dataclasses import replace

import pytest
from pymw_server.stock.computers import Computer, platforms_of
from pymw_server.stock.layers.choice import HELD, PATIENCE, Chooser, Queue, WaitingJob

SLOTS = 50
LINUX64, LINUX32 = "x86_64-pc-linux-gnu", "i686-pc-linux-gnu"
OFFERED = (
    LINUX64,
    LINUX32,
    "windows_x86_64",
    "windows_intelx86",
    "arm64-apple-darwin",
    "aarch64-unknown-linux-gnu",
    "arm-unknown-linux-gnueabihf",
)
DEBIAN = "Linux Debian Debian GNU/Linux 12 (bookworm) [6.1.0|libc 2.36] GenuineIntel Intel(R) Xeon(R)"


def computer(number: int, last_request: float = 0, processors: int = 1) -> list[Computer]:
    return [Computer(number, last_request, processors, ())]


def test_platforms_get_what_their_computers_take() -> None:
    jobs = [WaitingJob(number, "kind", ("a", "b", "none")) for number in range(300)]
    computers = {"a": computer(1, processors=4), "b": computer(2), "none": []}
    chosen = list(Chooser().choose(jobs, computers, {Queue("kind", "b"): 10}, SLOTS, 0).values())
    assert [chosen.count(app) for app in ("a", "b", "none")] == [8, 12, 0]
    assert HELD not in chosen[:20]


def test_a_further_result_goes_where_another_computer_is() -> None:
    job = WaitingJob(1, "kind", ("a", "b"), "a", tried=frozenset({1}))
    assert Chooser().choose([job], {"a": computer(1), "b": computer(2)}, {}, SLOTS, 0) == {1: "b"}


def test_a_job_moves_only_to_computers_that_have_asked() -> None:
    chooser, jobs = Chooser(), [WaitingJob(1, "kind", ("a", "b"), "a")]
    for now, asked, expected in ((0, -1, "a"), (1, 1, "a"), (PATIENCE, -1, "a"), (PATIENCE, 1, "b")):
        assert chooser.choose(jobs, {"a": computer(1), "b": computer(2, asked)}, {}, SLOTS, now) == {
            1: expected
        }


@pytest.mark.parametrize("seed", range(40))
def test_all_jobs_that_fit_are_taken_and_the_feeder_never_fills(seed: int) -> None:
    """Computers ask at their own intervals; some take nothing, and some kinds of jobs fit none."""
    chance = random.Random(seed)
    intervals = {app: chance.choice([1, 3, 8]) for app in "abcd"}
    phases = {app: chance.randrange(interval) for app, interval in intervals.items()}
    takers = chance.sample("abcd", chance.randint(1, 3))
    kinds = ["unfit"] * chance.choice([0, 70]) + chance.choices(["one", "other"], k=chance.randint(1, 20))
    jobs = [WaitingJob(number, kind, tuple("abcd")) for number, kind in enumerate(kinds)]
    computers = {app: computer(number, -1, chance.randint(1, 16)) for number, app in enumerate("abcd")}
    chooser = Chooser()
    for turn in range(200):
        chosen = chooser.choose(jobs, computers, {}, SLOTS, 10.0 * turn)
        jobs = [replace(job, app=chosen[job.id]) for job in jobs]
        assert sum(job.app != HELD for job in jobs) <= SLOTS
        for app in (app for app in "abcd" if turn % intervals[app] == phases[app]):
            computers[app] = [replace(computers[app][0], last_request=10.0 * turn + 1)]
            jobs = [job for job in jobs if job.app != app or app not in takers or job.kind == "unfit"]
        if all(job.kind == "unfit" for job in jobs):
            return
    pytest.fail(f"nobody has taken {[job for job in jobs if job.kind != 'unfit']}")


@pytest.mark.parametrize(
    ("description", "proven", "has_declined", "expected"),
    [
        (DEBIAN, [], False, [LINUX64]),
        (DEBIAN, [], True, [LINUX64, LINUX32]),
        (DEBIAN, [LINUX32], False, [LINUX64, LINUX32]),
        (DEBIAN, [LINUX32, LINUX64], True, [LINUX64]),
        (
            "Microsoft Windows 11 Core x64 Edition, (10.00.22631.00) AuthenticAMD",
            [],
            False,
            ["windows_x86_64"],
        ),
        ("Microsoft Windows 7 Home Premium x86 Edition, (06.01.7601.00)", [], False, ["windows_intelx86"]),
        ("Microsoft Windows 11 Core ARM64 Edition, (10.00.26100.00)", [], False, ["windows_x86_64"]),
        ("Darwin 23.1.0 Apple Apple M2", [], False, ["arm64-apple-darwin"]),
        ("Linux Ubuntu 22.04 [5.15.0-raspi|libc 2.35] ARM BCM2835", [], False, ["aarch64-unknown-linux-gnu"]),
        (DEBIAN.replace("6.1.0", "6.1.0-18-686-pae"), [], False, [LINUX32]),
        (DEBIAN.replace("6.1.0", "3.10.0-686.el7.x86_64"), [], False, [LINUX64]),
        ("Linux Raspbian 11 [6.1.21-v7l+|libc 2.31] ARM BCM2711", [], False, ["arm-unknown-linux-gnueabihf"]),
        ("FreeBSD 14.1-RELEASE GenuineIntel", [], True, []),
        ("FreeBSD 14.1-RELEASE GenuineIntel", [LINUX64], False, [LINUX64]),
    ],
)
def test_the_platforms_of_a_computer(
    description: str, proven: list[str], has_declined: bool, expected: list[str]
) -> None:
    assert list(platforms_of(description, OFFERED, proven, has_declined)) == expected
