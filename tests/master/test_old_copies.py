"""The used copy of a large variable is freed before the next one is loaded."""

import sys
from types import SimpleNamespace

import pytest
from pymw_worker.task_process import old_copies

from tests.master.programs import write
from tests.support import warm_python
from tests.support.soak import more

pytestmark = pytest.mark.slow

# `tally` is imported, so it lasts as long as a worker's process.
TALLY = "import weakref\nalive, at_loading, fails = weakref.WeakSet(), [], []\n"
HEAD = """
import functools, gc, sys, numpy, pymw
class Model:
    def __init__(self, has_cycle=True, size=9 << 20):
        self.weights, self.padding = numpy.ones(size, "u1"), 0
        self.owner, self.library = self if has_cycle else None, numpy
    def __setstate__(self, state):
        tally = __import__("tal" + "ly")
        tally.at_loading.append(len(tally.alive))
        if tally.fails: raise tally.fails.pop()
        tally.alive.add(self)
        vars(self).update(state)
    def embed(self, n):
        self.padding += 1
        if n % 2: gc.collect(1)  # a long call makes its copy old
        return self.padding, max(__import__("tal" + "ly").at_loading)
master = pymw.Master(sys.argv[1], max_workers=1, modules=["tally"])
"""


def run(folder, text, interface="multicore"):
    write(folder, {"main.py": HEAD + text, "tally.py": TALLY})
    command = [sys.executable, "main.py", interface]
    done = warm_python.run(command, cwd=folder, capture_output=True, text=True, timeout=300, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout.splitlines()


@pytest.mark.parametrize("interface", ["multicore", *more("generic")])
@pytest.mark.parametrize(
    "holder",
    [
        "MODEL = Model()\ndef embed(n): return MODEL.embed(n)",
        "embed = functools.partial(Model.embed, Model())",
        *more(
            "MODEL = Model(has_cycle=False)\ndef embed(n): return MODEL.embed(n)",
            "embed = Model().embed",
            "def embed(n, model=Model()): return model.embed(n)",
            "embed = (lambda model: lambda n: model.embed(n))(Model())",
        ),
    ],
)
def test_no_old_copy_is_left_when_the_next_one_is_loaded(tmp_path, holder, interface):
    text = f"{holder}\nprint(list(master.map(embed, range(5), chunksize=5)))"
    assert run(tmp_path, text, interface) == [str([(1, 0)] * 5)]


@pytest.mark.parametrize("interface", ["multicore", *more("generic")])
def test_the_copies_in_an_attribute_of_a_class_do_not_pile_up(tmp_path, interface):
    """Loading may read the attribute, so the last copy is still there."""
    text = """
class Lab: model = Model()
def embed(n): return Lab.model.embed(n)
print(list(master.map(embed, range(8), chunksize=8)))
"""
    assert run(tmp_path, text, interface) == [str([(1, 0)] + [(1, 1)] * 7)]


def test_an_attribute_without_cycles_causes_no_collection_for_each_call(tmp_path):
    text = """
class Lab: model = Model(has_cycle=False)
def collections(n): return Lab.model.embed(0) and gc.get_stats()[2]["collections"]
counts = list(master.map(collections, range(12), chunksize=12))
print(counts[-1] - counts[3] <= 1)
"""
    assert run(tmp_path, text) == ["True"]


def test_a_process_remembers_the_trials_of_a_bounded_number_of_functions(monkeypatch):
    monkeypatch.setattr(old_copies, "_futile_trials", {})
    monkeypatch.setattr(old_copies, "gc", SimpleNamespace(collect=lambda: 0, get_stats=list))  # it is slow
    for number in range(2500):
        state = SimpleNamespace(__name__=f"step_{number}", assign=lambda variables, values: None)
        old_copies.OldCopies(1).free(state, SimpleNamespace(), [])
    assert 0 < len(old_copies._futile_trials) <= 1000


def test_only_large_old_copies_with_cycles_cause_a_full_collection_for_each_call(tmp_path):
    text = """
def collections(model, ages, n):
    if ages: gc.collect(1)
    return gc.get_stats()[2]["collections"]
for case in [(Model(), True), (Model(), False), (Model(has_cycle=False), True), (Model(size=100), True)]:
    function = functools.partial(collections, *case)
    counts = list(master.map(function, range(12), chunksize=12))
    print(counts[-1] - counts[3] <= 1)
"""
    assert run(tmp_path, text) == ["False", "True", "True", "True"]


def test_no_call_runs_with_a_variable_that_was_freed_and_not_loaded_again(tmp_path):
    text = """
MODEL = Model()
def embed(n):
    if n == 1: __import__("tal" + "ly").fails.append(OSError("the disk has gone"))
    return MODEL.embed(n)[0]
print(list(master.map(embed, range(5), chunksize=5, errors="return")))
"""
    assert run(tmp_path, text) == ["[1, 1, OSError('the disk has gone'), 1, 1]"]


def test_nor_with_one_that_the_function_only_may_read(tmp_path):
    text = """
MODEL = Model()
def embed(n):
    if n == 1: __import__("tal" + "ly").fails.append(OSError("the disk has gone"))
    return globals()["model".upper()].embed(n)[0]
print(list(master.map(embed, range(5), chunksize=5, errors="return")))
"""
    assert run(tmp_path, text) == ["[1, 1, OSError('the disk has gone'), 1, 1]"]


def test_new_states_of_a_function_without_cycles_cause_no_further_collections(tmp_path):
    text = """
def collections(table, n): return gc.get_stats()[2]["collections"]
table = numpy.ones(9 << 20, "u1")
counts = [master.submit(functools.partial(collections, table, n)).result() for n in range(12)]
print(counts[-1] - counts[3] <= 1)
"""
    assert run(tmp_path, text) == ["True"]


SCALING = """
DEFAULTS = {"scale": 2}
class Scaler:
    def __init__(self): self.weights, self.options = bytes(9 << 20), DEFAULTS
    def __setstate__(self, state): vars(self).update(DEFAULTS, **state)
    def apply(self, n): return n * DEFAULTS["scale"]
"""


def test_loading_the_next_copy_may_read_an_imported_variable_that_it_shares(tmp_path):
    write(tmp_path, {"scaling.py": SCALING})
    text = "import scaling\nprint(list(master.map(scaling.Scaler().apply, range(3))))"
    assert run(tmp_path, text) == ["[0, 2, 4]"]


def test_loading_the_next_copy_may_test_for_an_attribute_of_its_class(tmp_path):
    text = """
class Single(Model):
    def __new__(cls):
        if not hasattr(cls, "instance"): cls.instance = super().__new__(cls)
        return cls.instance
MODEL = Single()
def embed(n): return MODEL.embed(n)[0]
print(list(master.map(embed, range(3), chunksize=3)))
"""
    assert run(tmp_path, text) == ["[1, 1, 1]"]


def test_a_managers_proxy_has_no_size_as_stored_data_do(tmp_path):
    text = """
import multiprocessing
with multiprocessing.get_context("fork").Manager() as manager:
    SHARED = {"seen": manager.list()}
    def note(n): SHARED["seen"].append(n)
    list(master.map(note, range(3)))
    print(list(SHARED["seen"]))
"""
    assert run(tmp_path, text) == ["[0, 1, 2]"]


def test_objects_that_were_made_with_a_variable_live_as_long_as_its_copy(tmp_path):
    """As with SQLAlchemy, whose models find each other by weak references."""
    text = """
import weakref
class Day: pass
class Registry:
    def __getstate__(self): return numpy, Day()
    def __setstate__(self, state): self.day = weakref.ref(state[1])
REGISTRY = Registry()
def count(n): return gc.collect() * 0 + (REGISTRY.day() is not None)
print(list(master.map(count, range(3))))
"""
    assert run(tmp_path, text) == ["[1, 1, 1]"]
