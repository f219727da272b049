"""A function whose writes are excused as local really leaves the program's variables alone."""

import builtins
import random
import re
import sys
from contextlib import suppress
from textwrap import indent
from types import ModuleType

import pytest
from pymw.programs.graph import changed_by_tasks, names, opcodes, write_targets
from pymw.programs.user_function import UserFunction
from pymw.tasks.options import Options

from tests.support.extensions import compile_beside

pytestmark = [pytest.mark.moderate, pytest.mark.filterwarnings("ignore::SyntaxWarning")]

TABLE = [[3, 1], [2, 5]]
PROGRAM = f"""
import heapq
from collections import Counter, defaultdict, deque
from heapq import heappush
T = {TABLE}
def same(value): return value
def first(): return T[0]
"""
HELPERS = {
    "push": "def push(target): target.append(0)",
    "fresh": "def fresh(value):\n    made = [value]\n    made.append(value)\n    return made",
    "Box": "class Box:\n    def __init__(self, value): self.value = value",
    "Same": "class Same:\n    def __radd__(self, other): return T\n    def copy(self): return T",
}
NEW = ["[]", "[[]]", "[[0], [0]]", "{0: []}", "[[]] * 2", "defaultdict(list)"]
SIMPLE = ["T", "T[0]", "first()", "x", "[T]", "[x]", "[*T]", "a", "b", "[a]", "[b]", "[]", "[[]]"]
# Each $ stands for a value.
VALUES = ["[$]", "{0: $}", "$[0]", "$[:]", "$[s]", "$.copy()", "list($)", "same($)", "($ + $)", "($ or $)"]
VALUES += ["($ if k else $)", "($ if not k else $)", "(b := $)", "[$ for _ in T]", "fresh($)", "Box($).value"]
VALUES += ["(0 + Same())", "Same().copy()", "sum([], $)", "($, $)[1]", "defaultdict(lambda: T)", "($ * 1)"]
VALUES += ["dict(enumerate($))", "deque($)", "$.pop()"]
BINDINGS = ["a = $", "b = $", "a = b = $", "a = b = [[]]", "a, b = $, $", "b, a = a, b", "for a in $: pass"]
BINDINGS += ["a[0] = $", "b[0] = $", "a[:] = $", "a[s] = $", "a[s] += $", "a += $", "a[0] = b = $", "b = a"]
BINDINGS += ["a.insert(0, $)", "b.extend($)", "heappush(a, $)", "a.update({0: $})", "y = a.__init__($)"]
BINDINGS += ["if k: a = $", "if not k: x = []", "a = [a for a in $][0]", "match $:\n    case [a, *_]: pass"]
BINDINGS += ["def bind():\n    nonlocal a; a = $\ny = bind()", "try: y = 1 / 0\nexcept Exception: a = $"]
BINDINGS += ["b = a; b[0] = $", "a = [b]; a[0][0] = $"]
# Here it stands for a target.
WRITES = ["$.append(7)", "$[0] = 7", "$[:] = [7]", "del $[0]", "y = $.pop()", "push($)", "a[0] += [7]"]
WRITES += ["a += [7]", "b *= 2", "heapq.heappush($, [7])", "y = heapq.heappop($)", "y = $.reverse()"]
WRITES += ["y = list(map(heapq.heappop, [$]))", "y = [$.clear() for _ in (1,)]", "y = getattr($, 'pop')()"]
WRITES += ["y = (heapq.heappop if k else len)($)", "y = list.append($, 7)", "$.sort(reverse=True)"]
TARGETS = ["a", "b", "x", "a[0]", "a[0]", "a[-1]", "b[0]", "a[0][0]", "(a if not k else $)", "$"]


def filled(chance, form, depth):
    choices = SIMPLE * 3 + VALUES * (depth > 0)
    return re.sub(r"\$", lambda _: filled(chance, chance.choice(choices), depth - 1), form)


def random_function(chance):
    """Return the source of a function `f` and its helpers, which may or may not change T."""
    start = [f"{name} = {chance.choice(NEW)}" for name in "ab"]
    steps = [chance.choice(BINDINGS) for _ in range(chance.randint(1, 2))]
    steps.append(chance.choice(WRITES).replace("$", chance.choice(TARGETS)))
    if chance.random() < 0.1:  # the write comes first in the text
        steps = ["for _ in (1, 2):", indent("\n".join(reversed(steps)), "    ")]
    body = filled(chance, "\n".join([*start, *steps, "return T"]), 2)
    helpers = [source for name, source in HELPERS.items() if f"{name}(" in body.replace("heappush", "")]
    return "\n".join([*helpers, "def f(k, x, s):", indent(body, "    ")])


@pytest.fixture
def compared(monkeypatch):
    """Return a function that tells whether the `f` of a script pays for comparing T after each call."""
    verdicts, choose = [], changed_by_tasks._choose_groups

    def choose_and_note(groups, snapshot, workers, may_change, assigned_first):
        chosen = choose(groups, snapshot, workers, may_change, assigned_first)
        for _, variables, _, is_only_read in chosen.watched:
            if ("__main__", (), "T") in variables:
                verdicts.append(may_change and not is_only_read)
        return chosen

    def run(source):
        script = ModuleType("__main__")
        monkeypatch.setitem(sys.modules, "__main__", script)
        exec(source, vars(script))
        verdicts.clear()
        UserFunction(script.f, Options()).pack((1,), {})
        (verdict,) = verdicts
        return verdict

    monkeypatch.setattr(changed_by_tasks, "_choose_groups", choose_and_note)
    return run


def may_be_excused(function):
    """Return whether the most trusting look at a function excuses it. That is far quicker than packing it."""
    values = {**vars(builtins), **function.__globals__}
    used = values.keys() & function.__code__.co_names
    known = frozenset((name, write_targets.identify(values[name])) for name in used)
    return write_targets.are_new(function.__code__, known, write_targets.Assumptions(True, True, True))


@pytest.mark.slow
def test_no_hidden_write_to_a_global_is_excused(compared):
    chance, program = random.Random(1), compile(PROGRAM, "program", "exec")
    changing, harmless = 0, []
    for _ in range(12000):
        source, variables = random_function(chance), {}
        exec(program, variables)
        with suppress(Exception):  # many are nonsense, but may have changed T before they fail
            exec(source, variables)
            variables["f"](1, variables["T"][1], slice(0, 1))
            harmless += [source] * (variables["T"] == TABLE)
        if repr(variables["T"]) != repr(TABLE):
            changing += 1
            assert not may_be_excused(variables["f"]) or compared(PROGRAM + source), source
    assert changing > 1000
    assert sum(not compared(PROGRAM + source) for source in harmless[:100]) > 20


SUMMED = "class Row(list):\n def __radd__(self, other): return self\nT = [Row([1])]\n"
POINT = "class Point:\n def __init__(self, x): self.x = x\n"


@pytest.mark.parametrize(
    ("before", "body"),
    [
        ("", "path = []\n while k: path.append(T[k][0]); k = 0\n return [n for n in T[0] if n not in path]"),
        (
            "T = [{'population': 1}]",
            "total, count = 0, 0\n for n in k: total += T[n]['population']; count += 1",
        ),
        ("import pandas; T = pandas.DataFrame({'a': ['x']})", "cells = list(); cells.append(T.iat[k, 0])"),
        ("", "heap = [(0, k)]; seen = {k: 0}; n = heapq.heappop(heap); heappush(heap, T[n]); seen[n] = T[n]"),
        (
            "def walk(graph):\n seen = set(); seen.add(graph[0][0] if graph else 0); return seen",
            "return walk(T)",
        ),
        ("", "counts = Counter(); counts[T[k][0]] += 1; sums = defaultdict(float); sums[k] += T[k][1]"),
        ("", "rows = defaultdict(list); rows[k].append(T[k]); counts = [0] * k; counts[T[k][0]] += 1"),
        ("import numpy", "sums = numpy.zeros(k, dtype=float); sums[k] += T[k][0]"),
        ("", "row = T[k].copy(); row[0] = 1; row.sort(key=abs); del row[1:]; print(row, flush=True)"),
        ("", "queue = deque([k])\n try: queue.extend(T[queue.popleft()])\n except KeyError: queue.clear()"),
        (POINT, "return Point(T[k]).x"),
    ],
)
def test_a_write_to_a_local_object_costs_no_comparison(compared, before, body):
    assert not compared(f"{PROGRAM}\n{before}\ndef f(k):\n {body}")


@pytest.mark.parametrize(
    ("before", "body"),
    [
        (SUMMED, "total = 0; total += T[0]; total += [1]"),
        ("def list(value): return value", "row = list(T[k]); row.append(1)"),
        ("heapq = type('Other', (), {'heappush': lambda a, b: b.pop()})", "heapq.heappush([], T)"),
        ("import numpy", "box = numpy.zeros((1, 1), object); box[0][0] = T; box[0, 0].append(1)"),
        ("import numpy; T = numpy.ones((2, 2))", "row = T[k][:]; row += 1"),
        ("import numpy; T = numpy.ones(2)", "a = numpy.ones(2); a += numpy.negative(a, out=T)"),
        ("import numpy; T = numpy.ones(2)", "a = numpy.ones(2); a.cumsum(0, None, T)"),
        ("import io; T = io.StringIO()", "print(k, file=T)"),
        (
            "class Lines(list): write = list.append\nT = Lines()",
            "print(k, file=T)",
        ),  # no iterator, unlike a file
        ("", "return eval('T.pop()'), T[0]"),
        ("T = [1]", "return eval('T.pop()'), T[0]"),
        ("import importlib", "return importlib.import_module(k).run(T)"),
        ("import io, contextlib; T = io.StringIO()", "with contextlib.redirect_stdout(T): print(k)"),
        ("T = defaultdict(list)", "total = 0; total += len(T[k])"),
        (POINT + "T = Point(1)", "return T.__init__(k)"),
        (POINT + " reset = __init__\nT = Point(1)", "return T.reset(k)"),
        (POINT + "T = Point(1)\nPoint.__new__ = lambda cls, x: T", "return Point(k), T"),
        ("class C:\n def __init__(self, x): self = x; self.x = 1\nT = C.__new__(C)", "return C(T)"),
        ("", "class C:\n  def copy(self): return T\n row = C().copy(); row.append(1)"),
        ("", "class C:\n  def __add__(self, x): return x\n row = C() + T; row.append(1)"),
        ("def g(rows=T): rows += [1]", "return g(), T"),
    ],
)
def test_a_write_that_only_looks_local_is_compared(compared, before, body):
    assert compared(f"{PROGRAM}\n{before}\ndef f(k):\n {body}")


COUNTER = """
def counter(count):
    def step(k):
        nonlocal count
        if k: count = count + 1
        return count
    return step
T = [counter(0)]
"""


@pytest.mark.parametrize("body", ["return T[0](k)", "rows = []; rows.append(k); return T[0](k)"])
def test_a_store_into_a_closure_is_a_change(compared, body):
    assert compared(f"{COUNTER}\ndef f(k):\n {body}")


@pytest.mark.parametrize(
    "body", ["return unread.bump(T)", "rows = []; rows.append(k); return unread.bump(T)"]
)
def test_a_module_that_only_the_task_imports_may_change_what_it_gets(compared, tmp_path, monkeypatch, body):
    (tmp_path / "unread.py").write_text("def bump(table): table[0] += 1\n")
    monkeypatch.syspath_prepend(tmp_path)
    assert compared(f"T = [1]\ndef f(k):\n import unread\n {body}")
    assert not compared("T = [1]\ndef f(k):\n import unread\n return unread.bump([T[k]])")


def test_a_compiled_module_of_the_program_may_change_what_it_gets(compared, tmp_path, monkeypatch):
    compile_beside(tmp_path / "kernel_of_writes.py", 1)
    monkeypatch.syspath_prepend(tmp_path)
    try:
        assert compared("import kernel_of_writes\nT = [1]\ndef f(k): return kernel_of_writes.answer(T)")
    finally:
        del sys.modules["kernel_of_writes"]


def test_code_with_an_unknown_instruction_may_change_anything_and_has_no_cache(compared, monkeypatch):
    source = "T = [1]\ndef f(k):\n if k.model is None: return ~T[k]"
    assert not compared(source)
    monkeypatch.setattr(opcodes, "KNOWN", opcodes.KNOWN - {"UNARY_INVERT"})
    names.names_of.cache_clear()
    try:
        assert compared(source)
        assert not names.names_of(sys.modules["__main__"].f.__code__).tested
    finally:
        names.names_of.cache_clear()
