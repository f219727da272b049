"""Unix: collects this process's children when they end, and knows which of them belong to no task.

Since 7.22, a BOINC client measures other programs' processor time as that of the whole computer, less that of
the processes that exist below its tasks (client/app.cpp, lib/procinfo.cpp). So all the time of a process that
has ended counts as another program's, and a worker that runs one job after another would pause the client for
good. Linux still lists an ended process, with its time, until the parent collects it. Such a zombie has no
memory and no files, only its id. A worker that stays therefore keeps its zombies, and the client counts
right.
"""

import os
import struct
import sys

from pymw_worker.posix import census, process_limit

_WORTH_KEEPING = 0.01  # processor seconds; Linux lists a shorter time as 0
# Zombies use up process ids, so all workers of a computer together keep only about this many. A worker that
# has too many collects them all at once: since 8.2.8, a client ignores one large drop, but not many small
# ones.
_MOST_ON_COMPUTER = 2048
_LEAST = 16
_PART_OF_ROOM = 4  # zombies may take a quarter of the processes that a container or a service may still start

_MOST_REMEMBERED = 1000  # ids of ended children; without a client, nothing asks for them

_MAXRSS_UNIT = 1024 if sys.platform != "darwin" else 1  # bytes; see getrusage(2)
_RUSAGE = "18l"  # user and system time, each as seconds and microseconds; the most memory; and more
_SIGINFO_SIZE = 128
# The number of waitid, by whether the processor is ARM and by the bytes of a pointer.
_WAITID = {(False, 8): 247, (False, 4): 284, (True, 8): 95, (True, 4): 280}

_helpers = set()
_zombies = set()
_lately_ended = []
_keeping = []  # the most zombies, if this process keeps any


class Ended(object):
    """A child that has ended.

    Args:
        status: as subprocess has it, negative for a signal.
        cpu: its processor seconds, with those of its children.
        memory: its most resident bytes.
    """

    def __init__(self, pid, status, cpu, memory):
        self.pid = pid
        self.status = status
        self.cpu = cpu
        self.memory = memory


def add_helper(pid):
    """Note that a child serves the worker, and is not a part of any task."""
    _helpers.add(pid)


def remove_helper(pid):
    """Undo `add_helper`, when the child has been collected."""
    _helpers.discard(pid)


def collect_helper(pid):
    """Undo `add_helper` for a process that has been killed; return False if it has not ended yet."""
    try:
        if _keeping:
            child = _look_at(pid)
            if child is None:
                return False
            _keep_or_collect([child])
        elif os.waitpid(pid, os.WNOHANG)[0] == 0:
            return False
    except OSError:
        pass  # it has been collected, or is not a child of this process
    remove_helper(pid)
    return True


def outsiders():
    """Return the set of children that are not a part of the running task."""
    return _helpers | _zombies


def keep_zombies():
    """From now on keep children that have computed until this process ends, if the system allows that."""
    if not sys.platform.startswith("linux") or not hasattr(os, "waitid") or census.children() is None:
        return
    try:
        __import__("ctypes")
    except ImportError:
        return
    if _waitid_number():
        _keeping[:] = [most_zombies(os.sysconf("SC_NPROCESSORS_ONLN"), process_limit.room())]


def most_zombies(workers, room):
    """Return how many zombies each of these workers may keep, given process_limit.room()."""
    most = max(_LEAST, _MOST_ON_COMPUTER // workers)
    if room is None:
        return most
    return min(most, room // _PART_OF_ROOM // workers)


def is_keeping():
    """Return whether ended children may still be in their process group."""
    return bool(_keeping)


def collect():
    """Return an Ended for each child that has ended since the last call, except for helpers."""
    ended = _collect_keeping() if _keeping else _collect_all()
    _lately_ended.extend([child.pid for child in ended])
    del _lately_ended[:-_MOST_REMEMBERED]
    return ended


def take_ended_ids():
    """Return the ids of the children that `collect` has returned since the last call."""
    ids = list(_lately_ended)
    del _lately_ended[:]
    return ids


def _collect_all():
    ended = []
    while True:
        try:
            pid, status, usage = os.wait4(-1, os.WNOHANG)
        except OSError:  # no children left
            return ended
        if pid == 0:
            return ended
        if pid not in _helpers:
            cpu = usage.ru_utime + usage.ru_stime
            ended.append(Ended(pid, _decoded(status), cpu, usage.ru_maxrss * _MAXRSS_UNIT))


def _collect_keeping():
    known = outsiders()
    looked_at = [_look_at(pid) for pid in census.children() or () if pid not in known]
    ended = [child for child in looked_at if child is not None]
    _keep_or_collect(ended)
    return ended


def _keep_or_collect(ended):
    for child in ended:
        if child.cpu < _WORTH_KEEPING:
            os.waitpid(child.pid, 0)
        else:
            _zombies.add(child.pid)
    if len(_zombies) > _keeping[0]:
        while _zombies:
            os.waitpid(_zombies.pop(), 0)


def _look_at(pid):
    """Return the Ended of a child without collecting it; None if it is running."""
    import ctypes

    how = os.WEXITED | os.WNOHANG | os.WNOWAIT  # novm
    info = os.waitid(os.P_PID, pid, how)  # novm
    if info is None:
        return None
    status = info.si_status
    if info.si_code != os.CLD_EXITED:  # novm
        status = -status
    # Only the system call itself tells the usage: the C library's function lacks its fifth argument.
    usage = ctypes.create_string_buffer(struct.calcsize(_RUSAGE))
    numbers = [ctypes.c_long(number) for number in (_waitid_number(), os.P_PID, pid, how)]  # novm
    unused = ctypes.create_string_buffer(_SIGINFO_SIZE)
    ctypes.CDLL(None).syscall(numbers[0], numbers[1], numbers[2], unused, numbers[3], usage)
    user, user_micro, system, system_micro, memory = struct.unpack(_RUSAGE, usage.raw)[:5]
    return Ended(pid, status, user + system + (user_micro + system_micro) / 1e6, memory * _MAXRSS_UNIT)


def _waitid_number():
    """Return the number of the system call waitid; None for an unknown processor."""
    machine = os.uname()[4]
    is_arm = machine.startswith(("arm", "aarch"))
    if is_arm or machine == "x86_64" or machine.endswith("86"):
        return _WAITID[is_arm, struct.calcsize("P")]
    return None


def _decoded(status):
    if os.WIFSIGNALED(status):
        return -os.WTERMSIG(status)
    return os.WEXITSTATUS(status)
