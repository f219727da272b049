"""Tasks see the program's variables, classes, files and environment as they are at each submit."""

import collections
import contextvars
import dataclasses
import functools
import os
import pathlib
import sys

import pymw
from checks import checker

master = pymw.Master(sys.argv[1], max_workers=1)
is_local = sys.argv[1] == "multicore"
check = checker(master)


def halve():
    global U
    U /= 2
    return U


for U in 1, 2, 1:
    assert master.submit(halve).result() == U / 2
for text in "ab":  # since Python 3.14, the second also needs glob's static methods as they were
    pathlib.Path("p.txt").write_text(text)
    assert master.options(files=["p.txt"]).submit(pathlib.Path("p.txt").read_text).result() == text


class Model:
    kinds = {}

    def __init_subclass__(cls, kind):
        Model.kinds[kind] = cls


class Meta(type):
    def __new__(mcs, name, bases, names, unit):
        return super().__new__(mcs, name, bases, names)


class Decay(Model, kind="decay"):
    pass


class Length(metaclass=Meta, unit="m"):
    pass


unit = contextvars.ContextVar("unit", default="m")
unit.set("km")
check(lambda given: (Model.kinds["decay"] is type(given), Length.__name__, unit.get()), Decay())
tree = (1,)
for _ in range(40):
    tree = tree, tree
check(functools.partial(len, tree))
Point = collections.namedtuple("Point", "x y")


def own(fields):
    return collections.namedtuple("Point", fields)(1, 2)


assert master.submit(own, "x y").result().x == 1
other = master.submit(own, "y x")
assert other.result().x == 2


@dataclasses.dataclass
class Node:
    size: int = 1  # since Python 3.14, a function that has the class's variables evaluates it


check(lambda: Node())
if sys.version_info >= (3, 15):
    exec("lazy import xml.dom.minidom; lazy from statistics import mean; NONE = sentinel('NONE')")
    check(lambda given: (xml.dom.minidom.parseString("<a/>").toxml(), mean([1]), given is NONE), NONE)  # noqa: F821
os.environ["PYMW_TEST"] = "2"
check(os.getenv, "PYMW_TEST")
if is_local:
    os.mkdir("second")
    futures = []
    for folder in "second", "..", "second":
        os.chdir(folder)
        futures += [(master.submit(os.getcwd), os.getcwd())]
    assert all(future.result() == folder for future, folder in futures)
    assert master.options(files=["../p.txt"]).submit(os.path.exists, "p.txt").result()
    with pymw.Executor(1, initializer=os.chdir, initargs=[".."]) as pool:
        assert pool.submit(os.getcwd).result() == os.path.dirname(os.getcwd())
