"""Seeded programs give the same maps to kept and to new processes: equal values, or a warning."""

import json
import random
import subprocess
import sys

import pytest

from tests.support.soak import rounds

pytestmark = pytest.mark.slow

HELPER = "calls = 0\nFACTOR = 2\n"
HEAD = """
import decimal, functools, json, os, sys, warnings
import pymw
from pymw_worker import checkpoint
import helper

SCALE, total, SEEN, STATE, MODEL = 3, 0, [], {"n": 0}, None

class Box:
    count = 0

@functools.cache
def cached(x):
    return x * SCALE
"""
# Statements of a task, each of which changes its value `v`. These leave nothing that a later call may see:
HARMLESS = [
    "v += SCALE * helper.FACTOR",
    "global total; total += x; v += total",
    "SEEN.append(x); v += len(SEEN)",
    "STATE['n'] += 1; v += STATE['n']",
    "Box.count += 1; v += Box.count",
    "weights.append(x); v += sum(weights)",
    "v += len(str(decimal.Decimal(1) / 7)); decimal.getcontext().prec = 5",
    "v += len(os.environ.get('MARK', '')); os.environ['MARK'] = 'set'",
    "v += checkpoint.load(0); checkpoint.save(100)",
    "print(x); v += 1 / (x - 2)",
]
# With these, changes stay in a process, as the manual says.
LASTING = [
    "v += cached(x % 2)",
    "global MODEL\n    if MODEL is None: MODEL = [SCALE]\n    v += MODEL[0]",
    "helper.calls += 1; v += helper.calls",
]
CHANGES = ["pass", "pass", "SCALE += 1", "helper.FACTOR += 1", "weights = [*weights, 1]"]
TAIL = """
def outcomes(master, function):
    values = master.map(functools.partial(function, weights=list(weights)), range(4), errors="return")
    pairs = [value if isinstance(value, tuple) else (repr(value), None) for value in values]
    return [value for value, _ in pairs], [pid for _, pid in pairs if pid]

def compare(function):
    (values, pids), (expected, _) = outcomes(kept, function), outcomes(new, function)
    warned = [str(w.message) for w in caught if str(w.message).startswith(function.__name__ + " uses")]
    print(json.dumps([function.__name__, values, expected, pids, warned]))

interface = pymw.GenericInterface(1)
interface.job_seconds = 0.001
with warnings.catch_warnings(record=True) as caught, pymw.Master(interface) as kept:
    warnings.simplefilter("always")
    new, weights = kept.options(fresh=True), [1]
"""


def program(chance):
    """Return the source of a program that maps two functions in turns, and changes variables in between."""
    source = HEAD
    for name, lasting in (("harmless", []), ("lasting", chance.sample(LASTING, chance.randint(1, 2)))):
        # Once a cache is filled, changed settings and environment variables stay, and no warning is promised.
        choices = HARMLESS[:6] + HARMLESS[8:] if lasting else HARMLESS
        statements = chance.sample(choices, chance.randint(3, len(choices))) + lasting
        chance.shuffle(statements)
        body = "".join(f"    {statement}\n" for statement in statements)
        source += f"\ndef {name}(x, weights):\n    v = x\n{body}    return v, os.getpid()\n"
    steps = ["compare(harmless)", "compare(lasting)"] * 2
    steps += [chance.choice(CHANGES), "compare(harmless)", "compare(lasting)"]
    return source + TAIL + "".join(f"    {step}\n" for step in steps)


@pytest.mark.parametrize("seed", range(rounds(2, 100)))
def test_kept_and_new_processes_give_equal_values_or_a_warning(tmp_path, seed):
    source = program(random.Random(seed))
    (tmp_path / "helper.py").write_text(HELPER)
    (tmp_path / "main.py").write_text(source)
    done = subprocess.run(
        [sys.executable, "main.py"], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stderr
    maps = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("[")]
    assert len(maps) == 6
    for name, values, expected, _, warnings in maps:
        is_excused = name == "lasting" and any("an earlier task" in warning for warning in warnings)
        assert values == expected or is_excused, (name, warnings, source)
    first, second, third, fourth = (set(pids) for _, _, _, pids, _ in maps[:4])
    assert (first, second) == (third, fourth), "the processes were not kept"
