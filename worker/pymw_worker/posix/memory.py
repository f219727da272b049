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
# A line of SWAPS has a name, a kind, the size, the use and the priority.
_SWAP_LINE = re.compile(r"(\S+\s+\w+)\s+(\d+)\s+(\d+)\s+(-?\d+)\s*\Z")
_SWAP_IN_MEMORY = re.compile(r"/z?ram\d+\S*\s+partition")
_SWAPPINESS = "proc/sys/vm/swappiness"
_RESIDENT = 1.0 / 8  # of the memory: programs' pages that must stay outside of swap for anything to run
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
        swap: the free swap space on disks that the kernel uses before it kills a process.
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
    groups = control_groups.directories("memory", GROUPS_ROOT)
    if swap and not _swaps_at_limits(groups):
        swap = 0
    for group in groups:  # from the top down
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
    swap = _number(words, "SwapFree:")
    if swap:
        swappable = available + _number(words, "AnonPages:") + _number(words, "Shmem:") - _RESIDENT * total
        swap = max(0, swap - _useless_swap(swappable))
    return Supply(_KIB * total, _KIB * available + _zfs_cache(), _KIB * swap)


def _useless_swap(swappable):
    """Return the KiB of free swap space that do not help, given the KiB that programs can swap out.

    Data that do not compress take as much memory in zram as before. The kernel fills the devices in the order
    of their priority, so it never reaches a disk behind more zram than such data can fill.
    """
    in_memory, on_disks = [], []
    for line in control_groups.read(SWAPS).splitlines():
        match = _SWAP_LINE.search(line)
        if match:
            name, size, used, priority = match.groups()
            devices = in_memory if _SWAP_IN_MEMORY.search(name) else on_disks
            devices.append((int(size) - int(used), int(priority)))
    useless = sum([free for free, _ in in_memory])
    for free, priority in on_disks:
        in_front = sum([size for size, other in in_memory if other > priority])
        if in_front and in_front > swappable:
            useless += free
    return useless


def _swaps_at_limits(groups):
    """Return whether the kernel swaps when a control group reaches its limit.

    With a swappiness of 0 it kills instead, and swaps only when the whole computer is short. In version 1,
    the innermost group has its own setting.
    """
    settings = _values(GROUPS_ROOT, [_SWAPPINESS])
    for group in groups:
        settings += _values(group, ["memory.swappiness"])
    return settings[-1:] != [0]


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
