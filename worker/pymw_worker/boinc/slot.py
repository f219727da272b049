"""The slot folder, and the client's files in it (client/app_control.cpp, lib/filesys.cpp)."""

import os
import re
import stat
import sys
import time

import pymw_worker
from pymw_worker import names
from pymw_worker.boinc import init_data
from pymw_worker.system import durable
from pymw_worker.system.clock import Deadline
from pymw_worker.text import to_bytes

if os.name == "nt":
    from pymw_worker.boinc import on_windows as host
elif sys.platform == "wasi":
    from pymw_worker.boinc import on_browser as host
else:
    from pymw_worker.boinc import on_posix as host

LOCK_FILE = "boinc_lockfile"
FINISH_FILE = "boinc_finish_called"
TEMPORARY_EXIT_FILE = "boinc_temporary_exit"
STDERR_FILE = "stderr.txt"

LOCK_TIMEOUT = 35.0  # seconds; the stock runtime's
LOCK_POSTPONED = 600  # seconds; the stock runtime's

_STDERR = 2
_MAX_LINK = 512  # bytes of the first line that the stock runtime looks at
# The client has put the worker itself into the project's folder, with the app version.
_ARCHIVE = os.path.dirname(os.path.dirname(os.path.realpath(pymw_worker.__file__)))
_SOFT_LINK = re.compile("<soft_link>(.*?)</soft_link>")


class SlotLost(Exception):
    """The client has given the slot to another job. The worker must end, and touch nothing there."""


class Slot(object):
    """The folder in which one job runs.

    Without a client it is any folder, and a logical name is a file in it.
    """

    is_of_guest = False

    def __init__(self, folder):
        self.folder = os.path.abspath(folder)
        self.has_client = os.path.exists(self.path(init_data.NAME))
        self._lock = host.Lock(self.path(LOCK_FILE))

    def path(self, name):
        """Return the absolute path of a file in the slot. Raises SlotLost, as do all methods that use it."""
        self.check()
        return os.path.join(self.folder, name)

    def check(self):
        """Raise SlotLost if the slot has become another job's."""
        if self.is_lost():
            raise SlotLost()

    def is_lost(self):
        """Return whether the slot has become another job's.

        A client that aborts a job which it has already asked to end forgets the process without waiting for
        it (client/app_control.cpp, abort_task). It empties the slot, and starts the next job there. That may
        happen before this process has read anything. But on Unix the client has opened the slot's stderr.txt
        for it, and the next job has a new one. On Windows the launcher keeps the client from using the slot.
        """
        if os.name == "nt":
            return False
        try:
            own = os.fstat(_STDERR)
            is_deleted = stat.S_ISREG(own.st_mode) and own.st_nlink == 0
            if not is_deleted:
                return False
            present = os.stat(os.path.join(self.folder, STDERR_FILE))
        except OSError:  # an empty slot is nobody's; the task itself may have emptied it
            return False
        has_job = os.path.exists(os.path.join(self.folder, init_data.NAME))
        return has_job and present.st_ino != own.st_ino

    def logical_names(self):
        """Return names among which are those of the job's input files. Raises EnvironmentError."""
        return os.listdir(self.folder)

    def resolve(self, name):
        """Return the absolute path of the file that a logical name stands for.

        The client puts a file of one line into the slot: <soft_link>../../projects/SITE/NAME</soft_link>. A
        server can send a file with such a line, too, that leads anywhere: then it is a file like any other.
        """
        path = self.path(name)
        if name == LOCK_FILE:  # Windows refuses to open it again, and on Unix closing it would end the lock
            return path
        if os.path.isfile(path) and not os.path.islink(path):
            link = _SOFT_LINK.match(init_data.decode(_first_line(path)))
            if link and self._is_in_project(link.group(1)):
                return os.path.normpath(self.path(link.group(1)))
        return path

    def _is_in_project(self, link):
        """Return whether a soft link leads to a plain file, or a future one, in the project's folder."""
        parts = link.split("/")
        if parts[:3] != ["..", "..", "projects"] or len(parts) < 5:
            return False
        if [part for part in parts[3:] if part in ("", ".", "..") or os.path.sep in part or ":" in part]:
            return False
        path = self.path("../..")
        for number, part in enumerate(["projects"] + parts[3:]):
            path = os.path.join(path, part)
            if os.path.islink(path) and number > 1:  # who runs BOINC may have moved whole projects elsewhere
                return False
        projects = os.path.realpath(self.path("../../projects"))
        is_from_there = os.path.dirname(os.path.dirname(_ARCHIVE)) == projects
        return not is_from_there or os.path.basename(os.path.dirname(_ARCHIVE)) == parts[3]

    def lock(self, timeout=LOCK_TIMEOUT):
        """Try to lock the slot, for `timeout` seconds; return whether that succeeded.

        Until then nothing else is done: only the holder of the lock may read the client's channels. The wait
        is shorter than a client waits for an answer (60 s after <quit/>). Raises EnvironmentError if the lock
        file cannot be created.
        """
        deadline = Deadline(timeout)
        self.check()
        while not self._lock.acquire():
            if deadline.has_passed():
                return False
            time.sleep(0.2)
            self.check()
        return True

    def unlock(self):
        """Unlock the slot. Harmless if it is not locked."""
        self._lock.release()

    def has_finished(self):
        """Return whether the finish file exists."""
        return os.path.exists(self.path(FINISH_FILE))

    def finish_code(self):
        """Return the exit code in the finish file of an earlier run, None if there is none.

        The client aborts a process that still runs 300 s after such a file was written.
        """
        if not self.has_finished():
            return None
        try:
            return int(_first_line(self.path(FINISH_FILE)))
        except ValueError:
            return 0  # the file is only written after a success

    def finish(self):
        """Tell the client that the job is done and its output files are complete. Raises EnvironmentError."""
        durable.write_bytes(self.path(FINISH_FILE), "0\n".encode("ascii"))

    def postpone(self, seconds, reason):
        """Tell the client to start the job again after `seconds` (at most 86400), not earlier.

        Without it the client ignores the file. Raises EnvironmentError.

        Args:
            reason: for the volunteer, one line.
        """
        text = "%d\n%s\n" % (seconds, " ".join(reason.split()))
        durable.write_reserved(self.path(names.RESERVED), self.path(TEMPORARY_EXIT_FILE), to_bytes(text))

    def forget_postponement(self):
        """Remove what an earlier run told the client by `postpone`. Raises EnvironmentError.

        The client does the same before it starts the worker. If the file stayed, the client would take any
        end for another postponement, because on Unix it looks for the file first.
        """
        path = self.path(TEMPORARY_EXIT_FILE)
        if os.path.lexists(path):
            os.remove(path)


def _first_line(path):
    stream = open(path, "rb")
    try:
        return stream.readline(_MAX_LINK)
    finally:
        stream.close()
