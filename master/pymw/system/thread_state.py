"""Lets other threads continue what a thread of the program has begun, with that thread's state.

    decimal.getcontext().prec = 50
    Parallel(n_jobs=2)(delayed(root)(n) for n in range(40))    # callbacks submit all but the first four

Many settings exist once for each thread, and a new thread has their defaults. Most are context variables,
which `with_context` passes on. The others can be read only by their own thread, so an `Origin` keeps them.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Hashable, Iterator
from contextlib import contextmanager
from contextvars import Context, ContextVar, copy_context
from functools import partial
from typing import Any, TypeVar

from pymw.system import shared_tables

T = TypeVar("T")

_origin: ContextVar[Origin | None] = ContextVar("pymw.origin", default=None)


def present_context() -> Context:
    """Return a copy of this thread's context variables."""
    context = copy_context()
    # decimal changes its variable in place, so both threads would share it.
    if decimal := shared_tables.imported_module("decimal"):
        context.run(decimal.setcontext, decimal.getcontext().copy())
    return context


def with_context(function: Callable[..., T]) -> Callable[..., T]:
    """Return the function with this thread's present context variables, for one call in any thread."""
    return partial(present_context().run, function)


class Origin:
    """The thread that submits the first of several calls, and what PyMW has last read of its state."""

    def __init__(self) -> None:
        self._thread = threading.current_thread()
        self._readings: dict[Hashable, Any] = {}

    @contextmanager
    def submitting(self) -> Iterator[None]:
        """Let `read` return this origin's state during a block, in any thread."""
        token = _origin.set(self)
        try:
            yield
        finally:
            _origin.reset(token)

    def read(self, key: Hashable, reader: Callable[[], T]) -> T:
        """Return what the reader has last returned in the origin's thread, if it has run there."""
        if threading.current_thread() is self._thread:
            self._readings[key] = reader()
        return self._readings[key] if key in self._readings else reader()


def read(key: Hashable, reader: Callable[[], T]) -> T:
    """Return some state of the thread for which this one submits a call. That is usually this thread."""
    origin = _origin.get()
    return reader() if origin is None else origin.read(key, reader)
