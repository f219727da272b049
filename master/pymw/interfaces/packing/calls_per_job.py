"""Decides how many calls of a function go into one job, from the run times of its finished jobs."""

from __future__ import annotations

import math
import time
from collections import deque
from itertools import islice

from pymw.files import parcels
from pymw.interfaces.base import Task
from pymw.programs.bundles import several_calls
from pymw.programs.code_bundle import CodeBundle
from pymw.tasks.options import Options
from pymw.tasks.pace import Pace

# The first jobs have a hundredth of the calls each, and run for this many seconds, if they may then stop.
TRIAL = 10.0
_TRIAL_PART, _MAX_TRIAL_CALLS = 100, 1000

_LEAST = 15.0  # seconds; shorter jobs cost more than other computers gain from them
# A job's time includes the start of Python, which takes long on a busy computer and cannot be told from the
# time of the calls. So a job is planned to last this many times as long as the fastest one, within a limit.
_OF_FASTEST, _MOST_FOR_START = 4, 120.0
_GROWTH = 16  # the maximum ratio of a job's calls to those of the largest finished one
_SHORT = 60.0  # seconds; but jobs that seem shorter than this may grow faster
_START = 3.0  # seconds that the start of a job may take
_UNMEASURED = 1.0  # assumed seconds of a job with an unknown run time
_SHORTEST = 0.01  # seconds
_PARTS = 2  # jobs for each processor that the remaining calls are divided into
_MAX_CALLS = 100_000

# Jobs without a computer, for each processor plus for new ones: so every computer that asks gets work.
_UNTAKEN, _FOR_OTHERS = 3, 4
# Unfinished jobs for each computer while run times are unknown. So with one volunteer, a small map of short
# calls takes three jobs: two that measure, and one for the rest.
_WHILE_LEARNING = 2
# The first jobs wait until no call has arrived for this time, but not much longer: a map is being submitted.
FILLING, _MAX_FILLING = 0.1, 2.0  # seconds
# Seconds in which computers have jobs and end none, after which the calls are assumed to be long. A client
# with other projects needs 40 seconds to report even the shortest job.
_LONG_CALLS = 60.0
# The computers may only be busy, or unpacking. So the jobs multiply by this in each such time, not at once.
_MORE_IF_LONG, _MOST_PERIODS = 3, 20
_ARGUMENTS = 16 << 20  # maximum bytes in a job
_PIECES = 10  # jobs that replace a failed one


class Sizes:
    """Learns from the finished jobs of one function. Callers must hold a lock.

    Attributes:
        is_learning: Whether the next jobs may be larger than the last result of `next`.
        has_failed: Whether a job with several calls has failed.
        may_stop: Whether a job may return before making all of its calls.
    """

    def __init__(self, may_stop: bool = False) -> None:
        self.is_learning, self.has_failed = True, False
        self.may_stop = may_stop
        self.pace = Pace(memory=0.9, growth=_GROWTH)  # a long memory, as computers differ
        self._most = _MAX_CALLS
        self._fastest = math.inf  # the seconds of the shortest job

    def next(self, seconds: float, size_limit: int, waiting: int, processors: int) -> int:
        """Return the number of calls for the next job.

        Args:
            seconds: Its target run time.
            size_limit: The maximum bytes of its value; 0 for unlimited.
            waiting: The calls that are not in a job yet.
            processors: How many work for this program.
        """
        pace, each = self.pace, self.pace.seconds
        if not each:
            return max(1, min(_MAX_TRIAL_CALLS, waiting // _TRIAL_PART)) if self.may_stop else 1
        share = waiting * each / (_PARTS * max(1, processors))
        # A job with one short call mostly shows how long a busy computer takes to start Python.
        least = _SHORT if pace.largest == 1 and each < _START else _LEAST
        least = max(least, min(_MOST_FOR_START, _OF_FASTEST * self._fastest))
        wanted = min(self._most, waiting, pace.calls_in(min(seconds, max(share, least))))
        if size_limit:
            wanted = min(wanted, int(size_limit / 2 / max(1.0, pace.size)))
        known = max(pace.most, pace.calls_in(_SHORT))
        self.is_learning = wanted > known
        return max(1, min(wanted, known))

    def note(self, calls: int, seconds: float, size: int) -> None:
        """Record a job that returned a value of `size` bytes."""
        seconds = max(_SHORTEST, seconds or _UNMEASURED)
        self.pace.note(calls, seconds, size)
        self._fastest = min(self._fastest, seconds)
        self._most = min(_MAX_CALLS, max(self._most, 2 * calls))

    def note_failure(self, calls: int) -> None:
        """Record that a job with this many calls has failed: if more fail, the next ones get fewer calls."""
        self._most, self.has_failed = max(1, min(self._most, calls // 4)), True


class Group:
    """The calls of one function. Callers must hold a lock.

    Attributes:
        waiting: The calls that are not in a job yet; some may have been cancelled.
        sent: The unfinished jobs.
        untaken: The jobs that no computer has taken.
        speed: The computers' speed, relative to a typical one.
    """

    def __init__(self, bundle: CodeBundle, options: Options, sizes: Sizes) -> None:
        """Start with what `sizes` has learned, perhaps from an earlier map of the function."""
        self.options = options
        self.waiting: deque[Task] = deque()
        self.sent: set[Task] = set()
        self.untaken: set[Task] = set()
        self.sizes = sizes
        self.speed = 1.0
        self._failed: deque[list[Task]] = deque()  # calls of failed jobs, for smaller ones
        self._made = self._last_call = time.monotonic()
        self._quiet_since = math.inf  # since when computers have had jobs, and have ended none
        self._has_begun = False
        self._single = bundle
        self._several: CodeBundle | None = None

    def add(self, task: Task) -> None:
        """Add a waiting call."""
        self.waiting.append(task)
        self._last_call = time.monotonic()

    def is_filling(self) -> bool:
        """Return whether more calls will probably arrive before the first job is created."""
        until = min(self._last_call + FILLING, self._made + _MAX_FILLING)
        return not self._has_begun and time.monotonic() < until

    def has_more(self) -> bool:
        """Return whether there are calls that are not in a job."""
        return bool(self.waiting or self._failed)

    def bundle(self) -> CodeBundle:
        """Return the bundle whose tasks make several calls."""
        if self._several is None:
            self._several = several_calls.making_calls(self._single)
        return self._several

    def next(self, seconds: float, size_limit: int, computers: int, processors: int) -> list[Task]:
        """Take the calls for the next job, sized as by Sizes.next; none if there are enough jobs."""
        self._has_begun = True
        calls = self.sizes.next(seconds, size_limit, len(self.waiting), processors)
        if len(self.untaken) >= _FOR_OTHERS + _UNTAKEN * processors:
            return []
        if self.sizes.is_learning and len(self.sent) >= self._jobs_while_learning(computers):
            return []
        while self._failed:
            if tasks := [task for task in self._failed.popleft() if not task.done()]:
                return tasks
        taken: list[Task] = []
        size = 0
        files = parcels.Load()
        while self.waiting and len(taken) < calls and size + files.size < _ARGUMENTS:
            task = self.waiting.popleft()
            if not task.done():
                taken.append(task)
                size += len(task.call or b"")
                files.add(task.call)
        return taken

    def _jobs_while_learning(self, computers: int) -> int:
        """Return how many unfinished jobs there may be while the right size is unknown."""
        periods = max(0.0, time.monotonic() - self._quiet_since) / _LONG_CALLS
        growth: int = _MORE_IF_LONG ** int(min(periods, _MOST_PERIODS))
        return _WHILE_LEARNING * max(1, computers) * growth

    def time_limit(self, calls: int) -> float | None:
        """Return the seconds after which a job with this many calls must not start another one; None: never.

        That is twice its expected time: if a computer is slow, other computers make the remaining calls.
        """
        return max(TRIAL, 2 * calls * self.sizes.pace.seconds) if self.sizes.may_stop else None

    def give_back(self, tasks: list[Task]) -> None:
        """Return calls to the queue for which a job had no time."""
        self.waiting.extendleft(reversed(tasks))

    def note_taken(self, job: Task) -> None:
        """Record that a computer has a job."""
        self.untaken.discard(job)
        self._quiet_since = min(self._quiet_since, time.monotonic())

    def note_end(self, job: Task) -> None:
        """Record that a job has ended, or is no longer needed."""
        self.sent.discard(job)
        self.untaken.discard(job)
        self._quiet_since = time.monotonic()

    def take_all(self) -> list[Task]:
        """Take all calls that are not in a job."""
        tasks = [*self.waiting, *(task for piece in self._failed for task in piece)]
        self.waiting.clear()
        self._failed.clear()
        return tasks

    def divide(self, tasks: list[Task]) -> None:
        """Queue the calls of a failed job for smaller ones."""
        self.sizes.note_failure(len(tasks))
        rest = iter(tasks)
        while piece := list(islice(rest, -(-len(tasks) // _PIECES))):
            self._failed.append(piece)
