"""pymw.Pool: the methods of multiprocessing.Pool, on a pymw.Executor."""

from __future__ import annotations

import multiprocessing.pool
import threading
from collections.abc import Callable, Iterable, Mapping, Sized
from concurrent.futures import Future
from types import TracebackType
from typing import TYPE_CHECKING, Any, TypeVar

from pymw.executor.pool_executor import PoolExecutor
from pymw.executor.pool_results import (
    AsyncResult,
    Callback,
    Handler,
    IMapIterator,
    IMapIteratorOfRun,
    IMapUnorderedIterator,
    MapResult,
)
from pymw.executor.worker_handle import RemoteWorker, WorkerHandle
from pymw.tasks import checks, unknown_options
from pymw.tasks.options import DECLARATIONS

if TYPE_CHECKING:
    from multiprocessing.context import BaseContext

T = TypeVar("T")

# Programs compare a pool's `_state` with multiprocessing's constants, and its __del__ and __repr__ read it.
RUN, CLOSE, TERMINATE = "RUN", "CLOSE", "TERMINATE"


class Pool(multiprocessing.pool.Pool):
    """A drop-in for multiprocessing.Pool, on this computer's cores or on any other interface.

    Where the original would hang, calls raise: WorkerDied if they kill their worker, and BrokenProcessPool
    after `terminate` or a failed initializer (with volunteers, the initializer's own exception). The
    exception of a callback is logged. If several calls of a `map` fail, it raises that of the first item.

    This example uses two cores. `pymw.Pool(interface="boinc", project="lab")` would use volunteers.

        >>> import pymw
        >>> with pymw.Pool(2) as pool:
        ...     print(pool.map(abs, [-1, -2, -3]))
        ...     print(pool.apply_async(pow, (2, 10)).get())
        [1, 2, 3]
        1024
    """

    # The base class is for isinstance. Its threads and queues do not exist, so its __init__ is not called.

    _is_leaving_block = False

    def __init__(
        self,
        processes: int | None = None,
        initializer: Callable[..., object] | None = None,
        initargs: Iterable[Any] = (),
        maxtasksperchild: int | None = None,
        context: BaseContext | None = None,
        **options: Any,
    ) -> None:
        """Open an interface.

        Args:
            processes: The number of processes; None: one for each core. With volunteers or a cluster, it is
                only the size that libraries see.
            initializer: A function that each process calls before its first call.
            initargs: Its arguments, as they are now. With volunteers, the global variables that it reads are
                as they are when you submit.
            maxtasksperchild: The number of tasks after which a process is replaced. With volunteers, any
                number means keep_process=False, and 1 means fresh=True, unless you set keep_process=True.
            context: The multiprocessing context of the locks and queues in `initargs`.
            options: As Master's, such as interface="boinc", project="lab" or timeout=60.

        Raises:
            InterfaceError: The interface cannot be used.
            FunctionError: The initializer cannot be sent.
            TypeError, ValueError: An argument has a wrong value.
        """
        self._state = TERMINATE  # for __del__, if an argument is refused
        unknown_options.check(options, DECLARATIONS, unknown_options.OF_POOL)
        if processes is not None and checks.whole("processes", processes, None) < 1:
            raise ValueError("Number of processes must be at least 1")
        if maxtasksperchild is not None and not (isinstance(maxtasksperchild, int) and maxtasksperchild > 0):
            raise ValueError("maxtasksperchild must be a positive int or None")
        self._executor = PoolExecutor(
            processes, context, initializer, tuple(initargs), max_tasks_per_child=maxtasksperchild, **options
        )
        self._handler = Handler()
        self._closer: threading.Thread | None = None
        if initializer is not None:  # it may be all that the workers do, such as a loop that reads a queue
            self._repopulate_pool()
        self._state = RUN

    @property
    def size(self) -> int:
        """The number of processes now. Libraries use it to decide how many calls they make at once."""
        return self._executor._max_workers

    @size.setter
    def size(self, size: int) -> None:
        self._executor._max_workers = size

    _processes = size

    def apply(
        self, func: Callable[..., T], args: Iterable[Any] = (), kwds: Mapping[str, Any] | None = None
    ) -> T:
        """Return func(*args, **kwds), computed in a task."""
        return self.apply_async(func, args, kwds).get()

    def apply_async(
        self,
        func: Callable[..., T],
        args: Iterable[Any] = (),
        kwds: Mapping[str, Any] | None = None,
        callback: Callback | None = None,
        error_callback: Callback | None = None,
    ) -> AsyncResult[T]:
        """Submit func(*args, **kwds), and return its result object at once.

        `callback` gets the value, or `error_callback` the exception, before the result is ready.
        """
        self._check_running()
        future: Future[T] = self._executor.submit(func, *args, **(kwds or {}))
        result = AsyncResult[T](self, self._handler, callback, error_callback)
        future.add_done_callback(result.take_future)
        return result

    def map(self, func: Callable[[Any], T], iterable: Iterable[Any], chunksize: int | None = None) -> list[T]:
        """Return the list of func(item) for all items.

        If calls raise exceptions, the first of these is raised when all calls have ended.
        """
        return self._map(func, iterable, _single_argument, chunksize, is_async=False).get()

    def starmap(
        self, func: Callable[..., T], iterable: Iterable[Iterable[Any]], chunksize: int | None = None
    ) -> list[T]:
        """Return the list of func(*item) for all items, like `map`."""
        return self._map(func, iterable, tuple, chunksize, is_async=False).get()

    def map_async(  # type: ignore[override]
        self,
        func: Callable[[Any], T],
        iterable: Iterable[Any],
        chunksize: int | None = None,
        callback: Callback | None = None,
        error_callback: Callback | None = None,
    ) -> MapResult[T]:
        """Begin a `map`, and return its result object at once. The callbacks are as for `apply_async`."""
        return self._map(func, iterable, _single_argument, chunksize, callback, error_callback)

    def starmap_async(
        self,
        func: Callable[..., T],
        iterable: Iterable[Iterable[Any]],
        chunksize: int | None = None,
        callback: Callback | None = None,
        error_callback: Callback | None = None,
    ) -> MapResult[T]:
        """Begin a `starmap`, like `map_async`."""
        return self._map(func, iterable, tuple, chunksize, callback, error_callback)

    def _map(
        self,
        func: Callable[..., T],
        iterable: Iterable[Any],
        as_arguments: Callable[[Any], tuple[Any, ...]],
        chunksize: int | None,
        callback: Callback | None = None,
        error_callback: Callback | None = None,
        is_async: bool = True,
    ) -> MapResult[T]:
        self._check_running()
        items = list(iterable)
        if chunksize is None:
            chunksize = self._executor.usual_chunksize(len(items))
        else:  # programs compute len(items) // processes, and multiprocessing then returns a list of None
            chunksize = max(1, checks.whole("chunksize", chunksize, None))
        feeder = self._executor.feeder(func, map(as_arguments, items), len(items), chunksize)
        result = MapResult[T](self, self._handler, callback, error_callback)
        if is_async:
            result.series = feeder.series
            feeder.start(result, first_here=True)
            return result
        try:
            with self._handler.noting_ctrl_c():
                feeder.run(result)
            result.get()
        except BaseException as error:
            feeder.mark(error)
            raise
        return result

    def imap(  # type: ignore[override]
        self, func: Callable[[Any], T], iterable: Iterable[Any], chunksize: int = 1
    ) -> IMapIterator[T]:
        """Return an iterator of func(item) for all items. Another thread reads a generator as tasks end."""
        return self._imap(func, iterable, chunksize, IMapIterator)

    def imap_unordered(  # type: ignore[override]
        self, func: Callable[[Any], T], iterable: Iterable[Any], chunksize: int = 1
    ) -> IMapIterator[T]:
        """Like `imap`, but the values come as their tasks end."""
        return self._imap(func, iterable, chunksize, IMapUnorderedIterator)

    def _imap(
        self, func: Callable[[Any], T], iterable: Iterable[Any], chunksize: int, kind: type[IMapIterator[T]]
    ) -> IMapIterator[T]:
        self._check_running()
        if checks.whole("chunksize", chunksize, None) < 1:
            raise ValueError(f"Chunksize must be 1+, not {chunksize}")
        length = len(iterable) if isinstance(iterable, Sized) else None
        feeder = self._executor.feeder(func, map(_single_argument, iterable), length, chunksize)
        iterator = kind(self, self._handler, feeder.series)
        # A generator may wait for something that the caller does next.
        feeder.start(iterator, first_here=length is not None)
        return iterator if feeder.series is None else IMapIteratorOfRun(iterator, feeder.series)

    def close(self) -> None:
        """Accept no more calls. The processes end when all submitted calls have ended."""
        if self._state == RUN:
            self._state = CLOSE
            self._closer = threading.Thread(target=self._finish, name="pymw pool closes", daemon=True)
            self._closer.start()

    def _finish(self) -> None:
        self._handler.wait()
        self._executor.wait_for_initializers()
        if self._state == CLOSE:
            self._executor.shutdown()
        self._handler.stop()

    def terminate(self) -> None:
        """Stop all calls at once. Their results raise BrokenProcessPool, and no more callbacks are called.

        Volunteers still finish the calls of a run once the program has said that you may stop it.
        """
        if self._state != TERMINATE:
            self._state = TERMINATE
            self._handler.stop()
            if self._is_leaving_block:  # that is a pool's usual end, so it waits for the first spot checks
                self._executor._withdraw_and_close()
            else:
                self._executor.kill_workers()

    def join(self) -> None:
        """Wait until the processes have ended. Raises ValueError unless the pool is closed or terminated."""
        if self._state == RUN:
            raise ValueError("Pool is still running")
        if self._closer is not None:
            self._closer.join()
        self._handler.join()

    def __enter__(self) -> Pool:
        self._check_running()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, frames: TracebackType | None
    ) -> None:
        is_leaving = kind is not None or self._handler.is_interrupted  # the program may have caught Ctrl-C
        if is_leaving and self._executor.can_detach:  # volunteers' jobs of a run continue
            self._state = TERMINATE
            self._handler.stop()
            if kind is None:
                self._executor.detach()
            else:
                self._executor.__exit__(kind, error, frames)
        self._is_leaving_block = not is_leaving
        self.terminate()

    def __repr__(self) -> str:
        return f"<pymw.Pool state={self._state} pool_size={self.size}>"

    def __del__(self) -> None:
        if self._state == RUN:
            self._handler.stop()  # no result is pending: each one refers to its pool
            multiprocessing.pool.Pool.__del__(self)  # its ResourceWarning

    def _check_running(self) -> None:
        if self._state != RUN:
            raise ValueError("Pool not running")

    # Private in multiprocessing as well, but programs have no other way to count or watch the workers.

    @property
    def _pool(self) -> list[WorkerHandle] | list[RemoteWorker]:
        handles = self._repopulate_pool()
        return [RemoteWorker()] * self.size if handles is None else handles

    def _repopulate_pool(self) -> list[WorkerHandle] | None:
        try:
            return self._executor.start_workers()
        except BaseException:
            self._executor.kill_workers()
            raise


def _single_argument(item: Any) -> tuple[Any]:
    return (item,)
