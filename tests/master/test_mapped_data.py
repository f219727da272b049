"""Large arrays and tables are on this computer once, and tasks compute with them as with copies."""

import mmap
import os
import pickle
import random
import signal
import subprocess
import sys
import textwrap
from dataclasses import dataclass
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pandas as pd
import pymw
import pytest
from pymw.programs.large_data import array_memory, data_file, mapped_data, stored_data, written_pages
from pymw.programs.large_data.data_file import DataFile
from pymw.programs.large_data.mapped_data import storing
from pymw.programs.large_data.stored_data import LEAST, Store, Stored, Submission
from pymw.programs.pickles import pickling

from tests.master.interfaces.tasks import SOON
from tests.support.soak import rounds
from tests.support.waiting import wait_for

pytestmark = pytest.mark.slow

SIZE = LEAST // 8 + 5  # numbers in a large array
KINDS = ["array", "view", "fixed", "table", "text", "small", "list", "dict", "object"]


@dataclass
class Holder:
    name: str
    data: object


def _value(chance, depth=0):
    """Make a value that may hold arrays and tables of all kinds anywhere."""
    kind = chance.choice(KINDS[: 9 if depth < 3 else 6])
    size = chance.choice([SIZE, SIZE + chance.randrange(99), SIZE // 3, 10])
    array = np.random.default_rng(chance.randrange(99)).integers(0, 9, size).astype(chance.choice("df?iq"))
    if kind == "view":
        return np.asfortranarray(np.stack([array, array]))[:, :: chance.choice([1, 2])]
    if kind == "fixed":
        array.setflags(write=False)
    if kind == "table":
        return pd.DataFrame({"a": array, "b": array[::-1], "c": ["x"] * size})
    if kind == "text":
        return "word" * chance.randrange(5)
    parts = [_value(chance, depth + 1) for _ in range(chance.randrange(3))] if depth < 3 else []
    if kind == "list":
        return [*parts, *parts[:1]]
    if kind == "dict":
        return dict(enumerate(parts))
    return Holder("one", parts) if kind == "object" else array


def _plain(value):
    return pickle.dumps(value, 4)  # knows of no buffers


def test_stored_data_are_the_same_as_pickled_ones():
    chance = random.Random(33)
    store = Store(str)
    for _ in range(rounds(30, 1000)):
        value = _value(chance)
        with storing(store):
            data, _ = pickling.dumps(value)
        expected = pickle.loads(pickling.dumps(value)[0])
        assert _plain(pickle.loads(data)) == _plain(expected)
        for array, wanted in zip(_arrays(pickle.loads(data)), _arrays(expected), strict=True):
            assert (array.flags.writeable, type(array)) == (wanted.flags.writeable, type(wanted))


def _arrays(value):
    if isinstance(value, np.ndarray):
        yield value
    for part in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
        yield from _arrays(part)
    if isinstance(value, Holder):
        yield from _arrays(value.data)


def total(value):
    return float(value.sum())


def test_tasks_see_the_values_of_their_submission():
    chance = random.Random(7)
    array = np.zeros(SIZE)
    with pymw.Executor(2) as pool:
        wanted, futures = [], []
        for _ in range(rounds(30, 1000)):
            if chance.random() < 0.5:
                array[chance.randrange(SIZE)] += 1
            if chance.random() < 0.1:
                array = np.zeros(SIZE)  # perhaps where the last one was
            view = array[chance.randrange(3) :]
            wanted += [total(view), total(array)]
            futures += [pool.submit(total, view), pool.submit(lambda: float(array.sum()))]  # noqa: B023
        assert [future.result(SOON) for future in futures] == wanted


@pytest.mark.parametrize(
    "place", [lambda a: a, lambda a: {"x": [a]}, lambda a: Holder("b", a), SimpleNamespace]
)
def test_a_task_may_change_what_it_was_given_and_no_other_sees_it(place):
    def change(value):
        found = value if isinstance(value, np.ndarray) else None
        found = value["x"][0] if isinstance(value, dict) else found
        found = getattr(value, "data", None) if isinstance(value, Holder) else found
        found = value.array if isinstance(value, SimpleNamespace) else found
        found[0] += 1
        return found[0]

    array = np.zeros(SIZE)
    value = SimpleNamespace(array=array) if place is SimpleNamespace else place(array)
    with pymw.Executor(1) as pool:
        assert [pool.submit(change, value).result(SOON) for _ in range(3)] == [1, 1, 1]
    assert array[0] == 0


def own_memory():
    """Return the bytes of memory of this process that belong to no file."""
    lines = Path("/proc/self/status").read_text().splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("RssAnon:")) * 1024


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux tells what processes share")
def test_workers_share_one_copy_which_goes_with_the_array():
    def use(value, number):
        return own_memory() if value.sum() else number

    def stored():
        links = [link for link in Path("/proc/self/fd").iterdir() if link.is_symlink()]
        return len({link.stat().st_ino for link in links if "pymw data" in str(link.readlink())})

    array = np.ones(25_000_000)  # more than the modules of the tests take
    with pymw.Executor(2) as pool:
        assert max(pool.map(use, [array] * 6, range(6))) < array.nbytes
        assert stored() == 1
        holder = [array]
        assert max(pool.submit(lambda: use(holder[0], 1)).result(SOON) for _ in range(3)) < array.nbytes
        assert stored() == 1
        holder.clear()
        del array
        wait_for(lambda: stored() == 0)


@pytest.mark.skipif(sys.platform != "linux", reason="other systems have a folder, which test_multicore tests")
def test_nothing_is_left_of_a_master_that_was_killed(tmp_path):
    (tmp_path / "program.py").write_text(
        textwrap.dedent("""
            import os, time, numpy as np, pymw
            os.environ["PYMW_TEST"] = str(os.getpid())
            array = np.ones(3_000_000)
            def work(array):
                open("began", "w").close()
                time.sleep(600)
            pool = pymw.Executor(1)
            pool.submit(work, array)
            time.sleep(600)
        """)
    )

    def users():
        """Return the processes that have the array mapped, apart from others' of the same time."""
        return [folder.name for folder in Path("/proc").glob("[0-9]*") if _maps_data_of(folder, process.pid)]

    with subprocess.Popen([sys.executable, "program.py"], cwd=tmp_path) as process:
        wait_for((tmp_path / "began").exists)
        assert len(users()) == 1
        process.send_signal(signal.SIGKILL)
    wait_for(lambda: not users())  # the memory has no name, so it is gone with them


def _maps_data_of(folder, master):
    """Return whether a process is a worker of this master's, and maps stored data."""
    try:
        command = (folder / "environ").read_bytes().split(b"\0")
        return b"PYMW_TEST=%d" % master in command and "pymw data" in (folder / "maps").read_text()
    except OSError:  # it has ended
        return False


@pytest.mark.parametrize(("count", "size"), [(stored_data._MAX_OPEN_FILES + 20, SIZE), (1500, 4000)])
def test_many_arrays_share_a_file_and_are_stored_once(count, size):
    store = Store(str)
    arrays = [np.full(size, number) for number in range(count)]
    files = []
    for _ in range(2):
        with storing(store):
            data, _ = pickling.dumps(arrays)
        files.append({one.file.number for one in data.stored})
        assert len(data) < 2 * LEAST
        assert [int(one[-1]) for one in pickle.loads(data)] == list(range(count))
    assert files[0] == files[1] and len(files[0]) <= stored_data._MAX_OPEN_FILES // 2 + 1


def test_arrays_that_were_used_once_make_room_for_others():
    store = Store(str)
    arrays = [np.full(SIZE, number) for number in range(stored_data._MAX_OPEN_FILES + 20)]
    for array in arrays:
        with storing(store):
            assert len(pickling.dumps(array)[0]) < LEAST


def test_tasks_may_keep_more_arrays_than_a_process_can_map():
    with storing(Store(str)):
        data, _ = pickling.dumps(np.ones(SIZE))
    kept = [pickle.loads(data) for _ in range(mapped_data._MAX_MAPPINGS + 1)]
    kept[-1][0] = 2
    assert kept[-1].sum() == SIZE + 1 and len(mapped_data._mappings) == mapped_data._MAX_MAPPINGS


def test_two_views_of_the_same_data_become_two_arrays():
    array = np.zeros(SIZE)
    with storing(Store(str)):
        one, other = pickle.loads(pickling.dumps([array, array.view()])[0])
    one[0] = 1
    assert other[0] == 0


def _write(array, chance):
    """Change some bytes in one of the ways in which programs do."""
    at = chance.choice([0, len(array) - 1, chance.randrange(len(array))])
    if sys.platform == "win32" or chance.random() < 0.5:
        array[at] ^= 1
    else:  # by the kernel
        with Path("/dev/urandom").open("rb", buffering=0) as source:
            source.readinto(array[at : at + 9])


def test_a_pickle_has_the_present_data_however_they_were_changed():
    """Views overlap, two stores watch the same pages, and new arrays come to the addresses of old ones."""
    chance = random.Random(12)
    stores = Store(str), Store(str)
    array = np.zeros(3 * LEAST + 77, "u1")
    cuts = [np.s_[:], np.s_[5 : 2 * LEAST], np.s_[LEAST:], np.s_[::2], np.s_[::-1], np.s_[: LEAST // 2]]
    pending = []
    for _ in range(rounds(200, 10_000)):
        if chance.random() < 0.15:
            _write(array, chance)
        if chance.random() < 0.02:
            array = views = None
            array = np.zeros(3 * LEAST + 77, "u1")
        views = [array[cut] for cut in chance.sample(cuts[: chance.choice([2, 6])], 2)]
        with storing(chance.choice(stores)):
            pending = [*pending[-5:], pickling.dumps(views)[0]]
        assert all(map(np.array_equal, pickle.loads(pending[-1]), views))


@pytest.mark.skipif(not hasattr(os, "fork"), reason="needs fork")
@pytest.mark.filterwarnings("ignore:This process.*multi-threaded")
def test_what_another_process_writes_to_shared_memory_is_seen():
    array = np.frombuffer(mmap.mmap(-1, 2 * LEAST), "u1")
    store = Store(str)
    for number in (0, 0, 0, 1):
        if (child := os.fork()) == 0:
            array[LEAST] = number
            os._exit(0)
        os.waitpid(child, 0)
        with storing(store):
            assert pickle.loads(pickling.dumps(array)[0])[LEAST] == number


def test_unchanged_data_are_not_read_again_where_the_system_notes_writes(monkeypatch):
    try:
        written_pages.WriteTracking().close()
    except OSError as error:
        pytest.skip(f"needs Linux 6.7 and userfaultfd: {error}")
    monkeypatch.setattr(written_pages, "_uses_device", lambda: False)  # other tests leave files open
    store, array = Store(str), np.ones(SIZE)
    for number in range(3):
        if number == 2:
            monkeypatch.setattr(DataFile, "holds", lambda *_: pytest.fail("compared again"))
        with storing(store):
            pickling.dumps(array)


@pytest.mark.parametrize("has_numpy", [True, False])
def test_any_change_of_stored_data_is_seen(has_numpy, monkeypatch, tmp_path):
    if not has_numpy:
        monkeypatch.delitem(sys.modules, "numpy")
    chance = random.Random(1)
    for _ in range(20):
        data = bytearray(chance.randbytes(chance.randrange(1, 3 * data_file.COMPARED_BLOCK)))
        stored = Stored(DataFile(lambda: str(tmp_path)), memoryview(data))
        for _ in range(5):
            changed = bytearray(data)
            for _ in range(chance.randrange(3)):
                changed[chance.randrange(len(data))] = chance.randrange(256)
            assert stored.holds(memoryview(changed)) == (changed == data)


@pytest.mark.parametrize("has_numpy", [True, False])
def test_a_copy_is_made_again_when_the_data_have_changed(has_numpy, monkeypatch):
    if not has_numpy:
        monkeypatch.delitem(sys.modules, "numpy")
    store = Store(str)
    data = bytearray(LEAST)
    first = store.stored(memoryview(data), Submission())
    assert store.stored(memoryview(data), Submission()) is first
    data[-1] = 1
    second = store.stored(memoryview(data), Submission())
    assert second is not first and second.number != first.number
    assert mapped_data.opened(first.file.path, 0)[-1] == 0


class Marked(np.ndarray):
    """A subclass that is pickled like its base."""


def test_arrays_whose_memory_numpy_keeps_to_itself_are_stored_too():
    chance = random.Random(5)
    store = Store(str)
    numbers = np.arange(6 * SIZE).reshape(6, SIZE)
    for _ in range(rounds(15, 300)):
        numbers[chance.randrange(6), chance.randrange(SIZE)] += 1
        arrays = []
        for _ in range(2):  # these may begin at the same address
            array = numbers.view(chance.choice(["i8", "f8", "M8[s]", [("a", "i4"), ("b", "f4")]]))
            array = array[:: chance.choice([1, 2, -1]), : chance.choice([SIZE, SIZE // 2])]
            array = array.T if chance.random() < 0.3 else array
            arrays.append(array.view(chance.choice([np.ndarray, np.recarray, Marked])))
        with storing(store):
            data, _ = pickling.dumps(arrays)
        assert len(data) < 10_000
        for found, wanted in zip(pickle.loads(data), pickle.loads(pickle.dumps(arrays, 5)), strict=True):
            assert (type(found), found.dtype, found.strides) == (type(wanted), wanted.dtype, wanted.strides)
            assert found.flags.writeable and found.tobytes() == wanted.tobytes()


@pytest.mark.parametrize("mask", [np.ma.nomask, np.arange(SIZE) < 3])
@pytest.mark.parametrize("kind", ["f8", [("a", "i4"), ("b", "f4")]])
def test_masked_arrays_are_stored(mask, kind):
    array = np.ma.masked_array(np.arange(SIZE).astype(kind), mask)
    array.fill_value = array.data[5]
    with storing(Store(str)):
        data, _ = pickling.dumps(array)
    assert len(data) < LEAST and _plain(pickle.loads(data)) == _plain(pickle.loads(_plain(array)))
    assert pickle.loads(data).mask.shape == array.shape


class Packed:
    """Has its own way of pickling, like a table of polars."""

    def __init__(self, data):
        self.data = data

    def __reduce__(self):
        return Packed, (bytes(self.data),)


def test_large_bytes_that_an_object_makes_for_its_pickle_are_stored_once():
    store, value = Store(str), Packed(bytearray(LEAST))
    pickles = []
    for number in (0, 0, 1):
        value.data[-1] = number
        with storing(store):
            pickles.append(pickling.dumps(value)[0])
    assert pickles[0] == pickles[1] and len(pickles[0]) < 10_000
    assert [pickle.loads(one).data[-1:] for one in pickles] == [b"\0", b"\0", b"\1"]


def test_large_arguments_of_an_initializer_are_stored():
    def keep(array):
        sys.kept = array

    def is_mapped():
        return isinstance(array_memory.owner_of(sys.kept).base, memoryview)

    with pymw.Executor(1, initializer=keep, initargs=(np.ones(SIZE),)) as pool:
        assert pool.submit(is_mapped).result(SOON)
