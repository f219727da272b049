"""Copies the messages of running tasks from the database to TASK_DIR.

The scheduler puts clients' trickle-up messages into the table msg_from_host, and none of BOINC's daemons
removes them. Messages without a waiting program are dropped: in the end, a task's log has all of its reports.
"""

from __future__ import annotations

from collections.abc import Sequence

from pymw.boinc.protocol import task_messages
from pymw.boinc.protocol.job_names import batch_of
from pymw.boinc.protocol.markup import Fields
from pymw.boinc.protocol.statuses import State
from pymw.errors import ProjectError
from pymw_worker.supervisor.live import VARIETY

from pymw_server.stock import task_folder
from pymw_server.stock.assimilator.conventions import Level, Log
from pymw_server.stock.database import Database, marks
from pymw_server.stock.home import ServerHome
from pymw_server.stock.task_folder import TaskFolder

_ROWS = 50  # at a time; one may have 256 KiB
_ROUNDS = 20  # in a turn, before results are processed again

_FIND = f"""
    SELECT id, hostid, xml FROM msg_from_host WHERE handled = 0 AND variety = %s ORDER BY id LIMIT {_ROWS}"""
_REMOVE = "DELETE FROM msg_from_host WHERE id IN ({marks})"
_OWNERS = f"""
    SELECT r.name, r.hostid, w.name FROM result r JOIN workunit w ON w.id = r.workunitid
    WHERE r.name IN ({{marks}}) AND r.server_state = {State.IN_PROGRESS:d}"""


class RunningTasks:
    """The messages of running tasks."""

    def __init__(self, home: ServerHome, folder: TaskFolder, log: Log) -> None:
        self._home = home
        self._folder = folder
        self._log = log
        self._database: Database | None = None

    def work(self) -> None:
        """Copy the new messages. Raises ProjectError if the database or TASK_DIR fails."""
        if self._database is None:
            self._database = Database(self._home.database)
        for _ in range(_ROUNDS):
            rows = self._database.rows(_FIND, (VARIETY,))
            if rows:
                self._take(self._database, [(host, Fields(xml), xml) for _, host, xml in rows if xml])
                ids = [row[0] for row in rows]
                self._database.change(_REMOVE.format(marks=marks(ids)), ids)
                self._log.write(Level.DEBUG, f"{len(rows)} messages of running tasks are handed over")
            if len(rows) < _ROWS:
                return

    def close(self) -> None:
        """Close the connection to the database."""
        if self._database is not None:
            self._database.close()
            self._database = None

    def _take(self, database: Database, messages: Sequence[tuple[int, Fields, str]]) -> None:
        names = sorted({fields.name("result_name") for _, fields, _ in messages} - {""})
        if not names:
            return
        rows = database.rows(_OWNERS.format(marks=marks(names)), names)
        jobs = {(name, host): job for name, host, job in rows}
        # A client that was offline may send several, in any order.
        for host, fields, text in sorted(messages, key=lambda message: message[1].integer("time")):
            job = jobs.get((fields.name("result_name"), host), "")
            if batch_of(job):
                try:
                    task_folder.add_message(self._folder.path / batch_of(job), job, task_messages.read(text))
                except OSError as error:
                    raise ProjectError(f"{self._folder.path} cannot be written: {error.strerror}") from error
