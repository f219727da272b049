"""A run counts a call as finished only when its files are on the disk."""

import errno
import multiprocessing
import os
import time
from concurrent.futures import ProcessPoolExecutor
from os import replace
from pathlib import Path

import pymw
import pytest

from tests.support import sync_marks

pytestmark = pytest.mark.slow

IMPORTS = "import bz2, gzip, logging, os, pathlib, shutil, tarfile, tempfile, zipfile"
# Each leaves the file a/b.
WAYS = [
    "open('a/b', 'w').write('1')",
    "open(file=b'a/../a/b', mode='xb').write(b'1')",
    "pathlib.Path('a/b').write_text('1')",
    "os.close(os.open('a/b', os.O_WRONLY | os.O_CREAT, 0o400))",
    "os.close(os.open('b', os.O_RDWR | os.O_CREAT, dir_fd=os.open('a', os.O_RDONLY)))",
    "os.chdir('a'); open('b', 'a').write('1'); os.chdir('/')",
    "handle, name = tempfile.mkstemp(dir='.'); os.close(handle); replace(name, 'a/b')",
    "os.mkdir('c'); open('c/b', 'w').write('1'); pathlib.Path('c').rename('a')",
    "open('c', 'w').write('1'); os.link('c', 'a/b'); os.remove('c')",
    "shutil.copy(os.__file__, 'a/b')",
    "gzip.open('a/b', 'w').close()",
    "bz2.open('a/b', 'w').close()",
    "tarfile.open('a/b', 'w').close()",
    "zipfile.ZipFile('a/b', 'w').close()",
    "logging.FileHandler('a/b').close()",
    "os.system('echo 1 > a/b'); open('a/b', 'r+').close()",
]
MARKING = Path(sync_marks.__file__).read_text() + "\nbegin()"


def write(folder, way):
    exec(MARKING, {})
    os.chdir(folder)
    Path("a").mkdir()
    exec(f"{IMPORTS}\n{way}", {"replace": replace})


def is_safe(folder):
    return all(sync_marks.is_synced(folder / name) for name in ("a/b", "a", "."))


@pytest.fixture(autouse=True)
def in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv(sync_marks.FOLDER_VARIABLE, str(tmp_path))


def check(master, ways):
    for number, way in enumerate(ways):
        folder = Path(str(number)).absolute()
        folder.mkdir()
        master.submit(write, str(folder), way).result(120)
        assert is_safe(folder), way


def test_every_way_in_which_python_writes(monkeypatch):
    monkeypatch.setattr(os, "fsync", sync_marks.fsync)
    with pymw.Master("multicore", max_workers=1, run="study") as master:
        check(master, WAYS)


def test_a_long_call_syncs_its_own_files():
    with pymw.Master("multicore", max_workers=1, run="study") as master:
        check(master, [f"{WAYS[0]}; import time; time.sleep(0.1)"])


def write_number(number):
    if os.fsync is not sync_marks.fsync:
        sync_marks.begin()
    Path(f"a/{number}").write_text("1")
    return number


def test_short_calls_are_synced_together_before_they_count_as_finished(monkeypatch):
    Path("a").mkdir()
    folder, synced = Path("a").stat().st_ino, []

    def fsync(descriptor):
        synced.append(os.fstat(descriptor).st_ino)
        sync_marks.fsync(descriptor)

    monkeypatch.setattr(os, "fsync", fsync)
    with pymw.Master("multicore", max_workers=2, run="study") as master:
        for number in master.map(write_number, range(300)):
            assert sync_marks.is_synced(f"a/{number}")
    assert 0 < synced.count(folder) < 150


def test_a_rehearsal_that_writes_to_the_programs_directory():
    with pymw.Master("generic", max_workers=1, run="study") as master:
        check(master, WAYS[:3])


def test_the_processes_of_another_executor():
    with (
        ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool,
        pymw.Master(pool, run="study") as master,
    ):
        check(master, WAYS)
        assert pool.submit(eval, "repr(open)").result() == "<built-in function open>"


def test_outputs_are_synced_under_their_final_names(monkeypatch):
    monkeypatch.setattr(os, "fsync", sync_marks.fsync)
    with pymw.Master("multicore", max_workers=1, run="study") as master:
        future = master.options(outputs="a/*").submit(os.system, "mkdir a; echo 1 > a/b")
        future.result(120)
        folder = future.files["a/b"].parents[1]
        assert is_safe(folder) and sync_marks.is_synced(folder.parent)


def fail(descriptor):
    if os.path.samestat(os.fstat(descriptor), Path("table").stat()):
        raise OSError(errno.EIO, "a bad disk")


def on_failing_disk(mode, seconds=0):
    os.fsync = fail
    Path("table").open(mode).close()
    time.sleep(seconds)


def test_only_a_runs_call_that_writes_needs_the_disk(monkeypatch):
    Path("table").touch()
    monkeypatch.setattr(os, "fsync", fail)
    with pymw.Master("multicore", max_workers=1) as master:
        master.submit(on_failing_disk, "w").result(120)
    with pymw.Master("multicore", max_workers=1, run="study") as master:
        master.submit(on_failing_disk, "r").result(120)
        for seconds in (0, 0.1):
            assert "a bad disk" in str(master.submit(on_failing_disk, "w", seconds).exception(120))
