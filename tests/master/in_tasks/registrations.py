"""A program that registers things in libraries, which its tasks use."""

import codecs
import collections.abc
import csv
import functools
import gettext
import mimetypes
import sqlite3
import sys
from pathlib import Path

import accessors  # noqa: F401  it registers one, and only an argument needs pandas
import dialects  # noqa: F401  it registers one, and no task imports it
import pandas as pd
import pymw

NEVER = False


class Point:
    def __init__(self, x, y):
        self.x, self.y = x, y


def adapted(point):
    return f"{point.x};{point.y}"


@pd.api.extensions.register_dataframe_accessor("own")
class Own:
    def __init__(self, table):
        self.table = table

    def total(self):
        return int(self.table["a"].sum())


def extend():
    @pd.api.extensions.register_series_accessor("inner")
    class Inner:
        def __init__(self, column):
            self.length = len(column)


extend()
sqlite3.register_adapter(Point, adapted)
collections.abc.Sequence.register(Point)
codecs.register_error("stars", lambda error: ("*", error.end))
mimetypes.add_type("test/own", ".own")
gettext.install("program")  # defines `_` everywhere
if NEVER:
    csv.register_dialect("own", delimiter="|")
else:
    csv.register_dialect("own", delimiter=";")
with Path(__file__).with_name("work").open("a", encoding="utf-8") as file:
    file.write("done\n")


@functools.singledispatch
def kind(value):
    return "other"


@kind.register
def _(value: Point):
    return "point"


def look():
    point = Point(1, 2)
    assert pd.Series([1, 2]).inner.length == 2
    return [
        pd.DataFrame({"a": [1, 2]}).own.total(),
        sqlite3.connect(":memory:").execute("select ?", (point,)).fetchone(),
        isinstance(point, collections.abc.Sequence),
        "año".encode("ascii", "stars"),
        mimetypes.guess_type("a.own")[0],
        next(csv.reader(["a;b"], "own")),
        next(csv.reader(["a|b"], "bars")),
        kind(point),
    ]


if __name__ == "__main__":
    expected = look()
    assert expected == [3, ("1;2",), True, b"a*o", "test/own", ["a", "b"], ["a", "b"], "point"], expected
    with pymw.Master(sys.argv[-1]) as master:
        for _repeated in range(2):
            future = master.submit(look)
            assert future.result(60) == expected, future.result()
            assert not future.stderr, future.stderr
        assert master.submit(lambda column: column.listed, pd.Series([1, 2])).result(60) == [1, 2]
    assert Path(__file__).with_name("work").read_text(encoding="utf-8") == "done\n"
    print("right")
