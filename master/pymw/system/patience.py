"""Calls that may wait for a silent network, in threads that the end of the program does not wait for.

Nothing can wake a thread that is connecting to a computer which swallows its packets. Python's own
ThreadPoolExecutor joins its threads when the program ends, so Ctrl-C would take effect only after all their
timeouts.
"""

from __future__ import annotations

import concurrent.futures
import queue
import threading
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial
from typing import Any, TypeVar

T = TypeVar("T")

_STEP = 0.2  # seconds between two questions whether to keep waiting


def call(function: Callable[[], None], may_wait: Callable[[], bool]) -> bool:
    """Call a function in a thread, and wait while `may_wait` allows it; return whether it has returned.

    Raises what the function raises in that time.
    """
    future: Future[None] = Future()
    try:
        threading.Thread(target=_run, args=(future, function), name="pymw closes", daemon=True).start()
    except RuntimeError:  # from Python 3.12 on, a program that is ending gets no more threads
        if not may_wait():
            return False
        _run(future, function)
    while not concurrent.futures.wait([future], _STEP).done:
        if not may_wait():
            return False
    future.result()
    return True


class DaemonExecutor(concurrent.futures.Executor):
    """Makes calls in a few daemon threads. Call `shutdown` to end them."""

    def __init__(self, threads: int, name: str) -> None:
        self._calls: queue.SimpleQueue[tuple[Future[Any], Callable[[], Any]] | None] = queue.SimpleQueue()
        self._lock = threading.Lock()
        self._is_shut_down = False
        self._threads = [threading.Thread(target=self._work, name=name, daemon=True) for _ in range(threads)]
        for thread in self._threads:
            thread.start()

    def submit(self, fn: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        future: Future[T] = Future()
        with self._lock:
            if self._is_shut_down:
                raise RuntimeError("cannot schedule new futures after shutdown")
            self._calls.put((future, partial(fn, *args, **kwargs)))
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """End the threads. The calls that have not begun are always cancelled."""
        with self._lock:
            self._is_shut_down = True
            for _ in self._threads:
                self._calls.put(None)
        if wait:
            for thread in self._threads:
                thread.join()

    def _work(self) -> None:
        for future, function in iter(self._calls.get, None):
            if self._is_shut_down:
                future.cancel()
            _run(future, function)
            del future, function  # they may hold a file's contents


def _run(future: Future[T], function: Callable[[], T]) -> None:
    if not future.set_running_or_notify_cancel():
        return
    try:
        future.set_result(function())
    except BaseException as error:
        future.set_exception(error)
