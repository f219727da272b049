"""The next program removes the temporary files of a killed one, and nothing else."""

import os
import subprocess
import sys
import uuid
from pathlib import Path

import psutil
import pytest

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.name == "nt", reason="tests/windows has its own")]

MASTER = """
import os, sys, pymw
from pymw.interfaces.generic import GenericInterface
def add(a, b):
    return a + b
with pymw.Master(GenericInterface()) as master:
    assert master.submit(add, 1, 2).result() == 3
    print("ready", flush=True)
    {end}
"""


def start(folder: Path, end: str) -> "subprocess.Popen[str]":
    """Start a program whose temporary files are in the folder, and wait until its task has ended."""
    process = subprocess.Popen(
        [sys.executable, "-c", MASTER.format(end=end)],
        env={**os.environ, "TMPDIR": str(folder)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )
    assert process.stdout is not None and process.stdout.readline() == "ready\n"
    return process


def leave(folder: Path) -> Path:
    """Start a program and kill it; return the folder that it leaves, where no worker works any more."""
    process = start(folder, "sys.stdin.read()")
    workers = psutil.Process(process.pid).children(recursive=True)
    process.kill()
    process.communicate()
    _, alive = psutil.wait_procs(workers, 60)
    assert workers and not alive
    (left,) = folder.iterdir()
    return left


def test_the_next_program_removes_a_killed_one_s_folder(tmp_path: Path) -> None:
    left = leave(tmp_path)
    assert list(left.glob("worker.zip"))
    with start(tmp_path, "sys.stdin.read()") as running:
        (folder,) = tmp_path.iterdir()
        assert folder != left
        # It is in use, so a third program does not touch it.
        start(tmp_path, "pass").communicate()
        assert list(tmp_path.iterdir()) == [folder]
        running.communicate("")
    assert list(tmp_path.iterdir()) == []


def test_foreign_folders_stay(tmp_path: Path) -> None:
    left = leave(tmp_path)
    outside = tmp_path / "outside"
    outside.mkdir()
    (outside / "file").touch()
    link = left.with_name(f"{left.name}-link")
    link.symlink_to(outside)
    others = [tmp_path / "pymw-1", tmp_path / "pymw-file", left.with_name(f"{left.name}-file")]
    for path in others[1:]:
        path.touch()
    others[0].mkdir()
    (others[0] / "file").touch()
    start(tmp_path, "pass").communicate()
    assert sorted(tmp_path.iterdir()) == sorted([outside, link, *others])
    assert (outside / "file").exists() and (others[0] / "file").exists()


def test_a_short_link_to_a_folder_that_is_gone_is_removed(tmp_path: Path) -> None:
    gone, there = (Path(f"/tmp/pymw-{os.getuid()}-{uuid.uuid4().hex[:12]}") for _ in range(2))
    gone.symlink_to(tmp_path / "gone")
    there.symlink_to(tmp_path)
    try:
        start(tmp_path, "pass").communicate()
        assert not gone.is_symlink() and there.is_symlink()
    finally:
        gone.unlink(missing_ok=True)
        there.unlink()


WITH_FILES = """
import pymw, sys
def read():
    return open("data.txt").read()
with pymw.Master("multicore", 1, files=["data.txt"]) as master:
    assert master.submit(read).result() == "data"
    print("ready", flush=True)
    sys.stdin.read()
"""


def test_data_files_of_a_program_that_was_killed_with_all_its_workers_are_removed(tmp_path: Path) -> None:
    (tmp_path / "data.txt").write_text("data", encoding="utf-8")
    folder = tmp_path / "temporary"
    folder.mkdir()
    program = subprocess.Popen(
        [sys.executable, "-c", WITH_FILES],
        cwd=tmp_path,
        env={**os.environ, "TMPDIR": str(folder)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    )
    assert program.stdout is not None and program.stdout.readline() == b"ready\n"
    processes = [*psutil.Process(program.pid).children(recursive=True), psutil.Process(program.pid)]
    for process in processes:
        process.suspend()  # or some would tidy up while others are killed
    for process in processes:
        process.kill()
    program.communicate()
    assert list(folder.rglob("data.txt"))
    start(folder, "pass").communicate()
    assert list(folder.iterdir()) == []
