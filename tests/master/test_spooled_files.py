"""Files that are too many for memory reach their tasks as others do, without being in memory together."""

import os
import random
import shutil
import sys
import tempfile
import tracemalloc
from contextlib import contextmanager
from pathlib import Path

import pymw
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from pymw.files import data_files, parcels, publishing, spool
from pymw.programs import code_bundle
from pymw.tasks import task_keys
from pymw.tasks.options import Options
from pymw_packager.warn_once import WarnOnce
from pymw_worker.formats import bundle

from tests.support.soak import more
from tests.support.waiting import wait_for

PHOTO, PHOTOS = 200_000, 200


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    (tmp_path / "study" / "photos").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "study")
    monkeypatch.setattr(data_files, "_MAX_IN_MEMORY", 0)
    monkeypatch.setattr(parcels, "_MAX_IN_MEMORY", 0)
    monkeypatch.setattr(parcels, "MAX_IN_ARGUMENTS", 0)


def write_photos():
    chance = random.Random(1)
    for number in range(PHOTOS):
        Path(f"photos/{number}.jpg").write_bytes(chance.randbytes(PHOTO))


@contextmanager
def little_memory():
    """Fail if the block has ever held a third of the photos."""
    tracemalloc.start()
    try:
        yield
        assert tracemalloc.get_traced_memory()[1] < PHOTO * PHOTOS / 3
    finally:
        tracemalloc.stop()


def function_of(text):
    """Return a function that is sent by value, without this module and its imports."""
    namespace = {"__name__": "__main__"}
    exec(f"from pathlib import Path\n{text}", namespace)
    return namespace["task"]


bytes_in = function_of("""
def task(paths):
    paths = Path(paths).iterdir() if isinstance(paths, str) else map(Path, paths)
    return sum(len(path.read_bytes()) for path in paths)
""")
change = function_of("""
def task(name):
    path = Path(name)
    before = path.read_text(), path.stat().st_mtime, path.is_symlink()
    path.write_text("changed")
    return before
""")


@pytest.mark.parametrize("seed", range(10))
def test_workers_and_runs_get_the_same_bytes_and_keys_as_from_memory(seed, monkeypatch):
    chance = random.Random(seed)
    monkeypatch.setattr(data_files, "LARGE", 3000)
    for name in [".env", "é.txt", "Z.txt", *(f"{number}.dat" for number in range(chance.randrange(9)))]:
        path = Path("photos", name)
        path.write_bytes(chance.randbytes(chance.choice([1, 40])) * chance.choice([0, 1, 50, 100]))
        path.chmod(chance.choice([0o600, 0o700]))
    Path("photos/a.txt").write_text("never empty")
    Path("photos/notes.txt").write_text("-----BEGIN RSA PRIVATE KEY-----\n" + "Zx81kQp0" * 8)
    files = {"photos": "photos"}
    spooled, spooled_command = code_bundle.pickled(abs, files=files), pymw.command("ls").bundle(files)
    monkeypatch.setattr(data_files, "_MAX_IN_MEMORY", 1 << 30)
    plain, plain_command = code_bundle.pickled(abs, files=files), pymw.command("ls").bundle(files)
    assert spooled.spooled_size and spooled_command.spooled_size and not plain.spooled_size
    assert (spooled.key, spooled.local) == (plain.key, plain.local)
    assert (spooled_command.key, spooled_command.local) == (plain_command.key, plain_command.local)

    spooled, plain = (
        publishing.filtered(code, Options(files=files), WarnOnce()) for code in (spooled, plain)
    )
    assert {"photos/.env", "photos/notes.txt"}.isdisjoint(bundle.read(spooled.data).inputs())
    key = task_keys.TaskKey(Ed25519PrivateKey.generate())
    streamed = spooled.streamed(compress=True)
    streamed.head = task_keys.sign_head(streamed.head, bundle.KIND, key)
    expected = plain.compressed().signed(key)
    assert (b"".join(streamed.pieces()), streamed.digest) == (expected.data, expected.digest)


def test_the_gate_reads_the_copy_that_is_sent():
    Path("photos/a.txt").write_text("harmless")
    Path("photos/notes.txt").write_text("-----BEGIN RSA PRIVATE KEY-----\n" + "Zx81kQp0" * 8)
    code = code_bundle.pickled(abs, files=["photos"])
    Path("photos/notes.txt").write_text("harmless now")
    public = publishing.filtered(code, Options(files=["photos"]), WarnOnce())
    assert list(bundle.read(public.whole.data).inputs()) == ["photos/a.txt"]


def test_a_full_disk_is_named(monkeypatch):
    def full(self, data):
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(spool.Spool, "add", full)
    Path("photos/a.txt").write_text("a")
    with pytest.raises(pymw.FunctionError, match=r"cannot be copied to .*No space left.*TMPDIR"):
        code_bundle.pickled(abs, files=["photos"])


@pytest.mark.slow
@pytest.mark.parametrize("interface", ["generic", "multicore"])
def test_each_task_gets_its_own_copy_of_the_files_as_they_were_at_submit(interface):
    futures = []
    with pymw.Master(interface, max_workers=1, files=["photos/"], outputs=False) as master:
        for text, seconds in [("one", 1000), ("two", 2000)]:
            Path("photos/a.txt").write_text(text)
            os.utime("photos/a.txt", (seconds, seconds))
            futures += [master.submit(change, "photos/a.txt") for _ in range(2)]
        Path("photos/a.txt").unlink()
        values = [future.result(120) for future in futures]
    assert values == 2 * [("one", 1000, False)] + 2 * [("two", 2000, False)]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("interface", "naming"),
    [
        ("generic", "listed"),
        ("multicore", "listed"),
        *more(("generic", "files in the call"), ("generic", "directory in the call")),
    ],
)
def test_many_files_are_never_in_the_programs_memory_together(interface, naming, caplog):
    def argument():
        return sorted(map(str, Path("photos").iterdir())) if naming == "files in the call" else "photos/"

    files = ["photos/"] if naming == "listed" else True
    with pymw.Master(interface, max_workers=1, files=files, outputs=False) as master:
        Path("photos/0.jpg").write_bytes(b"1")
        assert master.submit(bytes_in, argument()).result(120) == 1  # the imports take memory, too
        write_photos()
        with little_memory():
            assert master.submit(bytes_in, argument()).result(120) == PHOTO * PHOTOS
    assert not [record for record in caplog.records if record.levelname == "WARNING"]


peak_memory = function_of("""
def task():
    (line,) = [line for line in open("/proc/self/status") if line.startswith("VmHWM")]
    return int(line.split()[1]) * 1024
""")


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")
def test_a_model_is_in_the_memory_of_neither_the_program_nor_its_processes():
    size = PHOTO * PHOTOS
    with pymw.Master("multicore", max_workers=1, files=["photos/"], outputs=False) as master:
        Path("photos/model").write_bytes(b"1")
        before = master.submit(peak_memory).result(120)
        Path("photos/model").write_bytes(random.Random(1).randbytes(size))
        with little_memory():
            assert master.submit(bytes_in, []).result(120) == 0
        assert master.submit(peak_memory).result(120) < before + size / 3
        assert master.submit(bytes_in, "photos").result(120) == size


KEEPS_CHANGING = """
def task(name):
    before = Path(name).read_text()
    Path(name).write_text("changed")
    return before, {number}
"""


@pytest.mark.slow
@pytest.mark.parametrize("seed", [0, *more(*range(1, 10))])
def test_functions_in_any_order_find_their_files_and_leave_few_bundles(seed, tmp_path, monkeypatch):
    """Each task has its files unpacked again, also by a process that has known the function for long."""
    chance = random.Random(seed)
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    Path("photos/a.txt").write_text("a")
    functions = [function_of(KEEPS_CHANGING.format(number=number)) for number in range(6)]
    with pymw.Master("multicore", max_workers=2, files=["photos/"], outputs=False) as master:
        for _ in range(10):
            numbers = chance.choices(range(len(functions)), k=chance.choice([1, 2, 30]))
            futures = {master.submit(functions[number], "photos/a.txt"): number for number in numbers}
            if chance.random() < 0.3:
                futures.popitem()[0].cancel()
            assert [future.result(120) for future in futures] == [("a", each) for each in futures.values()]
        # A batch ends after its last value has arrived.
        wait_for(lambda: len(list(tmp_path.glob("pymw-*/bundle-*"))) == 2)


starts_a_pool = function_of("""
import multiprocessing
def task(name):
    with multiprocessing.get_context("spawn").Pool(1) as pool:
        return pool.apply(Path.read_text, [Path(name)])
""")


@pytest.mark.slow
def test_a_task_with_small_and_large_files_can_start_a_pool(monkeypatch, caplog):
    monkeypatch.setattr(data_files, "LARGE", 5)
    texts = {"photos/small.txt": "a", "photos/large.txt": "many letters"}
    for name, text in texts.items():
        Path(name).write_text(text)
    with pymw.Master("multicore", max_workers=1, files=["photos/"]) as master:
        assert list(master.map(starts_a_pool, texts)) == list(texts.values())
    assert not [record for record in caplog.records if record.levelname == "WARNING"]


@pytest.mark.slow
def test_the_temporary_folder_may_have_a_relative_path(monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", os.curdir)  # as with TMPDIR=.
    Path("photos/a.txt").write_text("a")
    with pymw.Master("multicore", max_workers=1, files=["photos/"]) as master:
        assert master.submit(bytes_in, "photos").result(120) == 1


@pytest.mark.slow
def test_tasks_get_their_files_after_old_temporary_files_were_removed(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    Path("photos/a.txt").write_text("a")
    with pymw.Master("multicore", max_workers=1, files=["photos/"]) as master:
        assert master.submit(bytes_in, "photos").result(120) == 1
        for path in [*tmp_path.glob("pymw-*/bundle-*"), *tmp_path.glob("pymw-*/*/photos/a.txt")]:
            path.unlink()
        assert master.submit(bytes_in, "photos").result(120) == 1


keeps_its_main = function_of("""
import sys
def task():
    sys.earlier_main = sys.modules["__main__"]
""")
inspects_that_main = function_of("""
import sys
def task():
    return Path(sys.earlier_main.__file__).is_file()
""")


@pytest.mark.slow
def test_the_main_module_of_a_function_outlasts_the_file_of_its_bundle():
    """`inspect.stack` reads its __file__, also in a thread that a task has left running."""
    Path("photos/a.txt").write_text("a")
    with pymw.Master("multicore", max_workers=1, files=["photos/"]) as master:
        master.submit(keeps_its_main).result(120)
        master.submit(bytes_in, "photos").result(120)
        master.submit(bytes_in, "photos").result(120)  # so the first batch has surely ended
        assert master.submit(inspects_that_main).result(120)


@pytest.mark.slow
def test_no_file_of_a_bundle_takes_the_space_that_tasks_need(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    nearly_full = shutil.disk_usage(tmp_path)._replace(free=PHOTO * 3 // 2)
    monkeypatch.setattr(shutil, "disk_usage", lambda path: nearly_full)
    Path("photos/0.jpg").write_bytes(bytes(PHOTO))
    with pymw.Master("multicore", max_workers=1, files=["photos/"]) as master:
        assert master.submit(bytes_in, "photos").result(120) == PHOTO
        assert not list(tmp_path.glob("pymw-*/bundle-*"))


def test_a_separate_parcel_whose_file_has_changed_is_not_sent():
    Path("a.txt").write_bytes(bytes(100_000))
    call = parcels.added(b"\x80\x05N.", [parcels.Parcel({"a.txt": Path("a.txt")}, parcels.Memory())])
    Path("a.txt").write_bytes(b"x" * 100_000)
    (separate,) = parcels.completed(call, may_stream=True).separate.values()
    with pytest.raises(pymw.ArgumentError, match=r"a\.txt has changed"):
        list(separate.file.pieces())
