"""Spreads work that releases the GIL over threads: downloads, hashes and compression."""

import os
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import TypeVar

Item = TypeVar("Item")
Value = TypeVar("Value")

_CONNECTIONS = 8


def in_parallel(function: Callable[[Item], Value], items: Iterable[Item]) -> list[Value]:
    """Return the function's value for each item; for work that mostly waits for the network."""
    return list(_in_order(function, items, _CONNECTIONS))


def on_all_cores(function: Callable[[Item], Value], items: Iterable[Item]) -> Iterator[Value]:
    """Yield the function's value for each item. Only a few items are in memory at once."""
    return _in_order(function, items, os.cpu_count() or 1)


def _in_order(function: Callable[[Item], Value], items: Iterable[Item], threads: int) -> Iterator[Value]:
    pool = ThreadPoolExecutor(threads, "pymw packages")
    running = deque[Future[Value]]()
    try:
        for item in items:
            running.append(_started(pool, function, item))
            if len(running) > 2 * threads:
                yield running.popleft().result()
        while running:
            yield running.popleft().result()
    finally:
        pool.shutdown(cancel_futures=True)


def _started(pool: ThreadPoolExecutor, function: Callable[[Item], Value], item: Item) -> Future[Value]:
    try:
        return pool.submit(function, item)
    except RuntimeError:  # a program that is ending gets no new threads, but still waits for its tasks
        done = Future[Value]()
        done.set_result(function(item))
        return done
