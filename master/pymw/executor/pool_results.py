"""The result objects of pymw.Pool, with the same methods as those of multiprocessing."""

from __future__ import annotations

import multiprocessing
import multiprocessing.pool
import queue
import threading
from collections import deque
from collections.abc import Callable, Iterator
from concurrent.futures import CancelledError, Future
from contextlib import contextmanager
from functools import partial
from typing import Any, Generic, TypeVar

from pymw.dispatching.marks import Series
from pymw.errors import RemoteTraceback
from pymw.executor import broken_pool
from pymw.future import peek_error
from pymw.maps.map_piece import Outcomes
from pymw.system import doubts, interrupts, thread_state, unread
from pymw.tasks import checks

T = TypeVar("T")
Callback = Callable[[Any], object]


class Handler:
    """Counts the pending results of a pool, and calls their callbacks.

    Callbacks have their own thread, as in multiprocessing. So they run one at a time, and may take long or
    terminate the pool.

    Attributes:
        is_interrupted: Whether Ctrl-C has ended the program's latest wait for a result.
    """

    def __init__(self) -> None:
        self._changed = interrupts.Condition(threading.RLock())
        self._pending = 0
        self._calls: queue.SimpleQueue[Callable[[], object] | None] = queue.SimpleQueue()
        self._thread: threading.Thread | None = None
        self.is_stopped = self.is_interrupted = False

    @contextmanager
    def noting_ctrl_c(self) -> Iterator[None]:
        """Set `is_interrupted` for a block in which the program waits for a result."""
        self.is_interrupted = False
        try:
            yield
        except KeyboardInterrupt:
            self.is_interrupted = True
            raise

    def count(self, change: int) -> None:
        """Count results that have begun (1) or become ready (-1)."""
        with self._changed:
            self._pending += change
            if not self._pending:
                self._changed.notify_all()

    def wait(self) -> None:
        """Wait until no result is pending, or this is stopped."""
        with self._changed:
            self._changed.wait_for(lambda: not self._pending or self.is_stopped)

    def call_soon(self, call: Callable[[], object]) -> bool:
        """Let the thread make a call; return False if this is stopped."""
        with self._changed:
            if self.is_stopped:
                return False
            self._calls.put(call)
            if self._thread is None:
                self._thread = threading.Thread(target=self._work, name="pymw callbacks", daemon=True)
                self._thread.start()
        return True

    def _work(self) -> None:
        while (call := self._calls.get()) is not None:
            call()
            del call  # it refers to a value

    def stop(self) -> None:
        """Call no more callbacks."""
        with self._changed:
            self.is_stopped = True
            self._calls.put(None)
            self._changed.notify_all()

    def join(self) -> None:
        """Wait for the callback that runs, after `stop`."""
        if self._thread not in (None, threading.current_thread()):
            self._thread.join()


def _as_in_a_pool(error: BaseException) -> BaseException:
    """Return a call's exception with the classes that programs for multiprocessing look for."""
    error = broken_pool.matching(error)
    if isinstance(error.__cause__, RemoteTraceback):
        traceback = multiprocessing.pool.RemoteTraceback(str(error.__cause__))  # type: ignore[attr-defined]
        BaseException.__setattr__(error, "__cause__", traceback)  # its own class may be a frozen dataclass
    return error


@contextmanager
def _reading(series: Series) -> Iterator[None]:
    """Tell a run of a block in which the program waits for a map's values."""
    series.note_reading()
    try:
        yield
    except StopIteration:
        raise
    except BaseException as error:
        series.note_exception(error)
        if isinstance(error, KeyboardInterrupt):  # after a timeout or a call's exception, programs continue
            series.pause()
        raise


class AsyncResult(multiprocessing.pool.ApplyResult, Generic[T]):  # type: ignore[type-arg]
    """The result of Pool.apply_async."""

    def __init__(
        self, pool: object, handler: Handler, callback: Callback | None, error_callback: Callback | None
    ) -> None:
        self._pool = pool  # a program may keep only the result
        self._handler = handler
        self._callback = None if callback is None else thread_state.with_context(callback)
        self._error_callback = None if error_callback is None else thread_state.with_context(error_callback)
        self._event = threading.Event()
        self._success = False
        self._value: Any = None  # or the exception
        self._error: BaseException | None = None  # that exception as its task has it
        handler.count(1)

    def ready(self) -> bool:
        """Return whether the call has ended."""
        return self._event.is_set()

    def successful(self) -> bool:
        """Return whether the call has ended without an exception. Raises ValueError if it has not ended."""
        if not self.ready():
            raise ValueError(f"{self!r} not ready")
        return self._success

    def wait(self, timeout: float | None = None) -> None:
        """Wait until the call has ended, at most `timeout` seconds."""
        with self._handler.noting_ctrl_c():
            self._event.wait(checks.waiting_time("timeout", timeout))

    def get(self, timeout: float | None = None) -> T:
        """Return the value, or raise the call's exception.

        Raises multiprocessing.TimeoutError if the call has not ended after `timeout` seconds.
        """
        self.wait(timeout)
        if not self.ready():
            raise multiprocessing.TimeoutError
        if not self._success:
            unread.note_read(self._error)
            raise self._value
        value: T = self._value
        return value

    def take_future(self, future: Future[T]) -> None:
        """Take the value or exception of a task that has ended."""
        error = CancelledError() if future.cancelled() else peek_error(future)
        self._settle(error is None, future.result() if error is None else error)

    def _settle(self, success: bool, value: Any) -> None:
        self._success = success
        self._error = None if success else value
        self._value = value if success else _as_in_a_pool(value)
        callback = self._callback if success else self._error_callback
        if callback is None and self._callback is not None:
            unread.note_missed_callback(self._error)
        if callback is None or not self._handler.call_soon(partial(self._call_back, callback)):
            self._become_ready()

    def _call_back(self, callback: Callback) -> None:
        try:
            if not self._handler.is_stopped:
                unread.note_read(self._error)
                callback(self._value)
        except BaseException:  # in multiprocessing it ends the thread, and the pool hangs
            doubts.log_exception("a callback of the pool failed")
        self._become_ready()

    def _become_ready(self) -> None:
        self._event.set()
        self._handler.count(-1)
        self._pool = self._callback = self._error_callback = None


class MapResult(AsyncResult[list[T]]):
    """The result of Pool.map_async: it is ready when all calls have ended.

    Attributes:
        series: Its calls, which a repeated map takes over if the wait for them was interrupted.
    """

    series: Series | None = None

    def __init__(
        self, pool: object, handler: Handler, callback: Callback | None, error_callback: Callback | None
    ) -> None:
        super().__init__(pool, handler, callback, error_callback)
        self._lock = threading.Lock()
        self._pieces: dict[int, Outcomes] = {}
        self._expected: int | None = None

    def wait(self, timeout: float | None = None) -> None:
        if self.series is None:
            super().wait(timeout)
            return
        with _reading(self.series):
            super().wait(timeout)
        if self.ready():
            self.series.end_reading()

    def take(self, number: int, outcomes: Outcomes) -> None:
        """As in feeder.Receiver."""
        with self._lock:
            self._pieces[number] = outcomes
            is_complete = len(self._pieces) == self._expected
        if is_complete:
            self._join_pieces()

    def expect(self, pieces: int) -> None:
        """As in feeder.Receiver."""
        with self._lock:
            self._expected = pieces
            is_complete = len(self._pieces) == pieces
        if is_complete:
            self._join_pieces()

    def _join_pieces(self) -> None:
        pieces, self._pieces = self._pieces, {}
        values: list[T] = []
        for number in range(len(pieces)):
            piece = pieces[number]
            if piece.failures:
                self._settle(False, piece.failures[min(piece.failures)])
                return
            values += piece.values
        self._settle(True, values)


class IMapIterator(Generic[T]):
    """The values of Pool.imap. After a call's exception, it continues with the next call."""

    def __init__(self, pool: object, handler: Handler, series: Series | None = None) -> None:
        self._pool = pool  # a program may keep only the iterator
        self._series = series  # a repeated map takes over these calls if the loop was left
        self._handler = handler
        self._changed = interrupts.Condition(threading.RLock())
        # For each call: the number of its piece, and a value or an exception.
        self._ready: deque[tuple[int, Any, BaseException | None]] = deque()
        self._early: dict[int, tuple[int, Outcomes]] = {}  # pieces that have ended before their turn
        self._released = 0  # pieces that have gone into `_ready`
        self._expected: int | None = None
        handler.count(1)

    def __iter__(self) -> IMapIterator[T]:
        return self

    def next(self, timeout: float | None = None) -> T:
        """Return the next value. Raises multiprocessing.TimeoutError if it takes over `timeout` seconds."""
        if self._series is None:
            return self._next(timeout)
        try:
            with _reading(self._series):
                return self._next(timeout)
        finally:
            if self.is_exhausted:
                self._series.end_reading()

    __next__ = next

    def _next(self, timeout: float | None) -> T:
        with self._changed:
            if not self._ready:
                seconds = checks.waiting_time("timeout", timeout)
                with self._handler.noting_ctrl_c():
                    if not self._changed.wait_for(lambda: self._ready or self._is_complete, seconds):
                        raise multiprocessing.TimeoutError
                if not self._ready:
                    raise StopIteration
            value: T
            piece, value, error = self._ready.popleft()
        if self._series is not None:
            self._series.note_read(piece)
        if error is not None:
            unread.note_read(error)
            raise _as_in_a_pool(error)
        return value

    @property
    def is_exhausted(self) -> bool:
        """Whether the program has read all values."""
        return self._is_complete and not self._ready

    @property
    def _is_complete(self) -> bool:
        return self._released == self._expected

    def take(self, number: int, outcomes: Outcomes) -> None:
        """As in feeder.Receiver."""
        with self._changed:
            self._early[self._turn_of(number)] = number, outcomes
            while self._released in self._early:
                piece, (values, failures) = self._early.pop(self._released)
                for position, value in enumerate(values):
                    self._ready.append((piece, value, failures.get(position)))
                self._released += 1
            self._note_change()

    def _turn_of(self, number: int) -> int:
        """Return the position among all pieces at which this one is read."""
        return number

    def expect(self, pieces: int) -> None:
        """As in feeder.Receiver."""
        with self._changed:
            self._expected = pieces
            self._note_change()

    def _note_change(self) -> None:
        self._changed.notify_all()
        if self._is_complete:
            self._handler.count(-1)
            self._pool = None


class IMapUnorderedIterator(IMapIterator[T]):
    """The values of Pool.imap_unordered."""

    def _turn_of(self, number: int) -> int:
        return self._released


class IMapIteratorOfRun(IMapIterator[T]):
    """Notices that the program leaves its loop. The iterator itself cannot, because its tasks refer to it."""

    def __init__(self, iterator: IMapIterator[T], series: Series) -> None:
        self._iterator = iterator
        self._calls = series
        self._has_begun = False

    def next(self, timeout: float | None = None) -> T:
        self._has_begun = True
        return self._iterator.next(timeout)

    __next__ = next

    def __del__(self) -> None:
        if self._has_begun and not self._iterator.is_exhausted:
            with interrupts.delayed:
                interrupts.delayed.finalizer()
                self._calls.pause()
