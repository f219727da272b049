"""Gives the evidence that a call has acted outside its process, or could do so unseen. It needs Linux.

There are three ways to act, and one kind of evidence for each:

    open("log.txt", "a")       # Python announces this beforehand, by an audit event (PEP 578)
    h5py.File("a.h5", "a")     # compiled code announces nothing, but the system counts its writes
    LOG.write(line)            # a buffer, a socket and shared memory show neither, but they are open

The system does not count `send` or `mkdir` as a write. So it is reason for doubt that the process has loaded
a database's compiled client, or that the program can call any function of C.

Printing is no effect, because the output can be held.
"""

import os
import sys

# Taken now, because a task may replace them, and files/ watches their calls.
from os import fstat, listdir, lstat, write

from pymw_worker import names
from pymw_worker.system import write_count
from pymw_worker.task_api import series
from pymw_worker.task_process import leaving

# The beginnings of audit events. See https://docs.python.org/3/library/audit_events.html
_EFFECTS = tuple(
    (
        "os. shutil. tempfile. socket. subprocess. _posixsubprocess. pty. sqlite3. syslog. fcntl. mmap. "
        "signal. _thread. ctypes.dl ctypes.call_function builtins.input builtins.breakpoint"
    ).split()
)
_WITHIN_PROCESS = frozenset(
    "os.listdir os.scandir os.walk os.fwalk os.getxattr os.listxattr os.putenv os.unsetenv os.chdir".split()
)
_WRITING = os.O_WRONLY | os.O_RDWR | os.O_CREAT | os.O_TRUNC
_IS_WRITABLE = 128  # the mode 0200 of a link in /proc/self/fd
_WITHOUT_EFFECT = ("anon_inode:[event", "/dev/null")  # eventfd and epoll only wake this process's threads
# The beginnings of the names of libraries that talk to a database's server.
_CLIENTS = ("libpq", "libmysql", "libmariadb", "libodbc", "libclntsh", "libsybdb", "_psycopg.", "_mysql.")
_CALLERS_OF_C = ("ctypes", "cffi", "_cffi_backend")
_STREAMS = (1, 2, "<stdout>", "<stderr>")  # the names of their files

_own_files = set()  # the device and inode of those that belong to PyMW


class _Process(object):
    """What this process needs for its evidence.

    Attributes:
        is_in_doubt: Whether its system or its Python lacks a kind of evidence.
        printed_writes: How many of the system's writes were output to stdout or stderr.
    """

    def __init__(self):
        self.is_in_doubt = not (sys.platform == "linux" and hasattr(sys, "addaudithook"))
        self.printed_writes = 0
        self.c_libraries = None
        self.resource = None


_process = _Process()


def disregard(*descriptors):
    """Take note that only PyMW writes to these open files."""
    if not _process.is_in_doubt:
        _own_files.update([_identity(fstat(descriptor)) for descriptor in descriptors])


def disregard_shared_memory():
    """Take note that only PyMW writes to the memory that this process shares now."""
    try:
        _own_files.update([identity for _, identity in _shared_mappings(_mappings())])
    except EnvironmentError:  # this system has no /proc
        pass


def can_be_seen():
    """Return whether this module's evidence would show the effects of the next call."""
    if _process.is_in_doubt or not series.may_repeat():
        return False
    if _process.resource is None:
        _prepare()
    # Another thread could act for the call, at any time. And only the main one can be interrupted.
    return not (_process.is_in_doubt or sys.modules["_thread"]._count())


def _prepare():
    try:
        import resource

        _process.resource = resource
        _process.c_libraries = leaving.c_libraries()
        _process.is_in_doubt = not _process.c_libraries or counts() is None
    except ImportError:
        _process.is_in_doubt = True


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


def counts():
    """Return how often this process has written, except by printing, and has blocked; None if unknown."""
    resource = _process.resource
    blocks = resource.getrusage(resource.RUSAGE_THREAD).ru_nvcsw  # novm
    writes = write_count.read()
    return None if writes is None else (writes - _process.printed_writes, blocks)


def has_written_since(earlier_counts):
    """Return whether this process may have written since a call of `counts`."""
    now = counts()
    return earlier_counts is None or now is None or now[0] != earlier_counts[0]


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


def has_open_channels():
    """Return whether a call could write to a file, a socket or shared memory without announcing it."""
    try:
        mappings = _mappings()
        if [line for line in mappings if line.rpartition("/")[2].startswith(_CLIENTS)]:
            return True
        own_files = _own_files.union([_identity(fstat(descriptor)) for descriptor in (1, 2)])
        slot = os.environ.get(names.SLOT_VARIABLE)
        slot = slot and os.path.realpath(slot)
        for path, identity in _writable_descriptors() + _shared_mappings(mappings):
            is_ours = identity in own_files or os.path.dirname(path) == slot
            if not (is_ours or path.startswith(_WITHOUT_EFFECT)):
                return True
    except Exception:
        return True
    return False


def can_call_c(namespaces):
    """Return whether one of these modules' dictionaries has ctypes or cffi, or one of their objects."""
    for namespace in namespaces:
        for value in list(namespace.values()):
            is_module = type(value) is type(sys)
            origin = vars(value).get("__name__") if is_module else getattr(type(value), "__module__", "")
            if str(origin).partition(".")[0] in _CALLERS_OF_C:
                return True
    return False


def _writable_descriptors():
    """Return the path and the identity of each."""
    files = []
    for name in listdir("/proc/self/fd"):
        link = "/proc/self/fd/" + name
        try:
            is_writable = lstat(link).st_mode & _IS_WRITABLE
        except OSError:  # the descriptor of the listing itself
            continue
        if is_writable:
            files.append((os.readlink(link), _identity(fstat(int(name)))))
    return files


def _mappings():
    """Return the lines of proc_pid_maps(5)."""
    from io import FileIO  # novm

    stream = FileIO("/proc/self/maps")
    try:
        return os.fsdecode(stream.readall()).splitlines()  # novm
    finally:
        stream.close()


def _shared_mappings(mappings):
    """Return the path and the identity of each writable one."""
    files = []
    for line in [line for line in mappings if " rw-s " in line]:
        _, _, _, device, inode, path = line.split(None, 5)
        major, minor = [int(number, 16) for number in device.split(":")]
        files.append((path, (os.makedev(major, minor), int(inode))))
    return files


def _identity(status):
    return status.st_dev, status.st_ino
