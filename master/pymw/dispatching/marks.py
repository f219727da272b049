"""Marks the calls of a loop that the program has left, if their jobs can outlive it.

    for value in master.map(simulate, seeds):
        if value > 0.5:
            break                      # or Ctrl-C, or an error: Python does not tell an iterator which

A wrong guess at the exit (loop_exits.py) must be harmless, so these rules hold:

* A repeated map takes over the unread calls. Calls whose values were read are computed anew, because they may
  draw random numbers. Only after Ctrl-C are these values reused, and the program says so.
* A call with effects may have begun, and have read files that the program has rewritten since. After `break`,
  a repeated call therefore cancels it, and is computed anew. After other exits the program says so.
* Other calls, or a master that is closed, cancel the marked calls. But after a known exception, the promised
  ones stay.
* Marked calls go behind those that the program waits for (runs/left_calls.py).

A call is identified by its key and by the number of equal calls before it. Marking *frees* these identities,
so a repeated map gets them again, and finds the marked tasks or their saved values.

A loop is only *paused* if the program may still want its calls: its iterator lives on in a variable, or it
belongs to a Pool, which makes all calls. They are marked too, but never cancelled.
"""

from __future__ import annotations

import heapq
import threading
import weakref
from collections.abc import Collection, Iterable
from enum import Enum, auto
from typing import NamedTuple, Protocol

from pymw.dispatching import loop_exits
from pymw.dispatching.loop_exits import Exit
from pymw.interfaces.base import Task
from pymw.tasks.dependence import Dependence


class Identity(NamedTuple):
    """A call in a run: the key of its function and arguments, and the number of equal calls before it."""

    call_key: bytes
    ordinal: int


class Reuse(Enum):
    """Why a map gets values that the program may not expect."""

    READ = auto()  # the program had read them before Ctrl-C
    SHARED = auto()  # a paused loop continues, and a repeated map has read them
    EFFECTS = auto()  # their calls have effects, and may have begun before the map was repeated


class Listener(Protocol):
    """Acts on what the marks decide. It is never called with their lock held."""

    def note_marks(self) -> None:
        """Note that tasks have been marked, or that a paused loop continues."""

    def cancel(self, tasks: list[Task]) -> None:
        """Cancel tasks, in this order."""

    def tell_reuse(self, reuse: Reuse) -> None:
        """Say that the program gets values of another map."""


class _State(Enum):
    ACTIVE = auto()
    PAUSED = auto()
    LEFT = auto()  # this is final


class Marks:
    """Numbers the equal calls of one run's program, and keeps its marked tasks. Any thread may use it.

    Attributes:
        lock: Also guards each Series.
    """

    def __init__(self, listener: Listener) -> None:
        # The garbage collector may end a loop's iterator in a thread that holds the lock.
        self.lock = threading.RLock()
        self.listener = listener
        self._equal_calls: dict[bytes, int] = {}
        self._free: dict[Identity, Series] = {}  # with the loop that has freed each
        self._free_ordinals: dict[bytes, list[int]] = {}  # heaps; they may have some that are no longer free
        self._read_before: set[Identity] = set()  # freed after Ctrl-C
        self._shared: set[Identity] = set()  # two loops read them, so neither may free or cancel them
        self._tasks: dict[Identity, Task] = {}  # marked and unfinished
        self._unwanted: set[Identity] = set()  # those of them whose loops are not merely paused
        self._watched: dict[Series, None] = {}  # loops to which the next exception may belong
        self._left: dict[Series, None] = {}  # of which it is not decided whether their tasks are cancelled
        self._unsettled: dict[Series, None] = {}  # the same, whether their read calls are freed
        self._uncaught = loop_exits.last_uncaught()
        self._told: set[Reuse] = set()

    # Questions.

    def count(self) -> int:
        """Return the number of unfinished tasks that the program no longer wants."""
        return len(self._unwanted)

    def count_marked(self) -> int:
        """Return the same, with the tasks of paused loops."""
        return len(self._tasks)

    def is_marked(self, task: Task) -> bool:
        """Return whether a task belongs to a loop that is left or paused."""
        return self._tasks.get(task.record.identity) is task

    def current(self) -> list[Series]:
        """Return the left loops about which nothing has been decided."""
        self.look_at_prompt()
        return list(self._left)

    def may_be_cancelled_by_closing(self) -> bool:
        """Return whether some marked tasks belong to a loop that may have ended by `break`."""
        return any(loop.exit is Exit.BREAK and self._tasks_of(loop) for loop in self.current())

    def dependence(self) -> Dependence:
        """Return the calls of left loops that have not become tasks."""
        return sum((loop.unsubmitted for loop in self.current()), Dependence())

    # Exceptions.

    def look_at_prompt(self) -> None:
        """Tell the loops of an exception that has reached the prompt since the last look."""
        if loop_exits.last_uncaught() is self._uncaught:
            return
        with self.lock:
            error = loop_exits.last_uncaught()
            loops = [] if error is self._uncaught else list(self._watched)
            has_paused = [loop.note_uncaught(error) for loop in loops if error is not None]
            # Only now, so that other threads wait. The old one may be the last to refer to an iterator.
            earlier, self._uncaught = self._uncaught, error
        del earlier
        if any(has_paused):
            self.listener.note_marks()

    def note_exception(self, error: BaseException) -> None:
        """Note an exception that passes through PyMW: the program may be in the bodies of loops."""
        statement = loop_exits.current_statement()
        with self.lock:
            for loop in list(self._watched):
                if loop.statement is statement and loop.is_active:
                    loop.exit = max(loop.exit, Exit.by(error))

    # New calls.

    def identify(self, call_key: bytes) -> tuple[Identity, bool]:
        """Return the identity of a new call, and whether it repeats one of a marked loop."""
        self.look_at_prompt()
        with self.lock:
            while self._unsettled:
                self._settle_read(self._unsettled.popitem()[0])
            free = self._take_free(call_key)
        if free is None:
            return self._new_identity(call_key), False
        identity, loop = free
        if loop.has_effects and loop.exit is Exit.BREAK:
            self._cancel_repeated(identity)
            return self._new_identity(call_key), False
        if identity in self._read_before:
            self._tell_once(Reuse.READ)
        if loop.has_effects:
            self._tell_once(Reuse.EFFECTS)
        return identity, True

    def _new_identity(self, call_key: bytes) -> Identity:
        # Counting only equal calls keeps the keys independent of the order of submission.
        with self.lock:
            ordinal = self._equal_calls.get(call_key, 0)
            self._equal_calls[call_key] = ordinal + 1
        return Identity(call_key, ordinal)

    def _cancel_repeated(self, identity: Identity) -> None:
        """Cancel a marked task, even one of a Pool: it would overwrite the files of its repetition."""
        if (task := self.take_over(identity)) is not None:
            task.record.is_promised = False  # the user loses no call, so there is nothing to tell
            self.listener.cancel([task])

    def _tell_once(self, reuse: Reuse) -> None:
        with self.lock:
            is_news = reuse not in self._told
            self._told.add(reuse)
        if is_news:
            self.listener.tell_reuse(reuse)

    def _settle_read(self, loop: Series) -> None:
        """Free the calls whose values were read, if Ctrl-C has ended the loop. A later one says nothing."""
        if loop.exit is Exit.CTRL_C:
            self._read_before.update(loop.read)
            self._set_free(loop, loop.read)

    def _take_free(self, call_key: bytes) -> tuple[Identity, Series] | None:
        while ordinals := self._free_ordinals.get(call_key):
            identity = Identity(call_key, heapq.heappop(ordinals))
            if not ordinals:
                del self._free_ordinals[call_key]
            if (loop := self._free.pop(identity, None)) is not None:
                loop.hand_on(identity)
                return identity, loop
        return None

    def take_over(self, identity: Identity) -> Task | None:
        """Return the unfinished task that a repeated call takes the place of, if there is one."""
        with self.lock:
            self._unwanted.discard(identity)
            task = self._tasks.pop(identity, None)
        return None if task is None or task.done() else task

    def unmark(self, task: Task) -> None:
        """Forget a task that has ended."""
        with self.lock:
            if self.is_marked(task):
                self.take_over(task.record.identity)

    def add_single(self, task: Task) -> None:
        """Mark a task that belongs to no loop, unless it is marked."""
        if not self.is_marked(task):
            series = Series(self)
            series.note(0, [task])
            series.leave(None, Dependence())

    # Cancelling.

    def cancel(self, loops: Collection[Series]) -> None:
        """Cancel what has not been taken over of these loops; after an exception, not the promised calls."""
        tasks = []
        with self.lock:
            for loop in loops:
                is_break = loop.exit is Exit.BREAK
                tasks += [task for task in self._tasks_of(loop) if is_break or not task.record.is_promised]
                self._left.pop(loop, None)
                self._watched.pop(loop, None)
        self.listener.cancel(tasks)

    def cancel_others(self, task: Task) -> None:
        """Do that for the loops which cannot be repeated by calls like this one: more may follow."""
        call_key = task.record.identity.call_key
        self.cancel([loop for loop in self.current() if call_key not in loop.call_keys or not loop.unread])

    def withdraw(self, loops: Iterable[Series]) -> None:
        """Cancel the calls that are not promised, except after Ctrl-C. The other calls stay marked."""
        for loop in loops:
            if loop.exit is not Exit.CTRL_C:
                loop.unsubmitted = Dependence()
                self.listener.cancel([task for task in self._tasks_of(loop) if not task.record.is_promised])

    def _tasks_of(self, loop: Series) -> list[Task]:
        """Return a loop's tasks, the last one first: or it would be handed over in the place of another."""
        with self.lock:
            return [self._tasks[identity] for identity in reversed(loop.unread) if identity in self._tasks]

    # Called by a Series, with the lock held.

    def watch(self, loop: Series) -> None:
        """Tell a loop of the exceptions from now on."""
        self._watched[loop] = None

    def unwatch(self, loop: Series) -> None:
        """Undo `watch`."""
        self._watched.pop(loop, None)

    def begin(self) -> None:
        """Note that a new loop begins, which has not heard of reused values yet."""
        self._told.clear()

    def add(self, loop: Series, is_final: bool) -> None:
        """Mark a loop's tasks, and free the calls whose values it has not read."""
        self._told.clear()
        self._unsettled[loop] = None
        if is_final:
            self._left[loop] = self._watched[loop] = None
        self._set_free(loop, loop.unread)
        for identity, reference in list(loop.unread.items()):
            task = reference()
            if task is None or identity in self._shared:
                continue
            self._tasks[identity] = task
            if is_final:
                self._unwanted.add(identity)
            if task.done():  # before it was marked, so nothing else would remove it
                self.unmark(task)

    def take_back(self, loop: Series, handed_on: Collection[Identity]) -> None:
        """Undo `add` for a paused loop. It shares the unread calls that it has handed on meanwhile."""
        self._unsettled.pop(loop, None)
        self._shared.update(handed_on)
        for identity in [*loop.read, *loop.unread, *handed_on]:
            self._free.pop(identity, None)
            self.take_over(identity)

    def _set_free(self, loop: Series, identities: Iterable[Identity]) -> None:
        for identity in list(identities):
            if identity not in self._free and identity not in self._shared:
                self._free[identity] = loop
                heapq.heappush(self._free_ordinals.setdefault(identity.call_key, []), identity.ordinal)


class Series:
    """The calls of one map, or of one call of joblib's Parallel, and what the program has read of them.

    Attributes:
        read, unread: Its calls, except those that a repeated map has taken over. The references are weak,
            because a task keeps its value in memory.
        call_keys: Those of all its calls.
        has_effects: Whether its calls can read and change something outside of their folders.
        statement: The top-level code that has last asked for a value.
        exit: What has become known since then.
        unsubmitted: The calls that had not become tasks when the loop was left.
    """

    def __init__(self, marks: Marks, submits_by_itself: bool = True) -> None:
        """With `submits_by_itself`, more calls may come although the program asks for no value."""
        self.read: set[Identity] = set()
        self.unread: dict[Identity, weakref.ref[Task]] = {}
        self.call_keys: set[bytes] = set()
        self.has_effects = False
        self.statement = loop_exits.current_statement()
        self.exit = Exit.BREAK
        self.unsubmitted = Dependence()
        self._marks = marks
        self._state = _State.ACTIVE
        self._is_submitting = submits_by_itself
        self._earlier = marks.current()
        self._has_other_calls = False
        self._pieces: dict[int, list[Identity]] = {}  # unread ones
        self._handed_on: set[Identity] = set()  # unread calls, since the pause has begun
        marks.begin()

    @property
    def is_active(self) -> bool:
        """Whether the loop is neither paused nor left."""
        return self._state is _State.ACTIVE

    # Submitting.

    def note(self, piece: int, tasks: Iterable[Task]) -> None:
        """Record the tasks whose values are read together, under any number. Known ones are skipped."""
        with self._marks.lock:
            identities = self._pieces.setdefault(piece, [])
            for task in tasks:
                # It has no record if its arguments could not be sent.
                if task.record is not None and task.record.identity not in identities:
                    identities.append(task.record.identity)
                    self._add(task)
        if self._state is _State.LEFT:  # while another thread was submitting these
            self._mark()

    def _add(self, task: Task) -> None:
        identity = task.record.identity
        self.unread[identity] = weakref.ref(task)
        self.call_keys.add(identity.call_key)
        self.has_effects = self.has_effects or task.options.has_effects
        if not self._has_other_calls:
            self._has_other_calls = all(identity.call_key not in loop.call_keys for loop in self._earlier)

    def cancel_earlier(self, is_complete: bool) -> None:
        """Cancel the calls that were marked before these, unless more of them may be taken over."""
        if self._earlier and (is_complete or self._has_other_calls):
            earlier, self._earlier = self._earlier, []
            self._marks.cancel(earlier)
        if is_complete and self._is_submitting:
            self._is_submitting = False
            self._mark()

    def hand_on(self, identity: Identity) -> None:
        """Leave a call to the map that repeats it. Call it with the lock held."""
        self.read.discard(identity)
        if self.unread.pop(identity, None) is not None:
            self._handed_on.add(identity)

    # Reading.

    def note_reading(self) -> None:
        """Record that the program asks for a value."""
        self._marks.look_at_prompt()
        with self._marks.lock:
            self.statement, self.exit = loop_exits.current_statement(), Exit.BREAK
            self._marks.watch(self)
            if self._state is not _State.PAUSED:
                return
            self._state = _State.ACTIVE
            handed_on, self._handed_on = self._handed_on, set()
            self._marks.take_back(self, handed_on)
        self._marks.listener.note_marks()
        if handed_on:
            self._marks.listener.tell_reuse(Reuse.SHARED)

    def note_read(self, piece: int) -> None:
        """Record that the program gets the values or the exception of a piece."""
        with self._marks.lock:
            for identity in self._pieces.pop(piece, ()):
                if self.unread.pop(identity, None) is not None:
                    self.read.add(identity)

    def end_reading(self) -> None:
        """Record that the program has the last value."""
        with self._marks.lock:
            self._marks.unwatch(self)

    # Leaving.

    def note_exception(self, error: BaseException) -> None:
        """Record an exception that comes out of the loop's iterator, which may continue all the same."""
        self.exit = max(self.exit, Exit.by(error))
        self._marks.note_exception(error)

    def note_uncaught(self, error: BaseException) -> bool:
        """Record an exception at the prompt; return whether it has paused the loop. Hold the lock."""
        if not loop_exits.has_ended(error, self.statement):
            # It may have replaced the loop's own exception, so it protects the promised calls, too.
            self.exit = max(self.exit, Exit.EXCEPTION)
            return False
        self.exit = max(self.exit, Exit.by(error))
        if not self.is_active:
            return False
        self._state = _State.PAUSED
        return self._add_to_marks()

    def pause(self) -> None:
        """Mark the calls, but never cancel them."""
        if self.is_active:
            self._state = _State.PAUSED
            self._mark()

    def leave(self, error: BaseException | None, unsubmitted: Dependence) -> None:
        """Mark the calls for good. `error` has ended the loop, and has passed through PyMW."""
        if error is not None:
            self.note_exception(error)
        self.unsubmitted = unsubmitted
        self._state = _State.LEFT
        self._earlier = []
        self._mark()

    def _mark(self) -> None:
        with self._marks.lock:
            is_marked = self._add_to_marks()
        if is_marked:
            self._marks.listener.note_marks()

    def _add_to_marks(self) -> bool:
        is_left = self._state is _State.LEFT
        # A loop that still submits calls would take over its own.
        if self.is_active or (self._is_submitting and not is_left):
            return False
        self._marks.add(self, is_left)
        return True
