"""Finds out whether a task spends most of its time on saving checkpoints, so that its user can be told."""

import sys

FINDING = "costly-saving"  # followed by the name of the function that saves, and the milliseconds of a save

_NOTICEABLE_SECONDS = 1.0
_MANY_SAVES = 10  # a task that saves a large state a few times has chosen these moments


class SavingCost(object):
    """Adds up the time of one job's saves."""

    def __init__(self):
        self._is_reported = False
        self.reset()

    def reset(self):
        """Begin anew: the time between two jobs is not their work."""
        self._first_began = None
        self._saves = 0
        self._seconds = 0.0

    def add(self, began, seconds):
        """Count a save. Report once if the saves since the first have taken longer than all else."""
        if self._first_began is None:
            self._first_began = began
        self._saves += 1
        self._seconds += seconds
        if self._is_reported or self._saves < _MANY_SAVES or self._seconds < _NOTICEABLE_SECONDS:
            return
        other_seconds = began + seconds - self._first_began - self._seconds
        findings = sys.modules.get("pymw_worker.task_process.findings")  # a task's children lack it
        if self._seconds > other_seconds and findings is not None:
            self._is_reported = True
            findings.report(FINDING, "checkpoint.save %.2f" % (1000 * self._seconds / self._saves))
