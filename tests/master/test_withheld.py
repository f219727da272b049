"""Volunteers get only the variables that a task's code names. Reading another one raises."""

import pickle
import random
import sys
from pathlib import Path

import numpy
import pandas
import pytest
from pymw.errors import RunError
from pymw.interfaces.generic import GenericInterface
from pymw.programs import code_bundle
from pymw.programs.graph.pickler import GraphPickler
from pymw.programs.notices import Workers
from pymw.programs.own_modules import literals
from pymw.runs.again import Again

from tests.master.programs import write
from tests.support import warm_python

pytestmark = pytest.mark.moderate

# Each import of `fresh()` gives another value, so a stale one never equals the program's.
FILES = {
    "lab/__init__.py": "import os\ndef fresh(): return 'private-' + os.urandom(8).hex()\nOWNER = fresh()\n",
    "lab/deep.py": "from lab import fresh\nROWS = fresh()\nUNIT = fresh()\n",
    "lab/config.py": """
import dataclasses, functools, json, typing
from lab import deep, fresh
STEPS, SHARE = 10 * 100, 1 / 4
CHANGED, FILLED = 1, []
ROWS, RATE, HOOK = fresh(), fresh(), None
NOTHING = {}.get("key")
KINDS = {}
Size = typing.NewType("Size", int)
def kind(cls):
    KINDS[cls.__name__] = cls
    return cls
@kind
class Cell:
    size = 1
    label = fresh()
    notes = fresh()
    def read(self): return self.label, RATE, deep.UNIT
class Encoder(json.JSONEncoder):
    item_separator = fresh()
    notes = fresh()
@dataclasses.dataclass
class Sample:
    size: "Size" = 3
    name: str = dataclasses.field(default=str(5), init=False)
class Marker:
    def __init__(self, name): self.name = name
    def __reduce__(self): return self.name
MISSING = Marker("MISS" + "ING")
def is_empty(): return ROWS is None
def first(rows=fresh()): return rows
def plain(x=2): return x * STEPS
def by_globals(name): return globals().get(name, 0)
def by_eval(text): return eval(text)
""",
    "models.py": """
from lab import fresh
WEIGHT, ROWS = fresh(), fresh()
def ricker(): return WEIGHT
""",
    "late.py": "from lab.config import *\ndef read(): return RATE\n",
    "accessor.py": """
import copyreg, fractions, logging
from lab import fresh
SCALE, UNIT, ROWS = fresh(), fresh(), fresh()
def reduce(fraction): return str, (SCALE,)
def unit(fraction): return UNIT
def count(): return len(ROWS)
copyreg.pickle(fractions.Fraction, reduce)
fractions.Fraction.unit = unit
logging.debug(count())
""",
}
START = """
import csv, dataclasses, importlib, inspect, json, pickle, pydoc, sys, typing, cloudpickle, pymw
import lab.config, models
from lab import config, fresh
config.CHANGED = 2
config.FILLED.append(fresh())
ONLY_FOR_HOOK = fresh()
def hook(): return ONLY_FOR_HOOK, "in the hook"
config.HOOK = hook
class Study:
    count = 3
    word = "secret-in-the-script"
    rows = fresh()
    title = fresh()
def attribute(owner, name): return getattr(owner, name, 0)
"""
HONEST = """
def named():
    import late
    cell = config.KINDS["Cell"]()
    encoded = json.dumps([1, 2], cls=config.Encoder)
    sample = dataclasses.asdict(config.Sample()), list(typing.get_type_hints(config.Sample))
    return cell.read(), late.read(), encoded, sample, "{0.title}".format(Study), getattr(config, "CHANGED", 0)
def dispatch(name): return getattr(models, name)()
def members(): return [name for name, _ in inspect.getmembers(models, inspect.isfunction)]
def unrelated(cell, name): return cell.read(), getattr(cell, name)
def imports_package():
    import lab.deep
    return lab.OWNER
def imports_and_dispatches(name):
    import models as found
    return [getattr(found, name)() for _ in range(2)]
def imports_by_string(name): return getattr(importlib.import_module("models"), name)()
def locates(name): return models.__name__, pydoc.locate(name)()
def imports_and_computes(cell, name):
    import lab.config
    from lab import config
    return [config.RATE + lab.config.RATE for _ in range(2)], getattr(cell, name), cell.locate
def pickles_module(): return pickle.loads(cloudpickle.dumps(lambda: config.RATE))(), config
class Dialect:
    delimiter = ";"
def splits(): return list(csv.reader(["1;2"], Dialect))

def sent(function):
    return pymw.programs.code_bundle.pickled(function).self_contained()
assert b"secret-in-the-script" not in sent(named)
for function in (named, imports_and_computes, lambda: (config.RATE, dispatch("ricker"))):
    hidden = config.ROWS, config.FILLED[0], config.Cell.notes, config.Encoder.notes, config.first()
    for secret in (*hidden, lab.deep.ROWS, models.ROWS, Study.rows, ONLY_FOR_HOOK, "in the hook"):
        assert secret.encode() not in sent(function), (function, secret)

with pymw.Master("generic", max_workers=1) as master:
    calls = [(named,), (dispatch, "ricker"), (members,), (unrelated, config.Cell(), "size")]
    calls += [(attribute, config, name) for name in ("STEPS", "SHARE", "NOTHING", "plain", "Cell")]
    calls += [(imports_package,), (imports_and_dispatches, "ricker"), (imports_by_string, "ricker")]
    calls += [(locates, "models.ricker"), (pickles_module,), (splits,)]
    calls += [(attribute, Study, "count"), (attribute, Study, "word")]
    futures = [master.submit(*call) for call in calls]
    values = [future.result() for future in futures]
    assert values == [function(*arguments) for function, *arguments in calls], values
    # For a run's key, this function reaches all of config, because of its `getattr`.
    def read(cell, name="read"): return getattr(cell, name)(), config.STEPS
    assert list(master.map(read, [config.Cell()] * 2, chunksize=2)) == [read(config.Cell())] * 2
"""
WITHHELD = """
def attempts(names):
    rows, changed, filled, notes, is_empty, first, missing = names
    def by_star():
        import late
        return str(vars(late)[changed])
    ways = [
        lambda: getattr(config, changed, 0),
        lambda: getattr(config, filled),
        lambda: hasattr(config, changed),
        lambda: vars(config)[changed] + 1,
        lambda: repr(config.__dict__[filled]),
        lambda: bool(config.by_globals(changed)),
        lambda: config.by_eval(changed + " + 1"),
        lambda: getattr(config.Cell(), notes, 0),
        lambda: getattr(config.deep, rows, 0),
        lambda: pickle.loads(b"clab.config\\n%s\\n." % missing.encode()).name,
        by_star,
    ]
    return [attempt(way) for way in ways]
def unreached(names):
    module = config.plain.__globals__
    return [attempt(module[name]) for name in names]
def attempt(way):
    try:
        return way()
    except RuntimeError as error:
        return str(error)

names = "ROWS CHANGED FILLED notes is_empty first MISSING".split()
with pymw.Master(sys.argv[1], max_workers=1, doubts="warn") as master:
    values = master.submit(attempts, names).result() + master.submit(unreached, names[4:6]).result()
    if sys.argv[1] == "generic":
        assert all("modules=['lab." in str(value) for value in values), values
        assert "write Study.rows in" in str(master.submit(attribute, Study, "ro" + "ws").exception())
        with_all = master.options(modules=["lab"])
        values = with_all.submit(attempts, names).result() + with_all.submit(unreached, names[4:6]).result()
    assert values == attempts(names) + unreached(names[4:6]), values
"""
IN_A_RUN = """
import pymw, sys, tables
def read(name): return tables.RATE, getattr(tables, name)
def fail(): return tables.RATE / 0
tables.RATE = int(sys.argv[2])
with pymw.Master(sys.argv[1], max_workers=1, run="./run") as master:
    print(master.submit(read, "pid").result()[0], master.submit(tables.pid).result())
    master.submit(fail).exception()
"""


def run(folder: Path, program: str, *words: str) -> str:
    write(folder, {**FILES, "program.py": program})
    command = [sys.executable, "program.py", *words]
    done = warm_python.run(command, cwd=folder, capture_output=True, text=True, timeout=120, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.slow
def test_named_variables_literals_and_definitions_travel_and_nothing_else(tmp_path: Path) -> None:
    run(tmp_path, START + "import pymw.programs.code_bundle" + HONEST)


@pytest.mark.parametrize("interface", ["multicore", pytest.param("generic", marks=pytest.mark.slow)])
def test_reading_a_withheld_variable_raises_except_on_own_cores(tmp_path: Path, interface: str) -> None:
    run(tmp_path, START + WITHHELD, interface)


@pytest.mark.slow
def test_a_function_that_a_library_has_registered_gets_its_variables(tmp_path: Path) -> None:
    program = """
import fractions, pickle, pymw.programs.code_bundle, accessor
def task():
    half = fractions.Fraction(1, 2)
    return accessor.__name__, pickle.loads(pickle.dumps(half)), half.unit()
assert accessor.ROWS.encode() not in pymw.programs.code_bundle.pickled(task).self_contained()
with pymw.Master("generic", max_workers=1) as master:
    assert master.submit(task).result() == task()
"""
    run(tmp_path, program)


@pytest.mark.slow
def test_a_run_keeps_its_keys_on_all_workers_and_its_own_bundles_at_home(tmp_path: Path) -> None:
    write(tmp_path, {"tables.py": "import os\nROWS = list(range(9))\ndef pid(): return os.getpid()\n"})
    first = run(tmp_path, IN_A_RUN, "multicore", "1")

    interface = GenericInterface(1)
    again = Again(interface, tmp_path / "run")
    try:
        with pytest.MonkeyPatch.context() as patch, pytest.raises(RunError, match=r"with tables\.ROWS"):
            patch.setattr(interface, "on_volunteers", True)
            again.submit_failed()
    finally:
        again.close()

    assert run(tmp_path, IN_A_RUN, "generic", "1") == first
    assert run(tmp_path, IN_A_RUN, "generic", "2").split() == ["2", first.split()[1]]


def test_only_the_value_that_a_source_spells_out_is_a_literal() -> None:
    source = (
        b"A = [1, {'b': 2.0}]\nclass C:\n    d: int = -2 ** 3\n    def f(e=(), *, g=1): h = 1\nI = int(1)"
    )
    for path, value in [("A", [1, {"b": 2.0}]), ("C d", -8), ("C f __defaults__", ((),))]:
        assert literals.is_spelled_out(source, tuple(path.split()), value)
    others = [("A", [True, {"b": 2.0}]), ("A", [1, {"b": 2}]), ("A", [1, {"b": 2.0}, 3]), ("I", 1), ("d", -8)]
    for path, value in [*others, ("A", [numpy.ones(2), {"b": 2.0}]), ("C f h", 1)]:
        assert not literals.is_spelled_out(source, tuple(path.split()), value)


def as_sent(value: object, function: object = len, workers: Workers | None = None) -> bytes:
    program = code_bundle.pickled(function, workers=workers).program
    pickler = GraphPickler(for_arguments=True)
    call = (value,), {}
    return program.pickle_call(call, pickler.dumps(call), pickler)


@pytest.mark.parametrize("seed", range(20))
def test_a_slice_arrives_equal_and_without_the_rest(seed: int) -> None:
    pyarrow = pytest.importorskip("pyarrow")
    chance = random.Random(seed)
    names = [chance.randbytes(10).hex() for _ in range(8)]
    rows = slice(*sorted(chance.sample(range(8), 2)))
    rest = [name.encode() for name in names if name not in names[rows]]
    visits = [chance.choice([1, 2, None]) for _ in names]
    table = pandas.DataFrame({"name": names, "visit": visits, "age": range(8)})
    indexed = table.set_index(["name", "visit"]).iloc[rows]
    arrow = pyarrow.table({"name": names, "lists": [[name] for name in names]})
    views = pyarrow.array(names, pyarrow.string_view())
    for value in (
        indexed,
        indexed.T,
        arrow[rows],
        arrow["name"][rows],
        arrow.to_batches()[0][rows],
        views[rows],
    ):
        data = as_sent(value)
        assert not any(name in data for name in rest), value
        assert pickle.loads(data)[0][0].equals(value)
    assert pickle.loads(as_sent(indexed))[0][0].unstack().equals(indexed.unstack())
    days = pandas.date_range("2020-01-01", periods=8)
    by_day = table.set_index([days, "age"]).sample(3, random_state=seed)
    copy = pickle.loads(as_sent(by_day))[0][0]
    assert copy.index.levshape == (4, 4) and copy.unstack().equals(by_day.unstack())

    records = numpy.array(list(enumerate(names)), [("age", "i4"), ("name", "S20")])
    for value in (records[["age"]], records[["age"]][0], records.view(numpy.recarray)[["age"]][rows]):
        data = as_sent(value)
        assert not any(name.encode() in data for name in names)
        copy = pickle.loads(data)[0][0]
        assert (type(copy), copy.dtype, copy.tolist()) == (type(value), value.dtype, value.tolist())


def test_unused_labels_stay_for_own_cores_and_for_code_that_names_them() -> None:
    index = pandas.MultiIndex.from_product([["a", "b"], [1, 2]])[2:]
    for data in (as_sent(index, lambda index: index.codes), as_sent(index, len, Workers(True, False))):
        assert pickle.loads(data)[0][0].levshape == (2, 2)


def test_new_levels_replace_the_same_labels_in_a_slice() -> None:
    def rename(index: pandas.MultiIndex) -> list[object]:
        return list(index.set_levels(["A", "B"], level=0))

    index = pandas.MultiIndex.from_product([["a", "b"], [1, 2]])[2:]
    assert rename(pickle.loads(as_sent(index, rename))[0][0]) == rename(index)


@pytest.mark.parametrize("labels", [[b"a", b"b", b"private"], ["a", 2, "private"]])
def test_unused_labels_stay_here_if_they_are_bytes_or_of_several_types(labels: list[object]) -> None:
    index = pandas.MultiIndex.from_arrays([labels, range(3)])[:2]
    data = as_sent(index)
    assert b"private" not in data and pickle.loads(data)[0][0].equals(index)


@pytest.mark.slow
def test_a_named_secret_raises_where_the_import_would_give_another_value(tmp_path: Path) -> None:
    keys = """
import os, sys
if "pymw" not in sys.modules:  # like a volunteer, and unlike other tasks of generic
    del os.environ["LAB_HOME_KEY"]
HOME_KEY, SHARED_KEY = os.environ.get("LAB_HOME_KEY"), os.environ.get("LAB_SHARED_KEY")
PAD_TOKEN, TOKENS = "<pad>", list("ACGT")
"""
    program = """
import os, pymw
os.environ.update(LAB_HOME_KEY=os.urandom(8).hex(), LAB_SHARED_KEY=os.urandom(8).hex())
import keys
keys.PAD_TOKEN = "[PAD]"
def attempt(way):
    try:
        return way()
    except RuntimeError as error:
        return "looks like a secret" in str(error)
def read():
    ways = lambda: keys.HOME_KEY, lambda: keys.PAD_TOKEN, lambda: keys.SHARED_KEY, lambda: keys.TOKENS
    return list(map(attempt, ways))
with pymw.Master("generic", max_workers=1, doubts="warn") as master:
    values = master.submit(read).result()
    assert values == [True, True, keys.SHARED_KEY, keys.TOKENS], values
with pymw.Master(1) as master:
    assert master.submit(read).result() == read()
"""
    write(tmp_path, {"keys.py": keys})
    run(tmp_path, program)
