"""Seeded programs give the same maps to kept and to new processes: equal values, or a warning.

Programs for a pool are compared with multiprocessing.Pool, too.
"""

import json
import os
import random
import subprocess
import sys

import pytest

from tests.master.programs import write
from tests.support.soak import more

pytestmark = pytest.mark.slow

HELPER = "calls = 0\nFACTOR = 2\n"
HEAD = """
import decimal, functools, json, locale, os, random, sys, time, warnings
import numpy
import pymw
from pymw_worker import checkpoint
import helper

SCALE, total, SEEN, STATE, MODEL = 3, 0, [], {"n": 0}, None

class Box:
    count = 0

@functools.cache
def cached(x):
    return x * SCALE

@functools.cache
def seed_once():
    random.seed(1)
    numpy.random.seed(1)

def use_five_digits():
    decimal.getcontext().prec = 5
"""
# Statements of a task, each of which computes a value `v`. With each is the name in the warning that it needs
# if a later call sees what it has changed.
VARIABLES = [
    ("v = SCALE * helper.FACTOR", None),
    ("global total; total += x + 1; v = total", "total"),
    ("SEEN.append(x); v = len(SEEN)", "SEEN"),
    ("STATE['n'] += 1; v = STATE['n']", "STATE"),
    ("Box.count += 1; v = Box.count", "Box.count"),
    ("weights.append(x); v = sum(weights)", None),
    ("v = checkpoint.load(0); checkpoint.save(100)", None),
    ("print(x); v = 1 / (x - 2)", None),
]
SETTINGS = [
    ("v = str(decimal.Decimal(1) / 7); use_five_digits()", "decimal"),
    ("v = os.environ.get('MARK'); os.environ['MARK'] = 'set'", "os.environ"),
    ("v = time.localtime(0).tm_hour; os.environ['TZ'] = 'XYZ-5'; time.tzset()", "os.environ"),
    ("v = os.path.isfile('helper.py'); os.chdir(os.environ['TMPDIR'])", "os.chdir"),
    ("v = numpy.seterr(divide='raise')['divide']", "numpy.seterr"),
    ("v = str(numpy.ones(1) / 3); numpy.set_printoptions(precision=2)", "(numpy)"),
    ("v = sys.getrecursionlimit(); sys.setrecursionlimit(2000)", "sys.setrecursionlimit"),
    ("v = warnings.filters[0][0]; warnings.simplefilter('error', BytesWarning)", None),
    ("v = locale.setlocale(locale.LC_TIME); locale.setlocale(locale.LC_TIME, 'C.UTF-8')", "locale"),
]
# The first two fill a cache, beside which changes stay in a process. The changes of the others always stay.
LASTING = [
    ("v = cached(x % 2)", None),
    ("global MODEL\n    if MODEL is None: MODEL = [SCALE]\n    v = MODEL[0]", None),
    ("helper.calls += 1; v = helper.calls", "helper.calls"),
    ("v = os.umask(0o27)", "os.umask"),
    ("v = 'more' in sys.path; sys.path.append('more')", "sys.path"),
    ("seed_once(); v = random.random()", "(random.seed)"),
    ("seed_once(); v = numpy.random.rand()", "numpy.random.seed"),
]
CHANGES = ["pass", "pass", "SCALE += 1", "helper.FACTOR += 1", "weights = [*weights, 1]"]
TAIL = """
def outcomes(master, function):
    values = master.map(functools.partial(function, weights=list(weights)), range(4), errors="return")
    pairs = [value if isinstance(value, tuple) else ([repr(value)], None) for value in values]
    return [value for value, _ in pairs], [pid for _, pid in pairs if pid]

def compare(function):
    (values, pids), (expected, _) = outcomes(kept, function), outcomes(new, function)
    warned = [str(w.message) for w in caught if str(w.message).startswith(function.__name__ + " ")]
    print(json.dumps([function.__name__, values, expected, pids, warned]))

interface = pymw.GenericInterface(1)
interface.job_seconds = 0.001
with warnings.catch_warnings(record=True) as caught, pymw.Master(interface, doubts="warn") as kept:
    warnings.simplefilter("always")
    new, weights = kept.options(fresh=True), [1]
"""


def statements_of_tasks(chance, is_complete):
    """Return the statements of two functions, by their names."""
    tasks = {"harmless": VARIABLES + SETTINGS, "lasting": VARIABLES + SETTINGS + LASTING}
    for name, choices in tasks.items():
        tasks[name] = chance.sample(choices, len(choices) if is_complete else chance.randint(3, len(choices)))
    return tasks


def program(chance, tasks):
    """Return the source of a program that maps two functions in turns, and changes variables in between."""
    source = HEAD
    for name, statements in tasks.items():
        body = "".join(f"    {statement}; values.append(v)\n" for statement, _ in statements)
        source += f"\ndef {name}(x, weights):\n    values = []\n{body}    return values, os.getpid()\n"
    steps = ["compare(harmless)", "compare(lasting)"] * 2
    steps += [chance.choice(CHANGES), "compare(harmless)", "compare(lasting)"]
    return source + TAIL + "".join(f"    {step}\n" for step in steps)


@pytest.mark.parametrize("seed", [0, *more(*range(1, 6))])
def test_kept_and_new_processes_give_equal_values_or_a_warning(tmp_path, seed):
    chance = random.Random(seed)
    tasks = statements_of_tasks(chance, is_complete=seed == 0)
    source = program(chance, tasks)
    (tmp_path / "helper.py").write_text(HELPER)
    (tmp_path / "main.py").write_text(source)
    done = subprocess.run(
        [sys.executable, "main.py"], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    maps = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("[")]
    assert len(maps) == 6
    for name, values, expected, _, warnings in maps:
        of_earlier_tasks = " ".join(warning for warning in warnings if "an earlier task" in warning)
        assert name == "lasting" or not of_earlier_tasks, source
        for kept, new in zip(values, expected, strict=True):
            for (statement, subject), value, of_new_process in zip(tasks[name], kept, new, strict=False):
                is_excused = subject is not None and subject in of_earlier_tasks
                assert value == of_new_process or is_excused, (statement, warnings, source)
    first, second, third, fourth = (set(pids) for _, _, _, pids, _ in maps[:4])
    assert (first, second) == (third, fourth), "the processes were not kept"


OPTICS = """
import atexit, pathlib, shutil
def glass():
    return pathlib.Path(__file__).with_name("glass.txt").read_text()
def clean_up_at_exit(folder):
    atexit.register(shutil.rmtree, folder, True)
"""
POOL_HEAD = """
import atexit, functools, json, multiprocessing, os, random, shutil, sqlite3, tempfile, warnings
from pathlib import Path
import pymw
import optics

@functools.lru_cache
def connect(path):
    return sqlite3.connect(path)

def kernel(scale):
    path = Path(tempfile.gettempdir(), "kernels", "3.txt")
    if not path.exists():
        path.parent.mkdir(exist_ok=True)
        path.write_text(str(scale))
    return path.read_text()

def set_weight(x):
    global weight
    weight = x

def prepare(given):
    global settings, weight, rng, work
    settings, weight, rng, work = given, 1, random.Random(7), tempfile.TemporaryDirectory()
    random.seed(42)
    Path(work.name, "model").write_text("loaded")

def insert():
    with sqlite3.connect("lab.db") as database:
        database.execute("CREATE TABLE IF NOT EXISTS rows (x)")
        database.execute("INSERT INTO rows VALUES (1)")

def write(x, path, scale):
    with open(f"out/{x}.txt", "w") as file:
        file.write(str(scale))
    optics.clean_up_at_exit("out")
    return [], 0
"""
# The statements of each function, with the words of the warning that excuses another value than a Pool's.
# The first function keeps its process until an input changes, and needs no warning.
POOL_TASKS = {
    "reading": [
        ("v = settings['rate']", None),
        ("v = connect(path).execute('SELECT count(*) FROM rows').fetchone()[0]", None),
        ("v = optics.glass()", None),
        ("v = Path(work.name, 'model').read_text()", None),
        ("v = random.Random(x).random()", None),
        ("v = atexit.register(abs, x)(x)", None),
    ],
    "drawing": [
        ("v = random.random()", "the same numbers"),
        ("v = rng.random()", "the same numbers"),
        ("v = weight; set_weight(v + x)", "weight"),
        ("v = kernel(scale)", None),
        ("v = optics.glass()", None),
    ],
}
POOL_CHANGES = [
    "insert()",
    "given['rate'] += 1",
    "Path('optics/glass.txt').write_text(str(random.random()))",
    "scale += 1; shutil.rmtree(Path(tempfile.gettempdir(), 'kernels'), True)",
]
POOL_TAIL = """
def compare(function):
    results = {}
    for kind, pool in pools.items():
        pairs = pool.starmap(function, [(x, "lab.db", scale) for x in range(2)])
        outputs = {path.name: path.read_text() for path in Path("out").iterdir()}
        for name in outputs:
            Path("out", name).unlink()
        warned[kind] += [str(warning.message) for warning in caught]
        caught.clear()
        values, pids = zip(*pairs)
        results[kind] = dict(values=values, pids=pids, outputs=outputs, warnings=warned[kind])
    print(json.dumps([function.__name__, results]))

def keeping():
    interface = pymw.GenericInterface(1)
    interface.job_seconds = 0.001
    return interface

insert()
given, scale, warned = {"rate": 1}, 1, {"pool": [], "kept": [], "new": []}
with warnings.catch_warnings(record=True) as caught:
    warnings.simplefilter("always", UserWarning)
    pools = {
        "pool": multiprocessing.get_context("fork").Pool(1, prepare, (given,)),
        "kept": pymw.Pool(1, prepare, (given,), interface=keeping(), files=True),
        "new": pymw.Pool(1, prepare, (given,), interface="generic", files=True),
    }
"""


def program_with_pools(chance, tasks, changes):
    """Return the source of a program that gives its maps to three pools, and makes changes in between."""
    source = POOL_HEAD
    for name, statements in tasks.items():
        body = "".join(f"    {statement}; values.append(v)\n" for statement, _ in statements)
        source += f"\ndef {name}(x, path, scale):\n    values = []\n{body}    return values, os.getpid()\n"
    steps = ["compare(reading)"] * 2 + ["compare(drawing)"]
    for change in changes:
        steps += [change, *chance.sample(["compare(reading)", "compare(drawing)"], 2)]
    steps += ["compare(write)", "for pool in pools.values(): pool.terminate()"]
    return source + POOL_TAIL + "".join(f"    {step}\n" for step in steps)


@pytest.mark.parametrize("seed", [0, *more(*range(1, 6))])
def test_kept_and_new_processes_give_the_values_of_a_pool_or_a_warning(tmp_path, seed):
    chance = random.Random(seed)
    if seed == 0:  # new bundles would hide what a kept process has, so the package's data change last
        tasks, changes = POOL_TASKS, ["; ".join([*POOL_CHANGES[:2], POOL_CHANGES[3]]), POOL_CHANGES[2]]
    else:
        tasks = {name: chance.sample(each, chance.randint(1, len(each))) for name, each in POOL_TASKS.items()}
        changes = chance.choices(POOL_CHANGES, k=4)
    source = program_with_pools(chance, tasks, changes)
    write(tmp_path, {"main.py": source, "optics/__init__.py": OPTICS, "optics/glass.txt": "1.5"})
    for name in ("out", "temporary"):
        (tmp_path / name).mkdir()
    variables = {**os.environ, "TMPDIR": str(tmp_path / "temporary")}
    done = subprocess.run(
        [sys.executable, "main.py"], cwd=tmp_path, env=variables, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    maps = [json.loads(line) for line in done.stdout.splitlines()]
    assert len(maps) == 4 + 2 * len(changes)
    for name, results in maps:
        expected = results.pop("pool")
        for kind, result in results.items():
            assert result["outputs"] == expected["outputs"], kind
            warnings = " ".join(result["warnings"])
            for values, of_pool in zip(result["values"], expected["values"], strict=True):
                for (statement, excuse), value, right in zip(
                    tasks.get(name, ()), values, of_pool, strict=True
                ):
                    assert value == right or (excuse and excuse in warnings), (kind, statement, source)
    first, second = (results["kept"] for _, results in maps[:2])
    assert len({*first["pids"], *second["pids"]}) == 1, "the process was not kept"
    assert second["warnings"] == []
