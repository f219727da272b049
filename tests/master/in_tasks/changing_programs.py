"""Makes programs whose calls change variables and have effects, and compares them with a fresh start.

    python changing_programs.py INTERFACE FIRST_SEED LAST_SEED [FAULT]

It prints a line for each program whose values or effects differ. No change is ever reverted, because that is
the limit which the manual states.
"""

import io
import logging
import mmap
import random
import socket
import sqlite3
import sys
import tempfile
import time
import types
from contextlib import closing, redirect_stdout
from pathlib import Path

import pymw

CALLS = 60
HEADER = """
import collections, functools, heapq, logging, operator, os, sqlite3, subprocess, sys, time, numpy
class Node:
    def __init__(self, weight): self.weight = weight
class Slotted:
    __slots__ = ("weight",)
    def __init__(self, weight): self.weight = weight
def counter(count):
    def step(by):
        nonlocal count
        count += by
        return count
    return step
"""
# A value with about S elements, an expression that reads it as V, and statements that change that reading.
VARIABLES = [
    (
        "{k: [k, k + 1] for k in range(S)}",
        "len(V), V[1], V[2], next(iter(V))",
        ["V[1][0] = -n", "V[1][0] = 1.0", "V[1].append(V[2].pop(0))", "V[-n] = 0", "V[0] = V.pop(0)"],
    ),
    (
        "[{'x': k} for k in range(S)]",
        "V[-1], V[0]",
        ["V[-1][f'y{n}'] = V[-1].popitem()[1]", "V[0].update(x=n)", "operator.setitem(V[0], n, 0)"],
    ),
    ("collections.defaultdict(list, {k: [k] for k in range(S)})", "len(V)", ["V[-n]"]),
    ("collections.Counter(range(S))", "V[0]", ["V.subtract([0])", "list(map(V.update, [[0]]))"]),
    ("collections.deque(range(S))", "V[0], len(V)", ["V.append(0)", "V.appendleft(n)"]),
    ("set(range(S))", "len(V)", ["V.add(-n)", "V.update([-n])"]),
    ("list(range(S))", "V[0], len(V)", ["heapq.heappush(V, -n)", "eval('V.append(1)', {'V': V})"]),
    ("[Node(k) for k in range(S)]", "vars(V[-1])", ["V[-1].weight += 1", "setattr(V[-1], f'a{n}', 0)"]),
    ("[Node(k) for k in range(S)]", "V[1].weight", ["V[1].__dict__ = {'weight': V[1].weight + 1}"]),
    ("[Slotted(k) for k in range(S)]", "V[1].weight", ["V[1].weight += 1"]),
    ("([counter(0)], list(range(S)))", "V[0][0](0)", ["V[0][0](1)"]),
    ("[numpy.ones(2) for k in range(S)]", "V[-1].tolist()", ["V[-1] += 1", "V[-1][0] = n + 2"]),
    ("[[numpy.float64(k)] for k in range(S)]", "float(V[1][0])", ["V[1][0] += 1"]),
    ("numpy.ones(S * 100)", "float(V[-1])", ["numpy.add(V, 1, V)", "V[-1] += n", "V.data[-1] += 1.0"]),
]
# Each leaves the line L. `sys.lab` has what an earlier task has opened in the process.
EVERYWHERE = ["print(L)", "print(L[:3], end=''); print(L[3:], flush=True)", "os.mkdir(F + L)"]
ON_OWN_CORES = [
    "logging.getLogger('lab').warning(L)",
    "os.mkfifo(F + L)",
    "with open(F + 'log', 'a') as log: print(L, file=log)",
    "subprocess.run(['sh', '-c', 'echo \"$0\" >> \"$1\"', L, F + 'log'])",
    "db = sqlite3.connect(F + 'db'); db.executescript(f'pragma synchronous=0; insert into t values({L!r})'); "
    "db.close()",
]
# Only their repetition can be prevented if they are rare, so here every call has them.
COMPILED = ["c = sys.lab; f = c.fopen(f'{F}log'.encode(), b'a'); c.fputs(f'{L}\\n'.encode(), f); c.fclose(f)"]
CHANNELS = {
    "file": "print(L, file=sys.lab)",
    "socket": "sys.lab[0].send(f'{L}\\n'.encode())",
    "memory": "sys.lab.write(f'{L}\\n'.encode())",
}
# Statements that break the worker, by the rule that they break.
FAULTS = {
    "no comparison": "waiting.Waiting.finds_change = lambda self: False",
    "no repetition": "series.Series._repeat = lambda self: [each() for each in self._end_waiting()]",
    "no loading": "task_changes.TaskChanges._start_over = lambda self: None",
    "no audit hook": "effects.is_effect = lambda event, arguments: False",
    "no count of writes": "effects.count_writes = lambda: 0",
    "no announcements": "announcements.Announcements.install = lambda self: None",
    "no look at channels": "channels.are_open = lambda: False",
    "no holding": "hold = series.hold; series.hold = lambda f, size=0: f() if size else hold(f)",
}


def condition(rng):
    return rng.choice(["True", "n % 2", *[f"n in {rng.sample(range(2, CALLS), k)}" for k in (1, 1, 2, 3)]])


def program(rng, effects):
    """Return the source of a module with the callable `call`, and what its process must open."""
    lines, readings, changes = [HEADER], [], []
    for number in range(rng.randint(1, 3)):
        value, reading, statements = rng.choice(VARIABLES)
        name, size = f"V{number}", 3000 if number == 0 else rng.choice([5, 5, 1000])
        lines.append(f"{name} = {value.replace('range(S', f'range({size}').replace('(S', f'({size}')}")
        readings.append(reading.replace("V", name))
        changes.append(f"if {condition(rng)}: {rng.choice(statements).replace('V', name)}")
    effect = rng.choice(effects)
    opened = next((name for name in CHANNELS if CHANNELS[name] == effect), "library")
    when = "True" if effect in COMPILED else condition(rng)
    if "subprocess" in effect:  # they are slow
        when = f"n % 15 == {rng.randrange(15)}"
    steps = [*changes, f"if {when}:\n  {effect}"]
    steps += rng.choice([[], [], [f"if n == {rng.randrange(CALLS)}: raise ValueError(seen)"]])
    rng.shuffle(steps)
    is_bound = rng.random() < 0.25
    lines.append(f"def call({'V0, ' * is_bound}F, n):")
    lines.append(f" seen = repr(({', '.join(readings)})); L = f'{{n}} {{hash(tuple(seen.encode()))}}'")
    lines += [*(f" {step}" for step in steps), " return seen"]
    lines += ["call = functools.partial(call, V0); del V0"] * is_bound
    return "\n".join(lines), opened


def open_lab(kind, folder):
    """Open what the calls of the next program write to."""
    if kind == "library":  # it stands for a known one that writes: no module shows that it has ctypes
        import ctypes

        sys.lab = ctypes.CDLL(None)
        sys.lab.fopen.restype = ctypes.c_void_p
        sys.lab.fputs.argtypes = [ctypes.c_char_p, ctypes.c_void_p]
        sys.lab.fclose.argtypes = [ctypes.c_void_p]
    elif kind == "file":
        sys.lab = Path(folder, "log").open("a")  # noqa: SIM115
    else:
        sys.lab = socket.socketpair() if kind == "socket" else mmap.mmap(-1, 1 << 16)


def close_lab(kind):
    """Return the lines that have gone to it, unless they are in a file."""
    lab = vars(sys).pop("lab")
    if kind == "socket":
        with lab[0], lab[1]:
            lab[0].shutdown(socket.SHUT_WR)
            return b"".join(iter(lambda: lab[1].recv(1 << 16), b"")).decode().splitlines()
    lines = lab[: lab.tell()].decode().splitlines() if kind == "memory" else []
    if kind != "library":
        lab.close()
    return lines


def outcome_of(function, *arguments):
    try:
        return function(*arguments)
    except Exception as error:
        return repr(error)


def observe(make_calls, opened, there):
    """Return the values and the lines of some calls. `there` calls a function in their process."""
    printed = io.StringIO()
    handler = logging.StreamHandler(printed)
    with tempfile.TemporaryDirectory() as folder, closing(sqlite3.connect(Path(folder, "db"))) as db:
        db.executescript("pragma synchronous=0; create table t (line)")
        Path(folder, "log").touch()
        logging.getLogger("lab").handlers[:] = [handler]
        there(open_lab, opened, folder)
        with redirect_stdout(printed):
            values = make_calls(folder + "/")
        lines = there(close_lab, opened) or []
        lines += printed.getvalue().splitlines() + Path(folder, "log").read_text().splitlines()
        lines += [line for (line,) in db.execute("select line from t")]
        if interface == "multicore":
            lines += [path.name for path in Path(folder).iterdir() if not path.is_file()]
    return values, sorted(lines)


def module_of(source, name):
    module = types.ModuleType(name)
    exec(source, vars(module))
    return module


def afresh(source, folder):
    """Make each call with new variables. A call that changes nothing leaves them new."""
    changes = [line for line in source.splitlines() if line.startswith(" if") and "V" in line]
    tests = [line.partition(":")[0].removeprefix(" if ") for line in changes]
    values, module = [], None
    for n in range(CALLS):
        module = module or module_of(source, "fresh")
        values.append(outcome_of(module.call, folder, n))
        module = None if any(eval(test, {"n": n}) for test in tests) else module
    return values


def in_tasks(call, way, folder):
    if interface != "multicore":
        folder = f"{time.monotonic()} "  # in the task's own folder, where a second mkdir fails
    if way == "submit":
        futures = [pool.submit(call, folder, n) for n in range(CALLS)]
        return [outcome_of(future.result) for future in futures]
    values = pymw.Master.map(pool, call, [folder] * CALLS, range(CALLS), chunksize=way, errors="return")
    return [repr(value) if isinstance(value, Exception) else value for value in values]


def there(function, *arguments):
    return pool.submit(function, *arguments).result() if interface == "multicore" else None


def plant(fault):
    imports = "from pymw_worker.task_process import announcements, channels, effects, task_changes, waiting"
    exec(f"from pymw_worker.task_api import series; {imports}; {fault}", {})


def differs(seed):
    rng = random.Random(seed)
    effects = [*EVERYWHERE, "pass"]
    ways = [CALLS, CALLS // 2]
    if interface == "multicore":
        effects += [*ON_OWN_CORES, *COMPILED, *CHANNELS.values()]
        ways += [1, "submit"]
    source, opened = program(rng, effects)
    way = rng.choice(ways)
    module = sys.modules[f"case{seed}"] = module_of(source, f"case{seed}")
    found = observe(lambda folder: in_tasks(module.call, way, folder), opened, there)
    expected = observe(lambda folder: afresh(source, folder), opened, lambda function, *rest: function(*rest))
    del sys.modules[f"case{seed}"]
    if found != expected:
        print(source.removeprefix(HEADER), way, found, expected, sep="\n", file=sys.stderr)
    return found != expected


interface, first_seed, last_seed, *fault = sys.argv[1:]
logging.getLogger("lab").addHandler(logging.NullHandler())
logging.getLogger().addHandler(logging.StreamHandler(io.StringIO()))


class Pool(pymw.Executor):
    """Shows the output of its calls, and undoes their changes although it has only one process."""

    _is_for_joblib = True


with Pool(1, interface=interface) as pool:
    if fault:
        there(plant, FAULTS[fault[0]])
    for seed in range(int(first_seed), int(last_seed) + 1):
        if differs(seed):
            print("wrong:", seed)
            if fault:
                break
