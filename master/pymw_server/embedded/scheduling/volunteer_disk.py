"""The account of one computer's disk: what it keeps for later jobs gives way to a job that needs the room.

Code bundles and data files go first, and at once (cached_data.py). Layers go only if that is not enough.

A client deletes a layer's archive two weeks after its last use, or when a reply says so. It never deletes the
folder into which the worker has unpacked it, and counts that folder as used disk space. The worker removes
such folders when a task starts. So that this also happens when the project has no work, or none that fits, an
idle computer gets a *tidying task*, which does nothing else. That task exists only in the reply.

    request                               reply
    lacks room for a task's layers        delete the archives that were used longest ago
    no longer lists an archive            a tidying task
    reports that task, and more room      the task
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.jobs import Workunit

from pymw_server.embedded.scheduling import cached_data
from pymw_server.embedded.scheduling.cached_data import CachedData
from pymw_server.embedded.scheduling.request import SchedulerRequest

_TIDYING = "pymw_tidy_"  # a random number follows
_FILES = "SELECT file, disk, used, is_damaged, tidying FROM host_file WHERE host = ? ORDER BY used"
_USE = """
INSERT OR REPLACE INTO host_file (host, file, disk, used)
SELECT ?, name, max(nbytes, disk), ? FROM input_file WHERE name = ?"""
_CARRIER = "SELECT 1 FROM stay WHERE host = ? LIMIT 1"
_DAMAGE = """
INSERT INTO host_file (host, file, disk, used, is_damaged) VALUES (?, ?, 0, 0, 1)
ON CONFLICT (host, file) DO UPDATE SET is_damaged = 1"""
# For queries of the table `host`: the bytes that a task can have there, with the room of our layers.
# The column lent_disk already includes the room of cached data.
LENT = "(lent_disk + (SELECT total(disk) FROM host_file WHERE host_file.host = host.id))"


class HostFile(NamedTuple):
    """A layer that a computer has got, or another input of which it has a damaged copy.

    Attributes:
        disk: bytes of the archive and its folder.
        used: the unix time at which the computer has last got a task with it.
        tidying: the name of the last tidying task that was sent because the archive is gone.
    """

    file: str
    disk: int
    used: float
    is_damaged: bool
    tidying: str


def is_tidying(name: str) -> bool:
    """Return whether a result's name is that of a tidying task."""
    return name.startswith(_TIDYING)


def held(db: sqlite3.Connection, host: int) -> int:
    """Return the most bytes that unpacked layers and their archives take on a computer."""
    return int(db.execute("SELECT total(disk) FROM host_file WHERE host = ?", (host,)).fetchone()[0])


def note_damage(db: sqlite3.Connection, host: int, files: Iterable[str]) -> None:
    """Record that a computer must download these inputs again. Call it in a transaction."""
    db.executemany(_DAMAGE, [(host, file) for file in files])


class VolunteerDisk:
    """One computer's disk, during one request. Use it in a transaction.

    Attributes:
        may_gain_room: Whether the project's jobs, or files that are about to go, take up some of it.
    """

    def __init__(self, db: sqlite3.Connection, host: int, request: SchedulerRequest, can_tidy: bool) -> None:
        """Read what the computer has. `can_tidy` says whether it has an app version for tidying tasks."""
        self._db = db
        self._host = host
        self._request = request
        self._can_tidy = can_tidy
        self._listed = set(request.files)
        self._too_large: Workunit | None = None  # the first workunit that waits for room
        tidied = [(host, report.name) for report in request.reports if is_tidying(report.name)]
        db.executemany("DELETE FROM host_file WHERE host = ? AND tidying = ?", tidied)
        self._files = [HostFile(*row) for row in db.execute(_FILES, (host,))]
        self._damaged = self._still_damaged()
        self._data = CachedData(db, host, request)
        has_carriers = db.execute(_CARRIER, (host,)).fetchone() is not None  # which `others` leaves out
        self.may_gain_room = bool(request.others or request.reports) or has_carriers or self._data.has_removed
        if self._data.nbytes:
            db.execute("UPDATE host SET lent_disk = lent_disk + ? WHERE id = ?", (self._data.nbytes, host))

    def needed(self, workunit: Workunit) -> float:
        """Return the bytes that a workunit needs besides the files that the computer has already."""
        inputs = _files_of(workunit) & self._listed
        layers = sum(each.disk for each in self._files if each.file in inputs)
        return workunit.disk_bound - layers - self._data.present(workunit)

    def available(self, workunit: Workunit) -> float:
        """Return the bytes that a workunit can have at once, or at least its needs; 0 for no limit."""
        return self._data.available(workunit, self.needed(workunit))

    def must_wait(self, workunit: Workunit) -> bool:
        """Return whether a workunit must wait until files are deleted, which `deletions` then asks for."""
        if not self._files:
            return False
        if self._damaged & _files_of(workunit):
            return True
        if not 0 < self._shortage(workunit) <= self._removable(workunit):
            return False
        self._too_large = self._too_large or workunit
        return True

    def lacking(self, workunit: Workunit) -> float:
        """Return the bytes that a workunit would lack even without the project's other files."""
        return max(0.0, self._shortage(workunit) - self._removable(workunit))

    def make_room(self, workunit: Workunit) -> None:
        """Choose the cached data that give way to a workunit which the computer gets."""
        self._data.admit(workunit, self.needed(workunit))
        self.may_gain_room = True

    def note_sent(self, workunits: Sequence[Workunit], now: float) -> None:
        """Record that the computer gets these workunits, which have only its platform's inputs."""
        for workunit in workunits:  # also for lost ones, and for guests
            self.make_room(workunit)
        layers = {each.file for workunit in workunits for each in workunit.inputs if each.is_layer}
        if workunits and self._can_tidy:
            self._forget_expired(now)
        self._db.executemany(_USE, [(self._host, now, file) for file in layers])

    def _forget_expired(self, now: float) -> None:
        """Forget the layers whose archives have expired. The task that is being sent removes their folders.

        A computer that is never idle gets no tidying task, so its account would otherwise grow forever.
        """
        gone = [each for each in self._files if each.file not in self._listed and not each.is_damaged]
        expired = [(self._host, each.file) for each in gone if each.used < now - jobs.STICKY_SECONDS]
        if expired:
            self._db.executemany("DELETE FROM host_file WHERE host = ? AND file = ?", expired)

    def deletions(self) -> Sequence[str]:
        """Return the files that the client must delete: damaged ones, and the oldest if a task needs room."""
        files = sorted((self._damaged & self._listed).union(self._data.evicted))
        if self._too_large is None:
            return files
        needed = _files_of(self._too_large) | cached_data.in_use(self._db, self._host)
        unneeded = [each for each in self._files if each.file not in needed]
        shortage = self._shortage(self._too_large)
        shortage -= sum(each.disk for each in unneeded if each.file not in self._listed)  # until the tidying
        for each in unneeded:
            if shortage > 0 and each.file in self._listed:
                files.append(each.file)
                shortage -= each.disk
        return files

    def tidying_task(self) -> Workunit | None:
        """Return a tidying task if the computer is idle, and has folders whose archives are gone."""
        is_idle = self._request.others == set()  # None: the request does not say
        gone = [each.file for each in self._files if each.disk and each.file not in self._listed]
        if not (gone and is_idle and self._can_tidy) or self._request.no_new_tasks:
            return None
        name = f"{_TIDYING}{jobs.new_nonce()}"
        self._db.executemany(
            "UPDATE host_file SET tidying = ? WHERE host = ? AND file = ?",
            [(name, self._host, file) for file in gone],
        )
        return Workunit(name=name, inputs=(), outputs=(), command_line="--tidy", rsc_fpops_est=1e9)

    def _removable(self, workunit: Workunit) -> float:
        """Return the bytes of the layers that can give way to a workunit."""
        if not self._can_tidy:
            return 0.0
        inputs = _files_of(workunit)
        return sum(each.disk for each in self._files if each.file not in inputs)

    def _shortage(self, workunit: Workunit) -> float:
        """Return the bytes that a workunit needs beyond what the computer lends."""
        available = self.available(workunit)
        return self.needed(workunit) - available if available else 0.0

    def _still_damaged(self) -> set[str]:
        """Return the damaged files that the client still has; it keeps one while any task names it."""
        damaged = {each.file for each in self._files if each.is_damaged}
        if not damaged:
            return damaged
        kept = damaged & (self._listed | cached_data.in_use(self._db, self._host) | self._of_ended_tasks())
        deleted = [(self._host, file) for file in damaged - kept]
        self._db.executemany("DELETE FROM host_file WHERE host = ? AND file = ? AND disk = 0", deleted)
        self._db.executemany("UPDATE host_file SET is_damaged = 0 WHERE host = ? AND file = ?", deleted)
        return kept

    def _of_ended_tasks(self) -> set[str]:
        """Return the inputs of the tasks that the client still has, although they may be over here.

        It forgets a reported task only after this reply. A new task in the reply would keep the file.
        """
        names = [report.name for report in self._request.reports] + list(self._request.others or ())
        return cached_data.of_results(self._db, names)


def _files_of(workunit: Workunit) -> set[str]:
    return {each.file for each in workunit.inputs}
