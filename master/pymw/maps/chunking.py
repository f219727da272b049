"""The calls of a map, how many of them form a task, and how far its tasks may run ahead of the reader."""

from __future__ import annotations

import math
import operator
import sys
from collections.abc import Callable, Iterable, Iterator, Sized
from itertools import chain, count, cycle, islice, repeat
from typing import Any

from pymw.dispatching.width import Width
from pymw.maps.map_loop import MapLoop
from pymw.maps.waiting_arguments import WaitingArguments
from pymw.programs.changes import immutable
from pymw.programs.graph.call_arguments import are_atoms
from pymw.programs.large_data.stored_data import Store
from pymw.tasks.dependence import MOST_CALLS
from pymw.tasks.pace import Pace

Arguments = tuple[Any, ...]

MEASURED = 0  # as a chunk size: the best one is measured
MOST_AT_ONCE = 1_000_000  # calls that an Executor reads at once: a generator may be endless
BYTES_AT_ONCE = 1 << 30  # of their arguments; also of those that a run hands over to a project
_ENOUGH = 0.05  # seconds of work in a task, which make its overhead (some 0.3 ms) negligible
_MAX_CHUNK = 4096  # calls in a task
_ROUNDS = 4  # tasks that remain for each worker, so that all of them end at about the same time
_AHEAD = 1 << 27  # bytes of arguments and values that have not been read yet
_TASK, _CALL = 1000, 100  # bytes that a task and a value take besides their content
_TASKS = MOST_CALLS  # that may wait if it is unknown how many run at once
_FEW_TASKS = 1000  # the same for iterables without a length, which may be endless
_SPARE = 16  # tasks for each worker that may run ahead for such iterables


class CallSource:
    """The tuples that `zip` returns for some iterables, one after another.

    An iterable with a length is copied at once, as in concurrent.futures, and any thread may read it. One
    without, such as a generator, may be endless, slow, or bound to the thread that created it: the thread
    that reads the values also reads this iterable, a few items at a time.

    Attributes:
        left: The most calls that can remain; None if unknown.
        any_thread: Whether any thread may call `take`.
        endless: Whether it is known to have no end.
        is_over: Whether no calls are left.
        error: The exception that an iterable raised instead of returning its next value.
    """

    def __init__(self, iterables: tuple[Iterable[Any], ...], store: Store | None, star: bool = False) -> None:
        """With `star`, the only iterable yields each call's arguments. `store` is Interface.store."""
        iterables_now = [_as_now(iterable) for iterable in iterables]
        lengths = [len(iterable) for iterable in iterables_now if isinstance(iterable, Sized)]
        others = [iterable for iterable in iterables_now if not isinstance(iterable, Sized)]
        self.any_thread = bool(lengths) and all(isinstance(iterable, count | repeat) for iterable in others)
        self.endless = bool(others) and not lengths and all(map(_is_endless, others))
        self.left = min(lengths) if self.any_thread else None
        self.taken = 0
        self.is_over = False
        self.error: BaseException | None = None
        columns = _known_values(iterables_now)
        limits = [*lengths, *(operator.length_hint(other) + 1 for other in others if _is_counted(other))]
        self._waiting = WaitingArguments(columns, min(limits, default=0), store)
        self._calls: Iterator[Arguments] = zip(*iterables_now)  # noqa: B905  as map does
        if star:
            self._calls = map(tuple, *iterables_now)

    def collect(self) -> bool:
        """Read the calls now while nothing can change their arguments; return whether that is all to do.

        Raises what the iterables raise.
        """
        if self.any_thread or self.endless:
            return True
        calls = []
        for call in islice(self._calls, MOST_AT_ONCE):
            calls.append(call)
            if not _is_fixed(call):
                break
        else:
            if len(calls) < MOST_AT_ONCE:
                self.any_thread, self.left = True, len(calls)
        self._calls = chain(calls, () if self.any_thread else self._calls)
        return self.any_thread or len(calls) == MOST_AT_ONCE

    def take(self, number: int, pack: Callable[[Arguments], Any]) -> list[Any]:
        """Return the packed next calls, at most `number`. Not for two threads at a time.

        Each is packed before the next one is read: a generator may change what it has yielded.
        """
        calls: list[Any] = []
        try:
            for call in islice(self._calls, number):
                if are_atoms(call):
                    calls.append(call)
                else:
                    self._waiting.check(self.taken + len(calls))
                    calls.append(pack(call))
        except Exception as error:  # Ctrl-C is for the thread that reads
            self.error = error
        self.taken += len(calls)
        if self.left is not None:
            self.left -= len(calls)
        self.is_over = len(calls) < number or self.left == 0
        return calls


def _known_values(iterables: list[Iterable[Any]]) -> list[list[Any]]:
    """Return the values of each iterable that can be seen without reading it.

    An itertools.repeat shows its value only by yielding it, so the list gets an equal iterable in its place.
    """
    columns: list[list[Any]] = []
    for position, iterable in enumerate(iterables):
        if isinstance(iterable, repeat):
            columns.append(list(islice(iterable, 1)))
            iterables[position] = chain(columns[-1], iterable)
        else:
            columns.append(iterable if isinstance(iterable, list) else [])
    return columns


def _is_fixed(value: Any) -> bool:
    """Return whether nothing can change it, such as the tuples of numbers that itertools.product yields."""
    parts = immutable.parts(value)
    return parts is not None and (are_atoms(parts) or all(fixed for _, fixed in immutable.walk(value)))


def _as_now(iterable: Iterable[Any]) -> Iterable[Any]:
    # A range is immutable, and may be too long for a list.
    return list(iterable) if isinstance(iterable, Sized) and not isinstance(iterable, range) else iterable


def _is_counted(iterable: Any) -> bool:
    return isinstance(iterable, repeat) and not _is_endless(iterable)


def _is_endless(iterable: Any) -> bool:
    if isinstance(iterable, repeat):
        return not operator.length_hint(iterable)
    return isinstance(iterable, count | cycle)


class Chunking:
    """Decides the size of a map's tasks, and how many run ahead. Callers must hold a lock.

    Attributes:
        in_chunks: Whether a task is a chunk of calls.
        learns: Whether the chunk size is measured.
        is_free: Set while the program waits for the whole map, and not for the values that it reads.
        hands_over: Set if the tasks outlive the program, so that as many as possible should be submitted.
    """

    def __init__(
        self,
        chunksize: int,
        width: Width,
        buffersize: int | None,
        eager: bool,
        loop: MapLoop | None = None,
    ) -> None:
        """Start without measurements.

        Args:
            chunksize: The calls in a task, or MEASURED.
            width: Returns how many tasks run at once now; 0 if unknown.
            buffersize: How many tasks may run ahead; None to choose a good number.
            eager: Whether to submit as many as possible at once.
            loop: The maps of the same function right before this one.
        """
        self.in_chunks = chunksize != 1
        self.learns = chunksize == MEASURED
        self.buffersize = buffersize
        self.is_free = self.hands_over = False
        self._size = chunksize or 1
        self._width = width
        self._is_eager = eager or not width()
        self._is_hurried = False
        self._ended = 0  # tasks
        self._running = 0
        self._ready = 0  # tasks that have ended, and whose values are unread
        self._unread = 0  # bytes
        self._arguments = 0  # those of them that are the arguments of unfinished tasks
        self._pace = Pace(memory=0)  # the calls of a map often get longer or shorter along its arguments
        loop = loop or MapLoop()
        self._least_size = loop.tiny_calls()
        self._average_pace = loop.begin_map()

    @property
    def is_idle(self) -> bool:
        """Whether all submitted tasks have ended."""
        return not self._running

    def _most_running(self, left: int | None) -> int:
        """Return how many tasks may be unfinished, given the calls that remain if that is known."""
        if self._is_hurried:
            return sys.maxsize
        if self._is_eager and not self._is_too_long(left):
            return _TASKS
        wants_stock = self.hands_over or not self._width()  # for computers that may come at any time
        if self._is_eager and wants_stock and not self._ready:
            return _TASKS
        # Measured chunks are formed as late as possible. Others may run further ahead as tasks end.
        enough = self._width.enough_tasks()
        return enough if self.learns else min(_TASKS, enough + self._ended)

    def _is_too_long(self, left: int | None) -> bool:
        """Return whether the map cannot be submitted at once. It needs its program, so values go first."""
        return left is not None and self._running + left / self._size > _TASKS

    def should_read_first(self, left: int | None) -> bool:
        """Return whether the reader should take a value, and leave further calls to the next end of a task.

        Workers may end short tasks as fast as it submits them, so that there would always be room.
        """
        if not self._ready or self.buffersize is not None:
            return False
        return self._is_too_long(left) and self._running >= self._width.enough_tasks()

    def are_too_many(self, calls: int) -> bool:
        """Return whether this many more calls cannot be submitted before others have ended."""
        return self._running + math.ceil(calls / self._size) > self._most_running(calls)

    def has_room(self, unread: int, left: int | None) -> bool:
        """Return whether to submit another task while some are unread. `left` is CallSource.left."""
        if self.buffersize is not None:
            return unread < self.buffersize
        width = self._width() or 1
        if self._running >= self._most_running(left):
            return False
        if self.is_free or unread < width:
            return True
        if left is None and unread >= (_FEW_TASKS if self._is_eager else _SPARE * width):
            return False
        if self.hands_over:
            return self._arguments < BYTES_AT_ONCE and self._unread - self._arguments < _AHEAD
        return self._unread + self._running * self._pace.size * self._size < _AHEAD

    def size(self, left: int | None, taken: int) -> int:
        """Return the number of calls for the next task; `left` is None if the rest is unknown."""
        if not self.learns:
            return self._size
        width = self._width() or 1
        share = taken // 2 if left is None else left // _ROUNDS
        light = _AHEAD // _ROUNDS // max(1, int(self._pace.size))
        size = max(1, min(self._size, min(share, light) // width))
        if left is None:
            return size
        one_task_for_each_worker = math.ceil((taken + left) / width)
        return max(size, min(self._least_size, one_task_for_each_worker))

    def hurry(self) -> None:
        """Submit everything now, regardless of memory."""
        self.is_free = self._is_hurried = True
        self._size = _MAX_CHUNK if self.learns else self._size

    def begin(self, weight: int) -> None:
        """Record a submitted task, whose arguments take `weight` bytes until it ends."""
        self._running += 1
        self._unread += weight
        self._arguments += weight

    def end(self, calls: int, weight: int, size: int, seconds: float | None) -> int:
        """Record the end of a task; return the bytes that it takes until it is read.

        Args:
            calls: The number of its calls.
            weight: As given to `begin`.
            size: The bytes of its values.
            seconds: The run time of each call, if known.
        """
        self._running -= 1
        self._arguments -= weight
        self._ended += 1
        self._ready += 1
        self._pace.note(calls, calls * (seconds or 0.0), size)
        if self.learns and seconds is not None:
            self._size = min(self._pace.calls_in(_ENOUGH), self._pace.most, _MAX_CHUNK)
            self._least_size = min(self._least_size, self._pace.calls_in(_ENOUGH))  # they have become longer
            self._average_pace.note(calls, calls * seconds, size)
        size += _TASK + calls * _CALL
        self._unread += size - weight
        return size

    def read(self, weight: int) -> None:
        """Record that the values of a task, which took `weight` bytes, were read."""
        self._unread -= weight
        self._ready -= 1
