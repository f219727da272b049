"""The code bundles and data files that a client keeps after its jobs, as a part of its disk's account.

They are a cache: their bytes count as free, and those that were needed longest ago are deleted when a job
needs the room. That job goes into the same reply, because a client deletes files before it starts anything.
Layers take longer to remove (volunteer_disk.py).
"""

from __future__ import annotations

import json
import sqlite3

from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.statuses import State

from pymw_server.embedded.records import stays
from pymw_server.embedded.scheduling.request import SchedulerRequest

# A disk bound leaves out data files, which are usually far smaller. They may take this part of it.
_PART_FOR_DATA = 0.75

_LISTED = """
SELECT name, nbytes, disk FROM input_file WHERE name IN (SELECT value FROM json_each(?))
ORDER BY (SELECT max(workunit) FROM input_use WHERE file = name)"""
_BYTES = "SELECT total(nbytes) FROM input_file WHERE name = ?"
_IN_USE = f"""
SELECT input_use.file FROM result JOIN input_use ON input_use.workunit = result.workunit
WHERE result.host = ? AND result.state = {State.IN_PROGRESS:d}"""
_OF_RESULTS = """
SELECT input_use.file FROM result JOIN input_use ON input_use.workunit = result.workunit
WHERE result.name IN (SELECT value FROM json_each(?))"""


def in_use(db: sqlite3.Connection, host: int) -> set[str]:
    """Return the inputs of the results that a computer has in progress, including guests."""
    return {row["file"] for row in db.execute(_IN_USE, (host,))}


def of_results(db: sqlite3.Connection, names: list[str]) -> set[str]:
    """Return the inputs of these results."""
    return {row["file"] for row in db.execute(_OF_RESULTS, (json.dumps(names),))}


class CachedData:
    """One client's sticky files other than layers, during one request or ask.

    Attributes:
        evicted: The files that it must delete for the jobs that it gets.
        has_removed: Whether it has files that the project has removed, and whose size is therefore unknown.
    """

    def __init__(self, db: sqlite3.Connection, host: int, request: SchedulerRequest) -> None:
        self._db = db
        self._host = host
        self._request = request
        self._is_limited = bool(request.computer.lent_disk)
        rows = db.execute(_LISTED, (json.dumps(request.files),)).fetchall() if self._is_limited else []
        # The least recently needed first. Only layers have a size on the disk besides their own.
        self._files: dict[str, float] = {row["name"]: row["nbytes"] for row in rows if not row["disk"]}
        self._free = request.computer.lent_disk - sum(self._files.get(name, 0) for name in request.downloads)
        self._pinned: set[str] | None = None
        self._admitted: set[str] = set()
        self.evicted: list[str] = []
        self.has_removed = self._is_limited and len(rows) < len(set(request.files))

    @property
    def nbytes(self) -> float:
        """The bytes of all files."""
        return sum(self._files.values())

    def present(self, workunit: Workunit) -> float:
        """Return the part of a workunit's disk bound that its files fill already.

        It is negative if they have yet to come, and need more room than that bound has for them.
        """
        if not self._is_limited:
            return 0.0
        sizes = self._sizes(workunit)
        beyond_bound = max(0.0, sum(sizes.values()) - _PART_FOR_DATA * workunit.disk_bound)
        return sum(size for name, size in sizes.items() if name in self._files) - beyond_bound

    def available(self, workunit: Workunit, needed: float) -> float:
        """Return the bytes that a workunit can have, or at least `needed`; 0 for no limit."""
        if not self._is_limited:
            return 0.0
        freed = 0.0 if needed <= self._free else sum(self._files[name] for name in self._unneeded(workunit))
        return max(1.0, self._free + freed)

    def admit(self, workunit: Workunit, needed: float) -> None:
        """Free `needed` bytes for a workunit as far as possible, and count its files as in use."""
        if not self._is_limited:
            return
        if needed > self._free:
            self._evict(self._unneeded(workunit), needed)
        for name, size in self._sizes(workunit).items():
            if name in self.evicted:  # for an earlier job of this reply
                self.evicted.remove(name)
            if name not in self._files:
                self._free -= size
                self._files[name] = size
            self._admitted.add(name)

    def _evict(self, names: list[str], needed: float) -> None:
        """Give up the first of these files, until `needed` bytes are free."""
        for name in names:
            if needed <= self._free:
                return
            self._free += self._files.pop(name)
            self.evicted.append(name)

    def _sizes(self, workunit: Workunit) -> dict[str, float]:
        names = [file.file for file in workunit.inputs if file.sticky and not file.is_layer]
        return {
            name: self._files.get(name) or self._db.execute(_BYTES, (name,)).fetchone()[0] for name in names
        }

    def _unneeded(self, workunit: Workunit) -> list[str]:
        """Return the files that the client would delete at once, and that this workunit does not name."""
        if self._pinned is None:
            self._pinned = in_use(self._db, self._host) | of_results(
                self._db, list(self._request.others or ())
            )
            for carrier in stays.where(self._db, "host = ?", self._host):  # whose own result may be gone
                self._pinned.update(file.file for file in carrier.workunit.inputs)
        needed = self._pinned | self._admitted | {file.file for file in workunit.inputs}
        return [name for name in self._files if name not in needed]
