"""Learns from finished tasks how long a function takes on each computer, and how much memory it needs.

This is the project's only estimator: it gives jobs their bounds (learning.py), and predicts their ends
(forecast.py).

A benchmark says little: a computer may be swapping, or busy with other programs. But a computer that has
taken long may also have had long tasks. So it counts as slower or faster than its benchmark only by as much
as the differences between tasks cannot explain. Run times are compared as logarithms, because they differ by
factors.

Another run of the program may have other arguments, so each run learns anew. When a function's last job is
removed, its figures are kept under the name of its code bundle (records/triggers.py), as a first guess for
later runs.
"""

from __future__ import annotations

import math
import sqlite3
import statistics
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from pymw.boinc.protocol.jobs import TYPICAL_FPOPS, Workunit

from pymw_server.embedded.records.schema import ENDED_RUNS, program_of

DAY = 86_400.0
_KEPT = 90  # days after a function's last task
_SHORTEST = 0.1  # seconds; shorter run times are mostly noise
_REMEMBERED = 20  # tasks of a computer; earlier ones fade
_SIGNIFICANT = 3.0  # standard errors
_PRIOR_VARIANCE = 1.0  # counts as one task: until more is known, tasks differ by a factor of e
_MOST_HOSTS = 1000
_PEERS = 50  # other computers that are enough to judge one

CALLS = f"SELECT {program_of('workunit')} AS program, function, calls FROM workunit WHERE name = ?"
_TASK_ON_HOST = f"""
SELECT {program_of("workunit")}, function, host.fpops, host.memory FROM workunit, host
WHERE workunit.name = ? AND host.id = ?"""
_SAMPLES = "SELECT host, tasks, operations, variance, memory FROM run_time WHERE program = ? AND function = ?"
_NOTE = """
INSERT OR REPLACE INTO run_time (program, function, host, bundle, tasks, operations, variance, memory, day)
VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)"""


@dataclass(frozen=True, slots=True)
class Sample:
    """A computer's finished tasks of one function.

    Attributes:
        tasks: How many of them count.
        mean, variance: Of log(operations of a call).
        memory: The most bytes that one has used; 0 if unknown.
    """

    tasks: int
    mean: float
    variance: float = 0.0
    memory: int = 0

    def with_task(self, operations: float, memory: int) -> Sample:
        """Return the sample after another task, whose calls took this many operations each."""
        tasks = min(self.tasks + 1, _REMEMBERED)
        deviation = math.log(operations) - self.mean
        variance = (1 - 1 / tasks) * (self.variance + deviation * deviation / tasks)
        return Sample(tasks, self.mean + deviation / tasks, variance, max(self.memory, memory))


class Pace:
    """The run times and the memory of one function.

    Attributes:
        operations: Those of a typical call; 0 until one has ended.
    """

    def __init__(self, samples: Mapping[int, Sample]) -> None:
        """Start with the samples of computers, by their ids."""
        self._samples = dict(samples)
        self._slowness: dict[int, float] = {}
        self._typical = 0.0
        self.operations = 0.0
        if samples:
            self._typical = _typical(list(samples.values()))
            self.operations = math.exp(self._typical)
        squares = sum(sample.tasks * sample.variance for sample in samples.values())
        freedom = sum(sample.tasks - 1 for sample in samples.values())
        self._variance = (squares + _PRIOR_VARIANCE) / (freedom + 1)

    def slowness(self, host: int) -> float:
        """Return how many times longer a computer takes than its benchmark says."""
        if host not in self._slowness and host in self._samples:
            self._slowness[host] = self._slowness_of(self._samples[host])
        return self._slowness.get(host, 1.0)

    def memory(self, host: int) -> int:
        """Return the most bytes that a task needs on a computer; 0 if that is unknown."""
        if host in self._samples:
            return self._samples[host].memory
        # A single computer must not keep the function's tasks from all others.
        others = [sample.memory for sample in self._samples.values()]
        return statistics.median_low(others) if len(others) > 1 else 0

    def _slowness_of(self, sample: Sample) -> float:
        difference = sample.mean - self._typical
        margin = _SIGNIFICANT * math.sqrt(max(self._variance, sample.variance) / sample.tasks)
        return math.exp(math.copysign(max(0.0, abs(difference) - margin), difference))


def _typical(samples: Sequence[Sample]) -> float:
    """Return the median of the samples' means."""
    # Each task counts, so that one slow computer of two does not set the standard.
    median = statistics.median([sample.mean for sample in samples for _ in range(sample.tasks)])
    if len(samples) < 3:
        return median
    # But one volunteer who invents many tasks must not set it either.
    means = sorted(sample.mean for sample in samples)
    return min(max(median, means[1]), means[-2])


def benchmark(fpops: float, on_card: bool) -> float:
    """Return the operations a second that a computer is believed to do. Cards have no benchmark."""
    return TYPICAL_FPOPS if on_card else max(fpops, 1.0)


def bundle_of(workunit: Workunit) -> str:
    """Return the name of a workunit's code bundle; "" if it has none."""
    return next((file.file for file in workunit.inputs if file.sticky), "")


def note(
    db: sqlite3.Connection, workunit: Workunit, host: int, seconds: float, calls: int, memory: int, now: float
) -> None:
    """Note that a computer has made this many calls of a workunit in `seconds`.

    Args:
        memory: The most bytes that they have used; 0 if unknown.
    """
    program, function, fpops, installed = db.execute(_TASK_ON_HOST, (workunit.name, host)).fetchone()
    if installed > 0:  # it cannot claim that a task used more memory than it has
        memory = min(memory, int(installed))
    operations = max(seconds, _SHORTEST) * benchmark(fpops, bool(workunit.gpu)) / max(1, calls)
    earlier = _samples(db, "AND host = ?", program, function, host).get(host, Sample(0, 0.0))
    sample = earlier.with_task(operations, memory)
    figures = (sample.tasks, math.exp(sample.mean), sample.variance, sample.memory)
    db.execute(_NOTE, (program, function, host, bundle_of(workunit), *figures, int(now // DAY)))


def read(db: sqlite3.Connection, program: str, function: str) -> Pace:
    """Return what is known about a program's function on all computers."""
    return Pace(_samples(db, f"LIMIT {_MOST_HOSTS}", program, function))


def read_for(db: sqlite3.Connection, host: int, program: str, function: str, bundle: str) -> Pace:
    """Return enough about a program's function for one computer; until it has a result, from earlier runs."""
    for key in ((program, function), (ENDED_RUNS, bundle)):
        if samples := _samples(db, f"LIMIT {_PEERS}", *key):
            if host not in samples and len(samples) == _PEERS:
                samples |= _samples(db, "AND host = ?", *key, host)
            return Pace(samples)
    return Pace({})


def forget(db: sqlite3.Connection, now: float) -> None:
    """Forget the functions that have had no task for a long time."""
    db.execute("DELETE FROM run_time WHERE day < ?", (int(now // DAY) - _KEPT,))


def _samples(db: sqlite3.Connection, clause: str, *values: object) -> dict[int, Sample]:
    """Return the samples of a program's function by computer, given the rest of the query."""
    rows = db.execute(f"{_SAMPLES} {clause}", values)
    return {
        host: Sample(min(tasks, _REMEMBERED), math.log(max(operations, 1e-9)), variance, memory)
        for host, tasks, operations, variance, memory in rows
    }
