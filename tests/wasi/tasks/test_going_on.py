"""Tasks that write no checkpoints are ended at any moment, and continue as if undisturbed."""

from __future__ import annotations

import contextlib
import os
import random
import re
import signal
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from pymw_worker.formats.arguments import Live

from tests.support.soak import more, only_soaking, rounds
from tests.support.waiting import wait_for
from tests.wasi.tasks import programs
from tests.wasi.tasks.conftest import MakeJob, jobs
from tests.worker.job import Job, processes_in, tasks_in
from tests.worker.signing import TASK, TRUST, sign_files

# Enough work that even a fast computer is interrupted twice.
STEPS = rounds(200, 2000)
SOAK = only_soaking("the other cases take the same way")


def results(job: Job) -> tuple[Any, bytes, bytes]:
    """A task's value, output and reports."""
    log = job.log()
    return job.value(), log.stdout, log.reports


def snapshots(job: Job) -> list[Path]:
    folders = [path for path in job.slot.iterdir() if path.name.endswith(("_saved", ".all"))]
    return [path / "snapshot" for path in folders if (path / "snapshot").exists()]


def saved_since(job: Job, before: float) -> bool:
    return any(path.stat().st_mtime > before for path in snapshots(job))


def until_saved(job: Job) -> None:
    """Send heartbeats until the next snapshot; a task that finishes before that makes none."""
    before = time.time()
    wait_for(lambda: saved_since(job, before) or job.ended(), "a snapshot", 30)


@pytest.fixture(scope="module")
def start(program: Path) -> Callable[[Job], None]:
    """Starts a job's worker as the launcher does."""
    return lambda job: (job.start("--runtime", str(program), "--task", "one"), None)[1]


def _run(job: Job, start: Callable[[Job], None]) -> tuple[Any, bytes, bytes]:
    start(job)
    assert job.wait() == 0
    return results(job)


@pytest.fixture(scope="module")
def in_one_go(
    archive: Path, start: Callable[[Job], None], tmp_path_factory: pytest.TempPathFactory
) -> tuple[Any, bytes, bytes]:
    """The results of an uninterrupted walk."""
    with jobs(tmp_path_factory.mktemp("walk"), archive) as make_job:
        return _run(make_job(programs.walk, STEPS, live=Live()), start)


@pytest.mark.parametrize("version", ["2.7", *more("3.6", "{}.{}".format(*sys.version_info[:2]))])
def test_a_task_that_is_ended_again_and_again_gives_the_same_result(
    make_job: MakeJob,
    start: Callable[[Job], None],
    find_python: Callable[[str], Path],
    in_one_go: tuple[Any, bytes, bytes],
    version: str,
) -> None:
    """Any Python supervises it: by turns the client quits, and everything is killed after a snapshot."""
    python = str(find_python(version))
    job = make_job(programs.walk, STEPS, live=Live(), python=python, fields={"checkpoint_period": 0.1})
    chance = random.Random(version)
    ends = 0
    for number in range(rounds(2, 40)):
        start(job)
        until_saved(job)
        time.sleep(chance.uniform(0, 0.1))
        if job.ended():
            break
        if number % 2:
            for pid in processes_in(job.slot):
                with contextlib.suppress(ProcessLookupError):  # it has ended with the worker
                    os.kill(pid, signal.SIGKILL)
        else:
            assert job.client is not None
            job.client.send("<quit/>")
        job.wait()
        ends += not job.succeeded()
    if not job.succeeded():
        start(job)
        assert job.wait() == 0
    assert ends >= 2
    assert results(job) == in_one_go
    assert int(job.log().facts["restarts"]) == ends


def changed(data: bytes, place: int) -> bytes:
    """Flip a bit."""
    return data[:place] + bytes([data[place] ^ 1]) + data[place + 1 :]


DAMAGES: dict[str, Callable[[bytes], bytes]] = {
    "nothing in it": lambda data: b"",
    "not a snapshot": lambda data: b"another program's",
    "cut short": lambda data: data[: len(data) // 2],
    "a wrong bit": lambda data: changed(data, len(data) // 2),
    "of another build of the runtime": lambda data: changed(data, 20),
}


@pytest.fixture(scope="module")
def short_walk(
    archive: Path, start: Callable[[Job], None], tmp_path_factory: pytest.TempPathFactory
) -> tuple[Any, bytes, bytes]:
    """The results of an uninterrupted short walk."""
    with jobs(tmp_path_factory.mktemp("short"), archive) as make_job:
        return _run(make_job(programs.walk, 100), start)


# tests/wasi/host tries each kind of damage; here it only matters what the worker does about a refusal.
@pytest.mark.parametrize(
    "damage", [pytest.param(name, marks=() if name == "a wrong bit" else SOAK) for name in DAMAGES]
)
def test_a_snapshot_that_cannot_be_used_only_restarts_the_task(
    make_job: MakeJob, start: Callable[[Job], None], short_walk: tuple[Any, bytes, bytes], damage: str
) -> None:
    job = make_job(programs.walk, 100, fields={"checkpoint_period": 0.1})
    start(job)
    until_saved(job)
    assert job.client is not None
    job.client.send("<quit/>")
    assert job.wait() == 0
    (snapshot,) = snapshots(job)
    snapshot.write_bytes(DAMAGES[damage](snapshot.read_bytes()))
    assert _run(job, start) == short_walk
    assert "starting from the beginning, the checkpoint cannot be used" in job.stderr()


def test_a_file_above_the_disk_limit_names_the_option(
    make_job: MakeJob, start: Callable[[Job], None]
) -> None:
    job = make_job(programs.written, 2 * 10**9, fields={"rsc_disk_bound": 10**9})
    start(job)
    assert job.wait() == 0
    assert "File too large" in job.outcome().message and "disk=" in job.outcome().message


def test_the_client_hears_of_snapshots_and_pauses_and_aborts_the_task(
    make_job: MakeJob, start: Callable[[Job], None]
) -> None:
    job = make_job(programs.walk, 100_000, fields={"checkpoint_period": 0.1})
    start(job)
    client = job.client
    assert client is not None
    wait_for(lambda: client.status()["checkpoint_cpu_time"] > 0, "a checkpoint", 30)
    # On a busy machine, the first snapshot can come before the first step.
    wait_for(lambda: client.status()["fraction_done"] > 0, "progress", 30)
    assert client.status()["fraction_done"] < 0.5
    client.send("<suspend/>")
    (task,) = tasks_in(job.slot)
    wait_for(lambda: _state(task) == "T", "the task to stand still")
    client.send("<resume/>")
    wait_for(lambda: _state(task) != "T", "the task to continue")
    client.send("<suspend/>")
    client.send("<quit/>")
    assert job.wait() == 0
    assert not job.succeeded()
    start(job)
    client.send("<abort/>")
    assert job.wait() == 194


def _state(pid: int) -> str:
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]


def test_with_keys_a_server_cannot_plant_a_snapshot(make_job: MakeJob, program: Path) -> None:
    job = make_job(programs.walk, 100, fields={"checkpoint_period": 0.1})
    sign_files(job)
    job.start("--runtime", str(program), *TRUST, *TASK)
    until_saved(job)
    assert job.client is not None
    job.client.send("<quit/>")
    assert job.wait() == 0
    (snapshot,) = snapshots(job)
    assert re.fullmatch("[a-z2-7]{8}\\.all", snapshot.parent.name)
    (job.slot / "pymw_saved" / "said").mkdir(parents=True)
    (job.slot / "pymw_saved" / "snapshot").write_bytes(snapshot.read_bytes()[:-1])
    assert job.run("--runtime", str(program), *TRUST, *TASK) == 0
    assert "starting from the beginning" not in job.stderr()
    assert [line.split()[1] for line in job.log().stdout.splitlines()] == [b"%d" % n for n in range(100)]


def test_a_server_s_command_line_starts_no_program(make_job: MakeJob, tmp_path: Path) -> None:
    job = make_job(programs.walk, 1)
    program = tmp_path / "program"
    program.write_text(f"#!/bin/sh\ntouch '{tmp_path}/started'\n")
    program.chmod(0o755)
    job.start("--retry", "--runtime", str(program))
    assert job.wait() == 2
    assert "no such option: --runtime" in job.stderr()
    assert not (tmp_path / "started").exists()
