"""A program whose tasks get a doubt only if they have done something that makes them differ."""

import ctypes
import dataclasses
import functools
import multiprocessing
import random
import sys
import warnings
from multiprocessing import shared_memory
from pathlib import Path

import numpy as np
import pymw

rng = np.random.default_rng(1)
legacy = random.Random(1)
raw = np.frombuffer(multiprocessing.RawArray("d", 4))
counts = multiprocessing.RawArray("i", 4)
flag = multiprocessing.RawValue("i", 0)
row = multiprocessing.RawArray(ctypes.c_int * 2, 2)[1]
private = (ctypes.c_int * 2)()
memory = shared_memory.SharedMemory(create=True, size=32)
in_memory = np.ndarray(4, buffer=memory.buf)
mapped = np.memmap("mapped", "f8", "w+", shape=(2, 4))
SCALE = 1


@dataclasses.dataclass
class Model:
    generator: object

    def predict(self, x):
        return 2 * x

    def sample(self):
        return self.generator.random()


@functools.cache
def pure(n):
    return {"table": np.arange(n), "names": {"a", "b", "c"}, "model": Model(None)}


@functools.lru_cache(maxsize=8)
def scaled(n, offset=0):
    return n * SCALE + offset


def slow_read(name):
    return Path(name).read_text(encoding="utf-8")


read = functools.cache(slow_read)


def draw(_=None):
    return rng.random()


def reseed(seed):
    legacy.seed(seed)
    np.random.seed(seed)
    random.seed(seed)
    return legacy.random(), np.random.random(), random.random()


def write(array):
    array[0] = 1


def fill():
    raw[0] = in_memory[1] = mapped[1, 1] = 1


def fill_without_numpy():
    counts[0] = flag.value = row[1] = private[0] = 1


def seed_random():
    random.seed(1)


def expect(phrases, function, *args):
    """Run a task, and compare the warnings that it causes."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        future = master.submit(function, *args)
        error = future.exception(100)
    assert error is None or type(error) is pymw.DoubtError, error
    compare(phrases, caught, error)
    assert future.stderr == "", future.stderr


def expect_of_map(phrases, function, values):
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        outcomes = list(master.map(function, values, chunksize=2, errors="return"))
    compare(phrases, caught, outcomes[-1] if isinstance(outcomes[-1], Exception) else None)


def compare(phrases, caught, error):
    messages = [str(each.message) for each in caught]
    if error is not None:  # it has a reason for each variable, and each begins with the function's name
        messages += str(error).split(f". {str(error).split()[0]} ")
    assert len(messages) == len(phrases), (phrases, messages)
    assert all(any(phrase in message for message in messages) for phrase in phrases), (phrases, messages)


def generators():
    model = Model(np.random.RandomState(2))
    expect([], model.predict, 1)
    expect([], lambda: len([rng, legacy]))
    expect(["sample uses a random generator that the program created, through the function"], model.sample)
    expect_of_map(["draw uses a random generator that the program created, through rng"], draw, range(4))
    expect(["through rng"], draw)
    expect_of_map([], lambda own: own.random(), rng.spawn(4))
    expect_of_map(["through an argument"], lambda same: same.random(), [np.random.default_rng(3)] * 2)


def _call_unseen(text, number):
    """Call a function whose code PyMW does not read, as that of a library."""
    names = {}
    exec(text, names)
    return names["simulate"](number)


def seeds():
    def normal():
        return np.random.normal()

    expect([], normal)
    np.random.seed(1)
    seed_random()
    expect(["normal draws from numpy.random, which the program has seeded"], normal)
    expect(["draws from random, which"], lambda: random.choice("ab"))
    expect([], reseed, 3)
    for body in ("np.random.seed(n); return np.random.rand()", "start(n); return random.gauss(0, 1)"):
        text = f"import random, numpy as np\nfrom random import seed as start\ndef simulate(n): {body}"
        in_library = functools.partial(_call_unseen, text)
        expect([], in_library, 1)
        expect([], in_library, 2)

    def bell():
        return np.random.rand(), random.gauss(0, 1)

    expect(["bell draws from random, which", "bell draws from numpy.random, which"], bell)


def shared_arrays():
    expect([], lambda: raw.sum() + in_memory.sum() + float(mapped.sum()))
    is_copied = sys.argv[-1] != "multicore"  # which opens the file again
    expect(["through raw.", "through in_memory.", *["through mapped."] * is_copied], fill)
    expect([], lambda: sum(counts) + flag.value + row[0])
    expect(["through counts.", "through flag.", "through row."], fill_without_numpy)
    expect([], write, np.zeros(2))
    expect(["write has written to an array in shared memory"] * is_copied, write, mapped[:, 1])


def caches():
    global SCALE  # noqa: PLW0603
    name = str(Path("text").absolute())
    Path(name).write_text("first", encoding="utf-8")
    pure(3), scaled(1), scaled(2, offset=1), read(name)

    def use():
        return len(pure(3)), len(pure(4)), scaled(2, offset=1), scaled(5), read(name)

    expect([], use)
    SCALE = 2
    Path(name).write_text("second", encoding="utf-8")
    expect(["cached of scaled", "cached of read"], use)


if __name__ == "__main__":
    try:
        with pymw.Master(sys.argv[-1], max_workers=1) as master:
            generators()
            seeds()
            shared_arrays()
            caches()
    finally:
        memory.unlink()
    print("right")
