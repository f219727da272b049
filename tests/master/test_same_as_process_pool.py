"""Programs for a ProcessPoolExecutor print the same with pymw.Executor."""

import os
import sys
import textwrap

import pytest

from tests.support import warm_python

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(sys.platform != "linux", reason="the programs expect fork"),
]

HEAD = """\
import multiprocessing as mp, os, sys
mp.set_start_method("fork")
if sys.argv[1] == "pymw":
    from pymw import Executor as Pool
else:
    from concurrent.futures import ProcessPoolExecutor as Pool
"""
MODULE = """
import logging, multiprocessing as mp, sys
settings, model, steps = {"a": 1}, None, 1
log = logging.getLogger("lab")
log.addHandler(logging.StreamHandler(sys.stdout))
class Kind:
    size, seen = None, []
def begin(value):
    global model
    settings["b"] = model = Kind.size = work.queue = value
    Kind.seen.append(value)
def work(_): return settings, model, Kind.size, Kind.seen, work.queue, steps
def say(): log.error("once")
"""
PROGRAMS = {
    "an initializer fills containers, objects, classes and functions": """
        import functools, threading, types
        state, seen, box, local = {}, [], types.SimpleNamespace(), threading.local()
        class Model: size = None
        def begin(n):
            state["n"] = box.n = local.n = Model.size = work.n = globals()["made"] = n
            seen.append(n)
        def work(i): return i, state, seen, box.n, local.n, Model.size, work.n, made
        class Job:
            def __init__(self): self.state = state
            def run(self, i): return work(i)
        def apply(function, i): return function(i)
        with Pool(2, initializer=begin, initargs=[5]) as pool:
            print(list(pool.map(work, range(3), chunksize=2)), pool.submit(Job().run, 1).result())
            print(list(pool.map(apply, [work] * 2, range(2))))
            print(pool.submit(functools.partial(work, 1)).result())
    """,
    "an initializer changes a module that the program has changed": """
        import lab
        lab.settings["a"], lab.model, lab.Kind.size, lab.steps = 2, "main", "main", 4
        def other(): return lab.settings, lab.model
        with Pool(1, initializer=lab.begin, initargs=(7,)) as pool:
            print(pool.submit(lab.work, 1).result(), pool.submit(abs, 1).result())
            print(pool.submit(other).result())
    """,
    "an initializer warms a cache, and tasks count on from its number": """
        import functools
        @functools.cache
        def load(): print("loading", flush=True)
        def begin():
            global n
            n = load() or 0
        def count():
            global n
            n += load() or 1
        def read(): return n
        with Pool(1, initializer=begin) as pool:
            for _ in range(3): pool.submit(count)
            print(pool.submit(read).result())
    """,
    "an initializer makes settings": """
        import decimal, logging, signal, warnings
        def begin():
            logging.basicConfig(level=logging.INFO, stream=sys.__stdout__, format="worker %(message)s")
            decimal.getcontext().prec = 5
            warnings.simplefilter("error")
            sys.setrecursionlimit(5000)
            signal.signal(signal.SIGINT, signal.SIG_IGN)
            os.environ["DEVICE"] = "1"
            os.chdir("/")
            sys.stdout = open(os.devnull, "w")
        def look():
            print("hidden")
            logging.info("shown")
            limits = decimal.getcontext().prec, warnings.filters[0][0], sys.getrecursionlimit()
            return limits, signal.getsignal(signal.SIGINT), os.environ["DEVICE"], os.getcwd()
        with Pool(1, initializer=begin) as pool:
            print([pool.submit(look).result() for _ in range(2)])
    """,
    "pipes and raw arrays are arguments": """
        kept = {}
        def begin(parts): kept.update(parts)
        def work(i, line):
            kept["raw"][i] = i + 1
            kept["line"].send(i)
            line.send(-i)
        ours, theirs = mp.Pipe()
        def main():
            raw = mp.RawArray("i", 2)
            with Pool(1, mp.get_context("fork"), begin, ({"raw": raw, "line": theirs},)) as pool:
                list(pool.map(work, range(2), [theirs] * 2))
            print(list(raw), [ours.recv() for _ in range(4)])
        main()
    """,
    "global variables are shared": """
        import numpy as np
        class Counter:
            everyone = mp.Value("i", 0)
            def __init__(self): self.value = mp.Value("i", 0)
        lock, counter, grid = mp.Lock(), Counter(), np.frombuffer(mp.RawArray("d", 4))
        late = [[] for _ in range(500)] + [{"lock": lock}]
        def work(i):
            with late[-1]["lock"]:
                counter.value.value += 1
                Counter.everyone.value += 2
            grid[i] = i
        with Pool(2) as pool: list(pool.map(work, range(4)))
        print(counter.value.value, Counter.everyone.value, grid)
    """,
    "a single worker keeps what a task has loaded": """
        cache = {}
        def load():
            global model
            model = cache["a"] = 5
        def use(): return model, cache
        with Pool(1) as pool:
            pool.submit(load)
            print(pool.submit(use).result())
    """,
    "any order of assignments and changes leaves the same variables": """
        import random
        a, b, box, kept, notes = 0, None, [], "program", {"from": "program"}
        def begin():
            global kept
            kept = notes["from"] = "initializer"
        def set_a(value):
            global a
            a = (lambda: 7) if value == "function" else value
        def set_b(value):
            global b
            b = (lambda: 8) if value == "function" else value
        def set_kept(value):
            global kept
            kept = value
        def add(value): box.append(value)
        def note(value): notes[value] = len(box)
        def empty(_): box.clear()
        def look(_): return [one() if callable(one) else one for one in (a, b, box, kept, notes)]
        chance = random.Random(33)
        with Pool(1, initializer=begin) as pool:
            for _ in range(400):
                function = chance.choice([set_a, set_b, set_kept, add, note, empty, look, look])
                print(pool.submit(function, chance.choice([0, 1, None, "text", "function"])).result())
    """,
    "map reads files and generators at once": """
        with Pool(2) as pool:
            factor = 1
            with open(__file__) as file: lengths = pool.map(len, file)
            numbers = pool.map(abs, (i * factor for i in range(5000)))
            sums = pool.map(sum, ([i, factor] for i in range(500)))
            factor = 0
            first = next(numbers)
        print(sum(lengths), first + sum(numbers), sum(sums))
    """,
    "a subclass sees each call of map": """
        class Counting(Pool):
            def submit(self, *args):
                print("submitted")
                return super().submit(*args)
        with Counting(2) as pool: print(list(pool.map(abs, range(3))))
    """,
    "exceptions have their classes": """
        import threading
        class Leaving:
            def __reduce__(self): sys.exit(3)
        def starve(): raise MemoryError
        def lack(): import not_there
        with Pool(1) as pool:
            calls = [(starve,), (lack,), (threading.Lock,), (id, threading.Lock()), (Leaving,)]
            kinds = [MemoryError, ModuleNotFoundError, TypeError, TypeError, SystemExit]
            for call, kind in zip(calls, kinds):
                error = pool.submit(*call).exception()
                print(isinstance(error, kind), getattr(error, "name", None))
    """,
    "output comes once, also from a module's own handler and from a late thread": """
        import lab, threading, time
        def later():
            time.sleep(0.2)
            print("late", sys.stdout.name, flush=True)
        def work():
            lab.say()
            threading.Thread(target=later).start()
        with Pool(1) as pool: pool.submit(work).result()
    """,
    "processes start as the program is at its first task": """
        settings = {}
        def begin():
            global found
            found = dict(settings)
        def look(): return found, os.getenv("LATE")
        with Pool(1, initializer=begin) as pool:
            os.environ["LATE"] = settings["late"] = "1"
            print(pool.submit(look).result())
    """,
}


@pytest.mark.parametrize("name", PROGRAMS)
def test_program(name, tmp_path):
    (tmp_path / "lab.py").write_text(MODULE)
    (tmp_path / "program.py").write_text(HEAD + textwrap.dedent(PROGRAMS[name]))
    wanted, found = (
        warm_python.run(
            [sys.executable, "program.py", pool],
            cwd=tmp_path,
            env={**os.environ, "PYTHONWARNINGS": "ignore::DeprecationWarning"},  # of fork with threads
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
        )
        for pool in ("standard", "pymw")
    )
    assert wanted.returncode == 0 and wanted.stdout, wanted.stderr
    assert (found.stdout, found.stderr) == (wanted.stdout, wanted.stderr)
