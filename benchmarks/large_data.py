"""Compares time and memory of 20 tasks that use the same 200 MB with joblib, wherever the data are.

python -m benchmarks.large_data [ROUNDS]
"""

from __future__ import annotations

import os
import statistics
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import joblib
import numpy as np
import pandas as pd
import pymw

TASKS, WORKERS, NUMBERS = 20, 2, 25_000_000
Call = tuple[Callable[..., int], tuple[Any, ...]]


@dataclass
class Experiment:
    """An object of the program that holds an array."""

    samples: Any


def own_memory() -> int:
    """Return the bytes of this process's memory that are not mapped from a file."""
    lines = Path("/proc/self/status").read_text("ascii").splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("RssAnon:")) * 1024


def use(array: Any) -> int:
    """Read all of the array; return the worker's own memory."""
    assert np.asarray(array).sum() == NUMBERS
    return own_memory()


def glance(array: Any) -> int:
    """Read one element, so that only the sending counts."""
    assert array[-1] == 1
    return own_memory()


def by_column(table: Any) -> int:
    """Read a table whose columns are separate arrays, as those of read_csv are."""
    assert sum(table[name].to_numpy().sum() for name in table) == NUMBERS
    return own_memory()


def in_closure() -> Call:
    """Return a function that has the array, and no arguments."""
    array = np.ones(NUMBERS)
    return lambda: use(array), ()


CASES: dict[str, Callable[[], Call]] = {
    "array": lambda: (use, (np.ones(NUMBERS),)),
    "one element of it": lambda: (glance, (np.ones(NUMBERS),)),
    "in a closure": in_closure,
    "in a dict": lambda: (lambda parts: use(parts["array"]), ({"array": np.ones(NUMBERS)},)),
    "in a dataclass": lambda: (lambda one: use(one.samples), (Experiment(np.ones(NUMBERS)),)),
    "table": lambda: (use, (pd.DataFrame({name: np.ones(NUMBERS // 4) for name in "abcd"}),)),
    "250 columns": lambda: (
        by_column,
        (pd.concat([pd.Series(np.ones(NUMBERS // 250)) for _ in range(250)], axis=1),),
    ),
    "slice with gaps": lambda: (use, (np.ones((NUMBERS // 100, 101))[:, :100],)),
}


def by_joblib(_: pymw.Executor, function: Callable[..., int], *args: Any) -> list[int]:
    """Return the tasks' values, as the next two do."""
    return joblib.Parallel(WORKERS)(joblib.delayed(function)(*args) for _ in range(TASKS))


def by_submit(pool: pymw.Executor, function: Callable[..., int], *args: Any) -> list[int]:
    """Submit each task."""
    return [one.result() for one in [pool.submit(function, *args) for _ in range(TASKS)]]


def by_map(pool: pymw.Executor, function: Callable[..., int], *args: Any) -> list[int]:
    """Submit all at once."""
    return list(pool.map(lambda _, *own: function(*own), range(TASKS), *([one] * TASKS for one in args)))


def compare(pool: pymw.Executor, name: str, rounds: int) -> None:
    """Measure the ways in turn, so that other load on the computer affects all of them."""
    ways = {"joblib": by_joblib, "submit": by_submit, "map": by_map}
    seconds: dict[str, list[float]] = {way: [] for way in ways}
    memory = dict.fromkeys(ways, 0)
    for _ in range(rounds):
        for way, run in ways.items():
            function, args = CASES[name]()  # new data: PyMW would still have its copy of the last ones
            began = time.perf_counter()
            memory[way] = max(memory[way], *run(pool, function, *args))
            seconds[way].append(time.perf_counter() - began)
    for way, taken in seconds.items():
        median = statistics.median(taken)
        ratio = median / statistics.median(seconds["joblib"])
        print(f"{name:18} {way:7} {median:6.2f} s {ratio:5.2f} x joblib {memory[way] >> 20:5} MB in a worker")
    print(f"{name:18} the program has {own_memory() >> 20} MB with its data", flush=True)


def main() -> None:
    """Print the figures of each case when they are known."""
    with pymw.Executor(WORKERS) as pool:
        for name in CASES:
            compare(pool, name, int(sys.argv[1]) if len(sys.argv) > 1 else 5)
    print(f"load {os.getloadavg()[0]:.0f}")


if __name__ == "__main__":
    main()
