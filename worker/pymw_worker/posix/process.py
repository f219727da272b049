"""Unix: the tree of the task's processes, and their output.

The tree has its own process group; processes that leave the group are found, too. The output is read without
threads, because a process with threads cannot be forked safely.
"""

import errno
import os
import resource
import select
import signal
import sys
import time

from pymw_worker.formats.log import KEPT, PIECE, Tail
from pymw_worker.posix import census, children
from pymw_worker.posix.autogroups import Autogroups
from pymw_worker.posix.guard import Guard
from pymw_worker.system.clock import LONGEST_STEP, Clock, Deadline

_PR_SET_CHILD_SUBREAPER = 36  # linux/prctl.h
_CHASES = 20  # looks for processes that a task starts faster than they are stopped
_KILL_TIMEOUT = 5.0  # seconds; some processes do not end even after SIGKILL
_CENSUS_COST = 400  # censuses may take 1/400 of a processor
_SHORTEST_WAIT = 0.001  # seconds; shorter waits are beyond poll(2)


def spawn(command, folder, environment, listens=False):
    """Start a command and return its Tree. Raises EnvironmentError.

    Args:
        listens: whether `Tree.tell` can be used.
    """
    import subprocess

    adopt_orphans()
    guard = Guard()

    def begin():
        os.setsid()
        # The worker does the same, but may be killed first. The guard waits until this child closes the pipe.
        guard.set_victims([-os.getpid()])

    try:
        process = subprocess.Popen(
            command,
            cwd=folder,
            env=environment,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            close_fds=True,
            preexec_fn=begin,
        )
    except EnvironmentError:
        guard.dismiss()
        raise
    if not listens:
        process.stdin.close()  # the task has no input; there may be no /dev/null
    return Tree(process, guard, guard.dismiss)


class Tree(object):
    """A process in its own session, and its descendants.

    All children of this process except `children.outsiders` count as part of the tree, so a worker runs one
    task at a time.

    Attributes:
        stdout, stderr: the pipes.
        status: None while the first process runs, then its exit status, negative for a signal.
        memory: the tree's peak memory in bytes, as sampled by cpu_time, and at least that of its largest
            process.
    """

    def __init__(self, process, guard, release_guard):
        """Watch a started process, and call `release_guard` when its whole tree has ended."""
        self.status = None
        self.stdout, self.stderr = process.stdout, process.stderr
        self._process = process
        self._guard = guard
        self._release_guard = release_guard
        self._group = process.pid
        self._members = []
        self._aside = []  # the ids of its processes, while it is set aside
        self._next_census = 0.0
        self._ended_cpu = 0.0
        self._cpu = 0.0
        self._has_own_guard = False
        self._autogroups = Autogroups()
        self.memory = 0
        guard.set_victims([-self._group])

    def poll(self):
        """Return the status of the first process, None while it runs. Collects those that have ended."""
        for child in children.collect():
            self._ended_cpu += child.cpu
            self.memory = max(self.memory, child.memory)
            if child.pid == self._group:
                self.status = self._process.returncode = child.status
        if self.status is None:
            self._autogroups.lower([self._group] + self._strays())
        return self.status

    def tell(self, line):
        """Write a line to the first process; do nothing if it has ended."""
        try:
            os.write(self._process.stdin.fileno(), (line + "\n").encode("ascii"))
        except OSError:
            pass

    def cpu_time(self):
        """Return the CPU seconds of the whole tree so far, including ended processes. It never decreases."""
        started = time.time()
        if self._aside:
            return self._cpu
        if not 0.0 <= self._next_census - started < 3600.0:  # due, or the clock was changed
            # Not by the clock: on a busy computer, a process that leaves the group would be missed for long.
            before = _own_cpu()
            self._take_census()
            self._next_census = started + _CENSUS_COST * (_own_cpu() - before)
        else:
            self._members = census.refresh(self._members)
            self._count_cpu()
        return self._cpu

    def suspend(self):
        """Suspend the whole tree, within milliseconds."""
        self._signal(signal.SIGSTOP)
        before = None
        for _ in range(_CHASES):  # one may have left the group since the last census
            if before == self._strays():
                break
            before = self._strays()
            self._find_descendants()
            self._signal(signal.SIGSTOP)

    def resume(self):
        """Resume the whole tree."""
        self._signal(signal.SIGCONT)

    def kill(self, grace):
        """End the whole tree: SIGTERM, and SIGKILL after `grace` seconds.

        Processes that remain after the first one has ended get SIGKILL at once.
        """
        if self.poll() is None and grace > 0:
            self._take_census()
            self._signal(signal.SIGTERM)
            self._signal(signal.SIGCONT)
            self._wait(grace)
        deadline = Deadline(_KILL_TIMEOUT)
        self._take_census()
        while self._members and not deadline.has_passed():
            self._signal(signal.SIGKILL)
            time.sleep(0.005)
            self.poll()
            self._take_census()
        self.poll()
        self._release_guard()

    def set_aside(self):
        """Suspend the tree until `take_back` or `discard`. Meanwhile other trees may run."""
        self.suspend()
        self._members = census.refresh(self._members)
        self._count_cpu()
        if not self._has_own_guard:  # a starter's guard watches only its latest tree
            guard = Guard()
            guard.set_victims([-self._group])
            self._release_guard()
            self._guard, self._release_guard, self._has_own_guard = guard, guard.dismiss, True
        self._guard.set_victims([-self._group] + self._strays())
        self._aside = [self._group] + [member.pid for member in self._members if member.pid != self._group]
        for pid in self._aside:
            children.add_helper(pid)

    def size(self):
        """Return the number of processes in a tree that is set aside, and the bytes of their memory."""
        return len(self._aside), sum([member.memory for member in self._members])

    def take_back(self):
        """Resume a tree that was set aside; return False instead if one of its processes has died."""
        if len(census.refresh(self._members)) < len(self._members) or not _is_running(self._group):
            return False
        for pid in self._aside:
            children.remove_helper(pid)
        self._aside = []
        self.resume()
        return True

    def discard(self):
        """Kill a tree that is set aside. Unlike `kill`, this leaves the other children alone."""
        self._members = census.refresh(self._members)
        self._signal(signal.SIGKILL)
        deadline = Deadline(_KILL_TIMEOUT)
        for pid in self._aside:  # a parent comes before its children, which this process then adopts
            while not children.collect_helper(pid) and not deadline.has_passed():
                time.sleep(0.002)
        self._aside = []
        self.status = self._process.returncode = -signal.SIGKILL
        self._release_guard()

    def _wait(self, seconds):
        """Wait until the first process has ended, within the time limit."""
        deadline = Deadline(seconds)
        while self.poll() is None and not deadline.has_passed():
            time.sleep(0.01)

    def _take_census(self):
        if self.status is not None and self._is_gone():
            self._members = []
        else:
            self._members = census.take(os.getpid(), self._group, self._members, children.outsiders())
        self._count_cpu()
        self._guard.set_victims([-self._group] + self._strays())

    def _find_descendants(self):
        """Add new members. Where the system can list children, only these are examined, not all processes."""
        descendants = census.descendants(children.outsiders())
        if descendants is None:
            self._take_census()
        else:
            known = [member.pid for member in self._members]
            self._members = self._members + census.living([pid for pid in descendants if pid not in known])

    def _count_cpu(self):
        self._cpu = max(self._cpu, self._ended_cpu + sum([member.cpu for member in self._members]))
        self.memory = max(self.memory, sum([member.memory for member in self._members]))

    def _is_gone(self):
        """Return whether the whole tree has ended, after its first process. Much cheaper than a census.

        On Linux, orphans are now children of this process; elsewhere they can only be found in the group.
        """
        if self._strays() or (not children.is_keeping() and _has_processes(self._group)):
            return False
        pids = census.children()
        if pids is None:
            return not sys.platform.startswith("linux")
        return not set(pids) - children.outsiders()

    def _strays(self):
        return sorted([member.pid for member in self._members if member.group != self._group])

    def _signal(self, number):
        for send, target in [(os.killpg, self._group)] + [(os.kill, pid) for pid in self._strays()]:
            try:
                send(target, number)
            except OSError:
                if sys.exc_info()[1].errno not in (errno.ESRCH, errno.EPERM):
                    raise


class Started(object):
    """The part of subprocess.Popen's interface that a Tree needs of a first process that is a fork."""

    def __init__(self, pid, stdout, stderr):
        self.pid = pid
        self.stdout = os.fdopen(stdout, "rb", 0)
        self.stderr = os.fdopen(stderr, "rb", 0)


def _is_running(child):
    try:
        return os.waitpid(child, os.WNOHANG)[0] == 0
    except OSError:  # it has been collected
        return False


def _own_cpu():
    """Return the CPU seconds of this process and of its ended children, such as `ps`."""
    usages = [resource.getrusage(resource.RUSAGE_SELF), resource.getrusage(resource.RUSAGE_CHILDREN)]
    return sum([usage.ru_utime + usage.ru_stime for usage in usages])


def _has_processes(group):
    try:
        os.killpg(group, 0)
    except OSError:
        return sys.exc_info()[1].errno != errno.ESRCH
    return True


def adopt_orphans(is_wanted=True):
    """Linux: let processes whose parent has ended become children of this process, so that it finds them.

    Call it before a tree is started; more than once is harmless.
    """
    if sys.platform.startswith("linux"):
        try:
            import ctypes

            ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, int(is_wanted), 0, 0, 0)
        except (ImportError, AttributeError, EnvironmentError):
            pass  # an old kernel, or a Python without ctypes: they are found by their process group


class Capture(object):
    """The last bytes from a pipe, which are read in `wait` and `finish`.

    Attributes:
        closed: whether all processes that could write to the pipe have closed it, or the Tail is complete.
    """

    def __init__(self, pipe, kept=KEPT, tail=None):
        self.closed = False
        self.descriptor = pipe.fileno()
        self._pipe = pipe
        self._tail = tail or Tail(kept)

    def finish(self, timeout):
        """Wait at most `timeout` seconds until the pipe is closed; return (last bytes, bytes cut)."""
        if not self.closed:
            wait([self], timeout)
        return self._tail.read()

    def last(self, size):
        """Return the last bytes so far, at most this many."""
        return self._tail.last(size)

    def quiet_seconds(self):
        """Return how long the pipe may stay unread after a `read`."""
        return 0.0

    def read(self):
        """Read the next bytes. Call it when some are available."""
        try:
            piece = os.read(self.descriptor, PIECE)
        except EnvironmentError:
            piece = None
        if piece:
            self._tail.add(piece)
            self.closed = self._tail.is_complete
        else:
            self.closed = True
            self._pipe.close()


def wait(captures, seconds, alarm=None):
    """Read for this many seconds, or until all pipes are closed or the descriptor `alarm` is readable."""
    clock = Clock()
    deadline = clock.now() + seconds
    left = seconds
    open_before = [capture for capture in captures if not capture.closed]
    while left >= 0.0:
        still_open = [capture for capture in captures if not capture.closed]
        if open_before and not still_open:
            return
        ready = _ready([capture.descriptor for capture in still_open], min(left, LONGEST_STEP), alarm)
        for capture in still_open:
            if capture.descriptor in ready:
                capture.read()
        if alarm in ready:
            return
        pause = min([capture.quiet_seconds() for capture in captures] + [deadline - clock.now()])
        if ready and pause > 0.0 and _ready([], pause, alarm):
            return
        left = deadline - clock.now()


def is_readable(descriptor, seconds):
    """Return whether a descriptor is readable or has ended, after waiting at most this long for that."""
    return bool(_ready([descriptor], seconds, None))


def _ready(descriptors, seconds, alarm):
    """Return the descriptors, including the alarm, that are readable or have ended."""
    if seconds < _SHORTEST_WAIT and not descriptors:
        time.sleep(seconds)
        seconds = 0.0
    poll = select.poll()
    for descriptor in descriptors:
        poll.register(descriptor, select.POLLIN)
    if alarm is not None:
        poll.register(alarm, select.POLLIN)
    try:
        return [descriptor for descriptor, _ in poll.poll(int(1000 * seconds + 0.5))]
    except select.error:  # Python < 3.5: a signal came
        if sys.exc_info()[1].args[0] != errno.EINTR:
            raise
        return []
