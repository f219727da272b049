"""Linux: reads how much memory the computer has left, and how much a process holds. All sizes are bytes."""

import os
import sys

from pymw_worker.posix import control_groups

MEMINFO = "/proc/meminfo"
ZFS_CACHE = "/proc/spl/kstat/zfs/arcstats"

_KIB = 1024
_LIMITS = ("memory.max", "memory.limit_in_bytes")  # in versions 2 and 1 of control groups


class Supply(object):
    """The computer's memory at one moment.

    Args:
        available: what programs can get without swapping.
        swap: the free swap space.
    """

    def __init__(self, total, available, swap):
        self.total = total
        self.available = available
        self.swap = swap


def supply():
    """Return the Supply; None if the system does not tell it."""
    words = _words(MEMINFO) if sys.platform.startswith("linux") else []
    total = _number(words, "MemTotal:")
    if not total:
        return None
    if "MemAvailable:" in words:
        available = _number(words, "MemAvailable:")
    else:  # before Linux 3.14
        caches = _number(words, "Buffers:") + _number(words, "Cached:") - _number(words, "Shmem:")
        available = _number(words, "MemFree:") + caches
    return Supply(_KIB * total, _KIB * available + _zfs_cache(), _KIB * _number(words, "SwapFree:"))


def _zfs_cache():
    """Return what ZFS gives up when programs need it. Linux counts that as used."""
    words = _words(ZFS_CACHE)
    return max(0, _number(words, "size", 2) - _number(words, "c_min", 2))


def limits():
    """Return the limits of this process's container, service or batch job, and of the groups above it."""
    groups = control_groups.directories("memory")
    texts = [control_groups.read(os.path.join(group, name)) for group in groups for name in _LIMITS]
    return [int(text) for text in texts if text.strip().isdigit()]


def held_by(pid):
    """Return the memory and swap space that a process holds, except for files; 0 if it has ended."""
    words = _words("/proc/%d/status" % pid)
    return _KIB * (_number(words, "VmRSS:") - _number(words, "RssFile:") + _number(words, "VmSwap:"))


def share_of(pid):
    """Return what `held_by` does, but with shared pages divided among their processes. That is slow."""
    words = _words("/proc/%d/smaps_rollup" % pid)
    if "Pss_Anon:" not in words:  # before Linux 5.3
        return held_by(pid)
    return _KIB * sum([_number(words, name) for name in ("Pss_Anon:", "Pss_Shmem:", "SwapPss:")])


def _words(path):
    return control_groups.read(path).split()


def _number(words, name, distance=1):
    """Return the number that follows a name at this distance; 0 if there is none."""
    try:
        return int(words[words.index(name) + distance])
    except (IndexError, ValueError):
        return 0
