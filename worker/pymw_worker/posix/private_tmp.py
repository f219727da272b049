"""Linux: gives a task its own /tmp and its own shared memory, so that nothing of it outlives the task.

Some programs ignore TMPDIR, such as Java and C's tmpfile(). The sandbox cannot open the real /tmp, which has
other programs' files, so the task's folder for temporary files is mounted there. /dev/shm becomes a new file
system in memory. It and the task's System V objects vanish with the task's last process, however that ends.
All this happens in namespaces that only the task has (mount_namespaces(7), user_namespaces(7)).
"""

import os
import struct

from pymw_worker import text
from pymw_worker.posix import capabilities
from pymw_worker.system import durable

TMP, SHARED_MEMORY = "/tmp", "/dev/shm"

_NEW_MOUNTS, _NEW_IPC, _NEW_USERS = 0x20000, 0x8000000, 0x10000000  # linux/sched.h
_BIND, _ALL_SLAVES = 0x1000, 0x4000 | 0x80000  # linux/mount.h
_NO_SETUID_OR_DEVICES = 0x2 | 0x4
_MOUNT_SETATTR, _RECURSIVE, _READ_ONLY = 442, 0x8000, 1  # the same on all processors


def hides(paths, folder=TMP):
    """Return whether a mount on this folder would hide one of these paths."""
    paths = list(paths) + [os.path.realpath(path) for path in paths]
    return bool([path for path in paths if (path + "/").startswith(folder + "/")])


def enter(scratch, needed, only_writable=None):
    """Replace TMP and SHARED_MEMORY; return those of the two that are the task's own now.

    Many systems refuse it. Ubuntu refuses only after a step that cannot be undone, so try it in a fork first.

    Args:
        scratch: the folder to mount on TMP.
        needed: paths that must stay visible.
        only_writable: a folder outside of which all mounts become read-only, if the kernel can do that.
    """
    try:
        import ctypes
    except ImportError:
        return []
    libc, user, group = ctypes.CDLL(None), os.geteuid(), os.getegid()
    if libc.unshare(_NEW_MOUNTS | _NEW_USERS if user else _NEW_MOUNTS) != 0:
        return []
    if user:
        for name, line in (("setgroups", "deny"), ("uid_map", _same(user)), ("gid_map", _same(group))):
            durable.write_in_place("/proc/self/" + name, text.to_bytes(line))

    def mount(source, target, kind, flags):
        words = [text.to_bytes(word) for word in (source, target, kind)]
        return libc.mount(words[0], words[1], words[2], ctypes.c_ulong(flags), None) == 0

    if not mount("none", "/", "none", _ALL_SLAVES):  # otherwise the next mounts could spread to the computer
        return []
    libc.unshare(_NEW_IPC)  # a kernel may lack these namespaces
    if only_writable and mount(only_writable, only_writable, "none", _BIND):
        _change_mounts(libc, "/", _READ_ONLY, 0)
        _change_mounts(libc, only_writable, 0, _READ_ONLY)
    replaced = []
    if not hides(needed, TMP):
        descriptor = os.open(scratch, os.O_RDONLY)  # its path may be in any encoding
        if mount("/proc/self/fd/%d" % descriptor, TMP, "none", _BIND):
            replaced.append(TMP)
        os.close(descriptor)
    if not hides(needed, SHARED_MEMORY) and mount("pymw", SHARED_MEMORY, "tmpfs", _NO_SETUID_OR_DEVICES):
        replaced.append(SHARED_MEMORY)
    # A new namespace gives its creator all capabilities in it.
    if user and not capabilities.drop_all():
        return []
    return replaced


def _change_mounts(libc, folder, added, removed):
    """Change the flags of all mounts from a folder down (mount_setattr(2))."""
    from ctypes import c_long

    change = struct.pack("=4Q", added, removed, 0, 0)
    path = text.to_bytes(folder)
    libc.syscall(c_long(_MOUNT_SETATTR), c_long(-1), path, c_long(_RECURSIVE), change, c_long(len(change)))


def _same(number):
    return "%d %d 1" % (number, number)
