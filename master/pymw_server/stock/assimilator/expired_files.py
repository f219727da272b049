"""Removes the old batches and the expired input files that programs sent through BOINC's web RPCs.

A program retires its batches itself, unless it is killed. Nothing else in a stock project does it then, and
nothing deletes the row of a retired batch. db_purge finds workunits only through these rows, but crashes if
there are too many. So a row is deleted once its last workunit is gone.

Each file has a row in the table job_file with its expiry time, which a stock project's programs ignore.
A file is removed while its row is locked, together with the row: a program that asks for the file at that
moment (query_files) first sets a new time, waits for the lock, and then learns that the file is absent. If
the daemon is killed in between, the row stays: programs learn that the file is absent, and the next round
removes the row.
"""

from __future__ import annotations

import itertools
import time
from collections.abc import Iterator, Sequence

from pymw.boinc.protocol import job_names
from pymw.boinc.protocol.statuses import ErrorMask, State
from pymw.errors import ProjectError
from pymw.system import files
from pymw_packager.plurals import counted

from pymw_server.stock import applications, jobs_table
from pymw_server.stock.assimilator.conventions import Level, Log, Stop
from pymw_server.stock.database import Database, marks
from pymw_server.stock.home import ServerHome

_INTERVAL = 1800.0  # seconds between the starts of rounds
_TURN = 0.5  # seconds of a pause between sweeps that a round may use, plus one step
_LOCK_SECONDS = 2  # to wait for rows that other programs have locked
_FILES = 20_000  # in a round
_WORKUNITS = 1000  # in a query
_REMOVED = 100  # files in a transaction
_DELETED = 1000  # batches in a statement
_WORK = "Removing expired input files"

# A time of 0 means forever. A retired batch has the state 4. A program that runs for longer than the
# lifetime of its batch still changes some of the batch's workunits.
_BATCHES = """
    SELECT b.id FROM batch b JOIN app a ON a.id = b.app_id WHERE a.name = %s
    AND b.expire_time > 0 AND b.expire_time < UNIX_TIMESTAMP() AND b.state <> 4
    AND NOT EXISTS (SELECT 1 FROM workunit w WHERE w.batch = b.id AND w.mod_time > NOW() - INTERVAL 30 DAY)"""
_RETIRE = "UPDATE batch SET state = 4 WHERE id IN ({marks})"
_EMPTY_BATCHES = f"""
    SELECT b.id FROM batch b WHERE b.id > %s AND b.app_id IN %s AND b.state = 4
    AND NOT EXISTS (SELECT 1 FROM workunit w WHERE w.batch = b.id) ORDER BY b.id LIMIT {_DELETED}"""
_DELETE_BATCHES = "DELETE FROM batch WHERE id IN %s"
_EXPIRED = "delete_time > 0 AND delete_time < UNIX_TIMESTAMP()"
_PATTERN = job_names.REMOTE_PREFIX.replace("_", r"\_") + "%"
_FIND = f"""
    SELECT id, name FROM job_file WHERE id > %s AND {_EXPIRED} AND name LIKE %s ORDER BY id LIMIT {_FILES}"""
_LOCK = f"SELECT id, name FROM job_file WHERE id IN ({{marks}}) AND {_EXPIRED} ORDER BY id FOR UPDATE"
_REMOVE = "DELETE FROM job_file WHERE id IN ({marks})"
_NOT_DONE = (0, 1)  # assimilate_state, in the order that a workunit goes through
# A job that has ended keeps assimilate_state 1 until its program ends, which may be many rounds later. It
# needs its files only while stated_failures.py may reopen it, or a computer still works on it.
_NEEDS_FILES = f"""(
    w.assimilate_state = 0 OR w.mod_time > NOW() - INTERVAL 10 MINUTE OR EXISTS (
        SELECT 1 FROM result r WHERE r.workunitid = w.id AND r.server_state = {State.IN_PROGRESS:d}))"""
_UNFINISHED = f"""
    SELECT w.id, IF(w.xml_doc LIKE %s AND {_NEEDS_FILES}, w.xml_doc, NULL)
    FROM workunit w FORCE INDEX (wu_assim) JOIN app a ON a.id = w.appid
    WHERE a.name = %s AND w.assimilate_state = %s AND w.id > %s ORDER BY w.id LIMIT {_WORKUNITS}"""


class ExpiredFiles:
    """Removes expired files in small steps, so that other work is never delayed for long."""

    def __init__(self, home: ServerHome, app: str, log: Log, stop: Stop) -> None:
        """Look after the files that the workunits of `app` use, and those of PyMW's other applications."""
        self._home = home
        self._app = app
        self._log = log
        self._stop = stop
        self._next_round = 0.0
        self._last_row = 0  # where the last round ended
        self._database: Database | None = None
        self._steps: Iterator[None] | None = None  # of the current round
        self._removed = 0
        self._fault = ""

    def work(self) -> None:
        """Continue a round, or start one if it is time. Raises ProjectError if the database fails.

        The log names files that cannot be removed. The next round retries them.
        """
        if self._steps is None:
            if time.monotonic() < self._next_round:
                return
            self._next_round = time.monotonic() + _INTERVAL
            self._steps = self._round()
        until = time.monotonic() + _TURN
        try:
            for _ in self._steps:
                if time.monotonic() > until or self._stop.requested():
                    return
        except ProjectError:
            self.close()
            raise
        self.close()
        self._report()

    def close(self) -> None:
        """End the round, and close the database."""
        self._steps = None
        if self._database is not None:
            self._database.close()
            self._database = None

    def _report(self) -> None:
        """Log the outcome of a round."""
        if self._removed:
            self._log.write(Level.NORMAL, f"Removed {self._removed} input files that have expired.")
            self._removed = 0
        if self._fault:
            self._log.fault(_WORK, f"{self._fault}: input files that have expired stay for now")
        else:
            self._log.recovered(_WORK)

    def _round(self) -> Iterator[None]:
        """Remove expired files. Yields after each step."""
        self._fault = ""
        self._database = database = Database(self._home.database)
        database.change(f"SET SESSION innodb_lock_wait_timeout = {_LOCK_SECONDS}")
        self._end_batches(database)
        yield
        yield from self._delete_batches(database)
        rows = database.rows(_FIND, (self._last_row, _PATTERN))
        if len(rows) == _FILES:
            self._last_row, self._next_round = rows[-1][0], 0.0
        else:
            self._last_row = 0
        expired = {name: row_id for row_id, name in rows if job_names.REMOTE_FILE.fullmatch(name)}
        if expired:
            yield from self._keep_used(database, expired)
        ids = list(expired.values())
        for start in range(0, len(ids), _REMOVED):
            yield
            if not files.has_something(self._home.download_dir):
                self._fault = f"{self._home.download_dir} is empty, as if its file system were not mounted"
                return
            self._remove(database, ids[start : start + _REMOVED])

    def _end_batches(self, database: Database) -> None:
        """End the jobs of expired batches, and retire the batches, so that their files can be removed."""
        if batches := [batch for (batch,) in database.rows(_BATCHES, (self._app,))]:
            for statement in jobs_table.ending(f"w.batch IN ({marks(batches)})", ErrorMask.CANCELLED):
                database.change(statement, batches)
            database.change(_RETIRE.format(marks=marks(batches)), batches)
            self._log.write(
                Level.NORMAL, f"Retired {counted(len(batches), 'expired batch', 'expired batches')}."
            )

    def _delete_batches(self, database: Database) -> Iterator[None]:
        """Delete PyMW's retired batches that have no workunits. BOINC adds none to a retired batch."""
        apps = [id_ for name, id_ in applications.ids(database).items() if applications.is_ours(name)]
        last_id = 0
        while apps and (batches := [id_ for (id_,) in database.rows(_EMPTY_BATCHES, (last_id, apps))]):
            database.change(_DELETE_BATCHES, (batches,))
            self._log.write(Level.DEBUG, f"Deleted {counted(len(batches), 'empty batch', 'empty batches')}.")
            last_id = batches[-1]
            yield

    def _keep_used(self, database: Database, expired: dict[str, int]) -> Iterator[None]:
        """Remove the files of unfinished workunits from `expired`.

        Workunits that are created meanwhile need not be checked: their programs have asked for the files,
        which extended the expiry time.
        """
        pattern = f"%{_PATTERN}"
        apps = filter(applications.is_ours, applications.ids(database))
        for app, state in itertools.product(apps, _NOT_DONE):
            last_id = 0
            while rows := database.rows(_UNFINISHED, (pattern, app, state, last_id)):
                for _, document in rows:
                    for name in job_names.REMOTE_FILE.findall((document or b"").decode("ascii", "replace")):
                        expired.pop(name, None)
                last_id = rows[-1][0]
                yield

    def _remove(self, database: Database, ids: Sequence[int]) -> None:
        with database.transaction():
            rows = database.rows(_LOCK.format(marks=marks(ids)), ids)
            removed = [row_id for row_id, name in rows if self._remove_file(name)]
            if removed:
                database.change(_REMOVE.format(marks=marks(removed)), removed)

    def _remove_file(self, name: str) -> bool:
        """Remove a file, if it exists; return whether it is gone."""
        path = self._home.in_download(name)
        try:
            # First its MD5 file, which would otherwise stay forever; the server can create it again.
            path.with_name(f"{name}.md5").unlink(missing_ok=True)
            path.unlink()
        except FileNotFoundError:
            return True
        except OSError as error:
            self._fault = self._fault or f"{path} cannot be removed: {error.strerror}"
            return False
        self._log.write(Level.DEBUG, f"[{name}] has expired and is removed")
        self._removed += 1
        return True
