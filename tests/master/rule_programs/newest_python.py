"""Lazy imports and the values of Python 3.15. tests/test_pythons.py runs it; older Pythons cannot."""

import builtins
import contextlib
import io
import math
import sys
import typing
from pathlib import Path

frozendict, sentinel = (vars(builtins)[name] for name in ("frozendict", "sentinel"))
Path("config.py").write_text("STEPS = 10\nUNSET = sentinel('UNSET')\n")
Path("model.py").write_text("import config\ndef steps(): return config.STEPS\n")
Path("stages.py").write_text("lazy from model import steps\ndef run(): return steps()\n")
Path("tables.py").write_text("SIZES = [1]\n")
Path("units.py").write_text("SCALE = 1\n")
Path("sums.py").write_text(
    "lazy import units\nlazy from tables import SIZES\ndef total(): return sum(SIZES) * units.SCALE\n"
)
Path("vault.py").write_text("TOKENS = frozendict()\ndef token(): return TOKENS['lab']\n")
Path("lists.py").write_text(
    "def read():\n"
    "    rows = {**row for row in [{'a': 1}]}\n"
    "    return rows, [open(name).read() for name in [*names for names in [['a.txt'], ['b.txt']]]]\n"
)

import config
import lists
import pymw
import stages
import sums
import vault
from pymw import results
from pymw.runs import small_values
from pymw_worker.pickling import values
from pymw_worker.reads import arguments

MISSING = sentinel("MISSING", repr="<missing>")
TABLE = frozendict(a=frozendict(b=(1, 2)), c=[3])


class Closed(typing.TypedDict, closed=True):
    name: str


class Counts(typing.TypedDict, extra_items=int):
    name: str


class Tagged(tuple):
    __slots__ = ("tag",)


def classes():
    tagged = Tagged((1, 2))
    tagged.tag = "a"
    return Closed.__closed__, Counts.__extra_items__, tagged


def task(marker):
    import model

    return model.steps(), TABLE, {TABLE["a"]: 1}, marker, config.UNSET, repr(MISSING), marker is MISSING


with pymw.Master(sys.argv[1], max_workers=1) as master:
    for config.STEPS in (500, 600):
        assert master.submit(stages.run).result(60) == config.STEPS
    assert master.submit(sums.total).result(60) == 1
    import tables
    import units

    tables.SIZES.append(2)
    units.SCALE = 10
    assert master.submit(sums.total).result(60) == 30
    value = master.submit(task, MISSING).result(60)
    assert value == task(MISSING), value
    assert master.submit(math.factorial, 3).result(60) == 6  # its module math.integer has no package
    assert master.submit(lambda marker: marker, MISSING).result(60) is MISSING
    closed, extra_items, tagged = master.submit(classes).result(60)
    assert (closed, extra_items, tagged, tagged.tag) == (True, int, (1, 2), "a")
assert results.read_untrusted(values.dumps(value)) == value

Path("a.txt").write_text("a")
Path("b.txt").write_text("b")
assert arguments.paths_in(task, [frozendict(table="a.txt")], False) == ["a.txt"]
assert small_values.of({"SIZES": frozendict(a=1)}) == {"SIZES": {"a": 1}}

if sys.argv[1] == "generic":
    with (
        contextlib.redirect_stderr(io.StringIO()),
        pymw.Master("generic", max_workers=1, files=True) as master,
    ):
        assert master.submit(lists.read).result(60) == lists.read()
        vault.TOKENS = frozendict(lab="not for volunteers")
        assert "looks like a secret" in str(master.submit(vault.token).exception(60))
