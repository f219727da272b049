"""Many calls of one function: map, which submits them as they are needed, several in a task if short."""

from __future__ import annotations

import concurrent.futures
import threading
import time
import weakref
from collections import deque
from collections.abc import Callable, Iterator
from enum import Enum, auto
from itertools import repeat
from pathlib import Path
from typing import Any

from pymw.dispatching.marks import Marks, Series
from pymw.errors import NotFinished
from pymw.maps.chunking import BYTES_AT_ONCE, MOST_AT_ONCE, CallSource, Chunking
from pymw.maps.map_piece import MapPiece, Tasks
from pymw.system import interrupts
from pymw.system.unread import note_read
from pymw.tasks import dependence
from pymw.tasks.dependence import Dependence


class Submission(Enum):
    """Whether a map has more calls to submit."""

    OPEN = auto()
    COMPLETE = auto()  # all calls are submitted, or an error has ended the iterable
    STOPPED = auto()  # the program wants no more; this is final


class Reading(Enum):
    """What the program does with the iterator of a map's values.

    NOT_RETURNED -> UNREAD -> BEGUN
                           -> DROPPED
    """

    NOT_RETURNED = auto()  # `start` is submitting the first calls
    UNREAD = auto()
    DROPPED = auto()  # it was collected as garbage before its first value: all calls are still made
    BEGUN = auto()


class Map:
    """The calls of one Master.map, on their way.

    The thread that makes room submits the next calls: one that notes the end of a task, the reader, or one
    that waits for all calls. Only the latter two read iterables that not every thread may read (see
    CallSource).
    """

    def __init__(
        self,
        tasks: Tasks,
        source: CallSource,
        chunking: Chunking,
        unfinished: set[Map],
        marks: Marks | None = None,
        ordered: bool = True,
    ) -> None:
        """Prepare the calls.

        Args:
            tasks: Makes tasks of the calls.
            source: The calls.
            chunking: Decides how many calls form a task, and how many tasks run ahead.
            unfinished: The set that holds this map while it has more to submit.
            marks: Gets the calls if the program leaves the map; None if they cannot outlive the program.
            ordered: Whether values come in the order of the calls; otherwise as they end.
        """
        self._tasks = tasks
        self._source = source
        self._chunking = chunking
        self._unfinished = unfinished
        self._marks = marks
        self._series = None if marks is None else Series(marks, source.any_thread)
        chunking.hands_over = marks is not None and source.any_thread
        self._ordered = ordered
        self._pieces: dict[MapPiece, None] = {}  # not read yet
        self._turns: deque[MapPiece] = deque()  # the same in the order of reading, as far as that is known
        self._running: dict[MapPiece, None] = {}  # not ended yet, whether or not their values will be read
        self._awaited: MapPiece | None = None  # by the reader
        # The reader may be collected as garbage by a thread that has the lock, and stops us then.
        self._lock = threading.RLock()
        self._changed = interrupts.Condition(self._lock)
        self._feeding = threading.Lock()  # held by the thread that reads the iterables
        self.files: dict[str, Path] = {}  # of the task whose value was read last
        self._error: BaseException | None = None  # why no more are submitted
        self._failures: list[BaseException] = []  # of a call, to be raised next
        self._submission = Submission.OPEN
        self._reading = Reading.NOT_RETURNED
        self._reader: weakref.ref[Iterator[Any]] | None = None

    @property
    def _is_open(self) -> bool:
        return self._submission is Submission.OPEN

    @property
    def _has_reader(self) -> bool:
        """Whether the program has asked for a value."""
        return self._reading is Reading.BEGUN

    def start(self, end: float | None, at_once: bool = False) -> Iterator[Any]:
        """Submit the first calls, or all that fit into memory, and return the values.

        Waiting for a value raises TimeoutError after `end`. Raises what is wrong with these calls.
        """
        if self._chunking.buffersize is None and not self._source.endless:
            self._unfinished.add(self)
        try:
            if at_once:
                self._submit_all()
            self._feed(is_reader=True)
            if self._error is not None:
                raise self._error
        except BaseException as error:  # the values will not be read
            if self._marks is None:
                self.stop()
            else:
                self._marks.withdraw([self._mark(error)])
            raise
        self._reading = Reading.UNREAD
        self._cancel_earlier()
        values = self._values(end)
        self._reader = weakref.ref(values, self._drop)
        return values

    def finish(self, end: float | None = None) -> bool:
        """Submit all calls, whether values are read or not; returns False if they are not submitted by `end`.

        While the values are being read, calls of a possibly endless iterable are submitted only as needed.
        """
        self._chunking.is_free = True
        try:
            while self._is_to_finish():
                self._feed()
                with self._lock:
                    if not self._changed.wait_for(
                        lambda: not self._is_to_finish() or self._waits(), seconds_until(end)
                    ):
                        return False
        finally:
            self._chunking.is_free = False
        return True

    def check(self) -> None:
        """Raise why not all calls were made, unless the reader of the values gets that error."""
        if self._error is not None and not self._has_reader:
            self._unfinished.discard(self)
            raise self._error

    def hurry(self) -> None:
        """Submit all calls now, as no more are taken later."""
        if self._is_to_finish():
            self._chunking.hurry()
            self._feed()

    def use_new_room(self) -> None:
        """Submit calls for workers that have come, or let the thread that reads the iterables do so."""
        with self._lock:
            self._changed.notify_all()
        if self._source.any_thread:
            self._feed()

    def end_submission(self) -> None:
        """Submit no more."""
        with self._lock:
            self._submission = Submission.STOPPED
            self._changed.notify_all()

    def stop(self) -> None:
        """Submit no more, and cancel the calls whose values were not read."""
        with interrupts.delayed:
            for piece in self._stop_submitting():
                piece.cancel()

    def _stop_submitting(self) -> list[MapPiece]:
        """Submit no more; return the pieces whose values were not read."""
        with self._lock:
            self._submission = Submission.STOPPED
            self._tasks.is_stopped = True
            self._unfinished.discard(self)
            self._changed.notify_all()
            return [*self._pieces, *([self._awaited] if self._awaited else [])]

    def withdraw(self) -> None:
        """Submit no more, and cancel the calls that no computer has taken, unless they are promised."""
        self.end_submission()
        self._tasks.is_stopped = True
        with self._lock:
            pieces = list(self._running)
        for piece in reversed(pieces):  # or later calls would be handed over in the place of earlier ones
            piece.withdraw()

    def dependence(self) -> Dependence:
        """Return the calls that are not submitted, and why they are not submitted now."""
        if self._source.is_over or self._error is not None or self._tasks.is_stopped:
            return Dependence()
        left, chunking = self._source.left, self._chunking
        if chunking.buffersize is not None:
            return Dependence(left or 0, (dependence.BUFFERED,))
        if left is None:
            return Dependence(0, (dependence.NO_LENGTH,))
        if chunking.are_too_many(left):
            return Dependence(left, (dependence.TOO_MANY,))
        has_room = chunking.has_room(len(self._pieces) or len(self._running), left)
        return Dependence(left, () if has_room else (dependence.TOO_LARGE,))

    def tasks_to_come(self) -> int | None:
        """Return about how many tasks will still be submitted; None if that is not known."""
        if not self._is_open:
            return 0
        left = self._source.left
        if left is None:
            return None
        return -(-left // self._chunking.size(left, self._source.taken))

    def _is_to_finish(self) -> bool:
        if not self._is_open:
            return False
        return self._source.any_thread or not self._has_reader

    def _drop(self, reader: object) -> None:
        """Make all calls although their values are not read, as concurrent.futures does."""
        if not self._has_reader and self._chunking.buffersize is None:
            self._reading = Reading.DROPPED
            self._pieces.clear()
            self._turns.clear()

    # Submitting.

    def _feed(self, is_reader: bool = False) -> None:
        """Submit calls while there is room, or until the reader should take a value."""
        # Another thread that does so looks for room again when it is done.
        while self._is_to_feed(is_reader) and self._feeding.acquire(blocking=not self._source.any_thread):
            try:
                while self._is_to_feed(is_reader):
                    self._submit_next()
            finally:
                self._feeding.release()

    def _is_to_feed(self, is_reader: bool) -> bool:
        if is_reader and self._chunking.should_read_first(self._source.left):
            return False
        return self._has_room()

    def _submit_all(self) -> None:
        size, stored = 0, set[int]()
        while self._is_open and self._source.taken < MOST_AT_ONCE and size < BYTES_AT_ONCE:
            if (piece := self._submit_next()) is not None:
                size += piece.sent + sum(more for number, more in piece.stored if number not in stored)
                stored.update(number for number, _ in piece.stored)

    def _has_room(self) -> bool:
        if not self._is_open:
            return False
        return self._chunking.has_room(len(self._pieces), self._source.left)

    def _waits(self) -> bool:
        """Return whether there is room that only the reader's thread can fill."""
        return not self._source.any_thread and self._has_room()

    def _submit_next(self) -> MapPiece | None:
        calls = self._source.take(
            self._chunking.size(self._source.left, self._source.taken), self._tasks.pack
        )
        piece, error = None, self._source.error
        try:
            if calls:
                piece = MapPiece(self._tasks, calls, self._source.taken - len(calls), self._note_end)
                # The user hears of it at once, not after all other calls.
                if self._reading is Reading.NOT_RETURNED and not self._tasks.returns_errors:
                    error = piece.refused or error
        except Exception as problem:  # the function cannot be sent, the master is closed
            error = problem
        with self._lock:
            if piece is not None:
                self._chunking.begin(piece.weight)
                self._running[piece] = None
                if self._reading is not Reading.DROPPED:
                    self._pieces[piece] = None
                    if self._ordered:
                        self._turns.append(piece)
            if error is not None or self._source.is_over:
                self._error = error
                if self._is_open:
                    self._submission = Submission.COMPLETE
                if error is None or self._has_reader:
                    self._unfinished.discard(self)
                self._let_go()
            self._changed.notify_all()
        if piece is not None:
            if self._series is not None:
                self._series.note(piece.first, piece.tasks())
            piece.listen()
        self._cancel_earlier()
        return piece

    def _cancel_earlier(self) -> None:
        """Cancel the marked calls of earlier loops, once this map has taken over those that it repeats."""
        if self._series is not None and self._reading is not Reading.NOT_RETURNED:
            self._series.cancel_earlier(self._submission is Submission.COMPLETE)

    def _note_end(self, piece: MapPiece) -> None:
        """Note that all calls of a piece have ended."""
        size = piece.result_size()
        with self._lock:
            piece.weight = self._chunking.end(piece.size, piece.weight, size, piece.seconds)
            piece.is_over = True
            self._running.pop(piece, None)
            self._let_go()
            if not self._ordered and piece in self._pieces:
                self._turns.append(piece)
                self._changed.notify_all()
            elif piece is self._awaited or self._chunking.is_free or not self._source.any_thread:
                self._changed.notify_all()
        if self._source.any_thread:
            self._feed()

    def _let_go(self) -> None:
        if self._submission is Submission.COMPLETE and self._chunking.is_idle:
            self._tasks.end()

    # Reading.

    def _values(self, end: float | None) -> Iterator[Any]:
        self._reading = Reading.BEGUN
        raised: BaseException | None = None
        try:
            while (values := self._next(end)) is not None:
                if len(values) == 1:
                    yield values.pop()
                    continue
                # Each leaves the list before it is handed out, so that only the reader keeps it.
                yield from map(list.pop, repeat(values, len(values)))
        except GeneratorExit:
            raise
        except BaseException as error:
            raised = error
            raise
        finally:
            with interrupts.delayed:
                interrupts.delayed.finalizer()
                self._end_reading(raised)
                del raised  # its traceback refers to this frame

    def _end_reading(self, error: BaseException | None) -> None:
        """Cancel the calls whose values were not read; only mark them if they can outlive the program."""
        self._reader = None  # it refers to this object: together they would keep the master open
        if self._series is None:
            self.stop()
        elif self._pieces or self._awaited or self._is_open or error is not None:
            self._mark(error)
        else:
            self._series.end_reading()
            self.stop()

    def _mark(self, error: BaseException | None) -> Series:
        """Submit no more, and leave it to the program's next step what becomes of the calls."""
        assert self._series is not None
        unsubmitted = self.dependence()
        with interrupts.delayed:
            for piece in self._stop_submitting():
                self._series.note(piece.first, piece.tasks())  # other tasks may have replaced a failed chunk
            self._series.leave(error, unsubmitted)
        return self._series

    def _next(self, end: float | None) -> list[Any] | None:
        """Return the values of the next piece, the last one first.

        None at the end. Raises what a call raised.
        """
        if self._series is not None:
            self._series.note_reading()
        if self._failures:
            raise self._failures.pop()
        if not self._pieces:
            self._feed(is_reader=True)
        if not self._ordered:
            self._wait_for(self._has_turn, end)
        piece = self._take()
        if piece is None:
            return None
        # There is room for another one now, which should begin before the reader continues.
        self._feed(is_reader=True)
        if not piece.is_over:
            self._wait_for(lambda: piece.is_over, end)
        self._awaited = None
        with self._lock:
            self._chunking.read(piece.weight)
        self.files = piece.files()
        values, failures = piece.outcomes()
        if self._series is not None:
            self._series.note_read(piece.first)
            if not (self._pieces or self._is_open):
                self._series.end_reading()  # `zip`, for one, never asks beyond the last value
        for error in failures.values():
            note_read(error)
        if self._tasks.returns_errors:
            for number, error in failures.items():
                values[number] = error
        elif failures:
            first = min(failures)
            self._failures.append(failures[first])
            del values[first:]
        values.reverse()
        return values

    def _wait_for(self, condition: Callable[[], bool], end: float | None) -> None:
        """Wait until a condition holds, and submit calls meanwhile. Raises NotFinished."""
        while True:
            with self._lock:
                if not self._changed.wait_for(lambda: condition() or self._waits(), seconds_until(end)):
                    raise NotFinished("the next value of the map was not there in time")
                is_met = condition()
            self._feed(is_reader=True)
            if is_met:
                return

    def _has_turn(self) -> bool:
        """Return whether it is known which piece comes next, or that none does."""
        return bool(self._turns) or not (self._pieces or self._is_open)

    def _take(self) -> MapPiece | None:
        """Return the next piece, for which the reader waits from now on; None after the last."""
        with self._lock:
            # Where there is none, another thread is about to submit it.
            self._changed.wait_for(self._has_turn)
            if self._turns:
                self._awaited = self._turns.popleft()
                del self._pieces[self._awaited]
                return self._awaited
            if self._error is not None:
                raise self._error
            if self._submission is Submission.STOPPED:
                raise concurrent.futures.CancelledError
            return None


class ValuesWithFiles(Iterator[Any]):
    """The values of a map with output files; `files` has those of the value that came last."""

    def __init__(self, calls: Map, values: Iterator[Any]) -> None:
        self._calls = calls
        self._values = values

    def __next__(self) -> Any:
        return next(self._values)

    @property
    def files(self) -> dict[str, Path]:
        return dict(self._calls.files)


def deadline_after(seconds: float | None) -> float | None:
    """Return the time.monotonic() of this many seconds from now; None for never."""
    return None if seconds is None else time.monotonic() + seconds


def seconds_until(end: float | None) -> float | None:
    """Return the seconds until a moment of time.monotonic()."""
    return None if end is None else max(0.0, end - time.monotonic())
