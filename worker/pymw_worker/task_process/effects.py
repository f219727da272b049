"""Gives the evidence that a call has acted outside its process.

    open("log.txt", "a")       # Python announces this beforehand, by an audit event (PEP 578)
    image.save("a.tiff")       # compiled code announces nothing, but Linux and Windows count its writes

announcements.py adds the functions that have no audit event. channels.py and compiled_code.py tell whether a
call could act without any of this evidence. Printing is no effect, because the output can be held.
"""

import os
import sys

# Taken now, because a task may replace them, and files/ watches their calls.
from os import write

from pymw_worker.system import write_count
from pymw_worker.task_api import series
from pymw_worker.task_process import leaving

# The beginnings of audit events. See https://docs.python.org/3/library/audit_events.html
_EFFECTS = tuple(
    (
        "os. shutil. tempfile. socket. subprocess. _posixsubprocess. pty. sqlite3. syslog. fcntl. mmap. "
        "signal. _thread. ctypes.dl ctypes.call_function builtins.input builtins.breakpoint "
        "_winapi. winreg. msvcrt. resource.prlimit"
    ).split()
)
_WITHIN_PROCESS = frozenset(
    "os.listdir os.scandir os.walk os.fwalk os.getxattr os.listxattr os.putenv os.unsetenv os.chdir".split()
)
_WRITING = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC
_STREAMS = (1, 2, "<stdout>", "<stderr>")  # the names of their files
_SYSTEMS = ("linux", "win32", "darwin")  # a browser has no thread that could interrupt a long call
ARE_WRITES_COUNTED = sys.platform != "darwin"


class _Process(object):
    """What this process needs for its evidence.

    Attributes:
        is_in_doubt: Whether its system or its Python lacks a kind of evidence.
        printed_writes: How many of the system's writes were output to stdout or stderr.
        own_threads: How many threads besides the main one never act for a call.
    """

    def __init__(self):
        self.is_in_doubt = not (sys.platform in _SYSTEMS and hasattr(sys, "addaudithook"))
        self.printed_writes = 0
        self.c_libraries = None
        self.own_threads = 0


_process = _Process()


def disregard_thread():
    """Take note that PyMW has started a thread which lives as long as this process."""
    _process.own_threads += 1


def can_be_seen():
    """Return whether this module's evidence would show the effects of the next call."""
    if _process.is_in_doubt or not series.may_repeat():
        return False
    if _process.c_libraries is None:
        _process.c_libraries = leaving.c_libraries()
        _process.is_in_doubt = not _process.c_libraries or count_writes() is None
    # Another thread could act for the call, at any time. And only the main one can be interrupted.
    return not _process.is_in_doubt and sys.modules["_thread"]._count() == _process.own_threads


def is_effect(event, arguments):
    """Return whether an audit event announces an effect."""
    if event == "open":
        return bool(arguments[2] & _WRITING)
    if event == "mmap.__new__":
        mmap = sys.modules["mmap"]
        return arguments[2] not in (mmap.ACCESS_READ, mmap.ACCESS_COPY)
    return event.startswith(_EFFECTS) and event not in _WITHIN_PROCESS


def is_import(event, arguments):
    """Return whether an audit event announces that a module's code runs, which it does only once."""
    if event == "import":
        return arguments[1] is not None  # the file of a compiled module
    return event == "exec" and not getattr(arguments[0], "co_filename", "<").startswith("<")


def count_writes():
    """Return how often this process has written, except by printing; None if that cannot be read now."""
    if not ARE_WRITES_COUNTED:
        return 0
    if os.name == "nt":
        from pymw_worker.windows import open_files

        writes = open_files.count_writes()
    else:
        writes = write_count.read()
    return None if writes is None else writes - _process.printed_writes


def has_written_since(earlier_count):
    """Return whether this process may have written since a call of `count_writes`."""
    return earlier_count is None or count_writes() != earlier_count


def hold_output():
    """Let series.hold have all that Python writes to the process's own stdout and stderr."""
    file_type = sys.modules["_io"].FileIO
    for stream in (sys.stdout, sys.stderr, sys.__stdout__, sys.__stderr__):
        try:
            file = getattr(stream.buffer, "raw", stream.buffer)
        except Exception:  # a call may have replaced the stream with any object
            continue
        # Handlers of logging keep the stream, so it is changed instead of being replaced.
        if type(file) is file_type and "write" not in vars(file) and file.name in _STREAMS:
            file.write = _Printer(file).write


class _Printer(object):
    """Writes for the io.FileIO of stdout or stderr."""

    def __init__(self, file):
        self._file = file

    def write(self, data):
        piece, descriptor = bytes(data), self._file.fileno()  # novm
        series.hold(lambda: _print(descriptor, piece), len(piece))
        return len(piece)


def _print(descriptor, data):
    while data:
        _process.printed_writes += 1
        data = data[write(descriptor, data) :]


def flush_output():
    """Empty the buffers of Python's streams and of the C library's files, so that their writes show."""
    leaving.flush_streams()
    try:
        sys.__stdout__.flush()
    except Exception:  # it is closed, or None
        pass
    for library in _process.c_libraries:
        library.fflush(None)
