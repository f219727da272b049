"""Compares time and memory of 20 tasks that use the same 200 MB with joblib, wherever the data are.

python benchmarks/large_data.py [ROUNDS]
"""

from __future__ import annotations

import os
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import joblib
import numpy as np
import pandas as pd
import pymw

TASKS, WORKERS, NUMBERS = 20, 2, 25_000_000
Case = tuple[str, Callable[..., int], tuple[Any, ...]]  # its name, a function, and the arguments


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


def cases() -> Iterator[Case]:
    """Yield the places of the data. Only one case's data exist at a time."""
    array = np.ones(NUMBERS)
    yield "array", use, (array,)
    yield "in a closure", lambda: use(array), ()
    yield "in a dict", lambda parts: use(parts["array"]), ({"array": array},)
    yield "in a dataclass", lambda experiment: use(experiment.samples), (Experiment(array),)
    array = array[:0].copy()
    yield "table", use, (pd.DataFrame({name: np.ones(NUMBERS // 4) for name in "abcd"}),)
    yield "slice with gaps", use, (np.ones((NUMBERS // 100, 101))[:, :100],)


def compare(pool: pymw.Executor, case: Case, rounds: int) -> None:
    """Measure the ways in turn, so that other load on the computer affects all of them."""
    name, function, args = case
    ways: dict[str, Callable[[], list[int]]] = {
        "joblib": lambda: joblib.Parallel(WORKERS)(joblib.delayed(function)(*args) for _ in range(TASKS)),
        "submit": lambda: [one.result() for one in [pool.submit(function, *args) for _ in range(TASKS)]],
        "map": lambda: list(
            pool.map(lambda _, *own: function(*own), range(TASKS), *([a] * TASKS for a in args))
        ),
    }
    seconds: dict[str, list[float]] = {way: [] for way in ways}
    memory = dict.fromkeys(ways, 0)
    for _ in range(rounds):
        for way, run in ways.items():
            began = time.perf_counter()
            memory[way] = max(memory[way], *run())
            seconds[way].append(time.perf_counter() - began)
    for way, taken in seconds.items():
        median = statistics.median(taken)
        ratio = median / statistics.median(seconds["joblib"])
        print(f"{name:16} {way:7} {median:6.2f} s {ratio:5.2f} x joblib {memory[way] >> 20:5} MB in a worker")
    print(f"{name:16} the program has {own_memory() >> 20} MB with its data", flush=True)


def main() -> None:
    """Print the figures of each case when they are known."""
    with pymw.Executor(WORKERS) as pool:
        for case in cases():
            compare(pool, case, int(sys.argv[1]) if len(sys.argv) > 1 else 5)
    print(f"load {os.getloadavg()[0]:.0f}")


if __name__ == "__main__":
    main()
