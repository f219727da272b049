"""Names of what a run's programs have put into a project, so that a later one can remove it."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Mapping

from pymw.interfaces.abilities import LeftJob
from pymw.runs import run_folder
from pymw.runs.store import Store
from pymw.tasks import call_handles


class StoredLeftovers:
    """Keeps the names in the run's settings.

    A copy of the run does not inherit them, because the original's program may still be running. The inode
    number tells a copy from a run that was moved.
    """

    def __init__(self, store: Store) -> None:
        self._store = store

    def load(self, place: str) -> set[str]:
        """Return the names that were saved for a place. Raises RunError."""
        return set(json.loads(self._store.setting(self._setting(place)) or "[]"))

    def save(self, place: str, names: set[str]) -> None:
        """Replace the names of a place. Raises RunError."""
        self._store.set(self._setting(place), json.dumps(sorted(names)))

    def save_terms(self, terms: Mapping[str, frozenset[str]]) -> None:
        """Save what jobs were made with, by their names. Raises RunError."""
        if terms:
            self._store.save_terms({name: " ".join(sorted(each)) for name, each in terms.items()})

    def jobs(self) -> dict[str, LeftJob]:
        """Return the unfinished jobs of earlier programs, by their names. Raises RunError."""
        calls = Counter(call_handles.read(handle).job for handle in self._store.left())
        terms = self._store.terms()
        # Releases before 1.6.0 have saved no terms.
        return {name: LeftJob(count, frozenset(terms.get(name, "").split())) for name, count in calls.items()}

    def call_seconds(self) -> dict[str, float]:
        """Return the mean run time of the calls that have finished, by function. Raises RunError."""
        return self._store.call_seconds()

    def wanted(self) -> list[str]:
        """Return the handles of tasks whose ends are not safely on the disk. Raises RunError."""
        handles = self._store.left()
        self._store.sync()
        return handles

    def _setting(self, place: str) -> str:
        with run_folder.error_context(self._store.folder, "read"):
            inode = (self._store.folder / run_folder.DATABASE).stat().st_ino
        return f"leftovers of {inode} in {json.dumps(place)}"
