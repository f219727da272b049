"""Tells the user when a loop of `submit` spends its time looking for changes, and what to write instead.

    TABLE = pandas.read_csv("500000_rows.csv")
    def mean_of(name):
        return TABLE[TABLE.name == name].value.mean()

    futures = [master.submit(mean_of, name) for name in names]  # reads all of TABLE for each name

Nothing but reading it shows that TABLE is unchanged. `map` needs to do that only once.
"""

from __future__ import annotations

from dataclasses import dataclass

from pymw_packager.warn_once import WarnOnce

from pymw.programs.graph.snapshot import Snapshot
from pymw.programs.graph.variables import CALLED

SECONDS_BEFORE_NOTE = 2.0  # of processor time, in all slow checks of one function
_SLOW_CHECK = 0.001  # seconds; a quicker one costs little more than the task itself
_LOOP = 5  # slow checks, from which on `map` would be worth it
_MANY_MODULES = 100


@dataclass
class _SlowChecks:
    count: int = 0
    seconds: float = 0.0


def is_negligible(seconds: float) -> bool:
    """Return whether a check was so quick that it will never count, however often it is repeated."""
    return seconds < _SLOW_CHECK / 5


class CheckCost:
    """Adds up the time that one master takes to read the program's variables for single calls."""

    def __init__(self) -> None:
        # By the function's name, because a loop may create a new lambda or partial for each call.
        self._slow_checks: dict[str, _SlowChecks] = {}
        self._notes = WarnOnce()

    def add(self, function_name: str, seconds: float, snapshot: Snapshot) -> None:
        """Count the processor time of one call. Log a note, once, when a function's total is large."""
        if seconds < _SLOW_CHECK or self._notes.has_warned(function_name):
            return
        checks = self._slow_checks.setdefault(function_name, _SlowChecks())
        checks.count += 1
        checks.seconds += seconds
        if checks.count < _LOOP or checks.seconds < SECONDS_BEFORE_NOTE:
            return
        del self._slow_checks[function_name]
        if cause := _costliest(snapshot, checks.seconds / checks.count):
            # It is logged, not a Python warning: a program that makes those errors must not fail by timing.
            self._notes.warn(
                f"submitting {checks.count} calls of {function_name} has taken {checks.seconds:.1f} s, "
                f"because each one reads {cause} again to see whether it has changed. Use map, which reads "
                "it once for all calls, or load large data in an initializer",
                topic=function_name,
            )


def _costliest(snapshot: Snapshot, seconds_per_check: float) -> str | None:
    """Return the words for what makes a check slow; None if nothing stands out."""
    seconds = snapshot.watch.seconds_by_variable()
    module_count = len(snapshot.modules.imported)
    if module_count >= _MANY_MODULES and max(seconds.values(), default=0) < seconds_per_check / 4:
        return f"the state of {module_count} modules"
    if not seconds or sum(seconds.values()) < _SLOW_CHECK / 2:
        return None
    variable = max(seconds, key=seconds.__getitem__)
    if variable == CALLED:
        return "the data that the function holds"
    return f"the variable {variable.display_name()}"
