"""Keeps track of the layers on a volunteer's computer, and gives their disk space back.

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

import json
import sqlite3
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from pymw.boinc.protocol import jobs
from pymw.boinc.protocol.jobs import Workunit
from pymw.boinc.protocol.statuses import State

from pymw_server.embedded.scheduling.request import SchedulerRequest

_TIDYING = "pymw_tidy_"  # a random number follows
_FILES = "SELECT file, disk, is_damaged, tidying FROM host_file WHERE host = ? ORDER BY used"
_USE = """
INSERT OR REPLACE INTO host_file (host, file, disk, used)
SELECT ?, name, max(nbytes, disk), ? FROM input_file WHERE name = ?"""
_DAMAGE = """
INSERT INTO host_file (host, file, disk, used, is_damaged) VALUES (?, ?, 0, 0, 1)
ON CONFLICT (host, file) DO UPDATE SET is_damaged = 1"""
_IN_USE = f"""
SELECT input_use.file FROM result JOIN input_use ON input_use.workunit = result.workunit
WHERE result.host = ? AND result.state = {State.IN_PROGRESS:d}"""
_OF_RESULTS = """
SELECT input_use.file FROM result JOIN input_use ON input_use.workunit = result.workunit
WHERE result.name IN (SELECT value FROM json_each(?))"""
# For queries of the table `host`: the bytes that a task can have there, with the room of our layers.
LENT = "(lent_disk + (SELECT total(disk) FROM host_file WHERE host_file.host = host.id))"


class HostFile(NamedTuple):
    """A layer that a computer has got, or another input of which it has a damaged copy.

    Attributes:
        disk: bytes of the archive and its folder.
        tidying: the name of the last tidying task that was sent because the archive is gone.
    """

    file: str
    disk: int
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
    """One computer's disk, during one request. Use it in a transaction."""

    def __init__(self, db: sqlite3.Connection, host: int, request: SchedulerRequest, can_tidy: bool) -> None:
        """Read what the computer has. `can_tidy` says whether its app version knows tidying tasks."""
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

    def present(self, workunit: Workunit) -> int:
        """Return the part of a workunit's disk_bound that is for layers which the computer has already."""
        inputs = _files_of(workunit) & self._listed
        return sum(each.disk for each in self._files if each.file in inputs)

    def must_wait(self, workunit: Workunit) -> bool:
        """Return whether a workunit must wait until files are deleted, which `deletions` then asks for."""
        if not self._files:
            return False
        inputs = _files_of(workunit)
        if self._damaged & inputs:
            return True
        removable = sum(each.disk for each in self._files if each.file not in inputs)
        if not self._can_tidy or not 0 < self._shortage(workunit) <= removable:
            return False
        self._too_large = self._too_large or workunit
        return True

    def note_sent(self, workunits: Iterable[Workunit], now: float) -> None:
        """Record that the computer gets these workunits, which have only its platform's inputs."""
        layers = {each.file for workunit in workunits for each in workunit.inputs if each.is_layer}
        self._db.executemany(_USE, [(self._host, now, file) for file in layers])

    def deletions(self) -> Sequence[str]:
        """Return the files that the client must delete: damaged ones, and the oldest if a task needs room."""
        files = sorted(self._damaged & self._listed)
        if self._too_large is None:
            return files
        needed = _files_of(self._too_large) | self._in_use()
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

    def _shortage(self, workunit: Workunit) -> float:
        """Return the bytes that a workunit needs beyond what the computer lends."""
        lent = self._request.computer.lent_disk
        return workunit.disk_bound - self.present(workunit) - lent if lent else 0.0

    def _still_damaged(self) -> set[str]:
        """Return the damaged files that the client still has; it keeps one while any task names it."""
        damaged = {each.file for each in self._files if each.is_damaged}
        if not damaged:
            return damaged
        kept = damaged & (self._listed | self._in_use() | self._of_ended_tasks())
        deleted = [(self._host, file) for file in damaged - kept]
        self._db.executemany("DELETE FROM host_file WHERE host = ? AND file = ? AND disk = 0", deleted)
        self._db.executemany("UPDATE host_file SET is_damaged = 0 WHERE host = ? AND file = ?", deleted)
        return kept

    def _in_use(self) -> set[str]:
        return {row["file"] for row in self._db.execute(_IN_USE, (self._host,))}

    def _of_ended_tasks(self) -> set[str]:
        """Return the inputs of the tasks that the client still has, although they may be over here.

        It forgets a reported task only after this reply. A new task in the reply would keep the file.
        """
        names = [report.name for report in self._request.reports] + list(self._request.others or ())
        return {row["file"] for row in self._db.execute(_OF_RESULTS, (json.dumps(names),))}


def _files_of(workunit: Workunit) -> set[str]:
    return {each.file for each in workunit.inputs}
