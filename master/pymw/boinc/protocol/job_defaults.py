"""A job's requirements and their defaults: deadline, memory, disk, quorum."""

from __future__ import annotations

import dataclasses
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from pymw.tasks import checks

# The embedded project takes exactly these two values as "not set", and replaces them with what it has learned
# from finished tasks (embedded/scheduling/learning.py).
DEFAULT_MEMORY = 1e8  # bytes
DEFAULT_DEADLINE = 7 * 86400.0  # seconds
MOST_CORES = 1024


@dataclass(frozen=True)
class Demand:
    """The requirements of a job for volunteers' computers.

    Attributes:
        target_nresults: computers that get the job at first.
        min_quorum: results that must agree.
        max_nbytes: maximum size of its result, bytes.
        delay_bound: seconds that a computer has for it, before another one gets it.
        max_total_results: the most computers that get it.
        max_error_results: failed results after which the job itself has failed.
        seconds: estimated run time on a typical computer; None: unknown.
        memory: bytes that it needs; computers with less do not get it.
        disk: bytes that it may write besides its result.
        cores: processors that it uses at once.
        alike: whether its computers must be of one kind, as in Workunit.
        by_program: whether the program compares results that are not equal: see Backend.comparisons.
        sends_files: whether the task has output files, whose bytes count as `disk`.
        runtime: where it runs, as in Workunit.
        gpu, gpu_memory: its graphics card, as in Workunit.
        platforms: the only ones that may run it; empty: all may. Its layers may allow fewer (Job.platforms).
    """

    target_nresults: int = 1
    min_quorum: int = 1
    max_nbytes: int = 64 << 20
    delay_bound: float = DEFAULT_DEADLINE
    max_total_results: int = 10
    max_error_results: int = 2
    seconds: float | None = None
    memory: int = int(DEFAULT_MEMORY)
    disk: int = 1_000_000_000
    cores: int = 1
    alike: bool | str = False
    by_program: bool = False
    sends_files: bool = False
    runtime: str = ""
    gpu: str = ""
    gpu_memory: int = 0
    platforms: tuple[str, ...] = ()

    def changed(self, **changes: Any) -> Demand:
        """Return the demand with some values changed; None leaves a value unchanged.

        Numbers of computers that are not given are adapted to the given ones. Raises TypeError, ValueError.
        """
        checked = {name: _CHECKS[name](name, value) for name, value in changes.items() if value is not None}
        given = {name: value for name, value in checked.items() if value is not None}
        target = given.get("target_nresults", max(self.target_nresults, given.get("min_quorum", 1)))
        new = {
            "target_nresults": target,
            "min_quorum": min(self.min_quorum, target),
            "max_total_results": max(self.max_total_results, target),
            **given,
        }
        if new["min_quorum"] > target:
            raise ValueError(
                f"min_quorum is {new['min_quorum']}: it must be from 1 to target_nresults, {target}"
            )
        if new["max_total_results"] < target:
            raise ValueError(
                f"max_total_results is {new['max_total_results']}: it must be {target} or more, as "
                "target_nresults is"
            )
        demand = dataclasses.replace(self, **new)
        if demand.seconds and demand.seconds > demand.delay_bound:
            raise ValueError(
                f"a task takes {demand.seconds:g} seconds on a typical computer, which has "
                f"{demand.delay_bound:g} for it: set a later deadline="
            )
        return demand


def _whole(name: str, value: Any) -> int:
    return checks.whole(name, value)


def _cores(name: str, value: Any) -> int:
    if checks.whole(name, value) > MOST_CORES:
        raise ValueError(f"{name} is {value!r}: it must be {MOST_CORES} or less")
    return checks.whole(name, value)


_CHECKS: dict[str, Callable[[str, Any], Any]] = {
    "target_nresults": _whole,
    "min_quorum": _whole,
    "max_nbytes": checks.nbytes,
    "delay_bound": checks.time_limit,
    "max_total_results": _whole,
    "max_error_results": lambda name, value: checks.whole(name, value, 0),
    "seconds": checks.seconds,
    "memory": checks.nbytes,
    "disk": checks.nbytes,
    "cores": _cores,
}
