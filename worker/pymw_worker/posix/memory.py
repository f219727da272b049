"""Linux: reads how much memory is left, and how much a process holds. All sizes are bytes."""

import os
import re
import sys

from pymw_worker.posix import control_groups

MEMINFO = "/proc/meminfo"
SWAPS = "/proc/swaps"
ZFS_CACHE = "/proc/spl/kstat/zfs/arcstats"
GROUPS_ROOT = "/"  # as for control_groups.directories

_KIB = 1024
# A line of SWAPS for a device that keeps its data in memory, with its size and its use.
_SWAP_IN_MEMORY = re.compile(r"/z?ram\d+\S*\s+partition\s+(\d+)\s+(\d+)")
# The files of a control group, in versions 2 and 1. Above memory.high, the kernel lets a group stall.
_LIMITS = ("memory.max", "memory.high", "memory.limit_in_bytes")
_USAGES = ("memory.current", "memory.usage_in_bytes")
# The lines of memory.stat for what the kernel drops when the group needs memory. They exclude tmpfs.
_CACHES = ("active_file", "inactive_file", "slab_reclaimable")
_CACHES_OF_VERSION_1 = ("total_active_file", "total_inactive_file")
_NO_LIMIT = 1 << 63


class Supply(object):
    """The memory of the computer, or of a control group, at one moment.

    Args:
        available: what programs can get without swapping.
        swap: the swap space on disks that they can still use.
    """

    def __init__(self, total, available, swap):
        self.total = total
        self.available = available
        self.swap = swap


def supplies():
    """Return the Supply of the computer, and that of each container, service or batch job with a limit.

    This process can run out of any of them. The list is empty if the system does not tell.
    """
    computer = supply()
    if computer is None:
        return []
    found, swap = [computer], computer.swap
    for group in control_groups.directories("memory", GROUPS_ROOT):  # from the top down
        swap = swap and min(swap, _swap_left_in(group))
        limit = min(_values(group, _LIMITS) + [_NO_LIMIT])
        if limit <= computer.total:
            found.append(Supply(limit, max(0, limit - _held_in(group)), swap))
    return found


def supply():
    """Return the computer's Supply; None if the system does not tell it."""
    words = _words(MEMINFO) if sys.platform.startswith("linux") else []
    total = _number(words, "MemTotal:")
    if not total:
        return None
    if "MemAvailable:" in words:
        available = _number(words, "MemAvailable:")
    else:  # before Linux 3.14
        caches = _number(words, "Buffers:") + _number(words, "Cached:") - _number(words, "Shmem:")
        available = _number(words, "MemFree:") + caches
    swap = _KIB * _number(words, "SwapFree:")
    swap = swap and max(0, swap - _free_swap_in_memory())
    return Supply(_KIB * total, _KIB * available + _zfs_cache(), swap)


def _free_swap_in_memory():
    """Return the free space of zram. Data that do not compress take as much memory there as before."""
    devices = _SWAP_IN_MEMORY.findall(control_groups.read(SWAPS))
    return _KIB * sum([int(size) - int(used) for size, used in devices])


def _zfs_cache():
    """Return what ZFS gives up when programs need it. Linux counts that as used."""
    try:
        # LXC mounts the container's own figures over MEMINFO, but the cache is still the host's.
        if os.stat(ZFS_CACHE).st_dev != os.stat(MEMINFO).st_dev:
            return 0
    except OSError:
        return 0
    words = _words(ZFS_CACHE)
    return max(0, _number(words, "size", 2) - _number(words, "c_min", 2))


def _held_in(group):
    """Return what a group uses, except for caches: reading a large file fills it up to its limit."""
    usages = _values(group, _USAGES)
    words = _words(os.path.join(group, "memory.stat"))
    is_version_1 = _CACHES_OF_VERSION_1[0] in words
    caches = [_number(words, name) for name in (_CACHES_OF_VERSION_1 if is_version_1 else _CACHES)]
    caches += _values(group, ["memory.kmem.usage_in_bytes"])  # version 1; mostly the cache of file names
    usages += _values(group, _USAGES)  # again, or the cache of a file that was just removed would count
    return max(0, min(usages or [0]) - sum(caches))


def _swap_left_in(group):
    """Return how much more a group may swap out."""
    figures = _values(group, ["memory.swap.max", "memory.swap.current"])
    if len(figures) == 2:
        return max(0, figures[0] - figures[1])
    # Version 1 limits and counts memory and swap together.
    together = _values(group, ["memory.memsw.limit_in_bytes", "memory.memsw.usage_in_bytes"])
    alone = together and _values(group, ["memory.limit_in_bytes", "memory.usage_in_bytes"])
    if len(together) == len(alone) == 2 and together[0] < _NO_LIMIT / 2:
        return max(0, (together[0] - alone[0]) - (together[1] - alone[1]))
    return _NO_LIMIT


def _values(group, files):
    """Return the numbers in some of a group's files. A file that is missing, or says "max", has none."""
    texts = [control_groups.read(os.path.join(group, name)) for name in files]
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
