"""Compares the reader of strangers' pickles with pickle.loads: medians of five runs, in processor time.

python benchmarks/untrusted_reader.py [NAME ...]
"""

from __future__ import annotations

import datetime
import pickle
import statistics
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from pymw.results import untrusted_reader
from pymw_worker.pickling import values

ROWS = 50_000


@dataclass
class Point:
    """A record of the program."""

    x: int
    y: float


@dataclass(frozen=True)
class Key:
    """A record that can be hashed."""

    number: int


@dataclass
class Tree:
    """A record that contains others of its kind."""

    value: int
    children: list[Tree]


MAKE: dict[str, Callable[[int], Any]] = {
    "numbers": lambda n: n * 0.5,
    "pairs": lambda n: (n, n * 0.5),
    "pairs in pairs": lambda n: (n, (n, "x")),
    "lists": lambda n: [n, n * 0.5, "x"],
    "texts": lambda n: f"text {n}",
    "dictionaries": lambda n: {"x": n, "y": n * 0.5, "name": f"n{n}"},
    "three levels": lambda n: {"a": {"b": [n], "c": (n, "x")}, "d": None},
    "dates": lambda n: datetime.date.fromordinal(1 + n),
    "dataclasses": lambda n: Point(n, n * 0.5),
    "dictionaries of them": lambda n: {"id": n, "point": Point(n, n * 0.5)},
    "them as keys": lambda n: {Key(n): n, Key(-1): 0},
    "trees of them": lambda n: Tree(n, [Tree(n, [Tree(0, [])]), Tree(1, [])]),
}


def seconds(read: Callable[[bytes], Any], data: bytes) -> float:
    """Return the median processor time for reading."""
    times = []
    for _ in range(5):
        started = time.process_time()
        read(data)
        times.append(time.process_time() - started)
    return statistics.median(times)


def main(names: list[str]) -> None:
    read = untrusted_reader()
    print("| list of | MB | seconds | times `pickle.loads` |\n|---|---|---|---|")
    for name in names or MAKE:
        data = values.dumps([MAKE[name](n) for n in range(ROWS)])
        usual, ours = seconds(pickle.loads, data), seconds(read, data)
        print(f"| {name} | {len(data) / 1e6:.1f} | {ours:.2f} | {ours / usual:.0f} |", flush=True)


if __name__ == "__main__":
    main(sys.argv[1:])
