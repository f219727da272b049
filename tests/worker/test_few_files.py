"""A disk that has bytes left, but allows no more files, counts as full."""

import errno
import os
import subprocess
import sys
from pathlib import Path

import pytest
from pymw_worker.boinc.exit_codes import true_status
from pymw_worker.system import disk_space

from tests.launcher.mounts import mounted
from tests.support.soak import rounds
from tests.worker.job import BOOT, Job, Jobs
from tests.worker.signing import TASK, TRUST, sign_files

pytestmark = pytest.mark.fault("the disk has bytes left, but allows no more files")

# Its error has no errno, as with many libraries.
DATABASES = """
import sqlite3, sys
def task(count):
    for number in range(count):
        database = sqlite3.connect("%d.sqlite" % number)
        database.execute("CREATE TABLE numbers (number)")
        database.close()
    return count
"""
# Moves the job's files to a disk with few inodes. Then it starts the worker, and again with enough of them.
TWO_STARTS = """
mkdir "$DISK.kept" && cp -a "$DISK/." "$DISK.kept"
mount -t tmpfs -o size=50m,nr_inodes=1000 none "$DISK" && cp -a "$DISK.kept/." "$DISK" && cd "$DISK/slots/0"
echo >pymw_reserved && : >stderr.txt
taken=$(df --output=iused . | tail -n 1)
mount -o remount,nr_inodes=$((taken + FILES)) "$DISK"
"$@" 2>>stderr.txt
cp -a "$DISK" "$DISK.first"
mount -o remount,nr_inodes=1000 "$DISK"
"$@" 2>>stderr.txt
cp -a "$DISK/." "$DISK.second"
"""


def start_twice(job: Job, files: int) -> Path:
    """Run a signed job with room for this many more files, and then with enough. Return the first slot."""
    sign_files(job)
    disk = job.slot.parents[1]
    worker = [sys.executable, "-E", "-c", BOOT, str(job.worker), *TRUST, *TASK]
    variables = ["env", f"DISK={disk}", f"FILES={files}"]
    subprocess.run([*mounted(), *variables, "sh", "-ec", TWO_STARTS, "sh", *worker], check=True, timeout=200)
    subprocess.run(["cp", "-a", f"{disk}.second/.", disk], check=True)
    return Path(f"{disk}.first/slots/0")


@pytest.mark.slow
def test_a_task_that_takes_the_last_files_is_postponed_and_gives_them_back(jobs: Jobs) -> None:
    job = jobs(DATABASES, 100)
    slot = start_twice(job, 50)
    assert "the disk is full" in (slot / "boinc_temporary_exit").read_text()
    assert "0.sqlite" not in str(list(os.walk(slot))), "the client and other jobs need files, too"
    assert (slot / "stderr.txt").read_text().count("starting the task again") == 1
    assert job.value() == 100


@pytest.mark.slow
def test_no_number_of_free_files_fails_a_job(jobs: Jobs) -> None:
    for files in range(0, 20, rounds(7, 1)):
        job = jobs(DATABASES, 5)
        slot = start_twice(job, files)
        assert (slot / "boinc_temporary_exit").exists() != (slot / "boinc_finish_called").exists(), files
        assert true_status(0, job.stderr()) == 0 and job.value() == 5, files


@pytest.mark.parametrize(("name", "is_full"), [("EDQUOT", True), ("ENOSPC", True), ("EACCES", False)])
def test_a_refused_write_counts_whatever_the_free_bytes_are(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, is_full: bool
) -> None:
    def refuse(descriptor: int, data: bytes) -> None:
        raise OSError(getattr(errno, name), name)

    assert disk_space.room(str(tmp_path)) > 0
    with monkeypatch.context() as patch:
        patch.setattr(os, "write", refuse)
        room = disk_space.room(str(tmp_path))
    assert (room == 0) == is_full and list(tmp_path.iterdir()) == []
