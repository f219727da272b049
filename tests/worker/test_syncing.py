"""A checkpoint is written only after the files that it counts on are on the disk."""

import errno
import fcntl
import os
import random
import subprocess
import sys
import time
from pathlib import Path

import pytest
from pymw_worker import checkpoint, names
from pymw_worker.system import durable, syncing
from pymw_worker.task_api import task_files, written_files
from pymw_worker.task_api.call_checkpoints import CallCheckpoints

from tests.worker.job import Jobs


def contents(path: Path) -> object:
    return {each.name: each.lstat().st_ino for each in path.iterdir()} if path.is_dir() else path.read_bytes()


@pytest.fixture
def disk(monkeypatch, tmp_path):
    """What a power failure would leave of each inode. The test is a task, and `tmp_path/slot` its slot."""
    synced = {}

    def fsync(descriptor):
        path = Path(f"/proc/self/fd/{descriptor}")
        if path.readlink().is_relative_to(tmp_path):
            synced[path.stat().st_ino] = contents(path)

    (tmp_path / "slot" / names.TASK_FOLDER).mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "slot" / names.TASK_FOLDER)
    monkeypatch.setenv(names.SLOT_VARIABLE, str(tmp_path / "slot"))
    monkeypatch.setattr(os, "fsync", fsync)
    monkeypatch.setattr(durable, "_syncs", [True])
    return synced


def lost(disk, folder=Path()) -> list[Path]:
    return [path for path in (folder, *folder.rglob("*")) if disk.get(path.stat().st_ino) != contents(path)]


def change_something(chance: random.Random, new_name: str) -> None:
    entries = sorted(Path().rglob("*"))
    folder = chance.choice([Path(), *filter(Path.is_dir, entries)])
    file = chance.choice([folder / new_name, *filter(Path.is_file, entries)])
    action = chance.choice(["write", "write", "backdate", "folder", "rename", "remove"])
    if action == "folder":
        (folder / new_name).mkdir()
    elif action == "rename" and entries:
        chance.choice(entries).rename(new_name)
    elif action == "remove":
        file.unlink(missing_ok=True)
    else:
        file.write_bytes(chance.randbytes(4))
        if action == "backdate":
            os.utime(file, (1, 1))


@pytest.mark.parametrize("seed", range(3))
def test_a_checkpoint_leaves_nothing_of_the_tasks_folder_to_lose(disk, seed):
    chance = random.Random(seed)
    for step in range(60):
        change_something(chance, str(step))
        if step % 20 == 10:
            time.sleep(1.2 * syncing._TICK)  # only files of some age are skipped later
        checkpoint.save(step, name=chance.choice(["", "grid"]))
        assert not lost(disk), step


def test_unchanged_files_links_and_pipes_are_left_alone(disk, tmp_path, monkeypatch):
    Path("old").write_text("1")
    Path("link").symlink_to(tmp_path)
    os.mkfifo("pipe")
    later = time.time() + 10
    monkeypatch.setattr(time, "time", lambda: later)
    checkpoint.save(1)
    assert disk.pop(Path("old").stat().st_ino) and tmp_path.stat().st_ino not in disk
    checkpoint.save(2)
    assert Path("old").stat().st_ino not in disk


@pytest.mark.parametrize(("changed", "age"), [(1000.25, 0.001), (1000.25, 0.045), (1000.0, 1.9)])
def test_a_second_change_within_one_tick_of_the_disks_clock_is_synced(disk, monkeypatch, changed, age):
    def stat_within_tick(path):
        return os.stat_result(Path(path).stat(), {"st_mtime": changed, "st_ctime": changed})

    monkeypatch.setattr(syncing, "_lstat", stat_within_tick)
    monkeypatch.setattr(time, "time", lambda: changed + age)
    syncer, table = syncing.Syncer(), Path("table")
    for content in (b"1", b"2"):
        table.write_bytes(content)
        syncer.sync_trees(str(Path.cwd()), bool)
        assert disk[table.stat().st_ino] == content


def test_the_earlier_state_stays_if_a_file_cannot_be_synced(disk, monkeypatch):
    def fsync(descriptor):
        if os.path.samestat(os.fstat(descriptor), Path("table").stat()):
            raise OSError(errno.ENOSPC, "full")

    checkpoint.save(1)
    Path("table").write_text("1")
    monkeypatch.setattr(os, "fsync", fsync)
    with pytest.raises(OSError, match="full"):
        checkpoint.save(2)
    assert checkpoint.load() == 1


@pytest.mark.parametrize(("windows", "code"), [(True, 0), (True, 112), (True, 1), (True, 50), (False, 0)])
def test_on_windows_a_bad_descriptor_means_that_the_flush_has_failed(disk, monkeypatch, windows, code):
    def fsync(descriptor):
        if os.path.samestat(os.fstat(descriptor), Path("table").stat()):
            raise OSError(errno.EBADF, "Bad file descriptor")

    checkpoint.save(1)
    Path("table").write_text("1")
    monkeypatch.setattr(os, "fsync", fsync)
    monkeypatch.setattr(syncing, "_WINDOWS", windows)
    monkeypatch.setattr(syncing, "_error_of_flush", lambda descriptor: code)
    if windows and code not in (1, 50):  # a file system that cannot flush at all is no failure
        with pytest.raises(OSError, match=r"The disk is full.*table"):
            checkpoint.save(2)
        assert checkpoint.load() == 1
    else:
        checkpoint.save(2)
        assert checkpoint.load() == 2


@pytest.mark.parametrize("how", ["folder", "files", "the first one vanishes"])
def test_a_mac_empties_its_drive_s_cache_once_after_all_files(disk, monkeypatch, how):
    files = [Path(f"part{number}").absolute() for number in range(20)]
    for file in files:
        file.write_text(file.name)
    unsynced_at_flushes, fsync = [], os.fsync

    def fsync_and_remove(descriptor):
        fsync(descriptor)
        files[9].unlink(missing_ok=True)

    monkeypatch.setattr(sys, "platform", "darwin")
    monkeypatch.setattr(fcntl, "F_FULLFSYNC", 51, raising=False)
    monkeypatch.setattr(fcntl, "fcntl", lambda *arguments: unsynced_at_flushes.append(lost(disk)))
    if how == "the first one vanishes":
        monkeypatch.setattr(os, "fsync", fsync_and_remove)
    if how == "files":
        syncing.Syncer().sync_files(list(map(str, files)))
    else:
        syncing.Syncer().sync_trees("..", bool)
    assert unsynced_at_flushes == [[]]


def test_the_task_keeps_its_locks(tmp_path):
    rival = "import fcntl; fcntl.lockf(open('locked', 'a'), fcntl.LOCK_EX | fcntl.LOCK_NB)"
    with (tmp_path / "locked").open("w") as file:
        fcntl.lockf(file, fcntl.LOCK_EX)
        syncing.Syncer().sync_files([file.name])
        done = subprocess.run(
            [sys.executable, "-S", "-c", rival], cwd=tmp_path, capture_output=True, check=False
        )
    assert b"BlockingIOError" in done.stderr


def test_on_a_shared_disk_only_opened_files_are_synced_until_they_are_closed(disk, tmp_path, monkeypatch):
    study, saved = tmp_path / "study", tmp_path / "saved"
    (study / "new").mkdir(parents=True)
    saved.mkdir()
    (study / "input").write_text("1")
    monkeypatch.setattr(checkpoint, "_on_shared_disk", [CallCheckpoints(str(saved), ["call"])])
    monkeypatch.setattr(task_files, "_unwatched", [])
    task_files.watch(str(saved))
    try:
        with (study / "new" / "log").open("w") as log:
            checkpoint.save(1)
            assert not lost(disk, saved)
            log.write((study / "input").read_text())
        checkpoint.save(2)
    finally:
        written_files.end()
    assert lost(disk, study) == [study / "input"]


@pytest.mark.parametrize(("target", "written"), [("far/new/file", "link"), ("far/new", "link/file")])
def test_new_links_and_the_names_behind_links_are_synced(disk, target, written):
    Path("far/new").mkdir(parents=True)
    Path("links").mkdir()
    Path("link").symlink_to(target)
    written_files.begin()
    try:
        Path(written).write_text("1")
        Path("links/latest").symlink_to("../link")
        written_files.sync()
    finally:
        written_files.end()
    assert not lost(disk)


def test_a_folder_with_many_new_folders_is_synced_once(disk, monkeypatch):
    files = [Path(f"results/{number}/fit").absolute() for number in range(20)]
    for file in files:
        file.parent.mkdir(parents=True)
        file.write_text("1")
    synced, fsync = [], os.fsync
    monkeypatch.setattr(os, "fsync", lambda each: fsync(each) or synced.append(os.fstat(each).st_ino))
    syncing.Syncer().sync_files(list(map(str, files)))
    assert not lost(disk)
    assert synced.count(Path("results").stat().st_ino) == 1


IN_SANDBOX = """
import os
from pymw_worker import checkpoint
def task():
    synced, fsync = [], os.fsync
    os.fsync = lambda descriptor: fsync(descriptor) or synced.append(os.fstat(descriptor).st_ino)
    os.system("mkdir steps; echo 1 > steps/1")
    wanted = [os.stat(path).st_ino for path in ("steps/1", "steps", ".")]
    os.chdir("steps")
    checkpoint.save(1)
    return [inode in synced[:-2] for inode in wanted]  # the last two are the checkpoint and its name
"""


@pytest.mark.slow
@pytest.mark.parametrize("version", ["2.7", "3.13"])
def test_a_tools_files_are_synced_in_the_sandbox(jobs: Jobs, find_python, version):
    job = jobs(IN_SANDBOX, python=str(find_python(version)))
    assert job.run() == 0
    assert job.value() == [True] * 3
