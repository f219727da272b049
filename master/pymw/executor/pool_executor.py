"""The Executor of a pymw.Pool: it has what a multiprocessing.Pool does and a ProcessPoolExecutor does not."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any

from pymw.errors import FunctionError
from pymw.executor.process_pool import Executor
from pymw.executor.worker_handle import WorkerHandle
from pymw.interfaces.multicore import MulticoreInterface
from pymw.maps.chunking import MEASURED
from pymw.maps.feeder import Feeder
from pymw.programs.command import Command
from pymw.system import program_end

_CHUNKS_PER_WORKER = 4  # of a map without a chunksize, as in multiprocessing
_PAUSE = 0.005  # seconds between looks at processes that are starting


class PoolExecutor(Executor):
    """Takes the arguments of Executor."""

    _replaces_forks = True

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        program_end.stop_waiting_for(self._dispatcher)  # the end of the program terminates a Pool
        self._replaces_processes = False  # so chunks are allowed: maxtasksperchild counts them, not calls

    @property
    def can_detach(self) -> bool:
        """Whether its tasks can continue after the program has ended."""
        return self._dispatcher.can_detach

    def usual_chunksize(self, length: int) -> int:
        """Return the size of a map's chunks if the program names none.

        Only our own processes have a fixed number, among which all calls can be divided in advance.
        """
        if not isinstance(self._interface, MulticoreInterface):
            return MEASURED
        return max(1, math.ceil(length / (_CHUNKS_PER_WORKER * self._interface.num_workers)))

    def feeder(
        self, fn: Callable[..., Any], calls: Iterable[tuple[Any, ...]], length: int | None, chunksize: int
    ) -> Feeder:
        """Return what submits `length` calls (None: unknown), with the function's variables as they are now.

        Where several calls should not be one task, `chunksize` is ignored. For volunteers, a size that suits
        this computer is far too small, and the interface combines calls itself.
        """
        if not self._may_chunk() or self._needs_task_for_each_call(fn):
            chunksize = 1
        many = self.for_many_calls()
        tasks = many._task_maker(fn, in_chunks=chunksize != 1, stops=False, returns_errors=True)
        # The first call may be submitted much later, by another thread. A function that cannot be sent fails
        # in each call, where programs for multiprocessing look for it.
        if not isinstance(fn, Command):
            with suppress(FunctionError):
                work = many._functions.get(tasks.chunk or self._as_sent(fn, self._options), self._options)
                self._interface.prepare(work, ([],) if tasks.chunk else (), {})
        feeder = Feeder(tasks, calls, length, chunksize, self._dispatcher.width, self._dispatcher.marks)
        self._dispatcher.width.follow(feeder.use_new_room)
        if self.can_detach:  # each task's end looks at all sources, and a program may have thousands of maps
            self.add_source(feeder)
        return feeder

    def start_workers(self) -> list[WorkerHandle] | None:
        """Start all processes, and return them; None if they are not ours. Raises FunctionError."""
        interface = self._interface
        if not isinstance(interface, MulticoreInterface):
            return None
        interface.start_processes()
        while interface.is_starting:
            time.sleep(_PAUSE)
        return [WorkerHandle(interface, process) for process in interface.processes()]

    def wait_for_initializers(self) -> None:
        """Wait until no process is in the initializer."""
        interface = self._interface
        while isinstance(interface, MulticoreInterface) and interface.is_initializing:
            time.sleep(_PAUSE)
