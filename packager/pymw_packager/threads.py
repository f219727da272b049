"""Spreads work that releases the GIL over threads: downloads, hashes and compression.

Ctrl-C waits for none of them. So they are daemons, and not those of a ThreadPoolExecutor, which Python joins
when the program ends. The next program removes the temporary files that they leave.
"""

import os
import threading
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Future, wait
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from typing import TypeVar

Item = TypeVar("Item")
Value = TypeVar("Value")

_CONNECTIONS = 8
_PERIOD = 0.2  # seconds; on Windows, Ctrl-C does not end a wait


def in_parallel(function: Callable[[Item], Value], items: Iterable[Item]) -> list[Value]:
    """Return the function's value for each item; for work that mostly waits for the network."""
    return list(_in_order(function, items, _CONNECTIONS))


def on_all_cores(function: Callable[[Item], Value], items: Iterable[Item]) -> Iterator[Value]:
    """Yield the function's value for each item. Only a few items are in memory at once."""
    return _in_order(function, items, os.cpu_count() or 1)


def start(work: Callable[[], Value], turn: AbstractContextManager[object] | None = None) -> Future[Value]:
    """Call a function in a new thread, once that has entered `turn`."""
    future = Future[Value]()

    def run() -> None:
        with turn or nullcontext():
            if future.set_running_or_notify_cancel():
                try:
                    future.set_result(work())
                except BaseException as error:
                    future.set_exception(error)

    try:
        threading.Thread(target=run, name="pymw packages", daemon=True).start()
    except RuntimeError:  # a program that is ending gets no new threads, but still waits for its tasks
        run()
    return future


def result(future: Future[Value]) -> Value:
    """Wait for a future's value in a way that Ctrl-C ends."""
    while not future.done():
        wait([future], _PERIOD)
    return future.result()


def _in_order(function: Callable[[Item], Value], items: Iterable[Item], threads: int) -> Iterator[Value]:
    turn = threading.Semaphore(threads)
    running = deque[Future[Value]]()
    is_interrupted = False
    try:
        for item in items:
            running.append(start(partial(function, item), turn))
            if len(running) > 2 * threads:
                yield result(running.popleft())
        while running:
            yield result(running.popleft())
    except KeyboardInterrupt:
        is_interrupted = True
        raise
    finally:
        begun = [future for future in running if not future.cancel()]
        if not is_interrupted:
            wait(begun)
