"""A program that is stopped at any moment, again and again, has the same result as in one run."""

import random
from pathlib import Path

import pytest
from pymw.programs import code_bundle
from pymw_packager import worker_archive
from pymw_worker import names

from tests.support import soak
from tests.wasi.guest.constructs import STOPPED, Constructs
from tests.wasi.guest.starting import HERE, Start

# Enough rounds of the program for all stops.
STOPS, ROUNDS = soak.rounds(40, 1000), soak.rounds(10, 300)


@pytest.mark.soak
def test_stops_at_random_moments_change_nothing(constructs: Constructs) -> None:
    expected, took = constructs.in_one_go(ROUNDS)
    moments = random.Random(21)
    pauses = ((HERE, moments.uniform(0, took / STOPS)) for _ in range(STOPS))
    ending, stops = constructs.in_parts(ROUNDS, pauses)
    assert ending == expected
    assert stops > STOPS / 4


# Each program works forever at a place where C code usually waits for Python code. It must stop all the same.
PLACES = {
    "a loop": "work()",
    "recursion": "def again(n): return again(n + 1) if n < 900 else n\nwhile True: again(0)",
    "sum": "sum(work() for _ in '1')",
    "sum of a map": "sum(map(work, '1'))",
    "min": "min('12', key=work)",
    "max": "max(work(x) for x in '12')",
    "any and all": "any(all(work(x) for x in '1') for y in '1')",
    "sorted": "sorted('21', key=work)",
    "sort": "['1', '2'].sort(key=work)",
    "list": "list(map(work, '1'))",
    "tuple": "tuple(work(x) for x in '1')",
    "set": "set(filter(work, '1'))",
    "dict": "dict((x, work(x)) for x in '1')",
    "join": "''.join(work(x) for x in '1')",
    "extend": "[].extend(work(x) for x in '1')",
    "enumerate": "for i, x in enumerate(map(work, '1')): pass",
    "unpacking": "a, b = map(work, '12')",
    "starred arguments": "print(*map(work, '1'))",
    "starred items": "[0, *map(work, '1')]",
    "reduce": "import functools; functools.reduce(work, '12')",
    "partial": "import functools; functools.partial(work, 1)()",
    "cache": "import functools; functools.cache(work)(1)",
    "fsum and prod": "import math; math.fsum(math.prod(work(x) for x in '1') for y in '1')",
    "next": "next(work(x) for x in '1')",
    "__init__": "class C: __init__ = work\nC()",
    "__init__ with slots and keywords": "class C:\n __slots__ = ()\n def __init__(self, k): work()\nC(k=2)",
    "__init__ with starred arguments": "class C:\n def __init__(self, *a, **k): work()\nC(*[1], **{'k': 2})",
    "__call__": "class C: __call__ = work\nC()()",
    "__getitem__": "class C:\n def __getitem__(self, key): work()\nC()[1]",
    "a method with starred arguments": "class C: run = work\nC().run(*[1])",
    "a property": "class C: value = property(work)\nC().value",
    "cached_property": "import functools\nclass C:\n @functools.cached_property\n def v(self): work()\nC().v",
    "__enter__": "class C: __enter__ = __exit__ = work\nwith C(): pass",
    "__exit__": "class C:\n __exit__ = work\n def __enter__(self): pass\nwith C(): pass",
    "contextmanager": "import contextlib\n@contextlib.contextmanager\ndef c(): yield work()\nwith c(): pass",
    "a decorator": "@work\ndef f(): pass",
    "exec": "exec('work()')",
    "exec of code": "exec(compile('work()', 'name', 'exec'), {'work': work})",
    "import": "open('module.py', 'w').write('while True: pass')\nimport module",
    "yield from": "def g(): yield from (work(x) for x in '1')\nfor x in g(): pass",
}


@pytest.mark.parametrize("place", PLACES)
def test_a_stop_does_not_wait(start: Start, place: str) -> None:
    beginning = "def work(*a):\n print('works', flush=True)\n while True: pass\n"
    if place in ("recursion", "import"):
        beginning += "print('works', flush=True)\n"
    task = start("-c", beginning + PLACES[place])
    task.until("works")
    task.send("stop")
    assert task.end() == (STOPPED, ["works"], "")


def endless(name: str) -> float:
    """A task whose whole work is one sum."""

    def work(x: int) -> float:
        print(name, flush=True)
        while True:
            pass

    return sum(work(x) * 0.5 for x in range(10))


def test_a_stop_does_not_wait_for_the_worker(start: Start, tmp_path: Path) -> None:
    code = code_bundle.from_source(endless)
    inputs = {"worker.zip": worker_archive.build()[1], "bundle": code.data}
    inputs["arguments"] = code.arguments("task", ("works",))
    options = ["--folder", f"/slot={tmp_path}"]
    for name, data in inputs.items():
        (tmp_path / name).write_bytes(data)
        options += ["--read", f"{name}={tmp_path / name}"]
    program = names.START % "task_process.task"
    task = start("-c", program, *(f"/in/{name}" for name in inputs), "/slot", options=tuple(options))
    task.until("works")
    task.send("stop")
    assert task.end() == (STOPPED, ["works"], "")
