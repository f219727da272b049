"""Pickles locks, thread-local data and context variables: each process gets its own.

    LOCK = threading.Lock()
    def count(word):
        with LOCK: COUNTS[word] += 1

    master.submit(count, "a")  # pickle refuses a lock; with multiprocessing, each process would have its own

That holds for those in globals, in closures and in attributes of a class. A lock as an argument is still
refused: the caller wants to share it, which is impossible.
"""

from __future__ import annotations

import contextvars
import functools
import threading
import weakref
from collections.abc import Iterator
from typing import Any

from pymw_worker.task_process import absent, program_state

from pymw.programs.changes.digests import Hash
from pymw.programs.graph.names import names_of
from pymw.programs.pickles.cells import cell_contents
from pymw.programs.pickles.reductions import with_state_setter
from pymw.system import thread_state

_FACTORIES = {type(factory()): factory for factory in (threading.Lock, threading.RLock, threading.local)}
_TYPES = frozenset([*_FACTORIES, contextvars.ContextVar])
# By id: objects that each worker process gets from an Executor's initializer, which inherits them as its
# arguments or creates new ones, and may assign them to globals.
inherited: weakref.WeakValueDictionary[int, Any] = weakref.WeakValueDictionary()


def is_per_process(obj: Any) -> bool:
    """Return whether each process has its own such object, or inherits it."""
    return type(obj) in _TYPES or id(obj) in inherited


def used_by(definition: Any) -> Iterator[Any]:
    """Yield the synchronizers in a class's attributes, or in a function's globals and closure."""
    if isinstance(definition, type):
        values = list(vars(definition).values())
    else:
        values = [definition.__globals__.get(name) for name in names_of(definition.__code__).globals]
        for cell in definition.__closure__ or ():
            values += cell_contents(cell)
    for value in values:  # the list grows meanwhile, by the parts of events, semaphores and queues
        if is_per_process(value):
            yield value
        elif type(value).__module__ in ("threading", "queue") and not isinstance(value, threading.Thread):
            values += getattr(value, "__dict__", {}).values()


def reduce_as_new(obj: Any) -> Any:
    """Return how to pickle a synchronizer as a new one, which is unlocked and empty."""
    if id(obj) in inherited:
        cause = RuntimeError("only the initializer of an Executor can pass it to the tasks")
        return absent.stand_in, (type(obj).__name__, cause)
    if type(obj) is not contextvars.ContextVar:
        return _FACTORIES[type(obj)], ()
    try:
        default = contextvars.Context().run(obj.get)  # in an empty context it has its default
    except LookupError:
        return contextvars.ContextVar, (obj.name,)
    make: Any = contextvars.ContextVar
    return functools.partial(make, obj.name, default=default), ()


def with_thread_state(obj: Any, reduction: Any) -> Any:
    """Add what this thread has set in a context variable or threading.local to its `reduce_as_new`."""
    make, arguments = reduction
    if type(obj) is threading.local:
        attributes = thread_state.read(obj, lambda: vars(obj)).copy()
        # Programs often keep a thread's connection there, which must stay behind.
        picklable = {name: value for name, value in attributes.items() if Hash().of(value)}
        return make, arguments, picklable
    if type(obj) is contextvars.ContextVar and obj in contextvars.copy_context():
        return with_state_setter(make, arguments, [obj.get()], program_state.set_context)
    return reduction
