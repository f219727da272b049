"""Marks the calls of a loop that the program has left, if their jobs can outlive it.

    for value in master.map(simulate, seeds):
        if value > 0.5:
            break                      # or Ctrl-C, or an error: Python does not tell a generator which

So nothing is cancelled here. What the program does next decides: other calls, or a master that is closed
without an exception, cancel the marked calls. If it submits the same calls again, it takes them over.

A call is identified by its key and by the number of equal calls before it. Marking frees these numbers, so a
repeated map gets the same keys, and finds the marked tasks or their saved values. After a `break`, only the
calls with unread values are freed: a loop that draws random values must not get the same ones again.

In a notebook, an exception may end a loop whose iterator lives on in a variable. The user may continue it, so
its calls are never marked or cancelled. But if the next map repeats them, both loops share them.
"""

from __future__ import annotations

import heapq
import sys
import threading
import weakref
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from functools import cached_property
from typing import NamedTuple

from pymw.interfaces.base import Task
from pymw.tasks.dependence import Dependence


class Identity(NamedTuple):
    """A call in a run: the key of its function and arguments, and the number of equal calls before it."""

    call_key: bytes
    ordinal: int


_Calls = dict[Identity, "weakref.ref[Task]"]  # weak, because a task keeps its value in memory


def _last_uncaught() -> BaseException | None:
    """Return the exception that has last reached the prompt of a notebook or an interactive session."""
    return getattr(sys, "last_value", None)


@dataclass(eq=False)
class Mark:
    """The calls of one loop.

    Attributes:
        tasks: Those that have not ended.
        read: Those whose values the program has read, until it is known whether they are freed.
        unsubmitted: Those that have not become tasks.
        has_raised: Whether an exception has passed through the loop's iterator.
        is_ctrl_c: Whether that was Ctrl-C. Then the user goes home, even before the promise.
    """

    tasks: list[Task]
    read: list[Identity]
    unsubmitted: Dependence
    has_raised: bool
    is_ctrl_c: bool
    _uncaught_before: BaseException | None = field(default_factory=_last_uncaught)

    @property
    def is_interrupted(self) -> bool:
        """Whether it is known that an exception has ended the loop, and not a `break`."""
        return self.has_raised or _last_uncaught() is not self._uncaught_before


class _Pause:
    """The time since the program has asked a loop for a value."""

    def __init__(self, calls: _Calls) -> None:
        self._calls = calls
        self._uncaught_before = _last_uncaught()

    @property
    def is_interrupted(self) -> bool:
        """Whether an exception has reached the prompt in this time."""
        return _last_uncaught() is not self._uncaught_before

    @cached_property
    def identities(self) -> dict[bytes, list[Identity]]:
        """The loop's calls by their keys, the first one last."""
        by_key: dict[bytes, list[Identity]] = {}
        for identity in reversed(self._calls):
            by_key.setdefault(identity.call_key, []).append(identity)
        return by_key


class Marks:
    """Numbers the equal calls of one run's program, and keeps its marked tasks. Any thread may use it.

    Args:
        changed: Is called when tasks have been marked.
    """

    def __init__(self, changed: Callable[[], None]) -> None:
        # The garbage collector may end a loop's iterator in a thread that holds the lock.
        self._lock = threading.RLock()
        self._changed = changed
        self._equal_calls: dict[bytes, int] = {}
        self._free_ordinals: dict[bytes, list[int]] = {}  # heaps
        self._marks: dict[Mark, None] = {}
        self._unsettled: list[Mark] = []  # of which it is not decided whether their read calls are freed
        self._tasks: dict[Identity, Task] = {}  # marked and unfinished
        self._pauses: dict[Series, _Pause] = {}

    def count(self) -> int:
        """Return the number of marked tasks that have not ended."""
        return len(self._tasks)

    def current(self) -> list[Mark]:
        """Return the marks about which nothing has been decided."""
        return list(self._marks)

    def may_be_cancelled_by_closing(self) -> bool:
        """Return whether some marked tasks belong to a loop that may have ended by `break`."""
        return bool(self._tasks) and not all(mark.is_interrupted for mark in self.current())

    def dependence(self) -> Dependence:
        """Return the calls of marked loops that have not become tasks."""
        return sum((mark.unsubmitted for mark in self.current()), Dependence())

    def identify(self, call_key: bytes) -> tuple[Identity, bool]:
        """Return the identity of a new call, and whether it repeats one of a loop that was left."""
        with self._lock:
            while self._unsettled:
                self._settle_read(self._unsettled.pop())
            if free := self._free_ordinals.get(call_key):
                ordinal = heapq.heappop(free)
                if not free:
                    del self._free_ordinals[call_key]
                return Identity(call_key, ordinal), True
            if identity := self._share(call_key):
                return identity, True
            # Counting only equal calls keeps the keys independent of the order of submission.
            ordinal = self._equal_calls.get(call_key, 0)
            self._equal_calls[call_key] = ordinal + 1
            return Identity(call_key, ordinal), False

    def _share(self, call_key: bytes) -> Identity | None:
        """Take a call with this key from an interrupted loop that the program could still continue."""
        for series, pause in list(self._pauses.items()):
            # A loop that still submits calls would take its own.
            if pause.is_interrupted and not series.is_submitting and pause.identities.get(call_key):
                identity = pause.identities[call_key].pop()
                if task := series.hand_on(identity):
                    self._tasks[identity] = task
                return identity
        return None

    def begin_pause(self, series: Series, calls: _Calls) -> None:
        """Note that the program asks a loop for a value."""
        with self._lock:
            self._pauses[series] = _Pause(calls)

    def end_pause(self, series: Series) -> None:
        """Note that a loop has ended."""
        with self._lock:
            self._pauses.pop(series, None)

    def end_quiet_pauses(self) -> None:
        """Note that a new map begins: a later exception says nothing about the loops before it."""
        with self._lock:
            self._pauses = {each: pause for each, pause in list(self._pauses.items()) if pause.is_interrupted}

    def add(self, mark: Mark, unread: Iterable[Identity]) -> None:
        """Mark a loop's tasks, and free the calls whose values it has not read."""
        with self._lock:
            self._free(unread)
            self._tasks.update((task.record.identity, task) for task in mark.tasks)
            self._marks[mark] = None
            self._unsettled.append(mark)
        for task in mark.tasks:
            if task.done():  # before it was marked, so nothing else would remove it
                self.unmark(task)
        self._changed()

    def add_single(self, task: Task) -> None:
        """Mark a task that belongs to no loop, unless it is marked."""
        identity = task.record.identity
        if identity not in self._tasks:
            self.add(Mark([task], [], Dependence(), has_raised=False, is_ctrl_c=False), [identity])

    def take_over(self, identity: Identity) -> Task | None:
        """Return the unfinished task that a repeated call takes the place of, if there is one."""
        with self._lock:
            task = self._tasks.pop(identity, None)
        return None if task is None or task.done() else task

    def unmark(self, task: Task) -> None:
        """Forget a task that has ended."""
        with self._lock:
            if self._tasks.get(task.record.identity) is task:
                del self._tasks[task.record.identity]

    def cancel(self, marks: Iterable[Mark]) -> None:
        """Cancel what has not been taken over of these loops."""
        for mark in marks:
            for task in self._marked(mark):
                task.stop()
            with self._lock:
                self._settle_read(mark)
                self._marks.pop(mark, None)

    def withdraw(self, marks: Iterable[Mark]) -> None:
        """Do the same, except for promised calls and after Ctrl-C. These calls stay marked."""
        for mark in marks:
            if mark.is_ctrl_c:
                continue
            mark.unsubmitted = Dependence()
            for task in self._marked(mark):
                if not task.record.is_promised:
                    task.stop()

    def _marked(self, mark: Mark) -> list[Task]:
        """Return a loop's tasks, the last one first: or it would be handed over in the place of another."""
        with self._lock:
            return [task for task in reversed(mark.tasks) if self._tasks.get(task.record.identity) is task]

    def _settle_read(self, mark: Mark) -> None:
        """Free the calls whose values were read, unless the loop has ended by `break`."""
        if mark.read:
            read, mark.read = mark.read, []
            self._free(read if mark.is_interrupted else ())

    def _free(self, identities: Iterable[Identity]) -> None:
        for call_key, ordinal in identities:
            heapq.heappush(self._free_ordinals.setdefault(call_key, []), ordinal)


class Series:
    """The calls of one map, or of one call of joblib's Parallel.

    Attributes:
        is_submitting: Whether more calls may come although the program asks for no value.
    """

    def __init__(self, marks: Marks, submits_by_itself: bool = True) -> None:
        self.is_submitting = submits_by_itself
        self._marks = marks
        self._earlier = marks.current()
        self._calls: _Calls = {}
        self._handed_on: set[Identity] = set()
        self._has_other_calls = False
        marks.end_quiet_pauses()

    def note(self, tasks: Iterable[Task]) -> None:
        """Record new tasks."""
        for task in tasks:
            if task.record is not None:  # or its arguments could not be sent
                self._calls[task.record.identity] = weakref.ref(task)
                self._has_other_calls = self._has_other_calls or not task.record.is_repeated

    def note_reading(self) -> None:
        """Record that the program asks for a value."""
        self._marks.begin_pause(self, self._calls)

    def end_reading(self) -> None:
        """Record that the program has the last value, or has left the loop."""
        self._marks.end_pause(self)

    def hand_on(self, identity: Identity) -> Task | None:
        """Leave a call to the map that repeats it; return its task if that is still in memory."""
        self._handed_on.add(identity)
        return self._calls.pop(identity)()

    def cancel_earlier(self, is_complete: bool) -> None:
        """Cancel the calls that were marked before these, unless more of them may be taken over."""
        self.is_submitting = self.is_submitting and not is_complete
        if self._earlier and (is_complete or self._has_other_calls):
            earlier, self._earlier = self._earlier, []
            self._marks.cancel(earlier)

    def mark(self, unread: list[Task], error: BaseException | None, unsubmitted: Dependence) -> Mark:
        """Mark the calls, once.

        Args:
            unread: The tasks whose values the program has not read.
            error: The exception that has ended the loop, if it has passed through PyMW.
            unsubmitted: The calls that have not become tasks.
        """
        self.end_reading()
        unread = [task for task in unread if task.record is not None]
        unread = [task for task in unread if task.record.identity not in self._handed_on]
        unread_identities = {task.record.identity for task in unread}
        read = [identity for identity in list(self._calls) if identity not in unread_identities]
        self._calls = {}
        unfinished = [task for task in unread if not task.done()]
        mark = Mark(unfinished, read, unsubmitted, error is not None, follows_ctrl_c(error))
        self._marks.add(mark, unread_identities)
        return mark


def follows_ctrl_c(error: BaseException | None) -> bool:
    """Return whether it is Ctrl-C, or was raised while one was handled, as by `sys.exit` in a handler."""
    seen = set()  # a program may link its exceptions in a circle
    while error is not None and id(error) not in seen:
        if isinstance(error, KeyboardInterrupt):
            return True
        seen.add(id(error))
        error = error.__context__
    return False
