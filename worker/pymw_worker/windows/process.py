"""Windows: the tree of the task's processes is in a job object, which ends them when this process ends.

Windows before 8 has no nested jobs. There the launcher's job has the same purpose, and the tree is all
processes in it except the launcher and this one.
"""

import ctypes
import os
import subprocess
import threading
import time

from pymw_worker.formats.log import KEPT, PIECE, Tail
from pymw_worker.system.clock import Deadline
from pymw_worker.windows import functions
from pymw_worker.windows.functions import BOOL, DWORD, HANDLE, declare

_kernel32 = ctypes.windll.kernel32
_ntdll = ctypes.windll.ntdll

_CREATE_SUSPENDED = 0x00000004
_CREATE_NO_WINDOW = 0x08000000
_KILL_ON_JOB_CLOSE = 0x2000
_BASIC_PROCESS_ID_LIST = 3
_EXTENDED_LIMIT_INFORMATION = 9
_ERROR_MORE_DATA = 234
_PROCESS_RIGHTS = 0x0001 | 0x0400 | 0x0800  # terminate, query information, suspend and resume
_KILLED = 1  # exit status of a process that the worker has ended
_KILL_TIMEOUT = 5.0  # seconds; some processes do not end


class _BasicLimits(ctypes.Structure):
    _fields_ = [
        ("PerProcessUserTimeLimit", ctypes.c_longlong),
        ("PerJobUserTimeLimit", ctypes.c_longlong),
        ("LimitFlags", DWORD),
        ("MinimumWorkingSetSize", ctypes.c_size_t),
        ("MaximumWorkingSetSize", ctypes.c_size_t),
        ("ActiveProcessLimit", DWORD),
        ("Affinity", ctypes.c_size_t),
        ("PriorityClass", DWORD),
        ("SchedulingClass", DWORD),
    ]


class _ExtendedLimits(ctypes.Structure):
    _fields_ = [
        ("BasicLimitInformation", _BasicLimits),
        ("IoInfo", ctypes.c_ulonglong * 6),
        ("ProcessMemoryLimit", ctypes.c_size_t),
        ("JobMemoryLimit", ctypes.c_size_t),
        ("PeakProcessMemoryUsed", ctypes.c_size_t),
        ("PeakJobMemoryUsed", ctypes.c_size_t),
    ]


class _MemoryCounters(ctypes.Structure):
    _fields_ = [
        ("cb", DWORD),
        ("PageFaultCount", DWORD),
        ("WorkingSetsAndQuotas", ctypes.c_size_t * 6),
        ("PagefileUsage", ctypes.c_size_t),
        ("PeakPagefileUsage", ctypes.c_size_t),
    ]


_create_job = declare(_kernel32, "CreateJobObjectW", HANDLE, HANDLE, ctypes.c_wchar_p)
_set_job = declare(_kernel32, "SetInformationJobObject", BOOL, HANDLE, ctypes.c_int, ctypes.c_void_p, DWORD)
_query_job = declare(
    _kernel32,
    "QueryInformationJobObject",
    BOOL,
    HANDLE,
    ctypes.c_int,
    ctypes.c_void_p,
    DWORD,
    ctypes.c_void_p,
)
_assign = declare(_kernel32, "AssignProcessToJobObject", BOOL, HANDLE, HANDLE)
_open_process = declare(_kernel32, "OpenProcess", HANDLE, DWORD, BOOL, DWORD)
_close_handle = declare(_kernel32, "CloseHandle", BOOL, HANDLE)
_terminate = declare(_kernel32, "TerminateProcess", BOOL, HANDLE, ctypes.c_uint)
_process_times = declare(_kernel32, "GetProcessTimes", BOOL, HANDLE, *[ctypes.c_void_p] * 4)
_nt_suspend = declare(_ntdll, "NtSuspendProcess", ctypes.c_long, HANDLE)
_nt_resume = declare(_ntdll, "NtResumeProcess", ctypes.c_long, HANDLE)


class Tree(object):
    """A process started by this one, and its descendants.

    Attributes:
        stdout, stderr: the pipes.
        status: None while the first process runs, then its exit status.
    """

    memory = property(lambda self: _peak_memory(self._job), doc="The tree's peak memory in bytes.")
    _job = None

    def __init__(self, command, folder, environment, listens=False):
        """Start the process; with `listens`, `tell` can be used. Raises EnvironmentError."""
        self.status = None
        self._suspended = []
        self._aside = set()  # the ids of its processes, while it is set aside
        self._cpu_of = {}
        # The launcher, if there is one, and this process: they are in the launcher's job.
        self._bystanders = set(_processes(None))
        self._bystanders.add(os.getpid())
        self._process = subprocess.Popen(
            command,
            cwd=folder,
            env=environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            creationflags=_CREATE_SUSPENDED | _CREATE_NO_WINDOW,
        )
        if not listens:
            self._process.stdin.close()  # nothing to read
        self.stdout, self.stderr = self._process.stdout, self._process.stderr
        handle = int(self._process._handle)
        self._job = own_job(handle)
        _nt_resume(handle)

    def __del__(self, close=_close_handle):  # a resident worker creates one tree after the other
        if self._job is not None:
            close(self._job)

    def poll(self):
        """Return the status of the first process, None while it runs."""
        if self.status is None and self._process.poll() is not None:
            self.status = self._process.returncode & 0xFFFFFFFF  # signed in Python 2.5
        return self.status

    def tell(self, line):
        """Write a line to the first process; do nothing if it has ended."""
        try:
            os.write(self._process.stdin.fileno(), (line + "\n").encode("ascii"))
        except OSError:
            pass

    def cpu_time(self):
        """Return the CPU seconds of the whole tree so far, with those of ended processes that were seen."""
        for pid in self._members():
            handle = _open_process(_PROCESS_RIGHTS, 0, pid)
            if handle:
                self._cpu_of[pid] = max(self._cpu_of.get(pid, 0.0), _cpu_time(handle))
                _close_handle(handle)
        if self.status is not None:
            self._cpu_of[self._process.pid] = _cpu_time(int(self._process._handle))
        return sum(self._cpu_of.values())

    def suspend(self):
        """Suspend the whole tree, within milliseconds."""
        seen = set()
        fresh = self._members()
        while fresh:  # a process may have started another one before it was stopped
            for pid in fresh:
                handle = _open_process(_PROCESS_RIGHTS, 0, pid)
                if handle:
                    _nt_suspend(handle)
                    self._suspended.append(handle)
            seen.update(fresh)
            fresh = [pid for pid in self._members() if pid not in seen]

    def resume(self):
        """Resume the processes that `suspend` has stopped."""
        for handle in self._suspended:
            _nt_resume(handle)
            _close_handle(handle)
        self._suspended = []

    def kill(self, grace):
        """End the whole tree at once: Windows cannot ask a program without a window to end."""
        self.cpu_time()
        deadline = Deadline(_KILL_TIMEOUT)
        members = self._members()
        while members and not deadline.has_passed():
            for pid in members:
                handle = _open_process(_PROCESS_RIGHTS, 0, pid)
                if handle:
                    _terminate(handle, _KILLED)
                    _close_handle(handle)
            time.sleep(0.01)
            members = self._members()
        self.poll()

    def set_aside(self):
        """Suspend the tree until `take_back` or `discard`. Meanwhile other trees may run."""
        self.suspend()
        self._aside = self._members()

    def size(self):
        """Return the number of processes in a tree that is set aside, and the bytes of their memory."""
        return len(self._aside), sum([_memory(handle) for handle in self._suspended])

    def take_back(self):
        """Resume a tree that was set aside; return False instead if one of its processes has died."""
        self._ignore_others()
        if self.poll() is not None or self._members() != self._aside:
            return False
        self.resume()
        return True

    def discard(self):
        """Kill a tree that is set aside, and leave other trees alone."""
        self._ignore_others()
        self.kill(0)
        self.resume()  # closes the handles

    def _ignore_others(self):
        """Where jobs cannot be nested, the processes of other trees are in the same one."""
        self._bystanders = set(_processes(None)) - self._aside
        self._bystanders.add(os.getpid())

    def _members(self):
        """Return the ids of all living processes of the tree."""
        members = set(_processes(self._job)) - self._bystanders
        if self.poll() is None:
            members.add(self._process.pid)
        return members


# Windows has only one way to start a process.
spawn = Tree


def own_job(process):
    """Put a process into a new job that ends with this process; return it, None if jobs cannot be nested."""
    job = _create_job(None, None)
    limits = _ExtendedLimits()
    limits.BasicLimitInformation.LimitFlags = _KILL_ON_JOB_CLOSE
    _set_job(job, _EXTENDED_LIMIT_INFORMATION, ctypes.byref(limits), ctypes.sizeof(limits))
    if not _assign(job, process):
        _close_handle(job)
        return None
    return job


def _processes(job):
    """Return the ids of the living processes in a job; None stands for the job of this process."""
    room = 64
    while True:

        class IdList(ctypes.Structure):
            _fields_ = [("assigned", DWORD), ("listed", DWORD), ("ids", ctypes.c_size_t * room)]

        listing = IdList()
        if _query_job(job, _BASIC_PROCESS_ID_LIST, ctypes.byref(listing), ctypes.sizeof(listing), None):
            return [int(pid) for pid in listing.ids[: listing.listed]]
        if ctypes.GetLastError() != _ERROR_MORE_DATA:
            return []
        room *= 4


def _peak_memory(job):
    """Return the peak memory of a job's processes in bytes; None stands for this process's job."""
    limits = _ExtendedLimits()
    _query_job(job, _EXTENDED_LIMIT_INFORMATION, ctypes.byref(limits), ctypes.sizeof(limits), None)
    return int(limits.PeakJobMemoryUsed)


def _memory(process):
    """Return the bytes of memory that one process has for itself; 0 if the system does not tell."""
    query = declare(ctypes.windll.psapi, "GetProcessMemoryInfo", BOOL, HANDLE, ctypes.c_void_p, DWORD)
    counters = _MemoryCounters()
    query(process, ctypes.byref(counters), ctypes.sizeof(counters))
    return int(counters.PagefileUsage)


def _cpu_time(process):
    """Return the CPU seconds of one process."""
    created, ended, kernel, user = [ctypes.c_ulonglong() for _ in range(4)]
    if not _process_times(process, *[ctypes.byref(time) for time in (created, ended, kernel, user)]):
        return 0.0
    return (kernel.value + user.value) / 1e7


class Capture(object):
    """The last bytes from a pipe.

    Attributes:
        closed: whether all processes that could write to the pipe have closed it, or the Tail is complete.
    """

    def __init__(self, pipe, kept=KEPT, tail=None):
        self.closed = False
        self._pipe = pipe
        self._tail = tail or Tail(kept)
        self._change = threading.Lock()
        self._thread = functions.start_thread(self._read)

    def finish(self, timeout):
        """Wait at most `timeout` seconds until the pipe is closed; return (last bytes, bytes cut)."""
        self._thread.join(timeout)
        self._change.acquire()
        try:
            return self._tail.read()
        finally:
            self._change.release()

    def last(self, size):
        """Return the last bytes so far, at most this many."""
        self._change.acquire()
        try:
            return self._tail.last(size)
        finally:
            self._change.release()

    def join(self, seconds):
        """Wait for this many seconds, or until the pipe is closed."""
        self._thread.join(seconds)

    def _read(self):
        try:
            while not self._tail.is_complete:
                piece = os.read(self._pipe.fileno(), PIECE)
                if not piece:
                    self._pipe.close()
                    break
                self._keep(piece)
        except (EnvironmentError, ValueError):
            pass
        self.closed = True

    def _keep(self, piece):
        self._change.acquire()
        try:
            self._tail.add(piece)
        finally:
            self._change.release()


def wait(captures, seconds, alarm=None):
    """Wait for this many seconds, or until the first open pipe is closed. Windows does not use `alarm`."""
    for capture in captures:
        if not capture.closed:
            capture.join(seconds)
            return
    time.sleep(seconds)
