"""Compares how many empty calls a second two local workers make: ours, concurrent.futures' and loky's.

python -m benchmarks.masters [CALLS]

The executors take turns, so that a busy moment affects all of them. The median of the rounds counts.
"""

import argparse
import statistics
import time
from collections.abc import Callable
from concurrent.futures import Executor, ProcessPoolExecutor
from functools import partial

import loky
import pymw

from benchmarks.tables import print_head, print_row

ROUNDS, WORKERS = 3, 2


def null(x: int) -> int:
    """A task that does nothing."""
    return x


def by_submit(executor: Executor, calls: int) -> list[int]:
    """Submit calls one by one, and return their values."""
    futures = [executor.submit(null, number) for number in range(calls)]
    return [future.result() for future in futures]


def by_map(executor: Executor, calls: int, **options: int) -> list[int]:
    """Return the values of a map."""
    return list(executor.map(null, range(calls), **options))


def rate(way: Callable[[Executor, int], list[int]], executor: Executor, calls: int) -> float:
    """Return the calls a second of one round."""
    began = time.perf_counter()
    assert way(executor, calls) == list(range(calls))
    return calls / (time.perf_counter() - began)


def main() -> None:
    """Print a row for each way to make calls."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("calls", nargs="?", type=int, default=3000, help="in a round (%(default)s)")
    calls = parser.parse_args().calls
    ways = (
        ("`submit`", by_submit, calls),
        ("`map`", by_map, calls),
        ("`map` with `chunksize=100`", partial(by_map, chunksize=100), 10 * calls),
    )
    print_head("calls a second", "`pymw.Executor`", "`ProcessPoolExecutor`", "loky")
    with (
        pymw.Executor(WORKERS) as ours,
        loky.ProcessPoolExecutor(WORKERS) as of_loky,
        ProcessPoolExecutor(WORKERS) as standard,
    ):
        # The standard one forks, so it starts its workers before the others have pipes to inherit.
        for executor in (standard, ours, of_loky):
            by_submit(executor, calls)
        for title, way, count in ways:
            rounds = [[rate(way, each, count) for each in (ours, standard, of_loky)] for _ in range(ROUNDS)]
            medians = [f"{statistics.median(rates):,.0f}" for rates in zip(*rounds, strict=True)]
            print_row(f"{count:,} calls by {title}", *medians)


if __name__ == "__main__":
    main()
