"""Our processes go first when memory runs out, but only while they are a cause of the shortage."""

import mmap
import os
import signal
import time
from contextlib import suppress
from pathlib import Path

import pytest
from pymw.programs.large_data.data_file import create_in_memory
from pymw_worker import names
from pymw_worker.boinc import exit_codes
from pymw_worker.posix import census, memory, memory_watch

from tests.support.meminfo import Meminfo, score
from tests.support.waiting import wait_for
from tests.worker.job import Job, Jobs, worker_in

# It holds as many megabytes as the file `size` says, and ends when that is 0.
HOLD = """
import os, time
def task(size):
    while size:
        held, before = b"x" * (size << 20), size
        with open("../holds", "a") as out:
            out.write("%d %d\\n" % (size, os.getpid()))
        while size == before:
            time.sleep(0.01)
            if os.path.exists("../size") and os.path.getsize("../size"):
                size = int(open("../size").read())
    return "done"
"""
FORKS = """
import os, time
def task():
    held = b"x" * (40 << 20)
    if all(os.fork() for _ in range(8)):
        with open("../holds", "a") as out:
            out.write("40 %d\\n" % os.getpid())
    time.sleep(600)
"""
USUAL = score("self")
SERVICE = "system.slice/boinc-client.service"


@pytest.fixture
def meminfo(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Meminfo:
    meminfo = Meminfo(tmp_path)
    meminfo.use(monkeypatch)
    return meminfo


def start(job: Job, meminfo: Meminfo) -> int:
    """Return the id of the task's process, when it holds its memory."""
    job.start(first=meminfo.statement)
    return int(job.until("holds").split()[1])


def resize(job: Job, megabytes: int) -> None:
    (job.task_slot / "size").write_text(str(megabytes))


def await_score(pid: int, expected: int) -> None:
    wait_for(lambda: score(pid) == expected, f"the score {expected}")


@pytest.mark.slow
@pytest.mark.forks_too
def test_a_task_is_the_kernels_first_victim_only_while_it_is_large(jobs: Jobs, meminfo: Meminfo) -> None:
    job = jobs(HOLD, 1)
    task = start(job, meminfo)
    assert score(task) == USUAL
    resize(job, 150)
    await_score(task, 1000)
    assert score(worker_in(job.slot)) == USUAL
    resize(job, 1)
    await_score(task, USUAL)


@pytest.mark.slow
def test_memory_that_forks_share_counts_once(jobs: Jobs, meminfo: Meminfo) -> None:
    job = jobs(FORKS)
    task = start(job, meminfo)
    watch = memory_watch.MemoryWatch(lambda: census.with_descendants([task]))
    meminfo.set(20)
    assert sum(map(memory.held_by, census.with_descendants([task]))) > 300e6
    assert not watch.look() and watch.is_ranked and score(task) == USUAL


@pytest.mark.slow
def test_tasks_can_be_a_cause_together_and_only_the_largest_gives_way(jobs: Jobs, meminfo: Meminfo) -> None:
    large, small, idle = (jobs(HOLD, megabytes) for megabytes in (90, 70, 1))
    large_task, small_task, idle_task = (start(job, meminfo) for job in (large, small, idle))
    await_score(large_task, 1000)
    await_score(small_task, 1000)
    assert score(idle_task) == USUAL
    meminfo.set(20)
    large.wait()
    assert exit_codes.stated_kill(large.stderr()) == exit_codes.IN_SHORTAGE
    assert "memory is nearly gone" in large.stderr()
    await_score(small_task, USUAL)  # so it has been judged in the shortage
    for job in (small, idle):
        resize(job, 0)
        assert job.wait() == 0 and job.value() == "done"


@pytest.mark.slow
@pytest.mark.parametrize("spared_by", ["swap", "batch job", "no client"])
def test_otherwise_only_the_kernel_ends_a_task(jobs: Jobs, meminfo: Meminfo, spared_by) -> None:
    meminfo.set(20, swap=500 if spared_by == "swap" else 0)
    job = jobs(HOLD, 150, client=spared_by != "no client")
    if spared_by == "batch job":
        (job.slot.parents[1] / names.BATCH_JOB).touch()
    await_score(start(job, meminfo), 1000)
    resize(job, 0)
    assert job.wait() == 0 and job.value() == "done"


@pytest.mark.slow
@pytest.mark.parametrize("computer", ["zram", "MemoryMax"])
def test_a_task_gives_way_although_meminfo_shows_room(jobs: Jobs, meminfo: Meminfo, computer) -> None:
    if computer == "zram":
        meminfo.set(20, swap=900)
        meminfo.set_swaps({"/dev/zram0": (1000, 100, 100)})
    else:
        meminfo.join(f"0::/{SERVICE}")
        meminfo.set_group(SERVICE, {"max": 200, "current": 199}, inactive_file=2)
    job = jobs(HOLD, 150)
    job.start(first=meminfo.statement)
    job.wait()
    assert "memory is nearly gone" in job.stderr()
    assert exit_codes.stated_kill(job.stderr()) == exit_codes.IN_SHORTAGE


@pytest.mark.slow
@pytest.mark.parametrize(("patience", "kind"), [(600, exit_codes.WITH_ROOM), (-1, exit_codes.IN_SHORTAGE)])
def test_a_task_that_is_slow_to_die_has_given_way_too(jobs: Jobs, meminfo: Meminfo, patience, kind) -> None:
    job = jobs(HOLD, 150)
    never_kills = "import pymw_worker.posix.process as process;process._KILL_TIMEOUT=-1"
    waits = f"import pymw_worker.supervisor.supervise as supervise;supervise.DEATH_TIMEOUT={patience}"
    job.start(first=f"{meminfo.statement};{never_kills};{waits}")
    task = int(job.until("holds").split()[1])
    meminfo.set(20)
    wait_for(lambda: "memory is nearly gone" in job.stderr(), "the task to give way")
    if patience < 0:
        job.wait()
    meminfo.set(900)
    with suppress(ProcessLookupError):
        os.kill(task, signal.SIGKILL)
    job.wait()
    assert exit_codes.stated_kill(job.stderr()) == kind


def test_mapped_files_are_not_held(tmp_path: Path) -> None:
    data = tmp_path / "data"
    data.write_bytes(bytes(64 << 20))
    for measure in (memory.held_by, memory.share_of):
        before = measure(os.getpid())
        with data.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as mapped:
            assert mapped.find(b"x") == -1
            assert measure(os.getpid()) - before < 16 << 20
            with mmap.mmap(-1, len(mapped), flags=mmap.MAP_PRIVATE) as copy:
                copy.write(mapped)
                assert measure(os.getpid()) - before > 48 << 20


def megabytes() -> list[tuple[int, int, int]]:
    return [(each.total >> 20, each.available >> 20, each.swap >> 20) for each in memory.supplies()]


def test_only_swap_on_a_disk_counts(meminfo: Meminfo) -> None:
    meminfo.set(20, swap=750)
    in_memory = {"/dev/zram0": (500, 100, 100), "/dev/zram11": (200, 0, 100)}
    meminfo.set_swaps(in_memory | {"/dev/sda2": (150, 50, -2), "/var/zram0": (50, 0, -3)})
    assert megabytes() == [(1000, 20, 150)]


@pytest.mark.parametrize(
    ("zram", "disk_priority", "counted"),
    [
        pytest.param((1000, 0, 1000), -2, 0, id="Pop!_OS"),
        pytest.param((900, 0, 100), -2, 0, id="nearly as large as the memory"),
        pytest.param((1000, 800, 1000), -2, 400, id="data that compress have nearly filled it"),
        pytest.param((500, 0, 100), -2, 400, id="half of the memory"),
        pytest.param((1000, 0, 5), 5, 400, id="they take turns"),
        pytest.param((1000, 0, -3), -2, 400, id="the disk comes first"),
    ],
)
def test_a_disk_behind_zram_counts_only_if_it_is_reached(meminfo, zram, disk_priority, counted) -> None:
    meminfo.set(20, swap=zram[0] - zram[1] + 400)
    meminfo.set_swaps({"/dev/dm-1": (400, 0, disk_priority), "/dev/zram0": zram})
    assert megabytes() == [(1000, 20, counted)]


@pytest.mark.parametrize(
    ("of_computer", "of_group", "counted"), [(0, None, 0), (1, None, 500), (60, 0, 0), (0, 60, 500)]
)
def test_a_group_without_swappiness_has_no_swap(meminfo, of_computer, of_group, counted) -> None:
    meminfo.set(900, swap=500)
    meminfo.set_swappiness(of_computer)
    if of_group is None:
        meminfo.join("0::/")
        meminfo.set_group("", {"max": 400, "current": 390})
    else:
        meminfo.join("4:memory:/job")
        meminfo.set_group("memory/job", {"limit_in_bytes": 400, "usage_in_bytes": 390})
        meminfo.set_swappiness(of_computer, "memory")
        meminfo.set_swappiness(of_group, "memory/job")
    assert megabytes() == [(1000, 900, 500), (400, 10, counted)]


def test_the_cache_of_zfs_is_available_except_in_a_container(meminfo: Meminfo, monkeypatch) -> None:
    meminfo.set(20)
    assert memory.supply().available == 20 << 20
    lines = ["9 1 0x01 123 33456 5 6", "name type data", f"c_min 4 {30 << 20}", f"size 4 {500 << 20}"]
    meminfo.zfs_cache.write_text("\n".join([*lines, "data_size 4 77"]))
    assert memory.supply().available == 490 << 20
    with os.fdopen(create_in_memory("lxcfs"), "w+") as of_container:  # on another file system, as under LXC
        print(meminfo.path.read_text(), file=of_container, flush=True)
        monkeypatch.setattr(memory, "MEMINFO", f"/proc/self/fd/{of_container.fileno()}")
        assert memory.supply().available == 20 << 20


def test_each_group_with_a_limit_has_a_supply(meminfo: Meminfo) -> None:
    meminfo.set(900, swap=500)
    meminfo.join(f"0::/{SERVICE}")
    meminfo.set_group("", {"max": 4000, "current": 3000})
    meminfo.set_group("system.slice", {"max": 800, "current": 700, "swap.max": 100, "swap.current": 30})
    files = {"max": "max", "high": 400, "current": 390, "swap.max": "max", "swap.current": 20}
    meminfo.set_group(
        SERVICE, files, file=250, shmem=50, active_file=120, inactive_file=80, slab_reclaimable=9
    )
    assert megabytes() == [(1000, 900, 500), (800, 100, 70), (400, 219, 70)]


def test_so_has_a_container_under_version_1(meminfo: Meminfo) -> None:
    meminfo.set(900, swap=500)
    meminfo.join("4:memory:/docker/1f3a")  # its own group is mounted as the root
    files = {"limit_in_bytes": 400, "usage_in_bytes": 390, "kmem.usage_in_bytes": 9}
    files |= {"memsw.limit_in_bytes": 500, "memsw.usage_in_bytes": 420}
    meminfo.set_group("memory", files, active_file=1, total_active_file=120, total_inactive_file=80)
    assert megabytes() == [(1000, 900, 500), (400, 219, 70)]


def test_an_old_kernels_caches_are_available(meminfo: Meminfo) -> None:
    meminfo.path.write_text(
        "MemTotal: 999 kB\nMemFree: 1 kB\nBuffers: 20 kB\nCached: 300 kB\nSwapCached: 5 kB"
    )
    assert memory.supply().available == 321 << 10


def test_without_meminfo_nothing_happens(meminfo: Meminfo) -> None:
    meminfo.path.unlink()
    assert not memory_watch.MemoryWatch(pytest.fail).look()


@pytest.mark.parametrize(
    ("available", "used", "cache", "gives_way"),
    [
        pytest.param(900, 200, 5, True, id="the group is full"),
        pytest.param(900, 200, 130, False, id="a large file was read"),
        pytest.param(0, 70, 0, False, id="other programs have filled the computer"),
    ],
)
def test_in_a_container_its_limit_says_what_is_large(meminfo, monkeypatch, available, used, cache, gives_way):
    monkeypatch.setattr(memory, "held_by", lambda pid: 60 << 20)
    meminfo.set(available)
    meminfo.join("0::/")
    meminfo.set_group("", {"max": 200, "current": used}, active_file=cache)
    assert memory_watch.MemoryWatch(lambda: [0]).look() == gives_way


@pytest.mark.parametrize(
    ("used", "swap", "is_short"), [(3600, 0, False), (3990, 0, True), (3990, 2000, False)]
)
def test_a_group_is_short_only_when_the_kernel_is_about_to_kill(meminfo: Meminfo, used, swap, is_short):
    meminfo.set(15000, swap=swap, total=16000)
    meminfo.join("0::/")
    meminfo.set_group("", {"max": 4000, "current": used})
    watch = memory_watch.MemoryWatch(list)
    watch.look()
    assert watch.has_seen_shortage() == is_short


@pytest.mark.parametrize("total", [2000, 16000, 256000])
def test_it_sees_a_shortage_before_earlyoom_does_and_forgets_it(meminfo: Meminfo, monkeypatch, total) -> None:
    now = [0.0]
    clock = memory_watch.Clock(lambda: now[0])
    monkeypatch.setattr(memory_watch, "Clock", lambda: clock)
    for first in range(total // 7, total // 7 + 2000, 100):
        watch = memory_watch.MemoryWatch(list)
        for available in range(first, total // 10, -20):  # 2 GB a second
            supply = memory.Supply(total << 20, available << 20, 8 << 30)
            monkeypatch.setattr(memory, "supplies", [supply].copy)
            watch.look()
            now[0] += 0.01
        assert watch.has_seen_shortage()
    supply.available = supply.total
    for _ in range(10):
        watch.look()
        now[0] += 1
    assert not watch.has_seen_shortage()


@pytest.mark.parametrize(("available", "least", "most"), [(15000, 10, 11), (300, 300, 501)])
def test_it_looks_often_only_while_memory_is_scarce(meminfo: Meminfo, monkeypatch, available, least, most):
    meminfo.set(available, total=16000)
    looks, supply, now = [], memory.supply(), [time.monotonic()]
    monkeypatch.setattr(memory, "supply", lambda: looks.append(1) or supply)
    clock = memory_watch.Clock(lambda: now[0])
    monkeypatch.setattr(memory_watch, "Clock", lambda: clock)
    watch = memory_watch.MemoryWatch(list)
    for _ in range(1000):
        watch.look()
        now[0] += 0.01
    assert least <= len(looks) <= most
