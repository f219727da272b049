"""The queue of waiting tasks, highest priority first, and the time limits of running ones."""

from __future__ import annotations

import heapq
import time
from bisect import bisect_left, insort
from collections import OrderedDict
from itertools import chain, count
from math import inf
from weakref import ref

from pymw.interfaces.base import Task

_STEP = 1.0  # seconds between two checks, at most
_FEW = 1000  # below this number of entries, a cleanup is not worth it


class TaskQueue:
    """A queue of tasks. Callers must hold a lock."""

    def __init__(self) -> None:
        # By priority; none is empty. With deques, cancelling all tasks would take quadratic time.
        self._lanes: dict[float, OrderedDict[Task, None]] = {}
        self._order: list[float] = []  # the priorities, ascending

    def __len__(self) -> int:
        return sum(map(len, self._lanes.values()))

    def __bool__(self) -> bool:
        return bool(self._lanes)

    def put(self, task: Task, again: bool = False) -> None:
        """Add a task; with `again` before all others of its priority, because it has waited before."""
        priority = task.options.priority
        if priority not in self._lanes:
            self._lanes[priority] = OrderedDict()
            insort(self._order, priority)
        self._lanes[priority][task] = None
        if again:
            self._lanes[priority].move_to_end(task, last=False)

    def take(self, limit: float = inf) -> list[Task]:
        """Remove and return the next tasks, at most `limit`."""
        taken: list[Task] = []
        while self._order and len(taken) < limit:
            lane = self._lanes[self._order[-1]]
            taken.append(lane.popitem(last=False)[0])
            if not lane:
                del self._lanes[self._order.pop()]
        return taken

    def remove(self, task: Task) -> bool:
        """Remove a task before its turn; return whether it was waiting."""
        priority = task.options.priority
        if task not in self._lanes.get(priority, ()):
            return False
        del self._lanes[priority][task]
        if not self._lanes[priority]:
            del self._lanes[priority], self._order[bisect_left(self._order, priority)]
        return True

    def tasks(self) -> list[Task]:
        """Return all waiting tasks, in order."""
        return list(chain.from_iterable(self._lanes[priority] for priority in reversed(self._order)))


class Limits:
    """Finds running tasks that have exceeded their time limit. Callers must hold a lock.

    Time in which this program was stopped, by Ctrl-Z or with its container, does not count: a running program
    checks at least once in each step. So tasks that ended in the meantime can report it first.
    """

    def __init__(self) -> None:
        self._heap: list[tuple[float, int, int, ref[Task]]] = []
        self._numbers = count()
        self._cleanup_at = _FEW  # entries before those of ended tasks are removed
        self._clock, self._looked = 0.0, time.monotonic()

    def watch(self, task: Task, seconds: float) -> None:
        """Start the time limit of a task."""
        if not self._heap:  # the clock has not been running
            self._looked = time.monotonic()
        if len(self._heap) >= self._cleanup_at:
            self._heap = [entry for entry in self._heap if _runs(entry)]
            heapq.heapify(self._heap)
            self._cleanup_at = max(_FEW, 2 * len(self._heap))
        heapq.heappush(self._heap, (self._now() + seconds, next(self._numbers), task.attempts, ref(task)))

    def expired(self) -> list[Task]:
        """Return the tasks that have newly exceeded their limit."""
        expired = []
        now = self._now()
        while self._heap and self._heap[0][0] <= now:
            entry = heapq.heappop(self._heap)
            task = entry[3]()
            if task is not None and _runs(entry):
                expired.append(task)
        return expired

    def next(self) -> float | None:
        """Return the seconds until the next check for expired tasks, None if no task has a limit."""
        return min(_STEP / 2, max(0.0, self._heap[0][0] - self._now())) if self._heap else None

    def _now(self) -> float:
        """Return for how many seconds this program has been running while there were limits."""
        moment = time.monotonic()
        self._clock += min(_STEP, moment - self._looked)
        self._looked = moment
        return self._clock


def _runs(entry: tuple[float, int, int, ref[Task]]) -> bool:
    task = entry[3]()
    return task is not None and entry[2] == task.attempts and not task.done()
