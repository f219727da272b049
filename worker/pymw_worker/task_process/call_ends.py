"""Tells the supervisor how each call of a group has ended, by *marks* in stdout and stderr.

Only a mark in the stream shows where a call's output ends, because compiled code and child processes print,
too. supervisor/recorder.py takes the marks out, and makes each call's record. The copies of wrappers/calls.py
in stored bundles of PyMW 1.x import this module, so its path and the methods of Marks are a format.
"""

import binascii
import stat
import time

# Taken now, because a task may replace them.
from os import fstat, times, write

from pymw_worker import text
from pymw_worker.task_api import reports
from pymw_worker.task_process import leaving, left_files

# A mark has this opening, its kind, its text, and a semicolon. Windows would change a line break.
OPENING = "\0pymw 7c1e5b09 "
FIRST = "f"  # the position of the process's first call, and the number of the job's calls
TRACE = "t"  # a piece of the running call's traceback, in base64; only in stderr
END = "e"  # the call's position, and its microseconds on the clock and of the processor
LONGEST = 512  # bytes of a mark: POSIX lets no other process write into the middle of that many

_TRACE_PIECE = 360  # bytes
_STDOUT, _STDERR = 1, 2
_clock = getattr(time, "perf_counter", time.time)
_process_time = getattr(time, "process_time", None)


class Marks(object):
    """The marks of one job.

    Args:
        first: the position of the next call.
        count: the number of the job's calls.
        has_futures: whether the program has submitted the calls one by one. A call that is unfit to share its
            job then gets no mark, and the program repeats it separately.
    """

    def __init__(self, slot, first, count, has_futures):
        self._fitness = _Fitness(slot) if has_futures else None
        self._c_libraries = leaving.c_libraries()
        self._pipes = _pipes()
        self._began = 0.0
        self._cpu = _cpu_seconds()
        self._write([], _mark(FIRST, "%d %d" % (first, count)))

    def begin(self):
        """Take note that a call begins."""
        if self._fitness:
            self._fitness.begin()
        self._began = _clock()

    def end(self, position, traceback):
        """Mark the end of a call; return whether the job may continue."""
        return self.write_end(self.measure(position, traceback))

    def measure(self, position, traceback):
        """Return the marks of the call that has just ended; None if it was unfit to share its job."""
        elapsed = _microseconds(_clock() - self._began)
        earlier_cpu, self._cpu = self._cpu, _cpu_seconds()
        cpu = _microseconds(self._cpu - earlier_cpu)
        if self._fitness and not self._fitness.holds():
            return None
        _flush(self._c_libraries)
        return _trace_marks(traceback), _mark(END, "%d %d %d" % (position, elapsed, cpu))

    def write_end(self, marks):
        """Write what `measure` has returned; return whether the job may continue."""
        return marks is not None and (self._write(*marks) or not self._fitness)

    def _write(self, for_stderr, for_both):
        """Return False if a call has closed a stream, or led it into a file, which marks would spoil."""
        if self._pipes is None or _pipes() != self._pipes:
            return False
        try:
            for mark in for_stderr:
                write(_STDERR, mark)
            write(_STDOUT, for_both)
            write(_STDERR, for_both)
        except EnvironmentError:
            return False
        return True


class _Fitness(object):
    """Finds out whether a submit was fit to share its job."""

    def __init__(self, slot):
        self._slot = slot
        self._files = left_files.watch_of_process(slot)

    def begin(self):
        reports.begin(self._slot)

    def holds(self):
        # Its future would get no reports, and later calls would find its files.
        return not (reports.current().calls or self._files.have_calls_left_files())


def _mark(kind, words):
    return (OPENING + kind + words + ";").encode("ascii")


def _trace_marks(traceback):
    if not traceback:
        return []
    data, marks = text.to_bytes(traceback), []
    for start in range(0, len(data), _TRACE_PIECE):
        encoded = binascii.b2a_base64(data[start : start + _TRACE_PIECE])
        marks.append(_mark(TRACE, encoded.decode("ascii").strip()))
    return marks


def _pipes():
    """Return what identifies stdout and stderr; None unless both are pipes."""
    try:
        stdout, stderr = fstat(_STDOUT), fstat(_STDERR)
    except EnvironmentError:
        return None
    if stat.S_ISFIFO(stdout.st_mode) and stat.S_ISFIFO(stderr.st_mode):
        return stdout.st_ino, stderr.st_ino
    return None


def _flush(c_libraries):
    leaving.flush_streams()
    for library in c_libraries:
        library.fflush(None)


def _cpu_seconds():
    """Return the processor time of this process and of its finished children."""
    user, system, childrens_user, childrens_system, _ = times()
    own = _process_time() if _process_time else user + system  # `times` counts in hundredths
    return own + childrens_user + childrens_system


def _microseconds(seconds):
    return max(0, int(seconds * 1e6))
