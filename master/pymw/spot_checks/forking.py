"""Linux: forks a program in which any thread may be computing, without running any of the program's code.

os.fork does not suit a spot check:

* It runs the handlers of C libraries and of Python in the program. OpenBLAS's deadlocks if another thread is
  multiplying matrices, and jax's warns.
* In the fork it runs further handlers, and frees what other threads have in a `threading.local`, all before
  there is a sandbox. A SQLite connection would then delete the journal of the program's transaction.

So this module calls the C library's `_Fork`, which runs no handlers, and repairs the fork's interpreter
itself. Until that is done, the fork must not run a line of Python: it would offer the GIL to a thread that
no longer exists, and wait forever. Therefore the steps are built-in functions, which lazy iterators call.

A lock that another thread has held stays locked in the fork. hangs.py notices if a call needs one.
"""

from __future__ import annotations

import _imp
import ctypes
import errno
import gc
import os
import sys
import sysconfig
import threading
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import partial
from itertools import chain, repeat, starmap, tee
from operator import methodcaller
from typing import Any

Step = Callable[[], object]

_thread_data: list[Any] = []  # in a fork: what the program's threads have had in each threading.local
_handler_lists: list[list[Step]] = []  # in a fork: Python's own list of `after_in_child` handlers
_postponed: list[Step] = []  # the handlers that were in it


def _marker() -> None:
    """Do nothing. The only list that has this function is Python's list of `after_in_child` handlers."""


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_marker)


def is_possible() -> bool:
    """Return whether this system has `_Fork` (glibc 2.34), and a GIL keeps other threads out of Python."""
    if sys.platform != "linux" or sys.implementation.name != "cpython":
        return False
    return not sysconfig.get_config_var("Py_GIL_DISABLED") and hasattr(ctypes.PyDLL(None), "_Fork")


def fork() -> int:
    """Do what os.fork does, but leave the handlers to `run_handlers`. Raises OSError.

    The fork's garbage collector is off, and nothing traces it.
    """
    steps: list[Step] = [
        partial(sys.settrace, None),
        partial(sys.setprofile, None),
        gc.disable,
        gc.unfreeze,  # or gc.get_referrers would miss the frozen objects
        partial(_thread_data.extend, _data_of_threads()),
        partial(_handler_lists.extend, filter(list.__instancecheck__, _referrers([_marker]))),
        partial(_postponed.extend, chain.from_iterable(_handler_lists)),
        partial(deque, map(list.clear, _handler_lists)),
    ]
    child = _fork(steps)
    if not child:
        # The C libraries still count on the program's threads, and their handlers would wait for them.
        os.fork = partial(_fork, [])
    return child


def run_handlers() -> None:
    """In a fork: run the `after_in_child` handlers that `fork` has postponed."""
    for handlers in _handler_lists:
        handlers[:0] = _postponed
    for handler in _postponed:
        with suppress(Exception):  # such as one that releases a lock, which no `before` handler has taken
            handler()


def _fork(first_steps: list[Step]) -> int:
    """Fork, and take these steps in the fork before its interpreter is repaired. Raises OSError."""
    libc = ctypes.PyDLL(None, use_errno=True)  # unlike CDLL, it keeps the GIL
    repair = ctypes.PYFUNCTYPE(None)(("PyOS_AfterFork_Child", ctypes.pythonapi))
    steps_by_result = {0: [*first_steps, repair]}
    for_steps, for_caller = tee(starmap(libc._Fork, [()]))
    steps = chain.from_iterable(map(steps_by_result.get, for_steps, repeat([])))
    child: int = -1
    _imp.acquire_lock()  # as in os.fork; in the fork, `repair` releases it
    try:
        deque(map(methodcaller("__call__"), steps))
        child = next(for_caller)
    finally:
        if child:
            _imp.release_lock()
    if child < 0:
        number = ctypes.get_errno() or errno.EAGAIN
        raise OSError(number, os.strerror(number))
    return child


def _data_of_threads() -> Iterator[Any]:
    """Return a lazy iterator that has the dictionary of each thread in each threading.local."""
    instances = _referrers(_with_subclasses(threading.local))  # an instance refers to its class
    tables = chain.from_iterable(map(gc.get_referents, instances))
    return chain.from_iterable(map(gc.get_referents, tables))


def _referrers(objects: Iterable[object]) -> Iterator[Any]:
    """Return a lazy iterator over what refers to these. Unlike gc.get_objects, it copies no memory pages."""
    return chain.from_iterable(starmap(gc.get_referrers, [tuple(objects)]))


def _with_subclasses(base: type) -> list[type]:
    subclasses: list[type] = type.__subclasses__(base)
    return [base, *(each for subclass in subclasses for each in _with_subclasses(subclass))]
