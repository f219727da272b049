"""Lets a task's process wait for a further job of its bundle. supervisor/kept_process.py is the other side.

After a job, the process writes a mark to stdout and stderr, which ends the job's log. The supervisor then
pauses it, and either kills it later, or resumes it with the file names.NEXT_JOB in its slot. So no further
pipe is needed, and it does not matter how the process was started.

A process that is not fit for another job writes no mark, and ends like any other. One that is fit
only for the other jobs of its map says so by the file LEFT_FILES.
"""

import os
import pickle
import sys

# Taken now, because a task may replace them.
from os import dup, fstat, write
from time import sleep

from pymw_worker import checkpoint, names
from pymw_worker.system import durable
from pymw_worker.task_api import progress_file
from pymw_worker.task_process import file_limit, leaving, left_files

LEFT_FILES = "pymw_left_files"

_POLL_PERIOD = 0.002  # seconds; the process polls only until the supervisor has paused it
_MOST_POLLS = 30000  # they are counted, because the clock keeps running during the pause
_LEAK = 8  # threads or descriptors more than after the first job
_MOST_DESCRIPTORS = 128  # half of the lowest usual limit


class NextJob(object):
    """A further job for a kept process.

    Args:
        bundle, arguments: paths of its input files.
        checkpoint: the name of its checkpoint's file.
    """

    def __init__(self, bundle, arguments, checkpoint):
        self.bundle = bundle
        self.arguments = arguments
        self.checkpoint = checkpoint

    def write(self, slot):
        """In the supervisor: leave it in the process's slot. Raises EnvironmentError."""
        path = os.path.join(slot, names.NEXT_JOB)
        fields = self.bundle, self.arguments, self.checkpoint
        durable.write_in_place(path + durable.TEMPORARY, pickle.dumps(fields, 2))
        durable.rename(path + durable.TEMPORARY, path)


def end_mark(token):
    """Return the bytes that end a job's output. A task that prints its variables shows only the token."""
    return ("\0pymw end %s." % token).encode("ascii")


class Keeping(object):
    """Takes a kept process from job to job. Create it before any of the program's code runs."""

    def __init__(self, slot):
        self._slot = slot
        self._mark = end_mark(os.environ.pop(names.KEEP_VARIABLE))
        self._pipes = [dup(1), dup(2)]  # the task may redirect or close the originals
        self._identities = self._identities_now()
        self._first_counts = None
        self._files = left_files.Watch(slot)

    def next_job(self):
        """End the present job, whose outcome is written; return the NextJob, or None to end the process."""
        try:
            if not self._is_fit():
                return None
            leaving.flush_streams()
            _flush_streams_of_c()
            peak = "%d" % _peak_memory()
            durable.write_in_place(os.path.join(self._slot, names.PEAK_MEMORY), peak.encode("ascii"))
            if self._files.have_calls_left_files():
                durable.write_in_place(os.path.join(self._slot, LEFT_FILES), "".encode("ascii"))
            for pipe in self._pipes:
                write(pipe, self._mark)
            job = self._await_job()
            if job is not None:
                checkpoint.begin_job(job.checkpoint)
                progress_file.begin_job()
                file_limit.begin_call()
                self._files.begin_job(job.checkpoint)
            return job
        except Exception:  # the task has broken something, which must not cost it its outcome
            return None

    def _is_fit(self):
        """Return whether a later job would find the process as a later call of this job would."""
        if self._identities_now() != self._identities or _has_timer():
            return False
        descriptors = dup(self._pipes[0])  # the lowest free number
        os.close(descriptors)
        threading = sys.modules.get("threading")
        counts = descriptors, threading.active_count() if threading else 1  # novm
        self._first_counts = self._first_counts or counts
        has_leak = max([now - first for now, first in zip(counts, self._first_counts)]) > _LEAK
        return not has_leak and descriptors <= _MOST_DESCRIPTORS

    def _identities_now(self):
        return [(status.st_mode, status.st_dev, status.st_ino) for status in map(fstat, self._pipes)]

    def _await_job(self):
        path = os.path.join(self._slot, names.NEXT_JOB)
        for _ in range(_MOST_POLLS):
            sleep(_POLL_PERIOD)
            if os.access(path, os.F_OK):
                fields = pickle.loads(durable.read_bytes(path))
                durable.remove(path)
                return NextJob(*fields)
        return None


def _has_timer():
    """Return whether an alarm is pending: it would expire during the pause, and hit the next job."""
    import _signal  # the program may have its own module `signal`

    return hasattr(_signal, "getitimer") and _signal.getitimer(_signal.ITIMER_REAL)[0] > 0


def _flush_streams_of_c():
    """Write what compiled code has printed, or it would appear in a later job's log."""
    for library in leaving.c_libraries():
        library.fflush(None)


def _peak_memory():
    """Return the most bytes that this process or a child has had; 0 where the supervisor knows that."""
    try:
        import resource
    except ImportError:  # Windows
        return 0
    unit = 1 if sys.platform == "darwin" else 1024  # see getrusage(2)
    usages = map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return unit * max([usage.ru_maxrss for usage in usages])
