"""A failure is a task's result only if its layers were whole, and the disk has not run out."""

import pickle
import shutil
import subprocess
import sys
from pathlib import Path

import pymw_platforms
import pytest
from pymw import errors, results
from pymw.results.worker_files import read_ending
from pymw.tasks.options import HERE
from pymw_packager.layers import archives, store
from pymw_packager.layers.plan import Environment, Plan
from pymw_worker import names
from pymw_worker.errors import Unloadable
from pymw_worker.formats import arguments, bundle, outcome
from pymw_worker.layers import folders, unpacking
from pymw_worker.stay import messages
from pymw_worker.supervisor import disk_watch

from tests.stay.bench import Carrier, value_in
from tests.support.soak import more
from tests.support.waiting import wait_for
from tests.worker.job import Job

pytestmark = pytest.mark.slow

MB = 1 << 20

# Layers.

FILES = {"lib/fitter/__init__.py": b"", "lib/fitter/table.txt": b"42"}
READING = b"""
import os, time, fitter
from pymw_worker.wrappers.calls import Calls
def read(is_wrong=False):
    if is_wrong:
        raise ValueError("the program's own")
    return open(os.path.join(fitter.__path__[0], "table.txt")).read()
def task(how="once"):
    if how == "once":
        return read()
    values, failures = Calls(read)([(how == "all raise",)] * 50)
    return set(values), len(failures)
"""


def with_layer(source, layer):
    plan = Plan({pymw_platforms.this_host().name: Environment(HERE, None, [layer], {})})
    return plan.added_to(bundle.pack("source", "task", "3.8-", source), {})


class WithLayer:
    """A worker that stays and keeps its process, and whose supervisor notes each listing of a layer."""

    def __init__(self, carrier, on_listing="None"):
        self.carrier = carrier
        self.layer = archives.of_files(FILES)
        self._code = with_layer(READING, self.layer)
        archive = shutil.copy(self.layer.path, carrier.project / "archive")
        self.unpacked = Path(folders.path_of(str(archive), HERE))
        self.table = self.unpacked / "lib/fitter/table.txt"
        self._listings = carrier.home / "listings"
        self._listings.touch()
        is_listing = f"event == 'os.scandir' and args[0] == {str(self.unpacked)!r}"
        note = (
            f"open({str(self._listings)!r}, 'ab', 0).write(b'.'), {on_listing % {'table': str(self.table)}}"
        )
        carrier.begin(first=f"import os;sys.addaudithook(lambda event, args: {is_listing} and ({note}))")

    def job(self, how):
        job = self.carrier.remote.job("", how, code=self._code, keep="first")
        job.inputs[self.layer.name] = "archive"
        return job

    def call(self, how):
        return value_in(self.carrier.ending_of(self.job(how)))

    def listings(self):
        return len(self._listings.read_bytes())


@pytest.fixture(autouse=True)
def private_cache(tmp_path, monkeypatch):
    monkeypatch.setattr(store, "folder", lambda: tmp_path / "cache")


def test_a_file_that_vanishes_beside_a_kept_process_fails_no_call(carrier):
    worker = WithLayer(carrier)
    assert worker.call("once") == "42"
    for how, value in (("several", ({"42"}, 0)), ("once", "42")):
        worker.table.unlink()
        assert worker.call(how) == value
    before = worker.listings()
    assert worker.call("all raise") == ({None}, 50)
    assert worker.listings() == before + 1, "one check for the job, not one for each call"


SAVING = b"""
from pymw_worker import checkpoint
def task():
    if not os.path.exists("../has_saved"):
        open("../has_begun", "w").write("yes\\n")
        while os.path.exists(os.path.join(fitter.__path__[0], "table.txt")):
            time.sleep(0.01)
        checkpoint.save("missed")
        open("../has_saved", "w").write("yes\\n")
        time.sleep(600)
    assert checkpoint.load("whole") == "whole"
    return read()
"""


def test_a_checkpoint_keeps_no_failure_from_before_a_repair(tmp_path):
    layer = archives.of_files(FILES)
    job = Job(tmp_path, "", code=with_layer(READING + SAVING, layer))
    try:
        archive = shutil.copy(layer.path, job.project / "archive")
        job.client.link(layer.name, str(archive))
        job.start()
        job.until("has_begun")
        Path(folders.path_of(str(archive), HERE), "lib/fitter/table.txt").unlink()
        job.until("has_saved")
        job.process.terminate()
        job.wait()
        assert job.run() == 0
        assert job.value() == "42"
    finally:
        job.close()


def test_a_repair_by_another_worker_does_not_hide_the_damage(tmp_path):
    layer = archives.of_files(FILES)
    digest = folders.digests.sha256_of(layer.path.read_bytes())
    folder = folders.Folder(digest, str(layer.path), str(tmp_path / "unpacked"), False)
    unpacking._prepare_or_refuse([folder], shutil.which("true"))
    version = folder.version()
    assert folder.is_unchanged(version)
    (tmp_path / "unpacked/lib/fitter/table.txt").unlink()
    unpacking._prepare_or_refuse([folder], shutil.which("true"))
    assert folder.is_ready() and not folder.is_unchanged(version)


KILLED_AT_A_STEP = """
import itertools, os, sys
from pymw_worker.layers import unpacking
last_step, steps = int(sys.argv.pop()), itertools.count()
def count_step(frame, event, _):
    if frame.f_code is unpacking._make.__code__:
        if next(steps) == last_step:
            os._exit(9)
        return count_step
sys.settrace(count_step)
unpacking.main()
"""


@pytest.mark.parametrize("is_repair", [False, True])
def test_the_start_after_a_kill_at_any_step_of_unpacking_leaves_only_the_layer(tmp_path, is_repair):
    layer = archives.of_files(FILES)
    digest = folders.digests.sha256_of(layer.path.read_bytes())
    python = shutil.which("true")
    for step in range(100):
        folder = folders.Folder(digest, str(layer.path), str(tmp_path / f"unpacked{step}"), False)
        if is_repair:
            unpacking._prepare_or_refuse([folder], python)
            Path(folder.path, "lib/fitter/table.txt").unlink()
        words = [tmp_path, python, "plain", digest, folder.archive, folder.path, str(step)]
        status = subprocess.call([sys.executable, "-c", KILLED_AT_A_STEP, *words], timeout=120)
        if status != 9:
            break
        unpacking._prepare_or_refuse([folder], python)
        assert Path(folder.path, "lib/fitter/table.txt").read_text() == "42"
        assert list(tmp_path.glob(f"*{folders.TEMPORARY}")) == []
    assert status == 0 and step > 10


def test_a_file_that_vanishes_while_its_layer_is_unpacked_is_missed(tmp_path, monkeypatch):
    layer = archives.of_files(FILES)
    digest = folders.digests.sha256_of(layer.path.read_bytes())
    folder = folders.Folder(digest, str(layer.path), str(tmp_path / "unpacked"), False)
    monkeypatch.setattr(unpacking, "_compile", lambda work, _: Path(work, "lib/fitter/table.txt").unlink())
    with pytest.raises(Unloadable, match=r"table\.txt vanished .* virus scanner"):
        unpacking._prepare_or_refuse([folder], "python")
    assert not folder.is_ready()


def test_a_scanner_that_removes_the_file_every_time_sends_the_job_elsewhere(carrier):
    worker = WithLayer(carrier, "os.path.exists(%(table)r) and os.remove(%(table)r)")
    ending = carrier.ending_of(worker.job("several"))
    assert (ending.state, ending.status) == (messages.DONE, 206)
    assert "a virus scanner may remove some" in ending.stderr


# Disks.

WRITING = """
import gc, os, sqlite3, subprocess, tempfile, time
from pymw_worker.wrappers.calls import Calls
def save(how, megabytes):
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "data")
        if how == "numpy":
            import numpy
            numpy.save(path, numpy.ones(megabytes << 17))
        elif how == "sqlite":
            gc.disable()  # only the collector closes this connection, and it may come too late
            sqlite3.connect(path).execute("CREATE TABLE t AS SELECT zeroblob(?)", (megabytes << 20,))
        elif how == "program":
            subprocess.check_call(["dd", "if=/dev/zero", "of=" + path, "bs=1M", "count=%d" % megabytes])
        elif how == "own error":
            open(path, "wb").write(bytes(megabytes << 20))
            raise ValueError("the program's own")
    return "saved"
def hoard(megabytes):
    for number in range(megabytes):
        try:
            with open("part%d" % number, "wb") as part:
                part.write(bytes(1 << 20))
        except OSError:
            time.sleep(600)
    return "hoarded"
def task(how, megabytes):
    if how == "map":
        return Calls(save)([("numpy", megabytes)] * 3)
    if how in ("writes", "returns"):  # it meets a full disk, which another task has filled
        if not os.path.exists("../has_begun"):
            with open("../has_begun", "w") as sign:
                sign.write("yes\\n")
            while os.statvfs(".").f_bavail:
                time.sleep(0.01)
        return save("numpy" if how == "writes" else "nothing", megabytes)
    return hoard(megabytes) if how == "hoard" else save(how, megabytes)
"""


@pytest.fixture
def on_disk(small_disk):
    """Makes jobs whose client has a disk of this many megabytes, with a `disk=` in megabytes."""
    made = []

    def make(size, disk, *args):
        subprocess.run(["mount", "-o", f"remount,size={size}m", str(small_disk)], check=True)
        job = Job(small_disk / str(len(made)), WRITING, fields={"rsc_disk_bound": 10**9})
        digest = bundle.read(str(job.path(names.BUNDLE))).digest
        call = arguments.write(
            digest, "test", pickle.dumps((args, {}), 2), arguments.WorkerOptions(most=disk * 10**6)
        )
        job.path(names.ARGUMENTS).write_bytes(call)
        made.append(job)
        return job

    yield make
    for job in made:
        job.close()


def run_without_patience(job):
    """Run a job that has no neighbour to wait for."""
    job.start(first="from pymw_worker.supervisor import disk_watch;disk_watch.PATIENCE=0.1")
    return job.wait()


@pytest.mark.fault("a disk that refuses what the task writes")
@pytest.mark.parametrize(
    ("how", "megabytes"), [("numpy", 20), ("map", 10), ("sqlite", 10), *more(("numpy", 10), ("program", 10))]
)
def test_a_library_s_error_for_a_full_disk_is_no_result_although_its_files_are_gone(on_disk, how, megabytes):
    job = on_disk(8, 50, how, megabytes)
    assert run_without_patience(job) == 206, job.stderr()
    assert job.outcome().status == outcome.UNLOADABLE
    assert "this computer's disk was full when the task raised" in job.outcome().message


def test_the_exception_of_a_task_that_had_room_is_its_result(on_disk):
    job = on_disk(8, 50, "own error", 2)
    assert job.run() == 0
    assert (job.outcome().status, job.outcome().type) == (outcome.EXCEPTION, "ValueError")


def test_a_task_may_exceed_its_limit_while_there_is_room(on_disk):
    job = on_disk(disk_watch.RESERVE // MB + 20, 1, "hoard", 10)
    assert job.run() == 0
    assert job.value() == "hoarded"


@pytest.mark.parametrize("how", ["hoard", "numpy", *more("map")])
def test_a_task_above_its_limit_fails_when_the_disk_runs_out(on_disk, small_disk, how):
    job = on_disk(10, 5, how, 12)
    assert job.run() == 0, job.stderr()
    _, error = results.value_of(read_ending(job.path(names.RESULT), job.path(names.LOG)))
    assert type(error) is errors.TaskError
    assert str(error) == (
        "the task wrote more than its limit of 5 MB to files, and the computer's disk ran out; "
        "state its need with disk=, or write less"
    )
    assert shutil.disk_usage(small_disk).used < 2 * MB


def test_a_guest_is_blamed_only_for_its_own_files_and_by_its_own_limit(small_disk, project):
    subprocess.run(["mount", "-o", "remount,size=20m", str(small_disk)], check=True)
    source = """
import os
def task(name, megabytes):
    open(name, "wb").write(bytes(megabytes << 20))
    return sorted(set(os.listdir()) & set("abcde"))
"""
    carrier = Carrier(small_disk, project).begin()
    try:
        limits = {"keep": "first", "most": 5 * 10**6, "map_name": "1"}
        assert [carrier.call(source, name, 3, **limits) for name in "abc"][-1] == ["a", "b", "c"]
        ending = carrier.ending_of(project.job(source, "d", 7, **limits))
        assert outcome.read(ending.outputs[names.RESULT]).type == outcome.TOO_MUCH_DISK
        assert carrier.call(source, "e", 3, **limits) == ["e"]
    finally:
        carrier.close()


@pytest.mark.parametrize("moment", ["writes", "returns"])
def test_its_neighbour_neither_fails_nor_is_postponed(on_disk, small_disk, moment):
    job = on_disk(20, 10, moment, 4)
    job.start(first="from pymw_worker.supervisor import disk_watch;disk_watch.PATIENCE=60")
    job.until("has_begun")
    hoard = small_disk / "hoard"  # in the place of the other task, so that the test decides when it goes
    subprocess.run(["dd", "if=/dev/zero", f"of={hoard}", "bs=4k"], check=False, capture_output=True)
    wait_for((job.slot / names.DISK_FULL).exists, "the task to meet the full disk")
    hoard.unlink()
    assert job.wait() == 0
    assert job.succeeded() and job.value() == "saved", job.stderr()
