"""Which platform a job with layers gets, and when; and which platforms a computer has."""

from __future__ import annotations

import random
from collections import Counter
from dataclasses import replace

import pytest
from pymw_server.stock.computers import Computer, platforms_of
from pymw_server.stock.layers.choice import PATIENCE, Chooser, PlatformPool
from pymw_server.stock.layers.turns import TURN
from pymw_server.stock.layers.waiting_jobs import HELD, Kind, Queue, WaitingJob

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


KIND = Kind("program")


def pool(number: int, last_request: float = 0, processors: int = 1, jobs: int = 0) -> PlatformPool:
    return PlatformPool.of([Computer(number, last_request, processors, (), memory=8e9, jobs=jobs)])


class Project:
    """Jobs that may run on all platforms, and the chooser that moves them."""

    def __init__(self, apps, kinds=()):
        self.chooser = Chooser(lambda job: apps)
        self.offered, self.held, self.new = [], {}, []
        self.numbers = iter(range(10**9))
        self.reads = self.withdrawals = 0
        self.submit(kinds)

    def submit(self, kinds):
        for kind in kinds:
            self.put(WaitingJob(next(self.numbers), kind))

    def put(self, job):
        if job.app != HELD:
            self.offered.append(job)
            return
        if job.kind not in self.held:
            self.new.append(job.kind)
        self.held.setdefault(job.kind, {})[job.id] = job

    def __contains__(self, kind):
        return kind in self.held

    def new_kinds(self):
        new, self.new = self.new, []
        return new

    def jobs(self, kind):
        for number in sorted(self.held.get(kind, ())):
            self.reads += 1
            yield self.held[kind][number]

    def choose(self, pools, now, running=None):
        """Make a pass; return how many jobs each application has."""
        self.offered.sort(key=lambda job: job.id)
        for job, app in self.chooser.choose(self.offered, self, pools, running or {}, SLOTS, now):
            if job.app == HELD:
                del self.held[job.kind][job.id]
                if not self.held[job.kind]:
                    del self.held[job.kind]
            else:
                self.offered.remove(job)
                self.withdrawals += 1
            self.put(replace(job, app=app))
        assert len(self.offered) <= SLOTS
        return Counter(job.app for job in self.offered)

    def take(self, fits):
        taken = [job for job in self.offered if fits(job)]
        self.offered = [job for job in self.offered if job not in taken]
        return taken

    def places(self):
        return Counter(job.kind.program for job in self.offered)


def test_platforms_get_what_their_computers_take() -> None:
    project = Project(("a", "b", "none"), [KIND] * 300)
    pools = {"a": pool(1, processors=4), "b": pool(2)}
    assert project.choose(pools, 0, {Queue(KIND, "b"): 10}) == {"a": 8, "b": 12}
    assert sorted(job.id for job in project.offered) == list(range(20))


def test_a_further_result_goes_where_another_computer_is() -> None:
    project = Project("ab")
    project.put(WaitingJob(1, KIND, "a", tried={1}))
    assert project.choose({"a": pool(1), "b": pool(2)}, 0) == {"b": 1}


def test_a_job_moves_only_to_computers_that_have_asked() -> None:
    project = Project("ab")
    project.put(WaitingJob(1, KIND, "a"))
    for now, asked, expected in ((0, -1, "a"), (1, 1, "a"), (PATIENCE, -1, "a"), (PATIENCE, 1, "b")):
        assert project.choose({"a": pool(1), "b": pool(2, asked)}, now) == {expected: 1}


def test_a_job_goes_only_where_a_computer_is_large_enough() -> None:
    project = Project("ab", [Kind("program", memory=memory) for memory in (10e9, 10e9, 20e9)])
    assert project.choose({"a": pool(1), "b": pool(2)._replace(memory=16e9)}, 0) == {"b": 2}


def test_programs_share_the_places_however_many_kinds_they_have_and_then_come_to_rest() -> None:
    project, pools = (
        Project("a", [Kind("many", disk=number) for number in range(300)]),
        {"a": pool(1, -1, 99)},
    )
    project.choose(pools, 0)
    assert project.places() == {"many": SLOTS}
    project.submit([Kind("one")] * 100 + [Kind("two", disk=number % 2) for number in range(100)])
    project.choose(pools, 1)
    assert sorted(project.places().values()) == [16, 17, 17]
    withdrawals = project.withdrawals
    for now in range(2, 300, 10):
        project.take(lambda job: job.kind.program == "one" and job.id % 20 == 0)
        project.choose(pools, now)
    assert project.withdrawals == withdrawals


@pytest.mark.parametrize("programs", [1, 300])
def test_jobs_that_nobody_takes_leave_most_places_to_those_that_are_taken(programs: int) -> None:
    """Nothing in the database tells that they fit no computer."""
    unfit = [Kind(f"program{number % programs}", deadline=1 + number) for number in range(300)]
    good = Kind("program0")
    project, seen = Project("a", unfit + [good] * 3000), set()
    for now in range(0, int(45 * TURN), 30):
        project.choose({"a": pool(1, now - 1, 99)}, now)
        seen.update(job.kind for job in project.offered)
        taken = project.take(lambda job: job.kind == good)
        project.submit([good] * len(taken))
    assert len(taken) == 0.8 * SLOTS
    assert seen >= set(unfit)


def start_order(project: Project, fits, arrivals: dict[int, list[Kind]], seed: int) -> list[str]:
    """Let a computer ask for one job every ten seconds; return the program of each, or "" if it got none.

    As in BOINC's source, the feeder fills its first empty slots with the oldest jobs, and the scheduler takes
    the first job that fits, from a random slot onwards. As a real client does, the computer also contacts the
    project in between, while it has no room for a job.
    """
    chance, slots, order = random.Random(seed), [None] * 100, []
    jobs = 0
    for request in range(140):
        project.submit(arrivals.get(request, ()))
        for now in (10 * request - 4, 10 * request):
            project.choose({"a": pool(1, now - 1, processors=2, jobs=jobs)}, now)
        offered = {job.id: job for job in project.offered}
        slots = [number if number in offered else None for number in slots]
        for number in sorted(offered.keys() - set(slots)):
            slots[slots.index(None)] = number
        start = chance.randrange(len(slots))
        scanned = [offered[number] for number in slots[start:] + slots[:start] if number is not None]
        first = next(filter(fits, scanned), None)
        project.take(lambda job, first=first: job is first)
        order.append(first.kind.program if first else "")
        jobs = 2 if first else 1
    return order


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize(("small", "large"), [(0, 3), (3, 0)])
def test_a_small_program_is_not_overtaken_by_a_large_one(seed: int, small: int, large: int) -> None:
    arrivals = {small: [Kind("small")] * 20, large: [Kind("large")] * 120}
    order = start_order(Project("a"), lambda job: True, arrivals, seed)
    assert "small" not in order[55:]
    assert "large" in order[:20] and "" not in order


def test_jobs_that_nobody_wants_hold_up_the_others_only_rarely() -> None:
    arrivals = {0: [Kind("unwanted")] * 20 + [Kind("good")] * 200}
    order = start_order(Project("a"), lambda job: job.kind.program == "good", arrivals, 0)
    assert order.count("") <= 2


def test_a_pass_reads_about_as_many_jobs_as_it_hands_out() -> None:
    kinds = [
        Kind(f"program{number % 500}", memory=1e12 * (number % 2), disk=number) for number in range(5000)
    ]
    project = Project("a", kinds * 2)
    assert project.choose({"a": pool(1, processors=99)}, 0).total() > 0
    assert project.reads <= 3 * SLOTS


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(40))
def test_all_jobs_that_fit_are_taken_and_the_feeder_never_fills(seed: int) -> None:
    """Computers ask at their own intervals; some take nothing, and some kinds of jobs fit none."""
    chance = random.Random(seed)
    intervals = {app: chance.choice([1, 3, 8]) for app in "abcd"}
    phases = {app: chance.randrange(interval) for app, interval in intervals.items()}
    takers = chance.sample("abcd", chance.randint(1, 3))
    programs, deadlines = chance.choice([1, 3, 70]), chance.choice([1, 120])
    unfit = [Kind(str(number % programs), deadline=1 + number % deadlines) for number in range(120)]
    fitting = chance.choices([Kind("0"), Kind("other")], k=chance.randint(1, 20))
    project = Project("abcd", chance.choice([[], unfit]) + fitting)
    pools = {app: pool(number, -1, chance.randint(1, 16)) for number, app in enumerate("abcd")}
    left = len(fitting)
    for turn in range(200):
        project.choose(pools, 10.0 * turn)
        asking = [app for app in "abcd" if turn % intervals[app] == phases[app]]
        pools.update((app, pools[app]._replace(last_request=10.0 * turn + 1)) for app in asking)
        apps = set(asking) & set(takers)
        left -= len(project.take(lambda job, apps=apps: job.app in apps and not job.kind.deadline))
        if not left:
            return
    pytest.fail(f"nobody has taken {left} jobs")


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
        ("Linux Deepin 20 [5.10.0|libc 2.28] Shanghai KaiXian KX-U6780A", [], False, [LINUX64]),
        ("Linux Ubuntu 24.04 [6.8.0-31-generic|libc 2.39] unknown sifive,u74-mc", [], True, []),
        ("Linux Debian 7 [3.2.0-4-mckinley|libc 2.13] GenuineIntel Itanium 2", [], True, []),
        ("Linux Debian 13 [6.12.9-riscv64|libc 2.41]", [], True, []),
        ("Linux Debian 13 [6.12.9|libc 2.41] Unheard-of", [LINUX64], False, [LINUX64]),
        ("FreeBSD 14.1-RELEASE GenuineIntel", [], True, []),
        ("FreeBSD 14.1-RELEASE GenuineIntel", [LINUX64], False, [LINUX64]),
    ],
)
def test_the_platforms_of_a_computer(
    description: str, proven: list[str], has_declined: bool, expected: list[str]
) -> None:
    assert list(platforms_of(description, OFFERED, proven, has_declined)) == expected
