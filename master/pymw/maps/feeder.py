"""Submits the calls of a map as workers have room, whether or not the program reads the values.

    def items():
        while True:
            permits.acquire()       # the loop below releases one for each value
            yield next_item()

    for value in pool.imap(work, items()):
        permits.release()

multiprocessing.Pool reads an iterable in another thread, and programs rely on that. With Master.map
(mapping.py), whose reader also reads the iterable, this loop would wait for itself.
"""

from __future__ import annotations

import threading
from collections.abc import Iterable
from concurrent.futures import CancelledError
from functools import partial
from itertools import islice
from typing import Protocol

from pymw.dispatching.marks import Marks, Series
from pymw.dispatching.width import Width
from pymw.maps.chunking import BYTES_AT_ONCE, Arguments, Chunking
from pymw.maps.map_piece import MapPiece, Outcomes, Tasks
from pymw.programs.graph.call_arguments import are_atoms
from pymw.system import interrupts, thread_state
from pymw.tasks import dependence
from pymw.tasks.dependence import Dependence

_MAX_BYTES = 1 << 27  # of the arguments of unfinished tasks
_TASKS_PER_WORKER = 1000  # unfinished ones: enough for a worker's batches of very short tasks
_MAX_TASKS = dependence.MOST_CALLS  # if the number of workers is unknown


class Receiver(Protocol):
    """Gets the outcomes of a map. Any thread may call its methods."""

    def take(self, number: int, outcomes: Outcomes) -> None:
        """Take the outcomes of a piece. Pieces are numbered from 0, in the order of their calls."""

    def expect(self, pieces: int) -> None:
        """Note how many pieces the map has. Some may not have ended yet."""


class Feeder:
    """Submits the calls of one map, and passes on how they end."""

    def __init__(
        self,
        tasks: Tasks,
        calls: Iterable[Arguments],
        length: int | None,
        chunksize: int,
        width: Width,
        marks: Marks | None,
    ) -> None:
        """Prepare tasks of `chunksize` calls, which may be MEASURED.

        Args:
            length: The number of calls; None if it is unknown.
            width: Returns how many tasks run at once now; 0 if unknown.
            marks: None unless the tasks outlive the program. Then as many as possible are submitted.
        """
        self._tasks = tasks
        self._calls = iter(calls)
        self._left = length
        self._taken = 0  # calls
        self._width = width
        self._chunking = Chunking(chunksize, width, None, eager=False)
        self._most_bytes = _MAX_BYTES if marks is None else BYTES_AT_ONCE
        self._series = None if marks is None else Series(marks)
        self._submitted = 0  # pieces
        self._is_over = self._is_withdrawn = False
        self._changed = interrupts.Condition(threading.RLock())
        self._unfinished: dict[MapPiece, None] = {}
        self._unfinished_bytes = 0

    @property
    def series(self) -> Series | None:
        """The map's calls, if they outlive the program."""
        return self._series

    def run(self, receiver: Receiver) -> None:
        """Submit all calls in this thread."""
        try:
            while not self._is_over:
                with self._changed:
                    self._changed.wait_for(self._has_room)
                self._submit_next(receiver)
        finally:
            receiver.expect(self._submitted)

    def start(self, receiver: Receiver, first_here: bool) -> None:
        """Submit the calls in another thread.

        With `first_here`, this thread submits those that have room now, before the program can change them.
        """
        try:
            while first_here and not self._is_over and self._has_room():
                self._submit_next(receiver)
            if not self._is_over:
                run = thread_state.with_context(self.run)
                threading.Thread(target=run, args=(receiver,), name="pymw feeds", daemon=True).start()
                return
        except BaseException:  # Ctrl-C: Pool.join must not wait for the other calls
            receiver.expect(self._submitted)
            raise
        receiver.expect(self._submitted)

    def tasks_to_come(self) -> int | None:
        """Return how many tasks will still be submitted; None if that is not known."""
        if self._is_over:
            return 0
        return None if self._left is None else -(-self._left // self._next_size())

    def dependence(self) -> Dependence:
        """Return the calls that are not submitted, and why they are not submitted now."""
        left = self._left
        if self._is_over or self._is_withdrawn or left == 0:
            return Dependence()
        if left is None:
            return Dependence(0, (dependence.NO_LENGTH,))
        if len(self._unfinished) + left > self._most_tasks:
            return Dependence(left, (dependence.TOO_MANY,))
        return Dependence(left, () if self._has_room() else (dependence.TOO_LARGE,))

    def withdraw(self) -> None:
        """Submit no more, and cancel the calls that no computer has taken, unless they are promised."""
        with self._changed:
            self._is_withdrawn = True
            pieces = list(self._unfinished)
        for piece in reversed(pieces):
            piece.withdraw()

    def mark(self, error: BaseException) -> None:
        """Note that an exception has ended the program's wait for the whole map: it may repeat the map."""
        if self._series is None:
            return
        unsubmitted = self.dependence()
        with self._changed:
            self._is_withdrawn = True
        self._series.leave(error, unsubmitted)

    def use_new_room(self) -> None:
        """Submit calls for workers that have come."""
        with self._changed:
            self._changed.notify_all()

    @property
    def _most_tasks(self) -> int:
        return _TASKS_PER_WORKER * self._width() or _MAX_TASKS

    def _next_size(self) -> int:
        return self._chunking.size(self._left, self._taken)

    def _has_room(self) -> bool:
        if len(self._unfinished) < 2 * (self._width() or 1):  # no worker is idle, however large the arguments
            return True
        if self._chunking.learns and len(self._unfinished) >= self._width.enough_tasks():
            return False
        return len(self._unfinished) < self._most_tasks and self._unfinished_bytes < self._most_bytes

    def _submit_next(self, receiver: Receiver) -> None:
        """Submit a piece. An exception of the iterable, or a closed master, is the map's last outcome."""
        number, first, size = self._submitted, self._taken, self._next_size()
        try:
            if self._is_withdrawn:
                raise CancelledError
            # Each is packed before the next one is read: a generator may change what it has yielded.
            calls = [self._packed(call) for call in islice(self._calls, size)]
            self._is_over = len(calls) < size
            self._taken += len(calls)
            if self._left is not None:
                self._left -= len(calls)
            if not calls:
                self._cancel_earlier()
                return
            piece = MapPiece(self._tasks, calls, first, partial(self._pass_on, receiver, number))
        except BaseException as error:
            if isinstance(error, KeyboardInterrupt) and threading.current_thread() is threading.main_thread():
                raise
            self._is_over = True
            self._submitted += 1
            receiver.take(number, Outcomes([None], {0: error}))
            return
        with interrupts.delayed:
            with self._changed:
                self._unfinished[piece] = None
                self._chunking.begin(0)
                self._unfinished_bytes += _bytes_of(piece)
            self._submitted += 1
            if self._series is not None:
                self._series.note(number, piece.tasks())
            piece.listen()
        self._cancel_earlier()

    def _cancel_earlier(self) -> None:
        """Cancel the marked calls of earlier maps, once this one has taken over those that it repeats."""
        if self._series is not None and (self._is_over or self._left is None or not self._has_room()):
            self._series.cancel_earlier(self._is_over)

    def _packed(self, call: Arguments) -> object:
        return call if are_atoms(call) else self._tasks.pack(call)

    def _pass_on(self, receiver: Receiver, number: int, piece: MapPiece) -> None:
        size = piece.result_size() if self._chunking.learns else 0
        with self._changed:
            self._chunking.end(piece.size, 0, size, piece.seconds)
            del self._unfinished[piece]
            self._unfinished_bytes -= _bytes_of(piece)
            self._changed.notify_all()
        try:
            outcomes = piece.outcomes()
        except CancelledError as error:
            outcomes = Outcomes([None], {0: error})
        receiver.take(number, outcomes)


def _bytes_of(piece: MapPiece) -> int:
    return piece.sent + sum(size for _, size in piece.stored)
