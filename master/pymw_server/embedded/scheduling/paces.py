"""Learns how fast each computer really is with a program's function.

A benchmark says little: a computer may be swapping, or busy with other programs. But a computer that has
taken long may also have had long tasks. So it counts as slower or faster than its benchmark only by as much
as the differences between tasks cannot explain. Run times are compared as logarithms, because they differ by
factors. Another run of the program may have other arguments, so each run learns anew.
"""

from __future__ import annotations

import math
import sqlite3
import statistics
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from pymw_server.embedded.records.schema import program_of

_SHORTEST = 0.1  # seconds; shorter run times are mostly noise
_REMEMBERED = 20  # tasks of a computer; earlier ones fade
_SIGNIFICANT = 3.0  # standard errors
_PRIOR_VARIANCE = 1.0  # counts as one task: until more is known, tasks differ by a factor of e
_MOST_HOSTS = 1000

# A running mean and variance. All expressions of an UPDATE see the old values.
_WEIGHT = f"(1.0 / min(tasks + 1, {_REMEMBERED}))"
_NOTE = f"""
INSERT INTO pace
SELECT {program_of("workunit")}, function, :host, 1, :logarithm, 0 FROM workunit WHERE id = :workunit
ON CONFLICT (program, function, host) DO UPDATE SET
    tasks = tasks + 1,
    mean = mean + {_WEIGHT} * (:logarithm - mean),
    variance = (1 - {_WEIGHT}) * (variance + {_WEIGHT} * (:logarithm - mean) * (:logarithm - mean))"""
_SAMPLES = f"""
SELECT host, min(tasks, {_REMEMBERED}), mean, variance FROM pace WHERE program = ? AND function = ?
LIMIT {_MOST_HOSTS}"""


@dataclass(frozen=True, slots=True)
class Sample:
    """A computer's finished tasks: their number, and the mean and variance of log(operations of a call)."""

    tasks: int
    mean: float
    variance: float = 0.0


class Pace:
    """The run times of one function.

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
            # Each task counts, so that one slow computer of two does not set the standard.
            means = [sample.mean for sample in samples.values() for _ in range(sample.tasks)]
            self._typical = statistics.median(means)
            self.operations = math.exp(self._typical)
        squares = sum(sample.tasks * sample.variance for sample in samples.values())
        freedom = sum(sample.tasks - 1 for sample in samples.values())
        self._variance = (squares + _PRIOR_VARIANCE) / (freedom + 1)

    def note_running(self, host: int, operations: Sequence[float]) -> None:
        """Consider how many operations each running call of a computer has already taken.

        A very slow computer ends no task for a long time. One overdue task may simply be long, but if it has
        several and all are overdue, the computer is slow.
        """
        if host in self._samples or len(operations) < 2 or not 0 < self.operations < min(operations):
            return
        self._samples[host] = Sample(len(operations), math.log(min(operations)))

    def slowness(self, host: int) -> float:
        """Return how many times longer a computer takes than its benchmark says."""
        if host not in self._slowness and host in self._samples:
            self._slowness[host] = self._slowness_of(self._samples[host])
        return self._slowness.get(host, 1.0)

    def _slowness_of(self, sample: Sample) -> float:
        difference = sample.mean - self._typical
        doubt = _SIGNIFICANT * math.sqrt(max(self._variance, sample.variance) / sample.tasks)
        return math.exp(math.copysign(max(0.0, abs(difference) - doubt), difference))


def note(db: sqlite3.Connection, workunit: int, host: int, seconds: float, calls: int, fpops: float) -> None:
    """Note that a computer with this benchmark has made the calls of a workunit in `seconds`."""
    operations = max(seconds, _SHORTEST) * fpops / max(1, calls)
    db.execute(_NOTE, {"workunit": workunit, "host": host, "logarithm": math.log(operations)})


def read(db: sqlite3.Connection, program: str, function: str) -> Pace:
    """Return what is known about a program's function."""
    rows = db.execute(_SAMPLES, (program, function))
    return Pace({host: Sample(tasks, mean, variance) for host, tasks, mean, variance in rows})
