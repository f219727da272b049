"""Linux: forks a program in which any thread may be computing, without running any of the program's code.

os.fork does not suit a spot check:

* It runs the handlers of C libraries and of Python in the program. OpenBLAS's deadlocks if another thread is
  multiplying matrices, and jax's warns.
* In the fork it runs further handlers, and frees what belongs to other threads, such as the values of a
  `threading.local` or a `ContextVar`, all before there is a sandbox. A SQLite connection would then delete
  the journal of the program's transaction.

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
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from functools import partial
from itertools import chain, repeat, starmap, tee
from operator import methodcaller
from typing import Any

from pymw.spot_checks.hold import Hold

Step = Callable[[], object]

# Each PyThreadState begins with the pointers `prev`, `next` and `interp` (Include/cpython/pystate.h).
_LINKS_SIZE = 2 * ctypes.sizeof(ctypes.c_void_p)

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
    if sysconfig.get_config_var("Py_GIL_DISABLED") or not hasattr(ctypes.PyDLL(None), "_Fork"):
        return False
    after_links = ctypes.c_void_p.from_address(_c_function("PyThreadState_Get")() + _LINKS_SIZE)
    return bool(after_links.value == _c_function("PyInterpreterState_Get")())


def fork(hold: Hold) -> int:
    """Do what os.fork does, but leave the handlers to `run_handlers`. Raises OSError.

    The fork's garbage collector is off, and nothing traces it. The program's Python threads stand still until
    the fork releases `hold`.
    """
    steps: list[Step] = [
        partial(sys.settrace, None),
        partial(sys.setprofile, None),
        gc.disable,
        gc.unfreeze,  # or gc.get_referrers would miss the frozen objects
        _hiding_other_threads(),
        partial(_handler_lists.extend, filter(list.__instancecheck__, _referrers(_marker))),
        partial(_postponed.extend, chain.from_iterable(_handler_lists)),
        partial(deque, map(list.clear, _handler_lists)),
    ]
    child = _fork(steps, hold.steps_of_program())
    if not child:
        # The C libraries still count on the program's threads, and their handlers would wait for them.
        os.fork = partial(_fork, [], [])
    return child


def run_handlers() -> None:
    """In a fork: run the `after_in_child` handlers that `fork` has postponed."""
    for handlers in _handler_lists:
        handlers[:0] = _postponed
    for handler in _postponed:
        with suppress(Exception):  # such as one that releases a lock, which no `before` handler has taken
            handler()


def _fork(first_steps: list[Step], own_steps: list[Step]) -> int:
    """Fork, and take the first steps in the fork before its interpreter is repaired. Raises OSError.

    This process takes its own steps before any other thread gets the GIL.
    """
    libc = ctypes.PyDLL(None, use_errno=True)  # unlike CDLL, it keeps the GIL
    repair = ctypes.PYFUNCTYPE(None)(("PyOS_AfterFork_Child", ctypes.pythonapi))
    steps_by_result = {0: [*first_steps, repair]}
    for_steps, for_caller = tee(starmap(libc._Fork, [()]))
    steps = chain.from_iterable(map(steps_by_result.get, for_steps, repeat(own_steps)))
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
    return int(child)


def _hiding_other_threads() -> Step:
    """Return a step after which the repair finds no other thread, and so frees none of their objects.

    The repair follows the links from the newest thread state and from this thread's. So the step adds an
    empty thread state, and cuts the links of both.
    """
    new_state = _c_function("PyThreadState_New", ctypes.c_void_p)
    memset = _c_function("memset", ctypes.c_void_p, ctypes.c_int, ctypes.c_size_t)
    newest = map(new_state, [_c_function("PyInterpreterState_Get")()])
    states = chain(newest, [_c_function("PyThreadState_Get")()])
    return partial(deque, map(memset, states, repeat(0), repeat(_LINKS_SIZE)))


def _c_function(name: str, *argument_types: Any) -> Any:
    """Return a function of Python or the C library that returns a pointer. It keeps the GIL."""
    return ctypes.PYFUNCTYPE(ctypes.c_void_p, *argument_types)((name, ctypes.pythonapi))


def _referrers(target: object) -> Iterator[Any]:
    """Return a lazy iterator over what refers to it. Unlike gc.get_objects, it copies no memory pages."""
    return chain.from_iterable(map(gc.get_referrers, [target]))
