"""Our processes go first when memory runs out, but only while they are a cause of the shortage."""

import time
from pathlib import Path

import pytest
from pymw_worker import names
from pymw_worker.boinc import exit_codes
from pymw_worker.posix import census, memory, memory_watch

from tests.support.meminfo import Meminfo, score
from tests.support.waiting import wait_for
from tests.worker.job import Job, Jobs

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


@pytest.fixture
def meminfo(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Meminfo:
    meminfo = Meminfo(tmp_path)
    monkeypatch.setattr(memory, "MEMINFO", str(meminfo.path))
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
    assert job.process and score(job.process.pid) == USUAL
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


def test_the_cache_of_zfs_is_available(meminfo: Meminfo, tmp_path: Path, monkeypatch) -> None:
    arcstats = tmp_path / "arcstats"
    monkeypatch.setattr(memory, "ZFS_CACHE", str(arcstats))
    meminfo.set(20)
    assert memory.supply().available == 20 << 20
    lines = ["9 1 0x01 123 33456 5 6", "name type data", f"c_min 4 {30 << 20}", f"size 4 {500 << 20}"]
    arcstats.write_text("\n".join([*lines, "data_size 4 77"]))
    assert memory.supply().available == 490 << 20


def test_an_old_kernels_caches_are_available(meminfo: Meminfo) -> None:
    meminfo.path.write_text(
        "MemTotal: 999 kB\nMemFree: 1 kB\nBuffers: 20 kB\nCached: 300 kB\nSwapCached: 5 kB"
    )
    assert memory.supply().available == 321 << 10


def test_without_meminfo_nothing_happens(meminfo: Meminfo) -> None:
    meminfo.path.unlink()
    assert not memory_watch.MemoryWatch(pytest.fail).look()


def test_in_a_container_its_limit_says_what_is_large(meminfo: Meminfo, monkeypatch) -> None:
    monkeypatch.setattr(memory, "held_by", lambda pid: 60 << 20)
    meminfo.set(0)
    for limits, is_cause in (([], False), ([200 << 20], True)):
        monkeypatch.setattr(memory, "limits", limits.copy)
        assert memory_watch.MemoryWatch(lambda: [0]).look() == is_cause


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
