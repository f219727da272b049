"""pymw.replace_pools: gives PyMW's pools to libraries that create their own.

A library has usually run `from multiprocessing import Pool` long before, so replacing that name would come
too late. Instead the classes get a `__new__` that returns our object inside the `with` block.
"""

from __future__ import annotations

import multiprocessing.pool
import os
import sys
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from contextlib import contextmanager
from contextvars import ContextVar
from traceback import walk_stack
from typing import Any

from pymw.executor.blocks import Block
from pymw.executor.pool import Pool
from pymw.executor.process_pool import Executor, replaced_for
from pymw.programs.own_modules import import_hook

_NO_POOL_ADVICE = (
    "It replaces only a multiprocessing.Pool or ProcessPoolExecutor that this thread creates inside it: ask "
    'your library for more than one process, or use joblib.parallel_config("pymw", ...) if it uses joblib'
)
# The innermost block of this thread; None outside of all.
_block: ContextVar[Block | None] = ContextVar("pymw.replace_pools", default=None)


@contextmanager
def replace_pools(**options: Any) -> Iterator[None]:
    """Make each process pool that this thread creates inside the `with` block one of PyMW's.

    multiprocessing.Pool, and the Pool of the package multiprocess, become a pymw.Pool. A ProcessPoolExecutor
    becomes a pymw.Executor. Thread pools, subclasses and existing pools stay as they are.

    Example::

        with pymw.replace_pools(interface="boinc", project="lab"):
            results = mesa.batch_run(Model, parameters, number_processes=None)

    Args:
        options: As Master's, such as interface="boinc", project="lab" or timeout=60. On volunteers,
            keep_process is True unless you set it, or the pool limits the tasks of a process.
    """
    _redirect(multiprocessing.pool.Pool, Pool)
    _redirect(ProcessPoolExecutor, Executor)
    import_hook.when_imported("multiprocess.pool", lambda module: _redirect(module.Pool, Pool))
    block = Block("replace_pools(...)", options, _NO_POOL_ADVICE)
    token = _block.set(block)
    try:
        yield
    finally:
        _block.reset(token)
    block.warn_if_unused()


def _redirect(theirs: Any, ours: Any) -> None:
    """Let a class create instances of ours while a block is open.

    This is never undone: after `del cls.__new__`, CPython refuses all arguments of the class.
    """

    def create(cls: type, /, *args: Any, **kwargs: Any) -> Any:
        block = _block.get()
        if block is None or cls is not theirs:
            return object.__new__(cls)
        block.is_used = True  # already now: a library may keep its pool, and use it after the block
        frames = (frame for frame, _ in walk_stack(sys._getframe()))
        callers = {frame.f_code: str(frame.f_globals.get("__name__")) for frame in frames}

        def initialize(pool: Any, /, *args: Any, **kwargs: Any) -> None:
            token = replaced_for.set(callers)
            try:
                ours.__init__(pool, *args, **{**block.options, **kwargs})
            finally:
                replaced_for.reset(token)

        with_options = {"__init__": initialize, "__module__": ours.__module__}
        pool: Any = object.__new__(type(ours.__name__, (ours,), with_options))
        if not isinstance(pool, theirs):  # otherwise Python calls it
            pool.__init__(*args, **kwargs)
        return pool

    if "__new__" not in vars(theirs):
        theirs.__new__ = staticmethod(create)


if hasattr(os, "register_at_fork"):  # a task's own pools are for the computer that runs it
    os.register_at_fork(after_in_child=lambda: _block.set(None))
