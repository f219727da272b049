"""Decides how many calls of a function go into one job, from what its finished jobs have cost.

A job's *cost* is the time that it takes of a processor besides its calls: seconds through a BOINC client,
and milliseconds for a worker that stays. Each job gets half of a processor's share of the waiting calls, so
that jobs shrink towards the end and all processors finish together. The cost limits that on both sides.

The calls that have ended say little about the others. So jobs are made in *waves* of one for each processor,
whose calls are dealt out (dealing.py): a wave keeps all processors busy, however long its calls turn out.
"""

from __future__ import annotations

import math
import time
from collections import deque
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from itertools import islice, takewhile
from typing import NamedTuple

from pymw_worker.stay import messages

from pymw.files import parcels
from pymw.interfaces.base import Task
from pymw.interfaces.job_table import JobSize, Lane
from pymw.interfaces.packing.dealing import deal
from pymw.programs.bundles import several_calls
from pymw.programs.code_bundle import CodeBundle
from pymw.programs.large_data import blob_files
from pymw.tasks.options import Options
from pymw.tasks.pace import Pace

USUAL_COST = 2.0  # seconds, until a job has ended
_MEASURED = 9  # jobs, whose median cost counts: a computer's first job also unpacks Python
_COMPARED = 100  # recent jobs, among which a computer's cheapest is found
# Lengths of jobs, as multiples of the cost. Longer ones would only delay values and lose more in a crash.
_LONGEST = 300.0
_LONGEST_IF_SHARED = 20.0  # unless a turn is longer: no running job is stopped for another program
_WORTHWHILE = 4.0  # shorter ones are made only for processors that would be idle
_SHORTEST = 0.1  # and below this, more processors would not end a repeated map sooner
_PATIENCE = 5.0  # a job may always run for this long before it gives calls back

_PARTS = 2  # jobs for each processor that the waiting calls are divided into
_FIRST_PARTS, _MAX_FIRST_CALLS = 100, 1000  # the same in all, at least, while run times are unknown
_EARLY = 1 / 3  # the share of a map's calls that counts as its beginning
_GROWTH = 16  # the maximum ratio of a job's calls to those of the largest finished one
_SHORT = 60.0  # seconds; but jobs that seem shorter than this may grow faster
_LEAST_SECONDS = 0.001  # that a job is taken to last
_MAX_CALLS = 100_000

# Jobs without a computer, for each processor plus for new ones: so every computer that asks gets work.
_UNTAKEN, _FOR_OTHERS = 3, 4
# The first jobs to end have the shortest calls, and include a process's start. So until this many have ended
# for each processor, further jobs are made as late as possible.
_FIRST_JOBS = 2
# The first jobs wait until no call has arrived for this time, but not much longer: a map is being submitted.
_FILLING, _MAX_FILLING = 0.1, 2.0  # seconds
# While run times are unknown, only that many jobs are made: a client would take hours of them, whatever they
# are worth. If none ends for this long, the calls are long, and there may be more processors than are known.
_LONG_CALLS = 60.0  # seconds
# The computers may only be busy, or unpacking. So the jobs multiply by this in each such time, not at once.
_MORE_IF_LONG, _MOST_PERIODS = 3, 20
# The maximum bytes in a job. With its code, it must fit into the answer to a worker that stays: a larger job
# goes through a client, which takes seconds.
_USUAL_CODE = 1 << 20
_ARGUMENTS = messages.MOST_FILES - _USUAL_CODE
_FRAME, _CALL_FRAME = 16_384, 32  # bytes that a job's arguments file needs besides its calls, and for each


@dataclass(frozen=True, kw_only=True)
class Limits:
    """What an interface allows for jobs with several calls.

    Attributes:
        seconds: The longest run time to plan; 0 if each job must have one call.
        processors: How many work for this program.
        max_result, max_input: The maximum bytes of a job's value and of its arguments; 0 for unlimited.
        turn: The seconds after which a processor should be free for other programs.
        free_bytes: The room on the project's disk; None if it is unknown.
    """

    seconds: float
    processors: int
    max_result: int = 0
    max_input: int = 0
    turn: float = math.inf
    free_bytes: int | None = None

    @property
    def enough_jobs(self) -> int:
        """How many jobs must wait for a computer, so that every computer that asks gets work."""
        return _FOR_OTHERS + _UNTAKEN * self.processors


class Calls(NamedTuple):
    """The tasks for a job."""

    tasks: list[Task]
    size: JobSize


class Wave(NamedTuple):
    """The next jobs of all processors.

    Attributes:
        planned: As in JobSize.
        hands: The calls of each job that has not been made yet.
    """

    planned: int
    hands: deque[list[Task]]


class _Cost(NamedTuple):
    """The cost of a finished job."""

    computer: str
    seconds: float


class Sizes:
    """Learns from the finished jobs of one function. Callers must hold a lock.

    Attributes:
        cost: The seconds that a job takes besides its calls.
        has_failed: Whether a job with several calls has failed.
        has_had_guest: Whether a job has run in a stay, where it could have delivered parts.
        may_stop: Whether a job may return before making all of its calls.
        first_end: The time.monotonic() at which the first job has ended; infinite before.
        timed_jobs, timed_calls: How many jobs have ended with a value, and their calls.
    """

    def __init__(self, may_stop: bool = False, job_seconds: float = math.inf) -> None:
        """Guess a cost with which the first jobs give their calls back after `job_seconds` at the latest."""
        self.cost = min(USUAL_COST, job_seconds / _PATIENCE)
        self.has_failed = False
        self.has_had_guest = False
        self.may_stop = may_stop
        self.first_end = math.inf
        self.timed_jobs = 0
        self.pace = Pace(memory=0.9, growth=_GROWTH)  # a long memory, as computers differ
        self._costs: deque[float] = deque(maxlen=_MEASURED)
        self._recent: deque[_Cost] = deque(maxlen=_COMPARED)
        # Zeros, because it takes several jobs to show that a cost recurs.
        self._recurring_costs = deque([0.0] * _MEASURED, maxlen=_MEASURED)
        self._most = _MAX_CALLS
        self._fastest = math.inf  # the seconds of the shortest job
        self.timed_calls = 0
        self._slowest_call = 0.0  # seconds, as the average of a job's calls

    def next(self, limits: Limits, waiting: int, unfinished: int) -> int:
        """Return the number of calls for the next job.

        Args:
            waiting: The calls that are not in a job yet.
            unfinished: The same, plus those in unfinished jobs.
        """
        pace, processors = self.pace, limits.processors
        if not pace.seconds:
            parts = max(_FIRST_PARTS, _PARTS * processors)
            may_be_several = self.may_stop and limits.seconds > 0
            return max(1, min(_MAX_FIRST_CALLS, waiting // parts)) if may_be_several else 1
        share = math.ceil(waiting / (_PARTS * processors))
        worthwhile = min(pace.calls_in(_WORTHWHILE * self.cost), math.ceil(unfinished / processors))
        return min(max(share, worthwhile), self.largest(limits))

    def least(self, limits: Limits, calls: int) -> int:
        """Return the fewest calls for the jobs of a new map: several if as many have all been tiny before."""
        if self.timed_calls < calls:
            return 1
        tiny_calls = int(_SHORTEST * self.cost / self._slowest_call)
        return max(1, min(tiny_calls, self.largest(limits)))

    def largest(self, limits: Limits) -> int:
        """Return the number of calls for a job while very many wait; one until a job has ended."""
        pace = self.pace
        if not pace.seconds:
            return 1
        if_shared = max(limits.turn, _LONGEST_IF_SHARED * _low_median(self._recurring_costs))
        longest = min(limits.seconds, _LONGEST * self.cost, if_shared)
        most = min(self._most, pace.calls_in(longest))
        most = min(most, max(pace.most, pace.calls_in(_SHORT)))
        if limits.max_result:
            most = min(most, int(limits.max_result / 2 / max(1.0, pace.size)))
        return max(1, most)

    def note(
        self, calls: int, seconds: float, call_seconds: float | None, size: int, computer: str = ""
    ) -> None:
        """Record a job that returned a value of `size` bytes.

        Args:
            seconds: The time that it took of its processor; 0 if unknown.
            call_seconds: The part of it in its calls; None if its worker does not say.
        """
        seconds = max(_LEAST_SECONDS, seconds or USUAL_COST)
        self.first_end = min(self.first_end, time.monotonic())
        self._fastest = min(self._fastest, seconds)
        if call_seconds is None:  # a job cannot cost more than the shortest has taken
            self._costs.append(self._fastest)
            call_seconds = seconds
        else:
            self._costs.append(max(_LEAST_SECONDS, seconds - call_seconds))
        self.cost = _low_median(self._costs)
        self._note_recurring(_Cost(computer, self._costs[-1]))
        call_seconds = max(_LEAST_SECONDS, call_seconds)
        self.pace.note(calls, call_seconds, size)
        self.timed_jobs += 1
        self.timed_calls += calls
        self._slowest_call = max(self._slowest_call, call_seconds / calls)
        self._most = min(_MAX_CALLS, max(self._most, 2 * calls))

    def _note_recurring(self, cost: _Cost) -> None:
        """Record the part of a job's cost that every job has on its computer.

        The rest is mostly the start of a worker that then stays, and longer jobs would not save that. They
        would cause more of it, because a job that has saved its calls as a checkpoint ends its stay.
        """
        self._recent.append(cost)
        least = min(each.seconds for each in self._recent if each.computer == cost.computer)
        self._recurring_costs.append(least)

    def note_failure(self, calls: int) -> None:
        """Record that a job with this many calls has failed: if more fail, the next ones get fewer calls."""
        self._most, self.has_failed = max(1, min(self._most, calls // 4)), True


class Group:
    """Chooses the calls for the jobs of one function with equal options. Callers must hold the table's lock.

    Attributes:
        lane: Its calls and jobs in the table.
        made, last_call: The time.monotonic() at which its first and its latest call have arrived.
        speed: The computers' speed, relative to a typical one.
        in_parts: Whether its jobs may deliver their finished calls while they run.
        runs_whole: Whether they don't, perhaps only because their workers cannot stay.
    """

    def __init__(self, bundle: CodeBundle, options: Options, sizes: Sizes, in_parts: bool = False) -> None:
        """Start with what `sizes` has learned, perhaps from an earlier map of the function."""
        self.options = options
        self.lane = Lane()
        self.sizes = sizes
        self.speed = 1.0
        self.in_parts = in_parts
        self.runs_whole = not in_parts
        self.made = self.last_call = time.monotonic()
        self._has_begun = False
        self._has_new_calls = False  # since the last wave
        self._wave = Wave(1, deque())
        self._wave_pace = 0.0  # the seconds of a call, as they were known when that wave was planned
        self._of_calls = bundle
        self._of_jobs: CodeBundle | None = None

    def note_arrival(self) -> None:
        """Record that calls have just arrived."""
        self.last_call = time.monotonic()
        self._has_new_calls = True

    def forget_wave(self) -> None:
        """Drop the jobs that were planned for calls that no longer wait, which would keep these alive."""
        self._wave.hands.clear()

    def filling_seconds(self) -> float:
        """Return how long to wait for more calls before the first job; never more than a job costs."""
        if self._has_begun:
            return 0.0
        until = min(self.last_call + min(_FILLING, self.sizes.cost / 4), self.made + _MAX_FILLING)
        return max(0.0, until - time.monotonic())

    def bundle(self) -> CodeBundle:
        """Return the bundle of all its jobs, so that a computer can serve them with one process."""
        if self._of_jobs is None:
            self._of_jobs = several_calls.making_one_or_several(self._of_calls)
        return self._of_jobs

    def next(self, limits: Limits) -> Calls | None:
        """Return the calls for the next job; None if there are enough jobs."""
        self._has_begun = True
        enough = limits.enough_jobs
        if len(self.lane.untaken) >= enough:
            return None
        if not self.sizes.pace.seconds and self.lane.jobs >= enough * self._growth_if_long():
            return None
        is_barely_measured = 0 < self.sizes.timed_jobs < _FIRST_JOBS * limits.processors
        if is_barely_measured and len(self.lane.untaken) > limits.processors:
            return None
        return self.first_calls(limits)

    def first_calls(self, limits: Limits) -> Calls | None:
        """Return the calls for the next job, however many jobs there are; None if no call waits."""
        waiting = self.lane.waiting
        while waiting:
            if self._needs_wave(limits):
                self._wave = self.wave(waiting, len(waiting), limits)
                self._wave_pace = self.sizes.pace.seconds
                self._has_new_calls = False
            hand = [(call, waiting[call]) for call in self._wave.hands.popleft() if call in waiting]
            if hand:  # unless all were cancelled
                return fitting(hand, self._wave.planned, limits)
        return None

    def _needs_wave(self, limits: Limits) -> bool:
        """Return whether the last wave has no job left, or its jobs have turned out too long."""
        if not self._wave.hands:
            return True
        if not self.sizes.pace.seconds:
            return False
        most = self.sizes.largest(limits)
        if 0 < 2 * self._wave_pace < self.sizes.pace.seconds:
            # Twice the best size, because that halves during any wave.
            most = min(most, 2 * self.size(limits, len(self.lane.waiting)))
        return len(self._wave.hands[0]) > most

    def wave(self, in_line: Mapping[Task, float], calls: int, limits: Limits) -> Wave:
        """Return the wave for the first calls in line.

        Args:
            in_line: At least one call, each with the most calls that its job may have.
            calls: How many are left for this wave and all later ones.
        """
        planned = self.size(limits, calls)
        if self._has_new_calls and not self.lane.jobs:
            planned = max(planned, self.sizes.least(limits, calls))
        first = fitting(in_line.items(), planned, limits)
        assert first is not None
        size = len(first.tasks)
        if size == 1 or in_line[first.tasks[0]] < math.inf:  # a failed job's calls stay among themselves
            return Wave(planned, deque([first.tasks]))
        unlimited = takewhile(lambda call: in_line[call] == math.inf, in_line)
        taken = list(islice(unlimited, size * limits.processors))
        # The last calls go to all processors. But while calls keep arriving, that must not make tiny jobs.
        jobs = min(len(taken), limits.processors)
        full_jobs = math.ceil(len(taken) / size)
        if self._has_new_calls and 2 * full_jobs <= jobs:
            jobs = full_jobs
        if self.runs_whole and (early := self._early_calls(calls)) > jobs:
            del taken[early:]
        return Wave(planned, deque(hand[:planned] for hand in deal(taken, jobs)))

    def _early_calls(self, left: int) -> int:
        """Return how many of the calls that are left belong to the beginning of the function's first map.

        In a whole job, each value waits for the last call. So these are not dealt together with later calls,
        which may be much longer. There is only one such border, because each costs a further wave.
        """
        before = self.sizes.timed_calls + self.lane.calls
        return int(_EARLY * (before + left)) - before

    def size(self, limits: Limits, calls: int) -> int:
        """Return the best number of calls for a job, if this many are left for it and all later ones."""
        return self.sizes.next(limits, calls, max(calls, len(self.lane.waiting) + self.lane.calls))

    def bytes_in_project(self) -> float:
        """Return the room that the unfinished jobs need for their data and their expected values."""
        return self.lane.nbytes + self.lane.calls * self.sizes.pace.size

    def _growth_if_long(self) -> int:
        periods = max(0.0, time.monotonic() - self.lane.quiet_since) / _LONG_CALLS
        growth: int = _MORE_IF_LONG ** int(min(periods, _MOST_PERIODS))
        return growth

    def time_limit(self, calls: int) -> float | None:
        """Return the seconds after which a job with this many calls must not start another one; None: never.

        That is twice its expected time: if a computer is slow, other computers make the remaining calls.
        """
        sizes = self.sizes
        return max(_PATIENCE * sizes.cost, 2 * calls * sizes.pace.seconds) if sizes.may_stop else None


def fitting(waiting: Iterable[tuple[Task, float]], planned: int, limits: Limits) -> Calls | None:
    """Return the first calls, as far as they fit into a job, but at least one; None if there is none.

    Args:
        waiting: Each call with the most calls that its job may have.
        planned: The most calls for any job.
    """
    nbytes = min(_ARGUMENTS, limits.max_input or _ARGUMENTS) - _FRAME
    taken: list[Task] = []
    most_calls: float = planned
    size = taken_bytes = 0
    files, data = parcels.Load(), blob_files.Load()
    for task, most_for_task in waiting:
        most_calls = min(most_calls, most_for_task)
        if len(taken) >= most_calls:
            break
        size += len(task.call or b"") + _CALL_FRAME
        files.add(task.call)
        data.add(task.call)
        if taken and size + files.size + data.size > nbytes:
            break
        taken.append(task)
        taken_bytes = size + files.size + data.size
    return Calls(taken, JobSize(len(taken), planned, taken_bytes)) if taken else None


def _low_median(numbers: Collection[float]) -> float:
    """Do what statistics.median_low does: many programs have their own statistics.py."""
    return sorted(numbers)[(len(numbers) - 1) // 2]
