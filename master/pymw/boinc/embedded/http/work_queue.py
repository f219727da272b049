"""Threads that work for the event loop, which never waits for them.

Each piece of work has a fixed cost, such as a transaction or the journal of a file system. So a thread takes
several pieces at once where many wait, and tells the event loop about all of them together.
"""

from __future__ import annotations

import asyncio
import logging
import queue
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from typing import Any, TypeVar

log = logging.getLogger(__name__)

Outcome = tuple[Any, BaseException | None]  # what a piece of work returned, or raised
_Order = tuple[Callable[..., Any], "asyncio.Future[Any]"]

T = TypeVar("T")
_THREADS = 4  # more would cost processor time, and make the scheduler wait longer for the GIL
_MOST = 8  # pieces of work that a thread takes at once


class WorkQueue(ABC):
    """Runs functions in threads. Subclasses define `perform`."""

    def __init__(self, name: str, threads: int, most: int) -> None:
        """Start the threads. most: pieces of work that one takes at once."""
        self._most = most
        self._new = list[_Order]()  # since the event loop last waited
        self._orders: queue.SimpleQueue[_Order | None] = queue.SimpleQueue()
        self._threads = [
            threading.Thread(target=self._run, name=f"{name}-{number}", daemon=True)
            for number in range(threads)
        ]
        for thread in self._threads:
            thread.start()

    @abstractmethod
    def perform(self, works: Sequence[Callable[..., Any]]) -> list[Outcome]:
        """Run these functions, in a thread; return an outcome for each."""

    @property
    def waiting(self) -> int:
        """How many pieces of work no thread has begun."""
        return self._orders.qsize()

    def order(self, work: Callable[..., Any]) -> asyncio.Future[Any]:
        """Queue a function, and return a future for its result."""
        loop = asyncio.get_running_loop()
        future: asyncio.Future[Any] = loop.create_future()
        if not self._new:
            loop.call_soon(self._hand_over_new)
        self._new.append((work, future))
        return future

    def close(self) -> None:
        """Finish the queued work, and end the threads."""
        self._hand_over_new()
        for _ in self._threads:
            self._orders.put(None)
        for thread in self._threads:
            thread.join()

    def hand_over(self, orders: Sequence[_Order]) -> None:
        """Queue work whose futures exist already."""
        for order in orders:
            self._orders.put(order)

    def _hand_over_new(self) -> None:
        """Wake the threads when the event loop has nothing else to do: only then they can run."""
        new, self._new = self._new, []
        self.hand_over(new)

    def _run(self) -> None:
        while (order := self._orders.get()) is not None:
            orders = [order, *self._more()]
            try:
                outcomes = self.perform([work for work, _ in orders])
            except Exception as error:  # this thread must carry out the next orders
                log.exception("work of the server has failed")
                outcomes = [(None, error)] * len(orders)
            futures = [future for _, future in orders]
            futures[0].get_loop().call_soon_threadsafe(settle, futures, outcomes)

    def _more(self) -> list[_Order]:
        """Take this thread's share of the other orders."""
        orders = list[_Order]()
        for _ in range(min(self._most - 1, self._orders.qsize() // len(self._threads))):
            try:
                order = self._orders.get_nowait()
            except queue.Empty:
                break
            if order is None:  # this thread's end, or another's
                self._orders.put(None)
                break
            orders.append(order)
        return orders


def settle(futures: Sequence[asyncio.Future[Any]], outcomes: Sequence[Outcome]) -> None:
    """Give futures their outcomes, in the event loop."""
    for future, (result, error) in zip(futures, outcomes, strict=True):
        if future.done():  # the request was cancelled
            continue
        if error is None:
            future.set_result(result)
        else:
            future.set_exception(error)


class Disk(WorkQueue):
    """Runs file operations, which mostly wait for the disk.

    When several threads sync at the same time, a journalling file system writes its journal only once.
    """

    def __init__(self) -> None:
        super().__init__("pymw-project-disk", _THREADS, _MOST)

    async def run(self, work: Callable[[], T]) -> T:
        """Call work() in a thread. Raises what it raises."""
        result: T = await self.order(work)
        return result

    def perform(self, works: Sequence[Callable[..., Any]]) -> list[Outcome]:
        """Run them one after the other."""
        return [_outcome(work) for work in works]


def _outcome(work: Callable[..., Any]) -> Outcome:
    try:
        return work(), None
    except Exception as error:
        return None, error
