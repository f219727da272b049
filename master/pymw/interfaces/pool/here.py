"""Runs a task for another library's executor, in any process or thread.

Some executors run calls in threads of the program itself, without saying so: Dask with processes=False,
mpi4py with one process. There, sys.stdout and the modules belong to the program, so the task uses the
function directly, or else runs in another process (interfaces/own_processes.py).
"""

from __future__ import annotations

import os
import uuid
from collections.abc import Callable
from typing import Any

from pymw.interfaces.pool.output_files import OutputRequest

Run = Callable[[int], Any]
_masters: dict[str, Run] = {}  # the ones in this process
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_masters.clear)


def register(run: Run) -> str:
    """Register a function that runs tasks in this process by their number; return its key."""
    key = uuid.uuid4().hex
    _masters[key] = run
    return key


def forget(key: str) -> None:
    """Forget a function."""
    _masters.pop(key, None)


def run(
    key: str,
    number: int,
    digest: str,
    data: bytes | None,
    call: bytes,
    heard: str | None = None,
    wanted: OutputRequest | None = None,
    has_run: bool = False,
) -> Any:
    """Run a task. Return its Ending in the master's process, elsewhere the result of call.run_alone."""
    run_here = _masters.get(key)
    if run_here is not None:
        return run_here(number)
    from pymw.interfaces.pool import call as pool_call  # noqa: PLC0415  a master needs it only for results

    return pool_call.run_alone(digest, data, call, heard, wanted, has_run)
