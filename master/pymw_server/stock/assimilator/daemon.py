"""The daemon: processes the finished workunits in a loop until it is stopped."""

from __future__ import annotations

from pathlib import Path

from pymw.errors import ProjectError
from pymw_packager.names import APP
from pymw_packager.plurals import counted

from pymw_server.stock.assimilator.conventions import Level, Log, Stop
from pymw_server.stock.assimilator.expired_files import ExpiredFiles
from pymw_server.stock.assimilator.finished_workunits import ROUND, FinishedWorkunits
from pymw_server.stock.assimilator.handover import Handover
from pymw_server.stock.assimilator.running_tasks import RunningTasks
from pymw_server.stock.assimilator.upkeep import Upkeep
from pymw_server.stock.home import ServerHome
from pymw_server.stock.task_folder import TaskFolder

_LOCK_SECONDS = 2  # to wait until another assimilator has ended
_PAUSE = 1.0  # minimum pause after a failed sweep
_WORK = "The work"


class Daemon:
    """pymw_assimilator for an application.

    It processes the workunits whose id modulo `modulus` is `remainder`.
    """

    def __init__(
        self,
        home: ServerHome,
        folder: TaskFolder,
        log: Log,
        stop: Stop,
        app: str,
        modulus: int = 1,
        remainder: int = 0,
    ) -> None:
        self._home = home
        self._folder = folder
        self._follows = folder.path == _task_dir(home)
        self._log = log
        self._stop = stop
        self._share = (app, modulus, remainder)
        self._opened: tuple[FinishedWorkunits, Handover] | None = None
        # Only one of the daemons that share the work does this.
        is_first = app == APP and remainder == 0
        self._expired_files = ExpiredFiles(home, app, log, stop) if is_first else None
        self._running_tasks = RunningTasks(home, folder, log) if is_first else None
        self._is_first = is_first
        self._upkeep: Upkeep | None = None

    def one_pass(self) -> bool:
        """Process the finished workunits once; return whether all were completed. Raises ProjectError."""
        try:
            return self._sweep(completed=False)
        finally:
            self._close()

    def run(self, sleep_interval: float) -> None:
        """Work until it is stopped.

        It waits while the database or a folder is unavailable, or another assimilator is doing the same work.
        After the end of that one, the database may still consider its connection open for a while.
        """
        self._log.write(Level.NORMAL, f"Starting; results go to {self._folder.path}")
        completed = False
        try:
            while not self._stop.requested():
                completed = self._try_sweep(completed)
                self._stop.requested(sleep_interval if completed else max(_PAUSE, sleep_interval))
        finally:
            self._close()
        self._log.write(Level.NORMAL, f"Quitting because of {self._stop.reason}")

    def _try_sweep(self, completed: bool) -> bool:
        """Sweep, read messages of running tasks and remove expired files; return whether all succeeded."""
        try:
            self._upkeep = self._upkeep or Upkeep(self._home, self._log, self._is_first)
            self._sweep(completed)
            self._upkeep.work()
            if self._running_tasks is not None:
                self._running_tasks.work()
            if self._expired_files is not None:
                self._expired_files.work()
        except ProjectError as error:
            self._log.fault(_WORK, f"{error}; waiting until this changes")
            return False
        self._log.recovered(_WORK)
        return True

    def _sweep(self, completed: bool) -> bool:
        """Process the finished workunits; return whether all were completed.

        Unless the last sweep `completed`, the journals are checked for work that was done already.
        """
        finished, handover = self._open()
        if not finished.lock(_LOCK_SECONDS):
            raise ProjectError("another pymw_assimilator does the same work in this project: stop it first")
        finished.find_apps()
        handover.begin_sweep(completed)
        last_id, postponed = 0, 0
        while not self._stop.requested():
            workunits = finished.after(last_id)
            if self._has_moved():
                return False
            if not workunits:
                break
            if self._upkeep is not None:
                self._upkeep.note_finished(workunits)
            looked_at, done = handover.round(workunits)
            if done:
                self._log.write(Level.NORMAL, f"Assimilated {counted(done, 'workunit')}.")
            postponed += looked_at - done
            if looked_at:
                last_id = workunits[looked_at - 1].id
            if looked_at == len(workunits) < ROUND:
                break
        return not postponed

    def _has_moved(self) -> bool:
        """Change to the folder that pymw_setup has since written into config.xml.

        Returns whether there is one. Programs that start after that wait there. If this daemon kept using the
        old folder, their workunits would seem to belong to no program, and BOINC would delete the results.
        """
        folder = _task_dir(ServerHome.open(self._home.folder)) if self._follows else None
        if folder is None or folder == self._folder.path:
            return False
        self._close()
        self._folder = TaskFolder(folder)
        if self._running_tasks is not None:
            self._running_tasks = RunningTasks(self._home, self._folder, self._log)
        self._log.write(Level.NORMAL, f"From now on results go to {folder}")
        return True

    def _open(self) -> tuple[FinishedWorkunits, Handover]:
        if self._opened is None:
            finished = FinishedWorkunits(self._home.database, *self._share)
            self._opened = finished, Handover(self._home, finished, self._folder, self._log, self._stop)
        return self._opened

    def _close(self) -> None:
        if self._opened is not None:
            self._opened[0].close()
            self._opened = None
        if self._expired_files is not None:
            self._expired_files.close()
        if self._running_tasks is not None:
            self._running_tasks.close()
        if self._upkeep is not None:
            self._upkeep.close()


def _task_dir(home: ServerHome) -> Path | None:
    """Return the folder in config.xml; None if it has no assimilator, because this one runs manually."""
    try:
        return home.task_dir
    except ProjectError:
        return None
